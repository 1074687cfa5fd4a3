/* volumes.h - describes the file systems of a member's shards as one disk.
 *
 * Keys are spread evenly over the shards, so a member is full when the first of its disks is. The
 * result is therefore that disk, scaled up to all shards. If it holds one of four shards and has
 * 10 GB free, the member can take 40 GB more, however much the others have. Any thread. */
#ifndef SERVICES_REPLICA_SPACE_VOLUMES_H
#define SERVICES_REPLICA_SPACE_VOLUMES_H

#include "base/clock.h"
#include "henge/replica.h"

enum { RESERVE_BYTES_MAX = 512 << 20, NEARLY_FULL_RESERVES = 3 };

struct volume {
    uint64_t capacity_bytes; /* 0: it could not be measured */
    uint64_t free_bytes;
    uint32_t shards; /* 0: it has only data_dir */
};

/* See space.h. */
static inline uint64_t space_reserve_of(uint64_t capacity_bytes) {
    return time_earlier(capacity_bytes / 20, RESERVE_BYTES_MAX);
}

/* Leaves stored_bytes 0, and everything if no volume was measured. */
struct henge_space volumes_combine(const struct volume *volumes, uint32_t count);

#endif
