/* io/check/run.c - runs the test cases in sequence. See check.h. */
#include "base/caller_struct.h"
#include "henge/transport_check.h"
#include "io/check/check.h"
#include <string.h>

/* Cleans up after a failed test case. Further failures during cleanup are not reported. */
static void run(struct check *check, const struct check_case *one) {
    check->problem[0] = '\0';
    if (setjmp(check->failed) == 0) {
        one->run(check);
    }
    char problem[sizeof(check->problem)];
    memcpy(problem, check->problem, sizeof(problem));
    check_join(check);
    if (check->world != NULL && setjmp(check->failed) == 0) {
        check_end(check);
    }
    memcpy(check->problem, problem, sizeof(problem));
}

unsigned henge_transport_check(const struct henge_transport_check *options) {
    static const struct check_case *const groups[] = {check_datagrams, check_streams,
                                                      check_endpoints};
    struct henge_transport_check own = {0};
    if (!caller_struct_read(&own, sizeof(own),
                            CALLER_STRUCT_FIRST_BYTES(struct henge_transport_check, report),
                            options)) {
        if (own.report != NULL) {
            own.report(own.context, "the options of the check are supported",
                       CALLER_STRUCT_UNKNOWN("henge_transport_check"));
        }
        return 1;
    }
    struct check check = {.settings = world_settings(own.transport),
                          .address = own.address != NULL ? own.address : "127.0.0.1:0"};
    check.settings.adapter = own.adapter;
    unsigned broken = 0;
    for (size_t i = 0; i < sizeof(groups) / sizeof(groups[0]); i++) {
        for (const struct check_case *one = groups[i]; one->rule != NULL; one++) {
            run(&check, one);
            const bool is_kept = check.problem[0] == '\0';
            broken += is_kept ? 0 : 1;
            if (own.report != NULL) {
                own.report(own.context, one->rule, is_kept ? NULL : check.problem);
            }
        }
    }
    return broken;
}
