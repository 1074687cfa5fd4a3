/* membership/rules/slot_search.h - linear search in an unordered list of slots.
 *
 * The live list and the probe rotation are searched only when a member changes, which is rare. An
 * index of positions would cost two bytes per member and node, and a cache miss per move. */
#ifndef MEMBERSHIP_RULES_SLOT_SEARCH_H
#define MEMBERSHIP_RULES_SLOT_SEARCH_H

#include <stddef.h>
#include <stdint.h>

/* The position of the slot, or `count`. The inner loop is written so that it vectorizes. */
static inline uint32_t slot_search(const uint16_t *slots, uint32_t count, uint16_t slot) {
    enum { BLOCK = 64 };
    uint32_t position = 0;
    for (; position + BLOCK <= count; position += BLOCK) {
        const uint16_t *some = &slots[position];
        uint16_t found = 0;
        for (size_t i = 0; i < BLOCK; i++) {
            found = (uint16_t)(found + (some[i] == slot));
        }
        if (found > 0) {
            break;
        }
    }
    while (position < count && slots[position] != slot) {
        position++;
    }
    return position;
}

#endif
