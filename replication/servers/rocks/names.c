/* names.c - see names.h. */
#include "replication/servers/rocks/names.h"

#include "base/min_max.h"
#include "replication/servers/rocks/logs.h"
#include "replication/servers/rocks/tables.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

enum { ATTEMPTS = 100 };

static void add(void *context, const struct raw_entry *entry) {
    struct names *names = context;
    const struct slice key = entry->key;
    if (entry->type == RAW_DELETE_RANGE || key.size < PREFIX_BYTES) {
        return;
    }
    if (hash_of(key) < names->range.first || hash_of(key) > names->range.last) {
        names->has_others = true;
        return;
    }
    if (names->count == names->capacity) {
        struct name *old = names->all;
        names->capacity = 2 * names->capacity + 1;
        names->all = allocate(names->capacity * sizeof(*old));
        if (old != NULL) {
            memcpy(names->all, old, names->count * sizeof(*old));
        }
        free(old);
    }
    char *copy = memcpy(allocate(key.size), key.bytes, key.size);
    copy[0] = INDEX;
    names->all[names->count++] = (struct name){{copy, key.size}, key.size + entry->value.size};
}

static int compare(const void *one, const void *other) {
    const struct name *left = one, *right = other;
    return henge_key_compare(left->key.bytes, left->key.size, right->key.bytes, right->key.size);
}

static void sort(struct names *names) {
    if (names->count == 0) {
        return;
    }
    qsort(names->all, names->count, sizeof(*names->all), compare);
    struct name *last = names->all;
    for (size_t i = 1; i < names->count; i++) {
        if (compare(last, &names->all[i]) == 0) {
            last->bytes = max_of(last->bytes, names->all[i].bytes);
            free((void *)names->all[i].key.bytes);
        } else {
            *++last = names->all[i];
        }
    }
    names->count = (size_t)(last - names->all) + 1;
}

static enum henge_status cannot_read(const char *directory, const char *name) {
    char text[PATH_MAX + 128];
    snprintf(text, sizeof(text), "cannot read %s/%s: %s", directory, name, strerror(errno));
    return log_error(text);
}

/* Returns HENGE_NOT_FOUND if its entries have moved to other tables meanwhile. */
static enum henge_status read_file(const char *directory, const char *name, bool is_table,
                                   struct names *names) {
    struct file_image file;
    if (!file_image_load(directory, name, &file)) {
        return errno != ENOENT ? cannot_read(directory, name)
               : is_table      ? HENGE_NOT_FOUND
                               : HENGE_OK;
    }
    (void)(is_table ? table_read : log_read)(file, (struct raw_visitor){add, names});
    file_image_free(&file);
    return HENGE_OK;
}

static bool overlaps(const rocksdb_livefiles_t *tables, int index, char space, struct range range) {
    struct slice first, last;
    struct prefix buffer;
    const struct slice end = prefix_after(space, range.last, &buffer);
    first.bytes = rocksdb_livefiles_smallestkey(tables, index, &first.size);
    last.bytes = rocksdb_livefiles_largestkey(tables, index, &last.size);
    return henge_key_compare(first.bytes, first.size, end.bytes, end.size) < 0 &&
           henge_key_compare(last.bytes, last.size, prefix_of(space, range.first).bytes,
                             PREFIX_BYTES) >= 0;
}

static enum henge_status read_tables(const struct database *database, struct names *names) {
    const rocksdb_livefiles_t *tables = rocksdb_livefiles(database->db);
    enum henge_status status = HENGE_OK;
    for (int i = 0; i < rocksdb_livefiles_count(tables) && status == HENGE_OK; i++) {
        if (overlaps(tables, i, INDEX, names->range) || overlaps(tables, i, RECORD, names->range)) {
            status = read_file(database->directory, rocksdb_livefiles_name(tables, i), true, names);
        }
    }
    rocksdb_livefiles_destroy(tables);
    return status;
}

static enum henge_status read_logs(const char *directory, struct names *names) {
    DIR *listing = opendir(directory);
    enum henge_status status = HENGE_OK;
    if (listing == NULL) {
        return cannot_read(directory, "");
    }
    for (const struct dirent *entry; status == HENGE_OK && (entry = readdir(listing)) != NULL;) {
        if (fnmatch("*.log", entry->d_name, 0) == 0) {
            status = read_file(directory, entry->d_name, false, names);
        }
    }
    closedir(listing);
    return status;
}

/* Entries move from the WALs to tables, so the WALs come first. */
enum henge_status names_in_range(const struct database *database, struct range range,
                                 struct names *names_out) {
    *names_out = (struct names){.range = range};
    enum henge_status status = read_logs(database->directory, names_out);
    status = status == HENGE_OK ? read_tables(database, names_out) : status;
    /* No write is in flight, so the compactions come to an end. */
    for (int i = 1; i < ATTEMPTS && status == HENGE_NOT_FOUND; i++) {
        sort(names_out);
        status = read_tables(database, names_out);
    }
    sort(names_out);
    return status;
}

bool names_in_block(const struct database *database, const struct block *block, struct range range,
                    struct names *names_out, struct patch *patch_out) {
    struct file_image file;
    char name[32];
    *names_out = (struct names){.range = range};
    snprintf(name, sizeof(name), "%06" PRIu64 ".sst", block->table);
    if (block->is_unreadable || !file_image_load(database->directory, name, &file)) {
        return false;
    }
    const bool is_known = table_read_flipped(file, block->offset, block->bytes,
                                             (struct raw_visitor){add, names_out}, patch_out);
    patch_out->table = block->table;
    file_image_free(&file);
    sort(names_out);
    return is_known && !names_out->has_others;
}

size_t names_seek(const struct names *names, uint64_t hash) {
    size_t low = 0;
    for (size_t high = names->count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (hash_of(names->all[middle].key) < hash) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

void names_free(struct names *names) {
    for (size_t i = 0; i < names->count; i++) {
        free((void *)names->all[i].key.bytes);
    }
    free(names->all);
}
