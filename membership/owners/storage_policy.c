/* storage_policy.c - the storage policy: which dead members stay in the ring. Connects
 * owner_removals.h and dead_joiners.h to this node's majority. */
#include "membership/owners/dead_joiners.h"
#include "membership/owners/owners_internal.h"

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

void storage_policy_step(struct owners *owners) {
    if (owner_removals_deadline(&owners->removals, owners->state) <= owners->state->now_ns) {
        dead_joiners_remove(owners->state, majority_since(owners), remove_owner, owners);
    }
    owner_removals_step(&owners->removals, owners->state, majority_since(owners), remove_owner,
                        owners);
}

/* The dead members that have already left the ring must not return to it. */
void storage_policy_adopt(struct owners *owners) {
    const struct node_state *state = owners->state;
    for (uint32_t slot = 1; slot < state->table.count; slot++) {
        const struct member *member = member_at(state, slot);
        if (member->record != NULL && member->status == HENGE_DEAD &&
            !node_state_is_owner(state, slot)) {
            merge_removal(owners, slot, MERGE_SYNC);
        }
    }
}
