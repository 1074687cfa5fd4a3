/* evict.c - `henge evict`: removes a member from the cluster, after a warning if this node may be
 * on the minority side of a partition. */
#include "admin/common/health.h"
#include "admin/common/json_tools.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/verbs.h"

#include <stdlib.h>
#include <string.h>

static error_t evict_parse(int key, char *argument, // NOLINT(readability-non-const-parameter)
                           struct argp_state *state) {
    const char **name = state->input;
    switch (key) {
    case 'y':
        return 0;
    case ARGP_KEY_ARG:
        if (*name != NULL) {
            argp_error(state, "unexpected argument \"%s\": evict one member at a time", argument);
        }
        *name = argument;
        return 0;
    case ARGP_KEY_NO_ARGS:
        argp_error(state, "missing member: henge evict NAME");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* Warns if the node lacks a majority, but does not ask: a script that has a terminal would wait for
 * the answer forever. Returns false if the daemon does not reply. */
static bool warn_of_minority(const char *name) {
    json_t *info = command_ask(command_request("info"), COMMAND_ASK_MS);
    if (info == NULL) {
        return false;
    }
    json_t *conditions = health_conditions(info, NULL);
    const bool is_minority = json_find_named(conditions, "no_majority") != NULL ||
                             json_find_named(conditions, "isolated") != NULL;
    if (is_minority) {
        (void)command_fail("warning: %s cannot reach a majority of the cluster. If the network is "
                           "partitioned, %s may be healthy, and this eviction will remove it when "
                           "the partition heals.",
                           json_text(info, "name", "this node"), name);
    }
    json_decref(conditions);
    json_decref(info);
    return true;
}

int verb_evict(int argc, char **argv) {
    static const struct argp_option list[] = {
        {"yes", 'y', NULL, 0, "Has no effect: the command never asks for confirmation", 0}, {0}};
    static const struct argp argp = {
        .options = list,
        .parser = evict_parse,
        .args_doc = "NAME",
        .doc =
            "Removes another member, dead or alive, from the cluster.\v"
            "If the member is alive, its daemon keeps running outside the cluster until "
            "'henge join' is run there, or rejoins automatically if rejoin_after_eviction is "
            "set. If this node cannot reach a majority, the command prints a warning. "
            "Under a managed topology, the member keeps its ranges: use 'henge topology out' or 'henge topology replace'.",
        .children = common_options_child};
    const char *member = NULL;
    command_parse(&argp, argc, argv, (void *)&member);
    json_t *name = json_string(member);
    if (name == NULL) {
        (void)command_fail("the name is not valid UTF-8");
        return COMMAND_USAGE;
    }
    if (!warn_of_minority(member)) {
        json_decref(name);
        return COMMAND_FAILURE;
    }
    char done[128];
    json_t *request = command_request("evict");
    json_put(request, "name", name);
    snprintf(done, sizeof(done), "has evicted %.63s", member);
    return command_ask_for_change(request, done);
}
