/* tests/unit/transfers/test_objects.c - the objects of a store, without a cluster. */
#include "services/transfers/disk.h"
#include "services/transfers/holdings.h"
#include "services/transfers/peer_table.h"
#include "services/transfers/release.h"
#include "services/transfers/source.h"
#include <criterion/criterion.h>
#include <stdio.h>

#define SET(first, last) (&(const struct ranges){.all = &(struct range){first, last}, .count = 1})

static struct memory memory;
static struct schedule schedule;

static void set_up(void) {
    memory_init(&memory, NULL);
    schedule = (struct schedule){.save_ns = TIME_NEVER};
}

TestSuite(objects, .init = set_up);

static void own(struct holdings *holdings, const struct ranges *ranges) {
    struct ranges sets[3] = {0};
    for (int i = 0; i < 3; i++) {
        cr_assert(ranges_unite(&sets[i], &memory, ranges));
    }
    cr_assert(holdings_keep_only(holdings, ranges) && holdings_store(holdings, ranges));
    holdings_adopt(holdings, sets, &sets[2]);
    for (int i = 0; i < 3; i++) {
        ranges_clear(&sets[i], &memory);
    }
    holdings_verify(holdings);
}

Test(objects, a_range_that_is_lost_and_regained_is_incomplete) {
    struct holdings holdings = holdings_of(&memory, &schedule);
    own(&holdings, SET(0, 99));
    cr_assert(holdings_fill(&holdings, (struct range){0, 99}));
    cr_expect(holdings_have_next(&holdings));
    own(&holdings, SET(0, 49));
    own(&holdings, SET(0, 99));
    cr_expect_not(holdings_have_next(&holdings));
    holdings_deinit(&holdings);
}

Test(objects, a_deleted_range_is_no_longer_surplus) {
    struct holdings holdings = holdings_of(&memory, &schedule);
    own(&holdings, SET(0, 99));
    own(&holdings, SET(0, 49));
    cr_expect(holdings_have_surplus(&holdings));
    cr_assert(holdings_delete(&holdings, 0, (struct range){50, 99}));
    cr_expect_not(holdings_have_surplus(&holdings));
    holdings_deinit(&holdings);
}

Test(objects, an_absence_turns_the_complete_ranges_into_a_saved_claim) {
    struct own_disk disk = disk_of(&memory, &schedule);
    cr_expect_not(disk_resume(&disk, &(struct disk_start){.generation = 7, .is_empty = true}));
    disk_take_over(&disk, 0, 7);
    schedule.save_ns = UINT64_MAX;
    cr_assert(disk_doubt(&disk, SET(0, 99), SET(50, 199)));
    cr_expect(disk_is_in_doubt(&disk));
    cr_expect(ranges_include(&disk.claim, SET(50, 99)) && ranges_include(SET(50, 99), &disk.claim));
    cr_expect_eq(schedule.save_ns, 0);
    disk_refuse(&disk, false);
    cr_expect(disk_is_withdrawing(&disk) && disk.claim.count == 0);
    disk_verify(&disk);
}

Test(objects, a_disturbance_ends_the_calm_and_an_old_reader_delays_deletion) {
    const struct release_facts calm = {.is_informed = true, .is_calm = true, .has_released = true};
    struct release release = release_of(10);
    cr_expect_not(release_decide(&release, &calm, 0));
    release_disturb(&release);
    cr_expect_not(release_decide(&release, &calm, 10));
    cr_expect(release_decide(&release, &calm, 20));
    cr_expect_not(release.may_delete);
    release_scanned(&release, 1);
    release_quiesce(&release);
    cr_expect(release_decide(&release, &calm, 21) && release.may_delete);
}

Test(objects, a_higher_serial_invalidates_what_has_been_fetched) {
    const struct range range = {0, 99};
    struct source source = {0};
    source_offered(&source, &memory, 1, 0);
    cr_assert(source_arrived(&source, &memory, range));
    source_want(&source, &memory, range);
    cr_expect_eq(source.wanted.count, 0);
    source_offered(&source, &memory, 2, 0);
    source_want(&source, &memory, range);
    cr_expect(ranges_have(&source.wanted, range) && source.unreported.count == 0);
    source_forget_offers(&source, &memory);
}

Test(objects, a_busy_peer_stays_busy_when_it_takes_another_index) {
    enum { COUNT = 200, BUSY = 130, REMOVED = 3 };
    struct peer_table peers = peer_table_of(&memory);
    char name[HENGE_NAME_BYTES];
    for (uint32_t i = 0; i < COUNT; i++) {
        (void)snprintf(name, sizeof(name), "n%u", i);
        const struct store_peer *peer = peer_table_get(&peers, name);
        cr_assert_eq(peer_table_busy_from(&peers, i), peer);
        peer_table_rest(&peers, peer, false);
    }
    cr_expect_null(peer_table_busy_from(&peers, 0));
    const struct store_peer *last = peers.all[COUNT - 1];
    peer_table_touch(&peers, last);
    peer_table_touch(&peers, peers.all[BUSY]);
    peer_table_remove(&peers, REMOVED);
    cr_expect_eq(peer_table_busy_from(&peers, 0), last);
    cr_expect_eq(peer_table_busy_from(&peers, last->index + 1), peers.all[BUSY]);
    cr_expect_null(peer_table_busy_from(&peers, BUSY + 1));
    peer_table_deinit(&peers);
}
