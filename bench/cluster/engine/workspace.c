/* bench/cluster/engine/workspace.c - see workspace.h. */
#include "bench/cluster/engine/workspace.h"
#include "admin/common/json_tools.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/results/printable.h"
#include <errno.h>
#include <ftw.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

enum { TAIL_LINES = 10, TAIL_BYTES = 4096, WALK_DESCRIPTORS = 16 };

static char directory[PATH_MAX]; /* empty until it exists */

bool workspace_open(void) {
    char pattern[PATH_MAX];
    const char *parent = getenv("TMPDIR"); /* NOLINT(concurrency-mt-unsafe): nothing sets it */
    parent = parent != NULL && parent[0] != '\0' ? parent : "/tmp";
    snprintf(pattern, sizeof(pattern), "%s/henge-engine.XXXXXX", parent);
    if (mkdtemp(pattern) == NULL || realpath(pattern, directory) == NULL) {
        fprintf(stderr, "henge bench cluster: cannot create a directory in %s: %s; set TMPDIR\n",
                parent, strerror(errno));
        directory[0] = '\0';
        cluster.has_failed = true;
        return false;
    }
    fprintf(stderr, "The servers' data and logs are in %s\n", directory);
    return true;
}

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *place) {
    (void)status, (void)type, (void)place;
    return remove(path);
}

/* Follows no symbolic link, and stays within one file system. */
static bool remove_tree(const char *path) {
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): only with FTW_CHDIR */
    return nftw(path, remove_entry, WALK_DESCRIPTORS, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) == 0 ||
           errno == ENOENT;
}

void workspace_close(void) {
    if (directory[0] != '\0' && (cluster.has_failed || !remove_tree(directory))) {
        fprintf(stderr, "henge bench cluster: the servers' data and logs remain in %s\n",
                directory);
    }
}

const char *workspace_path(const char *name, const char *suffix, char path[WORKSPACE_PATH_BYTES]) {
    snprintf(path, WORKSPACE_PATH_BYTES, "%s/%s%s", directory, name, suffix);
    return path;
}

bool workspace_make_empty(const char *name) {
    char path[WORKSPACE_PATH_BYTES];
    if (!remove_tree(workspace_path(name, "", path)) || mkdir(path, 0700) != 0) {
        fail(path, strerror(errno));
        return false;
    }
    return true;
}

json_t *workspace_log_tail(const char *name) {
    char path[WORKSPACE_PATH_BYTES], line[TAIL_BYTES];
    json_t *lines = json_array();
    FILE *log = fopen(workspace_path(name, ".log", path), "re");
    if (log == NULL) {
        return lines;
    }
    (void)fseek(log, -TAIL_BYTES, SEEK_END); /* a shorter file is read from its start */
    while (fgets(line, sizeof(line), log) != NULL) {
        line[strcspn(line, "\n")] = '\0';
        json_append_text(lines, line);
        if (json_array_size(lines) > TAIL_LINES) {
            json_array_remove(lines, 0);
        }
    }
    fclose(log);
    return lines;
}

void workspace_fail(const char *name, const char *format, ...) {
    char *message;
    va_list values;
    va_start(values, format);
    const bool is_formatted = vasprintf(&message, format, values) >= 0;
    va_end(values);
    fail(name, is_formatted ? message : "out of memory");
    free(is_formatted ? message : NULL);
    json_t *lines = workspace_log_tail(name);
    for (size_t i = 0; i < json_array_size(lines); i++) {
        fprintf(stderr, "    %s\n", printable(json_string_value(json_array_get(lines, i))));
    }
    json_decref(lines);
}
