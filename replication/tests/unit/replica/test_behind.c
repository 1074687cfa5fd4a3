/* Copies that are behind: what every member reports, and whom the stop check lets go. */
#include "henge/maintenance.h"
#include "henge/stats.h"
#include "replication/lib/replica/background/background.h"
#include "tests/support/tier.h"
#include "tests/unit/condition_lookup.h"
#include "replication/tests/unit/replica/members.h"
#include "replication/tests/unit/replica/traffic.h"
#include <stdio.h>

enum { SLOW = 2, KEYS = 100, ALL_TURNS = 1 << 30 };

/* The slow member is never set aside, so only its lag can show that something is wrong. */
static void begin(void) {
    replicas_begin();
    replicas.config.topology_stall_ms = 0;
    replicas.options.repair_interval_s = UINT32_MAX;
}

TestSuite(behind, .init = begin, .fini = traffic_end);

static struct client *form(uint32_t members) {
    replicas.copies = members;
    traffic_form(members);
    replicas_run(3000);
    return traffic_add((struct client){.kind = HENGE_OP_PUT, .value_bytes = KIB});
}

static struct henge_shard *primary(void) {
    return henge_replica_shard(replicas.members[0].replica, 0);
}

static bool warns(uint32_t member, const char *text) {
    const struct henge_condition_state *condition =
        condition_of(replicas.members[member].node, "copies_behind");
    return condition != NULL && strstr(condition->cause, text) != NULL;
}

/* As seen by a member that is neither the primary nor slow. */
static struct henge_roster_member roster_entry(uint32_t index) {
    struct henge_roster_member member = {.size_bytes = sizeof(member)};
    replicas_require(henge_topology_member_at(topology_of(1), index, &member) == HENGE_OK,
                     "listed");
    return member;
}

static enum henge_stop_result check_stop(uint32_t asker, uint32_t stopping) {
    const char *name = henge_node_name(replicas.members[stopping].node);
    const struct henge_stop_query query = {
        .size_bytes = sizeof(query), .members = &name, .members_count = 1};
    struct henge_stop_report report = {.size_bytes = sizeof(report)};
    uint64_t ticket = 0;
    TRAFFIC_AWAIT(henge_topology_check_stop(topology_of(asker), &query, &ticket, &report, NULL,
                                            0) == HENGE_OK);
    return report.result;
}

/* The first write times out, and the others are never sent. */
static void miss_writes(struct client *client) {
    replicas.members[SLOW].is_blocked = true;
    traffic_burst(client, 1);
    traffic_run(1100);
    traffic_burst(client, KEYS - 1);
    traffic_run(30000);
    cr_assert_eq(client->counts.done, KEYS);
}

static void expect_recovery(void) {
    replicas.members[SLOW].is_blocked = false;
    TRAFFIC_AWAIT(replicas_count(SLOW) == replicas_count(0));
    traffic_run(15000);
    cr_expect(!warns(0, "") && !warns(1, "") && !warns(SLOW, ""));
    cr_expect_eq(replicas_stats(0).peer_lag_seconds, 0);
    cr_expect_not(task_is_scheduled(&primary()->missed.task));
}

Test(behind, every_member_reports_a_slow_copy_and_protects_the_others, TIER_CI) {
    struct client *client = form(3);
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    replicas.members[SLOW].tables[0].bytes_per_ms = 10;
    client->per_s = 50;
    traffic_run(20000);
    client->per_s = 0;
    traffic_run(5000);
    cr_assert_lt(replicas_count(SLOW), replicas_count(0) * 4 / 5);
    for (uint32_t i = 0; i < 3; i++) {
        cr_expect(warns(i, "m2 is") && !status_of(i).is_settled);
        cr_expect_eq(check_stop(i, 0), HENGE_STOP_NO_QUORUM);
        cr_expect_eq(check_stop(i, 1), HENGE_STOP_NO_QUORUM);
        cr_expect_eq(check_stop(i, SLOW), HENGE_STOP_SAFE);
        cr_assert_eq(henge_stats_get(replicas.members[i].node, &stats), HENGE_OK);
        cr_expect_eq(stats.replica_peer_lag_seconds >= 10, i == 0);
        cr_expect_eq(stats.topology_lag_seconds >= 10 && stats.topology_lag_keys > 0, i == SLOW);
    }
    replicas.members[SLOW].tables[0].bytes_per_ms = 1000;
    expect_recovery();
    cr_expect(replicas_are_settled() && check_stop(0, 1) == HENGE_STOP_SAFE);
}

Test(behind, each_missed_key_is_counted, TIER_CI) {
    traffic_form_with_shards(3, (uint32_t[REPLICAS_MEMBERS]){1, 3, 1});
    miss_writes(traffic_add((struct client){.kind = HENGE_OP_PUT}));
    cr_expect_eq(roster_entry(SLOW).lag_keys, KEYS);
    cr_expect(roster_entry(SLOW).lag_seconds >= 22 && roster_entry(SLOW).lag_seconds <= 31);
    cr_expect(roster_entry(0).lag_seconds == 0 && roster_entry(1).lag_seconds == 0);
    miss_writes(traffic_add((struct client){.primary = 1, .kind = HENGE_OP_PUT}));
    cr_expect_eq(roster_entry(SLOW).lag_keys, 2 * KEYS, "of all primaries and shards");
    expect_recovery();
}

/* In the next two tests, the repaired keys stay in the list. */
Test(behind, a_repair_counts_while_another_owner_is_down, TIER_CI) {
    struct client *client = form(5);
    replicas_close(&replicas.members[4]);
    REPLICAS_AWAIT(status_of(0).down == 1);
    replicas_run(3000);
    miss_writes(client);
    cr_expect(warns(1, "m2 is"));
    expect_recovery();
}

Test(behind, an_overflow_of_the_list_hides_nothing, TIER_CI) {
    struct client *client = form(3);
    const uint64_t bytes_max = primary()->unsettled.bytes_max;
    miss_writes(client);
    /* The entry of each new write now evicts all others. */
    primary()->unsettled.bytes_max = 1;
    client->per_s = 10;
    for (uint32_t seconds = 0; seconds < 20; seconds++) {
        traffic_run(1000);
        cr_assert_geq(replicas_stats(0).peer_lag_seconds, 25 + seconds);
    }
    client->per_s = 0;
    primary()->unsettled.bytes_max = bytes_max;
    expect_recovery();
}

/* The slow member misses two keys, and a load on the first keeps the list overflowing. */
Test(behind, an_evicted_miss_counts_until_its_key_is_confirmed, TIER_CI) {
    struct client *client = form(3);
    client->keys = 2;
    miss_writes(client);
    primary()->unsettled.bytes_max = 1;
    primary()->settling.running += ALL_TURNS; /* as in an overload, nothing is repaired */
    rescan_postpone(primary(), TIME_NEVER);
    (void)traffic_add((struct client){.primary = 1, .kind = HENGE_OP_PUT, .per_s = 20});
    traffic_run(200);
    replicas.members[SLOW].is_blocked = false;
    client->keys = 1;
    client->per_s = 20;
    traffic_run(30000);
    cr_expect(warns(1, "m2 is") && replicas_stats(0).peer_lag_seconds >= 55);
    client->keys = 2;
    traffic_run(5000);
    cr_assert(gap_is_open(&primary()->gap));
    cr_expect_eq(replicas_stats(0).peer_lag_seconds, 0);
    cr_expect(!warns(1, "") && status_of(1).is_settled);
    primary()->settling.running -= ALL_TURNS;
}

/* Lists a key per second, as a rescan would. Only the members in the set store it. */
static void inherit_writes(uint32_t holders) {
    (void)form(3);
    for (uint32_t i = 0; i < 20; i++) {
        const struct henge_record record = {
            .hash = henge_ring_hash(traffic_key(0, i), sizeof(uint32_t)),
            .version = {VERSION_MANAGED, 1},
            .key = traffic_key(0, i),
            .key_bytes = sizeof(uint32_t)};
        for (uint32_t rest = holders; rest != 0; rest &= rest - 1) {
            replicas_store((uint32_t)__builtin_ctz(rest), record);
        }
        cr_assert_not_null(track_version(primary(), &record, LINE_DUE));
        replicas_run(1000);
    }
}

Test(behind, a_new_primary_learns_from_its_repairs, TIER_CI) {
    inherit_writes(1 << 0 | 1 << 1);
    cr_expect(warns(1, "m2 is"));
    expect_recovery();
}

Test(behind, a_new_primary_may_be_behind_itself, TIER_CI) {
    inherit_writes(1 << 1 | 1 << 2);
    cr_expect(warns(1, "m0 is"));
    expect_recovery();
}

Test(behind, writes_that_never_committed_are_not_missed, TIER_CI) {
    inherit_writes(1 << 0);
    cr_expect_eq(replicas_stats(0).peer_lag_seconds, 0);
}

Test(behind, misses_that_are_soon_repaired_are_not_reported, TIER_CI) {
    form(3)->per_s = 200;
    for (uint32_t i = 0; i < 30; i++) {
        replicas.members[SLOW].is_blocked = true;
        traffic_run(1030);
        replicas.members[SLOW].is_blocked = false;
        traffic_run(100);
        cr_assert(!warns(1, "") && status_of(1).is_settled);
    }
    cr_expect_geq(replicas_stats(0).writes_missed, 30);
    cr_expect_eq(check_stop(0, 1), HENGE_STOP_SAFE);
}

Test(behind, a_rolling_restart_under_load_is_not_held_up, TIER_CI) {
    form(3)->per_s = 100;
    for (uint32_t i = 1; i < 3; i++) {
        replicas_close(&replicas.members[i]);
        traffic_run(20000);
        cr_assert_eq(replicas_stats(0).peer_lag_seconds, 0);
        cr_assert_eq(replicas_open(&replicas.members[i], 1), HENGE_OK);
        TRAFFIC_AWAIT(status_of(0).down + status_of(0).catching_up == 0);
        for (uint32_t seconds = 0; seconds < 15; seconds++) {
            traffic_run(1000);
            cr_assert(!warns(0, "") && check_stop(0, (i + 1) % 3) == HENGE_STOP_SAFE);
        }
    }
}

Test(behind, a_slow_catch_up_is_reported_by_every_member, TIER_CI) {
    (void)form(3);
    replicas_close(&replicas.members[SLOW]);
    REPLICAS_AWAIT(status_of(0).down == 1);
    traffic_fill(0, KEYS, 64 * KIB);
    cr_assert_eq(replicas_open(&replicas.members[SLOW], 1), HENGE_OK);
    henge_replica_set_stream_rate(replicas.members[SLOW].replica, UINT64_C(200) * KIB);
    replicas_run(10000);
    for (uint32_t i = 0; i < 3; i++) {
        cr_expect(warns(i, "m2 is still catching up"));
    }
    expect_recovery();
}

Test(behind, the_report_yields_to_the_metadata_of_the_application, TIER_CI) {
    struct client *client = form(3);
    struct henge_node *node = replicas.members[0].node;
    char keys[HENGE_METADATA_PAIRS_MAX + 1][16];
    uint32_t count = 0;
    do {
        (void)snprintf(keys[count], sizeof(keys[count]), "k%u", count);
    } while (henge_node_set_metadata(node, keys[count], "v") == HENGE_OK &&
             ++count < HENGE_METADATA_PAIRS_MAX);
    for (uint32_t i = 0; i < count; i++) {
        cr_assert_eq(henge_node_set_metadata(node, keys[i], NULL), HENGE_OK);
    }
    miss_writes(client);
    cr_assert(warns(1, "m2 is"));
    for (uint32_t i = 0; i < count; i++) {
        cr_assert_eq(henge_node_set_metadata(node, keys[i], "v"), HENGE_OK);
    }
}
