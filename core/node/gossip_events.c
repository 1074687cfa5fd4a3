/* core/node/gossip_events.c - converts member changes to events, and holds them back until the view
 * that shows the change is published.
 *
 * Per member: (joined (updated | suspected | recovered)* (left | failed | evicted))*. */
#include "base/mutant.h"
#include "core/node/gossip_drivers.h"
#include "core/node/gossip_node.h"
#include "membership/state/record_marks.h"
#include <string.h>

static_assert(sizeof(struct henge_event) == 168,
              "applications allocate this struct, so its size is part of the ABI");

enum {
    EVENTS_KEPT = 1, /* the idle capacity */
    RECORDS_AHEAD = 4,
};

const char *henge_event_cause_text(enum henge_event_cause cause) {
    static const char *const texts[] = {
        [HENGE_CAUSE_UNKNOWN] = "",
        [HENGE_CAUSE_SILENT] = "did not answer probes",
        [HENGE_CAUSE_DISPLACED] = "another process answers at its address",
        [HENGE_CAUSE_REPORTED] = "declared dead by other members",
        [HENGE_CAUSE_RESTARTED] = "restarted",
        [HENGE_CAUSE_RETURNED] = "was declared dead, but is alive",
        [HENGE_CAUSE_LEFT] = "left",
        [HENGE_CAUSE_EVICTED] = "evicted by an operator",
        [HENGE_CAUSE_HEALTHY] = "says that it is healthy",
        [HENGE_CAUSE_SLOW] = "says that it is slow",
        [HENGE_CAUSE_FAILING] = "says that it is failing",
        [HENGE_CAUSE_REDUCED] = "gives up keys because it is ill",
        [HENGE_CAUSE_RESTORED] = "takes its keys back",
        [HENGE_CAUSE_FOUND_SLOW] = "is slow for many members",
        [HENGE_CAUSE_FOUND_FAST] = "answers in time again",
        [HENGE_CAUSE_MISSING] = "not seen since this node restarted",
        [HENGE_CAUSE_NOT_SERVING] = "is not serving",
        [HENGE_CAUSE_SERVING] = "is serving",
        [HENGE_CAUSE_SAME_OWNERS] = "no key has a new owner"};
    return (unsigned)cause < sizeof(texts) / sizeof(texts[0]) ? texts[cause] : "";
}

static bool is_in(uint8_t status) {
    return status == HENGE_ALIVE || status == HENGE_SUSPECT;
}

bool gossip_events_init(struct gossip_node *node) {
    node->events.capacity = EVENTS_KEPT;
    node->events.pending = memory_alloc_array(node->memory, EVENTS_KEPT,
                                              sizeof(struct pending_event), HENGE_MEMORY_EVENT);
    return node->events.pending != NULL;
}

void gossip_events_deinit(struct gossip_node *node) {
    gossip_events_drop(node);
    memory_release(node->memory, node->events.pending,
                   node->events.capacity * sizeof(struct pending_event), HENGE_MEMORY_EVENT);
}

static bool resize(struct gossip_node *node, uint32_t capacity) {
    struct pending_event *events =
        memory_resize(node->memory, node->events.pending, node->events.capacity * sizeof(*events),
                      capacity * sizeof(*events), HENGE_MEMORY_EVENT);
    if (events != NULL) {
        node->events.pending = events;
        node->events.capacity = capacity;
    }
    return events != NULL;
}

/* Event bursts are rare, so the array grows for one and shrinks afterwards. */
static bool reserve_event(struct gossip_node *node) {
    uint32_t more = 4 * node->events.capacity;
    return node->events.count < node->events.capacity ||
           (node->events.capacity < GOSSIP_NODE_EVENTS_PENDING &&
            resize(node, more < GOSSIP_NODE_EVENTS_PENDING ? more : GOSSIP_NODE_EVENTS_PENDING));
}

static struct pending_event *event_next(struct gossip_node *node, enum henge_event_type type) {
    if (!reserve_event(node)) {
        gossip_node_events_flush(node);
    }
    struct pending_event *event = &node->events.pending[node->events.count++];
    *event = (struct pending_event){.type = (uint8_t)type, .by = HENGE_NO_SLOT};
    return event;
}

static struct pending_event *event_member(struct gossip_node *node, enum henge_event_type type,
                                          uint32_t slot) {
    const struct member *member = membership_member(node->membership, slot);
    struct pending_event *event = event_next(node, type);
    event->record = record_retain(member->record);
    event->slot = (uint16_t)slot;
    event->member.generation = member_generation(member);
    event->member.version = member->version;
    event->member.address = member->record->address;
    return event;
}

static void event_with_cause(struct gossip_node *node, enum henge_event_type type,
                             const struct member_change *change, enum henge_event_cause cause) {
    struct pending_event *event = event_member(node, type, change->slot);
    event->cause = (uint8_t)cause;
    if (cause == HENGE_CAUSE_SILENT || cause == HENGE_CAUSE_EVICTED) {
        event->reporters = change->reporters_count;
        event->by = change->by < HENGE_NO_SLOT ? (uint16_t)change->by : HENGE_NO_SLOT;
    }
}

static void event_end(struct gossip_node *node, const struct member_change *change) {
    if (change->is_evicted) {
        event_with_cause(node, HENGE_MEMBER_EVICTED, change, HENGE_CAUSE_EVICTED);
    } else if (change->status == HENGE_LEFT) {
        event_with_cause(node, HENGE_MEMBER_LEFT, change, HENGE_CAUSE_LEFT);
    } else {
        event_with_cause(node, HENGE_MEMBER_FAILED, change, member_change_failure_cause(change));
    }
}

/* If one update contains several changes, the first in this order is reported. */
static enum henge_event_cause update_cause(const struct gossip_node *node,
                                           const struct member_change *change) {
    const struct record *record = membership_member(node->membership, change->slot)->record;
    const struct record *before = change->before_record;
    if (before == NULL) {
        return HENGE_CAUSE_UNKNOWN;
    }
    /* A generation can increase without a restart, but a process keeps its boot ID. */
    if (change->generation_changed &&
        memcmp(record_boot_id(before), record_boot_id(record), RECORD_BOOT_BYTES) != 0) {
        return HENGE_CAUSE_RESTARTED;
    }
    const uint32_t marks = record_health_marks(record);
    const uint32_t changed = marks ^ record_health_marks(before);
    if ((changed & MARK_HEALTH) != 0) {
        return (enum henge_event_cause)(HENGE_CAUSE_HEALTHY + (int)marks_health(marks));
    }
    const bool is_reduced = (marks & MARK_REDUCED) != 0;
    if ((changed & MARK_REDUCED) != 0 ||
        (is_reduced && record->weight == 0 && before->weight > 0)) {
        return is_reduced ? HENGE_CAUSE_REDUCED : HENGE_CAUSE_RESTORED;
    }
    if ((changed & MARK_NOT_SERVING) != 0) {
        return (marks & MARK_NOT_SERVING) != 0 ? HENGE_CAUSE_NOT_SERVING : HENGE_CAUSE_SERVING;
    }
    if ((changed & MARK_FOUND_SLOW) != 0) {
        return (marks & MARK_FOUND_SLOW) != 0 ? HENGE_CAUSE_FOUND_SLOW : HENGE_CAUSE_FOUND_FAST;
    }
    return HENGE_CAUSE_UNKNOWN;
}

void gossip_events_member_changed(struct gossip_node *node, const struct member_change *change) {
    uint32_t slot = change->slot;
    bool was_in = !change->is_new && is_in(change->before_status);
    if (!is_in(change->status)) {
        if (was_in && !MUTANT(DEATH_UNREPORTED)) {
            event_end(node, change);
        }
        return;
    }
    if (!was_in) {
        const bool is_back =
            !change->is_new && change->before_status == HENGE_DEAD && !change->generation_changed;
        event_with_cause(node, HENGE_MEMBER_JOINED, change,
                         is_back ? HENGE_CAUSE_RETURNED : HENGE_CAUSE_UNKNOWN);
    } else if (change->payload_changed || change->generation_changed) {
        event_with_cause(node, HENGE_MEMBER_UPDATED, change, update_cause(node, change));
    }
    uint8_t before = was_in ? change->before_status : HENGE_ALIVE;
    if (before == HENGE_ALIVE && change->status == HENGE_SUSPECT) {
        event_with_cause(node, HENGE_MEMBER_SUSPECTED, change, HENGE_CAUSE_SILENT);
    } else if (before == HENGE_SUSPECT && change->status == HENGE_ALIVE &&
               !MUTANT(RECOVERY_UNREPORTED)) {
        event_member(node, HENGE_MEMBER_RECOVERED, slot);
    }
}

void gossip_events_ring_changed(struct gossip_node *node, uint64_t old_version) {
    struct pending_event *event = event_next(node, HENGE_RING_CHANGED);
    event->cause = node->rings.has_same_owners ? HENGE_CAUSE_SAME_OWNERS : HENGE_CAUSE_UNKNOWN;
    event->ring.version_old = old_version;
    event->ring.version_new = node->rings.version;
    event->ring.fingerprint = node->rings.fingerprint;
}

void gossip_events_epoch_changed(struct gossip_node *node, uint64_t old_epoch, uint64_t epoch) {
    struct pending_event *event = event_next(node, HENGE_EPOCH_CHANGED);
    event->ring.version_old = old_epoch;
    event->ring.version_new = epoch;
    event->ring.fingerprint = node->rings.fingerprint;
}

bool gossip_node_is_isolated(const struct gossip_node *node) {
    return node->partition.is_isolated && !node->partition.is_sole_member;
}

static void report_partition(struct gossip_node *node) {
    const bool is_partitioned = gossip_node_is_isolated(node) || node->partition.lacks_majority;
    if (is_partitioned != (counter_get(&node->counters.is_partitioned) != 0)) {
        event_next(node, HENGE_PARTITIONED)->is_partitioned = is_partitioned;
        counter_set(&node->counters.is_partitioned, is_partitioned);
    }
}

void gossip_node_event_partitioned(struct gossip_node *node, bool begins) {
    node->partition.is_isolated = begins;
    report_partition(node);
}

void gossip_node_majority_set(struct gossip_node *node, bool has_majority) {
    node->partition.lacks_majority = !has_majority;
    report_partition(node);
}

void gossip_node_sole_member_set(struct gossip_node *node, bool is_sole) {
    node->partition.is_sole_member = is_sole;
    report_partition(node);
}

static void emit(struct gossip_node *node, struct henge_event *event, uint32_t shown_slot) {
    event->number = ++node->events.number;
    event->slot = shown_slot;
    event->by = HENGE_NO_SLOT;
    node->hooks.on_event(node->hooks.context, event);
}

void gossip_node_event_emit(struct gossip_node *node, struct henge_event *event) {
    emit(node, event, HENGE_NO_SLOT);
}

void gossip_node_event_emit_own(struct gossip_node *node, struct henge_event *event) {
    emit(node, event, slot_map_shown(&node->slots, 0));
}

void gossip_node_event_conflict(struct gossip_node *node, uint32_t slot,
                                const struct henge_address *other, uint64_t other_generation) {
    struct pending_event *event = event_member(node, HENGE_NAME_CONFLICT, slot);
    event->member.address = *other;
    event->member.generation = other_generation;
    if (slot == 0) {
        counter_set(&node->counters.has_name_conflict, 1);
    }
}

static void deliver(struct gossip_node *node, const struct pending_event *pending,
                    uint64_t number) {
    struct henge_event event = {.type = pending->type,
                                .number = number,
                                .slot = HENGE_NO_SLOT,
                                .is_partitioned = pending->is_partitioned,
                                .cause = pending->cause,
                                .accusers = pending->reporters,
                                .by = slot_map_shown(&node->slots, pending->by)};
    if (pending->record != NULL) {
        memcpy(event.name, pending->record->name, pending->record->name_bytes);
        event.address = pending->member.address;
        event.generation = pending->member.generation;
        event.version = pending->member.version;
        event.slot = slot_map_shown(&node->slots, pending->slot);
    } else if (pending->type == HENGE_RING_CHANGED || pending->type == HENGE_EPOCH_CHANGED) {
        event.ring_version_old = pending->ring.version_old;
        event.ring_version_new = pending->ring.version_new;
        event.ring_fingerprint = pending->ring.fingerprint;
    }
    node->hooks.on_event(node->hooks.context, &event);
}

void gossip_node_events_flush(struct gossip_node *node) {
    for (uint32_t index = 0; index < node->events.count; index++) {
        if (index + RECORDS_AHEAD < node->events.count) {
            record_prefetch(node->events.pending[index + RECORDS_AHEAD].record);
        }
        deliver(node, &node->events.pending[index], node->events.number + index + 1);
    }
    gossip_events_drop(node);
}

void gossip_events_drop(struct gossip_node *node) {
    for (uint32_t index = 0; index < node->events.count; index++) {
        record_release(node->record_pool, node->events.pending[index].record);
    }
    node->events.number += node->events.count;
    node->events.count = 0;
    if (node->events.capacity > EVENTS_KEPT) {
        (void)resize(node, EVENTS_KEPT);
    }
}
