/* replication/lib/replica/check/groups.c - see groups.h. */
#include "replication/lib/replica/check/groups.h"
#include "replication/lib/replica/check/expect.h"
#include <inttypes.h>

/* In key order. Comparing strings, signed bytes or lengths first misorders some of them. */
static const struct {
    const char *bytes;
    size_t size;
} KEYS[] = {{"", 0},   {"\0", 1}, {"\0\0", 2}, {"\0a", 2},  {"a", 1},    {"a\0", 2},
            {"ab", 2}, {"b", 1},  {"\x7f", 1}, {"\x80", 1}, {"\xff", 1}, {"\xff\xff", 2}};
enum { KEYS_COUNT = sizeof(KEYS) / sizeof(KEYS[0]) };

static void fail_scan(struct driver *driver, const struct henge_group_range *range,
                      const struct henge_record *found, const struct henge_record *expected) {
    const struct bytes_text end = {"no further key"};
    driver_fail(driver,
                "a %s scan of group %" PRIx64 " from %s until %s yielded %s (%s); expected %s (%s)",
                range->is_reverse ? "reverse" : "forward", range->hash,
                bytes_text(range->from, range->from_bytes).chars,
                bytes_text(range->until, range->until_bytes).chars,
                (found != NULL ? bytes_text(found->key, found->key_bytes) : end).chars,
                record_text(found).chars,
                (expected != NULL ? bytes_text(expected->key, expected->key_bytes) : end).chars,
                record_text(expected).chars);
}

/* `records` are the whole group, in key order. */
static void expect_group(struct driver *driver, struct henge_group_range range, size_t stop_after,
                         const struct henge_record *records, size_t count) {
    range.size_bytes = sizeof(range);
    const struct driver_call *scan = driver_run(
        driver,
        (struct call_arguments){.kind = CALL_SCAN, .range = range, .stop_after = stop_after});
    size_t taken = 0;
    for (size_t i = 0; i < count && (stop_after == 0 || taken < stop_after); i++) {
        struct henge_record expected = records[range.is_reverse ? count - 1 - i : i];
        if (!henge_group_range_has(&range, expected.key, expected.key_bytes)) {
            continue;
        }
        const struct henge_record *found = taken < scan->found_count ? &scan->found[taken++] : NULL;
        expected.value_bytes = range.needs_values ? expected.value_bytes : 0;
        if (found == NULL || !record_matches(found, &expected) || !has_same_key(found, &expected) ||
            found->hash != range.hash) {
            fail_scan(driver, &range, found, &expected);
            return;
        }
    }
    if (taken < scan->found_count) {
        fail_scan(driver, &range, &scan->found[taken], NULL);
    }
}

/* Tries all pairs of bounds, of which every third is not a stored key. */
static void expect_bounds(struct driver *driver, const struct henge_record *records, size_t count) {
    for (size_t from = 0; from < KEYS_COUNT; from++) {
        for (size_t until = from + 1; until <= KEYS_COUNT; until++) {
            struct henge_group_range range = {.hash = records->hash,
                                              .from = KEYS[from].bytes,
                                              .from_bytes = KEYS[from].size,
                                              .until = KEYS[until % KEYS_COUNT].bytes,
                                              .until_bytes = KEYS[until % KEYS_COUNT].size,
                                              .needs_values = (from + until) % 2 == 0};
            expect_group(driver, range, 0, records, count);
            range.is_reverse = true;
            expect_group(driver, range, 0, records, count);
        }
    }
}

/* Each group has a neighbor with the same keys, and one at each end of the hashes. */
void scans_group_in_order(struct driver *driver) {
    static const uint64_t hashes[] = {0, 1, UINT64_MAX - 1, UINT64_MAX};
    enum { GROUPS = sizeof(hashes) / sizeof(hashes[0]) };
    struct henge_record records[GROUPS][KEYS_COUNT];
    size_t count = 0;
    for (unsigned group = 0; group < GROUPS; group++) {
        count = 0;
        for (unsigned i = 0; i < KEYS_COUNT; i++) {
            struct henge_record record = record_make(driver, "", 0, hashes[group], 1 + i + group);
            record.key = KEYS[i].bytes;
            record.key_bytes = KEYS[i].size;
            records[group][count] = i % 4 == 3 ? record_deleted(record) : record;
            count += i % 3 != 2;
        }
        for (size_t i = 0; i < count; i++) { /* neither in key order nor in its reverse */
            driver_write(driver, CALL_MERGE, &records[group][i * 3 % count], 1);
        }
    }
    for (unsigned group = 0; group < GROUPS; group++) {
        expect_bounds(driver, records[group], count);
    }
    expect_group(driver, (struct henge_group_range){.hash = 2, .from = "", .until = ""}, 0, NULL,
                 0);
}

static void expect_pages(struct driver *driver, const struct henge_record *records, size_t count) {
    for (size_t i = 0; i < count; i += count / 7) {
        const struct henge_record *bound = &records[i];
        const struct henge_group_range forward = {.hash = bound->hash,
                                                  .from = bound->key,
                                                  .from_bytes = bound->key_bytes,
                                                  .until = "",
                                                  .needs_values = true};
        const struct henge_group_range reverse = {.hash = bound->hash,
                                                  .from = "",
                                                  .until = bound->key,
                                                  .until_bytes = bound->key_bytes,
                                                  .is_reverse = true};
        expect_group(driver, forward, i, records, count);
        expect_group(driver, reverse, count / 5, records, count);
    }
}

/* After the reopen, an engine may have to combine the records in its files with those in memory. */
void scans_group_in_pages(struct driver *driver) {
    enum { COUNT = 300, FIRST_NUMBER = 1000 };
    struct henge_record *records = driver_alloc(driver, COUNT * sizeof(*records));
    size_t kept = 0;
    for (unsigned i = 0; i < COUNT; i++) {
        records[i] = record_make(driver, "key", FIRST_NUMBER + i, TOP_BIT, 1);
    }
    driver_write(driver, CALL_MERGE, records, COUNT);
    expect_pages(driver, records, COUNT);
    driver_sync(driver);
    driver_close(driver, driver->check->close);
    driver_open(driver);
    for (unsigned i = 0; i < COUNT; i++) {
        const struct henge_record newer = record_make(driver, "key", FIRST_NUMBER + i, TOP_BIT, 2);
        records[kept] = i % 7 == 0 ? newer : i % 7 == 1 ? record_deleted(newer) : records[i];
        if (i % 7 <= 2) {
            driver_write(driver, i % 7 == 2 ? CALL_REMOVE : CALL_MERGE, &records[kept], 1);
        }
        kept += i % 7 != 2;
    }
    expect_pages(driver, records, kept);
}
