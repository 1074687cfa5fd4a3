/* What a member reports about its own link: packet_loss and declared_dead. In simulated time, with
 * default settings. */
#include "base/random.h"
#include "core/runtime/runtime_internal.h"
#include "tests/support/hosts.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>
#include <string.h>

enum { NAMED_S = 60, SETTLED_MS = 15000, NOWHERE = HOSTS_MAX - 1 };

static int count;  /* hosts 0 .. count - 1 are running */
static int inside; /* the first so many have the fault */
static unsigned loss_percent;
static struct random dice;

TestSuite(link_quality, .fini = hosts_end, .timeout = 300);

static void form_as(int size, int faulty, uint64_t seed, enum henge_ring_policy policy) {
    hosts_end();
    hosts_begin(seed);
    dice = random_of_seed(seed);
    count = size;
    inside = faulty;
    for (int i = 0; i < size; i++) {
        hosts[i].config.ring_policy = policy;
        cr_assert_eq(host_start(i), HENGE_OK);
        cr_assert(i == 0 || host_join(i, 0, HOSTS_WAIT_MS) == HENGE_OK);
    }
    hosts_run(SETTLED_MS);
}

static void form(int size, int faulty, uint64_t seed) {
    form_as(size, faulty, seed, HENGE_RING_POLICY_CACHE);
}

static bool has(int host, const char *condition) {
    return henge_condition_is_active(hosts[host].node, condition);
}

static bool becomes(int host, const char *condition, bool is_active) {
    for (int second = 0; second < NAMED_S && has(host, condition) != is_active; second++) {
        hosts_run(1000);
    }
    return has(host, condition) == is_active;
}

static bool cause_has(int host, const char *condition, const char *text) {
    static struct henge_condition_state states[HENGE_CONDITIONS_MAX];
    size_t active;
    states[0].size_bytes = sizeof(states[0]);
    cr_assert_eq(henge_conditions_get(hosts[host].node, states, HENGE_CONDITIONS_MAX, &active),
                 HENGE_OK);
    for (size_t i = 0; i < active; i++) {
        if (strcmp(states[i].name, condition) == 0) {
            return strstr(states[i].cause, text) != NULL;
        }
    }
    return false;
}

/* Runs for this long, during which no host from `first` on raises either condition. */
static void expect_silence(int seconds, int first) {
    for (int second = 0; second < seconds; second++) {
        hosts_run(1000);
        for (int i = first; i < count; i++) {
            cr_assert_not(has(i, "packet_loss") || has(i, "declared_dead"), "h%d of %d", i, count);
        }
    }
}

static bool crosses(int from, int to) {
    return (from < inside) != (to < inside);
}

static bool lose_crossing(struct host_datagram *datagram) {
    return !crosses(datagram->from, datagram->to) || random_below(&dice, 100) >= loss_percent;
}

static bool lose_any(struct host_datagram *datagram) {
    (void)datagram;
    return random_below(&dice, 100) >= loss_percent;
}

static void lose(bool (*tap)(struct host_datagram *), unsigned percent) {
    hosts_tap = tap;
    loss_percent = percent;
}

static int block_incoming(int from, int to) {
    return from >= inside && to < inside ? NOWHERE : to;
}

static int block_crossing(int from, int to) {
    return crosses(from, to) ? NOWHERE : to;
}

static void heal(void) {
    hosts_tap = NULL;
    hosts_stream_route = NULL;
}

/* --- Packet loss --- */

Test(link_quality, only_the_member_with_a_lossy_link_warns_and_no_key_moves) {
    static const int sizes[] = {3, 5, 9};
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        form(sizes[i], 1, i + 1);
        const uint64_t ring = host_stats(1).ring_fingerprint;
        lose(lose_crossing, 40);
        cr_assert(becomes(0, "packet_loss", true), "%d members", count);
        expect_silence(60, 1);
        cr_assert(cause_has(0, "packet_loss", "only on a retry") ||
                  cause_has(0, "packet_loss", "only over TCP"));
        cr_assert_eq(host_stats(1).ring_fingerprint, ring);
        heal();
        cr_assert(becomes(0, "packet_loss", false));
    }
}

Test(link_quality, a_group_that_only_streams_reach_warns_and_stays_alive) {
    form(7, 2, 1);
    lose(lose_crossing, 100);
    cr_assert(becomes(0, "packet_loss", true));
    expect_silence(60, inside);
    cr_assert(cause_has(0, "packet_loss", "only over TCP"));
    cr_assert_not(has(0, "declared_dead"));
    cr_assert_eq(host_stats(6).members_alive, 7U);
}

Test(link_quality, blocked_udp_is_not_also_reported_as_loss) {
    form(3, 1, 1);
    lose(lose_crossing, 100);
    cr_assert(becomes(0, "udp_blocked", true));
    expect_silence(60, 0);
    heal();
    expect_silence(30, 0);
}

static bool cut_first_from_most(struct host_datagram *datagram) {
    return datagram->from == 1 || datagram->to == 1 || !crosses(datagram->from, datagram->to);
}

static int route_first_to_second_only(int from, int to) {
    return from == 1 || to == 1 ? to : block_crossing(from, to);
}

Test(link_quality, broken_links_are_not_also_reported_as_loss) {
    form(5, 1, 1);
    hosts_tap = cut_first_from_most;
    hosts_stream_route = route_first_to_second_only;
    expect_silence(90, 0);
    cr_assert(has(0, "members_unreachable"));
}

Test(link_quality, moderate_loss_raises_nothing, TIER_CI) {
    form(9, 0, 1);
    lose(lose_any, 10);
    expect_silence(600, 0);
}

Test(link_quality, the_tcp_transport_reports_no_loss) {
    form(5, 1, 1);
    hosts[0].runtime->config.transport = HENGE_TRANSPORT_TCP; /* only the diagnosis sees it */
    lose(lose_crossing, 40);
    expect_silence(90, 0);
}

/* --- A firewall that passes only outgoing connections --- */

static void close_firewall(void) {
    lose(lose_crossing, 100);
    hosts_stream_route = block_incoming;
    for (int i = 0; i < inside; i++) {
        cr_assert(becomes(i, "declared_dead", true) || becomes(i, "declared_dead", true),
                  "h%d, one of %d in %d", i, inside, count);
    }
}

static void expect_to_stay_dead(int seconds) {
    hosts_run(SETTLED_MS);
    const uint64_t refutations = host_stats(0).refutations;
    for (int second = 0; second < seconds; second++) {
        hosts_run(1000);
        cr_assert(has(0, "declared_dead"), "%d in %d, after %d s", inside, count, second);
        cr_assert_not(has(0, "packet_loss") || has(count - 1, "declared_dead"));
        cr_assert_not(henge_node_has_majority(hosts[0].node));
        cr_assert_eq(host_stats(count - 1).members_alive, (uint64_t)(count - inside));
    }
    cr_assert_eq(host_stats(0).refutations, refutations);
}

static void expect_return(void) {
    heal();
    hosts_run(10000);
    expect_silence(1, 0);
    for (int i = 0; i < count; i++) {
        cr_assert_eq(host_stats(i).members_alive, (uint64_t)count, "h%d of %d", i, count);
        cr_assert(henge_node_has_majority(hosts[i].node), "h%d of %d", i, count);
    }
}

/* The longer faults last until the others have forgotten the dead members. */
Test(link_quality, members_behind_a_firewall_report_their_death_and_do_not_refute_it, TIER_CI) {
    static const struct {
        int size, inside, seconds;
    } cases[] = {{7, 2, 20}, {7, 3, 200}, {4, 2, 20}, {5, 1, 200}, {14, 2, 200}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        form(cases[i].size, cases[i].inside, i + 1);
        close_firewall();
        expect_to_stay_dead(cases[i].seconds);
        expect_return();
    }
}

/* In a larger cluster, polling the others takes longer. A node that meanwhile fetches the member
 * table over TCP finds its death there, and refutes it. */
Test(link_quality, an_early_refutation_does_not_start_the_poll_again, TIER_CI) {
    for (int i = 0; i < 4; i++) {
        form_as(NOWHERE, 1 + i / 2, (uint64_t)i + 1,
                i % 2 == 0 ? HENGE_RING_POLICY_CACHE : HENGE_RING_POLICY_STORAGE);
        close_firewall();
        expect_to_stay_dead(20);
        cr_assert_leq(host_stats(0).refutations, 2U, "case %d", i);
        cr_assert_not(has(0, "address_unreachable"), "case %d", i);
    }
}

Test(link_quality, with_the_storage_policy_they_keep_their_keys_and_return_in_place) {
    form_as(7, 2, 1, HENGE_RING_POLICY_STORAGE);
    const uint64_t ring = host_stats(6).ring_fingerprint;
    close_firewall();
    expect_to_stay_dead(20);
    heal();
    for (int tenth = 0; tenth < 300; tenth++) {
        hosts_run(100);
        cr_assert_eq(host_stats(6).ring_fingerprint, ring);
    }
    expect_return();
}

Test(link_quality, a_restart_behind_the_firewall_does_not_hide_the_death) {
    form(7, 2, 1);
    close_firewall();
    host_stop(0);
    cr_assert_eq(host_start(0), HENGE_OK);
    cr_assert_eq(host_join(0, 1, HOSTS_WAIT_MS), HENGE_OK);
    cr_assert(becomes(0, "declared_dead", true));
    expect_to_stay_dead(20);
    expect_return();
}

Test(link_quality, a_majority_behind_the_firewall_is_not_dead) {
    form(7, 5, 1);
    lose(lose_crossing, 100);
    hosts_stream_route = block_incoming;
    for (int second = 0; second < 90; second++) {
        hosts_run(1000);
        cr_assert_not(has(0, "declared_dead"));
    }
    cr_assert(has(6, "no_majority"));
}

Test(link_quality, a_member_without_udp_still_refutes_a_death_that_a_partition_caused) {
    form(5, 1, 1);
    lose(lose_crossing, 100);
    cr_assert(becomes(0, "udp_blocked", true));
    hosts_stream_route = block_crossing;
    while (host_stats(4).members_dead == 0) {
        hosts_run(100);
    }
    hosts_stream_route = NULL;
    expect_silence(90, 0);
    cr_assert_eq(host_stats(4).members_alive, 5U);
}
