/* give_up.c - `henge give-up`: gives up the lost disks of members that run on empty ones. */
#include "admin/common/json_tools.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/verbs.h"

#include <stdio.h>

struct disks {
    json_t *names;
    bool is_confirmed;
};

static error_t give_up_parse(int key, char *argument, // NOLINT(readability-non-const-parameter)
                             struct argp_state *state) {
    struct disks *disks = state->input;
    switch (key) {
    case 'y':
        disks->is_confirmed = true;
        return 0;
    case ARGP_KEY_ARG:
        if (json_array_append_new(disks->names, json_string(argument)) != 0) {
            argp_error(state, "the name is not valid UTF-8");
        }
        return 0;
    case ARGP_KEY_NO_ARGS:
        argp_error(state, "missing member: henge give-up NAME...");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* There is no prompt, because a script that has a terminal would wait for the answer forever. */
static int give_up(const struct disks *disks) {
    if (!disks->is_confirmed) {
        return command_fail(
            "nothing was given up. The writes that only missing disks have would be "
            "lost: reads may then return older values, and deleted keys may come "
            "back. If a volume is merely not mounted, mount it and restart its "
            "member instead. If the disks are gone for good, add --yes");
    }
    json_t *request = command_request("give-up");
    json_put(request, "members", json_incref(disks->names));
    return command_ask_for_change(request, "has given up the disks");
}

int verb_give_up(int argc, char **argv) {
    static const struct argp_option list[] = {
        {"yes", 'y', nullptr, 0, "Confirm that the writes that only those disks have may be lost",
         0},
        {}};
    static const struct argp argp = {
        .options = list,
        .parser = give_up_parse,
        .args_doc = "NAME...",
        .doc = "Gives up the lost disks of members that now run on empty ones.\v"
               "Keys are unavailable while too few of their disks remain, and the condition "
               "disks_missing names the members. This command lets the members that you name "
               "refill from whatever copies are left, and keeps them in the cluster. Any other "
               "member keeps waiting for its disk. Replacing one disk at a time needs no command. "
               "Run it on any member of the store.",
        .children = common_options_child};
    struct disks disks = {.names = json_array()};
    command_parse(&argp, argc, argv, &disks);
    const int code = give_up(&disks);
    json_decref(disks.names);
    return code;
}
