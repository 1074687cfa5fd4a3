/* services/transfers/leftovers.c - with is_expendable: turns outdated copies into misses.
 *
 * A *leftover* is a copy that may have missed writes, because this member has lost the range, was
 * absent or has restarted, and has not filled it since. It is harmless while the holders of those
 * writes exist, because a fill merges all of them. So it is deleted as soon as one of the range's
 * holders loses its keys.
 *
 * A cache also evicts keys and drops tombstones, and a fill cannot make up for those. So the copy
 * of a range that this member has lost is deleted too if the range comes back. */
#include "services/transfers/transfers_internal.h"

static bool leftovers_add(struct henge_transfers *transfers, const struct ranges *ranges) {
    return !transfers->is_expendable ||
           ranges_unite(&transfers->leftovers.ranges, &transfers->memory, ranges);
}

bool leftovers_move(struct henge_transfers *transfers, const struct ranges *lost,
                    const struct ranges *owned) {
    struct leftovers *leftovers = &transfers->leftovers;
    struct memory *memory = &transfers->memory;
    struct ranges regained = {};
    if (!transfers->is_expendable) {
        return true;
    }
    const bool has_memory =
        ranges_intersect(&leftovers->lost, memory, &transfers->holdings.stored) &&
        ranges_unite(&regained, memory, &leftovers->lost) &&
        ranges_intersect(&regained, memory, owned) &&
        (regained.count == 0 || !forgetting_is_agreed(transfers) ||
         ranges_unite(&leftovers->doomed, memory, &regained)) &&
        ranges_subtract(&leftovers->lost, memory, owned) &&
        ranges_unite(&leftovers->lost, memory, lost) && leftovers_add(transfers, lost);
    ranges_clear(&regained, memory);
    return has_memory;
}

void leftovers_add_all(struct henge_transfers *transfers) {
    transfers->leftovers.has_overflowed |= !leftovers_add(transfers, &transfers->holdings.stored);
}

void leftovers_begin(struct henge_transfers *transfers) {
    leftovers_add_all(transfers);
    if (transfers->is_expendable && transfers->holdings.content == CONTENT_UNKNOWN) {
        transfers->leftovers.has_overflowed |=
            !ranges_add(&transfers->leftovers.ranges, &transfers->memory, RANGE_ALL);
    }
}

/* Running out of memory only causes a needless DELETE. */
void leftovers_prune(struct henge_transfers *transfers) {
    struct ranges *ranges = &transfers->leftovers.ranges;
    if (ranges->count > 0 && transfers->holdings.content != CONTENT_UNKNOWN) {
        (void)ranges_subtract(ranges, &transfers->memory, &transfers->holdings.complete);
        (void)ranges_intersect(ranges, &transfers->memory, &transfers->holdings.stored);
    }
}

static bool doom_if_held(struct henge_transfers *transfers, const void *context,
                         struct range *piece) {
    const struct store_peer *peer = context;
    const struct owner_peers owners = owners_of(transfers, HENGE_RING_CURRENT, piece);
    const bool is_held = ranges_cut(&peer->holds, piece) || owners_have(&owners, peer);
    return !is_held || ranges_add(&transfers->leftovers.doomed, &transfers->memory, *piece);
}

void leftovers_lose_holder(struct henge_transfers *transfers, const struct store_peer *peer) {
    struct leftovers *leftovers = &transfers->leftovers;
    leftovers_prune(transfers);
    if (leftovers->ranges.count > 0 && forgetting_is_agreed(transfers) &&
        !MUTANT(OUTDATED_COPIES_KEPT)) {
        leftovers->has_overflowed |=
            !for_each_piece(transfers, &leftovers->ranges, doom_if_held, peer);
    }
}

/* The range stays stored and owed, so its handoff and its ordinary DELETE follow as usual. */
bool leftovers_take_deletion(struct henge_transfers *transfers, struct range *range_out) {
    struct leftovers *leftovers = &transfers->leftovers;
    if (leftovers->doomed.count == 0) {
        return false;
    }
    *range_out = leftovers->doomed.all[leftovers->doomed.count - 1];
    /* The first needs no memory, and the second only spares a further DELETE. */
    (void)ranges_remove(&leftovers->doomed, &transfers->memory, *range_out);
    (void)ranges_remove(&leftovers->ranges, &transfers->memory, *range_out);
    return true;
}

void leftovers_clear(struct henge_transfers *transfers) {
    ranges_clear(&transfers->leftovers.ranges, &transfers->memory);
    ranges_clear(&transfers->leftovers.lost, &transfers->memory);
    ranges_clear(&transfers->leftovers.doomed, &transfers->memory);
    transfers->leftovers.has_overflowed = false;
}
