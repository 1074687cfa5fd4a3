/* tools/sim/impact/member_set.h - sets of member numbers, as arrays of bits. Pure functions. */
#ifndef TOOLS_SIM_IMPACT_MEMBER_SET_H
#define TOOLS_SIM_IMPACT_MEMBER_SET_H

#include <stddef.h>
#include <stdint.h>

static inline size_t member_set_words(uint32_t members) {
    return members / 64 + 1;
}

static inline bool member_set_has(const uint64_t *set, uint32_t member) {
    return (set[member / 64] >> (member % 64) & 1) != 0;
}

static inline void member_set_put(uint64_t *set, uint32_t member, bool is_in) {
    const uint64_t bit = UINT64_C(1) << (member % 64);
    set[member / 64] = is_in ? set[member / 64] | bit : set[member / 64] & ~bit;
}

/* Removes and returns the lowest member in `bits`, which is a nonzero word at index `word`. */
static inline uint32_t member_set_pop(uint64_t *bits, size_t word) {
    const uint32_t member = (uint32_t)word * 64 + (uint32_t)__builtin_ctzll(*bits);
    *bits &= *bits - 1;
    return member;
}

#endif
