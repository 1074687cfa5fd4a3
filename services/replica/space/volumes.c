/* volumes.c - see volumes.h. */
#include "services/replica/space/volumes.h"

/* While the reserve is intact, a value of this fraction of the free space passes the rule for large
 * puts in space.h. */
enum { VALUES_PER_FREE = 8 };

static uint64_t scale(uint64_t bytes, uint32_t own_shards, uint32_t all_shards) {
    const uint64_t share = bytes / own_shards;
    return own_shards == all_shards ? bytes
                                    : time_earlier(share, INT64_MAX / all_shards) * all_shards;
}

static double free_reserves(uint64_t capacity_bytes, uint64_t free_bytes) {
    return (double)free_bytes / (double)time_later(space_reserve_of(capacity_bytes), 1);
}

/* Records do not fill such a volume, so its size limits nothing. But the member cannot run without
 * writing its small files there, so it counts once it is nearly full. */
static void add_data_dir(const struct volume *volume, struct henge_space *space) {
    const double reserves = free_reserves(volume->capacity_bytes, volume->free_bytes);
    if (reserves < NEARLY_FULL_RESERVES &&
        (space->capacity_bytes == 0 ||
         reserves < free_reserves(space->capacity_bytes, space->free_bytes))) {
        space->capacity_bytes = volume->capacity_bytes;
        space->free_bytes = volume->free_bytes;
    }
}

struct henge_space volumes_combine(const struct volume *volumes, uint32_t count) {
    struct henge_space space = {0};
    uint32_t shards = 0;
    for (uint32_t i = 0; i < count; i++) {
        shards += volumes[i].shards;
    }
    for (const struct volume *volume = volumes; volume < volumes + count; volume++) {
        if (volume->capacity_bytes == 0 || volume->shards == 0) {
            continue;
        }
        const uint64_t free_bytes = scale(volume->free_bytes, volume->shards, shards);
        if (space.capacity_bytes == 0 || free_bytes < space.free_bytes) {
            space.capacity_bytes = scale(volume->capacity_bytes, volume->shards, shards);
            space.free_bytes = free_bytes;
        }
        /* A value is not spread over the disks. */
        const uint64_t value_bytes = volume->free_bytes / VALUES_PER_FREE + 1;
        if (volume->shards < shards &&
            (space.value_bytes_max == 0 || value_bytes < space.value_bytes_max)) {
            space.value_bytes_max = value_bytes;
        }
    }
    for (const struct volume *volume = volumes; volume < volumes + count; volume++) {
        if (volume->capacity_bytes != 0 && volume->shards == 0) {
            add_data_dir(volume, &space);
        }
    }
    return space;
}
