/* init.c - `henge init`, which begins a new store. */
#include "admin/common/json_tools.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/verbs.h"

#include <inttypes.h>

static error_t init_parse(int key, char *, struct argp_state *state) {
    if (key != 'i') {
        return ARGP_ERR_UNKNOWN;
    }
    *(bool *)state->input = true;
    return 0;
}

static void show_init(const json_t *reply, FILE *out) {
    fprintf(out, "%s has initialized the store; %" PRId64 " alive\n", json_text(reply, "name", "?"),
            json_number(reply, "members_alive", 0));
}

int verb_init(int argc, char **argv) {
    static const struct argp_option options[] = {
        {"if-not-exists", 'i', nullptr, 0, "Succeed if the store already exists", 0}, {}};
    static const struct argp argp = {
        .options = options,
        .parser = init_parse,
        .doc = "Initializes the store of a new cluster whose storage engine uses transfers. Run it "
               "once, on any one member; until then, no key is available. Keys that the members "
               "already have are kept. It changes nothing if a known member belongs to a store. "
               "For a managed topology, see 'henge topology init'.\v"
               "It is never safe in a boot script, even with --if-not-exists, nor when you add or "
               "replace members: one that has an empty disk and cannot reach the others would "
               "begin a second store.\n\n" COMMAND_EXISTS_DOC,
        .children = common_options_child};
    bool may_exist = false;
    int code;
    command_parse(&argp, argc, argv, &may_exist);
    json_t *reply =
        command_ask_to_create(command_request("init"), COMMAND_CHANGE_MS, may_exist, &code);
    if (reply != nullptr) {
        code = command_show(reply, show_init);
    }
    json_decref(reply);
    return code;
}
