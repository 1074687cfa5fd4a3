/* hooks.h - the commands that the replication layer adds to `henge`. The layer defines the table in
 * replication/tools/henge/topology.c. A build without it has topology/hooks_absent.c instead, whose
 * commands explain what is missing. */
#ifndef TOOLS_HENGE_CLI_HOOKS_H
#define TOOLS_HENGE_CLI_HOOKS_H

#include "tools/henge/cli/verbs.h"

extern const struct command_hooks {
    verb_function *load;
    struct verb_table topology;
    /* Says that `henge COMMAND` needs the layer, and returns an exit code. NULL if it is there. */
    int (*refuse)(const char *command);
} command_hooks;

#endif
