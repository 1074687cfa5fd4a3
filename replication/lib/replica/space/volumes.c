/* volumes.c - see volumes.h. */
#include "replication/lib/replica/space/volumes.h"
#include "base/min_max.h"

/* While the reserve is intact, a value of this fraction of the free space passes the rule for large
 * puts in space.h. */
enum { VALUES_PER_FREE = 8 };

static uint64_t scale(uint64_t bytes, uint32_t own_shards, uint32_t all_shards) {
    const uint64_t share = bytes / own_shards;
    return own_shards == all_shards ? bytes : min_of(share, INT64_MAX / all_shards) * all_shards;
}

static double free_reserves(uint64_t capacity_bytes, uint64_t free_bytes) {
    return (double)free_bytes / (double)max_of(space_reserve_of(capacity_bytes), 1);
}

/* Records do not fill such a volume, so its size limits nothing. But the member cannot run without
 * writing its small files there, so it counts once it is nearly full. */
static void add_data_dir(const struct volume *volume, struct henge_space *space) {
    const double reserves = free_reserves(volume->capacity_bytes, volume->free_bytes);
    if (reserves < NEARLY_FULL_RESERVES &&
        reserves < free_reserves(space->capacity_bytes, space->free_bytes)) {
        space->capacity_bytes = volume->capacity_bytes;
        space->free_bytes = volume->free_bytes;
    }
}

struct volume_summary volumes_combine(const struct volume *volumes, uint32_t count) {
    struct volume_summary summary = {0};
    struct henge_space *space = &summary.space;
    for (uint32_t i = 0; i < count; i++) {
        summary.shards += volumes[i].shards;
    }
    summary.fewest_shards = summary.shards;
    for (const struct volume *volume = volumes; volume < volumes + count; volume++) {
        if (volume->capacity_bytes == 0) {
            continue;
        }
        if (volume->shards == 0) {
            summary.data_dir = *volume;
            continue;
        }
        const uint64_t free_bytes = scale(volume->free_bytes, volume->shards, summary.shards);
        if (space->capacity_bytes == 0 || free_bytes < space->free_bytes) {
            space->capacity_bytes = scale(volume->capacity_bytes, volume->shards, summary.shards);
            space->free_bytes = free_bytes;
        }
        if (volume->shards < summary.fewest_shards) {
            summary.fewest_shards = volume->shards;
        }
    }
    return summary;
}

struct henge_space volumes_limit(const struct volume_summary *summary) {
    struct henge_space space = summary->space;
    /* A capacity of 0 turns all limits off. */
    if (space.capacity_bytes == 0) {
        return space;
    }
    /* A value is not spread over the disks, so it must fit in the smallest share. */
    if (summary->fewest_shards < summary->shards) {
        const uint64_t share_bytes = space.free_bytes / summary->shards * summary->fewest_shards;
        const uint64_t value_bytes = share_bytes / VALUES_PER_FREE + 1;
        if (space.value_bytes_max == 0 || value_bytes < space.value_bytes_max) {
            space.value_bytes_max = value_bytes;
        }
    }
    if (summary->data_dir.capacity_bytes != 0) {
        add_data_dir(&summary->data_dir, &space);
    }
    return space;
}
