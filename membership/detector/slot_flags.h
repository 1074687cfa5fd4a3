/* membership/detector/slot_flags.h - flags for a few of a node's slots, as a sorted array.
 *
 * It takes 4 bytes for each slot that has flags, and no memory while none has. One thread. */
#ifndef MEMBERSHIP_DETECTOR_SLOT_FLAGS_H
#define MEMBERSHIP_DETECTOR_SLOT_FLAGS_H

#include "base/memory.h"

struct flagged_slot {
    uint16_t slot;
    uint16_t flags; /* never 0 */
};

/* Start with all zero. */
struct slot_flags {
    struct flagged_slot *entries;
    uint32_t count, capacity;
};

void slot_flags_clear(struct slot_flags *set, struct memory *memory);
/* Returns the index of the first entry whose slot is at least `slot`, or the count. */
uint32_t slot_flags_lower_bound(const struct slot_flags *set, uint32_t slot);
unsigned slot_flags_get(const struct slot_flags *set, uint32_t slot);
/* Flags of 0 remove the entry. Returns false if there is no memory for a new one. */
bool slot_flags_set(struct slot_flags *set, struct memory *memory, uint32_t slot, unsigned flags);

#endif
