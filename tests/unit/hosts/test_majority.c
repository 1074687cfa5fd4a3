/* Who counts toward a majority: routers, replaced members and restarts, in simulated time.
 * CMakeLists.txt names the mutants that these cases catch. */
#include "tests/support/hosts.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

enum { ROUTER = 0, SERVER = 1 }; /* weights */
enum { SETTLED_MS = 25000, WARNING_S = 60, LONG_MS = 2000 * WARNING_S };

static int count;
static unsigned far_side; /* a bit for each host beyond the partition */
static unsigned alarmed;  /* a bit for each host that has ever raised no_majority */

static bool passes(struct host_datagram *datagram) {
    return (far_side >> datagram->from & 1) == (far_side >> datagram->to & 1);
}

static void partition(unsigned side) {
    far_side = side;
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].has_no_streams = (side >> i & 1) != 0;
    }
}

static void init(void) {
    hosts_begin(1);
    hosts_tap = passes;
    count = 0;
    far_side = alarmed = 0;
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.health_dead_warning_s = WARNING_S;
    }
}

TestSuite(majority, .init = init, .fini = hosts_end, .timeout = 240);

static bool has(int host, const char *condition) {
    return hosts[host].runtime != NULL && henge_condition_is_active(hosts[host].node, condition);
}

static void run(int ms) {
    for (; ms > 0; ms -= 250) {
        hosts_run(250);
        for (int i = 0; i < count; i++) {
            alarmed |= (unsigned)has(i, "no_majority") << i;
        }
    }
}

/* Starts so many new hosts, which join through the first one that is running. */
static void start(int number, uint32_t weight) {
    for (; number > 0; number--, count++) {
        hosts[count].config.weight = weight;
        cr_assert_eq(host_start(count), HENGE_OK);
        int seed = 0;
        while (hosts[seed].runtime == NULL) {
            seed++;
        }
        cr_assert(seed == count || host_join(count, seed, HOSTS_WAIT_MS) == HENGE_OK);
    }
}

static void add(int number, uint32_t weight) {
    start(number, weight);
    run(SETTLED_MS);
}

static void crash(int first, int last) {
    for (int i = first; i <= last; i++) {
        host_stop(i);
    }
    run(SETTLED_MS);
}

static struct henge_down_member down[2 * HOSTS_MAX];

static size_t get_down(int host) {
    size_t total;
    down[0].size_bytes = sizeof(*down);
    cr_assert_eq(henge_down_members_get(hosts[host].node, down, HOSTS_MAX, &total), HENGE_OK);
    return total;
}

static int dead_owners(int host) {
    int owners = 0;
    for (size_t i = get_down(host); i-- > 0;) {
        owners += down[i].owns_nothing == 0;
    }
    return owners;
}

/* Restarts host 1 with its down members, and optionally the live ones. */
static void restart(bool remembers_live) {
    size_t total = get_down(1);
    for (int i = 0; remembers_live && i < count; i++) {
        down[total] =
            (struct henge_down_member){.size_bytes = sizeof(*down), .cause = HENGE_CAUSE_MISSING};
        snprintf(down[total++].name, sizeof(down->name), "h%d", i);
    }
    host_stop(1);
    cr_assert_eq(host_start(1), HENGE_OK);
    cr_assert_eq(henge_down_members_restore(hosts[1].node, down, total), HENGE_OK);
    cr_assert_eq(host_join(1, 0, HOSTS_WAIT_MS), HENGE_OK);
    run(SETTLED_MS);
}

Test(majority, dead_routers_only_warn_for_a_while) {
    hosts[1].config.health_dead_warning_s = 0;
    add(2, SERVER);
    add(4, ROUTER);
    crash(2, 5);
    cr_assert(has(0, "members_down"));
    run(LONG_MS);
    cr_assert(!has(0, "members_down") && has(1, "members_down"));
    restart(true);
    cr_assert_eq(alarmed, 0);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h2"), HENGE_OK);
    cr_assert_eq(get_down(0), 3);
    crash(1, 1);
    cr_assert(has(0, "members_down") && has(0, "no_majority"));
}

Test(majority, a_single_server_outlives_its_routers) {
    add(1, SERVER);
    add(8, ROUTER);
    crash(1, 8);
    run(LONG_MS);
    cr_assert(alarmed == 0 && !has(0, "isolated"));
}

Test(majority, live_routers_do_not_make_up_for_servers) {
    add(3, SERVER);
    add(3, ROUTER);
    partition(0x6);
    run(LONG_MS);
    cr_assert_eq(alarmed, 0x39);
}

Test(majority, without_owners_all_members_count) {
    add(3, ROUTER);
    crash(1, 2);
    run(LONG_MS);
    cr_assert(has(0, "no_majority") && has(0, "members_down"));
}

static void install(uint64_t version, const char *name) {
    const struct henge_ring_member member = {.size_bytes = sizeof(member),
                                             .name = name,
                                             .vnodes = 1,
                                             .weight = 1,
                                             .ring_state = HENGE_RING_ACTIVE};
    cr_assert_eq(henge_node_install_ring(hosts[0].node, version, &member, 1, NULL, 0), HENGE_OK);
    run(SETTLED_MS);
}

Test(majority, an_installed_ring_names_the_owners) {
    add(1, ROUTER);
    add(2, SERVER);
    install(1, "h0");
    crash(1, 2);
    run(LONG_MS);
    cr_assert(alarmed == 0 && !has(0, "members_down"));
    install(2, "h1");
    cr_assert(has(0, "no_majority") && has(0, "members_down"));
    install(3, "h0");
    cr_assert_not(has(0, "no_majority"));
    install(4, "no-member");
    cr_assert(has(0, "no_majority"));
}

/* Replaces the oldest of three servers for each letter: the new one starts Before or After. */
static void replace_in_turn(const char *order) {
    add(3, SERVER);
    for (int old = 0; order[old] != '\0'; old++) {
        add(order[old] == 'B', SERVER);
        crash(old, old);
        add(order[old] == 'A', SERVER);
    }
    run(LONG_MS);
    cr_assert_eq(alarmed, 0);
    for (int i = count - 3; i < count; i++) {
        cr_assert_not(has(i, "members_down"), "h%d", i);
    }
    partition(1U << (count - 1));
    run(LONG_MS);
    cr_assert_eq(alarmed, far_side);
}

Test(majority, successors_start_after_each_death) {
    replace_in_turn("AAAAAA");
}

Test(majority, successors_start_before_each_death) {
    replace_in_turn("BBBBBB");
}

Test(majority, successors_start_in_either_order) {
    replace_in_turn("BABBAABA");
}

Test(majority, waiting_replaces_no_owner) {
    add(5, SERVER);
    for (int i = 4; i >= 2; i--) {
        crash(i, i);
        run(LONG_MS);
        cr_assert(has(0, "members_down"));
    }
    cr_assert_eq(alarmed, 0x3);
}

Test(majority, a_minority_replaces_no_owner) {
    add(5, SERVER);
    partition(0x1c);
    run(LONG_MS);
    add(1, SERVER);
    restart(true);
    run(LONG_MS);
    cr_assert(has(0, "no_majority") && has(1, "no_majority") && !has(2, "no_majority"));
}

Test(majority, a_spreading_failure_replaces_no_owner) {
    add(3, SERVER);
    add(1, SERVER);
    host_stop(1);
    for (int ms = 0; ms < SETTLED_MS && host_stats(0).members_suspect == 0; ms += 250) {
        run(250);
    }
    run(2750); /* host 1 dies before the next failure is detected */
    cr_assert_eq(get_down(0), 0);
    crash(2, 2);
    cr_assert(has(0, "no_majority") && has(3, "no_majority"));
}

Test(majority, a_restart_replaces_no_owner) {
    add(4, SERVER);
    crash(3, 3);
    for (int remembers_live = 0; remembers_live < 2; remembers_live++) {
        restart(remembers_live);
        cr_assert(dead_owners(0) == 1 && dead_owners(1) == 1);
    }
    cr_assert_eq(henge_node_leave(hosts[1].node, HOSTS_WAIT_MS), HENGE_OK);
    run(SETTLED_MS);
    restart(false);
    cr_assert(dead_owners(0) == 1 && dead_owners(1) == 1);
    add(1, SERVER);
    restart(true);
    cr_assert(dead_owners(0) == 0 && dead_owners(1) == 0);
}

Test(majority, an_owner_counts_during_the_removal_delay) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.ring_removal_delay_ms = LONG_MS;
    }
    add(3, SERVER);
    crash(2, 2);
    add(1, SERVER);
    cr_assert_eq(dead_owners(0), 1);
    run(LONG_MS);
    cr_assert(dead_owners(0) == 0 && dead_owners(3) == 0);
}

/* The router sees every replacement. */
static void replace_five(int interval_ms) {
    add(1, ROUTER);
    add(3, SERVER);
    for (int old = 1; old <= 5; old++) {
        host_stop(old);
        run(interval_ms / 2);
        start(1, SERVER);
        run(interval_ms / 2);
    }
    run(LONG_MS + SETTLED_MS);
    cr_assert_not(has(0, "no_majority"));
}

Test(majority, replacements_may_overlap_the_removal_delay) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.ring_removal_delay_ms = LONG_MS;
    }
    replace_five(20000);
    cr_assert_eq(dead_owners(0), 0);
}

Test(majority, replacements_may_follow_each_other_closely) {
    replace_five(7000);
}

Test(majority, a_full_list_forgets_routers_first) {
    hosts[0].config.members_max = HOSTS_MAX;
    add(1, SERVER);
    /* The struct of an older application ends before owns_nothing. */
    struct henge_down_member member = {
        .size_bytes = offsetof(struct henge_down_member, owns_nothing), .owns_nothing = 1};
    for (int i = 0; i < 3 * HOSTS_MAX; i++) {
        snprintf(member.name, sizeof(member.name), "m%d", i);
        cr_assert_eq(henge_down_members_restore(hosts[0].node, &member, 1), HENGE_OK);
        member.size_bytes = sizeof(member);
    }
    cr_assert(dead_owners(0) == 1 && has(0, "no_majority"));
}

static void expect_one_ring(struct henge_events *events[2], enum henge_event_cause cause) {
    for (int i = 0; i < 2; i++) {
        struct henge_event event;
        cr_assert(henge_events_next(events[i], &event) == HENGE_OK && event.cause == cause, "h%d",
                  i);
        cr_assert_eq(henge_events_next(events[i], &event), HENGE_EMPTY);
    }
}

Test(majority, ring_events_tell_routers_from_servers) {
    struct henge_events *events[2];
    struct henge_reader *reader; /* host 1 has none, so it builds no rings */
    add(2, SERVER);
    cr_assert_eq(henge_reader_create(hosts[0].node, "test", &reader), HENGE_OK);
    henge_reader_destroy(reader);
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(
            henge_events_subscribe(hosts[i].node, 1U << HENGE_RING_CHANGED, 16, &events[i]),
            HENGE_OK);
    }
    for (uint32_t weight = ROUTER; weight <= SERVER; weight++) {
        const enum henge_event_cause cause =
            weight == ROUTER ? HENGE_CAUSE_SAME_OWNERS : HENGE_CAUSE_UNKNOWN;
        add(1, weight);
        expect_one_ring(events, cause);
        crash(count - 1, count - 1);
        expect_one_ring(events, cause);
    }
    henge_events_unsubscribe(events[0]);
    henge_events_unsubscribe(events[1]);
}
