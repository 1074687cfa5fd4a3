/* ring/point_search.h - a binary search among a few points. Any thread.
 *
 * Khuong and Morin, "Array Layouts for Comparison-Based Searching", ACM JEA 2017, section 3.1. */
#ifndef RING_POINT_SEARCH_H
#define RING_POINT_SEARCH_H

#include "ring/ring_internal.h"

enum { SEARCH_STEPS = 4 };

/* Halves the points that are left. It has no effect on a single one. */
static inline void search_step(const uint64_t *points, uint64_t target, size_t *low, size_t *left) {
    const size_t half = *left / 2, middle = *low + half;
    *low = points[middle] < target ? middle : *low;
    __asm__("" : "+r"(*low)); /* or else gcc makes a branch of the last step */
    *left -= half;
}

/* Returns the index of the first point from `low` that is at or after the hash, or else `end`.
 *
 * No branch depends on the points, and up to 16 of them always take the same number of steps. So
 * the processor can go on with other lookups while it waits for their cache lines. */
static inline size_t point_search(const uint64_t *points, size_t low, size_t end, uint64_t hash) {
    const uint64_t target = hash & POINT_TOKEN_MASK; /* a point with this token is not below it */
    size_t left = end - low;
    if (left == 0) {
        return end;
    }
    while (left > 1u << SEARCH_STEPS) {
        search_step(points, target, &low, &left);
    }
    /* The steps would miss the outer cache lines one after the other. */
    __builtin_prefetch(&points[low]);
    __builtin_prefetch(&points[low + left]);
#pragma GCC unroll 4
    for (int step = 0; step < SEARCH_STEPS; step++) {
        search_step(points, target, &low, &left);
    }
    return low + (points[low] < target);
}

#endif
