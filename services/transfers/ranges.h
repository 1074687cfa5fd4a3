/* services/transfers/ranges.h - a set of hashes, stored as ranges. It performs no I/O.
 *
 *     0 ---[first======last]------[=====]------------ 2^64 - 1
 *
 * The ranges are sorted, neither overlap nor touch, and include both ends. An interval (after,
 * until] as in henge/ring.h that wraps around becomes two ranges. Functions that modify a set
 * return false if out of memory. */
#ifndef SERVICES_TRANSFERS_RANGES_H
#define SERVICES_TRANSFERS_RANGES_H

#include "base/memory.h"

struct range {
    uint64_t first, last;
};

struct ranges {
    struct range *all; /* NULL: empty */
    uint32_t count, capacity;
};

#define RANGE_ALL ((struct range){0, UINT64_MAX})

static inline double range_size(struct range range) {
    return (double)(range.last - range.first) + 1;
}

/* Writes the one or two ranges of (after, until], and returns how many. */
int range_split(uint64_t after, uint64_t until, struct range ranges_out[2]);

void ranges_clear(struct ranges *ranges, struct memory *memory);
bool ranges_add(struct ranges *ranges, struct memory *memory, struct range range);
/* Adds the hashes in (after, until]; after == until is every hash. */
bool ranges_add_interval(struct ranges *ranges, struct memory *memory, uint64_t after,
                         uint64_t until);

bool ranges_remove(struct ranges *ranges, struct memory *memory, struct range range);
/* Adds the part of `range` that is in `filter`. */
bool ranges_add_part(struct ranges *ranges, struct memory *memory, struct range range,
                     const struct ranges *filter);

/* Union, intersection and difference, in place. The set is unchanged if memory runs out. */
bool ranges_unite(struct ranges *ranges, struct memory *memory, const struct ranges *other);
bool ranges_intersect(struct ranges *ranges, struct memory *memory, const struct ranges *other);
bool ranges_subtract(struct ranges *ranges, struct memory *memory, const struct ranges *other);

/* Returns whether any hash of the range is in the set. */
bool ranges_overlap(const struct ranges *ranges, struct range range);
/* Shortens the range until it is entirely inside or outside the set. Returns true if inside. */
bool ranges_cut(const struct ranges *ranges, struct range *range);
/* Returns the index of the first range that ends at or after the hash. */
uint32_t ranges_search(const struct ranges *ranges, uint64_t hash);
/* Returns whether all hashes of the range, or of (after, until], are in the set. */
bool ranges_have(const struct ranges *ranges, struct range range);
bool ranges_have_interval(const struct ranges *ranges, uint64_t after, uint64_t until);
/* Finds the first range at or after `from` that is in `a` but not in `b`. Returns false if there is
 * none. */
bool ranges_find_difference(const struct ranges *a, const struct ranges *b, uint64_t from,
                            struct range *range_out);
/* Returns whether all hashes of `part` are in the set. */
bool ranges_include(const struct ranges *ranges, const struct ranges *part);
/* Returns the number of hashes in the set. */
double ranges_size(const struct ranges *ranges);
/* Asserts that the ranges are sorted, and neither overlap nor touch. */
void ranges_verify(const struct ranges *ranges);

#endif
