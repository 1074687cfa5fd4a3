/* membership/detector/slot_flags.c - see slot_flags.h. */
#include "membership/detector/slot_flags.h"

#include <string.h>

void slot_flags_clear(struct slot_flags *set, struct memory *memory) {
    memory_release(memory, set->entries, set->capacity * sizeof(*set->entries),
                   HENGE_MEMORY_MEMBER);
    *set = (struct slot_flags){0};
}

uint32_t slot_flags_lower_bound(const struct slot_flags *set, uint32_t slot) {
    uint32_t low = 0, high = set->count;
    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        if (set->entries[middle].slot < slot) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

unsigned slot_flags_get(const struct slot_flags *set, uint32_t slot) {
    const uint32_t at = slot_flags_lower_bound(set, slot);
    return at < set->count && set->entries[at].slot == slot ? set->entries[at].flags : 0;
}

bool slot_flags_set(struct slot_flags *set, struct memory *memory, uint32_t slot, unsigned flags) {
    const size_t size = sizeof(*set->entries);
    const uint32_t at = slot_flags_lower_bound(set, slot);
    const bool is_listed = at < set->count && set->entries[at].slot == slot;
    if (flags == 0) {
        if (is_listed && set->count == 1) {
            slot_flags_clear(set, memory);
        } else if (is_listed) {
            set->count--;
            memmove(&set->entries[at], &set->entries[at + 1], (set->count - at) * size);
        }
        return true;
    }
    if (!is_listed) {
        if (!memory_grow_array(memory, &set->entries, &set->capacity, set->count, UINT16_MAX, size,
                               HENGE_MEMORY_MEMBER)) {
            return false;
        }
        memmove(&set->entries[at + 1], &set->entries[at], (set->count - at) * size);
        set->count++;
    }
    set->entries[at] = (struct flagged_slot){.slot = (uint16_t)slot, .flags = (uint16_t)flags};
    return true;
}
