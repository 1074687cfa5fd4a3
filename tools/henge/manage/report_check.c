/* report_check.c - `henge report-check`, for the health check of a server next to the daemon. */
#include "admin/common/json_tools.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/verbs.h"

#include <string.h>

enum { TTL_DEFAULT_S = 10, TTL_MAX_S = 24 * 3600 };

struct check_input {
    bool has_passed;
    long ttl_s;
};

static error_t check_parse(int key, char *argument, struct argp_state *state) {
    struct check_input *input = state->input;
    if (key == 't') {
        input->ttl_s = strcmp(argument, "never") == 0
                           ? 0
                           : command_parse_seconds(state, "--ttl", argument, TTL_MAX_S);
    } else if (key == ARGP_KEY_ARG && state->arg_num == 0) {
        input->has_passed = strcmp(argument, "pass") == 0;
        if (!input->has_passed && strcmp(argument, "fail") != 0) {
            argp_error(state, "the result must be pass or fail, not \"%s\"", argument);
        }
    } else if (key == ARGP_KEY_NO_ARGS) {
        argp_error(state, "missing result: henge report-check pass or fail");
    } else {
        return ARGP_ERR_UNKNOWN;
    }
    return 0;
}

int verb_report_check(int argc, char **argv) {
    static const struct argp_option options[] = {
        {"ttl", 't', "SECONDS", 0, "When a pass expires, or 'never' (default 10)", 0}, {0}};
    static const struct argp argp = {
        .options = options,
        .parser = check_parse,
        .args_doc = "pass|fail",
        .doc = "Reports the result of a health check. The node is not serving after a failure, or "
               "once a pass has expired without a new report. A pass overrides health.serving = "
               "no, but not 'henge set-serving no'. To retire a check, report a pass that never "
               "expires.",
        .children = common_options_child};
    struct check_input input = {.ttl_s = TTL_DEFAULT_S};
    command_parse(&argp, argc, argv, &input);
    json_t *request = command_request("report-check");
    json_put_bool(request, "has_passed", input.has_passed);
    json_put_u64(request, "ttl_ms", (uint64_t)input.ttl_s * 1000);
    return command_ask_for_change(request, "has recorded the result");
}
