/* verdict.c - see verdict.h. */
#include "membership/rules/verdict.h"
#include "base/mutant.h"

enum side side_since(const struct side_history *history, uint64_t since_ns) {
    enum side side = SIDE_MINORITY;
    /* NOLINTNEXTLINE(*ArrayBound): `current` is a side, so at most the last one */
    while (side < history->current && history->healed_ns[side] <= since_ns) {
        side++;
    }
    return side;
}

bool has_had_majority_since(const struct side_history *history, uint64_t since_ns) {
    return history->current == SIDE_MAJORITY && history->lacked_majority_ns <= since_ns;
}

enum verdict verdict_of(enum side own_side, bool reporter_had_majority, bool was_unnoticed) {
    if (own_side == SIDE_MAJORITY && !reporter_had_majority) {
        return VERDICT_PRESENT;
    }
    if ((own_side == SIDE_MINORITY || was_unnoticed) &&
        (reporter_had_majority || MUTANT(EVERY_MINORITY_REJOINS))) {
        return VERDICT_OUTVOTED;
    }
    return VERDICT_ABSENT;
}
