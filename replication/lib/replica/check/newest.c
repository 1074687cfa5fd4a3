/* replication/lib/replica/check/newest.c - the rule for henge_record.is_newest.
 *
 * The hint changes no result, so an engine that ignores it passes. One that writes such a record
 * without a lookup must still replace the old one, and compare the records that follow with it. */
#include "replication/lib/replica/check/newest.h"
#include "replication/lib/replica/check/expect.h"

enum { KEYS = 4, SHARED_HASH = 7 };

static struct henge_record version_of(struct driver *driver, unsigned key, uint64_t counter,
                                      bool is_newest) {
    struct henge_record record =
        record_make(driver, "key", key, key < 2 ? SHARED_HASH : key, counter);
    record.is_newest = is_newest;
    return record;
}

/* The first round finds no old records. Later ones find values, tombstones and a removed key. */
void merges_newest(struct driver *driver) {
    for (uint64_t round = 0, base = 0; round < KEYS; round++, base += 10) {
        struct henge_record batch[4 * KEYS], expected[KEYS];
        for (unsigned i = 0; i < KEYS; i++) {
            const struct henge_record newest = version_of(driver, i, base + 5, true);
            expected[i] = i == round ? record_deleted(newest) : newest;
            batch[i] = version_of(driver, i, base + 3, true);
            batch[KEYS + i] = version_of(driver, i, base + 2, false);
            batch[2 * KEYS + i] = expected[i];
            batch[3 * KEYS + i] = version_of(driver, i, base + 4, false);
        }
        driver_write(driver, CALL_MERGE, batch, sizeof(batch) / sizeof(*batch));
        expect_contents(driver, "after a merge in which some records are the newest", expected,
                        KEYS);
        driver_write(driver, CALL_MERGE, &batch[KEYS], KEYS);
        expect_contents(driver, "after merging older versions over the newest", expected, KEYS);
        driver_sync(driver);
        if (round % 2 == 1) {
            driver_close(driver, driver->check->close);
            driver_open(driver);
            expect_contents(driver, "after merging the newest, and a reopen", expected, KEYS);
        }
        expected[KEYS - 1].is_newest = false;
        driver_write(driver, CALL_REMOVE, &expected[KEYS - 1], 1);
        expect_contents(driver, "after a remove of the newest version", expected, KEYS - 1);
    }
}
