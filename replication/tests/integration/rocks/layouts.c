/* The storage of replication/servers/rocks opens what earlier releases have written, and its reads
 * stay exact while records change between the inline and the split layout. */
#include "replication/servers/rocks/storage.h"
#include "replication/lib/replica/storage/call_handler.h"

#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define CHECK(condition) ((condition) ? (void)0 : fail(#condition, __LINE__))

enum { KEYS = 240, GROUP_KEYS = 8, VERSIONS = 200, VALUE_BYTES_MAX = 9000 };

static char directory[] = "/tmp/henge-rocks-XXXXXX", values[VALUE_BYTES_MAX + VERSIONS + 1];
static struct henge_storage storage;
static uint8_t keys[KEYS];
static _Atomic uint64_t versions[KEYS]; /* the newest that was merged */

static void fail(const char *condition, int line) {
    printf("line %d: %s; the files are in %s\n", line, condition, directory);
    (void)fflush(stdout);
    _exit(1);
}

/* Each key goes through all of these sizes, of which the last stands for a tombstone. */
static struct henge_record record_of(size_t key, uint64_t version) {
    static const size_t sizes[] = {
        INLINE_BYTES_MAX, INLINE_BYTES_MAX + 1, 0, VALUE_BYTES_MAX, 7, 1};
    const size_t bytes = sizes[(key + version * (1 + key % 5)) % (sizeof(sizes) / sizeof(*sizes))];
    return (struct henge_record){.hash = key / GROUP_KEYS * (UINT64_MAX / KEYS),
                                 .version = {.low = version},
                                 .key = &keys[key],
                                 .key_bytes = 1,
                                 .value = values + version,
                                 .value_bytes = bytes != 1 ? bytes : 0,
                                 .is_deleted = bytes == 1,
                                 .is_newest = version % 4 != 0};
}

/* --- Calls --- */
struct call {
    const struct call_handler *handler;
    sem_t done;
    uint64_t oldest[KEYS]; /* that a read may return */
    size_t yields;
};

static bool on_yield(void *opaque, const struct henge_record *found) {
    struct call *call = opaque;
    const uint8_t key = *(const uint8_t *)found->key;
    const struct henge_record expected = record_of(key, found->version.low);
    CHECK(found->version.low >= call->oldest[key] && found->is_deleted == expected.is_deleted);
    CHECK(found->value_bytes == expected.value_bytes &&
          memcmp(found->value, expected.value, found->value_bytes) == 0);
    call->yields++;
    return true;
}

static void on_done(void *call, enum henge_status status) {
    CHECK(status == HENGE_OK);
    sem_post(&((struct call *)call)->done);
}

static struct henge_storage_call *begin(struct call *call) {
    static const struct call_handler handler = {.yield = on_yield, .done = on_done};
    *call = (struct call){.handler = &handler};
    CHECK(sem_init(&call->done, 0, 0) == 0);
    for (size_t key = 0; key < KEYS; key++) {
        call->oldest[key] = versions[key];
    }
    return (void *)call;
}

/* Returns the number of records that it has yielded. */
static size_t await(struct call *call) {
    CHECK(sem_wait(&call->done) == 0 && sem_destroy(&call->done) == 0);
    return call->yields;
}

static void read_all(size_t records_per_key) {
    struct call call;
    for (size_t key = 0; key < KEYS; key++) {
        const struct henge_record record = record_of(key, 0);
        const struct henge_group_range range = {.hash = record.hash,
                                                .from = "",
                                                .until = "",
                                                .is_reverse = key % 2 == 0,
                                                .needs_values = true};
        storage.get(storage.context, begin(&call), &record);
        CHECK(await(&call) == records_per_key);
        storage.scan_group(storage.context, begin(&call), &range);
        CHECK(await(&call) == records_per_key * GROUP_KEYS);
    }
}

static struct storage_totals expected_totals(void) {
    struct storage_totals totals = {0};
    for (size_t key = 0; key < KEYS; key++) {
        const struct henge_record record = record_of(key, versions[key]);
        totals.keys += !record.is_deleted;
        totals.bytes += record.key_bytes + record.value_bytes;
    }
    return totals;
}

static void check_totals(struct storage_totals expected) {
    const struct storage_totals totals = storage_totals(storage.context);
    CHECK(totals.keys == expected.keys && totals.bytes == expected.bytes);
}

/* Leaves a third of the keys alone, until the last version. */
static void write_version(uint64_t version) {
    struct henge_record records[KEYS];
    struct call call;
    const size_t first = version < VERSIONS ? KEYS / 3 : 0;
    for (size_t key = first; key < KEYS; key++) {
        records[key] = record_of(key, version);
    }
    storage.merge(storage.context, begin(&call), records + first, KEYS - first);
    await(&call);
    for (size_t key = first; key < KEYS; key++) {
        versions[key] = version;
    }
    check_totals(expected_totals());
}

/* --- The database --- */
/* Spells out the format of 0.3.0, in which every record is split. */
static void write_released_format(void) {
    struct database database;
    char *error = NULL;
    CHECK(database_open(&database, directory, DEFAULT_SIZING));
    rocksdb_writeoptions_t *options = rocksdb_writeoptions_create();
    for (size_t key = 0; key < KEYS; key++) {
        versions[key] = 1;
        const struct henge_record record = record_of(key, 1);
        struct {
            uint64_t high, low;
            uint32_t value_bytes, is_deleted;
            char value[VALUE_BYTES_MAX];
        } entry = {0, 1, (uint32_t)record.value_bytes, record.is_deleted, ""};
        memcpy(entry.value, record.value, record.value_bytes);
        char *name = key_create('i', &record);
        rocksdb_put(database.db, options, name, 10, (const char *)&entry, 24, &error);
        name[0] = 'r';
        rocksdb_put(database.db, options, name, 10, (const char *)&entry, 24 + record.value_bytes,
                    &error);
        free(name);
    }
    const uint64_t totals[] = {expected_totals().keys, expected_totals().bytes};
    rocksdb_put(database.db, options, "t", 1, (const char *)totals, sizeof(totals), &error);
    CHECK(error == NULL && database_sync(&database) == HENGE_OK);
    rocksdb_writeoptions_destroy(options);
    database_close(&database);
}

/* Earlier releases open a database only if "t" has 16 bytes. */
static void check_that_no_record_remains(void) {
    struct database database;
    size_t size;
    CHECK(database_open(&database, directory, DEFAULT_SIZING));
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    rocksdb_iterator_t *iterator = rocksdb_create_iterator(database.db, options);
    rocksdb_iter_seek_to_first(iterator);
    CHECK(rocksdb_iter_valid(iterator) && rocksdb_iter_key(iterator, &size)[0] == 'j');
    rocksdb_iter_seek(iterator, "r", 1);
    CHECK(rocksdb_iter_valid(iterator) && rocksdb_iter_key(iterator, &size)[0] == 't');
    CHECK(rocksdb_iter_value(iterator, &size) != NULL && size != 16);
    rocksdb_iter_destroy(iterator);
    rocksdb_readoptions_destroy(options);
    database_close(&database);
}

static void sync_and_close(void) {
    struct call call;
    storage.sync(storage.context, begin(&call));
    await(&call);
    storage_close(storage.context);
}

static void *write_versions(void *context) {
    for (uint64_t version = 2; version < VERSIONS; version++) {
        write_version(version);
    }
    return context;
}

static void remove_all(void) {
    struct henge_record records[KEYS];
    struct call call;
    for (size_t key = 0; key < KEYS; key++) {
        records[key] = record_of(key, versions[key]);
    }
    storage.remove(storage.context, begin(&call), records, KEYS);
    await(&call);
}

int main(void) {
    char command[64];
    pthread_t writer;
    for (size_t key = 0; key < KEYS; key++) {
        keys[key] = (uint8_t)key;
    }
    for (size_t i = 0; i < sizeof(values); i++) {
        values[i] = (char)(i % 251);
    }
    CHECK(mkdtemp(directory) != NULL);
    write_released_format();
    CHECK(storage_open(directory, DEFAULT_SIZING, &storage));
    check_totals(expected_totals());
    read_all(1);
    CHECK(pthread_create(&writer, NULL, write_versions, NULL) == 0);
    while (versions[KEYS - 1] < VERSIONS - 1) {
        read_all(1);
    }
    CHECK(pthread_join(writer, NULL) == 0);
    sync_and_close();
    CHECK(storage_open(directory, DEFAULT_SIZING, &storage));
    read_all(1);
    write_version(VERSIONS);
    read_all(1);
    remove_all();
    read_all(0);
    check_totals((struct storage_totals){0});
    sync_and_close();
    check_that_no_record_remains();
    snprintf(command, sizeof(command), "rm -r %s", directory);
    return system(command) != 0; /* NOLINT(cert-env33-c) */
}
