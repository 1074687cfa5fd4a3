/* services/transfers/ranges.c - see ranges.h. */
#include "services/transfers/ranges.h"
#include "base/assert.h"
#include <string.h>

void ranges_clear(struct ranges *ranges, struct memory *memory) {
    memory_release(memory, ranges->all, ranges->capacity * sizeof(struct range), HENGE_MEMORY_CORE);
    *ranges = (struct ranges){0};
}

uint32_t ranges_search(const struct ranges *ranges, uint64_t hash) {
    uint32_t low = 0;
    uint32_t high = ranges->count;
    /* Most sets are built in order. */
    if (high > 1 && ranges->all[high - 2].last < hash) {
        low = high - 1;
    }
    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        if (ranges->all[middle].last < hash) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static bool insert(struct ranges *ranges, struct memory *memory, uint32_t index,
                   struct range range) {
    if (!memory_grow_array(memory, &ranges->all, &ranges->capacity, ranges->count, UINT32_MAX,
                           sizeof(range), HENGE_MEMORY_CORE)) {
        return false;
    }
    struct range *at = &ranges->all[index];
    memmove(at + 1, at, (ranges->count - index) * sizeof(range));
    *at = range;
    ranges->count++;
    return true;
}

/* Merges the range with all that it overlaps or touches. */
bool ranges_add(struct ranges *ranges, struct memory *memory, struct range range) {
    const uint32_t begin = ranges_search(ranges, range.first == 0 ? 0 : range.first - 1);
    uint32_t end = begin;
    while (end < ranges->count &&
           (range.last == UINT64_MAX || ranges->all[end].first <= range.last + 1)) {
        const struct range *other = &ranges->all[end++];
        range.first = other->first < range.first ? other->first : range.first;
        range.last = other->last > range.last ? other->last : range.last;
    }
    if (begin == end) {
        return insert(ranges, memory, begin, range);
    }
    ranges->all[begin] = range;
    memmove(&ranges->all[begin + 1], &ranges->all[end],
            (ranges->count - end) * sizeof(struct range));
    ranges->count -= end - begin - 1;
    return true;
}

int range_split(uint64_t after, uint64_t until, struct range ranges_out[2]) {
    if (after == until) {
        ranges_out[0] = (struct range){0, UINT64_MAX};
        return 1;
    }
    ranges_out[0] = (struct range){after + 1, until};
    if (after < until || after == UINT64_MAX) {
        return 1;
    }
    ranges_out[0].last = UINT64_MAX;
    ranges_out[1] = (struct range){0, until};
    return 2;
}

bool ranges_add_interval(struct ranges *ranges, struct memory *memory, uint64_t after,
                         uint64_t until) {
    struct range parts[2];
    const int count = range_split(after, until, parts);
    return ranges_add(ranges, memory, parts[0]) &&
           (count == 1 || ranges_add(ranges, memory, parts[1]));
}

bool ranges_remove(struct ranges *ranges, struct memory *memory, struct range range) {
    uint32_t begin = ranges_search(ranges, range.first);
    if (begin < ranges->count && ranges->all[begin].first < range.first) {
        const struct range rest = {range.last + 1, ranges->all[begin].last};
        if (rest.last > range.last && !insert(ranges, memory, begin + 1, rest)) {
            return false;
        }
        ranges->all[begin++].last = range.first - 1;
    }
    uint32_t end = begin;
    while (end < ranges->count && ranges->all[end].last <= range.last) {
        end++;
    }
    if (end < ranges->count && ranges->all[end].first <= range.last) {
        ranges->all[end].first = range.last + 1;
    }
    if (end > begin) {
        memmove(&ranges->all[begin], &ranges->all[end], (ranges->count - end) * sizeof(range));
        ranges->count -= end - begin;
    }
    if (ranges->count == 0) {
        ranges_clear(ranges, memory);
    }
    return true;
}

bool ranges_add_part(struct ranges *ranges, struct memory *memory, struct range range,
                     const struct ranges *filter) {
    for (uint32_t i = ranges_search(filter, range.first);
         i < filter->count && filter->all[i].first <= range.last; i++) {
        const struct range *other = &filter->all[i];
        const struct range both = {range.first > other->first ? range.first : other->first,
                                   range.last < other->last ? range.last : other->last};
        if (!ranges_add(ranges, memory, both)) {
            return false;
        }
    }
    return true;
}

/* Replaces the set with the result if that is complete. */
static bool replace(struct ranges *ranges, struct memory *memory, struct ranges *result,
                    bool is_complete) {
    ranges_clear(is_complete ? ranges : result, memory);
    if (is_complete) {
        *ranges = *result;
    }
    return is_complete;
}

/* These three go through the hashes in order, so each range is appended to the result. */
bool ranges_unite(struct ranges *ranges, struct memory *memory, const struct ranges *other) {
    struct ranges result = {0};
    uint32_t i = 0;
    uint32_t j = 0;
    bool has_memory = true;
    while (has_memory && (i < ranges->count || j < other->count)) {
        const bool is_own =
            j == other->count || (i < ranges->count && ranges->all[i].first <= other->all[j].first);
        has_memory = ranges_add(&result, memory, is_own ? ranges->all[i++] : other->all[j++]);
    }
    return replace(ranges, memory, &result, has_memory);
}

bool ranges_intersect(struct ranges *ranges, struct memory *memory, const struct ranges *other) {
    struct ranges result = {0};
    bool has_memory = true;
    for (uint32_t i = 0; has_memory && i < ranges->count; i++) {
        has_memory = ranges_add_part(&result, memory, ranges->all[i], other);
    }
    return replace(ranges, memory, &result, has_memory);
}

bool ranges_subtract(struct ranges *ranges, struct memory *memory, const struct ranges *other) {
    struct ranges result = {0};
    struct range range;
    bool has_memory = true;
    for (uint64_t from = 0; has_memory && ranges_find_difference(ranges, other, from, &range);
         from = range.last + 1) {
        has_memory = ranges_add(&result, memory, range);
        if (range.last == UINT64_MAX) {
            break;
        }
    }
    return replace(ranges, memory, &result, has_memory);
}

bool ranges_overlap(const struct ranges *ranges, struct range range) {
    const uint32_t index = ranges_search(ranges, range.first);
    return index < ranges->count && ranges->all[index].first <= range.last;
}

bool ranges_cut(const struct ranges *ranges, struct range *range) {
    const uint32_t index = ranges_search(ranges, range->first);
    if (index == ranges->count) {
        return false;
    }
    const bool is_inside = ranges->all[index].first <= range->first;
    const uint64_t last = is_inside ? ranges->all[index].last : ranges->all[index].first - 1;
    range->last = last < range->last ? last : range->last;
    return is_inside;
}

bool ranges_have(const struct ranges *ranges, struct range range) {
    const uint32_t index = ranges_search(ranges, range.last);
    return index < ranges->count && ranges->all[index].first <= range.first;
}

bool ranges_have_interval(const struct ranges *ranges, uint64_t after, uint64_t until) {
    struct range parts[2];
    const int count = range_split(after, until, parts);
    return ranges_have(ranges, parts[0]) && (count == 1 || ranges_have(ranges, parts[1]));
}

bool ranges_find_difference(const struct ranges *a, const struct ranges *b, uint64_t from,
                            struct range *range_out) {
    for (uint32_t i = ranges_search(a, from); i < a->count; i = ranges_search(a, from)) {
        const struct range *range = &a->all[i];
        from = range->first > from ? range->first : from;
        const uint32_t j = ranges_search(b, from);
        if (j == b->count || b->all[j].first > from) {
            const bool is_cut = j < b->count && b->all[j].first <= range->last;
            *range_out = (struct range){from, is_cut ? b->all[j].first - 1 : range->last};
            return true;
        }
        if (b->all[j].last == UINT64_MAX) {
            return false;
        }
        from = b->all[j].last + 1;
    }
    return false;
}

bool ranges_include(const struct ranges *ranges, const struct ranges *part) {
    /* Every poll compares sets of about the same size, for which a merge beats a search. */
    for (uint32_t i = 0, k = 0; i < part->count; i++) {
        while (k < ranges->count && ranges->all[k].last < part->all[i].last) {
            k++;
        }
        if (k == ranges->count || ranges->all[k].first > part->all[i].first) {
            return false;
        }
    }
    return true;
}

double ranges_size(const struct ranges *ranges) {
    double size = 0;
    for (uint32_t i = 0; i < ranges->count; i++) {
        size += range_size(ranges->all[i]);
    }
    return size;
}

void ranges_verify(const struct ranges *ranges) {
    for (uint32_t i = 0; i < ranges->count; i++) {
        const struct range *range = &ranges->all[i];
        ASSERT(range->first <= range->last);
        ASSERT(i == 0 || (range->first > 0 && range[-1].last < range->first - 1));
    }
}
