/* own_node.c - the node that henged runs, with all that belongs to it; see state.h. Blocks only
 * while it starts and stops. */
#include "tools/admin/requests/state.h"
#include "tools/admin/support/log.h"
#include "tools/henged/reload.h"
#include "tools/admin/support/worker.h"

#include <string.h>

#ifdef __GLIBC__
#include <malloc.h>
#endif

enum {
    EVENTS_CAPACITY = 1024, /* a join of a thousand members makes as many events at once */
    STOP_LEAVE_MS = 5000,
    LARGE_BLOCK_BYTES = 16 * 1024
};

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

static int runtime_open(struct henge_admin *admin) {
    const struct henge_config *config = &admin->options->config;
    char reason[HENGE_REASON_BYTES] = "";
    const struct henge_log log = {
        .size_bytes = sizeof(log), .level = HENGE_LOG_DEBUG, .write = admin_log_hook};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options), .log = &log};
    enum henge_status status =
        henge_runtime_create(config, &options, &admin->runtime, reason, sizeof(reason));
    if (status != HENGE_OK) {
        return failed("cannot create the runtime", status, reason);
    }
    status = henge_runtime_start(admin->runtime);
    if (status != HENGE_OK) {
        return failed("cannot start the runtime", status, "");
    }
    return HENGED_GO_ON;
}

/* The store is checked first, so that a bad URL leaves data_dir untouched. Unusable TLS files fail
 * only the validation: a member works without its store, and the files can be repaired in place. */
static int prepare(struct henge_admin *admin) {
    char reason[HENGE_REASON_BYTES] = "";
    const struct henge_config *config = &admin->options->config;
    enum henge_status status = own_topology_validate(config, reason, sizeof(reason));
    if (status == HENGE_OK && admin->options->validate) {
        status = henge_store_validate(config, reason, sizeof(reason));
    }
    return status == HENGE_OK ? runtime_open(admin)
                              : failed("cannot open topology.store", status, reason);
}

int own_node_validate(struct henge_admin *admin) {
    char reason[HENGE_REASON_BYTES] = "";
    const int code = prepare(admin);
    if (code != HENGED_GO_ON) {
        return code;
    }
    const enum henge_status status =
        henge_node_check(admin->runtime, &admin->options->config, reason, sizeof(reason));
    return status == HENGE_OK ? HENGED_GO_ON : failed("cannot create the node", status, reason);
}

int own_node_open(struct henge_admin *admin) {
    char reason[HENGE_REASON_BYTES] = "";
    const int code = prepare(admin);
    if (code != HENGED_GO_ON) {
        return code;
    }
    enum henge_status status = henge_node_create(admin->runtime, &admin->options->config,
                                                 &admin->node, reason, sizeof(reason));
    if (status != HENGE_OK) {
        return failed("cannot create the node", status, reason);
    }
    status = henge_reader_create(admin->node, "henged", &admin->reader);
    if (status != HENGE_OK) {
        return failed("cannot create a reader", status, "");
    }
    status = own_topology_open(&admin->topology, admin->node, &admin->options->config, reason,
                               sizeof(reason));
    if (status != HENGE_OK) {
        return failed("cannot create the topology", status, reason);
    }
    former_members_restore(&admin->former, admin->node);
    known_members_open(&admin->known, &admin->options->config, admin->node, &admin->former);
    /* The worker waits for joins and leaves and reports them; the library logs conditions. */
    const uint32_t outcomes =
        1u << HENGE_JOIN_ENDED | 1u << HENGE_LEAVE_ENDED | 1u << HENGE_CONDITIONS_CHANGED;
    status = henge_events_subscribe(admin->node, HENGE_EVENTS_ALL & ~outcomes, EVENTS_CAPACITY,
                                    &admin->events);
    if (status != HENGE_OK) {
        return failed("cannot subscribe to events", status, "");
    }
    messages_open(admin);
    admin->worker = worker_start(admin->node, reload_init(admin->options));
    if (admin->worker == NULL) {
        return failed("cannot start the worker thread", HENGE_SYSTEM, "");
    }
    return HENGED_GO_ON;
}

void own_node_close(struct henge_admin *admin, bool with_leave) {
    bool has_left = admin->worker != NULL && worker_stop(admin->worker);
    if (admin->node != NULL && with_leave && !has_left) {
        enum henge_status status = henge_node_leave(admin->node, STOP_LEAVE_MS);
        if (status == HENGE_OK) {
            admin_log(HENGE_LOG_INFO, "left the cluster");
        } else if (status == HENGE_TIMEOUT) {
            admin_log(HENGE_LOG_WARN, "left the cluster, but no member acknowledged it; the others "
                                      "may treat this as a crash");
        } else {
            admin_log(HENGE_LOG_WARN, "cannot leave the cluster: %s", henge_status_text(status));
        }
    }
    if (admin->events != NULL) {
        henge_events_unsubscribe(admin->events);
    }
    own_topology_close(&admin->topology);
    remote_close(&admin->remote);
    if (admin->messenger != NULL) {
        henge_messenger_destroy(admin->messenger);
    }
    if (admin->reader != NULL) {
        henge_reader_destroy(admin->reader);
    }
    if (admin->node != NULL) {
        henge_node_destroy(admin->node);
    }
    if (admin->runtime != NULL) {
        henge_runtime_destroy(admin->runtime);
    }
}
