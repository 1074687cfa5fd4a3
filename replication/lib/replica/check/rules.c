/* replication/lib/replica/check/rules.c - henge_storage_check: the contract of henge/storage.h as
 * tests.
 *
 * Each rule starts with a new, open storage. The basic rules come first, because an engine that
 * violates one of them violates many of the others too. */
#include "base/hash.h"
#include "replication/lib/replica/check/expect.h"
#include "replication/lib/replica/check/expiring.h"
#include "replication/lib/replica/check/groups.h"
#include "replication/lib/replica/check/newest.h"

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

/* Hashes in ascending order. Signed, little-endian, 32-bit and floating-point comparisons each
 * misorder some of them. */
static const uint64_t EXTREMES[] = {0,          1,           0xff,           0x100,
                                    UINT32_MAX, 1ULL << 32,  TOP_BIT - 2,    TOP_BIT - 1,
                                    TOP_BIT,    TOP_BIT + 1, UINT64_MAX - 1, UINT64_MAX};
enum { EXTREMES_COUNT = COUNT_OF(EXTREMES) };

/* Small hashes, so that only the rules about order depend on the top bit. */
static struct henge_record numbered(struct driver *driver, unsigned number, uint64_t counter) {
    return record_make(driver, "key", number, (hash64_pair(number, 0) >> 2) + 1, counter);
}

static void merge(struct driver *driver, struct henge_record record) {
    driver_write(driver, CALL_MERGE, &record, 1);
}

static void erase(struct driver *driver, struct henge_record record) {
    driver_write(driver, CALL_REMOVE, &record, 1);
}

static struct henge_record *merge_numbered(struct driver *driver, unsigned count,
                                           uint64_t counter) {
    struct henge_record *records = driver_alloc(driver, count * sizeof(*records));
    for (unsigned i = 0; i < count; i++) {
        records[i] = numbered(driver, i, counter);
    }
    driver_write(driver, CALL_MERGE, records, count);
    return records;
}

/* Saves a state in which every byte matters. */
static struct henge_storage_state save(struct driver *driver, unsigned seed) {
    struct call_arguments arguments = {.kind = CALL_SAVE};
    for (size_t i = 0; i < sizeof(arguments.state); i++) {
        ((uint8_t *)&arguments.state)[i] = (uint8_t)(0xff - seed - i);
    }
    driver_run(driver, arguments);
    return arguments.state;
}

/* --- Basics --- */

static void starts_empty(struct driver *driver) {
    const struct henge_record key = numbered(driver, 0, 1);
    expect_state(driver, "in a new storage", &(struct henge_storage_state){0});
    expect_absent(driver, "in a new storage", &key);
    expect_contents(driver, "in a new storage", NULL, 0);
}

/* The driver checks every call. This rule makes each kind of call, both with and without work to
 * do. */
static void completes_once(struct driver *driver) {
    const struct henge_record record = numbered(driver, 0, 1);
    for (int i = 0; i < 2; i++) {
        erase(driver, record);
        driver_sync(driver);
        driver_get(driver, &record);
        merge(driver, record);
        merge(driver, record);
        driver_get(driver, &record);
        driver_run(driver, (struct call_arguments){.kind = CALL_SCAN, .last = UINT64_MAX});
        save(driver, 0);
        driver_sync(driver);
    }
}

static void reads_see_writes(struct driver *driver) {
    const struct henge_record absent = numbered(driver, 8, 1);
    for (uint64_t counter = 1; counter <= 2; counter++) {
        const struct henge_record *records = merge_numbered(driver, 8, counter);
        expect_contents(driver, "after a merge that is not yet synced", records, 8);
        driver_sync(driver);
        expect_contents(driver, "after a merge and a sync", records, 8);
    }
    expect_absent(driver, "with other keys stored", &absent);
}

static void copies_arguments(struct driver *driver) {
    const char *when = "with the arguments overwritten at henge_storage_done";
    driver->overwrites_arguments = true;
    const struct henge_record *records = merge_numbered(driver, 4, 1);
    expect_contents(driver, when, records, 4);
    erase(driver, records[3]);
    const struct henge_storage_state state = save(driver, 0);
    expect_contents(driver, when, records, 3);
    driver_reopen(driver);
    expect_contents(driver, when, records, 3);
    expect_state(driver, when, &state);
}

/* --- Scans --- */

static void scans_in_order(struct driver *driver) {
    struct henge_record records[EXTREMES_COUNT];
    for (unsigned i = 0; i < EXTREMES_COUNT; i++) {
        records[i] = record_make(driver, "key", i, EXTREMES[(i * 5) % EXTREMES_COUNT], 1);
        merge(driver, records[i]);
        if (i == EXTREMES_COUNT / 2) {
            driver_sync(driver);
        }
    }
    expect_contents(driver, "with extreme hashes", records, EXTREMES_COUNT);
}

static void scans_inclusively(struct driver *driver) {
    struct henge_record records[EXTREMES_COUNT];
    for (unsigned i = 0; i < EXTREMES_COUNT; i++) {
        records[i] = record_make(driver, "\xff\xff", i, EXTREMES[i], 1);
    }
    driver_write(driver, CALL_MERGE, records, EXTREMES_COUNT);
    for (size_t first = 0; first < EXTREMES_COUNT; first++) {
        for (size_t last = first; last < EXTREMES_COUNT; last++) {
            expect_scan(driver, "with records at both bounds", EXTREMES[first], EXTREMES[last],
                        records, EXTREMES_COUNT);
        }
    }
    expect_scan(driver, "between two records", 2, 0xfe, records, EXTREMES_COUNT);
    expect_scan(driver, "with no record at either bound", 2, 0x101, records, EXTREMES_COUNT);
}

static void scans_stop(struct driver *driver) {
    const struct henge_record *records = merge_numbered(driver, 8, 1);
    for (size_t limit = 1; limit <= 8; limit++) {
        const struct call_arguments scan = {
            .kind = CALL_SCAN, .last = UINT64_MAX, .stop_after = limit};
        const size_t count = driver_run(driver, scan)->found_count;
        if (count != limit) {
            driver_fail(driver, "a scan ended after %zu records; expected %zu", count, limit);
        }
    }
    expect_contents(driver, "after a scan was stopped", records, 8);
}

/* An engine that scans in pages tends to lose keys where a page ends inside a hash. */
static void scans_everything(struct driver *driver) {
    enum { RECORDS = 3000, SYNCED = 2000, KEYS_PER_HASH = 3 };
    struct henge_record *records = driver_alloc(driver, RECORDS * sizeof(*records));
    for (unsigned i = 0; i < RECORDS; i++) {
        const uint64_t hash = hash64_pair(i % (RECORDS / KEYS_PER_HASH), 0);
        records[i] = record_make(driver, "key", i, hash, 1);
    }
    driver_write(driver, CALL_MERGE, records, SYNCED);
    driver_sync(driver);
    driver_write(driver, CALL_MERGE, records + SYNCED, RECORDS - SYNCED);
    expect_scan(driver, "with 3000 records", 0, UINT64_MAX, records, RECORDS);
    expect_scan(driver, "with 3000 records", TOP_BIT / 2, TOP_BIT + TOP_BIT / 2, records, RECORDS);
}

/* --- Keys and values --- */

static void separates_equal_hashes(struct driver *driver) {
    static const unsigned numbers[] = {1, 2, 10, 100}; /* some keys are prefixes of others */
    struct henge_record records[COUNT_OF(numbers)];
    const struct henge_record absent = record_make(driver, "key", 3, 7, 9);
    for (unsigned i = 0; i < COUNT_OF(numbers); i++) {
        records[i] = record_make(driver, "key", numbers[i], 7, 8 - i);
        merge(driver, records[i]);
    }
    expect_contents(driver, "with four keys of one hash", records, 4);
    expect_absent(driver, "with other keys of its hash", &absent);
    erase(driver, absent);
    erase(driver, records[0]);
    expect_contents(driver, "after other keys of its hash were removed", records + 1, 3);
}

static const struct {
    const char *bytes;
    size_t size;
} UNUSUAL[] = {{"", 0},  {"\0", 1}, {"\0\0", 2}, {"a\0b", 3},     {"a\0c", 3}, {"a", 1},
               {"A", 1}, {"a ", 2}, {"1", 1},    {"\xff\xfe", 2}, {"01", 2},   {"'\"\r\n%", 5}};

static void stores_any_key(struct driver *driver) {
    struct henge_record records[COUNT_OF(UNUSUAL)];
    for (unsigned i = 0; i < COUNT_OF(UNUSUAL); i++) {
        records[i] = record_make(driver, "key", i, 0, i + 1);
        records[i].key = UNUSUAL[i].bytes;
        records[i].key_bytes = UNUSUAL[i].size;
    }
    expect_stored(driver, records, COUNT_OF(records));
}

static void stores_any_value(struct driver *driver) {
    struct henge_record records[COUNT_OF(UNUSUAL)];
    for (unsigned i = 0; i < COUNT_OF(UNUSUAL); i++) {
        records[i] = numbered(driver, i, 1);
        records[i].value = UNUSUAL[i].bytes;
        records[i].value_bytes = UNUSUAL[i].size;
    }
    expect_stored(driver, records, COUNT_OF(records));
}

static void stores_largest(struct driver *driver) {
    const size_t key_bytes = driver->check->key_bytes_max;
    struct henge_record records[2];
    for (unsigned i = 0; i < 2; i++) { /* the keys differ only in their last byte */
        char *key = memset(driver_alloc(driver, key_bytes), 'k', key_bytes);
        key[key_bytes - 1] = (char)i;
        records[i] = record_make(driver, "key", 0, 7, i + 1);
        records[i].key = key;
        records[i].key_bytes = key_bytes;
    }
    records[0] = record_with_value(driver, records[0], SIZE_MAX);
    expect_stored(driver, records, 2);
}

static void stores_tombstones(struct driver *driver) {
    const struct henge_record records[] = {record_deleted(numbered(driver, 0, 2)),
                                           record_deleted(numbered(driver, 1, 2))};
    const struct henge_record newer = numbered(driver, 0, 3);
    merge(driver, numbered(driver, 0, 1));
    driver_write(driver, CALL_MERGE, records, 2);
    expect_contents(driver, "after merging tombstones", records, 2);
    driver_reopen(driver);
    merge(driver, numbered(driver, 0, 1));
    expect_contents(driver, "after merging an older value over a tombstone", records, 2);
    merge(driver, newer);
    expect_record(driver, "after merging a newer value over a tombstone", &newer);
}

/* --- Versions --- */

static void keeps_newest(struct driver *driver) {
    for (unsigned is_synced = 0; is_synced < 2; is_synced++) {
        const struct henge_record record = numbered(driver, is_synced, 5);
        merge(driver, numbered(driver, is_synced, 4));
        merge(driver, record);
        if (is_synced) {
            driver_sync(driver);
        }
        expect_record(driver, "after merging a newer version", &record);
        merge(driver, numbered(driver, is_synced, 3));
        expect_record(driver, "after merging an older version", &record);
        merge(driver, record_deleted(numbered(driver, is_synced, 4)));
        expect_record(driver, "after merging an older tombstone", &record);
        merge(driver, record_with_value(driver, record, 1));
        expect_record(driver, "after merging the same version with another value", &record);
    }
}

static void keeps_newest_in_batch(struct driver *driver) {
    static const uint64_t orders[][3] = {{1, 2, 3}, {1, 3, 2}, {2, 1, 3},
                                         {2, 3, 1}, {3, 1, 2}, {3, 2, 1}};
    enum { KEYS = COUNT_OF(orders) };
    struct henge_record batch[3 * KEYS], newest[KEYS];
    for (unsigned i = 0; i < COUNT_OF(batch); i++) {
        batch[i] = numbered(driver, i % KEYS, orders[i % KEYS][i / KEYS]);
        newest[i % KEYS] = numbered(driver, i % KEYS, 3);
    }
    driver_write(driver, CALL_MERGE, batch, COUNT_OF(batch));
    expect_contents(driver, "after a merge with three versions of each key", newest, KEYS);
}

static void orders_versions(struct driver *driver) {
    struct henge_record older = numbered(driver, 0, 1);
    for (size_t i = 1; i < (size_t)EXTREMES_COUNT * EXTREMES_COUNT; i++) {
        struct henge_record record = older;
        record.version = (struct henge_record_version){EXTREMES[i / EXTREMES_COUNT],
                                                       EXTREMES[i % EXTREMES_COUNT]};
        record = record_with_value(driver, record, 8);
        merge(driver, record);
        expect_record(driver, "after merging a newer version", &record);
        if (i > 1) {
            merge(driver, older);
            erase(driver, older);
            expect_record(driver, "after a merge and a remove of an older version", &record);
        }
        older = record;
    }
}

static void removes(struct driver *driver) {
    const struct henge_record *records = merge_numbered(driver, 4, 5);
    const struct henge_record older = numbered(driver, 0, 1);
    const struct henge_record keys[] = {records[0], numbered(driver, 9, 5), numbered(driver, 1, 6),
                                        numbered(driver, 2, 6)};
    driver_sync(driver);
    merge(driver, record_deleted(keys[3]));
    driver_write(driver, CALL_REMOVE, keys, COUNT_OF(keys));
    for (size_t i = 0; i < COUNT_OF(keys); i++) {
        expect_absent(driver, "after a remove with the same or a newer version", &keys[i]);
    }
    expect_contents(driver, "after a remove", records + 3, 1);
    merge(driver, older);
    expect_record(driver, "after a remove and a merge of an older version", &older);
}

static void remove_spares_newer(struct driver *driver) {
    const struct henge_record records[] = {numbered(driver, 0, 5),
                                           record_deleted(numbered(driver, 1, 5))};
    const struct henge_record keys[] = {numbered(driver, 0, 4), numbered(driver, 1, 4)};
    driver_write(driver, CALL_MERGE, records, 2);
    for (int i = 0; i < 2; i++) {
        driver_write(driver, CALL_REMOVE, keys, 2);
        expect_contents(driver, "after a remove with an older version", records, 2);
        driver_sync(driver);
    }
}

/* --- Concurrency --- */

enum { OVERLAP_KEYS = 8, OVERLAP_ROUNDS = 60, OVERLAP_READS = 8, OVERLAP_VALUE_BYTES = 4000 };

/* Issues a scan, and a get of each key, all concurrently. */
static void read_during_merge(struct driver *driver, const struct henge_record *before,
                              const struct henge_record *after) {
    struct driver_call *gets[OVERLAP_KEYS];
    for (size_t i = 0; i < OVERLAP_KEYS; i++) {
        gets[i] = driver_begin(
            driver, (struct call_arguments){.kind = CALL_GET, .records = &after[i], .count = 1});
    }
    const size_t count =
        driver_run(driver, (struct call_arguments){.kind = CALL_SCAN, .last = UINT64_MAX})
            ->found_count;
    for (size_t i = 0; i < OVERLAP_KEYS; i++) {
        const struct henge_record *found = driver_wait(gets[i])->found;
        if (!record_matches(found, &before[i]) && !record_matches(found, &after[i])) {
            driver_fail(driver, "during a merge, a get yielded %s; expected either %s, or %s",
                        record_text(found).chars, record_text(&before[i]).chars,
                        record_text(&after[i]).chars);
        }
    }
    if (count != OVERLAP_KEYS) {
        driver_fail(driver,
                    "during a merge of existing keys, a scan yielded %zu records; expected %d",
                    count, OVERLAP_KEYS);
    }
}

static void merges_atomically(struct driver *driver) {
    const struct henge_record *before = merge_numbered(driver, OVERLAP_KEYS, 1);
    for (unsigned round = 2; round < OVERLAP_ROUNDS && !driver->has_failed; round++) {
        struct henge_record *after = driver_alloc(driver, OVERLAP_KEYS * sizeof(*after));
        for (unsigned i = 0; i < OVERLAP_KEYS; i++) {
            after[i] = record_with_value(driver, numbered(driver, i, round),
                                         OVERLAP_VALUE_BYTES >> (round + i) % 3);
        }
        struct driver_call *sync =
            round % 8 == 0 ? driver_begin(driver, (struct call_arguments){.kind = CALL_SYNC})
                           : NULL;
        struct driver_call *write = driver_begin(
            driver,
            (struct call_arguments){.kind = CALL_MERGE, .records = after, .count = OVERLAP_KEYS});
        for (int i = 0; i == 0 || (i < OVERLAP_READS && !write->is_done); i++) {
            read_during_merge(driver, before, after);
        }
        driver_wait(write);
        expect_contents(driver, "after a merge that overlapped other calls", after, OVERLAP_KEYS);
        if (sync != NULL) {
            driver_wait(sync);
            expect_contents(driver, "after a sync that overlapped a merge", after, OVERLAP_KEYS);
        }
        before = after;
    }
    driver_reopen(driver);
    expect_contents(driver, "after overlapping calls and a reopen", before, OVERLAP_KEYS);
}

/* --- Durability --- */

static void keeps_state(struct driver *driver) {
    for (unsigned i = 0; i < 2; i++) {
        save(driver, 9);
        const struct henge_storage_state state = save(driver, i);
        expect_contents(driver, "after a save", NULL, 0);
        driver_reopen(driver);
        expect_state(driver, "after a save, a sync and a reopen", &state);
        driver_write(driver, CALL_REMOVE, merge_numbered(driver, 2, 1), 2);
        driver_reopen(driver);
        expect_state(driver, "after other writes and another reopen", &state);
    }
}

/* Leaves 7 synced records, and a synced remove of the one that follows them. */
static const struct henge_record *write_and_sync(struct driver *driver, uint64_t counter) {
    struct henge_record *records = merge_numbered(driver, 8, counter);
    driver_sync(driver);
    records[0] = record_deleted(numbered(driver, 0, counter + 1));
    merge(driver, records[0]);
    driver_sync(driver);
    erase(driver, records[7]);
    driver_sync(driver);
    return records;
}

static void survives_reopen(struct driver *driver) {
    for (uint64_t counter = 10; counter <= 20; counter += 10) {
        const struct henge_record *records = write_and_sync(driver, counter);
        driver_reopen(driver);
        expect_contents(driver, "after a sync and a reopen", records, 7);
    }
}

static void crash(struct driver *driver) {
    driver_close(driver, driver->check->crash);
    driver_open(driver);
}

static void survives_crash(struct driver *driver) {
    for (unsigned counter = 10; counter <= 20; counter += 10) {
        const struct henge_record *synced = write_and_sync(driver, counter);
        crash(driver);
        expect_contents(driver, "after a sync and a crash", synced, 7);
        const struct henge_storage_state state = save(driver, counter);
        driver_sync(driver);
        const struct henge_record *unsynced = merge_numbered(driver, 7, counter + 2);
        crash(driver);
        expect_state(driver, "after a sync and a crash", &state);
        expect_either(driver, "after a crash", synced, unsynced, 7);
    }
}

/* Repair compares versions, so it could never correct a new version with an old value. Each round
 * gives every key another change: a value of the same or another size, a tombstone, or a remove. */
static void keeps_records_whole(struct driver *driver) {
    enum { CHANGES = 5, KEYS = 4 * CHANGES, LARGE_BYTES = 10000 };
    static const char when[] = "after a close without a sync, and a reopen";
    for (unsigned round = 0; round < CHANGES; round++) {
        struct henge_record before[KEYS], after[KEYS];
        for (unsigned i = 0; i < KEYS; i++) {
            const unsigned change = (i + round) % CHANGES;
            const size_t bytes = i % 2 == 0 ? 8 : LARGE_BYTES;
            before[i] = record_with_value(driver, numbered(driver, i, 2 * round + 1), bytes);
            after[i] = record_with_value(driver, numbered(driver, i, 2 * round + 2),
                                         change == 0 ? bytes / 2 : bytes);
            before[i] = change == 1 ? record_deleted(before[i]) : before[i];
            after[i] = change == 2 ? record_deleted(after[i]) : after[i];
        }
        driver_write(driver, CALL_MERGE, before, KEYS);
        const struct henge_storage_state synced = save(driver, round);
        driver_sync(driver);
        const unsigned removed = (CHANGES + 3 - round) % CHANGES;
        erase(driver, before[removed]);
        for (unsigned i = 0; i < KEYS; i++) {
            if (i == removed) {
                after[i] = record_absent(after[i]);
            } else {
                merge(driver, after[i]);
            }
        }
        const struct henge_storage_state unsynced = save(driver, round + 100);
        driver_close(driver, driver->check->close);
        driver_open(driver);
        expect_either(driver, when, before, after, KEYS);
        expect_state(driver, when,
                     driver->storage.state.disk_id == synced.disk_id ? &synced : &unsynced);
    }
}

/* Closing without a sync simulates a killed process. Its writes may be lost, but those that survive
 * must become durable with the next sync, because henge relies on them. Each kind of write is
 * tested on its own. */
static void syncs_inherited_writes(struct driver *driver) {
    static const char when[] = "after a close without a sync, a reopen, a sync and a crash";
    static const enum call_kind kinds[] = {CALL_MERGE, CALL_REMOVE, CALL_SAVE};
    for (unsigned i = 0; i < COUNT_OF(kinds); i++) {
        const struct henge_record record = numbered(driver, 0, i + 1);
        if (kinds[i] == CALL_REMOVE) {
            merge(driver, record);
            driver_sync(driver);
        }
        if (kinds[i] == CALL_SAVE) {
            save(driver, 0);
        } else {
            driver_write(driver, kinds[i], &record, 1);
        }
        driver_close(driver, driver->check->close);
        driver_open(driver);
        const struct henge_storage_state state = driver->storage.state;
        const struct henge_record *visible = driver_get(driver, &record);
        driver_sync(driver);
        crash(driver);
        if (visible != NULL) {
            expect_record(driver, when, visible);
        } else {
            expect_absent(driver, when, &record);
        }
        expect_state(driver, when, &state);
    }
}

/* --- Damage --- */

/* henge repeats a discard after a restart, when the range may be intact again. */
static void discards(struct driver *driver) {
    enum { FIRST = 3, LAST = 8 };
    struct henge_record kept[EXTREMES_COUNT], erased[EXTREMES_COUNT];
    const struct henge_storage_state state = save(driver, 0);
    for (uint64_t counter = 1; counter <= 3; counter++) {
        driver_reopen(driver); /* so that the versions may be in different files */
        for (unsigned i = 0; i < EXTREMES_COUNT; i++) {
            kept[i] = record_make(driver, "key", i, EXTREMES[i], counter);
            erased[i] = i >= FIRST && i <= LAST ? record_absent(kept[i]) : kept[i];
        }
        driver_write(driver, CALL_MERGE, kept, EXTREMES_COUNT);
    }
    for (int i = 0; i < 2; i++) {
        driver_run(driver, (struct call_arguments){.kind = CALL_DISCARD,
                                                   .first = EXTREMES[FIRST],
                                                   .last = EXTREMES[LAST]});
        expect_either(driver, "after a discard", kept, erased, EXTREMES_COUNT);
        driver_reopen(driver);
        expect_either(driver, "after a discard and a reopen", kept, erased, EXTREMES_COUNT);
        expect_state(driver, "after a discard and a reopen", &state);
    }
    expect_stored(driver, kept, EXTREMES_COUNT);
}

/* --- Running --- */

static const struct rule {
    const char *name;
    void (*run)(struct driver *driver);
} RULES[] = {
    {"a new storage is empty", starts_empty},
    {"every call completes exactly once", completes_once},
    {"reads see completed writes", reads_see_writes},
    {"a scan is in unsigned order of hash", scans_in_order},
    {"a scan includes both bounds", scans_inclusively},
    {"a scan stops when yield returns false", scans_stop},
    {"keys may share a hash", separates_equal_hashes},
    {"a long scan skips nothing", scans_everything},
    {"merge keeps the newest version", keeps_newest},
    {"a key may occur repeatedly in a merge", keeps_newest_in_batch},
    {"remove leaves no trace", removes},
    {"remove spares a newer version", remove_spares_newer},
    {"versions are unsigned 128-bit numbers", orders_versions},
    {"synced writes survive a reopen", survives_reopen},
    {"the state is stored", keeps_state},
    {"tombstones are records", stores_tombstones},
    {"keys may be empty or binary", stores_any_key},
    {"values may be empty or binary", stores_any_value},
    {"the largest key and value fit", stores_largest},
    {"arguments are valid only until done", copies_arguments},
    {"overlapping reads see whole records", merges_atomically},
    {"synced writes survive a crash", survives_crash},
    {"the first sync covers an earlier process's writes", syncs_inherited_writes},
    {"a killed process leaves whole records", keeps_records_whole},
    {"the hint is_newest changes no result", merges_newest},
    {"scan_group yields its range in key order", scans_group_in_order},
    {"scan_group continues where it has stopped", scans_group_in_pages},
    {"records with an expiry time are stored unchanged", stores_expiring},
    {"discard erases only its range", discards},
};

unsigned henge_storage_check(const struct henge_storage_check *given) {
    struct henge_storage_check check;
    struct driver driver = {0};
    unsigned violated = 0;
    const char *problem = check_options_read(given, &check);
    if (problem != NULL) {
        check.report(check.context, "the options are valid", problem);
        return 1;
    }
    for (size_t i = 0; i < COUNT_OF(RULES) && !driver.has_timed_out; i++) {
        const bool crashes =
            RULES[i].run == survives_crash || RULES[i].run == syncs_inherited_writes;
        if (crashes && check.crash == NULL) { /* a rule that was not checked has not passed */
            violated++;
            check.report(check.context, RULES[i].name,
                         "not checked, because there is no `crash` hook. Add one that discards "
                         "what a power failure would; see \"Testing your engine\" in the manual");
            continue;
        }
        driver_init(&driver, &check);
        driver_open(&driver);
        const bool applies = (RULES[i].run != discards || driver.storage.discard != NULL) &&
                             (RULES[i].run != stores_expiring || driver.storage.allows_expiry) &&
                             (!is_group_rule(RULES[i].run) || driver.storage.scan_group != NULL);
        if (applies) {
            RULES[i].run(&driver);
        }
        driver_destroy(&driver);
        if (applies) {
            violated += driver.has_failed;
            check.report(check.context, RULES[i].name, driver.has_failed ? driver.problem : NULL);
        }
    }
    return violated;
}
