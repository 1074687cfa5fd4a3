/* bench/cluster/results/output.c - see output.h. */
#include "bench/cluster/results/output.h"
#include "bench/cluster/results/chart.h"
#include "bench/cluster/results/formats.h"
#include "bench/cluster/results/request.h"
#include "bench/common/report.h"
#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static void document_write(FILE *out, const struct results *results) {
    report_write_json(out, results->document);
}

/* The timeline of a single run, or else the scaling curve of the first selected metric. */
static void svg_write(FILE *out, const struct results *results) {
    json_t *selected = results_selected(results);
    const json_t *run = json_array_get(results->runs, 0);
    if (json_array_size(results->runs) == 1 && timeline_exists(run)) {
        timeline_write(out, run);
    } else if (json_array_size(selected) > 0) {
        curves_write_scaling(out, results, json_array_get(selected, 0));
    } else {
        chart_begin(out, 200, 40, "No results");
        chart_text(out, 100, 24, TEXT_CENTER, "No results");
        chart_end(out);
    }
    json_decref(selected);
}

static void (*const writers[FORMATS])(FILE *out, const struct results *results) = {
    [FORMAT_JSON] = document_write,
    [FORMAT_CSV] = csv_write,
    [FORMAT_HTML] = page_write,
    [FORMAT_SVG] = svg_write};

static bool cannot_write(const char *path) {
    return request_error("cannot write %s: %s", path, strerror(errno));
}

static bool is_input(const struct stat *file) {
    struct stat input;
    for (int i = 0; i < results_request.files_count; i++) {
        if (stat(results_request.files[i], &input) == 0 && input.st_dev == file->st_dev &&
            input.st_ino == file->st_ino) {
            return true;
        }
    }
    return false;
}

static bool path_check(const char *path) {
    struct stat status;
    if (stat(path, &status) == 0 && is_input(&status)) {
        return request_error("%s is also an input; choose another name for the output", path);
    }
    const bool is_new = lstat(path, &status) != 0;
    FILE *file = fopen(path, "ae");
    return (file != NULL && fclose(file) == 0 && (!is_new || unlink(path) == 0)) ||
           cannot_write(path);
}

bool output_check(void) {
    const char *const *paths = results_request.paths;
    for (int format = 0; format < FORMATS; format++) {
        for (int other = 0; paths[format] != NULL && other < format; other++) {
            if (paths[other] != NULL && strcmp(paths[other], paths[format]) == 0) {
                return request_error("%s is given for two formats", paths[format]);
            }
        }
        if (paths[format] != NULL && !path_check(paths[format])) {
            return false;
        }
    }
    return true;
}

static bool file_write(FILE *out, int format, const struct results *results) {
    if (out == NULL) {
        return false;
    }
    writers[format](out, results);
    const bool is_written = !ferror(out);
    return fclose(out) == 0 && is_written;
}

/* A device, a link, a mount point or a file in a read-only directory is written in place. */
static bool file_replace(const char *path, int format, const struct results *results) {
    char temporary[PATH_MAX + 32];
    struct stat status;
    const bool exists = lstat(path, &status) == 0;
    snprintf(temporary, sizeof(temporary), "%s.%d.tmp", path, (int)getpid());
    FILE *out = !exists || S_ISREG(status.st_mode) ? fopen(temporary, "wxe") : NULL;
    if (out != NULL) {
        if (exists) {
            (void)fchmod(fileno(out), status.st_mode & ACCESSPERMS);
        }
        const bool is_written = file_write(out, format, results) || cannot_write(path);
        if (is_written && rename(temporary, path) == 0) {
            return true;
        }
        unlink(temporary);
        if (!is_written) {
            return false;
        }
    }
    return file_write(fopen(path, "we"), format, results) || cannot_write(path);
}

bool output_save(const struct results *results) {
    bool is_saved = true;
    for (int format = 0; format < FORMATS; format++) {
        if (results_request.paths[format] != NULL) {
            is_saved &= file_replace(results_request.paths[format], format, results);
        }
    }
    return is_saved;
}

static bool metric_check(const struct results *results) {
    json_t *selected = results_selected(results);
    const bool is_found = results_request.metric == NULL || json_array_size(selected) > 0;
    json_decref(selected);
    return is_found ||
           request_error("--metric: no result has '%s' in its name; --metric all lists them",
                         results_request.metric);
}

bool output_finish(const struct results *results) {
    const bool is_saved = output_save(results);
    if (results_request.is_json) {
        document_write(stdout, results);
    } else {
        table_write_notes(stdout, results);
    }
    if (fflush(stdout) != 0 || ferror(stdout)) {
        return cannot_write("the table");
    }
    return metric_check(results) && is_saved;
}

bool output_summarize(json_t *document) {
    struct results results = results_open(document, NULL);
    if (!results_request.is_json) {
        table_write(stdout, &results);
    }
    const bool is_written = output_finish(&results);
    results_close(&results);
    return is_written;
}
