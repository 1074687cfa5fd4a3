/* replication/bench/common/ordered.h - a storage engine in memory that has scan_group, and holds
 * groups of any size. It is a skip list (Pugh, CACM 1990), and completes every call immediately. */
#ifndef REPLICATION_BENCH_COMMON_ORDERED_H
#define REPLICATION_BENCH_COMMON_ORDERED_H

#include "henge/storage.h"

struct ordered;

struct ordered *ordered_create(void);
void ordered_destroy(struct ordered *ordered);
/* Returns the callbacks, with the state that was last saved. */
struct henge_storage ordered_storage(struct ordered *ordered);

struct ordered_counts {
    uint64_t records;      /* including tombstones */
    uint64_t longest_scan; /* the most records that one call has yielded */
};

struct ordered_counts ordered_counts(const struct ordered *ordered);
/* Erases every so many records behind henge's back. Returns their number. */
uint64_t ordered_lose(struct ordered *ordered, uint64_t period);

#endif
