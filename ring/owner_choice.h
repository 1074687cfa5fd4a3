/* ring/owner_choice.h - the rule by which henge_view_locate chooses one of a key's owners.
 *
 * Reachability only reorders the owners, so it never leaves a key without one. Any thread. */
#ifndef RING_OWNER_CHOICE_H
#define RING_OWNER_CHOICE_H

#include "ring/ring.h"

static inline uint32_t owner_first_in(const enum slot_state *states, uint32_t count,
                                      enum slot_state wanted) {
    uint32_t index = 0;
    while (index < count && states[index] != wanted) {
        index++;
    }
    return index;
}

/* `states` are in the order of the route. Returns an index, or `count` if no owner is up. */
static inline uint32_t owner_choose(const enum slot_state *states, uint32_t count) {
    const uint32_t serving = owner_first_in(states, count, SLOT_SERVING);
    if (serving < count) {
        return serving;
    }
    const uint32_t unreachable = owner_first_in(states, count, SLOT_SERVING | SLOT_UNREACHABLE);
    if (unreachable < count) {
        /* In a partial partition, the other side keeps suspecting the members of this one. */
        const uint32_t suspect = owner_first_in(states, count, SLOT_ONLY_SUSPECTED);
        return suspect < count ? suspect : unreachable;
    }
    const uint32_t alive = owner_first_in(states, count, SLOT_NOT_SERVING);
    return alive < count ? alive
                         : owner_first_in(states, count, SLOT_NOT_SERVING | SLOT_UNREACHABLE);
}

#endif
