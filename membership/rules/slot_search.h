/* membership/rules/slot_search.h - finds a slot in an unordered list of slots.
 *
 * The live list and the probe rotation are searched when a member changes, which is rare. An index
 * of positions would take two bytes for each member and node, and a cache miss for each move. */
#ifndef MEMBERSHIP_RULES_SLOT_SEARCH_H
#define MEMBERSHIP_RULES_SLOT_SEARCH_H

#include <stddef.h>
#include <stdint.h>

/* The position of the slot, or `count`. The compiler makes vector compares of the inner loop. */
static inline uint32_t slot_search(const uint16_t *slots, uint32_t count, uint16_t slot) {
    enum { AT_ONCE = 64 };
    uint32_t position = 0;
    for (; position + AT_ONCE <= count; position += AT_ONCE) {
        const uint16_t *some = &slots[position];
        uint16_t found = 0;
        for (size_t i = 0; i < AT_ONCE; i++) {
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
