/* bench/cluster/results/output.c - see output.h. */
#include "bench/cluster/results/output.h"
#include "tools/sim/report/chart.h"
#include "bench/cluster/results/formats.h"
#include "bench/cluster/results/printable.h"
#include "bench/cluster/results/request.h"
#include "bench/cluster/results/selection.h"
#include "bench/common/report.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

enum { SIBLING_BYTES = PATH_MAX + 32, LINKS_MAX = 40 };

static struct {
    bool is_replaced;           /* by this command */
    char backup[SIBLING_BYTES]; /* of what it held before, or "" */
} files[FORMATS];

static char targets[FORMATS][PATH_MAX]; /* the paths, after following symbolic links */

static void document_write(FILE *out, const struct results *results) {
    report_write_json(out, results->document);
}

/* One metric against another, the timeline of a single run, or else a scaling curve. */
static void svg_write(FILE *out, const struct results *results) {
    const json_t *run = json_array_get(results->runs, 0), *metrics[2];
    const size_t count = results_charted(results, metrics);
    if (count == 2) {
        tradeoff_write(out, results, metrics);
    } else if (json_array_size(results->runs) == 1 && timeline_exists(run)) {
        timeline_write(out, run);
    } else if (count == 1) {
        curves_write_scaling(out, results, metrics[0]);
    } else {
        chart_begin(out, 200, 40, "No results");
        chart_text(out, 100, 24, TEXT_CENTER, "No results");
        chart_end(out);
    }
}

static void (*const writers[FORMATS])(FILE *out, const struct results *results) = {
    [FORMAT_JSON] = document_write,
    [FORMAT_CSV] = csv_write,
    [FORMAT_HTML] = page_write,
    [FORMAT_SVG] = svg_write};

static bool cannot_write(const char *path) {
    return request_error("cannot write %s: %s", path, strerror(errno));
}

static bool is_same_file(const char *path, const char *other) {
    struct stat first, second;
    return other != NULL && stat(path, &first) == 0 && stat(other, &second) == 0 &&
           S_ISREG(first.st_mode) && first.st_dev == second.st_dev && first.st_ino == second.st_ino;
}

static bool is_stream(const char *path) {
    struct stat status;
    return stat(path, &status) == 0 && (S_ISFIFO(status.st_mode) || S_ISCHR(status.st_mode));
}

/* The file must exist, so that any other name for it is recognized. */
static bool conflicts_check(int format) {
    const char *path = results_request.paths[format];
    bool is_input = is_same_file(path, request_argument("scenario"));
    for (int i = 0; i < results_request.files_count; i++) {
        is_input |= is_same_file(path, results_request.files[i]);
    }
    for (int other = 0; other < format; other++) {
        if (is_same_file(path, results_request.paths[other])) {
            return request_error("%s is given for two formats", path);
        }
    }
    return !is_input ||
           request_error("%s is also an input; choose another name for the output", path);
}

/* Replaces the path of a symbolic link with that of its target, which need not exist. A link in
 * /proc stays, because it stands for an open descriptor, as behind /dev/stdout. */
static bool link_follow(char path[PATH_MAX]) {
    char target[PATH_MAX];
    struct statfs filesystem;
    const int link = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (link < 0) {
        return false;
    }
    const bool is_ordinary =
        fstatfs(link, &filesystem) == 0 && filesystem.f_type != PROC_SUPER_MAGIC;
    const ssize_t bytes = is_ordinary ? readlinkat(link, "", target, sizeof(target) - 1) : -1;
    close(link);
    if (bytes <= 0) {
        return false;
    }
    target[bytes] = '\0';
    const char *slash = strrchr(path, '/');
    const size_t kept = target[0] != '/' && slash != NULL ? (size_t)(slash + 1 - path) : 0;
    if (kept + (size_t)bytes >= PATH_MAX) {
        return false;
    }
    memcpy(path + kept, target, (size_t)bytes + 1);
    return true;
}

static bool path_check(int format) {
    const char *path = results_request.paths[format];
    char *target = targets[format];
    struct stat status;
    snprintf(target, PATH_MAX, "%s", path);
    for (int links = 0; links < LINKS_MAX && link_follow(target); links++) {
    }
    /* Opening and closing a named pipe would make its reader exit. */
    if (is_stream(path)) {
        return access(path, W_OK) == 0 || cannot_write(path);
    }
    const bool is_new = lstat(target, &status) != 0;
    FILE *file = fopen(path, "ae");
    if (file == NULL || fclose(file) != 0) {
        return cannot_write(path);
    }
    const bool is_distinct = conflicts_check(format);
    return (!is_new || unlink(target) == 0 || cannot_write(path)) && is_distinct;
}

bool output_prepare(void) {
    for (int format = 0; format < FORMATS; format++) {
        if (results_request.paths[format] == NULL) {
            continue;
        }
        if (!path_check(format)) {
            return false;
        }
        signal(SIGPIPE, SIG_IGN);
    }
    return true;
}

/* Renames the file to the first free name of the form FILE.~N~, as `cp --backup=numbered` does. */
static void backup_create(const char *path, char backup[SIBLING_BYTES]) {
    struct stat status;
    unsigned number = 0;
    do {
        snprintf(backup, SIBLING_BYTES, "%s.~%u~", path, ++number);
    } while (lstat(backup, &status) == 0);
    if (rename(path, backup) != 0) {
        backup[0] = '\0';
    }
}

static void backups_finish(bool is_superseded) {
    for (int format = 0; format < FORMATS; format++) {
        const char *backup = files[format].backup;
        if (backup[0] != '\0' && !(is_superseded && unlink(backup) == 0)) {
            request_error("the previous %s was kept as %s", results_request.paths[format], backup);
        }
    }
}

/* Whether a run that this command was to execute has failed or is still missing. */
static bool is_partial(const struct results *results) {
    const size_t count = json_array_size(results->runs);
    bool is_lacking = (int64_t)count < json_number(results->document, "planned", 0);
    for (size_t i = 0; i < count; i++) {
        is_lacking |= json_flag(json_array_get(results->runs, i), "failed");
    }
    return is_lacking && results_request.files_count == 0;
}

/* markup_escape leaves the control characters beyond ASCII, on which some terminals act too. */
static bool markup_write(FILE *out, int format, const struct results *results) {
    char *text = NULL;
    size_t bytes = 0;
    FILE *buffer = open_memstream(&text, &bytes);
    if (buffer == NULL) {
        return false;
    }
    writers[format](buffer, results);
    const bool has_failed = ferror(buffer);
    const bool is_complete = fclose(buffer) == 0 && !has_failed;
    if (is_complete) {
        printable_write(out, text, bytes);
    }
    free(text);
    return is_complete;
}

static bool file_write(FILE *out, int format, const struct results *results) {
    if (out == NULL) {
        return false;
    }
    bool is_written = true;
    if (format == FORMAT_HTML || format == FORMAT_SVG) {
        is_written = markup_write(out, format, results);
    } else {
        writers[format](out, results);
    }
    is_written &= !ferror(out);
    return fclose(out) == 0 && is_written;
}

/* Whether the error means that a file can never be created next to the output or renamed over it.
 * After any other, such as a full disk, writing in place would destroy the previous results. */
static bool is_irreplaceable(int error) {
    return error == EACCES || error == EPERM || error == EROFS || error == EBUSY ||
           error == EXDEV || error == ENAMETOOLONG;
}

/* A device, a descriptor, a mount point or a file in a read-only directory is written in place. */
static bool file_replace(int format, const struct results *results) {
    const char *path = targets[format];
    char temporary[SIBLING_BYTES];
    struct stat status;
    const bool exists = lstat(path, &status) == 0;
    snprintf(temporary, sizeof(temporary), "%s.%d.tmp", path, (int)getpid());
    FILE *out = NULL;
    if (!exists || S_ISREG(status.st_mode)) {
        (void)unlink(temporary); /* a killed run in a container may have had the same PID */
        out = fopen(temporary, "wxe");
        if (out == NULL && !is_irreplaceable(errno)) {
            return cannot_write(path);
        }
    }
    if (out != NULL) {
        if (exists) {
            (void)fchmod(fileno(out), status.st_mode & ACCESSPERMS);
        }
        const bool is_written = file_write(out, format, results) || cannot_write(path);
        const bool is_continued = format == FORMAT_JSON && results_request.is_resuming;
        if (is_written && !files[format].is_replaced && exists && status.st_size > 0 &&
            is_partial(results) && !is_continued) {
            backup_create(path, files[format].backup);
        }
        files[format].is_replaced |= is_written;
        if (is_written && rename(temporary, path) == 0) {
            return true;
        }
        const bool may_overwrite = is_written && (is_irreplaceable(errno) || cannot_write(path));
        unlink(temporary);
        if (!may_overwrite) {
            return false;
        }
    }
    return file_write(fopen(path, "we"), format, results) || cannot_write(path);
}

static bool lacks_second_metric(const struct results *results) {
    const json_t *metrics[2];
    return results_request.paths[FORMAT_SVG] != NULL &&
           json_array_size(results_request.metrics) == 2 && results_charted(results, metrics) < 2;
}

static bool files_save(const struct results *results, bool is_final) {
    bool is_saved = true;
    for (int format = 0; format < FORMATS; format++) {
        const char *path = results_request.paths[format];
        /* A misspelled --metric must not replace a chart with an empty or a different one. */
        const bool is_wrong = format == FORMAT_SVG &&
                              (results_unmatched(results) != NULL || lacks_second_metric(results));
        if (path != NULL && !is_wrong && (is_final || !is_stream(path))) {
            is_saved &= file_replace(format, results);
        }
    }
    return is_saved;
}

bool output_save(const struct results *results) {
    return files_save(results, false);
}

static bool metric_check(const struct results *results) {
    const char *unmatched = results_unmatched(results);
    if (unmatched != NULL) {
        return request_error("--metric: no result has '%s' in its name or label; --all lists them",
                             unmatched);
    }
    return !lacks_second_metric(results) ||
           request_error(
               "--metric: both select the same result, but --svg plots one against another; --all lists them");
}

bool output_finish(const struct results *results) {
    const bool is_saved = files_save(results, true);
    backups_finish(is_saved && !is_partial(results));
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
        const bool is_one_run =
            json_array_size(results.runs) == 1 && json_object_size(results.points) == 1;
        (is_one_run ? run_report_write : table_write)(stdout, &results);
    }
    const bool is_written = output_finish(&results);
    results_close(&results);
    return is_written;
}
