/* What stores gossip after a restart, a join or a drain, and which ranges stay settled. */
#include "membership/state/record.h"
#include "membership/state/record_marks.h"
#include "services/transfers/transfers_internal.h"
#include "tests/unit/transfers/quorum_stores.h"
#include <stdio.h>
#include <stdlib.h>

enum { SERVERS = 9, JOINER = SERVERS, ZONES = 3 };
#define KEEP (20 * SECOND)

static uint32_t versions[HOSTS_MAX];

struct own_record {
    uint32_t version;
    uint64_t arrived, fingerprint;
};

static struct own_record own_record(int host) {
    struct henge_reader *reader;
    const struct henge_view *view;
    struct henge_member self;
    cr_assert_eq(henge_reader_create(hosts[host].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    cr_assert_eq(henge_members_by_slot(view, henge_view_self(view), &self), HENGE_OK);
    const struct own_record record = {
        .version = ((const struct record *)self.record)->payload_version / (MARKS_ALL + 1),
        .arrived = strtoull(henge_member_metadata_get(&self, "henge.arrived"), NULL, 16),
        .fingerprint = henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_NEXT))};
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return record;
}

/* Returns how often the host has changed its record since the cluster formed. */
static uint32_t updates_of(int host) {
    return own_record(host).version - versions[host];
}

static void form_zones(void) {
    set_removal_delay(LONG_DELAY);
    stores_options.keep_ms = KEEP;
    for (int i = 0; i < HOSTS_MAX; i++) {
        (void)snprintf(hosts[i].config.zone, sizeof(hosts[i].config.zone), "z%d", i % ZONES);
    }
    form(SERVERS);
    run(4 * KEEP);
    for (int i = 0; i < SERVERS; i++) {
        cr_assert_eq(settled_share(i), 1, "h%d", i);
        versions[i] = own_record(i).version;
    }
}

TestSuite(settled, .init = init, .fini = stores_end, .timeout = 240);

static void expect_a_quiet_restart_of_h3(void) {
    for (uint64_t ms = 0; ms < KEEP / 2; ms += SECOND) {
        run(SECOND);
        cr_assert_eq(settled_share(0), 1, "members of one zone share no range");
        cr_assert(settled_share(1) > 0 && settled_share(1) < 1);
    }
    run(2 * KEEP);
    for (int i = 0; i < SERVERS; i++) {
        cr_expect_eq(settled_share(i), 1, "h%d", i);
        cr_expect(i == 3 || updates_of(i) == 0, "h%d", i);
    }
}

Test(settled, a_restart_pauses_only_its_own_ranges_and_nobody_else_gossips) {
    form_zones();
    restart(3, 0);
    const uint32_t first = own_record(3).version;
    expect_a_quiet_restart_of_h3();
    cr_expect_leq(own_record(3).version - first, 2, "it is trusted, and then complete");
}

Test(settled, even_if_the_store_opens_before_the_join) {
    form_zones();
    stores_stop(3);
    run(2 * SECOND);
    start_with_disk(3, -1);
    stores_run(200);
    cr_assert_eq(host_join(3, 0, HOSTS_WAIT_MS), HENGE_OK);
    expect_a_quiet_restart_of_h3();
}

Test(settled, or_long_after_it) {
    form_zones();
    stores_stop(3);
    cr_assert_eq(host_start(3), HENGE_OK);
    cr_assert_eq(host_join(3, 0, HOSTS_WAIT_MS), HENGE_OK);
    run(5 * SECOND);
    stores_open(3, 0, NULL);
    expect_a_quiet_restart_of_h3();
}

Test(settled, a_join_is_gossiped_only_by_those_that_lose_ranges) {
    form_zones();
    start_empty(JOINER, 0);
    run(4 * KEEP);
    for (int i = 0; i < SERVERS; i++) {
        cr_expect_leq(updates_of(i), i % ZONES == JOINER % ZONES ? 2 : 0, "h%d: %u", i,
                      updates_of(i));
        cr_expect_eq(settled_share(i), 1, "h%d", i);
    }
}

Test(settled, a_drain_is_gossiped_only_by_those_that_gain_ranges) {
    form_zones();
    drain_and_leave(3);
    run(4 * KEEP);
    for (int i = 0; i < SERVERS; i++) {
        if (i != 3) {
            cr_expect_leq(updates_of(i), i % ZONES == 0 ? 2 : 0, "h%d: %u", i, updates_of(i));
            cr_expect_eq(settled_share(i), 1, "h%d", i);
        }
    }
}

static void join_while_h0_keeps_its_keys(void) {
    form_zones();
    stores_options.keep_ms = 10 * KEEP;
    restart(0, 1);
    stores_options.keep_ms = KEEP;
    start_empty(JOINER, 0);
    run(4 * KEEP);
    cr_assert_eq(stores[0][0].deletes, 0);
}

Test(settled, a_former_owner_pauses_the_ranges_that_it_has_yet_to_delete) {
    join_while_h0_keeps_its_keys();
    cr_expect(settled_share(JOINER) > 0 && settled_share(JOINER) < 1);
    run(9 * KEEP);
    cr_expect_eq(settled_share(JOINER), 1);
}

Test(settled, even_after_all_of_their_owners_have_restarted) {
    join_while_h0_keeps_its_keys();
    const double share = settled_share(JOINER);
    for (int i = 1; i <= JOINER; i++) {
        stores_stop(i);
    }
    for (int i = 1; i <= JOINER; i++) {
        start_with_disk(i, 0);
    }
    run(4 * KEEP);
    cr_assert_eq(stores[0][0].deletes, 0);
    cr_expect_eq(settled_share(JOINER), share);
}

Test(settled, a_dead_server_does_not_pause_the_ranges_of_a_restarted_or_new_one) {
    form_zones();
    stores_stop(0);
    run(KEEP);
    restart(3, 1);
    run(4 * KEEP);
    cr_expect_eq(settled_share(3), 1, "members of one zone share no range");
    stores_stop(6);
    stores_wipe(6);
    start_empty(6, 1);
    run(5 * KEEP);
    cr_expect_eq(settled_share(6), 1);
}

Test(settled, unless_no_owner_knows_the_past_of_the_range) {
    form_zones();
    for (int i = 0; i < SERVERS; i++) {
        stores_stop(i);
    }
    for (int i = 1; i < SERVERS; i++) {
        start_with_disk(i, i == 1 ? -1 : 1);
    }
    run(4 * KEEP);
    cr_expect_eq(settled_share(3), 0);
    start_with_disk(0, 1);
    run(4 * KEEP);
    cr_expect_eq(settled_share(3), 1);
}

Test(settled, a_restored_disk_pauses_all_ranges_until_it_has_handed_off) {
    form_zones();
    stores_options.is_restored = true;
    restart(3, 0);
    run(KEEP / 2);
    cr_expect_eq(settled_share(0), 0);
    run(4 * KEEP);
    cr_expect_eq(settled_share(0), 1);
}

/* h1 is hung, so it cannot release the promises for the ranges that it has found settled. */
static void expect_no_fetch_under_a_promise(void) {
    const struct henge_transfers *hung = stores[1][0].transfers;
    uint32_t fetches = 0;
    for (uint64_t ms = 0; ms < KEEP; ms += 100) {
        stores_run(100);
        for (int i = 0; i < SERVERS; i++) {
            const struct henge_transfers *transfers = stores[i][0].transfers;
            for (uint32_t k = 0; k < transfers->fetches_max; k++) {
                const struct fetch *fetch = &transfers->fetches.all[k];
                fetches += fetch->id != 0;
                cr_assert(fetch->id == 0 ||
                              !ranges_overlap(settled_ranges(hung), fetch->plan.range),
                          "h%d", i);
            }
        }
    }
    cr_expect_gt(fetches, 0, "the other ranges are fetched");
}

/* h3 and the other owners then have to fetch from each other. */
static void restart_h3_while_h1_hangs(void) {
    stores_options.fetches_max = 256; /* so that the stuck fetches block no others */
    form_zones();
    set_stuck(true);
    stores[1][0].is_hung = true;
    restart(3, 0);
    stores[3][0].is_stuck = true;
}

Test(settled, a_promise_binds_its_sender_and_the_next_process) {
    restart_h3_while_h1_hangs();
    expect_no_fetch_under_a_promise();
}

Test(settled, until_it_lapses) {
    restart_h3_while_h1_hangs();
    set_stuck(false);
    run(2 * KEEP);
    FOR_EACH_BUSY_PEER(peer, &stores[3][0].transfers->peers) {
        cr_expect_eq(peer->source.wanted.count, 0, "%s", peer->name);
    }
}

Test(settled, a_cancelled_join_is_not_waited_for_until_settle_ms) {
    form_zones();
    stores_options.settle_ms = 2 * KEEP;
    restart(0, 1);
    start_empty(JOINER, 0);
    stores[JOINER][0].is_stuck = true;
    run(3 * KEEP);
    cr_assert_eq(henge_node_leave(hosts[JOINER].node, 5 * SECOND), HENGE_OK);
    stores_stop(JOINER);
    run(KEEP / 2);
    cr_expect_eq(henge_transfers_waits_for(stores[1][0].transfers, NULL, 0), 0);
}

Test(settled, a_stalled_owner_pauses_its_own_ranges) {
    form_zones();
    stores[3][0].is_hung = true;
    run(KEEP);
    cr_expect_eq(settled_share(0), 1);
    cr_expect(settled_share(1) > 0 && settled_share(1) < 1);
}

Test(settled, the_value_of_henge_arrived_is_maintained_on_request) {
    start_empty(0, -1);
    stores_options.maintains_arrived = true;
    start_empty(1, 0);
    start_empty(2, 0);
    run(20 * SECOND);
    cr_expect_eq(own_record(0).arrived, 0);
    cr_expect_eq(own_record(1).arrived, own_record(1).fingerprint);
}

/* Every choice changes the ring, and with it the ranges of the founders that have chosen before. */
Test(settled, a_founder_does_not_gossip_for_each_choice_of_tokens) {
    stores_initializes[0] = false;
    for (int i = 0; i < SERVERS; i++) {
        hosts[i].config.ring_token_choices = 0;
        start_empty(i, i == 0 ? -1 : 0);
        stores_run(20);
        versions[i] = own_record(i).version;
    }
    run(30 * SECOND);
    for (int i = 0; i < SERVERS; i++) {
        cr_expect_eq(updates_of(i), 1, "h%d: %u", i, updates_of(i));
    }
}
