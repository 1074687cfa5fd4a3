/* hooks_absent.c - cli/hooks.h for a build without the replication layer. `henge topology
 * ok-to-stop` remains, because stores in gossip mode use it too. */
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/hooks.h"

static int refuse(const char *command) {
    return command_fail("'henge %s' is not available, because henge was built without the managed "
                        "topology and replication; use a build that has them",
                        command);
}

static int verb_refuse(int argc, char **argv) {
    (void)argc;
    return refuse(argv[0]);
}

static const struct verb verbs[] = {VERB_OK_TO_STOP};

const struct command_hooks command_hooks = {
    .load = verb_refuse,
    .topology = {.group = "topology ",
                 .introduction = "Usage: henge topology COMMAND [OPTIONS]\n\n",
                 .notes = "\nThe other commands need the managed topology and replication, which\n"
                          "this build lacks.\n",
                 .verbs = verbs,
                 .count = sizeof(verbs) / sizeof(verbs[0]),
                 .fallback = verb_refuse},
    .refuse = refuse};
