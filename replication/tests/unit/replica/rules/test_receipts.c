/* Which receipts a disk honors, which serial it cites, and when tombstones are under pressure. */
#include "replication/lib/replica/rules/history.h"
#include "replication/lib/replica/rules/ledger.h"
#include "replication/lib/replica/rules/pressure.h"
#include <criterion/criterion.h>

#define STAMP (UINT64_C(7) << 32)

static struct disk_history history = {.id = 1};
static struct ledger ledger;

Test(history, a_restored_disk_cannot_make_up_for_a_lost_serial) {
    const struct receipt kept = history_extend(&history, 11, STAMP + 8);
    struct disk_history copy = history;
    const struct receipt lost = history_extend(&history, 11, STAMP + 10);
    const struct receipt of_lost_run = history_extend(&history, 12, STAMP + 11);
    cr_expect(history_lacks(&copy, of_lost_run));
    (void)history_extend(&copy, 13, STAMP + 20);
    cr_expect_not(history_lacks(&copy, kept));
    cr_expect(history_lacks(&copy, lost));
    cr_expect(history_lacks(&copy, of_lost_run));
}

Test(history, follows_a_storage_that_is_older) {
    const struct receipt receipt = history_extend(&history, 11, STAMP + 8);
    cr_expect_not(history_truncate(&history, 0), "the engine stores no serial");
    cr_expect_not(history_truncate(&history, STAMP + 8));
    cr_expect(history_truncate(&history, STAMP + 7));
    cr_expect(history_lacks(&history, receipt));
}

Test(history, honors_a_receipt_after_any_number_of_restarts) {
    const struct receipt receipt = history_extend(&history, 1, STAMP + 8);
    for (uint32_t run = 2; run < 3 * HISTORY_RUNS; run++) {
        (void)history_extend(&history, run, run);
        cr_assert_not(history_lacks(&history, receipt));
    }
}

static void close_with(uint64_t written_ns, uint64_t serial) {
    ledger_note_tombstone(&ledger, written_ns);
    ledger_begin_close(&ledger);
    ledger_end_close(&ledger, serial);
}

Test(ledger, cites_the_earliest_serial_that_covers_late_tombstones_too) {
    for (uint64_t i = 1; i <= 4; i++) {
        close_with(100 * i, i);
    }
    cr_expect_eq(ledger_serial(&ledger, 299), 2);
    cr_expect_eq(ledger_serial(&ledger, 300), 3);
    close_with(250, 5);
    cr_expect_eq(ledger_serial(&ledger, 249), 2);
    cr_expect_eq(ledger_serial(&ledger, 300), 5);
}

Test(ledger, a_question_waits_for_the_period_of_its_tombstone) {
    cr_expect_eq(ledger_awaited(&ledger, 0), 1);
    close_with(100, 1);
    ledger_note_tombstone(&ledger, 200);
    ledger_begin_close(&ledger);
    ledger_note_tombstone(&ledger, 300);
    for (uint64_t i = 1; i <= 3; i++) {
        cr_expect_eq(ledger_awaited(&ledger, 100 * i), i);
    }
    ledger_abort_close(&ledger);
    cr_expect_eq(ledger_awaited(&ledger, 200), 2);
}

Test(ledger, cites_a_later_serial_once_it_is_full) {
    for (uint64_t i = 1; i <= LEDGER_PERIODS + 10; i++) {
        close_with(i, i);
    }
    cr_expect_eq(ledger_serial(&ledger, 1), 11);
    cr_expect_eq(ledger_serial(&ledger, 12), 12);
}

Test(pressure, builds_up_only_within_a_period) {
    struct pressure pressure = {.bytes_max = 100, .period_ns = 1000};
    cr_expect_not(pressure_charge(&pressure, 1000, 100));
    cr_expect_not(pressure_charge(&pressure, 2000, 100));
    cr_expect(pressure_charge(&pressure, 2001, 1));
    cr_expect_not(pressure_charge(&pressure, 2002, 101), "none has been kept since");
    cr_expect_eq(pressure.until_ns, 2002 + PRESSURE_NS);
}
