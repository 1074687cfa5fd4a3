/* core/health/conditions.c - see conditions.h. */
#include "core/health/conditions.h"
#include "base/min_max.h"
#include "core/health/application_conditions.h"
#include "core/managed/health/condition_faults.h"
#include "core/health/condition_inputs.h"
#include "core/managed/health/condition_epochs.h"
#include "core/health/condition_log.h"
#include "core/health/condition_posts.h"
#include "core/health/condition_readers.h"
#include "core/health/condition_transfers.h"
#include "core/health/down_members.h"
#include "core/health/health_report.h"
#include "core/health/stop_facts.h"
#include "core/runtime/runtime_internal.h"
#include <string.h>

#define TICK_NS NS_PER_S

static bool has_lasted(const struct conditions *conditions, enum condition_id id, uint32_t ms,
                       uint64_t now_ns) {
    return now_ns - conditions->each[id].present_since_ns >= ms * NS_PER_MS;
}

/* Marks the rules that hold in a zeroed array, and returns their number. */
static uint32_t find_present(const struct henge_node *node, uint64_t now_ns,
                             bool is_present[CONDITION_COUNT]) {
    uint32_t count = 0;
    for (enum condition_id id = 0; id < CONDITION_COUNT; id++) {
        if (!condition_is_present(node, id, now_ns)) {
            continue;
        }
        /* A node that is out of the cluster has a frozen view, so only the reason is reported. */
        if (condition_rules[id].is_exclusive) {
            memset(is_present, 0, CONDITION_COUNT * sizeof(*is_present));
            is_present[id] = true;
            return 1;
        }
        is_present[id] = true;
        count++;
    }
    return count;
}

static void log_raised(const struct henge_node *node, enum condition_id id) {
    const struct condition_rule *rule = &condition_rules[id];
    struct henge_condition_state state = {0};
    condition_describe(node, id, &state);
    condition_log_raised(node, rule->name, rule->severity, state.cause, state.remedy);
}

/* Returns whether an exclusive condition hides the others, which are then not known to have
 * cleared. */
static bool is_out_of_cluster(const struct conditions *conditions) {
    for (enum condition_id id = 0; id < CONDITION_COUNT; id++) {
        if (condition_rules[id].is_exclusive && condition_is_active(conditions, id)) {
            return true;
        }
    }
    return false;
}

static void log_changes(struct henge_node *node, uint64_t now_ns) {
    struct conditions *conditions = &node->conditions;
    for (enum condition_id id = 0; id < CONDITION_COUNT; id++) {
        const struct condition_rule *rule = &condition_rules[id];
        const bool is_active = condition_is_active(conditions, id);
        const bool is_logged = conditions->each[id].is_logged;
        if (is_active && !is_logged && has_lasted(conditions, id, rule->log_after_ms, now_ns)) {
            conditions->each[id].is_logged = true;
            log_raised(node, id);
        } else if (!is_active && is_logged &&
                   (rule->is_exclusive || !is_out_of_cluster(conditions))) {
            conditions->each[id].is_logged = false;
            condition_log_cleared(node, rule->name);
        }
    }
}

/* Returns whether a condition was raised or cleared. */
static bool evaluate(struct henge_node *node, uint64_t now_ns) {
    struct conditions *conditions = &node->conditions;
    bool is_present[CONDITION_COUNT] = {false};
    const uint32_t present_count = find_present(node, now_ns, is_present);
    if (present_count == 0 && conditions->present_count == 0) {
        return false;
    }
    conditions->present_count = present_count;
    conditions->active_count = 0;
    bool has_changed = false;
    for (enum condition_id id = 0; id < CONDITION_COUNT; id++) {
        const struct condition_rule *rule = &condition_rules[id];
        struct condition_status *status = &conditions->each[id];
        if (is_present[id] && !status->is_present) {
            status->present_since_ns = now_ns;
        }
        status->is_present = is_present[id];
        const bool was_active = condition_is_active(conditions, id);
        const bool is_active =
            is_present[id] && (was_active || has_lasted(conditions, id, rule->hold_ms, now_ns) ||
                               (rule->is_certain != NULL && rule->is_certain(node, now_ns)));
        if (is_active != was_active) {
            has_changed = true;
            status->raised_ms = is_active ? runtime_wall_ms(node->runtime) : 0;
            atomic_store_explicit(&status->is_active, is_active, memory_order_relaxed);
        }
        conditions->active_count += is_active;
    }
    log_changes(node, now_ns);
    return has_changed;
}

/* A node is not isolated if it is alone and misses no member that counts. */
static bool is_sole_member(const struct henge_node *node) {
    const struct membership_counters *counters = &node->conditions.inputs.counters;
    const struct head_count count = membership_head_count(node->gossip->membership);
    return counters->alive + counters->suspect == 1 && count.alive == 1 &&
           count.suspect + count.missing == 0;
}

/* `is_thorough` also runs the passes over all members, which are too costly for every step. */
static void update(struct henge_node *node, bool is_thorough, uint64_t now_ns) {
    down_members_sample(node);
    if (node->gossip->events.count > 0) {
        return;
    }
    struct conditions *conditions = &node->conditions;
    down_members_emit(node);
    if (is_thorough) {
        down_members_scan(node, now_ns);
        fault_inputs_scan(node);
        condition_inputs_scan(node);
    }
    address_watch_step(&node->address_watch, now_ns);
    condition_inputs_sample(node, now_ns);
    epoch_inputs_sample(node, now_ns);
    transfer_inputs_sample(node, now_ns);
    condition_posts_take(node);
    gossip_node_sole_member_set(node->gossip, is_sole_member(node));
    const bool has_changed = evaluate(node, now_ns) || conditions->application.has_changed;
    conditions->application.has_changed = false;
    if (has_changed || (is_thorough && conditions->present_count > 0)) {
        conditions->report.conditions.is_current = false;
    }
    health_report_publish(node, is_thorough);
    if (has_changed) { /* after publishing, since subscribers then read the report */
        struct henge_event event = {.type = HENGE_CONDITIONS_CHANGED};
        gossip_node_majority_set(node->gossip,
                                 !condition_is_active(conditions, CONDITION_NO_MAJORITY));
        gossip_node_events_flush(node->gossip);
        gossip_node_event_emit(node->gossip, &event);
    }
}

void conditions_refresh(struct henge_node *node, uint64_t now_ns) {
    if (!publication_has_members(&node->gossip->publication)) {
        gossip_node_events_flush(node->gossip);
    }
    gossip_node_count(node->gossip);
    update(node, true, now_ns);
}

void conditions_step(struct henge_node *node, uint64_t now_ns) {
    struct conditions *conditions = &node->conditions;
    const bool is_tick = now_ns >= conditions->tick_ns;
    update(node, is_tick, now_ns);
    if (is_tick) {
        conditions->tick_ns = now_ns + TICK_NS;
    }
}

static uint64_t tick_deadline(const struct henge_node *node) {
    const struct conditions *conditions = &node->conditions;
    const struct health_report *report = &conditions->report;
    const bool is_unpublished =
        report->is_wanted && !(report->conditions.is_current && report->down.is_current);
    /* A topology and its replica post without waking this thread. Relaxed: it is only a hint. */
    const bool has_topology = atomic_load_explicit(&node->has_topology, memory_order_relaxed);
    if (conditions->present_count > 0 || is_unpublished || has_topology ||
        down_members_are_awaited(node)) {
        return conditions->tick_ns;
    }
    const uint64_t stall_ns = reader_stalled_earliest_ns(node);
    return stall_ns > conditions->tick_ns ? stall_ns : conditions->tick_ns;
}

uint64_t conditions_deadline(const struct henge_node *node) {
    /* While events are pending, update returns early, and the node runs again to deliver them. */
    return time_earlier(tick_deadline(node), node->gossip->events.count > 0
                                                 ? TIME_NEVER
                                                 : transfer_inputs_deadline(node));
}

const char *conditions_routing_fault(const struct henge_node *node) {
    const struct conditions *conditions = &node->conditions;
    for (enum condition_id id = 0; conditions->active_count > 0 && id < CONDITION_COUNT; id++) {
        if (condition_rules[id].affects_routes && condition_is_active(conditions, id)) {
            return condition_rules[id].name;
        }
    }
    /* After a restart, the alarm has a grace period, but the ring already lacks those members. */
    if (down_members_are_awaited(node) && !membership_has_majority(node->gossip->membership)) {
        return condition_rules[CONDITION_NO_MAJORITY].name;
    }
    return NULL;
}

static enum henge_status serve_application(struct henge_node *node,
                                           const struct application_call *call, uint64_t now_ns) {
    const enum henge_status status = application_conditions_apply(node, call);
    update(node, false, now_ns);
    health_report_publish(node, false); /* even if pending events have postponed the update */
    return status;
}

enum henge_status conditions_serve(struct henge_node *node, const struct conditions_call *call,
                                   uint64_t now_ns) {
    if (call->stop_facts != NULL) {
        stop_facts_serve(node, call->stop_facts, conditions_routing_fault(node), now_ns);
        return HENGE_OK;
    }
    if (call->application != NULL) {
        return serve_application(node, call->application, now_ns);
    }
    if (call->exposed_secret != nullptr) {
        node->conditions.exposed_secret = *call->exposed_secret;
        conditions_refresh(node, now_ns);
        return HENGE_OK;
    }
    struct health_report *report = &node->conditions.report;
    enum henge_status status = HENGE_OK;
    for (size_t i = 0; i < call->count && status == HENGE_OK; i++) {
        struct henge_down_member saved = {0};
        memcpy(&saved, conditions_call_at(call, i), min_of(call->saved->size_bytes, sizeof(saved)));
        status = down_members_restore(node, &saved, now_ns);
    }
    report->is_wanted = true;
    conditions_refresh(node, now_ns);
    health_report_publish(node, true); /* even if pending events have postponed the refresh */
    if (!report->conditions.is_current || !report->down.is_current) {
        return HENGE_NO_MEMORY;
    }
    /* Release: pairs with the acquire in copy_list. */
    atomic_store_explicit(&report->is_available, true, memory_order_release);
    return status;
}
