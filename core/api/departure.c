/* core/api/departure.c - see departure.h.
 *
 * A leave moves the node's keys immediately, and without their data. Under the storage policy, a
 * server therefore leaves only after a drain, or if the application calls henge_node_leave. */
#include "core/api/departure.h"
#include "base/log.h"
#include "core/background/seed_names.h"
#include "core/node/views/view.h"
#include "core/runtime/registry.h"
#include "henge/henge.h"

static bool has_storage_policy(struct henge_node *node) {
    app_loop_lock(&node->seeds->lock);
    const bool has_it = node->config.ring_policy == HENGE_RING_POLICY_STORAGE;
    pthread_mutex_unlock(&node->seeds->lock);
    return has_it;
}

/* A member without a weight has no keys to keep, and an installed or managed ring keeps a member's
 * keys even if it leaves. */
static bool leave_would_move_keys(struct henge_node *node) {
    struct henge_reader *reader;
    const struct henge_view *view;
    struct henge_member self;
    if (henge_reader_create(node, "close", &reader) != HENGE_OK) {
        return true; /* staying is the choice that loses nothing */
    }
    henge_reader_begin(reader, &view);
    const bool is_handing_off = atomic_load_explicit(&node->is_handing_off, memory_order_relaxed);
    const bool would = view->primaries.epoch == 0 && henge_view_installed_version(view) == 0 &&
                       henge_members_by_slot(view, henge_view_self(view), &self) == HENGE_OK &&
                       self.status != HENGE_LEFT &&
                       (self.ring_state != HENGE_RING_DRAINING || is_handing_off) &&
                       (self.weight > 0 || henge_member_is_reduced(&self));
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return would;
}

void node_depart(struct henge_node *node, unsigned timeout_ms) {
    const struct henge_log *log = &node->runtime->log;
    const char *name = node->config.name;
    /* After a fork, the node is stopped, and its locks may be held. */
    if (!control_is_open(&node->runtime->controls) ||
        atomic_load_explicit(&node->is_restarting, memory_order_relaxed)) {
        return;
    }
    if (has_storage_policy(node) && leave_would_move_keys(node)) {
        (void)!henge_node_prepare_restart(node, timeout_ms); /* a timeout only shortens the wait */
        log_write(log, HENGE_LOG_INFO,
                  "%s: stopped without leaving, so this member keeps its keys for "
                  "ring.removal_delay_ms; if it will not return, run 'henge evict %s' on another "
                  "member",
                  name, name);
        return;
    }
    const enum henge_status status = henge_node_leave(node, timeout_ms);
    if (status == HENGE_OK) {
        log_write(log, HENGE_LOG_INFO, "%s: left the cluster", name);
    } else if (status == HENGE_TIMEOUT) {
        log_write(log, HENGE_LOG_WARN,
                  "%s: left the cluster, but no member acknowledged it; the others may treat this "
                  "as a crash",
                  name);
    }
}
