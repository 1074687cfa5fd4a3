/* core/health/condition_inputs.c - see condition_inputs.h. */
#include "core/health/condition_inputs.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "core/health/down_members.h"
#include "core/node/gossip_drivers.h"
#include "core/node/rings/ring_content.h"
#include "core/node/rings/ring_policy.h"
#include "membership/state/store_marker.h"
#include "core/runtime/runtime_internal.h"
#include "core/health/zone_balance.h"
#include "membership/state/record_marks.h"
#include <stdio.h>
#include <string.h>

/* As long as a rejected member or ring exists, it is offered again much more often than this. */
#define RECENT_NS (300 * NS_PER_S)

bool member_has_trouble(const struct record *record, enum member_trouble trouble) {
    const uint32_t marks = record_health_marks(record);
    if (trouble == TROUBLE_NOT_SERVING) {
        return (marks & MARK_NOT_SERVING) != 0;
    }
    if (trouble == TROUBLE_SLOW) {
        return (marks & MARK_FOUND_SLOW) != 0;
    }
    return marks_health(marks) == (trouble == TROUBLE_FAILING ? HENGE_FAILING : HENGE_SLOW);
}

static void format_seeds(const struct henge_config *config, char *text, size_t bytes) {
    static const char more[] = "...";
    size_t used = 0;
    text[0] = '\0';
    for (size_t i = 0; i < config->seeds_count && used < bytes; i++) {
        used += (size_t)snprintf(text + used, bytes - used, "%s%s", i > 0 ? ", " : "",
                                 config->seeds[i]);
    }
    if (used >= bytes) {
        memcpy(text + bytes - sizeof(more), more, sizeof(more));
    }
}

/* All nodes of a cluster may share one configuration, in which case the first node is its own
 * seed. */
void condition_inputs_configure(struct henge_node *node, const struct henge_config *config) {
    down_members_check_forgetting(node, config);
    struct condition_inputs *inputs = &node->conditions.inputs;
    format_seeds(config, inputs->seeds, sizeof(inputs->seeds));
    inputs->dead_warning_s = config->health_dead_warning_s;
    inputs->has_other_seeds = false;
    for (size_t i = 0; i < config->seeds_count; i++) {
        struct henge_address seed;
        inputs->has_other_seeds |= henge_address_parse(config->seeds[i], &seed) != HENGE_OK ||
                                   memcmp(&seed, &node->address, sizeof(seed)) != 0;
    }
}

static void count_troubles(struct condition_inputs *inputs, const struct record *record,
                           uint32_t delta) {
    inputs->unsupported += record_is_supported(record) ? 0 : delta;
    inputs->without_ring_spec +=
        (record_features(record) & HENGE_FEATURE_RING_SPEC) != 0 ? 0 : delta;
    if (record_health_marks(record) == 0) {
        return;
    }
    for (enum member_trouble trouble = 0; trouble < TROUBLE_COUNT; trouble++) {
        inputs->troubled[trouble] += member_has_trouble(record, trouble) ? delta : 0;
    }
}

/* Suspicions and new metadata are the most frequent changes, and affect no ring. */
static bool may_change_rings(const struct member_change *change, struct record *record) {
    return !ring_policy_was_in(change, 0) || !ring_policy_is_in(change) ||
           ring_fields_changed(change, record);
}

void condition_inputs_note(struct henge_node *node, const struct member_change *change) {
    struct condition_inputs *inputs = &node->conditions.inputs;
    struct record *record = membership_member(node->gossip->membership, change->slot)->record;
    if (!change->is_new && change->before_status < HENGE_DEAD) {
        count_troubles(inputs, change->before_record != NULL ? change->before_record : record,
                       (uint32_t)-1);
    }
    if (change->status < HENGE_DEAD) {
        count_troubles(inputs, record, 1);
    }
    counter_set(&inputs->members_not_serving, inputs->troubled[TROUBLE_NOT_SERVING]);
    if (change->slot == 0) {
        counter_set(&inputs->is_serving, record_is_serving(record));
    }
    inputs->transfers.has_seen_store |= record_metadata_get(record, STORE_ARRIVED_KEY) != NULL;
    inputs->has_unscanned_changes = true;
    inputs->is_zone_load_stale |= may_change_rings(change, record);
    if (node->conditions.active_count > 0) { /* their causes name members */
        node->conditions.report.conditions.is_current = false;
    }
}

static void sample_recent(struct recent_count *recent, uint64_t count, uint64_t now_ns) {
    if (count != recent->count) {
        *recent = (struct recent_count){.count = count, .until_ns = now_ns + RECENT_NS};
    }
}

/* A member receives the writes of both rings, so the worse one counts. */
static uint32_t zone_load_percent(const struct ring_source *source) {
    struct zone_balance balances[] = {[HENGE_RING_CURRENT] = {0}, [HENGE_RING_NEXT] = {0}};
    for (uint32_t slot = 0; slot < source->table->count; slot++) {
        if (!ring_policy_has_member(source->table, slot, source->removal_delay_ns,
                                    source->now_ns)) {
            continue;
        }
        const struct record *record = table_member(source->table, slot)->record;
        for (enum henge_ring_which which = HENGE_RING_CURRENT; which <= HENGE_RING_NEXT; which++) {
            if (ring_has_state(which, record->ring_state)) {
                zone_balance_add(&balances[which], record_zone(record),
                                 (uint64_t)record->vnodes * record->weight,
                                 record->choices_bytes > 0);
            }
        }
    }
    return max_of(zone_balance_load_percent(&balances[HENGE_RING_CURRENT]),
                  zone_balance_load_percent(&balances[HENGE_RING_NEXT]));
}

/* The pass is O(members), so the pause after it grows with the cluster: 40 to 120 s at 5,000
 * members. It differs between nodes, because those of one process would otherwise stall it
 * together. */
static void sample_zone_load(struct henge_node *node, uint64_t now_ns) {
    struct condition_inputs *inputs = &node->conditions.inputs;
    if (!inputs->is_zone_load_stale || now_ns < inputs->zone_load_due_ns) {
        return;
    }
    const struct ring_source source = gossip_node_ring_source(node->gossip, now_ns);
    inputs->zone_load_percent = zone_load_percent(&source);
    /* A dead member can drop out of the ring without a change to the member itself. */
    inputs->is_zone_load_stale = inputs->counters.dead > 0;
    const uint64_t member_us = 8000 + table_member(source.table, 0)->record->name_hash % 16000;
    inputs->zone_load_due_ns = now_ns + member_us * NS_PER_US * source.table->count;
}

void condition_inputs_sample(struct henge_node *node, uint64_t now_ns) {
    struct condition_inputs *inputs = &node->conditions.inputs;
    inputs->counters = gossip_node_membership(node->gossip);
    sample_zone_load(node, now_ns);
    sample_recent(&inputs->members_rejected, inputs->counters.members_refused, now_ns);
    sample_recent(&inputs->name_challenges, inputs->counters.name_challenges, now_ns);
    sample_recent(&inputs->rings_rejected, inputs->counters.rings_too_large, now_ns);
}

/* Maps each zone without a live member to its number of down members that still count.
 * Returns false if out of memory. */
static bool count_by_zone(const struct henge_node *node, struct map *zones) {
    const struct membership *membership = node->gossip->membership;
    const struct missing_member *down;
    for (uint32_t index = 0; (down = down_members_next(node, &index)) != NULL;) {
        const uint64_t zone = hash64_text(down->zone);
        const uint32_t *count = map_find(zones, zone);
        if (down_member_counts(node, down) &&
            !map_set(zones, zone, count != NULL ? *count + 1 : 1)) {
            return false;
        }
    }
    for (uint32_t slot = 0; slot < membership_slots(membership) && zones->count > 0; slot++) {
        const struct member *member = membership_member(membership, slot);
        if (member->record != NULL && member->status < HENGE_DEAD) {
            (void)map_remove(zones, hash64_text(record_zone(member->record)));
        }
    }
    return true;
}

void condition_inputs_scan(struct henge_node *node) {
    struct condition_inputs *inputs = &node->conditions.inputs;
    const uint32_t down_count = (uint32_t)counter_get(&node->down.count);
    if (!inputs->has_unscanned_changes) {
        return;
    }
    struct map zones = map_of(&node->runtime->memory, HENGE_MEMORY_MEMBER);
    if (down_count < 2 || count_by_zone(node, &zones)) {
        const struct missing_member *down;
        inputs->has_unscanned_changes = false;
        inputs->zones_down = 0;
        for (uint32_t index = 0;
             zones.count > 0 && (down = down_members_next(node, &index)) != NULL;) {
            const uint64_t zone = hash64_text(down->zone);
            const uint32_t *count = map_find(&zones, zone);
            if (count != NULL && *count > 1 && inputs->zones_down++ == 0) {
                inputs->zone_members = *count;
                snprintf(inputs->zone, sizeof(inputs->zone), "%s", down->zone);
            }
            (void)map_remove(&zones, zone);
        }
    }
    map_deinit(&zones);
}
