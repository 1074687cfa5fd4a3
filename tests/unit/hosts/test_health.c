/* Members that say that they are ill, or are found slow; and their versions. In simulated time. */
#include "tests/support/hosts.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

enum { VNODES = 8, SETTLED_MS = 15000, LATE_MS = 150, HELD_MAX = 256 };

static int count;
static struct henge_reader *readers[HOSTS_MAX];

static void begin(int hosts_count) {
    count = hosts_count;
    for (int i = 0; i < count; i++) {
        cr_assert_eq(host_start(i), HENGE_OK);
        cr_assert(i == 0 || host_join(i, 0, HOSTS_WAIT_MS) == HENGE_OK);
        cr_assert_eq(henge_reader_create(hosts[i].node, "test", &readers[i]), HENGE_OK);
    }
    cr_assert(hosts_settle());
    hosts_run(SETTLED_MS);
}

static void init(void) {
    hosts_begin(1);
}

static void end(void) {
    for (int i = 0; i < count; i++) {
        henge_reader_destroy(readers[i]);
    }
    hosts_end();
}

TestSuite(health, .init = init, .fini = end, .timeout = 120);

struct seen {
    enum henge_health health;
    bool is_reduced, is_found_slow;
    uint32_t points, metadata_count;
};

static struct seen seen_by(int observer, int host) {
    const struct henge_view *view;
    struct henge_member member;
    henge_reader_begin(readers[observer], &view);
    cr_assert_eq(henge_members_find(view, hosts[host].config.name, &member), HENGE_OK);
    const struct seen seen = {henge_member_health(&member), henge_member_is_reduced(&member),
                              henge_member_is_found_slow(&member), member.weight * member.vnodes,
                              member.metadata_count};
    henge_reader_end(readers[observer]);
    return seen;
}

static size_t ring_points(int host) {
    const struct henge_view *view;
    henge_reader_begin(readers[host], &view);
    const size_t points = henge_ring_points_count(henge_view_ring(view, HENGE_RING_CURRENT));
    henge_reader_end(readers[host]);
    return points;
}

static void say(int host, enum henge_health health) {
    cr_assert_eq(henge_node_set_health(hosts[host].node, health), HENGE_OK);
}

/* Lets the time pass. No ring is empty meanwhile, and then all are one, with so many points. */
static void expect_ring(size_t points) {
    for (int ms = 0; ms < SETTLED_MS; ms += 100) {
        hosts_run(100);
        for (int i = 0; i < count; i++) {
            cr_assert_gt(ring_points(i), 0);
        }
    }
    for (int i = 0; i < count; i++) {
        cr_assert_eq(ring_points(i), points, "h%d has %zu points, not %zu", i, ring_points(i),
                     points);
        cr_assert_eq(host_stats(i).ring_fingerprint, host_stats(0).ring_fingerprint);
    }
}

static struct henge_events *subscribe(int host) {
    struct henge_events *events;
    cr_assert_eq(henge_events_subscribe(hosts[host].node, 1 << HENGE_MEMBER_UPDATED, 64, &events),
                 HENGE_OK);
    return events;
}

/* `causes` ends with UNKNOWN. Ends the subscription. */
static void expect_causes(struct henge_events *events, const char *name,
                          const enum henge_event_cause *causes) {
    struct henge_event event;
    for (; *causes != HENGE_CAUSE_UNKNOWN; causes++) {
        cr_assert_eq(henge_events_next(events, &event), HENGE_OK);
        cr_assert_eq(event.cause, *causes, "%s", henge_event_cause_text(event.cause));
        cr_assert_str_eq(event.name, name);
    }
    cr_assert_eq(henge_events_next(events, &event), HENGE_EMPTY);
    henge_events_unsubscribe(events);
}

Test(health, a_slow_member_keeps_half_and_a_failing_one_nothing) {
    begin(4);
    struct henge_events *events = subscribe(0);
    say(3, HENGE_SLOW);
    cr_assert_eq(seen_by(3, 3).health, HENGE_SLOW, "at once");
    expect_ring(3 * VNODES + VNODES / 2);
    say(3, HENGE_SLOW);
    say(3, HENGE_FAILING);
    expect_ring(3 * VNODES);
    const struct seen seen = seen_by(0, 3);
    cr_assert(seen.health == HENGE_FAILING && seen.is_reduced && seen.metadata_count == 0);
    say(3, HENGE_HEALTHY);
    expect_ring(4 * VNODES);
    expect_causes(events, "h3",
                  (const enum henge_event_cause[]){HENGE_CAUSE_SLOW, HENGE_CAUSE_REDUCED,
                                                   HENGE_CAUSE_FAILING, HENGE_CAUSE_REDUCED,
                                                   HENGE_CAUSE_HEALTHY, HENGE_CAUSE_RESTORED,
                                                   HENGE_CAUSE_UNKNOWN});
    cr_assert_eq(henge_node_set_health(hosts[0].node, (enum henge_health)3), HENGE_INVALID);
}

Test(health, the_rule_is_that_of_the_ill_member_and_can_change) {
    hosts[3].config.health_slow_percent = 100;
    begin(4);
    say(3, HENGE_SLOW);
    expect_ring(4 * VNODES);
    cr_assert_not(seen_by(0, 3).is_reduced);
    hosts[3].config.health_slow_percent = 1;
    cr_assert_eq(henge_node_reconfigure(hosts[3].node, &hosts[3].config, NULL, 0), HENGE_OK);
    expect_ring(3 * VNODES + 1);
}

Test(health, what_the_owner_sets_meanwhile_holds_afterwards) {
    begin(4);
    say(3, HENGE_FAILING);
    expect_ring(3 * VNODES);
    cr_assert_eq(henge_node_set_weight(hosts[3].node, 3), HENGE_OK);
    cr_assert_eq(henge_node_set_metadata(hosts[3].node, "disk", "new"), HENGE_OK);
    cr_assert_eq(henge_node_leave(hosts[3].node, HOSTS_WAIT_MS), HENGE_OK);
    cr_assert_eq(host_join(3, 0, HOSTS_WAIT_MS), HENGE_OK);
    expect_ring(3 * VNODES);
    cr_assert_eq(seen_by(0, 3).health, HENGE_FAILING, "also in the next generation");
    say(3, HENGE_SLOW);
    expect_ring(3 * VNODES + 3 * VNODES / 2);
    cr_assert_eq(henge_node_set_metadata(hosts[3].node, "disk", "old"), HENGE_OK);
    say(3, HENGE_HEALTHY);
    expect_ring(6 * VNODES);
}

Test(health, only_so_many_give_up_keys_and_the_failing_first) {
    begin(8);
    for (int i = 0; i < 3; i++) {
        say(i, HENGE_SLOW);
    }
    expect_ring(7 * VNODES); /* two of them have half */
    say(6, HENGE_FAILING);
    say(7, HENGE_FAILING);
    expect_ring(6 * VNODES);
    cr_assert(seen_by(0, 6).points == 0 && seen_by(0, 7).points == 0);
}

Test(health, no_key_moves_when_all_are_ill_at_once) {
    begin(5);
    const uint64_t version = host_stats(0).ring_version;
    for (int i = 0; i < count; i++) {
        say(i, HENGE_FAILING);
    }
    expect_ring(5 * VNODES);
    cr_assert_eq(host_stats(0).ring_version, version);
}

Test(health, keys_come_back_when_most_fall_ill) {
    begin(5);
    say(0, HENGE_FAILING);
    expect_ring(4 * VNODES);
    say(1, HENGE_FAILING);
    say(2, HENGE_FAILING);
    expect_ring(5 * VNODES);
}

Test(health, two_that_take_turns_leave_no_ring_empty) {
    begin(2);
    say(0, HENGE_FAILING);
    expect_ring(VNODES);
    say(0, HENGE_HEALTHY);
    say(1, HENGE_FAILING);
    expect_ring(VNODES);
    cr_assert_eq(seen_by(0, 1).points, 0);
}

Test(health, the_only_member_of_a_role_keeps_its_keys) {
    snprintf(hosts[3].config.role, sizeof(hosts[3].config.role), "index");
    begin(4);
    say(3, HENGE_FAILING);
    expect_ring(4 * VNODES);
}

Test(health, a_health_that_flaps_moves_keys_once) {
    begin(4);
    const uint64_t version = host_stats(0).ring_version;
    for (int i = 0; i < 20; i++) {
        say(3, i % 2 == 0 ? HENGE_FAILING : HENGE_HEALTHY);
        hosts_run(3000);
    }
    cr_assert_eq(host_stats(0).ring_version, version + 1);
}

/* A network that delays some datagrams. */

static bool (*is_late)(const struct host_datagram *datagram);
static struct {
    struct host_datagram datagram;
    uint64_t due_ms;
} held[HELD_MAX];
static size_t held_in, held_out;

static bool hold_late(struct host_datagram *datagram) {
    if (!is_late(datagram)) {
        return true;
    }
    cr_assert_lt(held_in - held_out, HELD_MAX);
    held[held_in % HELD_MAX].datagram = *datagram;
    held[held_in++ % HELD_MAX].due_ms = hosts_now_ms() + LATE_MS;
    return false;
}

static void run_delayed(bool (*test)(const struct host_datagram *datagram), uint64_t ms) {
    is_late = test;
    hosts_tap = hold_late;
    for (const uint64_t until_ms = hosts_now_ms() + ms; hosts_now_ms() < until_ms; hosts_run(10)) {
        for (; held_out < held_in && held[held_out % HELD_MAX].due_ms <= hosts_now_ms();
             held_out++) {
            hosts_deliver(&held[held_out % HELD_MAX].datagram);
        }
    }
}

static bool is_from_h1(const struct host_datagram *datagram) {
    return datagram->from == 1;
}

static bool is_from_h1_to_h2(const struct host_datagram *datagram) {
    return datagram->from == 1 && datagram->to == 2;
}

static bool is_any(const struct host_datagram *datagram) {
    return datagram != NULL;
}

static bool is_none(const struct host_datagram *datagram) {
    return datagram == NULL;
}

static void expect_found_slow(int hosts_count) {
    begin(hosts_count);
    struct henge_events *events = subscribe(0);
    run_delayed(is_from_h1, 60000);
    for (int i = 0; i < count; i++) {
        cr_assert(seen_by(i, 1).is_found_slow, "h%d", i);
        cr_assert_eq(ring_points(i), (size_t)count * VNODES, "it is a report only");
    }
    run_delayed(is_none, 30000);
    expect_causes(events, "h1",
                  (const enum henge_event_cause[]){HENGE_CAUSE_FOUND_SLOW, HENGE_CAUSE_FOUND_FAST,
                                                   HENGE_CAUSE_UNKNOWN});
}

Test(health, one_slow_member_of_twelve_is_named_everywhere) {
    expect_found_slow(12);
}

Test(health, one_slow_member_of_three_is_named_everywhere) {
    expect_found_slow(3);
}

Test(health, a_slow_link_or_a_slow_network_blames_nobody) {
    begin(3);
    struct henge_events *events = subscribe(0);
    run_delayed(is_from_h1_to_h2, 60000);
    run_delayed(is_any, 60000);
    expect_causes(events, "", (const enum henge_event_cause[]){HENGE_CAUSE_UNKNOWN});
}

static uint64_t packets_in_a_minute(uint32_t slow_ms) {
    uint64_t packets = 0;
    for (int i = 0; i < 5; i++) {
        hosts[i].config.health_slow_ms = slow_ms;
    }
    begin(5);
    for (int i = 0; i < count; i++) {
        packets -= host_stats(i).packets_sent;
    }
    hosts_run(60000);
    for (int i = 0; i < count; i++) {
        packets += host_stats(i).packets_sent;
    }
    return packets;
}

Test(health, a_healthy_cluster_sends_nothing_for_it) {
    const uint64_t without = packets_in_a_minute(0);
    end();
    init();
    cr_assert_eq(packets_in_a_minute(100), without);
}

Test(health, members_tell_their_version_and_features) {
    const struct henge_view *view;
    struct henge_member member;
    struct henge_version version;
    char text[16];
    begin(2);
    henge_reader_begin(readers[0], &view);
    cr_assert_eq(henge_members_find(view, "h1", &member), HENGE_OK);
    cr_assert_eq(henge_member_version(&member, &version), HENGE_OK);
    cr_assert_eq(henge_view_features(view), version.features);
    henge_reader_end(readers[0]);
    snprintf(text, sizeof(text), "%u.%u.%u", version.major, version.minor, version.patch);
    cr_assert_str_eq(text, henge_version_text());
    cr_assert_eq(version.features, 2 * HENGE_FEATURE_UPDATE_TREE - 1);
    cr_assert_str_eq(henge_feature_text(HENGE_FEATURE_KEY_ROTATION), "key-rotation");
    cr_assert_null(henge_feature_text(version.features));
}
