/* Which of two processes keeps a name after a partition (docs/internals/lifecycle.md). Whole nodes,
 * in simulated time. */
#include "tests/support/hosts.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#define SECOND UINT64_C(1000)
#define DEATH (40 * SECOND)

enum { OLD = 1, NEW = 8, NEWER = 9 };

static unsigned far_side; /* a bit for each host beyond the partition */

static uint64_t deaf_until_ms; /* NEW receives nothing before then */

static bool passes(struct host_datagram *datagram) {
    if (datagram->to == NEW && hosts_now_ms() < deaf_until_ms) {
        return false;
    }
    return (far_side >> datagram->from & 1) == (far_side >> datagram->to & 1);
}

static int route(int from, int to) {
    return (far_side >> from & 1) == (far_side >> to & 1) ? to : HOSTS_MAX - 1; /* never started */
}

static void init(void) {
    hosts_begin(1);
    hosts_tap = passes;
    hosts_stream_route = route;
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.ring_policy = HENGE_RING_POLICY_STORAGE;
    }
    (void)snprintf(hosts[NEW].config.name, HENGE_NAME_BYTES, "h%d", OLD);
    (void)snprintf(hosts[NEWER].config.name, HENGE_NAME_BYTES, "h%d", OLD);
}

TestSuite(succession, .init = init, .fini = hosts_end, .timeout = 240);

static void boot(int host, int seed) {
    cr_assert_eq(host_start(host), HENGE_OK);
    cr_assert(seed == host || host_join(host, seed, HOSTS_WAIT_MS) == HENGE_OK);
}

static void form(int members) {
    for (int i = 0; i < members; i++) {
        boot(i, 0);
    }
    hosts_run(30 * SECOND);
}

static void partition(unsigned hosts_beyond, uint64_t ms) {
    far_side = hosts_beyond;
    hosts_run(ms);
}

static bool is_routed_to(int host) {
    struct henge_reader *reader;
    const struct henge_view *view;
    struct henge_member member;
    const struct henge_address address = host_address(host);
    cr_assert_eq(henge_reader_create(hosts[0].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    const bool is_routed = henge_members_find(view, hosts[host].config.name, &member) == HENGE_OK &&
                           member.status == HENGE_ALIVE &&
                           memcmp(&member.address, &address, sizeof(address)) == 0;
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return is_routed;
}

static bool says_it_was_replaced(int host) {
    struct henge_condition_state condition = {.size_bytes = sizeof(condition)};
    size_t count;
    cr_assert_eq(henge_conditions_get(hosts[host].node, &condition, 1, &count), HENGE_OK);
    cr_assert_str_eq(condition.name, "name_conflict");
    return strstr(condition.cause, "replaced") != NULL;
}

static void heal_and_expect(int winner, int loser) {
    const bool was_routed = is_routed_to(winner);
    far_side = 0;
    for (int i = 0; i < 600; i++) {
        hosts_run(100);
        cr_assert(winner == OLD || !was_routed || !is_routed_to(loser), "after %d00 ms", i);
    }
    cr_assert_eq(host_stats(winner).has_name_conflict, 0);
    cr_assert_eq(host_stats(loser).has_name_conflict, 1);
    cr_assert(is_routed_to(winner));
    cr_assert_eq(says_it_was_replaced(loser), loser < winner);
}

static void replace(int members) {
    form(members);
    partition(1U << OLD, DEATH);
    boot(NEW, 0);
    hosts_run(5 * SECOND);
}

Test(succession, a_replacement_keeps_the_name) {
    replace(5);
    heal_and_expect(NEW, OLD);
}

static void replace_just_before_the_heal(uint64_t deaf_ms) {
    form(5);
    partition(1U << OLD, DEATH);
    deaf_until_ms = hosts_now_ms() + deaf_ms;
    boot(NEW, 0);
    heal_and_expect(NEW, OLD);
}

Test(succession, a_replacement_keeps_the_name_from_its_join_on) {
    replace_just_before_the_heal(0);
}

Test(succession, a_replacement_that_awaits_its_data_keeps_the_name_from_its_join_on) {
    hosts[NEW].config.ring_await_data = 1;
    replace_just_before_the_heal(0);
}

Test(succession, a_replacement_keeps_the_name_if_its_first_join_reply_is_lost) {
    replace_just_before_the_heal(200);
}

Test(succession, an_early_replacement_keeps_the_name_if_its_first_join_reply_is_lost) {
    form(5);
    partition(1U << OLD, SECOND);
    deaf_until_ms = hosts_now_ms() + 200;
    boot(NEW, 0);
    hosts_run(DEATH);
    heal_and_expect(NEW, OLD);
}

Test(succession, a_replacement_keeps_the_name_among_three_members_of_a_cache) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.ring_policy = HENGE_RING_POLICY_CACHE;
    }
    replace(3);
    heal_and_expect(NEW, OLD);
}

Test(succession, a_replacement_keeps_the_name_after_an_eviction) {
    form(2);
    partition(1U << OLD, DEATH);
    cr_assert_eq(henge_node_evict(hosts[0].node, hosts[OLD].config.name), HENGE_OK);
    boot(NEW, 0);
    hosts_run(5 * SECOND);
    heal_and_expect(NEW, OLD);
}

Test(succession, a_replacement_keeps_the_name_after_a_restart) {
    replace(5);
    host_stop(NEW);
    boot(NEW, 0);
    hosts_run(5 * SECOND);
    heal_and_expect(NEW, OLD);
}

Test(succession, a_replacement_that_started_before_the_death_keeps_the_name) {
    form(5);
    partition(1U << OLD, SECOND);
    boot(NEW, 0);
    hosts_run(DEATH);
    heal_and_expect(NEW, OLD);
}

Test(succession, a_replacement_keeps_the_name_from_a_whole_minority) {
    form(5);
    partition(1U << OLD | 1U << 2, DEATH);
    boot(NEW, 0);
    hosts_run(5 * SECOND);
    heal_and_expect(NEW, OLD);
}

Test(succession, a_replacement_yields_to_its_own_replacement) {
    replace(5);
    host_stop(OLD);
    partition(1U << NEW, DEATH);
    boot(NEWER, 0);
    hosts_run(5 * SECOND);
    heal_and_expect(NEWER, NEW);
}

Test(succession, a_duplicate_of_a_replacement_yields) {
    replace(5);
    host_stop(OLD);
    cr_assert_eq(host_start(NEWER), HENGE_OK);
    (void)host_join(NEWER, 0, HOSTS_WAIT_MS);
    hosts_run(5 * SECOND);
    heal_and_expect(NEW, NEWER);
}

Test(succession, a_duplicate_that_starts_during_a_short_partition_yields) {
    form(5);
    partition(1U << OLD, SECOND);
    boot(NEW, 0);
    hosts_run(5 * SECOND);
    heal_and_expect(OLD, NEW);
}

static void duplicate_in_minority(int members, unsigned minority, uint64_t until_heal_ms) {
    form(members);
    partition(minority | 1U << NEW, DEATH);
    boot(NEW, members - 1);
    hosts_run(until_heal_ms);
    heal_and_expect(OLD, NEW);
}

Test(succession, a_duplicate_on_a_minority_side_yields) {
    duplicate_in_minority(5, 1U << 4, 2 * DEATH);
}

Test(succession, a_duplicate_yields_even_if_its_vote_would_make_a_majority) {
    duplicate_in_minority(5, 1U << 3 | 1U << 4, 2 * DEATH);
}

Test(succession, a_duplicate_that_joins_a_minority_just_before_the_heal_yields) {
    duplicate_in_minority(5, 1U << 3 | 1U << 4, 0);
}
