/* services/copier/range_set.h - the ranges of a task. No I/O.
 *
 * A set is filled in any order, and then handed to a task, which sees it sorted and disjoint. */
#ifndef SERVICES_COPIER_RANGE_SET_H
#define SERVICES_COPIER_RANGE_SET_H

#include "services/copier/wire.h"

struct range_set {
    uint32_t count;
    struct henge_hash_range all[PAGE_RANGES_MAX];
};

/* Returns the range of a FETCH or a DELETE, which never wraps around. */
static inline struct henge_hash_range range_of_event(const struct henge_transfer_event *event) {
    return (struct henge_hash_range){event->after + 1, event->until};
}

/* Replaces the set with the ranges of the request. */
void range_set_assign(struct range_set *set, const struct page_request *request);

/* Sorts and merges the ranges, and begins a task for them at the cursor. */
void range_set_begin_task(struct range_set *set, enum henge_task_type type,
                          const uint64_t cursor[HENGE_CURSOR_WORDS], struct henge_task *task_out);

#endif
