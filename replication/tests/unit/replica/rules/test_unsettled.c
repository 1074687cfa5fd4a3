/* The list of unsettled keys: its versions, its order of review and eviction, and its table. */
#include "replication/lib/replica/rules/unsettled.h"
#include "replication/tests/unit/replica/rules/versions.h"
#include <criterion/criterion.h>

static struct blocks blocks;
static struct unsettled list;

static void begin(void) {
    blocks_init(&blocks, NULL, 16 << 20);
    unsettled_init(&list, &blocks, false);
}

static void end(void) {
    unsettled_verify(&list);
    unsettled_free(&list);
    blocks_deinit(&blocks);
    cr_expect_eq(blocks_held(&blocks), 0);
}

TestSuite(unsettled, .init = begin, .fini = end);

/* Lists version 10 at time 0. Pairs of keys share a hash. */
static struct entry *add(uint32_t key, enum line line) {
    const struct henge_record record = {
        .hash = key / 2, .version = version_at(10), .key = &key, .key_bytes = sizeof(key)};
    cr_assert_null(unsettled_find(&list, &record));
    struct entry *entry = unsettled_add(&list, &record, line, 0);
    cr_assert_eq(unsettled_find(&list, &record), entry);
    unsettled_verify(&list);
    return entry;
}

static struct entry *due_at(uint64_t now_ns) {
    uint64_t due_ns;
    struct entry *entry = unsettled_next_due(&list, now_ns, &due_ns);
    return due_ns <= now_ns ? entry : NULL;
}

Test(unsettled, an_entry_stays_until_its_newest_version_is_settled) {
    struct entry *entry = add(0, LINE_WAITING);
    unsettled_extend(&list, entry, version_at(5), LINE_WAITING, 0);
    unsettled_extend(&list, entry, version_at(20), LINE_WAITING, 0);
    cr_expect_not(unsettled_settle(&list, entry, version_at(4), 0));
    cr_expect_eq(unsettled_oldest(&list).low, version_at(5).low);
    cr_expect_not(unsettled_settle(&list, entry, version_at(10), 0));
    cr_expect_eq(unsettled_oldest(&list).low, version_at(10).low + 1);
    cr_expect(unsettled_settle(&list, entry, version_at(20), 0));
}

Test(unsettled, a_sent_write_is_in_doubt_until_the_newest_has_committed) {
    struct entry *entry = add(0, LINE_WAITING);
    entry_note_sent(entry, version_at(10), false);
    unsettled_extend(&list, entry, version_at(20), LINE_WAITING, 0);
    entry_note_sent(entry, version_at(20), false);
    cr_expect(unsettled_is_committed(&list, entry, version_at(9)));
    cr_expect_not(unsettled_is_committed(&list, entry, version_at(10)));
    entry_note_committed(entry, version_at(10));
    cr_expect_not(unsettled_may_check(&list, entry, version_at(20), EPOCH));
    entry_note_committed(entry, version_at(20));
    entry_note_sent(entry, version_at(20), true);
    cr_expect(unsettled_is_committed(&list, entry, version_at(20)));
    cr_expect(unsettled_may_check(&list, entry, version_at(20), EPOCH));
}

Test(unsettled, an_evicted_failure_casts_doubt_on_all_earlier_writes_under_its_token) {
    const struct entry *entry = add(0, LINE_DUE);
    unsettled_note_doubt(&list, version_at(20));
    unsettled_note_doubt(&list, version_at(15));
    cr_expect_not(unsettled_is_committed(&list, NULL, version_at(20)));
    cr_expect(unsettled_is_committed(&list, NULL, version_at(21)));
    cr_expect_not(unsettled_may_check(&list, entry, version_at(10), EPOCH));
    cr_expect(unsettled_may_check(&list, entry, version_at(10), EPOCH + 1));
}

Test(unsettled, parked_entries_are_evicted_first_and_spared_ones_last) {
    struct entry *due = add(0, LINE_DUE), *waiting = add(1, LINE_WAITING);
    struct entry *parked = add(2, LINE_DUE);
    unsettled_park(&list, parked);
    cr_expect_null(unsettled_victim(&list, 0));
    list.bytes_max = 1;
    cr_assert(unsettled_victim(&list, 0) == parked && unsettled_spare(&list, parked));
    cr_assert_eq(unsettled_victim(&list, 0), waiting);
    unsettled_remove(&list, waiting);
    cr_assert(unsettled_victim(&list, 0) == due && !unsettled_spare(&list, due));
    unsettled_remove(&list, due);
    unsettled_remove(&list, parked);
    cr_expect_null(unsettled_victim(&list, 0), "one entry always fits");
}

Test(unsettled, a_missed_write_is_reviewed_before_a_backlog) {
    const struct entry *backlog = add(0, LINE_DUE), *missed = add(1, LINE_WAITING);
    cr_expect_eq(due_at(SETTLE_WAIT_NS - 1), backlog);
    cr_expect_eq(due_at(SETTLE_WAIT_NS), missed);
}

Test(unsettled, the_third_attempt_in_an_epoch_parks_an_entry) {
    struct entry *entry = add(0, LINE_DUE);
    for (uint64_t epoch = 1; epoch <= 2; epoch++) {
        for (int attempt = 1; attempt <= 3; attempt++) {
            unsettled_note_review(&list, entry, epoch, 0);
            cr_expect_eq(unsettled_note_attempt(&list, entry), attempt == 3);
        }
        cr_expect_null(due_at(SETTLE_WAIT_NS));
        unsettled_unpark(&list);
        cr_expect_eq(due_at(0), entry);
    }
}

Test(unsettled, only_a_newer_version_wakes_a_parked_entry) {
    struct entry *entry = add(0, LINE_DUE);
    unsettled_park(&list, entry);
    unsettled_extend(&list, entry, version_at(10), LINE_DUE, 0);
    cr_expect_null(due_at(0));
    unsettled_extend(&list, entry, version_at(11), LINE_DUE, 0);
    cr_expect_eq(due_at(0), entry);
}

Test(unsettled, an_id_does_not_find_a_later_entry_of_its_key) {
    struct entry *entry = add(0, LINE_DUE);
    const uint64_t id = entry->id;
    unsettled_remove(&list, entry);
    (void)add(0, LINE_DUE);
    cr_expect_null(unsettled_find_id(&list, id));
}

Test(unsettled, a_walk_visits_every_entry_while_the_table_grows) {
    enum { OLD_KEYS = 10, ALL_KEYS = 100 };
    uint32_t keys = 0, visited = 0;
    uint64_t cursor = 0;
    while (keys < OLD_KEYS) {
        (void)add(keys++, LINE_DUE);
    }
    const uint32_t bits = list.bits;
    do {
        for (const struct entry *entry = unsettled_next_bucket(&list, &cursor); entry != NULL;
             entry = entry->next_in_bucket) {
            visited += entry->hash < OLD_KEYS / 2;
        }
        if (keys < ALL_KEYS) {
            (void)add(keys++, LINE_DUE);
        }
    } while (cursor != 0);
    cr_expect_gt(list.bits, bits);
    cr_expect_eq(visited, OLD_KEYS);
}

Test(unsettled, running_out_of_memory_leaves_the_list_unchanged) {
    (void)add(0, LINE_DUE);
    blocks.bytes_max = 0;
    cr_expect_null(add(1, LINE_DUE));
    cr_expect_eq(list.count, 1);
}
