/* loader.h - reads a daemon's settings from a file, then the environment, then flags; the last
 * wins.
 *
 * `preset` is applied first, from whichever source names it last, because it sets the defaults that
 * the other settings change. `join` and `meta` add up over the sources. One thread at a time, while
 * no thread changes the environment. */
#ifndef TOOLS_DAEMON_LOADER_H
#define TOOLS_DAEMON_LOADER_H

#include "tools/daemon/flags.h"

/* One of the program's own settings. The program parses it, so a value that is overridden or not
 * used is never an error. */
struct program_value {
    char text[2 * HENGE_PATH_BYTES]; /* "": not given */
    char origin[ORIGIN_BYTES];       /* "kv.conf: port", "KV_PORT" or "--port" */
    bool is_from_file;
};

struct loader {
    const struct program *program; /* the caller sets it, and zeroes the rest */
    struct daemon_flags flags;     /* without the values of secrets, once they are loaded */
    char *preset;                  /* HENGE_PRESET; NULL: none */
    struct program_value values[PROGRAM_SETTINGS_MAX]; /* in the order of program->settings */
    /* Of the current load: */
    struct admin_options *options;
    const struct admin_options *before; /* in a reload: the settings in force; else NULL */
    FILE *complaints;
    bool has_preset; /* from the environment or a flag, so that of the file does not count */
    unsigned errors;
    unsigned
        library_errors; /* those of them that are in libhenge's variables, or in the host name */
};

/* Parses the command line, which may exit as in daemon_flags_parse. Removes HENGE_PRESET from the
 * environment. */
void loader_open(struct loader *loader, int argc, char **argv);

/* Reads all sources over the defaults that `options` has. Each mistake is counted in `errors`, and
 * described by a line in `complaints`. The settings are not validated against each other. */
void loader_read(struct loader *loader, struct admin_options *options,
                 const struct admin_options *before, FILE *complaints);

/* Adds a mistake. `where` may be "", and `reasons` may have several lines. */
void loader_complain(struct loader *loader, const char *where, const char *reasons);

/* "timeout_ms" -> "KV_TIMEOUT_MS" */
void program_variable_name(const struct program *program, const char *key,
                           char name_out[FLAG_NAME_BYTES]);
/* Returns the key that was typed, or that a mistyped one most resembles, or NULL. The candidates
 * are all settings of the program, and `extra` unless it is NULL. */
const char *program_key_suggest(const struct program *program, const char *typed,
                                const char *extra);
/* Returns the key's index in program->settings, or -1. */
int program_setting_find(const struct program *program, const char *key);

#endif
