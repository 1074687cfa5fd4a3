/* replication/tests/integration/kv/store_model.c - compares the durable store of
 * replication/servers/kv with a model.
 *
 * Each run is a child process, which checks what it has recovered, makes random changes, and then
 * closes the store or crashes. The map is small, so a checkpoint is usually in progress. Writes to
 * the log fail at random, and LMDB's commits can be made to fail or to hang. */
#include "replication/servers/kv/disk.h"
#include "replication/lib/replica/storage/call_handler.h"

#include <errno.h>
#include <fcntl.h>
#include <lmdb.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define CHECK(condition) ((condition) ? (void)0 : fail(#condition, __LINE__))

enum { KEYS = 2000, VALUE_BYTES = 1500, MAP_BYTES = 8 << 20, RUNS = 24, LARGE_BYTES = 16 << 20 };

struct model {
    uint64_t versions[KEYS]; /* 0: absent. A multiple of 7: a tombstone */
    uint64_t disk_id;
};

static struct store store;
static struct model current, *durable; /* the latter is shared by all runs */
static char directory[] = "/tmp/henge-kv-store.XXXXXX";
static char value[LARGE_BYTES];
static atomic_bool log_fails, log_is_read_only, commit_fails, commit_hangs;
static atomic_bool log_kills, disk_lacks_batch, commit_is_short;
static atomic_uint commits_failed;

static void fail(const char *condition, int line) {
    fprintf(stderr, "store_model.c:%d: failed in %s: %s\n", line, directory, condition);
    _exit(1);
}

/* --- Faults. The linker defines the names. NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*) */
typeof(mdb_txn_commit) __real_mdb_txn_commit, __wrap_mdb_txn_commit;
typeof(henge_ring_hash) __real_henge_ring_hash, __wrap_henge_ring_hash;
ssize_t __real_pwrite(int fd, const void *bytes, size_t size, off_t offset);
__attribute__((visibility("default"))) ssize_t __wrap_pwrite(int fd, const void *bytes, size_t size,
                                                             off_t offset);
typeof(pread) __real_pread;
__attribute__((visibility("default"))) typeof(pread) __wrap_pread;

static off_t size_of(const char *name, bool counts_holes) {
    struct stat file;
    CHECK(stat(name, &file) == 0);
    return counts_holes ? file.st_size : file.st_blocks * 512;
}

int __wrap_mdb_txn_commit(MDB_txn *transaction) {
    while (commit_hangs) {
        usleep(1000);
    }
    if (commit_fails) {
        commits_failed++;
        mdb_txn_abort(transaction);
        return ENOSPC;
    }
    if (commit_is_short) {
        const rlim_t limit = (rlim_t)size_of("kv.lmdb", true) + 4096;
        CHECK(setrlimit(RLIMIT_FSIZE, &(struct rlimit){limit, RLIM_INFINITY}) == 0);
    }
    CHECK(mdb_env_set_flags(mdb_txn_env(transaction), MDB_NOSYNC, true) == 0); /* for speed */
    return __real_mdb_txn_commit(transaction);
}

/* Four keys share each hash, and the first and the last hash are in use. Half of the keys are
 * concentrated in the first and the last bucket, as those of a hash tag would be. */
uint64_t __wrap_henge_ring_hash(const void *key, size_t size) {
    uint32_t group;
    if (size != sizeof(group)) {
        return __real_henge_ring_hash(key, size);
    }
    memcpy(&group, key, size);
    group /= 4;
    const uint64_t hash = group < 2 ? 0 : __real_henge_ring_hash(&group, size);
    const uint64_t low = hash >> (64 - STORE_SHIFT);
    return group % 4 == 0 ? low : group % 4 == 1 ? ~low : hash;
}

ssize_t __wrap_pwrite(int fd, const void *bytes, size_t size, off_t offset) {
    if (log_is_read_only && offset > 0) {
        errno = EROFS;
        return -1;
    }
    if (log_kills && offset == 0) {
        _exit(0);
    }
    return __real_pwrite(fd, bytes, log_fails && offset > 0 ? size / 2 : size, offset);
}

ssize_t __wrap_pread(int fd, void *bytes, size_t size, off_t offset) {
    const ssize_t result = __real_pread(fd, bytes, size, offset);
    if (disk_lacks_batch && (fcntl(fd, F_GETFL) & O_DIRECT) != 0) {
        memset(bytes, 0, size);
    }
    return result;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl*) */

uint64_t now_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

/* --- The model --- */
static uint32_t random_below(uint32_t limit) {
    return (uint32_t)lrand48() % limit;
}

static struct slice key_of(const uint32_t *key) {
    return (struct slice){(const char *)key, sizeof(*key)};
}

static uint64_t hash_of(uint32_t key) {
    return henge_ring_hash(&key, sizeof(key));
}

/* Valid until the next call. */
static const struct record *record_of(uint32_t key, uint64_t version, size_t size) {
    static struct buffer buffer;
    buffer_take(&buffer, buffer_size(&buffer));
    memset(value, (int)(key + version), size);
    record_append(&buffer, version, 0, key_of(&key),
                  (struct slice){version % 7 == 0 ? NULL : value, size});
    return record_in_buffer(&buffer);
}

static void check_record(uint32_t key, const struct record *record) {
    const uint64_t version = current.versions[key];
    const struct record *expected = record_of(key, version, version % VALUE_BYTES);
    CHECK(version == 0 ? record == NULL
                       : record != NULL && memcmp(record, expected, record_size(expected)) == 0);
}

struct listing {
    uint64_t after, distance;
    bool has[KEYS];
    struct store_state totals;
};

static enum visit list(void *context, uint64_t hash, const struct record *record) {
    struct listing *listing = context;
    uint32_t key;
    memcpy(&key, record->bytes, sizeof(key));
    CHECK(key < KEYS && !listing->has[key] && hash == hash_of(key));
    CHECK(hash - listing->after - 1 >= listing->distance);
    check_record(key, record);
    listing->distance = hash - listing->after - 1;
    listing->has[key] = true;
    store_count(&listing->totals, record, 1);
    return KEEP;
}

static bool is_in_range(uint32_t key, uint64_t after, uint64_t until) {
    return hash_of(key) - after - 1 <= until - after - 1;
}

static void check_range(uint64_t after, uint64_t until) {
    struct listing listing = {.after = after};
    store_scan(&store, after, until, list, &listing);
    for (uint32_t key = 0; key < KEYS; key++) {
        CHECK(listing.has[key] == (current.versions[key] != 0 && is_in_range(key, after, until)));
        check_record(key, store_find(&store, hash_of(key), key_of(&key)));
    }
    CHECK(after != until ||
          (listing.totals.keys == store.state.keys && listing.totals.bytes == store.state.bytes));
    CHECK(store.state.identity.disk_id == current.disk_id &&
          store.state.identity.words[1] == current.disk_id);
}

/* --- Runs --- */
static bool save(uint64_t number) {
    return store_save(&store, &(struct store_identity){.disk_id = number, .words = {0, number}});
}

static bool change(void) {
    const uint32_t key = random_below(KEYS);
    const uint64_t version = 1 + current.versions[key] * 9 / 10 + random_below(10000);
    const uint32_t choice = random_below(1000);
    bool is_ok;
    if (choice == 0) {
        is_ok = save(version);
        current.disk_id = is_ok ? version : current.disk_id;
    } else if (choice < 200) {
        is_ok = store_remove(&store, hash_of(key), key_of(&key));
        current.versions[key] = is_ok ? 0 : current.versions[key];
    } else {
        const bool is_newest = version > current.versions[key] && choice % 4 != 0;
        totals_begin_write(&store, 1);
        is_ok = (is_newest ? totals_put_newest : store_put)(
            &store, hash_of(key), record_of(key, version, version % VALUE_BYTES));
        current.versions[key] =
            is_ok && version > current.versions[key] ? version : current.versions[key];
    }
    return is_ok;
}

static void change_and_commit(bool may_fail) {
    const uint64_t rollbacks = store.rollbacks;
    for (uint32_t i = random_below(400); i > 0; i--) {
        const uint64_t batch = store.open_batch;
        CHECK(change() || store.rollbacks > 0 || commits_failed > 0);
        if (store.open_batch != batch) { /* a full log has synced the earlier changes */
            store_commit(&store, true);
            *durable = current;
        }
    }
    log_fails = may_fail && random_below(16) == 0;
    store_commit(&store, true);
    CHECK(log_fails || store.rollbacks == rollbacks);
    log_fails = false;
    if (store.rollbacks == rollbacks) {
        *durable = current;
    }
    current = *durable;
    store_poll(&store);
}

static void open_store(size_t map_bytes) {
    store.sizes.bytes_max = 1 << 20;
    disk_open(&store, directory, map_bytes);
    current = *durable;
    check_range(0, 0);
}

static void run_randomly(void) {
    const bool may_fail = random_below(3) == 0;
    open_store(MAP_BYTES);
    for (uint32_t i = random_below(24); i > 0; i--) {
        change_and_commit(may_fail);
        check_range(hash_of(random_below(KEYS)) - random_below(2), hash_of(random_below(KEYS)));
    }
    check_range(0, 0);
    if (random_below(4) == 0) {
        disk_close(&store);
    } else {
        change(); /* and lose it */
    }
}

/* A failed checkpoint rejects writes, loses none, and is retried. */
static void run_with_failing_commits(void) {
    open_store(MAP_BYTES);
    commit_fails = true;
    for (int i = 0; commits_failed == 0 || change(); i++) {
        CHECK(i < 100000);
        change_and_commit(false);
    }
    check_range(0, 0);
    CHECK(!disk_has_io_error(store.disk));
    commit_fails = false;
    while (!store_put(&store, hash_of(0), record_of(0, UINT32_MAX, UINT32_MAX % VALUE_BYTES))) {
        usleep(10000);
        store_poll(&store);
    }
    current.versions[0] = UINT32_MAX;
    change_and_commit(false);
}

/* The operator must not be told to free space. */
static void run_with_read_only_log(void) {
    open_store(MAP_BYTES);
    log_is_read_only = true;
    CHECK(save(current.disk_id + 1));
    store_commit(&store, true);
    CHECK(store.rollbacks == 1 && disk_has_io_error(store.disk));
    check_range(0, 0);
}

/* --- Calls of henge --- */
static struct storage storage;
static struct henge_storage engine;
static bool is_call_done;
static enum henge_status call_status;

static void on_done(void *opaque, enum henge_status status) {
    (void)opaque;
    is_call_done = true;
    call_status = status;
}

static struct henge_storage_call *begin_call(void) {
    static const struct call_handler handler = {.done = on_done}, *call = &handler;
    is_call_done = false;
    return (void *)&call;
}

static enum henge_status await_call(void) {
    for (int i = 0; !is_call_done; i++) {
        CHECK(i < 300000 && (storage_is_due(&storage) || usleep(1000) == 0));
        store_poll(&store);
        storage_poll(&storage);
    }
    return call_status;
}

/* The log refers to large records in the memtable, even if they are replaced before the sync. */
enum { MIB = 1 << 20 };
static const struct {
    uint32_t key, bytes;
    bool stays;
} merged[] = {{0, 10, true},   {1, MIB, false}, {2, MIB, false}, {1, MIB, true},
              {3, MIB, false}, {2, 20, true},   {4, 30, false},  {4, MIB + 1, true}};
enum { MERGED = sizeof(merged) / sizeof(*merged), REMOVED = 4 }; /* the latter is an index */

static void merge_large_records(uint64_t version) {
    struct henge_record records[MERGED];
    for (size_t i = 0; i < MIB + MERGED + version; i++) {
        value[i] = (char)(i % 251);
    }
    for (size_t i = 0; i < MERGED; i++) {
        records[i] = (struct henge_record){.hash = hash_of(merged[i].key),
                                           .version = {version, i},
                                           .key = &merged[i].key,
                                           .key_bytes = sizeof(uint32_t),
                                           .value = value + version + i,
                                           .value_bytes = merged[i].bytes};
    }
    engine.merge(engine.context, begin_call(), records, MERGED);
    CHECK(!is_call_done && await_call() == HENGE_OK); /* the event loop has not copied them */
    engine.remove(engine.context, begin_call(), &records[REMOVED], 1);
    CHECK(await_call() == HENGE_OK);
}

static void check_large_records(uint64_t version) {
    for (size_t i = 0; i < MERGED; i++) {
        const struct record *record =
            store_find(&store, hash_of(merged[i].key), key_of(&merged[i].key));
        const struct slice found = record_value(record);
        CHECK((record == NULL) == (i == REMOVED));
        CHECK(!merged[i].stays || found.size == merged[i].bytes);
        for (size_t at = 0; merged[i].stays && at < found.size; at++) {
            CHECK(found.bytes[at] == (char)((version + i + at) % 251));
        }
    }
}

static void run_with_large_records(void) {
    disk_open(&store, directory, (size_t)1 << 30);
    engine = storage_open(&storage, &store);
    merge_large_records(1);
    check_large_records(1);
    engine.sync(engine.context, begin_call());
    CHECK(await_call() == HENGE_OK);
    merge_large_records(2);
    check_large_records(2);
    log_fails = true;
    engine.sync(engine.context, begin_call());
    CHECK(await_call() == HENGE_FULL);
    check_large_records(1);
}

static void run_after_large_records(void) {
    disk_open(&store, directory, (size_t)1 << 30);
    check_large_records(1);
}

/* Writes continue during a checkpoint until the log is full, and then wait for it. */
static void run_with_hanging_commits(void) {
    const uint32_t key = KEYS;
    uint64_t version = 1;
    open_store((size_t)1 << 30);
    commit_hangs = true;
    for (; !store_must_wait(&store, LARGE_BYTES + 64); version += 7) {
        CHECK(store_put(&store, hash_of(key), record_of(key, version, LARGE_BYTES)));
        store_commit(&store, true);
    }
    CHECK(version / 7 > 8);
    commit_hangs = false;
    CHECK(store_put(&store, hash_of(key), record_of(key, version, LARGE_BYTES)));
    CHECK(store_find(&store, hash_of(key), key_of(&key))->time == version);
    CHECK(store_remove(&store, hash_of(key), key_of(&key)));
    change_and_commit(false);
}

/* The event loop must go on, whatever the kind of the write. */
static void run_with_save_into_full_log(void) {
    const struct henge_storage_state state = {.disk_id = 7};
    disk_open(&store, directory, MAP_BYTES);
    engine = storage_open(&storage, &store);
    commit_hangs = true;
    for (uint64_t version = 1; !store_must_wait(&store, 0); version += 7) {
        CHECK(version < 1000);
        CHECK(store_put(&store, hash_of(0), record_of(0, version, MAP_BYTES / 8)));
        store_commit(&store, true);
    }
    engine.save(engine.context, begin_call(), &state);
    CHECK(!is_call_done);
    commit_hangs = false;
    CHECK(await_call() == HENGE_OK && store.state.identity.disk_id == state.disk_id);
}

static bool is_tombstone(void *context, uint64_t hash, const struct record *record) {
    (void)context;
    (void)hash;
    return record->value_size == NO_VALUE;
}

static void run_deletion(void) {
    const uint64_t after = hash_of(100), until = hash_of(200);
    open_store((size_t)1 << 30);
    store_delete(&store, after, until, NULL, NULL);
    store_delete(&store, 0, 0, is_tombstone, NULL);
    for (uint32_t key = 0; key < KEYS; key++) {
        const bool is_deleted = is_in_range(key, after, until) || current.versions[key] % 7 == 0;
        current.versions[key] = is_deleted ? 0 : current.versions[key];
    }
    check_range(0, 0);
}

static void run_until_batch_is_written(void) {
    open_store(MAP_BYTES);
    log_kills = true;
    CHECK(save(current.disk_id + 1));
    store_commit(&store, true);
    CHECK(false);
}

/* As after a failed sync, that batch is only in the page cache, so it must not be recovered. */
static void run_with_cached_batch(void) {
    disk_lacks_batch = true;
    durable->disk_id += open("kv.log", O_RDONLY | O_DIRECT) < 0; /* kv then has only the cache */
    open_store(MAP_BYTES);
    CHECK(store_save(&store, &store.state.identity)); /* overwrites it */
    change_and_commit(false);
}

/* --- Space. These runs start without files, and use no model. --- */
static uint64_t free_bytes(void) {
    struct henge_space space = {0};
    store_commit(&store, true);
    store_poll(&store);
    disk_measure(&store, &space);
    CHECK(space.capacity_bytes == MAP_BYTES);
    return space.free_bytes;
}

static void put_sized(uint32_t key, uint64_t version, size_t size) {
    CHECK(store_put(&store, hash_of(key), record_of(key, version, size)));
}

/* At henge's reserve, rewrites and deletions work, and the deletions free space by themselves. */
static void fill_and_delete(size_t size) {
    enum { RESERVE = MAP_BYTES / 20 };
    uint32_t count = 0;
    disk_open(&store, directory, MAP_BYTES);
    while (count * size % 32768 >= size || free_bytes() >= RESERVE) {
        put_sized(count++, 1, size);
    }
    CHECK(store.state.bytes > MAP_BYTES / 3 && size_of("kv.log", false) < MAP_BYTES / 2);
    for (uint32_t key = 0; key < count; key++) {
        put_sized(key, 2, size);
    }
    for (uint32_t key = 0; key < count; key += 2) {
        put_sized(key, 7, 0);
    }
    for (int i = 0; free_bytes() < 2 * (uint64_t)RESERVE; i++) {
        CHECK(i < 60000 && usleep(1000) == 0);
    }
    CHECK(store.rollbacks == 0);
}

static void run_full_of_small_values(void) {
    fill_and_delete(200);
}

static void run_full_of_large_values(void) {
    fill_and_delete(20000);
}

/* LMDB returns EIO for the short write with which a disk becomes full. */
static void run_with_short_write(void) {
    CHECK(signal(SIGXFSZ, SIG_IGN) != SIG_ERR);
    disk_open(&store, directory, MAP_BYTES);
    put_sized(0, 1, 100000);
    CHECK(store_save(&store, &store.state.identity));
    commit_is_short = true;
    disk_close(&store);
    CHECK(!store_put(&store, hash_of(1), record_of(1, 1, 1)) && !disk_has_io_error(store.disk));
}

static void run(void (*body)(void), long seed) {
    int status;
    const pid_t child = fork();
    if (child == 0) {
        srand48(seed);
        body();
        _exit(0);
    }
    CHECK(child > 0 && waitpid(child, &status, 0) == child && status == 0);
}

int main(int argc, char **argv) {
    const long first = argc > 1 ? RUNS * strtol(argv[1], NULL, 10) : 0; /* a seed */
    durable =
        mmap(NULL, sizeof(*durable), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(durable != MAP_FAILED && mkdtemp(directory) != NULL && chdir(directory) == 0);
    for (long seed = first; seed < first + RUNS; seed++) {
        run(seed == first + RUNS / 2 ? run_with_failing_commits : run_randomly, seed);
    }
    run(run_with_read_only_log, first);
    run(run_until_batch_is_written, first);
    run(run_with_cached_batch, first);
    run(run_with_hanging_commits, first);
    void (*const last[])(void) = {run_deletion, run_full_of_small_values, run_full_of_large_values,
                                  run_with_short_write, run_with_save_into_full_log};
    for (size_t i = 0; i < sizeof(last) / sizeof(last[0]); i++) {
        run(last[i], first);
        CHECK(unlink("kv.lmdb") == 0 && unlink("kv.log") == 0);
    }
    run(run_with_large_records, first);
    run(run_after_large_records, first);
    CHECK(unlink("kv.lmdb") == 0 && unlink("kv.log") == 0);
    CHECK(rmdir(directory) == 0);
    return 0;
}
