/* The storage of replication/servers/rocks must do no I/O and copy no large value on the thread
 * that calls it. The kernel counts that thread's reads and writes. */
#include "replication/servers/frontend/support/sizes.h"
#include "replication/servers/rocks/storage.h"
#include "replication/lib/replica/storage/call_handler.h"

#include <fcntl.h>
#include <malloc.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#define CHECK(condition) ((condition) ? (void)0 : fail(#condition, __LINE__))

enum { KEYS = 3000, SMALL_BYTES = 100, LARGE_BYTES = 2 << 20 };
enum { ROUNDS = 200, CHANGES = 100 };
enum { FILES_MAX = 80 }; /* so few that RocksDB opens only two tables at its start */
enum { MEDIUM_BYTES = 100000, MEDIUM_KEYS = 100 }; /* together, more than a memtable */

static const struct sizing sizing = {.shards = 1, .cache_mb = 8, .memtable_mb = 8, .sizes_mb = 1};
static char directory[] = "/tmp/henge-rocks-XXXXXX", value[LARGE_BYTES];
static struct henge_storage storage;
static pthread_t worker;
static sem_t done;
static atomic_bool readers_hang;
static atomic_uint on_worker, found; /* the calls that have completed there, and the yields */
static _Atomic uint64_t found_version;
static uint32_t keys[KEYS];

static void fail(const char *condition, int line) {
    printf("line %d: %s; the files are in %s\n", line, condition, directory);
    (void)fflush(stdout);
    _exit(1);
}

static bool on_yield(void *call, const struct henge_record *record) {
    (void)call;
    while (readers_hang && !pthread_equal(pthread_self(), worker)) {
        usleep(1000);
    }
    CHECK(memcmp(record->value, value, record->value_bytes) == 0);
    found_version = record->version.low;
    found++;
    return true;
}

static void on_done(void *call, enum henge_status status) {
    (void)call;
    CHECK(status == HENGE_OK);
    on_worker += pthread_equal(pthread_self(), worker) != 0;
    sem_post(&done);
}

static const struct call_handler handler = {.yield = on_yield, .done = on_done};
static const struct call_handler *call = &handler;

/* Excludes the reads of this function. */
static uint64_t count_io(void) {
    static uint64_t own;
    char text[512] = "";
    const int fd = open("/proc/thread-self/io", O_RDONLY);
    CHECK(fd >= 0 && read(fd, text, sizeof(text) - 1) > 0 && close(fd) == 0);
    const char *reads = strstr(text, "syscr:"), *writes = strstr(text, "syscw:");
    CHECK(reads != NULL && writes != NULL);
    return strtoull(strchr(reads, ' '), NULL, 10) + strtoull(strchr(writes, ' '), NULL, 10) - own++;
}

static struct henge_record record_of(uint32_t key, uint64_t version, size_t bytes) {
    return (struct henge_record){.hash = key * (UINT64_MAX / KEYS),
                                 .version = {.low = version},
                                 .key = &keys[key],
                                 .key_bytes = sizeof(key),
                                 .value = value,
                                 .value_bytes = bytes};
}

/* Returns whether the call has completed on this thread. */
static bool await(unsigned earlier) {
    CHECK(sem_wait(&done) == 0);
    return on_worker != earlier;
}

static bool merge(uint32_t first, uint32_t count, uint64_t version, size_t bytes) {
    static struct henge_record records[KEYS];
    const unsigned earlier = on_worker;
    for (uint32_t i = 0; i < count; i++) {
        records[i] = record_of(first + i, version, bytes);
    }
    storage.merge(storage.context, (void *)&call, records, count);
    return await(earlier);
}

static bool get(uint32_t key, uint64_t version) {
    const struct henge_record record = record_of(key, 0, 0);
    const unsigned earlier = on_worker;
    found_version = 0;
    storage.get(storage.context, (void *)&call, &record);
    const bool was_on_worker = await(earlier);
    CHECK(found_version == version);
    return was_on_worker;
}

static void sync_all(void) {
    storage.sync(storage.context, (void *)&call);
    await(0);
}

/* Moves the records to a table, and empties the caches. */
static void reopen(void) {
    storage_close(storage.context);
    CHECK(storage_open(directory, sizing, &storage));
    sync_all();
}

static void check_cold_reads(void) {
    const uint64_t io = count_io();
    for (uint32_t key = KEYS / 6; key < KEYS; key += KEYS / 3) {
        CHECK(!get(key, 1) && get(key, 1));
    }
    CHECK(count_io() == io);
}

/* An older version must lose, even if the worker cannot see the newer one. */
static void check_cold_writes(void) {
    const uint64_t io = count_io();
    for (uint32_t key = 0; key < KEYS; key += KEYS / 3) {
        CHECK(!merge(key, KEYS / 30, 0, SMALL_BYTES));
        get(key, 1);
        CHECK(merge(key, 1, 2, SMALL_BYTES) && get(key, 2));
    }
    CHECK(count_io() == io && storage_totals(storage.context).keys == KEYS);
}

/* However many reads wait for the disk, the worker goes on. */
static void check_hanging_readers(void) {
    static struct henge_record records[KEYS];
    readers_hang = true;
    found = 0;
    for (uint32_t key = 0; key < KEYS; key++) {
        records[key] = record_of(key, 0, 0);
        storage.get(storage.context, (void *)&call, &records[key]);
    }
    CHECK(found < KEYS / 2);
    readers_hang = false;
    for (uint32_t key = 0; key < KEYS; key++) {
        await(0);
    }
    CHECK(found == KEYS);
}

/* The WAL's buffer overflows, and then the memtable fills up. */
static void check_large_writes(void) {
    const uint64_t io = count_io();
    for (uint32_t key = 0; key < MEDIUM_KEYS; key++) {
        merge(key, 1, 3, MEDIUM_BYTES);
        if (key > MEDIUM_KEYS / 4) {
            sync_all();
        }
    }
    CHECK(!merge(0, 1, 4, LARGE_BYTES) && !get(0, 4));
    sync_all();
    CHECK(merge(0, 1, 5, SMALL_BYTES) && get(0, 5));
    CHECK(count_io() == io);
}

/* --- Writes without a lookup --- */
static struct henge_record model[KEYS]; /* a version of 0: the key is absent */

static void check_totals(void) {
    struct storage_totals expected = {0};
    for (uint32_t key = 0; key < KEYS; key++) {
        if (model[key].version.low != 0) {
            expected.keys += !model[key].is_deleted;
            expected.bytes += sizeof(key) + model[key].value_bytes;
        }
    }
    const struct storage_totals totals = storage_totals(storage.context);
    CHECK(totals.keys == expected.keys && totals.bytes == expected.bytes);
}

/* Keys repeat within the call. Some records are outdated, and some too large for the cache. */
static void change_randomly(uint64_t *clock, bool removes) {
    struct henge_record records[CHANGES];
    const uint32_t first = (uint32_t)lrand48() % (KEYS - 2 * CHANGES);
    for (struct henge_record *record = records; record < records + CHANGES; record++) {
        const uint32_t key = first + (uint32_t)lrand48() % (2 * CHANGES);
        const size_t bytes =
            (size_t)(lrand48() % 8 == 0 ? SIZES_VALUE_MAX - 1 : 0) + (size_t)lrand48() % 4;
        *record = record_of(key, ++*clock - (uint64_t)lrand48() % 2 * CHANGES, bytes);
        record->is_deleted = bytes == 1;
        record->value_bytes *= !record->is_deleted;
        const uint64_t stored = model[key].version.low;
        if (removes && record->version.low >= stored) {
            model[key].version.low = 0;
        } else if (!removes && record->version.low > stored) {
            record->is_newest = lrand48() % 8 != 0;
            model[key] = *record;
        }
    }
    (removes ? storage.remove : storage.merge)(storage.context, (void *)&call, records, CHANGES);
    await(0);
    check_totals();
}

static bool merge_newest(uint32_t key, uint64_t version) {
    const unsigned earlier = on_worker;
    model[key] = record_of(key, version, SMALL_BYTES);
    model[key].is_newest = true;
    storage.merge(storage.context, (void *)&call, &model[key], 1);
    return await(earlier);
}

/* The first writes pay for a scan, after which the others need no block of the index. */
static void check_blind_writes(void) {
    uint64_t clock = KEYS;
    uint32_t handed_over = 0;
    merge(0, KEYS, clock, SMALL_BYTES);
    sync_all();
    reopen();
    for (uint32_t key = 0; key < KEYS; key++) {
        handed_over += !merge_newest(key, clock + 1) && key >= KEYS / 4;
        if (key % 500 == 0) {
            sync_all(); /* which renews the WAL's buffer */
        }
    }
    CHECK(handed_over < KEYS / 200);
    check_totals();
    for (uint32_t round = 1; round <= ROUNDS; round++) {
        change_randomly(&clock, round % 5 == 0);
        if (round % (ROUNDS / 2) == 0) {
            sync_all();
            reopen();
        }
    }
    for (uint32_t key = 0; key < KEYS; key++) {
        get(key, model[key].version.low);
    }
}

/* How many records of this size the scan may visit after writes have missed the cache. */
static uint32_t count_scanned(size_t bytes) {
    struct sizes sizes = {.bytes_max = 1 << 20};
    uint32_t key = 0;
    CHECK(!sizes_begin_write(&sizes, KEYS, CHANGES)); /* only creates the cache */
    sizes_note_miss(&sizes, 0);
    CHECK(sizes_begin_write(&sizes, KEYS, CHANGES));
    while (sizes_visit(&sizes, key, (struct slice){(char *)&key, sizeof(key)}, 0, bytes)) {
        key++;
    }
    sizes_clear(&sizes);
    return key;
}

int main(void) {
    char command[64];
    worker = pthread_self();
    (void)mallopt(M_ARENA_MAX, 1); /* for other arenas, glibc reads files in /proc */
    CHECK(setrlimit(RLIMIT_NOFILE, &(struct rlimit){FILES_MAX, FILES_MAX}) == 0);
    for (uint32_t key = 0; key < KEYS; key++) {
        keys[key] = key;
    }
    for (size_t i = 0; i < LARGE_BYTES; i++) {
        value[i] = (char)(i % 251);
    }
    CHECK(sem_init(&done, 0, 0) == 0 && mkdtemp(directory) != NULL);
    CHECK(storage_open(directory, sizing, &storage));
    for (uint32_t key = 0; key < KEYS; key += KEYS / 3) {
        CHECK(!merge(key, KEYS / 3, 1, SMALL_BYTES));
        /* Without a state, the search for it would open every table. */
        storage.save(storage.context, (void *)&call, &storage.state);
        await(0);
        sync_all();
        reopen();
    }
    check_cold_reads();
    reopen();
    check_hanging_readers();
    reopen();
    check_cold_writes();
    check_large_writes();
    check_blind_writes();
    CHECK(count_scanned(INLINE_BYTES_MAX) < count_scanned(0) / 4);
    storage_close(storage.context);
    snprintf(command, sizeof(command), "rm -r %s", directory);
    return system(command) != 0; /* NOLINT(cert-env33-c) */
}
