/* options.h - henged's settings: from a file, then HENGE_* variables, then flags; the last wins.
 *
 * The settings are those of henge/config.h, and four of henged's own: control, log_level,
 * log_format and http. `preset` is applied first, from whichever of the three says it last: it sets
 * the defaults that the other settings then change. `join` and `meta` add up over the three.
 *
 * While henged runs, the three can be read once more, and some settings take effect without a
 * restart: reload.h. */
#ifndef TOOLS_HENGED_OPTIONS_H
#define TOOLS_HENGED_OPTIONS_H

#include "tools/henged/flags.h"

#include <stdbool.h>
#include <stddef.h>

enum {
    HENGED_GO_ON = -1, /* run with these options */
    HENGED_EXIT_OK = 0,
    HENGED_EXIT_FAILURE = 1,
    HENGED_EXIT_USAGE = 2
};

/* Returns HENGED_GO_ON, or the exit code after each mistake has been named on standard error. Not
 * thread-safe: removes HENGE_PRESET from the environment. */
int henged_options_parse(int argc, char **argv, struct admin_options *options_out);

/* Reads the same sources once more. `before` are the settings in force. False: reasons_out has a
 * line for each mistake. One thread at a time, while no thread changes the environment. */
bool henged_options_read_again(const struct admin_options *before,
                               struct admin_options *options_out, char *reasons_out,
                               size_t reasons_bytes);

#endif
