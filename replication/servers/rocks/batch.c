/* batch.c - see batch.h. */
#include "replication/servers/rocks/batch.h"

#include "replication/servers/rocks/scan.h"

#include <stdlib.h>

enum { PREFETCHED_RECORDS = 4 };

void batch_open(struct batch *batch, struct reads *reads, struct space *space, size_t sizes_bytes) {
    *batch = (struct batch){.entries = rocksdb_writebatch_create(),
                            .sizes.bytes_max = sizes_bytes,
                            .reads = reads,
                            .space = space};
}

void batch_close(struct batch *batch) {
    sizes_clear(&batch->sizes);
    rocksdb_writebatch_destroy(batch->entries);
}

/* --- Sorting --- */
static int compare_keys(const struct henge_record *a, const struct henge_record *b) {
    return a->hash != b->hash             ? (a->hash > b->hash ? 1 : -1)
           : a->key_bytes != b->key_bytes ? (a->key_bytes > b->key_bytes ? 1 : -1)
           : a->key_bytes > 0             ? memcmp(a->key, b->key, a->key_bytes)
                                          : 0;
}

/* Of a key's records, the newest comes first, and of those the earliest in the call. */
static int compare(const void *one, const void *other) {
    const struct henge_record *a = *(const struct henge_record *const *)one;
    const struct henge_record *b = *(const struct henge_record *const *)other;
    int order = compare_keys(a, b);
    if (order == 0) {
        order = henge_record_version_is_newer(b->version, a->version) -
                henge_record_version_is_newer(a->version, b->version);
    }
    return order != 0 ? order : (a > b) - (a < b);
}

void batch_begin(struct batch *batch, const struct henge_record *records, size_t count,
                 bool removes, uint64_t stored_keys) {
    const size_t pointer_bytes = sizeof(const struct henge_record *);
    const struct henge_record **sorted =
        (const struct henge_record **)allocate((count + 1) * pointer_bytes);
    for (size_t i = 0; i < count; i++) {
        sorted[i] = &records[i];
    }
    qsort((void *)sorted, count, pointer_bytes, compare);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || compare_keys(sorted[i], sorted[batch->count - 1]) != 0) {
            sorted[batch->count++] = sorted[i];
        }
    }
    batch->records = sorted;
    batch->removes = removes;
    batch->is_scan_due = !removes && sizes_begin_write(&batch->sizes, stored_keys, count);
}

const struct henge_record *batch_next(const struct batch *batch) {
    return batch->next < batch->count ? batch->records[batch->next] : NULL;
}

void batch_end(struct batch *batch) {
    rocksdb_writebatch_clear(batch->entries);
    free((void *)batch->records);
    batch->records = NULL;
    batch->next = batch->count = 0;
    batch->change = (struct storage_totals){0};
}

/* --- The cache of sizes --- */
/* A write must also know whether the old record is split. Those have their sizes shifted. */
enum { SPLIT_SIZES = INLINE_BYTES_MAX + 1 - SIZE_OF_TOMBSTONE };

static int64_t size_of(const struct header *header) {
    return ((header->flags & IS_DELETED) != 0 ? SIZE_OF_TOMBSTONE : (int64_t)header->value_bytes) +
           (is_split(header) ? SPLIT_SIZES : 0);
}

/* The version is zero, which is older than any. */
static struct header header_of_size(int64_t size) {
    const bool is_inline = size <= INLINE_BYTES_MAX;
    size -= is_inline ? 0 : SPLIT_SIZES;
    return (struct header){.value_bytes = size > 0 ? (uint32_t)size : 0,
                           .flags = (size == SIZE_OF_TOMBSTONE ? IS_DELETED : 0U) |
                                    (is_inline ? IS_INLINE : 0U)};
}

static struct slice key_of(const struct henge_record *record) {
    return (struct slice){record->key, record->key_bytes};
}

/* Returns false if the scan should pause. */
static bool visit(struct sizes *sizes, const rocksdb_iterator_t *iterator) {
    const struct slice key = key_at(iterator);
    struct header header;
    if (key.size < PREFIX_BYTES || !header_decode(entry_at(iterator), &header)) {
        return true; /* a lookup reports it */
    }
    return sizes_visit(sizes, hash_of(key),
                       (struct slice){key.bytes + PREFIX_BYTES, key.size - PREFIX_BYTES},
                       size_of(&header), is_split(&header) ? 0 : header.value_bytes);
}

/* An error ends the scan too. The lookups that replace it then report the cause. */
void batch_scan_if_due(struct batch *batch, rocksdb_t *db) {
    if (!batch->is_scan_due) {
        return;
    }
    rocksdb_readoptions_t *options;
    struct prefix buffer;
    rocksdb_iterator_t *iterator =
        index_open(db, batch->sizes.cursor, UINT64_MAX, &buffer, &options);
    while (rocksdb_iter_valid(iterator) && visit(&batch->sizes, iterator)) {
        rocksdb_iter_next(iterator);
    }
    batch->sizes.is_scanned |= !rocksdb_iter_valid(iterator);
    batch->is_scan_due = false;
    rocksdb_iter_destroy(iterator);
    rocksdb_readoptions_destroy(options);
}

/* --- Adding --- */
static void put_entry(struct batch *batch, char space, const struct henge_record *record,
                      const struct header *header, size_t value_bytes) {
    const struct prefix prefix = prefix_of(space, record->hash);
    const char *const key[] = {prefix.bytes, record->key};
    const char *const entry[] = {(const char *)header, record->value};
    const size_t key_sizes[] = {PREFIX_BYTES, record->key_bytes};
    const size_t entry_sizes[] = {sizeof(*header), value_bytes};
    rocksdb_writebatch_putv(batch->entries, record->key_bytes > 0 ? 2 : 1, key, key_sizes,
                            value_bytes > 0 ? 2 : 1, entry, entry_sizes);
}

static void delete_entry(struct batch *batch, char space, const struct henge_record *record) {
    char *key = key_create(space, record);
    rocksdb_writebatch_delete(batch->entries, key, PREFIX_BYTES + record->key_bytes);
    free(key);
}

static void put_record(struct batch *batch, const struct henge_record *record, bool was_split) {
    const struct header header = header_create(record);
    put_entry(batch, INDEX, record, &header, is_split(&header) ? 0 : header.value_bytes);
    if (is_split(&header)) {
        put_entry(batch, RECORD, record, &header, header.value_bytes);
    } else if (was_split) {
        delete_entry(batch, RECORD, record);
    }
    count_record(&batch->change, record->key_bytes, &header, 1);
    sizes_note(&batch->sizes, record->hash, key_of(record), size_of(&header));
    reads_note_write(batch->reads, record->hash, header.value_bytes);
}

static void erase_record(struct batch *batch, const struct henge_record *record, bool was_split) {
    delete_entry(batch, INDEX, record);
    if (was_split) {
        delete_entry(batch, RECORD, record);
    }
    sizes_note(&batch->sizes, record->hash, key_of(record), SIZE_UNKNOWN);
}

static void add(struct batch *batch, const struct header *old) {
    const struct henge_record *record = batch->records[batch->next++];
    const bool is_ignored =
        batch->removes
            ? old == NULL || henge_record_version_is_newer(old->version, record->version)
            : old != NULL && !henge_record_version_is_newer(record->version, old->version);
    if (is_ignored) {
        return;
    }
    if (old != NULL) {
        count_record(&batch->change, record->key_bytes, old, -1);
        space_note_garbage(batch->space, record->key_bytes + old->value_bytes);
    }
    (batch->removes ? erase_record : put_record)(batch, record, old != NULL && is_split(old));
}

void batch_add(struct batch *batch, const struct header *old) {
    if (old != NULL && !batch->removes && batch_next(batch)->is_newest) {
        sizes_note_miss(&batch->sizes, size_of(old));
    }
    add(batch, old);
}

bool batch_add_blindly(struct batch *batch) {
    const struct henge_record *record = batch_next(batch);
    if (batch->next + PREFETCHED_RECORDS < batch->count) {
        sizes_prefetch(&batch->sizes, batch->records[batch->next + PREFETCHED_RECORDS]->hash);
    }
    const int64_t size = !batch->removes && record->is_newest
                             ? sizes_find(&batch->sizes, record->hash, key_of(record))
                             : SIZE_UNKNOWN;
    if (size != SIZE_UNKNOWN) {
        const struct header old = header_of_size(size);
        add(batch, &old);
    }
    return size != SIZE_UNKNOWN;
}
