/* core/health/replacements.c - see replacements.h. */
#include "core/health/replacements.h"
#include "base/mutant.h"
#include "core/health/majority.h"
#include "core/runtime/runtime_internal.h"

enum {
    OVERLAP_MAX_MS = 3600000, /* an owner that joined longer before a death has grown the cluster */
    SENIORITY_MIN_MS = 10000, /* members that start together do not replace each other */
    HOLD_PERIODS = 5          /* by then, the rest of a partition is at least suspected */
};

static uint32_t vacancies(const struct henge_node *node) {
    return node->down.owners - node->down.paired;
}

/* A successor is not needed if the member has returned or was evicted. */
static void drop_surplus(struct henge_node *node) {
    struct replacements *replacements = &node->conditions.replacements;
    if (replacements->successors > vacancies(node) || MUTANT(REPLACED_WITHOUT_SUCCESSOR)) {
        replacements->successors = vacancies(node);
    }
}

static void note_arrival(struct henge_node *node, const struct record *record) {
    struct replacements *replacements = &node->conditions.replacements;
    /* After a restart, every member is new to the table. A generation is a start time. */
    const bool is_known = down_members_has(&node->down, record->name_hash) ||
                          record->generation <= node->down.inherited_ms;
    if (is_known && !MUTANT(REPLACED_BY_RESTART)) {
        return;
    }
    if (replacements->successors < vacancies(node) && !MUTANT(LATE_SUCCESSOR_IGNORED)) {
        replacements->successors++;
    } else if (!MUTANT(EARLY_SUCCESSOR_IGNORED)) {
        replacements->spare_ms = runtime_wall_ms(node->runtime);
    }
}

static void note_death(struct henge_node *node, const struct record *record) {
    struct replacements *replacements = &node->conditions.replacements;
    if (replacements->spare_ms >= record->generation + SENIORITY_MIN_MS &&
        runtime_wall_ms(node->runtime) <= replacements->spare_ms + OVERLAP_MAX_MS) {
        replacements->successors++;
        replacements->spare_ms = 0;
    }
}

void replacements_note(struct henge_node *node, const struct member_change *change) {
    const struct record *record = membership_member(node->gossip->membership, change->slot)->record;
    const bool is_owner = change->status != HENGE_LEFT && member_is_owner(record);
    const bool had_weight =
        !change->is_new &&
        member_is_owner(change->before_record != NULL ? change->before_record : record);
    const bool was_live = !change->is_new && change->before_status < HENGE_DEAD;
    drop_surplus(node);
    if (is_owner && change->status == HENGE_DEAD && (was_live || change->is_new)) {
        note_death(node, record);
    } else if (is_owner && change->status < HENGE_DEAD && !had_weight) {
        note_arrival(node, record);
    } else if (!is_owner && had_weight && was_live) {
        node->conditions.replacements.spare_ms = 0; /* it has replaced an owner that withdrew */
    }
}

static void pair_successors(struct henge_node *node, uint64_t now_ns) {
    struct replacements *replacements = &node->conditions.replacements;
    if (node->down.awaited > 0 || gossip_node_is_isolated(node->gossip)) {
        return;
    }
    /* The first death of a partition looks like a crash. So wait until the other members that it
     * hit are suspected, and count those as missing. */
    const uint64_t hold_ns = MUTANT(REPLACED_IMMEDIATELY)
                                 ? 0
                                 : HOLD_PERIODS * node->gossip->settings.membership.probe_period_ns;
    const struct head_count count = majority_head_count(node);
    const uint64_t suspects = MUTANT(REPLACED_IMMEDIATELY) ? 0 : count.suspect;
    if (count.alive > suspects + vacancies(node) || MUTANT(REPLACED_IN_MINORITY)) {
        replacements->successors -= down_members_pair(node, replacements->successors,
                                                      now_ns > hold_ns ? now_ns - hold_ns : 0);
    }
}

void replacements_step(struct henge_node *node, uint64_t now_ns) {
    drop_surplus(node);
    if (node->gossip->installed != NULL) {
        return;
    }
    if (node->conditions.replacements.successors > 0) {
        pair_successors(node, now_ns);
    }
    if (node->down.paired == 0) {
        return;
    }
    /* A dead member keeps its keys during the removal delay. */
    const uint64_t delay_ms = MUTANT(REPLACED_DURING_DELAY)
                                  ? 0
                                  : node->gossip->settings.ring_removal_delay_ns / NS_PER_MS;
    const uint64_t now_ms = runtime_wall_ms(node->runtime);
    const uint32_t done = down_members_write_off(node, now_ms > delay_ms ? now_ms - delay_ms : 0);
    node->conditions.inputs.has_unscanned_changes |= done > 0;
}
