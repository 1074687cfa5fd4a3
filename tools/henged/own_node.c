/* own_node.c - see own_node.h. */
#include "tools/henged/own_node.h"
#include "admin/support/log.h"
#include "tools/henged/options.h"

#include <string.h>

#ifdef __GLIBC__
#include <malloc.h>
#endif

enum { STOP_LEAVE_MS = 5000, LARGE_BLOCK_BYTES = 16 * 1024 };

/* Large blocks, such as rings, take no page before it is written, and go back to the system when
 * they are freed. By default glibc keeps them from the second one on, and it makes a heap for each
 * thread. */
void own_node_heap_configure(void) {
#ifdef __GLIBC__
    mallopt(M_MMAP_THRESHOLD, LARGE_BLOCK_BYTES);
    mallopt(M_TRIM_THRESHOLD, 4 * LARGE_BLOCK_BYTES);
    mallopt(M_TOP_PAD, LARGE_BLOCK_BYTES);
    mallopt(M_ARENA_MAX, 1);
#endif
}

void own_node_heap_trim(void) {
#ifdef __GLIBC__
    (void)malloc_trim(0);
#endif
}

/* Logs the failure, one entry per line of the reason, and returns the exit code. */
static int failed(const char *what, enum henge_status status, const char *reason) {
    do {
        const int bytes = (int)strcspn(reason, "\n");
        admin_log(HENGE_LOG_ERROR, "%s: %s%s%.*s", what, henge_status_text(status),
                  bytes > 0 ? ": " : "", bytes, reason);
        reason += bytes + (reason[bytes] == '\n');
    } while (reason[0] != '\0');
    return status == HENGE_INVALID ? HENGED_EXIT_USAGE : HENGED_EXIT_FAILURE;
}

static int runtime_open(struct own_node *own) {
    const struct henge_config *config = &own->admin.options->config;
    char reason[HENGE_REASON_BYTES] = "";
    const struct henge_log log = {
        .size_bytes = sizeof(log), .level = HENGE_LOG_DEBUG, .write = admin_log_hook};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options), .log = &log};
    enum henge_status status =
        henge_runtime_create(config, &options, &own->runtime, reason, sizeof(reason));
    if (status != HENGE_OK) {
        return failed("cannot create the runtime", status, reason);
    }
    status = henge_runtime_start(own->runtime);
    if (status != HENGE_OK) {
        return failed("cannot start the runtime", status, "");
    }
    return HENGED_GO_ON;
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

/* With topology.store, henged is a member that stores no data. */
static enum henge_status topology_open(const struct own_node *own,
                                       struct henge_topology **topology_out,
                                       char reason_out[HENGE_REASON_BYTES]) {
    const struct henge_config *config = &own->admin.options->config;
    struct henge_topology_store store = {0};
    struct henge_topology_options options = {.size_bytes = sizeof(options), .has_no_data = true};
    if (config->topology_store[0] == '\0') {
        return HENGE_OK;
    }
    const enum henge_status status =
        henge_topology_configure(config, &options, &store, reason_out, HENGE_REASON_BYTES);
    return status != HENGE_OK ? status
                              : henge_topology_create(own->node, &options, topology_out, reason_out,
                                                      HENGE_REASON_BYTES);
}

/* The store is checked first, so that a bad URL leaves data_dir untouched. Unusable TLS files fail
 * only the validation: a member works without its store, and the files can be repaired in place. */
static int prepare(struct own_node *own) {
    char reason[HENGE_REASON_BYTES] = "";
    const struct henge_config *config = &own->admin.options->config;
    enum henge_status status = topology_validate(config, reason, sizeof(reason));
    if (status == HENGE_OK && own->admin.options->validate) {
        status = henge_store_validate(config, reason, sizeof(reason));
    }
    return status == HENGE_OK ? runtime_open(own)
                              : failed("cannot open topology.store", status, reason);
}

int own_node_validate(struct own_node *own) {
    char reason[HENGE_REASON_BYTES] = "";
    const int code = prepare(own);
    if (code != HENGED_GO_ON) {
        return code;
    }
    const enum henge_status status =
        henge_node_check(own->runtime, &own->admin.options->config, reason, sizeof(reason));
    return status == HENGE_OK ? HENGED_GO_ON : failed("cannot create the node", status, reason);
}

int own_node_open(struct own_node *own) {
    char reason[HENGE_REASON_BYTES] = "";
    const int code = prepare(own);
    if (code != HENGED_GO_ON) {
        return code;
    }
    enum henge_status status = henge_node_create(own->runtime, &own->admin.options->config,
                                                 &own->node, reason, sizeof(reason));
    if (status != HENGE_OK) {
        return failed("cannot create the node", status, reason);
    }
    struct henge_topology *topology = NULL;
    status = topology_open(own, &topology, reason);
    if (status != HENGE_OK) {
        return failed("cannot create the topology", status, reason);
    }
    const char *what;
    status = admin_attach(&own->admin, own->node, topology, &what);
    return status == HENGE_OK ? HENGED_GO_ON : failed(what, status, "");
}

void own_node_close(struct own_node *own, bool with_leave) {
    const bool has_left = admin_stop(&own->admin);
    if (own->node != NULL && with_leave && !has_left) {
        enum henge_status status = henge_node_leave(own->node, STOP_LEAVE_MS);
        if (status == HENGE_OK) {
            admin_log(HENGE_LOG_INFO, "left the cluster");
        } else if (status == HENGE_TIMEOUT) {
            admin_log(HENGE_LOG_WARN, "left the cluster, but no member acknowledged it; the others "
                                      "may treat this as a crash");
        } else {
            admin_log(HENGE_LOG_WARN, "cannot leave the cluster: %s", henge_status_text(status));
        }
    }
    admin_detach(&own->admin);
    if (own->node != NULL) {
        henge_node_destroy(own->node);
    }
    if (own->runtime != NULL) {
        henge_runtime_destroy(own->runtime);
    }
}
