/* Half-working networks, incomplete joins, load-balanced seeds and members that differ, as the
 * health conditions and the log report them. In simulated time, with default settings. */
#include "base/random.h"
#include "core/runtime/runtime_internal.h"
#include "tests/support/hosts.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

enum {
    NAMED_MS = 30000, /* every failure must be named within this time */
    SETTLED_MS = 15000,
    SERVICE = HOSTS_MAX - 1, /* a load balancer's address; no node runs there */
    NOWHERE = HOSTS_MAX - 2,
    SMALL_BYTES = 400
};

static const int sizes[] = {3, 5, 10};
enum { SIZES = sizeof(sizes) / sizeof(sizes[0]) };

static const char *const network_conditions[] = {
    "udp_blocked",  "address_lost",    "address_unreachable", "join_incomplete",
    "rings_differ", "settings_differ", "declared_dead"};

static int count;  /* hosts 0 .. count - 1 have been started */
static int victim; /* the host with the fault */
static int merges_logged, loops_logged;
static struct random dice;

static void on_log(void *context, enum henge_log_level level, const char *line) {
    (void)context;
    (void)level;
    merges_logged += strstr(line, "merging two clusters") != NULL;
    loops_logged += strstr(line, "points to this node itself") != NULL;
}

static void reset(void) {
    static const struct henge_log log = {
        .size_bytes = sizeof(log), .level = HENGE_LOG_WARN, .write = on_log};
    hosts_end();
    hosts_begin(1);
    dice = random_of_seed(1);
    count = merges_logged = loops_logged = 0;
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].log = &log;
    }
}

TestSuite(network, .init = reset, .fini = hosts_end, .timeout = 300);

static int start(void) {
    cr_assert_eq(host_start(count), HENGE_OK);
    return count++;
}

/* Starts a cluster of `size` further hosts. */
static void form(int size) {
    const int first = start();
    for (int i = 1; i < size; i++) {
        cr_assert_eq(host_join(start(), first, HOSTS_WAIT_MS), HENGE_OK);
    }
    hosts_run(SETTLED_MS);
}

static bool has(int host, const char *condition) {
    return henge_condition_is_active(hosts[host].node, condition);
}

static bool becomes(int host, const char *condition, bool is_active) {
    for (int ms = 0; ms < NAMED_MS && has(host, condition) != is_active; ms += 100) {
        hosts_run(100);
    }
    return has(host, condition) == is_active;
}

static void expect_cause(int host, const char *condition, const char *text) {
    static struct henge_condition_state states[HENGE_CONDITIONS_MAX];
    const char *cause = "";
    size_t active;
    states[0].size_bytes = sizeof(states[0]);
    cr_assert_eq(henge_conditions_get(hosts[host].node, states, HENGE_CONDITIONS_MAX, &active),
                 HENGE_OK);
    for (size_t i = 0; i < active; i++) {
        cause = strcmp(states[i].name, condition) == 0 ? states[i].cause : cause;
    }
    cr_assert_not_null(strstr(cause, text), "%s: '%s' lacks '%s'", condition, cause, text);
}

/* No running host but `except` raises a network condition for this long. */
static void expect_quiet(int duration_ms, int except) {
    for (int ms = 0; ms < duration_ms; ms += 100) {
        hosts_run(100);
        for (int i = 0; i < count; i++) {
            for (size_t j = 0; j < sizeof(network_conditions) / sizeof(network_conditions[0]);
                 j++) {
                cr_assert(i == except || hosts[i].node == NULL || !has(i, network_conditions[j]),
                          "%s on h%d of %d", network_conditions[j], i, count);
            }
        }
    }
}

static int alive_at(int host) {
    return (int)host_stats(host).members_alive;
}

/* --- Blocked datagrams --- */

static bool block_inbound(struct host_datagram *datagram) {
    return datagram->to != victim;
}

static bool block_outbound(struct host_datagram *datagram) {
    return datagram->from != victim;
}

Test(network, a_member_with_blocked_udp_reports_it_and_keeps_its_ring_current) {
    for (int i = 0; i < 2 * SIZES; i++) {
        reset();
        form(sizes[i / 2]);
        victim = count - 1;
        hosts_tap = i % 2 == 0 ? block_inbound : block_outbound;
        cr_assert(becomes(victim, "udp_blocked", true), "case %d", i);
        cr_assert_eq(host_join(start(), 0, HOSTS_WAIT_MS), HENGE_OK);
        cr_assert_eq(henge_node_set_weight(hosts[victim].node, 2), HENGE_OK);
        expect_quiet(SETTLED_MS, victim);
        cr_assert(has(victim, "udp_blocked"));
        cr_assert_eq(alive_at(victim), count);
        cr_assert_eq(host_stats(victim).ring_fingerprint, host_stats(0).ring_fingerprint);
        hosts_tap = NULL;
        cr_assert(becomes(victim, "udp_blocked", false));
    }
}

static int cut_victim_from_first(int from, int to) {
    return from == victim && to == 0 ? NOWHERE : to;
}

static bool block_once_first_is_contacted(struct host_datagram *datagram) {
    if (datagram->from == victim && datagram->to == 0) {
        hosts_tap = block_outbound;
    }
    return hosts_tap != block_outbound;
}

/* In some cases, the first probe that fails is that of the healthy member. It is then suspected
 * before the block is diagnosed, and the next periodic probe of it may come too late. */
Test(network, blocked_udp_and_a_failed_link_get_no_healthy_member_declared_dead,
     TIER_CI_SANITIZED_LONG) {
    for (int i = 0; i < 16; i++) {
        reset();
        form(i < SIZES ? sizes[i] : NOWHERE);
        hosts_run(3000 * (uint64_t)i);
        victim = count - 1;
        hosts_tap = i < SIZES ? block_inbound : block_once_first_is_contacted;
        hosts_stream_route = cut_victim_from_first;
        for (int second = 0; second < 90; second++) {
            hosts_run(1000);
            cr_assert_eq(host_stats(victim).members_dead, 0U, "case %d", i);
        }
        cr_assert_eq(alive_at(victim), count, "case %d", i);
    }
}

static bool block_both(struct host_datagram *datagram) {
    return block_inbound(datagram) && block_outbound(datagram);
}

static int separate_victim_and_first(int from, int to) {
    return (from == victim && to == 0) || (from == 0 && to == victim) ? NOWHERE : to;
}

/* The second member can then still probe the victim, but not probe on its behalf by datagram. */
static bool block_both_and_indirect_probes(struct host_datagram *datagram) {
    return block_both(datagram) && (datagram->from != 1 || datagram->to != 0);
}

static int separate_first_from_both(int from, int to) {
    return from == 1 && to == 0 ? NOWHERE : separate_victim_and_first(from, to);
}

Test(network,
     an_indirect_prober_that_reaches_the_target_only_over_a_stream_prevents_a_wrong_death) {
    form(3);
    victim = 2;
    hosts_tap = block_both_and_indirect_probes;
    hosts_stream_route = separate_victim_and_first;
    hosts_run(120000);
    cr_assert_eq(host_stats(victim).members_dead, 0U);
    cr_assert_eq(alive_at(victim), count);
}

Test(network, a_member_with_blocked_udp_gets_a_wrong_death_refuted_indirectly) {
    form(3);
    victim = 2;
    hosts_tap = block_both_and_indirect_probes;
    hosts_stream_route = separate_first_from_both;
    for (int second = 0; host_stats(victim).members_dead == 0; second++) {
        cr_assert_lt(second, 600);
        hosts_run(1000);
    }
    hosts_tap = block_both;
    hosts_stream_route = separate_victim_and_first;
    for (int second = 0; alive_at(victim) < count; second++) {
        cr_assert_lt(second, 600);
        hosts_run(1000);
    }
}

static bool block_between_halves(struct host_datagram *datagram) {
    return (datagram->from < 2) == (datagram->to < 2);
}

static void await_all_alive_at_first(int case_number) {
    for (int second = 0; alive_at(0) != count; second++) {
        cr_assert_lt(second, 300, "case %d", case_number);
        hosts_run(1000);
    }
}

/* The first is away either briefly, or until the victim has forgotten it. The second stops before
 * the victim can learn of the first from it. */
Test(network, a_member_with_blocked_udp_finds_the_others_after_all_have_restarted) {
    for (int i = 0; i < 2; i++) {
        reset();
        hosts[0].config.dead_shown_s = 30;
        form(3);
        victim = 0;
        hosts_tap = block_both;
        host_stop(1);
        hosts_run(i == 0 ? 1000 : 120000);
        cr_assert_eq(host_start(1), HENGE_OK);
        cr_assert_eq(host_join(1, 2, HOSTS_WAIT_MS), HENGE_OK);
        host_stop(2);
        cr_assert_eq(host_start(2), HENGE_OK);
        cr_assert_eq(host_join(2, 1, HOSTS_WAIT_MS), HENGE_OK);
        hosts_run(60000);
        await_all_alive_at_first(i);
    }
}

Test(network, restarts_and_joins_cross_a_split_that_only_streams_bridge) {
    form(5);
    hosts_tap = block_between_halves;
    host_stop(4);
    cr_assert_eq(host_start(4), HENGE_OK);
    cr_assert_eq(host_join(4, 3, HOSTS_WAIT_MS), HENGE_OK);
    cr_assert_eq(host_join(start(), 3, HOSTS_WAIT_MS), HENGE_OK);
    hosts_run(20000);
    await_all_alive_at_first(0);
}

static bool block_all(struct host_datagram *datagram) {
    (void)datagram;
    return false;
}

Test(network, a_crash_is_detected_although_udp_is_blocked_everywhere) {
    form(5);
    hosts_tap = block_all;
    cr_assert(becomes(0, "udp_blocked", true));
    host_stop(4);
    for (int second = 0; host_stats(0).members_dead == 0; second++) {
        cr_assert_lt(second, 300);
        hosts_run(1000);
    }
    cr_assert_eq(alive_at(0), 4);
}

Test(network, a_node_that_starts_with_blocked_udp_reports_it) {
    for (int i = 0; i < 2; i++) {
        reset();
        form(3);
        victim = start();
        hosts_tap = i == 0 ? block_inbound : block_outbound;
        cr_assert_eq(host_join(victim, 0, 0), HENGE_TIMEOUT);
        cr_assert(becomes(victim, "udp_blocked", true));
        hosts_tap = NULL;
        cr_assert(becomes(victim, "udp_blocked", false));
        cr_assert(hosts_settle());
    }
}

Test(network, a_node_on_the_tcp_transport_does_not_blame_udp) {
    form(3);
    victim = start();
    hosts[victim].runtime->config.transport = HENGE_TRANSPORT_TCP; /* only the diagnosis sees it */
    hosts_tap = block_inbound;
    cr_assert_eq(host_join(victim, 0, 0), HENGE_TIMEOUT);
    cr_assert(becomes(victim, "address_unreachable", true));
    expect_cause(victim, "address_unreachable", "cannot connect");
    cr_assert_not(has(victim, "udp_blocked"));
    hosts_tap = NULL;
    cr_assert(becomes(victim, "address_unreachable", false));
}

Test(network, a_member_with_a_wrong_advertised_address_reports_it) {
    for (int i = 0; i < SIZES; i++) {
        reset();
        form(sizes[i] - 1);
        struct henge_config *config = &hosts[count].config;
        memcpy(config->advertise, hosts[NOWHERE].config.bind, sizeof(config->advertise));
        victim = start();
        cr_assert_eq(host_join(victim, 0, HOSTS_WAIT_MS), HENGE_OK);
        cr_assert(becomes(victim, "address_unreachable", true), "%d members", count);
        expect_cause(victim, "address_unreachable", config->advertise);
    }
}

/* --- Incomplete joins --- */

/* Makes the member list too large for a reply, and for anti-entropy by datagram. */
static void form_large(int size) {
    char value[HENGE_METADATA_BYTES - 8] = {0};
    memset(value, 'x', sizeof(value) - 1);
    form(size);
    for (int i = 0; i < size; i++) {
        cr_assert_eq(henge_node_set_metadata(hosts[i].node, "a", value), HENGE_OK);
    }
    hosts_run(SETTLED_MS);
}

static void expect_recovery(void) {
    cr_assert(becomes(victim, "join_incomplete", false));
    cr_assert(hosts_settle());
    hosts_run(2000);
    cr_assert_eq(host_stats(victim).is_joined, 1U);
}

Test(network, a_join_without_tcp_is_incomplete_until_tcp_works) {
    form_large(11);
    victim = start();
    hosts[victim].has_no_streams = true;
    cr_assert_eq(host_join(victim, 0, 1000), HENGE_TIMEOUT);
    cr_assert_gt(alive_at(victim), 1);
    cr_assert_eq(host_stats(victim).is_joined, 0U);
    cr_assert(becomes(victim, "join_incomplete", true));
    expect_cause(victim, "join_incomplete", "over TCP");
    expect_cause(victim, "join_incomplete", "of 12 members");

    /* Nor can its partial list complete another node's join. */
    const int next = start();
    hosts[next].has_no_streams = true;
    cr_assert_eq(host_join(next, victim, 3000), HENGE_TIMEOUT);
    cr_assert_eq(host_stats(next).is_joined, 0U);

    hosts[victim].has_no_streams = hosts[next].has_no_streams = false;
    expect_recovery();
}

Test(network, a_member_list_that_arrives_by_anti_entropy_completes_the_join) {
    form_large(2);
    victim = start();
    hosts[victim].has_no_streams = true;
    cr_assert_eq(host_join(victim, 0, 0), HENGE_TIMEOUT);
    expect_quiet(NAMED_MS, -1);
    cr_assert_eq(alive_at(victim), 3);
    cr_assert_eq(host_stats(victim).is_joined, 1U);
}

static bool drop_large(struct host_datagram *datagram) {
    return datagram->to != victim || datagram->bytes <= SMALL_BYTES;
}

Test(network, a_join_over_a_path_that_drops_large_packets_is_incomplete) {
    for (int i = 0; i < SIZES; i++) {
        reset();
        form_large(sizes[i] - 1);
        victim = start();
        hosts_tap = drop_large;
        hosts[victim].has_no_streams = true;
        cr_assert_eq(host_join(victim, 0, 0), HENGE_TIMEOUT);
        cr_assert(becomes(victim, "join_incomplete", true), "%d members", count);
        expect_cause(victim, "join_incomplete", "large packets");
        cr_assert_eq(host_stats(victim).is_joined, 0U);
        hosts_tap = NULL;
        hosts[victim].has_no_streams = false;
        expect_recovery();
    }
}

/* --- Rings and settings --- */

/* A member without a tolerance omits it, like a release that lacks the setting. */
Test(network, a_tolerance_that_only_one_member_has_is_named_on_both_sides) {
    reset();
    hosts[1].config.suspicion_tolerance_ms = 20000;
    form(3);
    cr_assert(becomes(0, "settings_differ", true) && becomes(1, "settings_differ", true));
    expect_cause(0, "settings_differ", "suspicion.tolerance_ms is 0 here but 20000 on h1");
    expect_cause(1, "settings_differ", "suspicion.tolerance_ms is 20000 here but 0 on h");
}

Test(network, different_settings_and_the_different_rings_that_follow_are_named) {
    for (int i = 0; i < SIZES; i++) {
        reset();
        hosts[1].config.ring_removal_delay_ms = 600000;
        form(sizes[i]);
        cr_assert(becomes(0, "settings_differ", true));
        expect_cause(0, "settings_differ", "ring.removal_delay_ms is 0 here but 600000 on h1");
        cr_assert(has(1, "settings_differ"));
        cr_assert_not(has(0, "rings_differ"));
        cr_assert_eq(host_stats(0).agreement_permille, 1000U);

        host_stop(count - 1);
        cr_assert(becomes(0, "rings_differ", true), "%d members", count);
        expect_cause(0, "rings_differ", "h1 has");
        for (int second = 0; second < 90; second++) {
            hosts_run(1000);
            cr_assert(has(0, "rings_differ"));
            cr_assert_lt(host_stats(0).agreement_permille, 1000U);
        }
        cr_assert(has(1, "rings_differ"));

        hosts[1].config.ring_removal_delay_ms = 0;
        cr_assert_eq(henge_node_reconfigure(hosts[1].node, &hosts[1].config, NULL, 0), HENGE_OK);
        hosts_run(SETTLED_MS);
        expect_quiet(1000, -1);
        cr_assert_eq(host_stats(0).agreement_permille, 1000U);
    }
}

Test(network, every_cluster_wide_setting_is_compared) {
    static const char *const settings[][2] = {
        {"ring.removal_delay_ms", "7"}, {"ring.points_max", "5000"},
        {"members_max", "99"},          {"ring.installed_bytes_max", "4096"},
        {"profile", "lifeguard"},       {"probe.period_ms", "1500"},
        {"health.members_percent", "9"}};
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        char text[64];
        reset();
        cr_assert_eq(henge_config_set(&hosts[1].config, settings[i][0], settings[i][1], NULL, 0),
                     HENGE_OK);
        form(2);
        snprintf(text, sizeof(text), "%s is %s here", settings[i][0], settings[i][1]);
        expect_cause(1, "settings_differ", text);
    }
}

/* --- No false alarms --- */

static bool lose_a_third(struct host_datagram *datagram) {
    (void)datagram;
    return random_below(&dice, 3) != 0;
}

Test(network, packet_loss_and_a_rolling_restart_raise_nothing, TIER_CI_SANITIZED_LONG) {
    for (int i = 0; i < SIZES; i++) {
        reset();
        form(sizes[i]);
        hosts_tap = lose_a_third;
        expect_quiet(120000, -1);
        for (int host = 0; host < count; host++) {
            if (host % 2 == 0) { /* the others crash */
                const enum henge_status status = henge_node_leave(hosts[host].node, 2000);
                cr_assert(status == HENGE_OK || status == HENGE_TIMEOUT);
            }
            host_stop(host);
            expect_quiet(1000 * (1 + host), -1);
            cr_assert_eq(host_start(host), HENGE_OK);
            cr_assert_eq(host_join(host, (host + 1) % count, 0), HENGE_TIMEOUT);
            expect_quiet(8000, -1);
        }
        expect_quiet(NAMED_MS, -1);
        cr_assert_eq(merges_logged, 0);
    }
}

/* --- A load-balanced seed --- */

static int pinned[HOSTS_MAX]; /* the backend of each host's datagram flow */
static int connections;

static bool balance_datagram(struct host_datagram *datagram) {
    if (datagram->to == SERVICE) {
        datagram->to = pinned[datagram->from];
    } else if (datagram->to == datagram->from) { /* a reply within a flow that loops back */
        datagram->from = SERVICE;
    }
    return true;
}

static int balance_stream(int from, int to) {
    return to == SERVICE ? (from + connections++) % count : to;
}

static void balance(void) {
    connections = 0;
    hosts_tap = balance_datagram;
    hosts_stream_route = balance_stream;
}

Test(network, a_seed_that_leads_back_to_the_node_does_not_strand_it) {
    form(2);
    victim = start();
    pinned[victim] = victim;
    balance();
    cr_assert_eq(host_join(victim, SERVICE, NAMED_MS), HENGE_OK);
    cr_assert_eq(alive_at(victim), 3);
    cr_assert_gt(loops_logged, 0);
}

Test(network, clusters_that_formed_separately_behind_one_seed_address_find_each_other) {
    balance();
    for (int i = 0; i < 4; i++) {
        pinned[i] = i / 2 * 2;
        cr_assert_eq(host_join(start(), SERVICE, 0), HENGE_TIMEOUT);
        if (i % 2 == 1) {
            cr_assert_eq(host_join(i, i - 1, 1000), HENGE_OK);
        }
    }
    hosts_run(1000);
    cr_assert_eq(alive_at(0), 2);
    cr_assert(hosts_settle());
}

/* --- Merges --- */

Test(network, a_join_between_established_clusters_is_logged_and_a_new_label_undoes_it) {
    form(3);
    form(2);
    cr_assert_eq(merges_logged, 0);
    cr_assert_eq(host_join(3, 0, HOSTS_WAIT_MS), HENGE_OK);
    cr_assert(hosts_settle());
    cr_assert_gt(merges_logged, 0);

    for (int host = 3; host < 5; host++) {
        cr_assert_eq(henge_node_leave(hosts[host].node, 2000), HENGE_OK);
        host_stop(host);
        cr_assert_eq(henge_config_set(&hosts[host].config, "label", "second", NULL, 0), HENGE_OK);
        cr_assert_eq(host_start(host), HENGE_OK);
    }
    cr_assert_eq(host_join(4, 3, HOSTS_WAIT_MS), HENGE_OK);
    hosts_run(HOSTS_WAIT_MS);
    cr_assert_eq(alive_at(0), 3);
    cr_assert_eq(alive_at(3), 2);
}

Test(network, a_partition_that_heals_is_not_a_merge) {
    form(3);
    hosts[2].is_cut_off = true;
    hosts_run(200000);
    hosts[2].is_cut_off = false;
    cr_assert(hosts_settle());
    cr_assert_eq(merges_logged, 0);
}
