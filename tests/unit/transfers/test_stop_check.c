/* tests/unit/transfers/test_stop_check.c - ok-to-stop in gossip mode (henge/maintenance.h). */
#include "membership/state/store_marker.h"
#include "henge/maintenance.h"
#include "tests/unit/transfers/stores.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

enum { ROUTER = 8 };

static struct henge_stop_report report;
static char reason[HENGE_REASON_BYTES];
static uint32_t stopping; /* a bit for each host in the last answer */

TestSuite(stop_check, .fini = stores_end);

static void configure(const char *key, const char *value) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        cr_assert_eq(henge_config_set(&hosts[i].config, key, value, NULL, 0), HENGE_OK);
    }
}

static void begin(uint32_t replicas) {
    stores_begin(replicas);
    configure("ring.policy", "storage");
    hosts[ROUTER].config.weight = 0;
}

static void start_without_store(int host) {
    hosts[host].config.ring_await_data = 0;
    cr_assert_eq(host_start(host), HENGE_OK);
    cr_assert(host == 0 || host_join(host, 0, HOSTS_WAIT_MS) == HENGE_OK);
}

static void note_member(void *unused, const struct henge_stop_member *member) {
    (void)unused;
    stopping |= (uint32_t)member->is_stopping << strtol(member->name + 1, NULL, 10);
}

static enum henge_status ask(int asker, struct henge_stop_query query) {
    struct henge_stop_check *check;
    enum henge_status status;
    query.size_bytes = sizeof(query);
    query.on_member = note_member;
    report = (struct henge_stop_report){.size_bytes = sizeof(report)};
    stopping = 0;
    cr_assert_eq(henge_stop_check_create(hosts[asker].node, &check), HENGE_OK);
    for (int tries = 0; (status = henge_stop_check_run(check, &query, &report, reason,
                                                       sizeof(reason))) == HENGE_BUSY;
         tries++) {
        cr_assert_lt(tries, 200);
        stores_run(100);
    }
    henge_stop_check_destroy(check);
    return status;
}

static enum henge_stop_result may_stop(int asker, const char *name) {
    cr_assert_eq(ask(asker, (struct henge_stop_query){.members = &name, .members_count = 1}),
                 HENGE_OK, "%s", reason);
    return report.result;
}

static void start_with_router(int owners) {
    stores_start_all(owners);
    start_without_store(ROUTER);
    stores_run(2000);
}

Test(stop_check, the_next_member_waits_until_a_restarted_one_has_its_data) {
    begin(3);
    start_with_router(4);
    cr_expect_eq(may_stop(ROUTER, "h2"), HENGE_STOP_SAFE, "%s", reason);
    stores_stop(1);
    cr_assert_eq(host_start(1), HENGE_OK);
    cr_assert_eq(host_join(1, 0, HOSTS_WAIT_MS), HENGE_OK);
    cr_expect_eq(may_stop(ROUTER, "h2"), HENGE_STOP_NO_QUORUM, "it has no store yet");
    stores_open(1, 0, NULL);
    stores[1][0].is_stuck = true;
    stores_run(5000);
    cr_expect_eq(may_stop(ROUTER, "h2"), HENGE_STOP_NO_QUORUM);
    cr_expect(report.without_quorum > 0.2 && report.already_without_quorum == 0);
    cr_expect_eq(may_stop(2, "h1"), HENGE_STOP_SAFE, "%s", reason);
    cr_expect_eq(may_stop(2, "h8"), HENGE_STOP_SAFE, "%s", reason);
    stores_stop(1);
    stores_start(1, 0);
    stores_settle();
    cr_expect_eq(may_stop(ROUTER, "h2"), HENGE_STOP_SAFE, "%s", reason);
}

static bool deafens_router(struct host_datagram *datagram) {
    return datagram->to != ROUTER || datagram->from != 1;
}

Test(stop_check, an_outdated_view_is_not_trusted) {
    begin(3);
    start_with_router(4);
    cr_assert_eq(henge_node_set_serving(hosts[1].node, false), HENGE_OK);
    cr_expect_eq(may_stop(ROUTER, "h2"), HENGE_STOP_NO_QUORUM, "the update was in flight");
    cr_assert_eq(henge_node_set_serving(hosts[1].node, true), HENGE_OK);
    cr_expect_eq(may_stop(ROUTER, "h2"), HENGE_STOP_SAFE, "%s", reason);

    /* The router can still reach h1 over a stream. */
    hosts_tap = deafens_router;
    cr_expect_eq(may_stop(ROUTER, "h2"), HENGE_STOP_SAFE, "%s", reason);
    hosts_tap = NULL;

    /* A new process answers at the address, and has not joined. */
    stores_stop(1);
    hosts[1].config.data_dir[0] = '\0';
    cr_assert_eq(host_start(1), HENGE_OK);
    cr_expect_neq(may_stop(ROUTER, "h2"), HENGE_STOP_SAFE);
}

Test(stop_check, a_partitioned_node_says_no) {
    begin(3);
    start_with_router(4);
    hosts[ROUTER].is_cut_off = true;
    cr_expect_neq(may_stop(ROUTER, "h2"), HENGE_STOP_SAFE);
    stores_run(60000);
    cr_expect_eq(may_stop(ROUTER, "h2"), HENGE_STOP_STALE_VIEW);
}

Test(stop_check, the_next_ring_needs_its_quorums_too) {
    begin(3);
    stores_start_all(4);
    stores_start(4, 0);
    stores[4][0].is_stuck = true;
    stores_run(5000);
    cr_expect_eq(may_stop(0, "h2"), HENGE_STOP_NO_QUORUM);
    cr_expect_eq(may_stop(0, "h4"), HENGE_STOP_SAFE, "%s", reason);
}

Test(stop_check, a_draining_member_counts_only_while_it_is_complete) {
    begin(3);
    stores_start_all(5);
    cr_assert_eq(henge_node_set_ring_state(hosts[4].node, HENGE_RING_DRAINING), HENGE_OK);
    stores_settle();
    cr_expect_eq(may_stop(0, "h2"), HENGE_STOP_SAFE, "%s", reason);
    henge_transfers_destroy(stores[4][0].transfers);
    stores_open(4, 0, NULL);
    stores[4][0].is_stuck = true;
    stores_run(5000);
    cr_expect_eq(may_stop(0, "h2"), HENGE_STOP_NO_QUORUM);
}

Test(stop_check, every_store_of_a_member_must_be_complete) {
    begin(3);
    stores_start_all(4);
    for (int i = 0; i < 3; i++) {
        stores_open(i, 1, "second");
    }
    stores_run(10000);
    cr_expect_eq(may_stop(0, "h2"), HENGE_STOP_NO_QUORUM);
    stores_open(3, 1, "second");
    stores_settle();
    cr_expect_eq(may_stop(0, "h2"), HENGE_STOP_SAFE, "%s", reason);
}

Test(stop_check, two_replicas_cannot_spare_an_owner) {
    begin(2);
    start_with_router(4);
    cr_expect_eq(may_stop(ROUTER, "h2"), HENGE_STOP_NO_QUORUM);
    cr_expect(strstr(reason, "fewer than three replicas") != NULL, "%s", reason);
}

/* Makes h0 to h5 advertise only the first five fields of their markers. */
static void truncate_markers(void) {
    char texts[6][STORE_MARKER_BYTES];
    for (int i = 0; i < 6; i++) {
        struct henge_reader *reader;
        const struct henge_view *view;
        struct henge_member self;
        struct markers markers;
        cr_assert_eq(henge_reader_create(hosts[i].node, "marker", &reader), HENGE_OK);
        henge_reader_begin(reader, &view);
        cr_assert_eq(henge_members_by_slot(view, henge_view_self(view), &self), HENGE_OK);
        record_markers(self.record, &markers);
        henge_reader_end(reader);
        henge_reader_destroy(reader);
        (void)snprintf(texts[i], sizeof(texts[i]), "0 0 1 %08x 0", markers.all[0].digest);
    }
    for (int i = 0; i < 6; i++) {
        henge_transfers_destroy(stores[i][0].transfers);
        stores[i][0].transfers = NULL;
        cr_assert_eq(henge_node_set_metadata(hosts[i].node, "henge.store.00", texts[i]), HENGE_OK);
    }
}

Test(stop_check, a_marker_without_replicas_vouches_for_nothing) {
    const char *const two[] = {"h1", "h2"};
    const struct henge_stop_query both = {.members = two, .members_count = 2};
    begin(5);
    start_with_router(6);
    cr_assert_eq(ask(ROUTER, both), HENGE_OK);
    cr_expect_eq(report.result, HENGE_STOP_SAFE, "%s", reason);
    truncate_markers();
    cr_assert_eq(ask(ROUTER, both), HENGE_OK);
    cr_expect_eq(report.result, HENGE_STOP_NO_QUORUM);
    cr_expect(henge_condition_is_active(hosts[ROUTER].node, "data_incomplete"));
}

Test(stop_check, roles_have_their_own_quorums_and_share_the_majority) {
    begin(3);
    configure("ring.roles", "db");
    stores_options.role = "db";
    for (int i = 0; i < 7; i++) {
        (void)snprintf(hosts[i].config.role, sizeof(hosts[i].config.role), i < 3 ? "db" : "web");
    }
    stores_start_all(3);
    for (int i = 3; i < 7; i++) {
        start_without_store(i);
    }
    hosts[ROUTER].config.ring_roles[0] = '\0';
    start_without_store(ROUTER);
    stores_run(60000);
    cr_expect_not(henge_condition_is_active(hosts[3].node, "data_incomplete"));
    cr_expect_neq(may_stop(ROUTER, "h1"), HENGE_STOP_SAFE, "it cannot see the ring of db");
    stores_stop(5);
    stores_stop(6);
    stores_run(40000);
    cr_expect_eq(may_stop(3, "h1"), HENGE_STOP_SAFE, "%s", reason);
    stores_stop(4);
    stores_run(40000);
    cr_expect_eq(may_stop(3, "h1"), HENGE_STOP_NO_MAJORITY, "%s", reason);
}

Test(stop_check, zones_and_batches_without_transfers) {
    const char *const zone = "z1", *const typo = "z9";
    begin(3);
    for (int i = 0; i < 6; i++) {
        (void)snprintf(hosts[i].config.zone, sizeof(hosts[i].config.zone), "z%d", i % 3);
        start_without_store(i);
    }
    stores_run(10000);
    cr_assert_eq(ask(0, (struct henge_stop_query){.zones = &zone, .zones_count = 1}), HENGE_OK);
    cr_expect(report.result == HENGE_STOP_SAFE && stopping == (1 << 1 | 1 << 4), "%s", reason);
    cr_assert_eq(ask(0, (struct henge_stop_query){.batch_max = 6}), HENGE_OK);
    cr_expect(report.result == HENGE_STOP_SAFE && stopping == (1 << 0 | 1 << 3), "%x", stopping);
    stores_stop(5);
    cr_assert_eq(ask(0, (struct henge_stop_query){.batch_max = 6}), HENGE_OK);
    cr_expect(report.result == HENGE_STOP_SAFE && stopping == (1 << 2 | 1 << 5), "%x", stopping);
    cr_expect_eq(ask(0, (struct henge_stop_query){.zones = &typo, .zones_count = 1}),
                 HENGE_NOT_FOUND);
    cr_expect_eq(ask(0, (struct henge_stop_query){0}), HENGE_INVALID);
}
