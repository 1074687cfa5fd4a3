/* services/replica/records/damage.c - see damage.h. */
#include "services/replica/records/damage.h"
#include "base/hash.h"
#include "core/storage/data_file.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* --- The list --- */

static struct hash_range *ranges_of(const struct damage *damage) {
    return (void *)damage->ranges.bytes;
}

/* Returns the index of the first range that ends at or after the hash. */
static size_t index_from(const struct damage *damage, uint64_t hash) {
    size_t low = 0, high = damage_count(damage);
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (ranges_of(damage)[middle].last < hash) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const struct hash_range *damage_next(const struct damage *damage, uint64_t hash) {
    const size_t index = index_from(damage, hash);
    return index < damage_count(damage) ? &ranges_of(damage)[index] : NULL;
}

/* The listed ranges that overlap another one. */
struct overlap {
    size_t begin, end;     /* their indexes */
    struct hash_range all; /* the smallest range that covers them and the other one */
};

static struct overlap overlap_of(const struct damage *damage, struct hash_range range) {
    const struct hash_range *ranges = ranges_of(damage);
    struct overlap overlap = {.begin = index_from(damage, range.first), .all = range};
    for (overlap.end = overlap.begin;
         overlap.end < damage_count(damage) && ranges[overlap.end].first <= range.last;
         overlap.end++) {
        const struct hash_range other = ranges[overlap.end];
        overlap.all.first = other.first < overlap.all.first ? other.first : overlap.all.first;
        overlap.all.last = other.last > overlap.all.last ? other.last : overlap.all.last;
    }
    return overlap;
}

/* The list grows by one range at most. */
static bool replace(struct blocks *blocks, struct damage *damage, struct overlap overlap,
                    const struct hash_range *others, size_t count) {
    const size_t tail = damage_count(damage) - overlap.end;
    if (count > overlap.end - overlap.begin &&
        byte_buffer_extend(blocks, &damage->ranges, sizeof(*others)) == NULL) {
        return false;
    }
    if (damage->ranges.bytes != NULL) {
        struct hash_range *ranges = ranges_of(damage);
        memmove(&ranges[overlap.begin + count], &ranges[overlap.end], tail * sizeof(*ranges));
        memcpy(&ranges[overlap.begin], others, count * sizeof(*ranges));
        damage->ranges.size = (overlap.begin + count + tail) * sizeof(*ranges);
    }
    return true;
}

bool damage_add(struct blocks *blocks, struct damage *damage, struct hash_range range) {
    const struct overlap overlap = overlap_of(damage, range);
    return (overlap.end > overlap.begin || damage_count(damage) < DAMAGED_RANGES_MAX) &&
           replace(blocks, damage, overlap, &overlap.all, 1);
}

bool damage_remove(struct blocks *blocks, struct damage *damage, struct hash_range range) {
    const struct overlap overlap = overlap_of(damage, range);
    struct hash_range rest[2] = {{0}};
    size_t count = 0;
    if (overlap.all.first < range.first) {
        rest[count++] = (struct hash_range){overlap.all.first, range.first - 1};
    }
    if (overlap.all.last > range.last) {
        rest[count++] = (struct hash_range){range.last + 1, overlap.all.last};
    }
    return (count <= overlap.end - overlap.begin || damage_count(damage) < DAMAGED_RANGES_MAX) &&
           replace(blocks, damage, overlap, rest, count);
}

/* --- The file --- */

enum {
    NUMBER_BYTES = 17, /* with its separator */
    LINE_BYTES = 2 * NUMBER_BYTES,
    TEXT_BYTES = DAMAGED_RANGES_MAX * LINE_BYTES + NUMBER_BYTES + 1,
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
    for (size_t i = 0; i < damage_count(damage); i++) {
        size += (size_t)snprintf(text + size, TEXT_BYTES - size, "%016" PRIx64 " %016" PRIx64 "\n",
                                 ranges_of(damage)[i].first, ranges_of(damage)[i].last);
    }
    const uint64_t checksum = hash64_seeded(text, size, 0);
    return size + (size_t)snprintf(text + size, TEXT_BYTES - size, "%016" PRIx64 "\n", checksum);
}

static bool parse(struct blocks *blocks, struct damage *damage, const char *text) {
    const size_t size = strlen(text), lines_bytes = size / LINE_BYTES * LINE_BYTES;
    bool is_valid = size == lines_bytes + NUMBER_BYTES &&
                    strtoull(text + lines_bytes, NULL, 16) == hash64_seeded(text, lines_bytes, 0);
    for (size_t at = 0; is_valid && at < lines_bytes; at += LINE_BYTES) {
        const struct hash_range range = {strtoull(text + at, NULL, 16),
                                         strtoull(text + at + NUMBER_BYTES, NULL, 16)};
        is_valid = range.first <= range.last && damage_add(blocks, damage, range);
    }
    return is_valid;
}

bool damage_load(struct blocks *blocks, struct damage *damage, const struct henge_config *config,
                 uint32_t shard) {
    char suffix[SUFFIX_BYTES];
    const struct data_file file = file_of(config, shard, suffix);
    if (config->data_dir[0] == '\0') {
        return true;
    }
    char *text = blocks_alloc(blocks, TEXT_BYTES);
    if (text == NULL) {
        return false;
    }
    const enum henge_status status = data_file_read(&file, text, TEXT_BYTES);
    const bool is_known =
        status == HENGE_NOT_FOUND || (status == HENGE_OK && parse(blocks, damage, text));
    blocks_release(blocks, text, TEXT_BYTES);
    return is_known || damage_add(blocks, damage, (struct hash_range){0, UINT64_MAX});
}

static enum henge_status status_of(bool is_done) {
    return is_done ? HENGE_OK : errno == ENOSPC || errno == EDQUOT ? HENGE_FULL : HENGE_SYSTEM;
}

static void save_run(struct offload *offload) {
    struct damage_file *job = (struct damage_file *)offload;
    char suffix[SUFFIX_BYTES], path[DATA_PATH_BYTES];
    const struct data_file file = file_of(job->config, job->shard, suffix);
    /* If the removal is lost in a crash, the ranges are merely restored again. */
    job->status = status_of(job->text == NULL
                                ? unlink(data_file_path(&file, path)) == 0 || errno == ENOENT
                                : data_file_write(&file, job->text, job->text_bytes) == HENGE_OK);
}

static void save_begin(struct blocks *blocks, struct damage_file *file, const struct damage *damage,
                       struct offload_owner owner) {
    file->is_outdated = false;
    file->status = HENGE_OK;
    if (file->config->data_dir[0] == '\0') {
        return;
    }
    if (damage_count(damage) > 0) {
        file->text = blocks_alloc(blocks, TEXT_BYTES);
        if (file->text == NULL) {
            file->status = HENGE_SYSTEM;
            return;
        }
        file->text_bytes = format(damage, file->text);
    }
    offload_begin(&file->offload, owner, save_run);
}

static void text_release(struct blocks *blocks, struct damage_file *file) {
    if (file->text != NULL) {
        blocks_release(blocks, file->text, TEXT_BYTES);
        file->text = NULL;
    }
}

bool damage_file_step(struct blocks *blocks, struct damage_file *file, const struct damage *damage,
                      struct offload_owner owner) {
    /* At most two iterations, because only the caller makes the file outdated. */
    while (!file->offload.is_pending || offload_take(&file->offload)) {
        text_release(blocks, file);
        if (!file->is_outdated) {
            return true;
        }
        save_begin(blocks, file, damage, owner);
    }
    return false;
}

void damage_file_close(struct blocks *blocks, struct damage_file *file) {
    (void)offload_close(&file->offload);
    text_release(blocks, file);
}
