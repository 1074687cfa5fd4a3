/* services/replica/damage.c - see damage.h. */
#include "services/replica/damage.h"
#include "base/hash.h"
#include "core/storage/data_file.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* --- The set --- */

/* Replaces the ranges from `begin` up to `end` with `count` others. */
static void splice_ranges(struct damage *damage, uint32_t begin, uint32_t end,
                          const struct hash_range *ranges, uint32_t count) {
    memmove(&damage->ranges[begin + count], &damage->ranges[end],
            (damage->count - end) * sizeof(*ranges));
    memcpy(&damage->ranges[begin], ranges, count * sizeof(*ranges));
    damage->count = damage->count - (end - begin) + count;
}

static uint64_t gap_after(const struct damage *damage, uint32_t index) {
    return damage->ranges[index + 1].first - damage->ranges[index].last;
}

static void limit_count(struct damage *damage) {
    uint32_t closest = 0;
    if (damage->count <= DAMAGED_RANGES_MAX) {
        return;
    }
    for (uint32_t i = 1; i + 1 < damage->count; i++) {
        closest = gap_after(damage, i) < gap_after(damage, closest) ? i : closest;
    }
    const struct hash_range joined = {damage->ranges[closest].first,
                                      damage->ranges[closest + 1].last};
    splice_ranges(damage, closest, closest + 2, &joined, 1);
}

static uint32_t index_from(const struct damage *damage, uint64_t hash) {
    uint32_t index = 0;
    while (index < damage->count && damage->ranges[index].last < hash) {
        index++;
    }
    return index;
}

const struct hash_range *damage_next(const struct damage *damage, uint64_t hash) {
    const uint32_t index = index_from(damage, hash);
    return index < damage->count ? &damage->ranges[index] : NULL;
}

/* Finds the ranges that overlap this one, and returns the smallest range that covers them all. */
static struct hash_range cover(const struct damage *damage, struct hash_range range,
                               uint32_t *begin_out, uint32_t *end_out) {
    uint32_t index = *begin_out = index_from(damage, range.first);
    struct hash_range all = range;
    for (; index < damage->count && damage->ranges[index].first <= range.last; index++) {
        const struct hash_range other = damage->ranges[index];
        all.first = other.first < all.first ? other.first : all.first;
        all.last = other.last > all.last ? other.last : all.last;
    }
    *end_out = index;
    return all;
}

void damage_add(struct damage *damage, struct hash_range range) {
    uint32_t begin, end;
    const struct hash_range all = cover(damage, range, &begin, &end);
    splice_ranges(damage, begin, end, &all, 1);
    limit_count(damage);
}

void damage_remove(struct damage *damage, struct hash_range range) {
    uint32_t begin, end, count = 0;
    const struct hash_range all = cover(damage, range, &begin, &end);
    struct hash_range rest[2] = {{0}};
    if (all.first < range.first) {
        rest[count++] = (struct hash_range){all.first, range.first - 1};
    }
    if (all.last > range.last) {
        rest[count++] = (struct hash_range){range.last + 1, all.last};
    }
    splice_ranges(damage, begin, end, rest, count);
    limit_count(damage);
}

/* --- The file --- */

enum {
    NUMBER_BYTES = 17, /* with its separator */
    TEXT_BYTES = (2 * DAMAGED_RANGES_MAX + 1) * NUMBER_BYTES + 1,
    SUFFIX_BYTES = 20
};

static struct data_file file_of(const struct henge_config *config, uint32_t shard,
                                char suffix[SUFFIX_BYTES]) {
    (void)snprintf(suffix, SUFFIX_BYTES, "damage-%u", shard);
    return (struct data_file){
        .directory = config->data_dir, .name = config->name, .suffix = suffix};
}

static size_t format(const struct damage *damage, char text[TEXT_BYTES]) {
    size_t size = 0;
    for (uint32_t i = 0; i < damage->count; i++) {
        size += (size_t)snprintf(text + size, TEXT_BYTES - size, "%016" PRIx64 " %016" PRIx64 "\n",
                                 damage->ranges[i].first, damage->ranges[i].last);
    }
    const uint64_t checksum = hash64_seeded(text, size, 0);
    return size + (size_t)snprintf(text + size, TEXT_BYTES - size, "%016" PRIx64 "\n", checksum);
}

/* The text is valid if writing the ranges again reproduces it. */
static bool parse(struct damage *damage, const char *text) {
    char expected[TEXT_BYTES];
    const size_t lines = strlen(text) / NUMBER_BYTES / 2;
    for (size_t i = 0; i < lines; i++) {
        const struct hash_range range = {strtoull(text + 2 * i * NUMBER_BYTES, NULL, 16),
                                         strtoull(text + (2 * i + 1) * NUMBER_BYTES, NULL, 16)};
        if (range.first <= range.last) {
            damage_add(damage, range);
        }
    }
    (void)format(damage, expected);
    return strcmp(text, expected) == 0;
}

void damage_load(struct damage *damage, const struct henge_config *config, uint32_t shard) {
    char suffix[SUFFIX_BYTES], text[TEXT_BYTES];
    const struct data_file file = file_of(config, shard, suffix);
    const enum henge_status status =
        config->data_dir[0] != '\0' ? data_file_read(&file, text, sizeof(text)) : HENGE_NOT_FOUND;
    damage->count = 0;
    if (status != HENGE_NOT_FOUND && (status != HENGE_OK || !parse(damage, text))) {
        damage_add(damage, (struct hash_range){0, UINT64_MAX});
    }
}

enum henge_status damage_save(const struct damage *damage, const struct henge_config *config,
                              uint32_t shard) {
    char suffix[SUFFIX_BYTES], text[TEXT_BYTES], path[DATA_PATH_BYTES];
    const struct data_file file = file_of(config, shard, suffix);
    if (config->data_dir[0] == '\0') {
        return HENGE_OK;
    }
    /* If the removal is lost in a crash, the ranges are merely restored again. */
    if (damage->count == 0 ? unlink(data_file_path(&file, path)) == 0 || errno == ENOENT
                           : data_file_write(&file, text, format(damage, text)) == HENGE_OK) {
        return HENGE_OK;
    }
    return errno == ENOSPC || errno == EDQUOT ? HENGE_FULL : HENGE_SYSTEM;
}
