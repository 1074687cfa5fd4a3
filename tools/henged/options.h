/* options.h - henged's settings, which tools/daemon/loader.h reads.
 *
 * While henged runs, their sources can be read once more, and some settings take effect without a
 * restart: reload.h. */
#ifndef TOOLS_HENGED_OPTIONS_H
#define TOOLS_HENGED_OPTIONS_H

#include "tools/daemon/program.h"

#include <stddef.h>

extern const struct program henged_program;

/* Returns DAEMON_GO_ON, or the exit code after each mistake has been named on standard error. Not
 * thread-safe: removes HENGE_PRESET from the environment. */
int henged_options_parse(int argc, char **argv, struct admin_options *options_out);

/* Reads the same sources once more. `before` are the settings in force. False: reasons_out has a
 * line for each mistake. One thread at a time, while no thread changes the environment. */
bool henged_options_read_again(const struct admin_options *before,
                               struct admin_options *options_out, char *reasons_out,
                               size_t reasons_bytes);

#endif
