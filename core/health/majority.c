/* core/health/majority.c - see majority.h.
 *
 * inputs.weighted follows the live owners of a gossip ring with each change. inputs.placed counts
 * those of an installed or managed ring, which takes a scan. */
#include "core/health/majority.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "core/runtime/runtime_internal.h"

static bool is_placed(const struct henge_node *node) {
    return node->gossip->installed != NULL && !MUTANT(MAJORITY_IGNORES_INSTALLED);
}

static void add_live(struct head_count *count, uint8_t status, uint64_t delta) {
    count->alive += status == HENGE_ALIVE ? delta : 0;
    count->suspect += status == HENGE_SUSPECT ? delta : 0;
}

void majority_note(struct henge_node *node, const struct member_change *change) {
    struct head_count *weighted = &node->conditions.inputs.weighted;
    const struct record *record = membership_member(node->gossip->membership, change->slot)->record;
    if (!change->is_new &&
        member_is_owner(change->before_record != NULL ? change->before_record : record)) {
        add_live(weighted, change->before_status, (uint64_t)-1);
    }
    if (member_is_owner(record)) {
        add_live(weighted, change->status, 1);
    }
}

bool majority_is_of_owners(const struct henge_node *node) {
    const struct head_count *weighted = &node->conditions.inputs.weighted;
    if (is_placed(node)) {
        return !node->conditions.inputs.has_no_placed_owners;
    }
    return weighted->alive + weighted->suspect + node->down.owners > 0 ||
           MUTANT(MAJORITY_NEEDS_OWNERS);
}

bool majority_counts(const struct henge_node *node, const struct down_member *member) {
    return !majority_is_of_owners(node) || down_member_owns_keys(node, member);
}

static struct head_count count_members(const struct henge_node *node) {
    const struct membership_counters *counters = &node->conditions.inputs.counters;
    return (struct head_count){.alive = counters->alive,
                               .suspect = counters->suspect,
                               .down = counter_get(&node->down.count)};
}

static struct head_count count_placed(const struct henge_node *node) {
    const struct membership *membership = node->gossip->membership;
    const struct installed_members *installed = node->gossip->installed;
    struct head_count owners = {0};
    for (uint32_t i = 0; i < installed->count; i++) {
        const uint32_t slot = membership_find(membership, hash64_text(installed->members[i].name));
        if (installed_member_is_owner(&installed->members[i]) && slot != UINT32_MAX) {
            add_live(&owners, membership_member(membership, slot)->status, 1);
        }
    }
    const struct down_member *down;
    for (uint32_t index = 0; (down = down_members_next(&node->down, &index)) != NULL;) {
        owners.down += down_member_owns_keys(node, down);
    }
    return owners;
}

static bool is_any_missing(struct head_count count) {
    return count.suspect + count.down > 0;
}

static void expire_warnings(struct henge_node *node) {
    const uint64_t warning_ms = node->conditions.inputs.dead_warning_s * UINT64_C(1000);
    const uint64_t now_ms = runtime_wall_ms(node->runtime);
    const bool may_expire = warning_ms != 0 && now_ms > warning_ms && majority_is_of_owners(node) &&
                            !MUTANT(DEAD_WARNING_ENDLESS);
    down_members_expire(node, may_expire ? now_ms - warning_ms : 0);
}

void majority_scan(struct henge_node *node) {
    struct condition_inputs *inputs = &node->conditions.inputs;
    const struct head_count members = count_members(node);
    const bool is_needed = is_placed(node) && is_any_missing(members);
    const struct head_count placed = is_needed ? count_placed(node) : (struct head_count){0};
    inputs->has_unscanned_changes |= placed.down != inputs->placed.down;
    inputs->placed = placed;
    /* The names in an installed ring need not be those of members. */
    inputs->has_no_placed_owners =
        is_needed && node->gossip->topology == NULL && placed.alive == 0 && !is_any_missing(placed);
    if (members.down > 0) {
        expire_warnings(node);
    }
}

struct head_count majority_head_count(const struct henge_node *node) {
    const struct head_count members = count_members(node);
    /* The last scan must not outlive the return of the last missing member. */
    if (!is_any_missing(members) || !majority_is_of_owners(node)) {
        return members;
    }
    if (is_placed(node)) {
        return node->conditions.inputs.placed;
    }
    struct head_count owners = node->conditions.inputs.weighted;
    owners.down = node->down.owners - node->down.awaited_owners;
    return owners;
}
