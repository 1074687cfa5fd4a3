/* replication/lib/replica/records/damage.c - see damage.h. */
#include "replication/lib/replica/records/damage.h"
#include "base/hash.h"
#include "core/storage/data_file.h"
#include "replication/lib/mutant.h"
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

static struct data_file file_of(const struct damage_file *file, const char *kind,
                                char suffix[SUFFIX_BYTES]) {
    (void)snprintf(suffix, SUFFIX_BYTES, "%s-%u", kind, file->shard);
    return (struct data_file){
        .directory = file->config->data_dir, .name = file->config->name, .suffix = suffix};
}

/* Formats the ranges that overlap `damage`. Returns false if out of memory. */
static bool format(struct blocks *blocks, const struct damage *ranges, const struct damage *damage,
                   struct damage_text *text) {
    for (size_t i = 0; i < damage_count(ranges); i++) {
        const struct hash_range range = ranges_of(ranges)[i];
        if (!damage_overlaps(damage, range)) {
            continue;
        }
        if (text->bytes == NULL && (text->bytes = blocks_alloc(blocks, TEXT_BYTES)) == NULL) {
            return false;
        }
        text->size += (size_t)snprintf(text->bytes + text->size, TEXT_BYTES - text->size,
                                       "%016" PRIx64 " %016" PRIx64 "\n", range.first, range.last);
    }
    if (text->bytes != NULL) {
        const uint64_t checksum = hash64_seeded(text->bytes, text->size, 0);
        text->size += (size_t)snprintf(text->bytes + text->size, TEXT_BYTES - text->size,
                                       "%016" PRIx64 "\n", checksum);
    }
    return true;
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

static enum henge_status load(struct blocks *blocks, const struct damage_file *file,
                              const char *kind, struct damage *ranges) {
    char suffix[SUFFIX_BYTES], *text = blocks_alloc(blocks, TEXT_BYTES);
    const struct data_file source = file_of(file, kind, suffix);
    if (text == NULL) {
        return HENGE_NO_MEMORY;
    }
    enum henge_status status = data_file_read(&source, text, TEXT_BYTES);
    status = status == HENGE_OK && !parse(blocks, ranges, text) ? HENGE_CORRUPT : status;
    blocks_release(blocks, text, TEXT_BYTES);
    return status;
}

/* If a removal is lost in a crash, the ranges are merely restored again. */
static bool save(const struct damage_file *file, const char *kind, struct damage_text text) {
    char suffix[SUFFIX_BYTES], path[DATA_PATH_BYTES];
    const struct data_file target = file_of(file, kind, suffix);
    return text.bytes == NULL ? unlink(data_file_path(&target, path)) == 0 || errno == ENOENT
                              : data_file_write(&target, text.bytes, text.size) == HENGE_OK;
}

/* A second discard could erase new writes, so the file is emptied durably first. After a crash
 * before the discard, the damage is found and kept again. */
static bool forget_kept(const struct damage_file *file) {
    return MUTANT(RANGE_GIVEN_UP_TWICE) ||
           (save(file, "kept", (struct damage_text){(char[]){""}, 0}) &&
            save(file, "kept", (struct damage_text){0}));
}

bool damage_load(struct blocks *blocks, struct damage_file *file, struct damage *damage,
                 struct damage *given_up) {
    if (file->config->data_dir[0] == '\0') {
        return true;
    }
    const enum henge_status status = load(blocks, file, "damage", damage);
    const enum henge_status kept = load(blocks, file, "kept", &file->kept);
    if ((status == HENGE_NOT_FOUND || MUTANT(KEPT_RANGE_DISCARDED_AT_START)) && kept == HENGE_OK &&
        !MUTANT(GIVEN_UP_RANGE_KEPT) && forget_kept(file)) {
        byte_buffer_move(blocks, &given_up->ranges, &file->kept.ranges);
    }
    return status != HENGE_NO_MEMORY && kept != HENGE_NO_MEMORY &&
           (status == HENGE_OK || status == HENGE_NOT_FOUND ||
            damage_add(blocks, damage, ALL_HASHES));
}

/* In this order, only the operator leaves kept ranges without a list. */
static void save_run(struct offload *offload) {
    struct damage_file *file = (struct damage_file *)offload;
    const bool is_done =
        file->text.bytes != NULL
            ? save(file, "damage", file->text) && save(file, "kept", file->kept_text)
            : save(file, "kept", file->kept_text) && save(file, "damage", file->text);
    file->status = is_done                              ? HENGE_OK
                   : errno == ENOSPC || errno == EDQUOT ? HENGE_FULL
                                                        : HENGE_SYSTEM;
}

static void save_begin(struct blocks *blocks, struct damage_file *file, const struct damage *damage,
                       struct offload_owner owner) {
    file->is_outdated = false;
    file->status = HENGE_OK;
    if (file->config->data_dir[0] == '\0') {
        return;
    }
    if (format(blocks, damage, damage, &file->text) &&
        format(blocks, &file->kept, damage, &file->kept_text)) {
        offload_begin(&file->offload, owner, save_run);
    } else {
        file->status = HENGE_SYSTEM;
    }
}

static void text_release(struct blocks *blocks, struct damage_text *text) {
    if (text->bytes != NULL) {
        blocks_release(blocks, text->bytes, TEXT_BYTES);
    }
    *text = (struct damage_text){0};
}

bool damage_file_step(struct blocks *blocks, struct damage_file *file, const struct damage *damage,
                      struct offload_owner owner) {
    /* At most two iterations, because only the caller makes the file outdated. */
    while (!file->offload.is_pending || offload_take(&file->offload)) {
        text_release(blocks, &file->text);
        text_release(blocks, &file->kept_text);
        if (!file->is_outdated) {
            return true;
        }
        save_begin(blocks, file, damage, owner);
    }
    return false;
}

void damage_file_close(struct blocks *blocks, struct damage_file *file) {
    (void)offload_close(&file->offload);
    text_release(blocks, &file->text);
    text_release(blocks, &file->kept_text);
    byte_buffer_free(blocks, &file->kept.ranges);
}
