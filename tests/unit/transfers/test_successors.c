/* tests/unit/transfers/test_successors.c - which members a DELETE or a drain waits for. */
#include "tests/unit/transfers/quorum_stores.h"

enum { SERVERS = 12, JOINER = SERVERS, LEAVER = 1 };

static void init_successors(void) {
    init();
    set_removal_delay(LONG_DELAY);
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.vnodes = 1;
    }
}

TestSuite(successors, .init = init_successors, .fini = stores_end);

static bool has(int host, uint64_t hash) {
    return henge_transfers_has(stores[host][0].transfers, hash - 1, hash);
}

/* Returns the servers that have a complete copy of a key that `host` has, as bits. */
static uint32_t co_owners(int host) {
    enum { HASHES = 20000 };
    uint32_t found = 0;
    for (uint64_t hash = 1, i = 0; i < HASHES; i++, hash += UINT64_MAX / HASHES) {
        for (int k = 0; k < SERVERS && has(host, hash); k++) {
            found |= (uint32_t)has(k, hash) << k;
        }
    }
    return found;
}

/* Returns a server that shares no range with any of the host's co-owners. It is not the seed. */
static int stranger_to(int host) {
    const uint32_t near = co_owners(host);
    for (int i = 1; i < SERVERS; i++) {
        if ((co_owners(i) & near) == 0) {
            return i;
        }
    }
    cr_assert_fail("every server is near h%d", host);
    return 0;
}

static void kill_server(int host) {
    stores_stop(host);
    run(30 * SECOND);
}

static void drain(int host) {
    cr_assert_eq(henge_node_set_ring_state(hosts[host].node, HENGE_RING_DRAINING), HENGE_OK);
    run(15 * SECOND);
}

static size_t waits_for(int host) {
    return henge_transfers_waits_for(stores[host][0].transfers, nullptr, 0);
}

static uint32_t all_deletes(void) {
    uint32_t deletes = 0;
    for (int i = 0; i < SERVERS; i++) {
        deletes += stores[i][0].deletes;
    }
    return deletes;
}

/* Returns when the joiner has its ranges, well before the former owners may delete them. */
static void join(void) {
    start_empty(JOINER, 0);
    while (state_of(JOINER) != HENGE_TRANSFERS_COMPLETE) {
        stores_run(100);
    }
    run(5 * SECOND);
    cr_assert_eq(all_deletes(), 0);
}

static void form_with_long_keep(void) {
    stores_options.keep_ms = 40 * SECOND;
    form(SERVERS);
    run(60 * SECOND);
    stores_reset_counts();
}

static void expect_drain_despite_stranger(void) {
    form(SERVERS);
    kill_server(stranger_to(LEAVER));
    drain(LEAVER);
    cr_expect(stores[LEAVER][0].is_drained);
    cr_expect_eq(waits_for(LEAVER), 0);
    cr_expect_eq(waits_for(0), 1);
}

Test(successors, a_dead_server_that_shares_no_range_does_not_delay_a_drain) {
    expect_drain_despite_stranger();
}

Test(successors, nor_does_it_without_quorum_writes) {
    stores_options.has_quorum_writes = false;
    expect_drain_despite_stranger();
}

Test(successors, a_dead_co_owner_does) {
    form(SERVERS);
    const int dead = __builtin_ctz(co_owners(LEAVER) & ~(1U << LEAVER | 1U));
    kill_server(dead);
    drain(LEAVER);
    cr_expect_not(stores[LEAVER][0].is_drained);
    cr_expect_eq(waits_for(LEAVER), 1);
    start_with_disk(dead, 0);
    run(15 * SECOND);
    cr_expect(stores[LEAVER][0].is_drained);
}

/* Joiners become ACTIVE together, so those that have their ranges wait for the slowest one. */
Test(successors, a_drain_waits_until_its_successors_have_joined) {
    enum { OLD = 10, CHANGED = 6, SLOW = 11, FIRST_DRAINED = 4 };
    form(OLD);
    for (int i = OLD; i < OLD + CHANGED; i++) {
        start_empty(i, 0);
    }
    stores[SLOW][0].is_stuck = true;
    for (int i = FIRST_DRAINED; i < OLD; i++) {
        cr_assert_eq(henge_node_set_ring_state(hosts[i].node, HENGE_RING_DRAINING), HENGE_OK);
    }
    for (int tick = 0; tick < 300; tick++) {
        stores_run(100);
        for (int i = FIRST_DRAINED; i < OLD; i++) {
            if (hosts[i].runtime != nullptr && stores[i][0].is_drained) {
                cr_assert_eq(henge_node_leave(hosts[i].node, 5 * SECOND), HENGE_OK);
                stores_stop(i);
            }
        }
        cr_assert(has_all_quorums(), "at tick %d", tick);
    }
}

/* The joiner has displaced a server from each of three ranges. Its outermost co-owners share only
 * one of them. */
Test(successors, a_dead_server_delays_only_the_deletion_of_its_own_ranges) {
    form_with_long_keep();
    join();
    const uint32_t near = co_owners(JOINER);
    int dead = 1;
    while ((near >> dead & 1) == 0 || __builtin_popcount(co_owners(dead) & near) > 2) {
        cr_assert_lt(++dead, SERVERS);
    }
    kill_server(dead);
    run(60 * SECOND);
    const uint32_t deletes = all_deletes();
    cr_expect_gt(deletes, 0);
    start_with_disk(dead, 0);
    run(60 * SECOND);
    cr_expect_gt(all_deletes(), deletes);
}

/* Gossip still shows it as alive and complete, as it would if it had just lost its disk. */
Test(successors, a_silent_owner_delays_deletion_despite_its_receipts) {
    form_with_long_keep();
    join();
    stores[JOINER][0].is_hung = true;
    run(90 * SECOND);
    cr_expect_eq(all_deletes(), 0);
    stores[JOINER][0].is_hung = false;
    run(5 * SECOND);
    cr_expect_gt(all_deletes(), 0);
}
