/* Damages the files of replication/servers/rocks's storage, and plays henge's part: it discards
 * each reported range and repeats the call. `rocks_damage FIRST COUNT` runs other seeds. */
#include "replication/servers/rocks/storage.h"
#include "replication/lib/replica/storage/call_handler.h"
#include "replication/tests/integration/rocks/bad_sectors.h"

#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define CHECK(condition) ((condition) ? (void)0 : fail(#condition, __LINE__))

enum { KEYS = 1500, BATCH = 50, ATTEMPTS = 3000, SEEDS = 8 };
enum { INLINE_BYTES = 100, SPLIT_BYTES = INLINE_BYTES_MAX + 1 };

static char directory[PATH_MAX];
static struct henge_storage storage;
static uint64_t versions[KEYS]; /* the newest that was merged */
static bool was_reported[KEYS], is_visible[KEYS];
static enum henge_status expected_status;
static enum layout { ALL_INLINE, MIXED, ALL_SPLIT, RANDOM_LAYOUTS, HALF_SPLIT } layout;
static unsigned seed, random_state, reports;

static void fail(const char *condition, int line) {
    printf("seed %u, line %d: %s; the files are in %s\n", seed, line, condition, directory);
    (void)fflush(stdout);
    _exit(1);
}

static unsigned random_below(size_t limit) {
    return (unsigned)((size_t)rand_r(&random_state) % limit);
}

static uint64_t hash_at(size_t number) {
    return UINT64_MAX / KEYS * number + 12345;
}

/* In a mixed storage, keys change their layout between versions. */
static size_t value_bytes_of(uint32_t number, uint64_t version) {
    const bool is_large = layout == ALL_SPLIT || (layout == MIXED && (number + version) % 3 == 0) ||
                          (layout == HALF_SPLIT && number < KEYS / 2);
    return is_large ? SPLIT_BYTES : INLINE_BYTES;
}

/* Returns its size. */
static size_t fill_value(char *value, uint32_t number, uint64_t version) {
    unsigned state = number * 100 + (unsigned)version;
    for (size_t i = 0; i < value_bytes_of(number, version); i++) {
        value[i] = (char)rand_r(&state);
    }
    return value_bytes_of(number, version);
}

/* --- Calls --- */
enum kind { CALL_GET, CALL_SCAN, CALL_MERGE, CALL_SAVE, CALL_SYNC, CALL_DISCARD };

struct call {
    const struct call_handler *handler;
    enum kind kind;
    sem_t done;
    bool is_damaged;
    uint64_t first, last;
};

static bool on_yield(void *opaque, const struct henge_record *record) {
    const struct call *call = opaque;
    char value[SPLIT_BYTES];
    uint32_t number;
    CHECK(record->key_bytes == sizeof(number));
    memcpy(&number, record->key, sizeof(number));
    CHECK(number < KEYS && record->version.low == versions[number]);
    const size_t bytes = fill_value(value, number, versions[number]);
    CHECK(call->kind == CALL_SCAN ||
          (record->value_bytes == bytes && memcmp(record->value, value, bytes) == 0));
    is_visible[number] = true;
    return true;
}

static void on_done(void *opaque, enum henge_status status) {
    CHECK(status == expected_status);
    sem_post(&((struct call *)opaque)->done);
}

static void on_damaged(void *opaque, uint64_t first, uint64_t last) {
    struct call *call = opaque;
    CHECK(call->kind <= CALL_MERGE && first <= last);
    call->is_damaged = true;
    call->first = first;
    call->last = last;
}

static void run_once(struct call *call, const struct henge_record *records, size_t count) {
    static const struct call_handler handler = {on_yield, on_done, on_damaged};
    call->handler = &handler;
    call->is_damaged = false;
    sem_init(&call->done, 0, 0);
    if (call->kind == CALL_GET) {
        storage.get(storage.context, (void *)call, records);
    } else if (call->kind == CALL_SCAN) {
        memset(is_visible, 0, sizeof(is_visible));
        storage.scan(storage.context, (void *)call, 0, UINT64_MAX);
    } else if (call->kind == CALL_MERGE) {
        storage.merge(storage.context, (void *)call, records, count);
    } else if (call->kind == CALL_SAVE) {
        storage.save(storage.context, (void *)call, &(struct henge_storage_state){.disk_id = 7});
    } else if (call->kind == CALL_SYNC) {
        storage.sync(storage.context, (void *)call);
    } else {
        storage.discard(storage.context, (void *)call, call->first, call->last);
    }
    CHECK(sem_wait(&call->done) == 0);
    sem_destroy(&call->done);
}

static void run(enum kind kind, const struct henge_record *records, size_t count) {
    for (int attempt = 0; attempt < 8; attempt++) {
        struct call call = {.kind = kind};
        run_once(&call, records, count);
        if (!call.is_damaged) {
            return;
        }
        reports++;
        for (size_t i = 0; i < KEYS; i++) {
            was_reported[i] |= hash_at(i) >= call.first && hash_at(i) <= call.last;
        }
        call.kind = CALL_DISCARD;
        run_once(&call, NULL, 0);
        run_once(&call, NULL, 0); /* as after a restart */
    }
    fail("the damage is reported forever", __LINE__);
}

static void write_keys(uint32_t first, uint32_t count, uint64_t version) {
    static char values[BATCH][SPLIT_BYTES];
    struct henge_record records[BATCH];
    uint32_t numbers[BATCH];
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t at = i % BATCH, number = numbers[at] = first + i;
        const size_t bytes = fill_value(values[at], number, version);
        records[at] = (struct henge_record){hash_at(number), {1, version},        &numbers[at], 4,
                                            values[at],      .value_bytes = bytes};
        versions[number] = version;
        if (at == BATCH - 1 || i == count - 1) {
            run(CALL_MERGE, records, at + 1);
        }
    }
    run(CALL_SYNC, NULL, 0);
}

static void get_all(void) {
    for (uint32_t i = 0; i < KEYS; i++) {
        is_visible[i] = false;
        run(CALL_GET, &(struct henge_record){.hash = hash_at(i), .key = &i, .key_bytes = 4}, 1);
    }
}

/* Only reported keys are missing, and the records, the index and the totals agree. */
static size_t check_contents(void) {
    bool has_record[KEYS];
    size_t count = 0;
    run(CALL_SCAN, NULL, 0);
    get_all();
    get_all(); /* a discard may have erased keys that the first pass had read */
    memcpy(has_record, is_visible, sizeof(has_record));
    run(CALL_SCAN, NULL, 0);
    for (size_t i = 0; i < KEYS; i++) {
        CHECK(is_visible[i] == has_record[i] && (is_visible[i] || was_reported[i]));
        count += is_visible[i];
    }
    for (int i = 0; i < ATTEMPTS && storage_totals(storage.context).keys != count; i++) {
        storage_measure(storage.context, UINT64_MAX / 2, &(struct usage){0});
        usleep(10000);
    }
    CHECK(storage_totals(storage.context).keys == count);
    return count;
}

/* --- Files --- */
static void shell(const char *command) {
    /* The commands are constants. NOLINTNEXTLINE(cert-env33-c) */
    CHECK(setenv("SHARD", directory, 1) == 0 && system(command) == 0);
}

static void start(void) {
    shell("rm -rf \"$SHARD\"");
    random_state = seed;
    reports = 0;
    memset(was_reported, 0, sizeof(was_reported));
    CHECK(storage_open(directory, DEFAULT_SIZING, &storage));
}

static void reopen(void) { /* which writes a table */
    storage_close(storage.context);
    CHECK(storage_open(directory, DEFAULT_SIZING, &storage));
}

/* Returns the size of the file at this position among those that match. -1 is the last. */
static size_t find_file(const char *pattern, int position, char path_out[PATH_MAX]) {
    glob_t found;
    struct stat status;
    CHECK(snprintf(path_out, PATH_MAX, "%s/%s", directory, pattern) < PATH_MAX);
    CHECK(glob(path_out, 0, NULL, &found) == 0);
    snprintf(path_out, PATH_MAX, "%s",
             found.gl_pathv[position < 0 ? found.gl_pathc - 1 : (size_t)position]);
    globfree(&found);
    CHECK(stat(path_out, &status) == 0);
    return (size_t)status.st_size;
}

static void flip(const char *path, size_t offset, unsigned bit) {
    uint8_t byte = 0;
    const int fd = open(path, O_RDWR | O_CLOEXEC);
    CHECK(fd >= 0 && pread(fd, &byte, 1, (off_t)offset) == 1);
    byte ^= (uint8_t)(1 << bit);
    CHECK(pwrite(fd, &byte, 1, (off_t)offset) == 1 && close(fd) == 0);
}

/* The bytes must be too random to be compressed. */
static size_t offset_in(const char *path, const char *bytes, size_t size) {
    static char contents[1 << 20];
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    const ssize_t read_bytes = read(fd, contents, sizeof(contents));
    CHECK(read_bytes > 0 && close(fd) == 0);
    const char *found = memmem(contents, (size_t)read_bytes, bytes + size / 2, size / 4);
    CHECK(found != NULL);
    return (size_t)(found - contents);
}

static void zero(const char *path, size_t offset, size_t bytes) {
    static const char zeros[16384];
    const int fd = open(path, O_WRONLY | O_CLOEXEC);
    CHECK(fd >= 0 && pwrite(fd, zeros, bytes, (off_t)offset) == (ssize_t)bytes && close(fd) == 0);
}

/* --- Tables --- */
/* Requests compactions until the table is gone. Writes are what notices that one has failed. */
static void compact_away(const char *table) {
    for (int i = 0; i < ATTEMPTS && access(table, F_OK) == 0; i++) {
        storage_measure(storage.context, 0, &(struct usage){0});
        run(seed % 2 == 0 && i < 4 ? CALL_SAVE : CALL_MERGE, NULL, 0);
        usleep(10000);
    }
    CHECK(access(table, F_OK) != 0);
}

static size_t count_reported(void) {
    size_t count = 0;
    for (size_t i = 0; i < KEYS; i++) {
        count += was_reported[i];
    }
    return count;
}

/* Three tables hold three versions of each key. The last 5% of each are its metadata. */
static void heals_table(bool is_unreadable) {
    char path[PATH_MAX];
    start();
    run(CALL_SAVE, NULL, 0);
    for (uint64_t version = 1; version <= 3; version++) {
        write_keys(0, KEYS, version);
        reopen();
    }
    run(CALL_SAVE, NULL, 0); /* an open needs the state and the totals, so the WAL has them */
    run(CALL_MERGE, NULL, 0);
    run(CALL_SYNC, NULL, 0);
    storage_close(storage.context);
    const bool is_single = seed % 4 != 3;
    for (int i = 0; i < (is_single ? 1 : 3); i++) {
        const size_t size = find_file("*.sst", seed % 3 == 0 ? (int)random_below(3) : -1, path);
        const size_t offset = random_below(size * 95 / 100);
        if (is_unreadable) {
            CHECK(bad_sectors_add(path, offset, 1));
        } else {
            flip(path, offset, random_below(8));
        }
        if (!is_single && i == 0) { /* across the end of the index */
            is_unreadable ? CHECK(bad_sectors_add(path, size * 15 / 100, 16384))
                          : zero(path, size * 15 / 100, 16384);
        }
    }
    CHECK(storage_open(directory, DEFAULT_SIZING, &storage));
    if (seed % 12 == 0 || seed % 12 == 7) {
        compact_away(path);
    } else if (seed % 2 == 0) {
        get_all();
    }
    (void)check_contents();
    reopen();
    compact_away(path);
    CHECK(reports > 0 && storage.state.disk_id == 7);
    const size_t lost = KEYS - check_contents();
    CHECK(!is_single || lost < KEYS / (is_unreadable ? 5 : 10));
    CHECK(!is_single || count_reported() < KEYS / 5 || count_reported() == KEYS);
    write_keys(0, KEYS, 3); /* henge restores the same versions */
    reopen();
    CHECK(check_contents() == KEYS);
    storage_close(storage.context);
    bad_sectors_clear();
}

/* Leaves the storage open, with one table of which no data block is cached. Returns its size. */
static size_t write_table(char path_out[PATH_MAX]) {
    start();
    write_keys(0, KEYS, 1);
    reopen();
    return find_file("*.sst", -1, path_out);
}

/* The read begins at offset 0, but fails in the next page. */
static void heals_unreadable_first_block(void) {
    char path[PATH_MAX];
    layout = ALL_SPLIT;
    (void)write_table(path);
    CHECK(bad_sectors_add(path, 4096, 1));
    CHECK(check_contents() == KEYS && reports > 0); /* the index is rebuilt from the records */
    storage_close(storage.context);
    bad_sectors_clear();
}

static void heals_first_blocks(void) {
    char path[PATH_MAX];
    layout = ALL_INLINE;
    (void)write_table(path);
    zero(path, 100, 12000);
    CHECK(check_contents() > KEYS * 8 / 10 && reports > 0);
    storage_close(storage.context);
}

/* The first table has split records, and the second one inline records and `split_keys` others. */
static void spares_other_tables_if_a_last_block_is_damaged(uint32_t split_keys) {
    char path[PATH_MAX], value[SPLIT_BYTES];
    layout = HALF_SPLIT;
    start();
    write_keys(0, KEYS / 2, 1);
    reopen();
    write_keys(KEYS / 2, KEYS / 2, 1);
    write_keys(KEYS / 2 - split_keys, split_keys, 2);
    reopen();
    (void)find_file("*.sst", -1, path);
    run(CALL_SAVE, NULL, 0); /* a later table has the totals and the state, which an open needs */
    write_keys(KEYS / 2, 1, 2);
    reopen();
    storage_close(storage.context);
    const size_t bytes =
        split_keys > 0 ? fill_value(value, KEYS / 2 - 1, 2) : fill_value(value, KEYS - 1, 1);
    flip(path, offset_in(path, value, bytes), 0);
    CHECK(storage_open(directory, DEFAULT_SIZING, &storage));
    const size_t count = check_contents();
    CHECK(reports > 0 && count < KEYS && count > KEYS * 95 / 100);
    CHECK(split_keys > 0 || count_reported() < KEYS / 20);
    storage_close(storage.context);
}

/* Only a compaction reads it, and finds no split record before it. */
static void heals_superseded_record(void) {
    char path[PATH_MAX], value[SPLIT_BYTES];
    layout = ALL_SPLIT;
    (void)write_table(path);
    const size_t offset = offset_in(path, value, fill_value(value, KEYS / 2, 1));
    layout = ALL_INLINE;
    write_keys(0, KEYS, 2);
    storage_close(storage.context);
    flip(path, offset, 0);
    CHECK(storage_open(directory, DEFAULT_SIZING, &storage));
    compact_away(path);
    CHECK(reports > 0 && check_contents() == KEYS);
    storage_close(storage.context);
}

/* All of its data blocks are damaged. */
static void heals_small_table(void) {
    char path[PATH_MAX], value[SPLIT_BYTES];
    layout = ALL_INLINE;
    (void)write_table(path);
    write_keys(0, BATCH, 2);
    reopen();
    (void)find_file("*.sst", -1, path);
    run(CALL_SAVE, NULL, 0);
    write_keys(KEYS - 1, 1, 2);
    reopen();
    storage_close(storage.context);
    flip(path, offset_in(path, value, fill_value(value, 0, 2)), 0);
    flip(path, offset_in(path, value, fill_value(value, BATCH - 1, 2)), 0);
    CHECK(storage_open(directory, DEFAULT_SIZING, &storage));
    (void)check_contents();
    CHECK(reports > 0);
    storage_close(storage.context);
}

/* A block of a small table spans many keys of an earlier table, and of the memtable. */
static void spares_the_keys_that_a_block_spans(bool is_one_bit, uint32_t step) {
    char path[PATH_MAX], value[SPLIT_BYTES];
    start();
    write_keys(0, KEYS / 2 + 1, 1);
    reopen();
    for (uint32_t i = 0; i < KEYS; i += step) {
        write_keys(i, 1, 2);
    }
    reopen();
    (void)find_file("*.sst", -1, path);
    run(CALL_SAVE, NULL, 0);
    for (uint32_t i = KEYS / 2 + 2; i < KEYS; i += step) {
        write_keys(i, step - 2, 1);
    }
    reopen();
    const size_t offset = offset_in(path, value, fill_value(value, KEYS / 2, 2));
    is_one_bit ? flip(path, offset, 0) : zero(path, offset, 8);
    for (uint32_t i = KEYS / 2 + 1; i < KEYS; i += step) {
        write_keys(i, 1, 1);
    }
    (void)check_contents();
    size_t lost = 0;
    for (size_t i = 0; i < KEYS; i++) {
        lost += i % step != 0 && !is_visible[i];
    }
    CHECK(reports > 0 && !is_visible[KEYS / 2] && lost <= (is_one_bit ? 0 : count_reported() / 30));
    storage_close(storage.context);
}

/* A get finds one of two damaged blocks, and only the count that follows reads the other. */
static void corrects_the_totals_without_a_scan(void) {
    char path[PATH_MAX], value[SPLIT_BYTES];
    const uint32_t key = KEYS / 4;
    layout = ALL_INLINE;
    (void)write_table(path);
    flip(path, offset_in(path, value, fill_value(value, key, 1)), 0);
    flip(path, offset_in(path, value, fill_value(value, KEYS / 2, 1)), 0);
    run(CALL_GET, &(struct henge_record){.hash = hash_at(key), .key = &key, .key_bytes = 4}, 1);
    CHECK(reports == 1);
    for (int i = 0; i < ATTEMPTS && storage_totals(storage.context).keys == KEYS; i++) {
        storage_measure(storage.context, UINT64_MAX / 2, &(struct usage){0});
        run(CALL_MERGE, NULL, 0);
        usleep(10000);
    }
    const uint64_t counted = storage_totals(storage.context).keys;
    CHECK(reports == 2 && counted == check_contents());
    storage_close(storage.context);
}

static void keeps_everything_on_a_disk_that_comes_back(void) {
    char path[PATH_MAX];
    const size_t size = write_table(path);
    CHECK(bad_sectors_add(path, 0, size));
    expected_status = HENGE_SYSTEM;
    run(CALL_SCAN, NULL, 0);
    expected_status = HENGE_OK;
    bad_sectors_clear();
    CHECK(check_contents() == KEYS && reports == 0);
    storage_close(storage.context);
}

/* The disk fails before or during the search for the edges of a bad sector. */
static void reports_nothing_if_the_disk_fails_after(unsigned errors) {
    char path[PATH_MAX];
    const size_t size = write_table(path);
    CHECK(bad_sectors_add(path, size / 20, 1));
    bad_sectors_fail_disk_after(errors);
    struct call scan = {.kind = CALL_SCAN};
    expected_status = HENGE_SYSTEM;
    run_once(&scan, NULL, 0);
    expected_status = HENGE_OK;
    bad_sectors_clear();
    CHECK(!scan.is_damaged && check_contents() == KEYS && reports == 0);
    storage_close(storage.context);
}

/* --- Logs --- */
/* Leaves a WAL that ends with an unsynced write. Returns where that begins. */
static size_t write_log(char path_out[PATH_MAX]) {
    start();
    write_keys(0, KEYS, 1);
    const size_t synced_bytes = find_file("*.log", -1, path_out);
    shell("cp \"$SHARD/SYNCED\" \"$SHARD/earlier\"");
    write_keys(0, BATCH, 2);
    storage_close(storage.context);
    shell("mv \"$SHARD/earlier\" \"$SHARD/SYNCED\"");
    for (size_t i = 0; i < BATCH; i++) {
        versions[i] = 1;
    }
    return synced_bytes;
}

static void drops_torn_tail(void) {
    char path[PATH_MAX];
    const size_t synced_bytes = write_log(path);
    const size_t sector = (synced_bytes / 512 + 1 + random_below(8)) * 512;
    zero(path, seed % 2 == 0 ? synced_bytes : sector, seed % 2 == 0 ? sector - synced_bytes : 512);
    CHECK(storage_open(directory, DEFAULT_SIZING, &storage) && check_contents() == KEYS);
    storage_close(storage.context);
}

/* Each refusal leaves the log as it was, so the storage opens once the damage is undone. */
static void refuses_damaged_log(void) {
    char path[PATH_MAX];
    const size_t synced_bytes = write_log(path), size = find_file("*.log", -1, path);
    shell("cp -r \"$SHARD\" \"$SHARD.good\"");
    zero(path, random_below(synced_bytes / 512 - 1) * (size_t)512 + 512, 512);
    CHECK(!storage_open(directory, DEFAULT_SIZING, &storage));
    /* After a power failure, SYNCED may be out of date. */
    shell("cp \"$SHARD.good\"/*.log \"$SHARD\" && : >\"$SHARD/SYNCED\" && rm -r \"$SHARD.good\"");
    const size_t offsets[] = {random_below(synced_bytes), size / 32768 * 32768 + 5};
    for (size_t i = 0; i < 2; i++) { /* the second makes a length point past the end of the file */
        flip(path, offsets[i], 6);
        CHECK(!storage_open(directory, DEFAULT_SIZING, &storage));
        flip(path, offsets[i], 6);
    }
    CHECK(truncate(path, (off_t)synced_bytes) == 0);
    CHECK(storage_open(directory, DEFAULT_SIZING, &storage) && check_contents() == KEYS);
    storage_close(storage.context);
    find_file("SYNCED", 0, path);
    flip(path, random_below(16), random_below(8));
    CHECK(storage_open(directory, DEFAULT_SIZING, &storage));
    storage_close(storage.context);
}

/* Syncs are fastest in memory. But the storage scales its memtables to the file system, and in a
 * container's small /dev/shm, it would flush the log that a test is about to damage. */
static const char *scratch_directory(void) {
    struct statvfs memory;
    const bool is_large = statvfs("/dev/shm", &memory) == 0 &&
                          (uint64_t)memory.f_blocks * memory.f_frsize >= UINT64_C(1) << 30;
    return is_large ? "/dev/shm" : "/var/tmp";
}

int main(int argc, char **argv) {
    char parent[64];
    snprintf(parent, sizeof(parent), "%s/henge-rocks-XXXXXX", scratch_directory());
    const unsigned first = argc > 2 ? (unsigned)strtoul(argv[1], NULL, 10) : 0;
    const unsigned count = argc > 2 ? (unsigned)strtoul(argv[2], NULL, 10) : SEEDS;
    CHECK(mkdtemp(parent) != NULL);
    snprintf(directory, sizeof(directory), "%s/shard", parent);
    for (seed = first; seed < first + count; seed++) {
        layout = (enum layout)((seed + seed / 3) % RANDOM_LAYOUTS);
        heals_table(false);
        heals_table(true);
        layout = ALL_INLINE;
        drops_torn_tail();
        refuses_damaged_log();
    }
    heals_unreadable_first_block();
    heals_first_blocks();
    spares_other_tables_if_a_last_block_is_damaged(0);
    spares_other_tables_if_a_last_block_is_damaged(2);
    heals_small_table();
    for (int i = 0; i < 4 * RANDOM_LAYOUTS; i++) { /* with many blocks, and with only one */
        layout = (enum layout)(i / 4);
        spares_the_keys_that_a_block_spans(i % 2 == 0, i % 4 < 2 ? 15 : 375);
    }
    heals_superseded_record();
    corrects_the_totals_without_a_scan();
    keeps_everything_on_a_disk_that_comes_back();
    for (unsigned errors = 2; errors <= 8; errors += 2) {
        reports_nothing_if_the_disk_fails_after(errors);
    }
    shell("rm -r \"$(dirname \"$SHARD\")\"");
    return 0;
}
