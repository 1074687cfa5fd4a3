/* core/health/down_members.c - see down_members.h. */
#include "core/health/down_members.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "core/node/rings/ring_policy.h"
#include "core/runtime/runtime_internal.h"
#include "membership/state/owner_list.h"
#include <stdio.h>

static const struct owner_list *list_of(const struct henge_node *node) {
    return membership_owner_list(node->gossip->membership);
}

const struct missing_member *down_members_next(const struct henge_node *node, uint32_t *index) {
    const struct missing_member *member;
    do {
        member = missing_next(&list_of(node)->missing, index);
    } while (member != NULL && member->kind != MISSING_DEAD);
    return member;
}

bool down_members_are_awaited(const struct henge_node *node) {
    return list_of(node)->kinds[MISSING_AWAITED] > 0;
}

void down_members_await(struct henge_node *node, uint64_t now_ns) {
    const struct gossip_node_settings *settings = &node->gossip->settings;
    /* With the storage policy they are in the ring, so they only get the time for a join. */
    const bool are_in_ring =
        settings->ring_removal_delay_ns == UNTIL_REMOVED && node->gossip->installed == NULL;
    node->down.grace_end_ns =
        now_ns + (are_in_ring ? SILENT_PERIODS * settings->membership.probe_period_ns
                              : HENGE_MISSING_GRACE_MS * NS_PER_MS);
}

bool down_member_counts(const struct henge_node *node, const struct missing_member *member) {
    return member->owns_keys || owner_list_electorate(list_of(node)) == GROUP_MEMBERS;
}

bool down_member_is_expired(const struct henge_node *node, const struct missing_member *member) {
    return member->since_ms < node->down.expired_ms && !member->lacks_substitute &&
           (!down_member_counts(node, member) || MUTANT(DEAD_OWNER_EXPIRES));
}

void down_members_sample(struct henge_node *node) {
    const struct owner_list *list = list_of(node);
    if (node->down.changes_seen != list->changes) {
        node->down.changes_seen = list->changes;
        counter_set(&node->down.count, list->kinds[MISSING_DEAD]);
        node->conditions.inputs.has_unscanned_changes = true;
        node->conditions.report.down.is_current = false;
        node->conditions.report.conditions.is_current = false;
    }
}

void down_members_scan(struct henge_node *node, uint64_t now_ns) {
    struct down_members *down = &node->down;
    down->expired = 0;
    if (missing_count(&list_of(node)->missing) == 0) {
        return;
    }
    const uint64_t now_ms = runtime_wall_ms(node->runtime);
    if (down_members_are_awaited(node) && now_ns >= down->grace_end_ns) {
        membership_stop_awaiting(node->gossip->membership, now_ms);
        down_members_sample(node);
    }
    const uint64_t warning_ms = node->conditions.inputs.dead_warning_s * UINT64_C(1000);
    const bool may_expire = warning_ms != 0 && now_ms > warning_ms && !MUTANT(DEAD_WARNING_ENDLESS);
    down->expired_ms = may_expire ? now_ms - warning_ms : 0;
    const struct missing_member *member;
    for (uint32_t index = 0; (member = down_members_next(node, &index)) != NULL;) {
        down->expired += down_member_is_expired(node, member);
    }
}

void down_members_deinit(struct henge_node *node) {
    struct down_members *down = &node->down;
    memory_release(&node->runtime->memory, down->removals,
                   down->removals_capacity * sizeof(*down->removals), HENGE_MEMORY_EVENT);
    down->removals = NULL;
    down->removals_count = down->removals_capacity = 0;
}

void down_members_on_removed(void *context, const struct missing_member *member, bool is_evicted) {
    struct henge_node *node = context;
    struct down_members *down = &node->down;
    struct henge_event event = {.type = HENGE_MEMBER_REMOVED,
                                .address = member->address,
                                .generation = member->id.generation,
                                .cause = is_evicted ? HENGE_CAUSE_EVICTED : HENGE_CAUSE_LEFT};
    snprintf(event.name, sizeof(event.name), "%s", member->name);
    if (memory_grow_array(&node->runtime->memory, &down->removals, &down->removals_capacity,
                          down->removals_count, node->config.members_max, sizeof(event),
                          HENGE_MEMORY_EVENT)) {
        down->removals[down->removals_count++] = event;
    } else { /* an early event is better than a lost one */
        gossip_node_events_flush(node->gossip);
        gossip_node_event_emit(node->gossip, &event);
    }
}

void down_members_emit(struct henge_node *node) {
    const struct membership *membership = node->gossip->membership;
    for (uint32_t i = 0; i < node->down.removals_count; i++) {
        struct henge_event *event = &node->down.removals[i];
        const uint32_t slot = membership_find(membership, hash64_text(event->name));
        /* A member that has already joined again has had a later event. */
        if (slot == NO_SLOT || membership_member(membership, slot)->status == HENGE_LEFT) {
            gossip_node_event_emit(node->gossip, event);
        }
    }
    down_members_deinit(node);
}

void down_members_on_listed(void *context, const struct listing_change *change) {
    const struct henge_node *node = context;
    log_write(&node->runtime->log, change->is_routine ? HENGE_LOG_DEBUG : HENGE_LOG_INFO,
              "%s: list of owners: %s is now %s, because %s", node->config.name, change->name,
              change->standing, change->reason);
}

void down_members_check_forgetting(const struct henge_node *node,
                                   const struct henge_config *config) {
    const bool is_ignored = ring_policy_holds_data(config) || node->store_links != NULL;
    if (config->ring_forget_dead_ms != 0 && is_ignored) {
        log_write(&node->runtime->log, HENGE_LOG_WARN,
                  "%s: ring.forget_dead_ms is ignored, because this node has ring.policy = "
                  "storage, a removal delay, ring.await_data or transfers",
                  node->config.name);
    }
}

bool down_members_could_be_forgotten(const struct henge_node *node) {
    const struct owner_list *list = list_of(node);
    return !list->is_placed && !list->backs_transfers && node->config.ring_forget_dead_ms == 0 &&
           !ring_policy_holds_data(&node->config);
}

enum henge_status down_members_restore(struct henge_node *node,
                                       const struct henge_down_member *saved, uint64_t now_ns) {
    const bool is_awaited = saved->cause == HENGE_CAUSE_MISSING && saved->since_ms == 0;
    const uint64_t now_ms = runtime_wall_ms(node->runtime);
    const uint64_t age_ms = is_awaited ? 0 : now_ms - min_of(now_ms, saved->since_ms);
    const struct missing_member member = {.id = {hash64_text(saved->name), saved->generation},
                                          .name = saved->name,
                                          .zone = saved->zone,
                                          .since_ns = now_ns - age_ms * NS_PER_MS,
                                          .since_ms = saved->since_ms,
                                          .address = saved->address,
                                          .kind = is_awaited ? MISSING_AWAITED : MISSING_DEAD,
                                          .cause = (uint8_t)saved->cause,
                                          .is_inherited = true,
                                          .is_uncorroborated = true,
                                          .has_weight = saved->owns_nothing == 0,
                                          .is_replaced = saved->owns_nothing != 0 && !is_awaited,
                                          .is_confirmed = saved->owns_nothing == 0};
    if (is_awaited) {
        down_members_await(node, now_ns);
    }
    return membership_restore_missing(node->gossip->membership, &member, now_ns) ? HENGE_OK
                                                                                 : HENGE_NO_MEMORY;
}
