/* flags.h - henged's command line: one flag for each setting, made from the tables of the library
 * and of henged, and a few that are no settings. */
#ifndef TOOLS_HENGED_FLAGS_H
#define TOOLS_HENGED_FLAGS_H

#include "admin/settings/option.h"

#include <stdbool.h>
#include <stddef.h>

enum { FLAGS_MAX = 256 };

/* One --key VALUE. `key` is the setting's: "probe.period_ms", not "probe-period-ms". */
struct henged_flag {
    const char *key;
    char *value;
};

struct henged_flags {
    struct henged_flag flags[FLAGS_MAX]; /* in the order given */
    size_t count;
    const char *config_path; /* NULL: none */
    int ready_fd;            /* -1: none */
    int conflict_exit_code;
    bool print_config;
    bool validate;
};

/* Parses the command line; the values point into argv. `own` lists henged's settings in addition to
 * the library's, and ends with a row without a key. --help and --version exit with 0, and invalid
 * usage exits with 2. */
void henged_flags_parse(int argc, char **argv, const struct henge_config_key *own,
                        struct henged_flags *flags_out);

#endif
