/* services/copier/range_set.c - see range_set.h. */
#include "services/copier/range_set.h"
#include "base/min_max.h"
#include <stdlib.h>
#include <string.h>

void range_set_assign(struct range_set *set, const struct page_request *request) {
    set->count = request->ranges_count;
    memcpy(set->all, request->ranges, set->count * sizeof(*set->all));
}

static int compare_ranges(const void *left, const void *right) {
    const struct henge_hash_range *a = left, *b = right;
    return (a->first > b->first) - (a->first < b->first);
}

static void normalize(struct range_set *set) {
    uint32_t kept = 0;
    qsort(set->all, set->count, sizeof(*set->all), compare_ranges);
    for (uint32_t i = 0; i < set->count; i++) {
        const struct henge_hash_range range = set->all[i];
        struct henge_hash_range *previous = kept > 0 ? &set->all[kept - 1] : nullptr;
        if (previous != nullptr &&
            (range.first <= previous->last || range.first - 1 == previous->last)) {
            previous->last = max_of(previous->last, range.last);
        } else {
            set->all[kept++] = range;
        }
    }
    set->count = kept;
}

void range_set_begin_task(struct range_set *set, enum henge_task_type type,
                          const uint64_t cursor[HENGE_CURSOR_WORDS], struct henge_task *task_out) {
    normalize(set);
    *task_out = (struct henge_task){.type = type,
                                    .ranges = set->all,
                                    .ranges_count = set->count,
                                    .page_bytes = type == HENGE_TASK_SCAN ? PAGE_BYTES : 0};
    memcpy(task_out->cursor, cursor, sizeof(task_out->cursor));
}

/* A scan tests every key of a table, in no useful order, so the search does not branch on it. */
bool henge_task_covers(const struct henge_task *task, uint64_t hash) {
    const struct henge_hash_range *range = task->ranges;
    size_t count = task->ranges_count;
    if (count == 0) {
        return false;
    }
    while (count > 1) {
        const size_t half = count / 2;
        range += range[half].first <= hash ? half : 0;
        count -= half;
    }
    return hash - range->first <= range->last - range->first;
}
