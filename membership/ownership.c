/* membership/ownership.c - the storage policy: which dead members stay in the ring. Connects
 * owner_removals.h and owner_sync.h to this node's majority. */
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/state/owner_list.h"

/* Returns since when this node has had a majority, or TIME_NEVER. That of a few voters means
 * nothing once they have met a larger cluster. */
static uint64_t follow_majority(struct membership *membership) {
    const struct owner_list *list = &membership->state.owners;
    const struct side_history *history = &membership->own_side.history;
    if (history->current != SIDE_MAJORITY ||
        list->groups[GROUP_VOTERS].alive <= owner_list_newcomers(list)) {
        membership->outnumbered_ns = membership->state.now_ns;
        return TIME_NEVER;
    }
    /* A pause or an absence shows afterward that the majority was lost. */
    return time_later(membership->outnumbered_ns,
                      time_later(history->lacked_majority_ns, membership->inheritance.met_ns));
}

static void merge_removal(struct membership *membership, uint32_t slot, enum merge_origin origin) {
    const struct member *member = member_at(&membership->state, slot);
    struct update removal = {.name_hash = member->record->name_hash,
                             .liveness = member_liveness(member)};
    removal.liveness.is_removed = true;
    (void)membership_merge(membership, &removal,
                           origin); /* if out of memory, the next review retries */
}

static void remove_owner(void *membership, uint32_t slot) {
    merge_removal(membership, slot, MERGE_DETECTED);
}

static void drop_owner(void *context, uint32_t slot) {
    struct membership *membership = context;
    owner_list_drop(&membership->state, member_at(&membership->state, slot)->record->name_hash);
    membership_forget(membership, slot);
    own_side_update(&membership->own_side, &membership->state);
}

void ownership_step(struct membership *membership) {
    struct node_state *state = &membership->state;
    const uint64_t majority_ns = follow_majority(membership);
    owner_sync_follow_majority(state, majority_ns, owner_removals_authority_delay_ns(state));
    owner_sync_step(&membership->owner_sync, state, &membership->anti_entropy.pulls,
                    &membership->comparison, drop_owner, membership);
    owner_removals_step(&membership->removals, state, majority_ns, remove_owner, membership);
}

uint64_t ownership_deadline(const struct membership *membership) {
    const struct node_state *state = &membership->state;
    return time_earlier(
        owner_removals_deadline(&membership->removals, state),
        owner_sync_deadline(&membership->owner_sync, state, &membership->anti_entropy.pulls));
}

/* Its table is out of date, so the members that are dead in it may long be back. */
void ownership_rejoin(struct membership *membership) {
    membership->outnumbered_ns = membership->state.now_ns;
    membership->state.authority_ns = TIME_NEVER;
    owner_sync_want(&membership->owner_sync, membership->state.now_ns);
}

/* The dead members that have already left the ring must not return to it. */
void ownership_adopt_policy(struct membership *membership) {
    const struct node_state *state = &membership->state;
    for (uint32_t slot = 1; slot < state->table.count; slot++) {
        const struct member *member = member_at(state, slot);
        if (member->record != NULL && member->status == HENGE_DEAD &&
            !node_state_is_owner(state, slot)) {
            merge_removal(membership, slot, MERGE_SYNC);
        }
    }
    owner_sync_want(&membership->owner_sync, state->now_ns);
}

enum removal_limit membership_removal_limit(const struct membership *membership) {
    return membership->removals.limit;
}
