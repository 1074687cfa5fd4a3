/* The clients of a history with a store must notice the harm that a careless operator does. The
 * tests at the end use the same cluster to test the library. */
#include "tools/sim/history/store/gate.h"
#include "tools/sim/history/store/procedures.h"
#include <criterion/criterion.h>

static struct cluster *cluster;
static struct server **servers;
static struct store store;

static void found(uint32_t members) {
    const struct cluster_shape shape = {.members[ROLE_PLAIN] = members,
                                        .seeds = MACHINE_SEEDS_MAX,
                                        .period_ms = 1000,
                                        .is_storage = true,
                                        .has_data_dirs = true,
                                        .has_store = true};
    struct henge_config config;
    cluster_configure(&shape, &config);
    cluster = cluster_create(&shape, &config, 1, NULL, NULL);
    servers = cluster->servers;
    store_init(&store, cluster);
    store_found(&store);
    cr_assert_eq(cluster->findings.mask, 0);
    cr_assert_eq(store.counts.writes, STORE_KEYS);
}

static void finish_with(uint32_t mask) {
    const struct findings *findings = &cluster->findings;
    cr_expect_eq(findings->mask, mask, "findings %#x, the first: %s", findings->mask,
                 findings->details[findings->first]);
    cluster_destroy(cluster);
}

static bool may_stop(struct server *server, uint32_t patience) {
    const struct servers one = {.count = 1, .all = {server}};
    struct gate_answer answer;
    gate_await(&store, &one, 0, patience, &answer);
    return answer.allowed.count == 1;
}

Test(history_store, a_second_stop_is_refused_and_would_cost_the_quorum) {
    found(3);
    cr_assert(may_stop(servers[0], 0));
    act_stop(cluster, servers[0], STOP_KILL);
    cr_assert_not(may_stop(servers[1], 5));
    cr_assert_eq(cluster->findings.mask, 0);
    act_stop(cluster, servers[1], STOP_KILL);
    cluster_wait(cluster, 1);
    finish_with(1U << FINDING_QUORUM_LOST);
}

Test(history_store, a_rollout_onto_empty_disks_without_the_gate_loses_writes) {
    found(3);
    for (uint32_t i = 0; i < 3; i++) {
        act_stop(cluster, servers[i], STOP_KILL);
        act_start(cluster, servers[i], DISK_WIPED);
        cluster_wait_ms(cluster, 200);
    }
    store_review(&store);
    /* The empty members wait for a store, instead of answering that the keys are missing. */
    finish_with(1U << FINDING_QUORUM_LOST | 1U << FINDING_TRANSFERS_STUCK |
                1U << FINDING_WRITE_LOST);
}

Test(history_store, a_write_on_one_replica_is_a_stale_read) {
    found(3);
    engine_of(servers[0])->rows[7] = engine_of(servers[1])->rows[7] = (struct row){0};
    store_review(&store);
    finish_with(1U << FINDING_STALE_READ);
}

Test(history_store, a_join_moves_keys) {
    found(3);
    store_pin_owners(&store);
    store_await_place(&store, act_add(cluster, ROLE_PLAIN, "", 0));
    store_review(&store);
    finish_with(1U << FINDING_KEYS_MOVED);
}

Test(history_store, a_rollout_is_stuck_while_a_member_is_down) {
    found(3);
    act_crash(cluster, servers[2], STOP_POWER);
    procedure_roll_out(cluster, DISK_KEPT);
    store_review(&store);
    finish_with(1U << FINDING_ROLLOUT_STUCK | 1U << FINDING_TRANSFERS_STUCK);
}

/* The engine polls only when henge_transfers_fd or next_ns says so. */
Test(history_store, a_store_is_woken_when_its_node_gains_or_loses_the_majority) {
    found(5);
    const struct machine *machine = &servers[4]->machine;
    uint32_t without_majority = 0;
    for (uint32_t periods = 4; periods < 10; periods++) {
        act_isolate(cluster, servers[4], false);
        for (uint32_t ms = 0, apart_ms = 0; ms < (periods + 5) * 1000; ms += 10) {
            if (ms == periods * 1000) {
                act_reconnect(cluster);
            }
            cluster_wait_ms(cluster, 10);
            const bool sees = henge_transfers_sees_majority(engine_of(servers[4])->transfers);
            apart_ms = sees == henge_node_has_majority(machine->node) ? 0 : apart_ms + 10;
            without_majority += !sees;
            cr_assert_leq(apart_ms, 50);
        }
        store_settle(&store);
    }
    cr_expect_gt(without_majority, 0);
    finish_with(0);
}

Test(history_store, no_stop_is_allowed_that_a_missing_holder_makes_cost_the_majority) {
    found(4);
    act_retire(cluster, servers[3], STOP_LEAVE); /* without a drain */
    cluster_wait(cluster, 5);
    store_settle(&store);
    cr_expect_not(may_stop(servers[0], 10));
    cr_assert_eq(henge_node_evict(machine_node(&servers[1]->machine), "n3"), HENGE_OK);
    procedure_roll_out(cluster, DISK_KEPT);
    store_review(&store);
    finish_with(0);
}

Test(history_store, an_owner_counts_only_once_it_has_regained_its_majority) {
    found(7);
    for (uint32_t ms = 5000; ms < 9000; ms += 200) {
        act_isolate(cluster, servers[4], false);
        cluster_wait_ms(cluster, ms);
        act_reconnect(cluster);
        cr_assert(may_stop(servers[6], STORE_PATIENCE));
        cr_expect(henge_transfers_sees_majority(engine_of(servers[4])->transfers), "%u ms", ms);
        store_settle(&store);
    }
    finish_with(0);
}
