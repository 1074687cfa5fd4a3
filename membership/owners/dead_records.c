/* dead_records.c - see dead_records.h. */
#include "membership/owners/dead_records.h"
#include "base/mutant.h"
#include "membership/protocol/exchange/snapshot.h"

void dead_records_pull(struct dead_records *records, struct node_state *state, struct pulls *pulls,
                       uint32_t slot) {
    const struct member *peer = member_at(state, slot);
    if (records->next_pull_ns <= state->now_ns && !MUTANT(DEAD_OWNERS_NOT_PULLED) &&
        pull_by_stream(pulls, state, PULL_FOR_DEATHS, &peer->record->address,
                       member_generation(peer), BUCKETS_ALL)) {
        records->next_pull_ns =
            state->now_ns + node_state_scaled_ns(state, state->settings.probe_period_ns);
    }
}

bool dead_records_accept(const struct node_state *state, const struct update *update) {
    if (!node_state_keeps_dead_owners(state) || update->encoded == NULL ||
        update->liveness.status != HENGE_DEAD ||
        table_find(&state->table, update->name_hash) != NO_SLOT) {
        return true;
    }
    const struct missing_member *entry = missing_find(&state->owners->missing, update->name_hash);
    /* A node without a list of its own needs the owners for its first ring. */
    return !MUTANT(DEAD_OWNERS_NOT_PULLED) &&
           (state->owners->version.kind == LIST_BLANK || MUTANT(UNLISTED_RECORDS_ACCEPTED) ||
            (entry != NULL && entry->kind != MISSING_LEFT && entry->owns_keys));
}
