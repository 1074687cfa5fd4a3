/* Members that are alive, but not serving. In simulated time. */
#include "tests/support/hosts.h"
#include <criterion/criterion.h>
#include <stdio.h>

enum { COUNT = 5, KEYS = 64, SPREAD_MS = 200, SETTLED_MS = 10000, STALL_MS = 400 };

static struct henge_reader *reader; /* of host 0 */

static void start(int host) {
    cr_assert_eq(host_start(host), HENGE_OK);
    cr_assert(host == 0 || host_join(host, 0, HOSTS_WAIT_MS) == HENGE_OK);
}

static void init(void) {
    hosts_begin(1);
    for (int i = 0; i < COUNT; i++) {
        snprintf(hosts[i].config.role, sizeof(hosts[i].config.role), "cache");
        cr_assert_eq(henge_config_set(&hosts[i].config, "ring.roles", "cache", NULL, 0), HENGE_OK);
    }
}

static void begin(void) {
    for (int i = 0; i < COUNT; i++) {
        start(i);
    }
    hosts_run(SETTLED_MS);
    cr_assert_eq(henge_reader_create(hosts[0].node, "test", &reader), HENGE_OK);
}

static void end(void) {
    henge_reader_destroy(reader);
    hosts_end();
}

TestSuite(serving, .init = init, .fini = end, .timeout = 120);

static void set_serving(int host, bool is_serving) {
    cr_assert_eq(henge_node_set_serving(hosts[host].node, is_serving), HENGE_OK);
}

/* `idle` has a bit for each host that is not serving. Returns the first owner that is up. */
static uint32_t check_flags(const struct henge_view *view, const struct henge_route *route,
                            unsigned idle) {
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    bool is_any_serving = false;
    for (uint32_t i = 0; i < route->owners_count; i++) {
        is_any_serving |= henge_view_is_serving(view, route->owners[i].slot);
    }
    uint32_t first = HENGE_NO_SLOT;
    for (uint32_t i = route->owners_count; i-- > 0;) {
        const struct henge_route_owner owner = route->owners[i];
        const int host = henge_ring_name(ring, owner.slot)[1] - '0';
        const bool is_alive = hosts[host].runtime != NULL, is_idle = (idle >> host & 1) != 0;
        const bool is_used = is_alive && !(is_idle && is_any_serving);
        cr_assert(henge_view_is_up(view, owner.slot) == is_alive &&
                      henge_view_is_serving(view, owner.slot) == (is_alive && !is_idle) &&
                      ((owner.flags & HENGE_OWNER_NOT_SERVING) != 0) == (is_alive && is_idle) &&
                      ((owner.flags & HENGE_OWNER_UP) != 0) == is_used,
                  "h%d has the flags %x, while %x are idle", host, owner.flags, idle);
        first = is_used ? owner.slot : first;
    }
    return first;
}

static void check_key(const struct henge_view *view, uint64_t hash, size_t count, unsigned idle) {
    static const uint32_t loads[HOSTS_MAX];
    struct henge_route route;
    struct henge_endpoint owner;
    cr_assert_eq(henge_view_route(view, hash, count, &route), HENGE_OK);
    const uint32_t first = check_flags(view, &route, idle);
    cr_assert_eq(henge_view_route_many(view, &hash, 1, count, &route), HENGE_OK);
    cr_assert_eq(check_flags(view, &route, idle), first);
    cr_assert_eq(henge_view_route_of_role(view, "cache", hash, count, &route), HENGE_OK);
    cr_assert_eq(check_flags(view, &route, idle), first);
    const enum henge_status status = henge_view_locate(view, hash, count, &owner);
    cr_assert_eq(status == HENGE_OK ? owner.slot : HENGE_NO_SLOT, first);
    cr_assert_eq(henge_view_locate_many(view, &hash, 1, count, &owner), HENGE_OK);
    cr_assert_eq(owner.slot, first);
    cr_assert_eq(henge_ring_pick(henge_view_ring(view, HENGE_RING_CURRENT), hash, count, loads, 1),
                 first);
}

static void expect_routes(unsigned idle) {
    const struct henge_view *view;
    henge_reader_begin(reader, &view);
    for (size_t key = 0; key < KEYS; key++) {
        check_key(view, henge_ring_hash(&key, sizeof(key)), 1 + key % COUNT, idle);
    }
    henge_reader_end(reader);
}

static void try_every_subset(int running) {
    const uint64_t version = host_stats(0).ring_version;
    for (unsigned idle = 1U << running; idle-- > 0;) {
        for (int i = 0; i < running; i++) {
            set_serving(i, (idle >> i & 1) == 0);
        }
        hosts_run(SPREAD_MS);
        expect_routes(idle);
        hosts_run(2000);
        cr_assert_eq(host_stats(0).members_not_serving, (uint64_t)__builtin_popcount(idle));
        cr_assert_eq(host_stats(0).is_serving, (idle & 1) == 0);
        cr_assert_eq(henge_condition_is_active(hosts[0].node, "members_not_serving"), idle != 0);
    }
    cr_assert_eq(host_stats(0).ring_version, version);
}

Test(serving, routes_skip_a_member_unless_no_live_owner_serves) {
    begin();
    try_every_subset(COUNT);
}

Test(serving, an_installed_ring_with_a_dead_owner_follows_the_same_rule) {
    struct henge_ring_member members[COUNT];
    begin();
    for (int i = 0; i < COUNT; i++) {
        members[i] = (struct henge_ring_member){.size_bytes = sizeof(members[i]),
                                                .name = hosts[i].config.name,
                                                .role = "cache",
                                                .vnodes = 1000,
                                                .weight = 4,
                                                .ring_state = HENGE_RING_ACTIVE};
    }
    cr_assert_eq(henge_node_install_ring(hosts[0].node, 1, members, COUNT, NULL, 0), HENGE_OK);
    set_serving(COUNT - 1, false);
    hosts_run(SPREAD_MS);
    host_stop(COUNT - 1);
    hosts_run(2 * (uint64_t)SETTLED_MS);
    try_every_subset(COUNT - 1);
}

Test(serving, the_setting_applies_from_the_first_record_and_survives_other_updates) {
    struct henge_events *events;
    struct henge_event event;
    hosts[1].config.health_serving = 0;
    begin();
    cr_assert(host_stats(1).members_not_serving == 1 && host_stats(1).is_serving == 0);
    expect_routes(1U << 1);
    cr_assert_eq(henge_node_set_metadata(hosts[1].node, "port", "1"), HENGE_OK);
    hosts_run(SETTLED_MS);
    expect_routes(1U << 1);

    cr_assert_eq(henge_events_subscribe(hosts[0].node, 1 << HENGE_MEMBER_UPDATED, 16, &events),
                 HENGE_OK);
    for (int i = 0; i < 4; i++) {
        set_serving(1, i < 2);
        hosts_run(1000);
    }
    cr_assert(henge_events_next(events, &event) == HENGE_OK && event.cause == HENGE_CAUSE_SERVING);
    cr_assert(henge_events_next(events, &event) == HENGE_OK &&
              event.cause == HENGE_CAUSE_NOT_SERVING);
    cr_assert_eq(henge_events_next(events, &event), HENGE_EMPTY);
    henge_events_unsubscribe(events);

    host_stop(1);
    hosts[1].config.health_serving = 1;
    start(1);
    hosts_run(SETTLED_MS);
    expect_routes(0);
}

static void expect_after_stall(unsigned idle) {
    hosts_run(STALL_MS * 5 / 4 + SPREAD_MS);
    expect_routes(idle);
}

Test(serving, a_stalled_watchdog_counts_only_on_request) {
    struct henge_watchdog *watchdog, *ignored;
    hosts[1].config.health_stall_ms = STALL_MS;
    begin();
    cr_assert_eq(henge_watchdog_create(hosts[1].node, &watchdog), HENGE_OK);
    cr_assert_eq(henge_watchdog_create(hosts[2].node, &ignored), HENGE_OK);
    henge_watchdog_progress(ignored);
    for (int i = 0; i < 20; i++) {
        henge_watchdog_progress(watchdog);
        hosts_run(STALL_MS - 10);
        cr_assert_eq(host_stats(1).is_serving, 1);
    }
    expect_after_stall(1U << 1);
    henge_watchdog_idle(watchdog);
    expect_after_stall(0);

    /* Neither the application nor the watchdog withdraws the other's report. */
    henge_watchdog_sync_begin(watchdog);
    expect_after_stall(1U << 1);
    set_serving(1, true);
    cr_assert_eq(host_stats(1).is_serving, 0);
    set_serving(1, false);
    henge_watchdog_sync_end(watchdog);
    expect_after_stall(1U << 1);
    set_serving(1, true);
    expect_after_stall(0);
}

static bool serves_after_check(bool has_passed, unsigned ttl_ms, uint64_t wait_ms) {
    cr_assert_eq(henge_node_report_check(hosts[1].node, has_passed, ttl_ms), HENGE_OK);
    hosts_run(wait_ms);
    return host_stats(1).is_serving != 0;
}

Test(serving, a_check_expires_and_is_independent_of_the_operator) {
    hosts[1].config.health_serving = 0;
    begin();
    cr_assert(serves_after_check(true, 5000, 4900), "it overrides the initial value");
    cr_assert(serves_after_check(true, 5000, 4900));
    cr_assert_not(serves_after_check(true, 5000, 5100));
    set_serving(1, true);
    hosts_run(SETTLED_MS);
    cr_assert_eq(host_stats(0).members_not_serving, 1);
    cr_assert(serves_after_check(true, 0, SETTLED_MS));
    cr_assert_not(serves_after_check(false, 5000, SETTLED_MS));
    set_serving(1, false);
    cr_assert_not(serves_after_check(true, 5000, 2000));
    set_serving(1, true);
    cr_assert(serves_after_check(true, 5000, 2000));
}

Test(serving, all_routes_skip_a_node_once_it_has_prepared_its_restart) {
    begin();
    cr_assert_eq(henge_node_prepare_restart(hosts[1].node, HOSTS_WAIT_MS), HENGE_OK);
    for (int i = 0; i < COUNT; i++) {
        cr_assert_eq(host_stats(i).members_not_serving, 1);
    }
    set_serving(1, true);
    cr_assert_not(serves_after_check(true, 0, SPREAD_MS));
    expect_routes(1U << 1);

    host_stop(1);
    start(1);
    hosts_run(SETTLED_MS);
    expect_routes(0);

    cr_assert_eq(henge_node_prepare_restart(hosts[2].node, 0), HENGE_TIMEOUT);
    hosts_run(SPREAD_MS);
    expect_routes(1U << 2);
    cr_assert_eq(henge_node_leave(hosts[2].node, HOSTS_WAIT_MS), HENGE_OK);
}
