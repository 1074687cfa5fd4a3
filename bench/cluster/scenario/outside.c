/* bench/cluster/scenario/outside.c - see outside.h. */
#include "bench/cluster/scenario/outside.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/results/child.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FILE_PATH_BYTES = PATH_MAX + 32 };

/* These differ from the names of a real cluster's files, which must never be overwritten. */
static const char key_name[] = "bench.key";
static const char config_name[] = "bench.conf";

static char directory[PATH_MAX];

static const char *path_of(const char *name, char path[FILE_PATH_BYTES]) {
    snprintf(path, FILE_PATH_BYTES, "%s/%s", directory, name);
    return path;
}

/* The files that this run has written. A signal handler reads them. */
static struct {
    char path[FILE_PATH_BYTES];
    ino_t inode;
} written[2];
static _Atomic size_t written_count;

void outside_close(void) {
    struct stat status;
    for (size_t i = written_count; i-- > 0;) {
        /* Another run may have replaced the file. */
        if (lstat(written[i].path, &status) == 0 && status.st_ino == written[i].inode) {
            (void)unlink(written[i].path);
        }
    }
    written_count = 0;
}

static void on_signal(int number) {
    outside_close();
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

bool outside_prepare(void) {
    const char *wanted = cluster.options.outside_dir;
    char path[FILE_PATH_BYTES];
    if (cluster.options.outside == 0) {
        return true;
    }
    /* Scripts wait for the configuration file, so that of an earlier run has to go. */
    if ((mkdir(wanted, 0700) != 0 && errno != EEXIST) || realpath(wanted, directory) == NULL ||
        access(directory, W_OK) != 0 ||
        (unlink(path_of(config_name, path)) != 0 && errno != ENOENT)) {
        fail(wanted, strerror(errno));
        return false;
    }
    return true;
}

static void write_hex(FILE *out, const char *key, const uint8_t *bytes, size_t count) {
    fprintf(out, "%s = ", key);
    for (size_t i = 0; i < count; i++) {
        fprintf(out, "%02x", bytes[i]);
    }
    fputc('\n', out);
}

static void write_key(FILE *out) {
    const struct henge_config *config = &cluster.options.config;
    write_hex(out, "key", config->key, sizeof(config->key));
    write_hex(out, "ring_salt", config->ring_salt, sizeof(config->ring_salt));
}

static void write_config(FILE *out) {
    const struct henge_config *config = &cluster.options.config;
    char seed[HENGE_ADDRESS_TEXT_BYTES], path[FILE_PATH_BYTES];
    fprintf(out, "label = %s\n", config->label);
    fprintf(out, "key_file = %s\n", path_of(key_name, path));
    fprintf(out, "join = %s\n", henge_address_format(&cluster.nodes[0].address, seed));
    fprintf(out, "members_max = %u\n", config->members_max);
    fprintf(out, "vnodes = %u\n", config->vnodes);
    fprintf(out, "probe.period_ms = %u\n", config->probe_period_ms);
    fprintf(out, "probe.timeout_min_ms = %u\n", config->probe_timeout_min_ms);
    fprintf(out, "probe.timeout_max_ms = %u\n", config->probe_timeout_max_ms);
}

/* The file appears atomically, with mode 600. */
static bool write_file(const char *name, void (*write_text)(FILE *out)) {
    char temporary[FILE_PATH_BYTES], path[FILE_PATH_BYTES];
    (void)path_of("bench.XXXXXX", temporary);
    (void)path_of(name, path);
    FILE *out = fdopen(mkostemp(temporary, O_CLOEXEC), "w");
    struct stat status;
    if (out != NULL && fstat(fileno(out), &status) == 0) {
        memcpy(written[written_count].path, path, sizeof(path));
        written[written_count].inode = status.st_ino;
        written_count++;
    }
    if (out != NULL) {
        write_text(out);
    }
    if (out == NULL || fclose(out) != 0 || rename(temporary, path) != 0) {
        fail(path, strerror(errno));
        (void)unlink(temporary);
        return false;
    }
    return true;
}

bool outside_wait(void) {
    const struct options *options = &cluster.options;
    char path[FILE_PATH_BYTES];
    if (options->outside == 0) {
        return true;
    }
    catch_termination(on_signal);
    if (!write_file(key_name, write_key) || !write_file(config_name, write_config)) {
        return false;
    }
    phase_begin("outside");
    fprintf(stderr,
            "Waiting up to %u s for outside members (%u). Start them with the settings in %s:\n\n",
            options->limit_s, options->outside, path_of(config_name, path));
    write_config(stderr);
    fputs(
        "\nThey share the partitions and link delays of n0, and network-wide loss. They are never "
        "crashed or paused, and the report does not count them.\n",
        stderr);
    cluster.up += options->outside;
    return wait_agreed("waiting for exactly the --outside members to join", RINGS);
}
