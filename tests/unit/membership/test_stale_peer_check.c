/* tests/unit/membership/test_stale_peer_check.c - two clusters that meet again after all tombstones
 * have expired, and the two steps of their merge. */
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/wire/message.h"
#include "tests/support/cluster.h"
#include <criterion/criterion.h>

static void cut(struct cluster *cluster, uint32_t from, uint32_t until, uint32_t side) {
    for (uint32_t i = from; i < until; i++) {
        cluster->nodes[i].side = side;
    }
}

static struct cluster *forgotten_halves(uint64_t seed, uint32_t count) {
    struct cluster *cluster = cluster_create(seed);
    cluster->settings.tombstone_ns = 60 * NS_PER_S;
    cluster_form(cluster, count);
    cluster->probes = true;
    cut(cluster, count / 2, count, 1);
    cluster_run(cluster, 500 * NS_PER_S);
    for (uint32_t i = 0; i < count / 2; i++) {
        cr_assert_null(cluster_look(cluster, i, count - 1));
    }
    return cluster;
}

Test(stale_peer_check, a_forgotten_member_is_asked_itself_and_comes_back) {
    struct cluster *cluster = forgotten_halves(700, 30);
    cut(cluster, 15, 30, 0);
    cr_assert(cluster_run_until(cluster, 60 * NS_PER_S, cluster_agrees));
    uint64_t asked = 0;
    for (uint32_t i = 0; i < 30; i++) {
        asked += cluster_counters(cluster, i).stale_peer_check_asked;
    }
    cr_assert_gt(asked, 0);
    cr_assert_lt(asked, 30 * 30, "who is verified by one is gossiped to the others");
    cluster_destroy(cluster);
}

/* A member dies on the other side shortly before they meet, so that side still holds it ALIVE. */
Test(stale_peer_check, members_that_died_on_the_other_side_are_not_believed_alive) {
    struct cluster *cluster = forgotten_halves(701, 12);
    cluster_kill(cluster, 9);
    cluster_reset_counts(cluster);
    cut(cluster, 6, 12, 0);
    cluster_run(cluster, 60 * NS_PER_S);
    for (uint32_t i = 0; i < 6; i++) {
        cr_assert_null(cluster_look(cluster, i, 9), "node %u", i);
        cr_assert_eq(cluster_counters(cluster, i).alive, 11);
    }
    cluster_destroy(cluster);
}

static struct cluster *of_a_stranger(uint64_t seed, uint64_t age_ns) {
    struct cluster *cluster = cluster_create(seed);
    cluster->settings.tombstone_ns = 60 * NS_PER_S;
    cluster_form(cluster, 3);
    cluster_run(cluster, age_ns);
    cluster_start(cluster, 20, 0, 1000000);
    cluster_start(cluster, 21, 0, 1000000);
    return cluster;
}

static void tell_records(struct cluster *cluster, uint32_t to, uint32_t from, uint32_t subject) {
    const struct member *sender = membership_member(cluster->nodes[from].membership, 0);
    uint8_t message[1448];
    struct bytes_writer writer = bytes_writer_of(message, sizeof message);
    struct message_header head = {MESSAGE_RECORDS, sender->record->name_hash,
                                  member_generation(sender)};
    struct wire_records records = {.flags = RECORDS_LAST, .count = 1};
    struct update update = merge_update_of(&cluster->nodes[subject].membership->state, 0, true);
    message_header_put(&writer, &head);
    wire_records_put(&writer, &records);
    wire_update_put(&writer, &update);
    cluster_inject(cluster, to, from, message, bytes_written(&writer));
}

Test(stale_peer_check, only_records_of_others_from_stale_peers_are_held_back) {
    struct cluster *cluster = of_a_stranger(702, 100 * NS_PER_S);
    tell_records(cluster, 0, 20, 21);
    cr_assert_null(cluster_look(cluster, 0, 21));
    cluster_run(cluster, NS_PER_S / 10);
    cr_assert_not_null(cluster_look(cluster, 0, 21), "it answered for itself");
    cr_assert_not_null(cluster_look(cluster, 1, 21), "and is passed on");
    tell_records(cluster, 0, 20, 20);
    cr_assert_not_null(cluster_look(cluster, 0, 20), "of itself: at once");
    cluster_destroy(cluster);

    cluster = of_a_stranger(703, 10 * NS_PER_S);
    tell_records(cluster, 0, 20, 21);
    cr_assert_not_null(cluster_look(cluster, 0, 21), "a young node has forgotten nobody");
    cluster_destroy(cluster);

    cluster = of_a_stranger(704, 100 * NS_PER_S);
    tell_records(cluster, 0, 1, 21);
    cr_assert_null(cluster_look(cluster, 0, 21), "no peer vouches for a process that old");
    cluster_start(cluster, 22, 0, node_state_wall_ms(&cluster->nodes[0].membership->state));
    tell_records(cluster, 0, 1, 22);
    cr_assert_not_null(cluster_look(cluster, 0, 22), "a member is no stranger");
    cluster_destroy(cluster);
}

Test(stale_peer_check, silent_members_are_given_up_and_queries_are_bounded) {
    struct cluster *cluster = of_a_stranger(705, 100 * NS_PER_S);
    cluster_kill(cluster, 21);
    for (uint32_t i = 30; i < 30 + IDENTITY_QUERIES_MAX + 10; i++) {
        cluster_start(cluster, i, 0, 1000000);
        tell_records(cluster, 0, 20, i);
        cluster_kill(cluster, i);
    }
    struct identity_queries *queries = &cluster->nodes[0].membership->identity_queries;
    cr_assert_eq(queries->count, IDENTITY_QUERIES_MAX);
    cluster->nodes[0].is_dirty = true;
    cluster_run(cluster, 3 * NS_PER_S);
    cr_assert_eq(queries->count, 0);
    cr_assert_eq(queries->next_ns, TIME_NEVER);
    cr_assert_eq(cluster_counters(cluster, 0).alive, 3);
    cluster_destroy(cluster);
}

/* A member is dead on one side only. The other side's table shows it alive. The member is told,
 * refutes its death, and all nodes learn of that. */
Test(stale_peer_check, a_member_dead_on_one_side_is_told_and_refutes) {
    struct cluster *cluster = cluster_create(706);
    cluster_form(cluster, 6);
    cluster->nodes[5].side = 1;
    cluster->probes = true;
    cluster_run(cluster, 60 * NS_PER_S);
    cr_assert_eq(cluster_look(cluster, 0, 5)->status, HENGE_DEAD);
    uint32_t version = cluster->nodes[5].version;
    cluster->probes = false;
    cluster->nodes[5].side = 0;
    cluster_reset_counts(cluster);
    tell_records(cluster, 0, 5, 5);
    cr_assert_eq(cluster->nodes[0].packets_by_type[MESSAGE_GOSSIP_REPLY], 1);
    cluster_run(cluster, NS_PER_S);
    cr_assert_gt(cluster->nodes[5].version, version);
    for (uint32_t i = 0; i < 5; i++) {
        cr_assert_eq(cluster_look(cluster, i, 5)->status, HENGE_ALIVE);
    }
    cluster_destroy(cluster);
}
