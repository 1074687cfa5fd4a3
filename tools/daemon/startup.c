/* startup.c - see startup.h. */
#include "tools/daemon/startup.h"
#include "admin/support/log.h"
#include "tools/daemon/hooks.h"

#include <string.h>

int startup_failed(const char *what, enum henge_status status, const char *reason) {
    do {
        const char *end = strchrnul(reason, '\n');
        const int bytes = (int)(end - reason);
        admin_log(HENGE_LOG_ERROR, "%s: %s%s%.*s", what, henge_status_text(status),
                  bytes > 0 ? ": " : "", bytes, reason);
        reason = end + (*end == '\n');
    } while (reason[0] != '\0');
    return status == HENGE_INVALID ? DAEMON_EXIT_USAGE : DAEMON_EXIT_FAILURE;
}

static int runtime_open(const struct henge_config *config, struct henge_runtime **runtime_out) {
    char reason[HENGE_REASON_BYTES] = "";
    const struct henge_log log = {
        .size_bytes = sizeof(log), .level = HENGE_LOG_DEBUG, .write = admin_log_hook};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options), .log = &log};
    enum henge_status status =
        henge_runtime_create(config, &options, runtime_out, reason, sizeof(reason));
    if (status != HENGE_OK) {
        return startup_failed("cannot create the runtime", status, reason);
    }
    status = henge_runtime_start(*runtime_out);
    if (status != HENGE_OK) {
        return startup_failed("cannot start the runtime", status, "");
    }
    return DAEMON_GO_ON;
}

/* The store is checked first, so that a bad URL leaves data_dir untouched. Unusable TLS files fail
 * only the validation: a member works without its store, and the files can be repaired in place. */
static int prepare(const struct henge_config *config, bool validates,
                   struct henge_runtime **runtime_out) {
    char reason[HENGE_REASON_BYTES] = "";
    const enum henge_status status = daemon_hooks.check_store != NULL
                                         ? daemon_hooks.check_store(config, validates, reason)
                                         : HENGE_OK;
    return status == HENGE_OK ? runtime_open(config, runtime_out)
                              : startup_failed("cannot open topology.store", status, reason);
}

int startup_prepare(const struct henge_config *config, struct henge_runtime **runtime_out) {
    return prepare(config, false, runtime_out);
}

int startup_validate(const struct henge_config *config) {
    char reason[HENGE_REASON_BYTES] = "";
    struct henge_runtime *runtime = NULL;
    int code = prepare(config, true, &runtime);
    if (code == DAEMON_GO_ON) {
        const enum henge_status status = henge_node_check(runtime, config, reason, sizeof(reason));
        code = status == HENGE_OK ? code : startup_failed("cannot create the node", status, reason);
    }
    if (runtime != NULL) {
        henge_runtime_destroy(runtime);
    }
    return code;
}
