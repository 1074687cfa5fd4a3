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

TestSuite(tidiness, .init = init, .fini = stores_end, .timeout = 240);

static void expect_restart_of_h3_to_be_advertised(void) {
    run(KEEP / 2);
    for (int i = 0; i < SERVERS; i++) {
        cr_expect_lt(settled_share(i), 1, "h%d", i);
    }
    run(2 * KEEP);
    for (int i = 0; i < SERVERS; i++) {
        cr_expect_eq(settled_share(i), 1, "h%d", i);
        /* Members of one zone share no range. */
        cr_expect(i == 3 || updates_of(i) <= (i % ZONES == 0 ? 0 : 2), "h%d: %u", i, updates_of(i));
    }
}

Test(tidiness, a_restart_is_gossiped_twice_by_each_owner_that_exchanges_data) {
    form_zones();
    restart(3, 0);
    const uint32_t first = own_record(3).version;
    expect_restart_of_h3_to_be_advertised();
    cr_expect_leq(own_record(3).version - first, 2, "it is trusted, and then tidy");
}

Test(tidiness, even_if_the_store_opens_before_the_join) {
    form_zones();
    stores_stop(3);
    run(2 * SECOND);
    start_with_disk(3, -1);
    stores_run(200);
    cr_assert_eq(host_join(3, 0, HOSTS_WAIT_MS), HENGE_OK);
    expect_restart_of_h3_to_be_advertised();
}

Test(tidiness, or_long_after_it) {
    form_zones();
    stores_stop(3);
    cr_assert_eq(host_start(3), HENGE_OK);
    cr_assert_eq(host_join(3, 0, HOSTS_WAIT_MS), HENGE_OK);
    run(5 * SECOND);
    stores_open(3, 0, NULL);
    expect_restart_of_h3_to_be_advertised();
}

Test(tidiness, a_join_is_gossiped_at_most_three_times_by_each_member) {
    form_zones();
    start_empty(JOINER, 0);
    run(4 * KEEP);
    for (int i = 0; i < SERVERS; i++) {
        cr_expect_leq(updates_of(i), i % ZONES == JOINER % ZONES ? 3 : 2, "h%d: %u", i,
                      updates_of(i));
        cr_expect_eq(settled_share(i), 1, "h%d", i);
    }
}

Test(tidiness, a_drain_is_gossiped_at_most_five_times_by_each_member) {
    form_zones();
    drain_and_leave(3);
    run(4 * KEEP);
    for (int i = 0; i < SERVERS; i++) {
        if (i != 3) {
            cr_expect_leq(updates_of(i), i % ZONES == 0 ? 5 : 4, "h%d: %u", i, updates_of(i));
            cr_expect_eq(settled_share(i), 1, "h%d", i);
        }
    }
}

/* The present owners of the ranges that have moved are all tidy. */
Test(tidiness, a_former_owner_pauses_the_ranges_that_it_has_yet_to_delete) {
    form_zones();
    stores_options.keep_ms = 10 * KEEP;
    restart(0, 1);
    stores_options.keep_ms = KEEP;
    start_empty(JOINER, 0);
    run(4 * KEEP);
    cr_assert_eq(stores[0][0].deletes, 0);
    cr_expect_eq(settled_share(JOINER), 0);
    run(9 * KEEP);
    cr_expect_eq(settled_share(JOINER), 1);
}

Test(tidiness, a_fetch_pauses_the_ranges_of_its_member_for_as_long_as_it_lasts) {
    form_zones();
    stores_options.fetches_max = 1024; /* so that those from h0 block no others */
    restart(4, 0);
    stores[4][0].avoids_host_0 = true;
    run(6 * KEEP);
    cr_assert_eq(henge_transfers_waits_for(stores[2][0].transfers, NULL, 0), 0);
    cr_expect_lt(settled_share(3), 1, "it shares ranges with h4, but none with its source");
    restart(4, 0);
    run(4 * KEEP);
    cr_expect_eq(settled_share(2), 1);
}

/* Leaves h4 as the only store that objects. It then has keep_ms until it deletes. */
static void lose_ranges_and_restart(void) {
    stores_options.fetches_max = 1024;
    stores_options.keep_ms = 10 * KEEP;
    restart(4, 0);
    stores_options.keep_ms = KEEP;
    start_empty(JOINER + 1, 0);
    run(3 * KEEP);
    restart(4, 0);
}

Test(tidiness, a_needless_objection_is_withdrawn_during_a_long_fetch) {
    form_zones();
    lose_ranges_and_restart();
    stores[4][0].avoids_host_0 = true;
    run(4 * KEEP);
    cr_assert_gt(stores[4][0].deletes, 0);
    cr_expect_gt(settled_share(1), 0, "only the ranges of h4 and its source are paused");
}

Test(tidiness, a_store_heeds_its_own_objection) {
    form_zones();
    lose_ranges_and_restart();
    for (uint64_t ms = 0; ms < 3 * KEEP; ms += 100) {
        stores_run(100);
        const struct henge_transfers *transfers = stores[4][0].transfers;
        cr_assert(transfers->self->extent != 0 || transfers->settling.calm_ns == TIME_NEVER);
    }
    cr_expect_eq(settled_share(4), 1);
}

Test(tidiness, a_cancelled_join_is_not_waited_for_until_settle_ms) {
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

Test(tidiness, a_stalled_owner_pauses_its_own_ranges) {
    form_zones();
    stores[3][0].is_hung = true;
    run(KEEP);
    cr_expect_eq(settled_share(0), 1);
    cr_expect(settled_share(1) > 0 && settled_share(1) < 1);
}

Test(tidiness, the_value_of_henge_arrived_is_maintained_on_request) {
    start_empty(0, -1);
    stores_options.maintains_arrived = true;
    start_empty(1, 0);
    start_empty(2, 0);
    run(20 * SECOND);
    cr_expect_eq(own_record(0).arrived, 0);
    cr_expect_eq(own_record(1).arrived, own_record(1).fingerprint);
}

/* Every choice changes the ring, and with it the ranges of the founders that have chosen before. */
Test(tidiness, a_founder_does_not_gossip_for_each_choice_of_tokens) {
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

static void note_pause(void *is_logged, enum henge_log_level, const char *line) {
    *(bool *)is_logged |= strstr(line, "may bring back old keys: h3. Restart") != nullptr;
}

Test(tidiness, the_log_names_a_member_whose_repair_has_paused_all_ranges_for_an_hour) {
    static bool is_logged;
    static const struct henge_log log = {.size_bytes = sizeof(log),
                                         .context = &is_logged,
                                         .level = HENGE_LOG_WARN,
                                         .write = note_pause};
    hosts[0].log = &log;
    form(4);
    restart(3, 0);
    stores[3][0].is_stuck = true;
    run(3700 * SECOND);
    cr_expect(is_logged);
}
