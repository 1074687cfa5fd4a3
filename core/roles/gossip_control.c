/* core/roles/gossip_control.c - executes the application's control calls on the gossip thread.
 *
 * Most calls complete immediately. ATTACH, DETACH, JOIN and LEAVE are started once, and then
 * checked in every loop iteration until they finish. Each function here returns false while its
 * call is still in progress. */
#include "base/assert.h"
#include "base/log.h"
#include "core/node/node_halves.h"
#include "core/service/node_census.h"
#include "core/events/node_event.h"
#include "core/roles/node_lifecycle.h"
#include "core/runtime/view_holders.h"
#include "core/events/broadcasts.h"
#include "core/health/serving.h"
#include "core/health/condition_inputs.h"
#include "core/health/conditions.h"
#include "core/roles/gossip_role.h"
#include "core/background/maintenance.h"
#include "core/background/seed_names.h"
#include "core/roles/store_link.h"
#include "core/roles/topology_link.h"
#include "core/events/subscriptions.h"
#include <stdio.h>
#include <string.h>

/* While the application holds too many views, no new view can show the members found by a
 * join. The join waits at most this long for one. */
#define JOIN_SHOW_NS (200 * NS_PER_MS)

/* The retry interval while the application holds a view that a call is waiting for. */
#define HELD_RETRY_NS (10 * NS_PER_MS)

/* How long an asynchronous leave tries to reach other members. */
#define LEAVE_ALONE_NS (5 * NS_PER_S)

/* An asynchronous join is logged after this long without an answer. */
#define JOIN_LOG_NS (3 * NS_PER_S)

/* The retry interval when the detector's queue is full. */
#define ROUND_RETRY_NS (1 * NS_PER_MS)

static void recheck_at(struct gossip_role *role, uint64_t when_ns) {
    role->controls_due_ns = when_ns < role->controls_due_ns ? when_ns : role->controls_due_ns;
}

/* Sends ATTACH or DETACH to the detector, which starts its round trip. */
static bool start_round(struct gossip_role *role, struct henge_node *node, uint8_t kind,
                        uint64_t now_ns) {
    struct role_message message = {.kind = kind, .node = node->id};
    role->loop.wakes |= 1u << ROLE_DETECTOR;
    bool has_begun = queue_push(role->loop.runtime->queues.gossip_to_detector, &message);
    if (!has_begun) {
        recheck_at(role, now_ns + ROUND_RETRY_NS);
    }
    return has_begun;
}

static bool attach(struct gossip_role *role, struct control *control, uint64_t now_ns) {
    struct henge_node *node = control->node;
    if (control->has_begun) {
        return node->is_attached;
    }
    if (node->gossip == NULL) {
        control->result = node_begin(node, now_ns);
        if (control->result != HENGE_OK) {
            return true;
        }
    }
    role_loop_attach(&role->loop, node); /* before the detector can send any message about it */
    control->has_begun = start_round(role, node, ROLE_ATTACH, now_ns);
    if (control->has_begun) {
        role_loop_touch(&role->loop, node->id);
    }
    return false;
}

/* The node's other pending calls complete too: see control_step. */
static bool detach(struct gossip_role *role, struct control *control, uint64_t now_ns) {
    struct henge_node *node = control->node;
    if (!node->is_detaching) {
        node->is_detaching = start_round(role, node, ROLE_DETACH, now_ns);
        if (node->is_detaching) {
            role_loop_timer_clear(&role->loop, node->id);
            recheck_at(role, now_ns);
        }
        return false;
    }
    if (!node->is_detached) {
        return false;
    }
    if (!view_set_is_reclaimed(&node->gossip->views) || node_is_held(node)) {
        control->result = HENGE_TIMEOUT;
        recheck_at(role, now_ns + HELD_RETRY_NS);
        return now_ns >= control->deadline_ns;
    }
    role->loop.nodes[node->id].node = NULL;
    subscriptions_orphan(node->subscriptions);
    node_finish(node);
    control->result = HENGE_OK;
    return true;
}

/* A view is reclaimed once no reader or pin holds it. */
static bool await_readers(struct gossip_role *role, struct control *control, uint64_t now_ns) {
    const struct gossip_node *gossip = control->node->gossip;
    if (control->view_number > gossip->views.number) {
        control->result = HENGE_INVALID;
        return true;
    }
    const bool is_over = gossip->views.retired_count == 0 ||
                         gossip->views.retired[0]->number >= control->view_number;
    control->result = is_over ? HENGE_OK : HENGE_TIMEOUT;
    recheck_at(role, time_earlier(control->deadline_ns, now_ns + HELD_RETRY_NS));
    return is_over || now_ns >= control->deadline_ns;
}

static void join_begin(struct gossip_role *role, const struct control *control, uint64_t now_ns) {
    struct henge_node *node = control->node;
    struct membership *membership = node->gossip->membership;
    /* The machine may have been suspended. */
    membership_wall_set(membership, runtime_wall_ms(node->runtime), now_ns);
    membership_join(membership, control->join.seeds, control->join.seeds_count, now_ns);
    if (control->join.has_other_seeds || counter_get(&node->gossip->counters.is_joined) != 0) {
        membership_join_seeds_only(membership, control->deadline_ns);
    }
    node->join_reported = JOIN_IN_PROGRESS;
    node->conditions.inputs.has_requested_join |= control->join.has_other_seeds;
    /* seed_names.c logs a join that has no seeds. */
    const bool is_logged = control->join.only_begins && control->join.seeds_count > 0;
    node->join_log_ns = is_logged ? now_ns + JOIN_LOG_NS : TIME_NEVER;
    node->named_seeds_count = control->join.has_other_seeds ? control->join.seeds_count : 0;
    memcpy(node->named_seeds, control->join.seeds,
           node->named_seeds_count * sizeof(control->join.seeds[0]));
    role_loop_touch(&role->loop, node->id);
}

/* Publishes the new members, and tries again for up to JOIN_SHOW_NS if readers hold too many views.
 * The result is HENGE_OK either way, because the node has joined. */
static bool join_show(struct gossip_role *role, struct control *control, uint64_t now_ns) {
    struct gossip_node *gossip = control->node->gossip;
    control->result = HENGE_OK;
    if (gossip_node_publish(gossip, now_ns)) {
        gossip_node_events_flush(gossip);
        return true;
    }
    if (!control->join.has_joined) {
        const uint64_t until_ns = now_ns + JOIN_SHOW_NS;
        control->join.has_joined = true;
        control->deadline_ns = until_ns < control->deadline_ns ? until_ns : control->deadline_ns;
    }
    recheck_at(role, control->deadline_ns);
    return now_ns >= control->deadline_ns;
}

static bool join(struct gossip_role *role, struct control *control, uint64_t now_ns) {
    struct henge_node *node = control->node;
    struct membership *membership = node->gossip->membership;
    if (node_join_is_cancelled(node, control->join.leaves)) {
        control->result = HENGE_STOPPED;
        return true;
    }
    if (!control->has_begun && membership_leave_state(membership) != LEAVE_IN_PROGRESS) {
        control->has_begun = true;
        join_begin(role, control, now_ns);
    }
    const enum membership_join_state state = membership_join_state(membership);
    if (control->has_begun && state == JOIN_DONE) {
        node_log_joined(&node->log);
        return join_show(role, control, now_ns);
    }
    const bool is_refused = control->has_begun && state == JOIN_REFUSED;
    if (!is_refused && now_ns < control->deadline_ns) {
        recheck_at(role, control->deadline_ns);
        return false;
    }
    if (!control->join.only_begins) {
        node_log_not_joined(&node->log, node->gossip, is_refused, now_ns);
    }
    control->result = is_refused ? HENGE_REFUSED : HENGE_TIMEOUT;
    return true;
}

static enum henge_status leave_result(const struct henge_node *node) {
    const bool was_heard = membership_leave_acks(node->gossip->membership) > 0 || !node->had_peers;
    return was_heard ? HENGE_OK : HENGE_TIMEOUT;
}

/* Several threads may wait for one leave. */
static bool leave(struct gossip_role *role, struct control *control, uint64_t now_ns) {
    struct henge_node *node = control->node;
    struct membership *membership = node->gossip->membership;
    if (!control->has_begun) {
        control->has_begun = true;
        node->had_peers = gossip_node_membership(node->gossip).alive > 1;
        node->is_leave_open = true;
        atomic_fetch_add_explicit(&node->leaves, 1, memory_order_relaxed);
        membership_leave(membership, now_ns,
                         control->leave.only_begins ? now_ns + LEAVE_ALONE_NS
                                                    : control->deadline_ns);
        role_loop_touch(&role->loop, node->id);
        recheck_at(role, now_ns); /* it cancels pending joins */
    }
    if (membership_leave_state(membership) == LEAVE_IN_PROGRESS && now_ns < control->deadline_ns) {
        recheck_at(role, control->deadline_ns);
        return false;
    }
    gossip_node_publish_ordered(node->gossip, now_ns);
    control->result = leave_result(node);
    return true;
}

/* A join that all seeds have refused can still succeed: one of them may change its answer. */
static void join_outcome(struct henge_node *node, uint64_t now_ns) {
    const enum membership_join_state state = membership_join_state(node->gossip->membership);
    const enum membership_join_state reported = node->join_reported;
    if (state == JOIN_IN_PROGRESS && now_ns >= node->join_log_ns) {
        node->join_log_ns = now_ns + JOIN_LOG_NS;
        node_log_not_joined(&node->log, node->gossip, false, now_ns);
    }
    if (state == JOIN_IN_PROGRESS || state == reported) {
        return;
    }
    node->join_reported = state;
    if (state == JOIN_DONE) {
        node_log_joined(&node->log);
        node_event_emit(node, HENGE_JOIN_ENDED, HENGE_OK, now_ns);
    } else if (state == JOIN_REFUSED) {
        node_event_emit(node, HENGE_JOIN_ENDED, HENGE_REFUSED, now_ns);
    } else if (reported == JOIN_IN_PROGRESS) {
        node_event_emit(node, HENGE_JOIN_ENDED, HENGE_STOPPED, now_ns);
    }
}

void gossip_role_outcomes(struct henge_node *node, uint64_t now_ns) {
    join_outcome(node, now_ns);
    if (node->is_leave_open &&
        membership_leave_state(node->gossip->membership) != LEAVE_IN_PROGRESS) {
        node->is_leave_open = false;
        node_event_emit(node, HENGE_LEAVE_ENDED, leave_result(node), now_ns);
    }
}

/* While a join with explicit seeds is in progress, they are contacted along with the configured
 * ones. */
static enum henge_status maintain(const struct control *control) {
    const struct henge_node *node = control->node;
    struct membership *membership = node->gossip->membership;
    const bool is_joining = membership_join_state(membership) == JOIN_IN_PROGRESS;
    const struct seed_addresses lists[] = {
        {control->maintain.seeds, control->maintain.seeds_count},
        {node->named_seeds, is_joining ? node->named_seeds_count : 0},
    };
    struct henge_address seeds[HENGE_SEEDS_MAX];
    if (control->maintain.seeds_count > 0) {
        membership_seeds_set(membership, seeds, seed_names_share(lists, 2, 0, seeds));
    }
    maintenance_collect(control->node, control->maintain.facts_out);
    return HENGE_OK;
}

/* Release: pairs with the acquire load in reader_create (reader.c), which finds the view. */
static enum henge_status read_begin(struct henge_node *node, uint64_t now_ns) {
    if (!gossip_node_read(node->gossip, now_ns)) {
        return HENGE_NO_MEMORY;
    }
    atomic_store_explicit(&node->is_read, true, memory_order_release);
    return HENGE_OK;
}

/* Writes one line per seed. */
static enum henge_status join_report(const struct control *control) {
    const struct membership *membership = control->node->gossip->membership;
    char *text = control->join_report.text_out;
    size_t capacity = control->join_report.text_bytes;
    int used = membership_join_reason(membership, text, capacity);
    for (uint32_t i = 0; used >= 0 && (size_t)used + 1 < capacity; i++) {
        const size_t line = (size_t)used + (used > 0);
        if (!membership_join_report(membership, i, text + line, capacity - line)) {
            text[used] = '\0';
            break;
        }
        if (used > 0) {
            text[used] = '\n';
        }
        used = (int)(line + strlen(text + line));
    }
    return HENGE_OK;
}

/* Calls that complete immediately and change nothing that other members see. */
static enum henge_status serve(const struct control *control, uint64_t now_ns) {
    struct henge_node *node = control->node;
    switch (control->kind) {
    case CONTROL_READ:
        return read_begin(node, now_ns);
    case CONTROL_MAINTAIN:
        return maintain(control);
    case CONTROL_JOIN_REPORT:
        return join_report(control);
    case CONTROL_BROADCASTS_SUBSCRIBE:
        broadcast_subscriber_add(node, control->subscriber);
        return HENGE_OK;
    default:
        ASSERT(control->kind == CONTROL_SUBSCRIBE);
        return subscriptions_add(node->subscriptions, control->events);
    }
}

static bool prepare_restart(struct gossip_role *role, struct control *control, uint64_t now_ns) {
    if (!control->has_begun) {
        control->has_begun = true;
        control->result = serving_prepare_restart(control->node, &control->deadline_ns, now_ns);
        role_loop_touch(&role->loop, control->node->id);
        gossip_node_publish_ordered(control->node->gossip, now_ns);
    }
    recheck_at(role, control->deadline_ns);
    return now_ns >= control->deadline_ns;
}

static bool spread_keys(struct gossip_role *role, struct control *control, uint64_t now_ns) {
    const bool is_over = key_spread_round(&role->keys, control, now_ns);
    recheck_at(role, time_earlier(control->round->ask_ns, control->deadline_ns));
    return is_over;
}

static enum henge_status broadcast(const struct control *control, uint64_t now_ns) {
    const struct henge_node *node = control->node;
    return membership_broadcast(node->gossip->membership, control->broadcast.bytes,
                                control->broadcast.size, now_ns)
               ? HENGE_OK
               : HENGE_NO_MEMORY;
}

/* Another live process has kept the name: this node can only be read and destroyed. */
static bool has_lost_name(const struct henge_node *node) {
    return counter_get(&node->gossip->counters.has_name_conflict) != 0;
}

/* Calls that other modules carry out immediately. */
static enum henge_status delegate(struct control *control, uint64_t now_ns) {
    switch (control->kind) {
    case CONTROL_CONDITIONS:
        return conditions_serve(control->node, control->conditions, now_ns);
    case CONTROL_TOPOLOGY_LINK:
        return topology_link_serve(control->node, control->link);
    case CONTROL_CENSUS:
        return node_census_control(control, now_ns);
    default:
        return broadcast(control, now_ns);
    }
}

static bool join_or_leave(struct gossip_role *role, struct control *control, uint64_t now_ns) {
    struct henge_node *node = control->node;
    const bool is_over =
        control->kind == CONTROL_JOIN ? join(role, control, now_ns) : leave(role, control, now_ns);
    gossip_role_outcomes(node, now_ns); /* the event is queued before the call returns */
    if (is_over) {
        conditions_refresh(node, now_ns);
        role_loop_touch(&role->loop, node->id);
    }
    return is_over;
}

/* Returns true when the call has finished, with its status in control->result. */
static bool control_step(struct gossip_role *role, struct control *control, uint64_t now_ns) {
    struct henge_node *node = control->node;
    if (control->kind == CONTROL_LOG) {
        log_write(&role->loop.runtime->log, control->log.level, "%s", control->log.line);
        return true;
    }
    role->loop.current = node;
    if (control->kind == CONTROL_ATTACH) {
        return attach(role, control, now_ns);
    }
    if (control->kind == CONTROL_DETACH) {
        return detach(role, control, now_ns);
    }
    if (control->kind == CONTROL_AWAIT_READERS && !node->is_detaching) {
        return await_readers(role, control, now_ns);
    }
    if (control->kind == CONTROL_UNSUBSCRIBE) {
        subscriptions_remove(node->subscriptions, control->events);
        control->result = HENGE_OK;
        return true;
    }
    if (control->kind == CONTROL_BROADCASTS_UNSUBSCRIBE) {
        broadcast_subscriber_remove(node, control->subscriber);
        control->result = HENGE_OK;
        return true;
    }
    if (node->is_detaching) {
        control->result = HENGE_STOPPED;
        return true;
    }
    node->gossip->now_ns = now_ns;
    if (control->kind == CONTROL_STORE &&
        (control->store->operation <= STORE_GIVE || !has_lost_name(node))) {
        control->result = store_link_call(&role->loop, node, control->store, now_ns);
        return true;
    }
    if (control->kind == CONTROL_CONDITIONS || control->kind == CONTROL_TOPOLOGY_LINK ||
        control->kind == CONTROL_BROADCAST || control->kind == CONTROL_CENSUS) {
        control->result = delegate(control, now_ns);
        role_loop_touch(&role->loop, node->id); /* it may need a timer, or have packets to send */
        return true;
    }
    const bool is_command = control->kind != CONTROL_SUBSCRIBE && control->kind != CONTROL_READ &&
                            control->kind != CONTROL_BROADCASTS_SUBSCRIBE;
    if (is_command && has_lost_name(node)) {
        control->result = HENGE_CONFLICT;
        return true;
    }
    if (control->kind == CONTROL_PREPARE_RESTART) {
        return prepare_restart(role, control, now_ns);
    }
    if (control->kind == CONTROL_KEYS) {
        return spread_keys(role, control, now_ns);
    }
    if (control->kind == CONTROL_JOIN || control->kind == CONTROL_LEAVE) {
        return join_or_leave(role, control, now_ns);
    }
    const bool is_change =
        is_command && control->kind != CONTROL_MAINTAIN && control->kind != CONTROL_JOIN_REPORT;
    control->result =
        is_change ? gossip_role_change(role, control, now_ns) : serve(control, now_ns);
    return true;
}

/* Appends the new calls to those in progress. */
static void controls_gather(struct gossip_role *role) {
    struct control **link = &role->controls;
    while (*link != NULL) {
        link = &(*link)->next;
    }
    *link = control_take(&role->loop.runtime->controls);
}

void gossip_role_controls(struct gossip_role *role, uint64_t now_ns) {
    struct control **link = &role->controls;
    controls_gather(role);
    role->controls_due_ns = TIME_NEVER;
    while (*link != NULL) {
        struct control *control = *link;
        if (control_step(role, control, now_ns)) {
            *link = control->next;
            control_finish(control);
        } else {
            link = &control->next;
        }
    }
}
