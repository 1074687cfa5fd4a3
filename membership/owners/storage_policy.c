/* storage_policy.c - the storage policy: which dead members stay in the ring. Connects
 * owner_removals.h and owner_sync.h to this node's majority. */
#include "membership/owners/owners.h"
#include "membership/owners/owners_internal.h"

/* Returns since when this node has had a majority, or TIME_NEVER. That of a few voters means
 * nothing once they have met a larger cluster. */
static uint64_t follow_majority(struct owners *owners) {
    const struct owner_list *list = &owners->list;
    const struct side_history *history = &owners->side.history;
    if (history->current != SIDE_MAJORITY ||
        list->groups[GROUP_VOTERS].alive <= owner_list_newcomers(list)) {
        owners->outnumbered_ns = owners->state->now_ns;
        return TIME_NEVER;
    }
    /* A pause or an absence shows afterward that the majority was lost. */
    return time_later(owners->outnumbered_ns,
                      time_later(history->lacked_majority_ns, owners->inheritance.met_ns));
}

static void merge_removal(struct owners *owners, uint32_t slot, enum merge_origin origin) {
    const struct member *member = member_at(owners->state, slot);
    struct update removal = {.name_hash = member->record->name_hash,
                             .liveness = member_liveness(member)};
    removal.liveness.is_removed = true;
    /* If out of memory, the next review retries. */
    owners->host.merge(owners->host.context, &removal, origin);
}

static void remove_owner(void *owners, uint32_t slot) {
    merge_removal(owners, slot, MERGE_DETECTED);
}

static void drop_owner(void *context, uint32_t slot) {
    struct owners *owners = context;
    owner_list_drop(&owners->list, member_at(owners->state, slot)->record->name_hash);
    owners->host.forget(owners->host.context, slot);
    own_side_update(&owners->side, owners->state);
}

void storage_policy_step(struct owners *owners) {
    struct node_state *state = owners->state;
    const uint64_t majority_ns = follow_majority(owners);
    owner_sync_follow_majority(&owners->list, state, majority_ns,
                               owner_removals_authority_delay_ns(state));
    owner_sync_step(&owners->sync, &owners->list, state, owners->host.pulls,
                    owners->host.comparison, drop_owner, owners);
    owner_removals_step(&owners->removals, state, majority_ns, remove_owner, owners);
}

uint64_t storage_policy_deadline(const struct owners *owners) {
    const struct node_state *state = owners->state;
    return time_earlier(owner_removals_deadline(&owners->removals, state),
                        owner_sync_deadline(&owners->sync, state, owners->host.pulls));
}

/* Its table is out of date, so the members that are dead in it may long be back. */
void owners_rejoined(struct owners *owners) {
    owners->outnumbered_ns = owners->state->now_ns;
    owners->list.authority_ns = TIME_NEVER;
    owner_sync_want(&owners->sync, owners->state->now_ns);
}

/* The dead members that have already left the ring must not return to it. */
void owners_adopt_storage_policy(struct owners *owners) {
    const struct node_state *state = owners->state;
    for (uint32_t slot = 1; slot < state->table.count; slot++) {
        const struct member *member = member_at(state, slot);
        if (member->record != NULL && member->status == HENGE_DEAD &&
            !node_state_is_owner(state, slot)) {
            merge_removal(owners, slot, MERGE_SYNC);
        }
    }
    owner_sync_want(&owners->sync, state->now_ns);
}

enum removal_limit owners_removal_limit(const struct owners *owners) {
    return owners->removals.limit;
}
