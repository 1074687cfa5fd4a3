/* volumes.h - describes the file systems of a member's shards as one disk.
 *
 * Keys are spread evenly over the shards, so a member is full when the first of its disks is. The
 * result is therefore that disk, scaled up to all shards. If it holds one of four shards and has
 * 10 GB free, the member can take 40 GB more, however much the others have. Any thread. */
#ifndef REPLICATION_LIB_REPLICA_SPACE_VOLUMES_H
#define REPLICATION_LIB_REPLICA_SPACE_VOLUMES_H

#include "base/clock.h"
#include "base/min_max.h"
#include "henge/replica.h"

enum { RESERVE_BYTES_MAX = 512 << 20, NEARLY_FULL_RESERVES = 3 };

struct volume {
    uint64_t capacity_bytes; /* 0: it could not be measured */
    uint64_t free_bytes;
    uint32_t shards; /* 0: it has only data_dir */
};

struct volume_summary {
    struct henge_space space; /* of the shards' disks, for the application to correct */
    struct volume data_dir;   /* zeros if it shares a disk with a shard */
    uint32_t shards;
    uint32_t fewest_shards; /* on any measured disk that has some */
};

/* See space.h. */
static inline uint64_t space_reserve_of(uint64_t capacity_bytes) {
    return min_of(capacity_bytes / 20, RESERVE_BYTES_MAX);
}

/* Sets only the capacity and the free bytes of `space`, which are 0 if no shard was measured. */
struct volume_summary volumes_combine(const struct volume *volumes, uint32_t count);

/* Returns `space` with the limits that follow from having several disks. Call it once the
 * application has corrected `space`, because its corrections describe only the shards' disks. */
struct henge_space volumes_limit(const struct volume_summary *summary);

#endif
