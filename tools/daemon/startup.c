/* startup.c - see startup.h. */
#include "tools/daemon/startup.h"
#include "admin/support/log.h"

#include <henge/node.h>
#include <henge/topology.h>
#include <henge/topology_store.h>
#include <string.h>

int startup_failed(const char *what, enum henge_status status, const char *reason) {
    do {
        const int bytes = (int)strcspn(reason, "\n");
        admin_log(HENGE_LOG_ERROR, "%s: %s%s%.*s", what, henge_status_text(status),
                  bytes > 0 ? ": " : "", bytes, reason);
        reason += bytes + (reason[bytes] == '\n');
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

/* Checks the topology.* settings by opening the store, without connecting to it. */
static enum henge_status topology_validate(const struct henge_config *config, char *reason_out,
                                           size_t reason_bytes) {
    struct henge_topology_store store;
    struct henge_topology_options options = {.size_bytes = sizeof(options)};
    if (config->topology_store[0] == '\0' && config->topology_init_members != 0) {
        admin_log(HENGE_LOG_WARN, "topology.init_members is ignored without topology.store");
    }
    const enum henge_status status =
        henge_topology_configure(config, &options, &store, reason_out, reason_bytes);
    if (status == HENGE_OK && store.close != NULL) {
        store.close(store.context);
    }
    return status;
}

/* The store is checked first, so that a bad URL leaves data_dir untouched. Unusable TLS files fail
 * only the validation: a member works without its store, and the files can be repaired in place. */
static int prepare(const struct henge_config *config, bool validates,
                   struct henge_runtime **runtime_out) {
    char reason[HENGE_REASON_BYTES] = "";
    enum henge_status status = topology_validate(config, reason, sizeof(reason));
    if (status == HENGE_OK && validates) {
        status = henge_store_validate(config, reason, sizeof(reason));
    }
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
