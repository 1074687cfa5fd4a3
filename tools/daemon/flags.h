/* flags.h - a daemon's command line: one flag for each setting, made from the tables of option.h
 * and of the program, and a few that are not settings. */
#ifndef TOOLS_DAEMON_FLAGS_H
#define TOOLS_DAEMON_FLAGS_H

#include "tools/daemon/program.h"

#include <stddef.h>

enum { FLAGS_MAX = 256 };

/* One --key VALUE. `key` is the setting's: "probe.period_ms", not "probe-period-ms". */
struct daemon_flag {
    const char *key;
    char *value;
};

struct daemon_flags {
    struct daemon_flag flags[FLAGS_MAX]; /* in the order given */
    size_t count;
    const char *arguments[PROGRAM_ARGUMENTS_MAX]; /* the positional ones; NULL: not given */
    const char *config_path;                      /* NULL: none */
    int ready_fd;                                 /* -1: none */
    int conflict_exit_code;
    bool print_config;
    bool validate;
};

/* Parses the command line; the values point into argv. --help and --version exit with 0, and
 * invalid usage exits with 2. */
void daemon_flags_parse(const struct program *program, int argc, char **argv,
                        struct daemon_flags *flags_out);

#endif
