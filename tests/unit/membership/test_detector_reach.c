/* tests/unit/membership/test_detector_reach.c - members that can send but cannot be reached, as
 * their peers and they themselves detect it. */
#include "henge/members.h"
#include "membership/detector/reachability.h"
#include "membership/wire/message.h"
#include "tests/unit/membership/detector_world.h"
#include <criterion/criterion.h>

enum { ANNE = 11, BERT = 12 };

static bool refute(struct own_reach *reach, uint64_t accuser, uint64_t period) {
    return own_reach_refuted(reach, accuser, PERIOD, period * PERIOD);
}

Test(own_reach, accusations_without_a_ping_mean_unreachable) {
    struct own_reach reach = {0};
    cr_assert_not(refute(&reach, ANNE, 100));
    cr_assert_not(refute(&reach, BERT, 100 + UNREACHED_PERIODS));
    cr_assert(refute(&reach, ANNE, 101 + UNREACHED_PERIODS), "the third");
    cr_assert(reach.is_unreachable);
    cr_assert(own_reach_pinged(&reach));
    cr_assert_not(reach.is_unreachable);
    cr_assert_not(own_reach_pinged(&reach), "told once");
}

Test(own_reach, a_ping_in_between_means_reachable) {
    struct own_reach reach = {0};
    for (uint64_t period = 0; period < 1000; period++) {
        cr_assert_not(refute(&reach, period % 2 == 0 ? ANNE : BERT, period));
        if (period % UNREACHED_PERIODS == UNREACHED_PERIODS - 1) {
            cr_assert_not(own_reach_pinged(&reach));
        }
    }
}

Test(own_reach, one_accuser_alone_needs_longer) {
    struct own_reach reach = {0};
    for (uint64_t period = 0; period < UNREACHED_ALONE_PERIODS; period++) {
        cr_assert_not(refute(&reach, period % 3 == 0 ? 0 : ANNE, period));
    }
    cr_assert(refute(&reach, ANNE, UNREACHED_ALONE_PERIODS));
}

/* How long the node waits until it may raise its version again. */
static uint64_t silence(const struct own_reach *reach, bool is_contacted) {
    uint64_t periods = 0;
    while (
        !own_reach_may_announce(reach, is_contacted, PERIOD, reach->last_ns + periods * PERIOD)) {
        periods++;
    }
    return periods;
}

Test(own_reach, an_unreachable_node_raises_its_version_ever_more_rarely) {
    struct own_reach reach = {.is_unreachable = true};
    uint64_t expected = UNREACHED_PERIODS;
    for (uint64_t i = 0; i < 20; i++) {
        cr_assert_eq(silence(&reach, true), expected);
        cr_assert_eq(silence(&reach, false), UNREACHED_SILENT_PERIODS);
        cr_assert_not(refute(&reach, 0, 1000 * i));
        expected =
            2 * expected < UNREACHED_SILENT_PERIODS ? 2 * expected : UNREACHED_SILENT_PERIODS;
    }
    cr_assert(own_reach_pinged(&reach));
    cr_assert_not(own_reach_may_announce(&reach, true, PERIOD, TIME_NEVER), "no need to");
}

/* Node 1 claims in each answer that node 0 is suspected. The others still ping node 0. */
Test(detector, a_member_that_lies_makes_nobody_unreachable) {
    for (uint32_t size = 3; size < 30; size += 13) {
        world_create(size, size);
        for (int i = 0; i < 2000; i++) {
            struct probe_message ack = {
                .header = world_head(1, MESSAGE_ACK),
                .sequence = 1,
                .name_hash = world_name(1),
                .generation = world.nodes[1].generation,
                .held = {HELD_SUSPECT, detector_version(world.nodes[0].detector)}};
            world_forge(0, &world.nodes[1].address, world.nodes[0].generation, &ack);
            world_run(PERIOD / 2);
            world.log_count = 0;
        }
        cr_assert_gt(world_counters(0).refutations, 1000);
        cr_assert_eq(world.nodes[0].reachable_told, 0);
        world_destroy();
    }
}

Test(unanswered, a_peer_that_refutes_but_never_answers_is_unreachable) {
    struct memory memory;
    struct unanswered_peers peers;
    memory_init(&memory, NULL);
    peers = (struct unanswered_peers){.memory = &memory};
    for (uint32_t i = 0; i < UNANSWERED_PROBES; i++) {
        cr_assert_not(unanswered_is_unreachable(&peers, 7, 9, PERIOD, 15 * PERIOD));
        unanswered_add(&peers, 7, 3, PERIOD, 10 * PERIOD);
    }
    const uint64_t later_ns = (10 + UNANSWERED_PERIODS) * PERIOD;
    cr_assert(unanswered_is_unreachable(&peers, 7, 4, PERIOD, later_ns));
    cr_assert_not(unanswered_is_unreachable(&peers, 7, 3, PERIOD, later_ns), "it never spoke");
    cr_assert_not(unanswered_is_unreachable(&peers, 7, 4, PERIOD, later_ns - 1));
    cr_assert_not(unanswered_is_unreachable(&peers, 8, 4, PERIOD, later_ns));
    cr_assert_not(unanswered_is_unreachable(&peers, 7, 4, PERIOD, later_ns + 1), "too old");
    unanswered_drop(&peers, 7);
    cr_assert_not(unanswered_is_unreachable(&peers, 7, 4, PERIOD, later_ns), "it answered");
    unanswered_peers_deinit(&peers);
}

/* After four deaths each further one takes twice as many probes. */
Test(unanswered, each_death_after_the_fourth_takes_twice_as_many_probes) {
    struct memory memory;
    struct unanswered_peers peers;
    memory_init(&memory, NULL);
    peers = (struct unanswered_peers){.memory = &memory};
    uint32_t needed = UNANSWERED_PROBES;
    for (uint32_t death = 0; death < 20; death++) {
        uint32_t probes = 0;
        while (!unanswered_is_unreachable(&peers, 7, 2, PERIOD, UNANSWERED_PERIODS * PERIOD)) {
            unanswered_add(&peers, 7, 1, PERIOD, 0);
            probes++;
        }
        cr_assert_eq(probes, needed, "death %u", death);
        unanswered_died(&peers, 7);
        needed *= death >= UNANSWERED_DEATHS && needed < 1024 ? 2 : 1;
    }
    unanswered_peers_deinit(&peers);
}

Test(unanswered, the_peer_that_failed_least_makes_room_in_a_full_table) {
    struct memory memory;
    struct unanswered_peers peers;
    memory_init(&memory, NULL);
    peers = (struct unanswered_peers){.memory = &memory};
    for (uint32_t i = 0; i < UNANSWERED_PROBES; i++) {
        unanswered_add(&peers, 7, 1, PERIOD, 0);
    }
    for (uint32_t slot = 100; slot < 100 + 3 * UNANSWERED_MAX; slot++) {
        unanswered_add(&peers, slot, 1, PERIOD, 0);
    }
    cr_assert_eq(peers.count, UNANSWERED_MAX);
    cr_assert(unanswered_is_unreachable(&peers, 7, 2, PERIOD, UNANSWERED_PERIODS * PERIOD));
    unanswered_peers_deinit(&peers);
    peers = (struct unanswered_peers){.memory = &memory};
    memory_fail_after(&memory, 0);
    unanswered_add(&peers, 7, 1, PERIOD, 0);
    cr_assert_eq(peers.count, 0);
    unanswered_peers_deinit(&peers);
}
