/* services/transfers/origin.c - see origin.h. */
#include "services/transfers/origin.h"
#include "base/min_max.h"

enum { RANDOM_BITS = 16 };
/* More than a stray disk. Beyond that, size says nothing: a second store can have more servers. */
enum { SEVERAL = 2 };

uint64_t origin_of(uint64_t wall_ms, uint64_t member, uint64_t generation) {
    const uint64_t random = hash64_pair(member, generation) >> (64 - RANDOM_BITS);
    return (wall_ms / 1000 + 1) << RANDOM_BITS | random;
}

void origin_tally_add(struct origin_tally *tally, const struct marker *marker) {
    const bool is_admitted = marker->disk == 0 || marker->standing >= STANDING_CLAIMING;
    if (marker->origin != ORIGIN_NONE && marker->origin == tally->origin && is_admitted) {
        tally->members++;
        tally->running += marker->digest != 0;
        tally->is_established |= marker->is_established;
    }
}

/* A forgotten disk is older than the store that it meets, so age is only the last criterion. */
static uint32_t rank_of(const struct origin_tally *tally) {
    return tally->running > 0 ? SEVERAL + min_of(tally->running, (uint32_t)SEVERAL)
                              : min_of(tally->members, (uint32_t)SEVERAL);
}

bool origin_prevails(const struct origin_tally *one, const struct origin_tally *other) {
    if (one->is_established != other->is_established) {
        return one->is_established;
    }
    if (rank_of(one) != rank_of(other)) {
        return rank_of(one) > rank_of(other);
    }
    return one->members > 0 && one->origin < other->origin;
}
