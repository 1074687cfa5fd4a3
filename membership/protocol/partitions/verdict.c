/* verdict.c - see verdict.h. */
#include "membership/protocol/partitions/verdict.h"
#include "base/mutant.h"

enum side side_since(const struct side_history *history, uint64_t since_ns) {
    enum side side = SIDE_MINORITY;
    while (side < history->current && history->healed_ns[side] <= since_ns) {
        side++;
    }
    return side;
}

bool has_had_majority_since(const struct side_history *history, uint64_t since_ns) {
    return history->current == SIDE_MAJORITY && history->lacked_majority_ns <= since_ns;
}

enum verdict verdict_of(enum side own_side, enum reporter_claim claim, bool was_unnoticed) {
    if (was_unnoticed && claim != CLAIMS_MINORITY) {
        return VERDICT_OUTVOTED;
    }
    if (own_side == SIDE_MINORITY && (claim == CLAIMS_MAJORITY || MUTANT(EVERY_MINORITY_REJOINS))) {
        return VERDICT_OUTVOTED;
    }
    return own_side == SIDE_MAJORITY && claim != CLAIMS_MAJORITY ? VERDICT_PRESENT : VERDICT_ABSENT;
}
