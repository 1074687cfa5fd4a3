/* core/health/majority.c - see majority.h. */
#include "core/health/majority.h"
#include "base/hash.h"
#include "core/node/rings/view_topology.h"
#include "core/runtime/runtime_internal.h"

bool majority_counts(const struct henge_node *node, const struct down_member *member) {
    if (node->gossip->topology == NULL) {
        return true;
    }
    const struct topology_member *entry =
        topology_record_find(&node->gossip->topology->record, member->texts);
    return entry != NULL && entry->weight != 0;
}

static struct head_count count_members(const struct henge_node *node) {
    const struct membership_counters *counters = &node->conditions.inputs.counters;
    return (struct head_count){.alive = counters->alive,
                               .suspect = counters->suspect,
                               .down = counter_get(&node->down.count)};
}

static struct head_count count_owners(const struct henge_node *node) {
    const struct membership *membership = node->gossip->membership;
    const struct topology_record *record = &node->gossip->topology->record;
    struct head_count owners = {0};
    for (uint32_t i = 0; i < record->members_count; i++) {
        const uint32_t slot = membership_find(membership, hash64_text(record->members[i].name));
        if (record->members[i].weight != 0 && slot != UINT32_MAX) {
            const struct member *member = membership_member(membership, slot);
            owners.alive += member->status == HENGE_ALIVE;
            owners.suspect += member->status == HENGE_SUSPECT;
        }
    }
    const struct down_member *down;
    for (uint32_t index = 0; (down = down_members_next(&node->down, &index)) != NULL;) {
        owners.down += majority_counts(node, down);
    }
    return owners;
}

static bool is_any_missing(struct head_count count) {
    return count.suspect + count.down > 0;
}

void majority_scan(struct henge_node *node) {
    const bool is_needed = node->gossip->topology != NULL && is_any_missing(count_members(node));
    node->conditions.inputs.owners = is_needed ? count_owners(node) : (struct head_count){0};
}

struct head_count majority_head_count(const struct henge_node *node) {
    const struct head_count members = count_members(node);
    /* The last scan must not outlive the return of the last missing member. */
    return node->gossip->topology != NULL && is_any_missing(members)
               ? node->conditions.inputs.owners
               : members;
}
