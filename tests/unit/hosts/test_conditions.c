/* Health conditions, down members and evictions through the public API, in simulated time. */
#include "core/runtime/runtime_internal.h"
#include "tests/support/hosts.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

enum { DETECT_MS = 30000, FORGET_S = 5, TOMBSTONE_S = 60, LONG_MS = 180000 };

static int count;
static int boundary; /* hosts below it are partitioned from the others; 0: no partition */
static unsigned raised, cleared, any_raised;
static struct henge_events *events; /* of host 0 */

static bool passes(struct host_datagram *datagram) {
    return (datagram->from < boundary) == (datagram->to < boundary);
}

static void partition(int at) {
    boundary = at;
    for (int i = 0; i < count; i++) {
        hosts[i].has_no_streams = at > 0;
    }
}

static void log_line(void *context, enum henge_log_level level, const char *line) {
    (void)context;
    if (level > HENGE_LOG_WARN) { /* both ends of a condition must show in such a log */
        return;
    }
    raised += strstr(line, "h0: condition no_majority raised: ") != NULL;
    cleared += strstr(line, "h0: condition no_majority cleared") != NULL;
    any_raised += strstr(line, " raised: ") != NULL;
}

static void start(int host, int seed) {
    cr_assert_eq(host_start(host), HENGE_OK);
    hosts[host].runtime->log = (struct henge_log){.level = HENGE_LOG_INFO, .write = log_line};
    /* The setting is in hours, which take too long even in simulated time. */
    struct gossip_node *gossip = hosts[host].node->gossip;
    gossip->settings.membership.tombstone_ns = TOMBSTONE_S * NS_PER_S;
    membership_reconfigure(gossip->membership, &gossip->settings.membership, gossip->now_ns);
    cr_assert(host == seed || host_join(host, seed, HOSTS_WAIT_MS) == HENGE_OK);
}

static void configure(int members) {
    hosts_begin(1);
    hosts_tap = passes;
    count = members;
    boundary = 0;
    raised = cleared = any_raised = 0;
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.dead_shown_s = FORGET_S;
    }
}

static void start_all(void) {
    for (int i = 0; i < count; i++) {
        start(i, 0);
    }
    cr_assert(hosts_settle());
    hosts_run(5000);
    const uint32_t mask =
        1U << HENGE_PARTITIONED | 1U << HENGE_CONDITIONS_CHANGED | 1U << HENGE_MEMBER_REMOVED;
    cr_assert_eq(henge_events_subscribe(hosts[0].node, mask, 1024, &events), HENGE_OK);
}

static void begin(int members) {
    configure(members);
    start_all();
}

static void end(void) {
    henge_events_unsubscribe(events);
    hosts_end();
}

/* Skips to the next event of this type; its number is 0 if there is none. */
static struct henge_event next_event(enum henge_event_type type) {
    struct henge_event event;
    while (henge_events_next(events, &event) == HENGE_OK) {
        if (event.type == type) {
            return event;
        }
    }
    return (struct henge_event){.number = 0};
}

static bool has(int host, const char *condition) {
    return henge_condition_is_active(hosts[host].node, condition);
}

/* The names of the active conditions, each followed by a space. Their remedies go to `remedies`. */
static char remedies[HENGE_CONDITIONS_MAX * HENGE_CONDITION_TEXT_BYTES];
static const char *conditions_of(int host) {
    static char names[1024];
    struct henge_condition_state active[HENGE_CONDITIONS_MAX] = {{.size_bytes = sizeof(*active)}};
    size_t active_count, used = 0, remedies_used = 0;
    cr_assert_eq(
        henge_conditions_get(hosts[host].node, active, HENGE_CONDITIONS_MAX, &active_count),
        HENGE_OK);
    names[0] = remedies[0] = '\0';
    for (size_t i = 0; i < active_count; i++) {
        cr_assert(active[i].cause[0] != '\0' && active[i].remedy[0] != '\0' && active[i].since_ms);
        used += (size_t)snprintf(names + used, sizeof(names) - used, "%s ", active[i].name);
        remedies_used += (size_t)snprintf(remedies + remedies_used,
                                          sizeof(remedies) - remedies_used, "%s", active[i].remedy);
    }
    return names;
}

static int down_count(int host) {
    size_t down;
    cr_assert_eq(henge_down_members_get(hosts[host].node, NULL, 0, &down), HENGE_OK);
    return (int)down;
}

static bool is_down(int host, const char *name) {
    struct henge_down_member down[HOSTS_MAX] = {{.size_bytes = sizeof(*down)}};
    size_t total;
    bool is_found = false;
    cr_assert_eq(henge_down_members_get(hosts[host].node, down, HOSTS_MAX, &total), HENGE_OK);
    for (size_t i = 0; i < total; i++) {
        is_found |= strcmp(down[i].name, name) == 0;
    }
    return is_found;
}

static void expect_all_healthy(void) {
    for (int i = 0; i < count; i++) {
        if (hosts[i].runtime != NULL) {
            cr_expect_str_eq(conditions_of(i), "", "h%d: %s", i, conditions_of(i));
            cr_expect_not(host_stats(i).is_partitioned);
        }
    }
}

static void expect_sides(int minority) {
    for (int i = 0; i < count; i++) {
        const bool is_short = 2 * (i < minority ? minority : count - minority) <= count;
        cr_expect_eq(has(i, "no_majority"), is_short, "h%d of %d|%d", i, minority,
                     count - minority);
        cr_expect_eq(host_stats(i).is_partitioned != 0, is_short);
    }
}

static void split_and_heal(int members, int minority) {
    begin(members);
    partition(minority);
    for (int ms = 0; ms < DETECT_MS; ms += 500) {
        hosts_run(500);
        (void)conditions_of(0);
        cr_assert_null(strstr(remedies, "evict h"), "after %d ms: %s", ms, remedies);
    }
    cr_expect_not_null(strstr(remedies, "not just partitioned, 'henge evict --dead --yes'"));
    cr_expect_not_null(strstr(remedies, "ring.forget_dead_ms"));
    expect_sides(minority);
    cr_expect(next_event(HENGE_PARTITIONED).is_partitioned);
    hosts_run(LONG_MS);
    expect_sides(minority);
    cr_expect_eq(down_count(0), members - minority);
    cr_expect(next_event(HENGE_PARTITIONED).number == 0, "one event for the whole partition");
    cr_expect(raised == 1 && cleared == 0);

    partition(0);
    cr_assert(hosts_settle());
    hosts_run(2 * (uint64_t)DETECT_MS); /* the local health score takes a while to recover */
    expect_all_healthy();
    const struct henge_event healed = next_event(HENGE_PARTITIONED);
    cr_expect(healed.number != 0 && !healed.is_partitioned);
    cr_expect(cleared == 1);
}

TestSuite(conditions, .fini = end, .timeout = 120);

Test(conditions, one_node_of_three_is_isolated) {
    split_and_heal(3, 1);
}

Test(conditions, one_node_of_five_is_isolated) {
    split_and_heal(5, 1);
}

Test(conditions, one_node_of_ten_is_isolated) {
    split_and_heal(10, 1);
}

Test(conditions, three_nodes_of_ten_are_a_minority) {
    split_and_heal(10, 3);
}

Test(conditions, neither_half_of_an_even_split_has_a_majority) {
    split_and_heal(6, 3);
}

static void leave(int host) {
    cr_assert_eq(henge_node_leave(hosts[host].node, HOSTS_WAIT_MS), HENGE_OK);
    cr_expect_str_eq(conditions_of(host), "left ");
    host_stop(host);
}

Test(conditions, a_rolling_restart_and_a_scale_down_log_nothing) {
    begin(5);
    for (int i = 1; i < count; i++) {
        leave(i);
        hosts_run(2000);
        start(i, 0);
        hosts_run(2000);
    }
    expect_all_healthy();
    for (int i = 1; i < count; i++) {
        leave(i);
    }
    hosts_run(LONG_MS);
    expect_all_healthy();
    cr_expect(any_raised == 0);
    cr_expect(next_event(HENGE_PARTITIONED).number == 0);
}

Test(conditions, a_dead_member_is_down_until_it_returns) {
    begin(3);
    host_stop(2);
    hosts_run(LONG_MS);
    cr_expect(next_event(HENGE_CONDITIONS_CHANGED).number != 0);
    cr_expect_str_eq(conditions_of(0), "members_down ");
    cr_expect_not_null(strstr(remedies, "'henge evict h2'"));
    struct henge_down_member down = {.size_bytes = sizeof(down)};
    size_t total;
    cr_assert_eq(henge_down_members_get(hosts[0].node, &down, 1, &total), HENGE_OK);
    cr_expect_str_eq(down.name, "h2");
    cr_expect(total == 1 && down.since_ms != 0 && down.cause != HENGE_CAUSE_UNKNOWN);
    start(2, 0);
    hosts_run(5000);
    expect_all_healthy();
}

static void evict_after(uint64_t dead_ms) {
    begin(5);
    host_stop(4);
    hosts_run(DETECT_MS + dead_ms);
    hosts[0].is_cut_off = true; /* it misses all gossip about the eviction */
    cr_assert_eq(henge_node_evict(hosts[1].node, "h4"), HENGE_OK);
    cr_expect_eq(down_count(1), 0);
    cr_expect_eq(henge_node_evict(hosts[1].node, "h4"), HENGE_NOT_FOUND);
    hosts_run(5000);
    cr_expect_not(is_down(2, "h4"));
    cr_expect(is_down(0, "h4"));
    hosts[0].is_cut_off = false;
    hosts_run(DETECT_MS);
    expect_all_healthy();
    const struct henge_event removed = next_event(HENGE_MEMBER_REMOVED);
    cr_expect_str_eq(removed.name, "h4");
    cr_expect_eq(removed.cause, HENGE_CAUSE_EVICTED);
    start(4, 0); /* an eviction ends one generation, and does not ban the name */
    cr_expect(hosts_settle());
}

Test(conditions, an_eviction_reaches_every_node_while_the_tombstone_lasts) {
    evict_after(0);
}

Test(conditions, an_eviction_reaches_every_node_after_the_tombstone_has_expired) {
    evict_after(LONG_MS);
}

Test(conditions, evicting_the_dead_restores_the_majority) {
    begin(3);
    host_stop(1);
    host_stop(2);
    hosts_run(LONG_MS);
    cr_expect_str_eq(conditions_of(0), "no_majority members_down ");
    cr_assert_eq(henge_node_evict(hosts[0].node, "h1"), HENGE_OK);
    cr_expect_str_eq(conditions_of(0), "no_majority members_down ");
    cr_assert_eq(henge_node_evict(hosts[0].node, "h2"), HENGE_OK);
    expect_all_healthy();
}

Test(conditions, restored_members_are_down_until_a_peer_knows_better) {
    begin(4);
    host_stop(3);
    hosts_run(DETECT_MS);
    struct henge_down_member saved[3] = {{.size_bytes = sizeof(saved[0])}};
    size_t total;
    cr_assert_eq(henge_down_members_get(hosts[2].node, saved, 1, &total), HENGE_OK);
    leave(2);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h3"), HENGE_OK);
    saved[1] = (struct henge_down_member){.name = "h1", .since_ms = saved[0].since_ms};
    cr_assert_eq(host_start(2), HENGE_OK);
    cr_expect_eq(henge_down_members_restore(hosts[2].node, saved, 3), HENGE_INVALID);
    cr_expect_eq(down_count(2), 0);
    saved[2] = (struct henge_down_member){.name = "gone", .since_ms = saved[0].since_ms};
    cr_assert_eq(henge_down_members_restore(hosts[2].node, saved, 3), HENGE_OK);
    cr_expect_eq(down_count(2), 3);
    cr_assert_eq(host_join(2, 0, HOSTS_WAIT_MS), HENGE_OK);
    hosts_run(DETECT_MS);
    cr_expect_eq(down_count(2), 0, "the majority's list lacks the one that is unaccounted for");
    expect_all_healthy();
}

Test(conditions, members_with_unknown_fields_are_not_restored) {
    struct {
        struct henge_down_member known;
        uint64_t added;
    } saved[] = {{.known = {.size_bytes = sizeof(*saved), .name = "x"}},
                 {.known = {.name = "y"}, .added = 1}};
    begin(2);
    cr_expect_eq(henge_down_members_restore(hosts[0].node, &saved->known, 2), HENGE_INVALID);
    cr_expect_eq(down_count(0), 0);
    saved[1].added = 0;
    cr_expect_eq(henge_down_members_restore(hosts[0].node, &saved->known, 2), HENGE_OK);
}

/* Starts a host that remembers the others as alive, in the given generations. */
static void restart(int host, int seed, const uint64_t *generations) {
    struct henge_down_member known[HOSTS_MAX];
    for (int i = 0; i < count; i++) {
        known[i] = (struct henge_down_member){.size_bytes = sizeof(*known),
                                              .generation = generations[i],
                                              .cause = HENGE_CAUSE_MISSING};
        snprintf(known[i].name, sizeof(known[i].name), "h%d", i);
    }
    start(host, host);
    cr_assert_eq(henge_down_members_restore(hosts[host].node, known, (size_t)count), HENGE_OK);
    cr_assert(host == seed || host_join(host, seed, HOSTS_WAIT_MS) == HENGE_OK);
}

static void begin_and_remember(int members, uint64_t *generations) {
    begin(members);
    for (int i = 0; i < count; i++) {
        generations[i] = host_stats(i).generation;
    }
}

Test(conditions, a_restart_into_a_partition_does_not_hide_it) {
    uint64_t generations[HOSTS_MAX];
    begin_and_remember(5, generations);
    for (int i = 1; i < count; i++) {
        host_stop(i);
    }
    hosts[0].is_cut_off = true;
    for (int i = 1; i < count; i++) {
        restart(i, i < 4 ? 1 : 4, generations);
    }
    cr_expect_str_eq(conditions_of(4), "");
    hosts_run(DETECT_MS);
    cr_expect(has(4, "no_majority"), "without a query to wake the node");
    cr_expect_eq(down_count(4), 4);
    cr_expect_str_eq(conditions_of(1), "members_down ");
    cr_assert_eq(host_join(4, 1, HOSTS_WAIT_MS), HENGE_OK);
    cr_assert_eq(henge_node_evict(hosts[1].node, "h0"), HENGE_OK);
    hosts_run(DETECT_MS);
    for (int i = 1; i < count; i++) {
        cr_expect_str_eq(conditions_of(i), "", "h%d: %s", i, conditions_of(i));
    }
}

Test(conditions, a_restarted_node_reports_the_deaths_that_it_missed) {
    uint64_t generations[HOSTS_MAX];
    begin_and_remember(5, generations);
    leave(2);
    host_stop(3);
    host_stop(4);
    hosts_run(LONG_MS);
    restart(2, 0, generations);
    hosts_run(DETECT_MS);
    cr_expect(down_count(2) == 2 && is_down(2, "h3") && is_down(2, "h4"));
    cr_assert_eq(henge_node_evict(hosts[2].node, "h3"), HENGE_OK);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h4"), HENGE_OK);
    hosts_run(DETECT_MS);
    expect_all_healthy();
}

Test(conditions, a_scale_down_while_a_node_was_away_logs_nothing) {
    uint64_t generations[HOSTS_MAX];
    begin_and_remember(5, generations);
    for (int i = 1; i < count; i++) {
        leave(i);
    }
    hosts_run(2000 * (uint64_t)FORGET_S);
    restart(1, 0, generations);
    hosts_run(DETECT_MS);
    expect_all_healthy();
    cr_expect(any_raised == 0);
}

Test(conditions, evicting_all_other_members_ends_isolation) {
    begin(8);
    for (int i = 1; i < count; i++) {
        host_stop(i);
    }
    hosts_run(LONG_MS);
    cr_expect(next_event(HENGE_PARTITIONED).is_partitioned);
    for (int i = 1; i < count; i++) {
        cr_expect(has(0, "isolated"));
        cr_assert_eq(henge_node_evict(hosts[0].node, hosts[i].config.name), HENGE_OK);
    }
    expect_all_healthy();
    const struct henge_event healed = next_event(HENGE_PARTITIONED);
    cr_expect(healed.number != 0 && !healed.is_partitioned);
    start(1, 0);
    hosts_run(LONG_MS);
    expect_all_healthy();
    cr_expect(next_event(HENGE_PARTITIONED).number == 0);
}

Test(conditions, a_full_table_is_reported_only_while_members_are_rejected) {
    configure(3);
    for (int i = 0; i <= count; i++) {
        hosts[i].config.members_max = (uint32_t)count;
    }
    start_all();
    cr_assert_eq(host_start(3), HENGE_OK);
    for (int i = 0; i < 3; i++) {
        cr_assert_neq(host_join(3, 0, 5000), HENGE_OK);
        hosts_run(LONG_MS);
        cr_expect(has(0, "member_table_full"));
    }
    host_stop(3);
    hosts_run(2 * (uint64_t)LONG_MS);
    expect_all_healthy();
}

Test(conditions, members_that_have_left_do_not_count_against_agreement) {
    begin(4);
    for (int i = 1; i < count; i++) {
        hosts_run(DETECT_MS);
        leave(i);
        hosts_run(10000);
        cr_expect(host_stats(0).agreement_permille == 1000, "after h%d has left", i);
    }
}

Test(conditions, leaving_does_not_log_that_a_partition_has_cleared) {
    begin(3);
    partition(1);
    hosts_run(DETECT_MS);
    cr_assert_eq(henge_node_leave(hosts[0].node, HOSTS_WAIT_MS), HENGE_OK);
    cr_expect_str_eq(conditions_of(0), "left ");
    cr_expect(raised == 1 && cleared == 0);
}

Test(conditions, the_oldest_down_members_are_dropped_beyond_members_max) {
    enum { LIMIT = 16, ADDED = 100 };
    configure(1);
    hosts[0].config.members_max = LIMIT;
    start_all();
    struct henge_down_member down = {.size_bytes = sizeof(down)};
    for (int i = 0; i < ADDED; i++) {
        snprintf(down.name, sizeof(down.name), "m%d", i);
        cr_assert_eq(henge_down_members_restore(hosts[0].node, &down, 1), HENGE_OK);
    }
    size_t total;
    cr_assert_eq(henge_down_members_get(hosts[0].node, &down, 1, &total), HENGE_OK);
    cr_expect(total == LIMIT);
    cr_expect_str_eq(down.name, "m84");
}

Test(conditions, a_zone_is_down_when_all_of_its_several_members_are) {
    configure(5);
    for (int i = 0; i < count; i++) {
        snprintf(hosts[i].config.zone, sizeof(hosts[i].config.zone), "%s", i < 3 ? "a" : "b");
    }
    start_all();
    host_stop(3);
    hosts_run(DETECT_MS);
    cr_expect_str_eq(conditions_of(0), "members_down ");
    host_stop(4);
    hosts_run(LONG_MS);
    cr_expect_str_eq(conditions_of(0), "zone_down members_down ");
    start(3, 0);
    hosts_run(5000);
    cr_expect_str_eq(conditions_of(0), "members_down ");
}

Test(conditions, unhealthy_members_count_while_they_are_members) {
    begin(3);
    cr_assert_eq(henge_node_set_health(hosts[1].node, HENGE_FAILING), HENGE_OK);
    cr_assert_eq(henge_node_set_health(hosts[2].node, HENGE_SLOW), HENGE_OK);
    hosts_run(5000);
    cr_expect_str_eq(conditions_of(0), "members_failing members_degraded ");
    cr_assert_eq(henge_node_set_health(hosts[1].node, HENGE_HEALTHY), HENGE_OK);
    leave(2);
    hosts_run(5000);
    expect_all_healthy();
}

Test(conditions, a_node_that_is_not_in_the_cluster_reports_why) {
    begin(2);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h1"), HENGE_OK);
    hosts_run(5000);
    cr_expect_str_eq(conditions_of(1), "evicted ");
    cr_assert_eq(host_start(2), HENGE_OK);
    cr_expect_str_eq(conditions_of(2), "");
    cr_assert_eq(host_join(2, 3, 1000), HENGE_TIMEOUT);
    cr_expect(has(2, "not_joined"));
    cr_assert_eq(host_join(2, 0, HOSTS_WAIT_MS), HENGE_OK);
    cr_expect_str_eq(conditions_of(2), "");
}

Test(conditions, arrays_of_a_later_version_and_bad_arguments) {
    begin(2);
    host_stop(1);
    hosts_run(LONG_MS);
    struct {
        struct henge_condition_state known;
        uint64_t added_later;
    } active[2] = {{.known.size_bytes = sizeof(active[0]), .added_later = 7}};
    size_t total;
    cr_assert_eq(henge_conditions_get(hosts[0].node, &active[0].known, 2, &total), HENGE_OK);
    cr_expect_str_eq(active[1].known.name, "members_down");
    cr_expect(total == 2 && active[0].added_later == 7);
    cr_expect(active[1].known.size_bytes == sizeof(active[0]));
    active[0].known.size_bytes = 0;
    cr_expect_eq(henge_conditions_get(hosts[0].node, &active[0].known, 2, &total), HENGE_INVALID);
    cr_expect_eq(henge_conditions_get(hosts[0].node, NULL, 1, &total), HENGE_INVALID);
    cr_expect_not(has(0, "no_such_condition"));
}
