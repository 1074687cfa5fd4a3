/* batch.c - see batch.h. */
#include "servers/rocks/batch.h"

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
                 bool removes) {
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
    batch->is_scan_due = !removes && sizes_begin_write(&batch->sizes, batch->totals.keys, count);
}

const struct henge_record *batch_next(const struct batch *batch) {
    return batch->next < batch->count ? batch->records[batch->next] : NULL;
}

void batch_end(struct batch *batch) {
    rocksdb_writebatch_clear(batch->entries);
    free((void *)batch->records);
    batch->records = NULL;
    batch->next = batch->count = 0;
}

/* --- The cache of sizes --- */
static int64_t size_of(const struct header *header) {
    return header->is_deleted ? SIZE_OF_TOMBSTONE : (int64_t)header->value_bytes;
}

static struct slice key_of(const struct henge_record *record) {
    return (struct slice){record->key, record->key_bytes};
}

/* Returns false if the scan should pause. */
static bool visit(struct sizes *sizes, const rocksdb_iterator_t *iterator) {
    struct slice key, entry;
    struct header header;
    key.bytes = rocksdb_iter_key(iterator, &key.size);
    entry.bytes = rocksdb_iter_value(iterator, &entry.size);
    if (key.size < PREFIX_BYTES || entry.size != sizeof(header)) {
        return true; /* a lookup reports it */
    }
    memcpy(&header, entry.bytes, sizeof(header));
    return sizes_visit(sizes, hash_of(key),
                       (struct slice){key.bytes + PREFIX_BYTES, key.size - PREFIX_BYTES},
                       size_of(&header));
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
static void put_record(struct batch *batch, const struct henge_record *record) {
    const struct header header = {.version = record->version,
                                  .value_bytes =
                                      record->is_deleted ? 0 : (uint32_t)record->value_bytes,
                                  .is_deleted = record->is_deleted};
    char *key = key_create(INDEX, record);
    const char *const parts[] = {(const char *)&header, record->value}, *const key_part = key;
    const size_t sizes[] = {sizeof(header), header.value_bytes};
    const size_t key_bytes = PREFIX_BYTES + record->key_bytes;
    rocksdb_writebatch_put(batch->entries, key, key_bytes, parts[0], sizes[0]);
    key[0] = RECORD;
    rocksdb_writebatch_putv(batch->entries, 1, &key_part, &key_bytes, sizes[1] > 0 ? 2 : 1, parts,
                            sizes);
    free(key);
    count_record(&batch->totals, record->key_bytes, &header, 1);
    sizes_note(&batch->sizes, record->hash, key_of(record), size_of(&header));
    reads_note_write(batch->reads, record->hash, header.value_bytes);
}

static void erase_record(struct batch *batch, const struct henge_record *record) {
    char *key = key_create(INDEX, record);
    rocksdb_writebatch_delete(batch->entries, key, PREFIX_BYTES + record->key_bytes);
    key[0] = RECORD;
    rocksdb_writebatch_delete(batch->entries, key, PREFIX_BYTES + record->key_bytes);
    free(key);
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
        count_record(&batch->totals, record->key_bytes, old, -1);
        space_note_garbage(batch->space, record->key_bytes + old->value_bytes);
    }
    (batch->removes ? erase_record : put_record)(batch, record);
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
    if (size != SIZE_UNKNOWN) { /* the version is zero, which is older than any */
        add(batch, &(struct header){.value_bytes = size > 0 ? (uint32_t)size : 0,
                                    .is_deleted = size == SIZE_OF_TOMBSTONE});
    }
    return size != SIZE_UNKNOWN;
}
