/* replication/bench/store/disk.h - one shard's storage. Its calls take no time, and it survives a
 * power failure without losing anything. A zeroed disk is empty. */
#ifndef REPLICATION_BENCH_STORE_DISK_H
#define REPLICATION_BENCH_STORE_DISK_H

#include "replication/lib/simulation/table.h"

struct disk {
    struct simtable table;
    struct henge_storage_state state;
    bool is_broken; /* every call fails */
};

struct henge_storage disk_storage(struct disk *disk);
uint64_t disk_count_tombstones(struct disk *disk);

#endif
