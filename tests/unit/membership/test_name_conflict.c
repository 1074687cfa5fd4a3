/* tests/unit/membership/test_name_conflict.c - two processes with one name: exactly one of them
 * keeps it, in whatever order they start, learn of each other, and ask. A restart is not delayed by
 * this. */
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/wire/message.h"
#include "tests/support/cluster.h"
#include <criterion/criterion.h>
#include <string.h>

static void bear_name_of(struct cluster *cluster, uint32_t number, uint32_t other) {
    cr_assert_neq(number, other);
    memcpy(cluster->nodes[number].name, cluster->nodes[other].name,
           sizeof cluster->nodes[number].name);
}

static uint32_t speaking(const struct cluster *cluster, uint32_t one, uint32_t other) {
    return (uint32_t)!cluster->nodes[one].has_yielded +
           (uint32_t)!cluster->nodes[other].has_yielded;
}

/* True if all running nodes hold `name` ALIVE at the address of `number`. */
static bool is_borne_by(const struct cluster *cluster, uint32_t number) {
    for (uint32_t i = 0; i < CLUSTER_NODES_MAX; i++) {
        const struct cluster_node *node = &cluster->nodes[i];
        if (node->membership == NULL || node->has_yielded || i == number) {
            continue;
        }
        const struct member *member = cluster_look(cluster, i, number);
        if (member == NULL || member->status != HENGE_ALIVE ||
            memcmp(&member->record->address, &cluster->nodes[number].address,
                   sizeof(struct henge_address)) != 0) {
            return false;
        }
    }
    return true;
}

static void newcomer(uint64_t seed, uint64_t wall_ms, uint32_t through) {
    struct cluster *cluster = cluster_create(seed);
    cluster_form(cluster, 8);
    cluster->probes = true;
    bear_name_of(cluster, 20, 3);
    cluster_start(cluster, 20, 0, wall_ms);
    cluster_join(cluster, 20, through);
    cluster_run(cluster, 2 * NS_PER_S);
    cr_assert(cluster->nodes[20].has_yielded, "the newcomer");
    cr_assert_not(cluster->nodes[3].has_yielded);
    cr_assert_gt(cluster->nodes[3].membership->state.counters.name_challenges, 0u);
    cr_assert_eq(memcmp(&cluster->nodes[20].winner, &cluster->nodes[3].address,
                        sizeof(struct henge_address)),
                 0);
    cr_assert(is_borne_by(cluster, 3));
    cr_assert_eq(cluster_counters(cluster, 20).conflicts, 1);
    cluster_reset_counts(cluster);
    cluster_run(cluster, 60 * NS_PER_S);
    cr_assert_eq(cluster->nodes[20].packets, 0, "silent for good");
    cr_assert(is_borne_by(cluster, 3));
    cr_assert_eq(cluster->nodes[3].generation_calls, 0, "nothing is left to surpass");
    cluster_destroy(cluster);
}

Test(name_conflict, a_newcomer_yields) {
    newcomer(300, 5000000, 0);
}

Test(name_conflict, a_newcomer_whose_clock_is_behind_yields) {
    newcomer(301, 10, 0);
}

Test(name_conflict, a_newcomer_that_joins_through_its_rival_yields) {
    newcomer(302, 5000000, 3);
    newcomer(303, 10, 3);
}

Test(name_conflict, a_newcomer_gets_told_why_its_join_failed) {
    struct cluster *cluster = cluster_create(304);
    cluster_form(cluster, 4);
    bear_name_of(cluster, 20, 3);
    cluster_start(cluster, 20, 0, 10);
    cluster_join(cluster, 20, 0);
    cluster_run(cluster, NS_PER_S);
    const struct membership *loser = cluster->nodes[20].membership;
    cr_assert_eq(membership_join_state(loser), JOIN_REFUSED);
    char reason[HENGE_REASON_BYTES];
    (void)membership_join_reason(loser, reason, sizeof(reason));
    cr_assert_str_eq(reason, "another live process is using this name");
    cluster_destroy(cluster);
}

/* Both are members of a cluster. When the two clusters merge, each learns of the other and asks. */
Test(name_conflict, of_two_settled_processes_exactly_one_keeps_the_name) {
    for (uint32_t seed = 0; seed < 20; seed++) {
        struct cluster *cluster = cluster_create(310 + seed);
        cluster_form(cluster, 4);
        bear_name_of(cluster, 22, 2);
        for (uint32_t i = 20; i < 24; i++) {
            cluster_start(cluster, i, 0, 1000000 + 5 * (i + seed % 2));
            if (i > 20) {
                cluster_join(cluster, i, 20);
            }
        }
        cluster->loss_permille = seed % 3 * 100;
        cluster_run(cluster, 5 * NS_PER_S);
        cr_assert_eq(speaking(cluster, 2, 22), 2);
        struct henge_address there = cluster_address(20);
        membership_seeds_set(cluster->nodes[0].membership, &there, 1);
        cluster->probes = true;
        cluster_run(cluster, 60 * NS_PER_S);
        cr_assert_eq(speaking(cluster, 2, 22), 1, "seed %u", seed);
        cr_assert(is_borne_by(cluster, cluster->nodes[2].has_yielded ? 22 : 2), "seed %u", seed);
        cluster_destroy(cluster);
    }
}

/* They start at the same moment, with the same clock and different seeds. Only the boot ids differ,
 * and both ask at once. */
Test(name_conflict, of_two_equal_processes_exactly_one_keeps_the_name) {
    for (uint32_t seed = 0; seed < 40; seed++) {
        struct cluster *cluster = cluster_create(400 + seed);
        cluster->jitter_ns = seed % 2 == 0 ? 0 : 20 * NS_PER_MS;
        cluster_form(cluster, 6);
        cluster->loss_permille = seed % 4 * 100;
        cluster->probes = true;
        bear_name_of(cluster, 21, 20);
        cluster_start(cluster, 20, 0, 2000000);
        cluster_start(cluster, 21, 0, 2000000);
        cluster_join(cluster, 20, 0);
        cluster_join(cluster, 21, 5);
        cluster_run(cluster, 30 * NS_PER_S);
        cr_assert_eq(speaking(cluster, 20, 21), 1, "seed %u", seed);
        cr_assert(is_borne_by(cluster, cluster->nodes[20].has_yielded ? 21 : 20), "seed %u", seed);
        cluster_destroy(cluster);
    }
}

static bool four_is_back(struct cluster *cluster) {
    return cluster_agrees(cluster) && is_borne_by(cluster, 4);
}

static void restart(uint64_t seed, uint64_t wall_ms, bool is_elsewhere, uint64_t within_ns) {
    struct cluster *cluster = cluster_create(seed);
    cluster_form(cluster, 10);
    cluster_kill(cluster, 4);
    if (is_elsewhere) {
        cluster->nodes[4].address = cluster_address(99);
    }
    cluster_start(cluster, 4, 0, wall_ms);
    cluster_join(cluster, 4, 0);
    cr_assert(cluster_run_until(cluster, within_ns, four_is_back));
    cluster_run(cluster, 5 * NS_PER_S);
    cr_assert(four_is_back(cluster));
    cr_assert_not(cluster->nodes[4].has_yielded);
    cluster_destroy(cluster);
}

Test(name_conflict, a_restart_is_not_held_up) {
    restart(500, 5000000, false, 250 * NS_PER_MS);
    restart(501, 10, false, 250 * NS_PER_MS);
    restart(502, 5000000, true, 250 * NS_PER_MS);
    /* Only this node must ask, since the old address does not answer. */
    restart(503, 10, true, 600 * NS_PER_MS);
}

/* A process that was stopped for a minute finds that another one has taken its name. */
Test(name_conflict, a_paused_process_yields_to_one_that_took_its_name) {
    struct cluster *cluster = cluster_create(510);
    cluster_form(cluster, 6);
    cluster->probes = true;
    cluster->nodes[3].side = 1; /* it can neither send nor receive, as if it were stopped */
    bear_name_of(cluster, 20, 3);
    cluster_start(cluster, 20, 0, 5000000);
    cluster_join(cluster, 20, 0);
    cluster_run(cluster, 6060 * NS_PER_S);
    membership_paused(cluster->nodes[3].membership, 6000 * NS_PER_S, cluster->now_ns);
    cluster->nodes[3].side = 0;
    cluster_run(cluster, 60 * NS_PER_S);
    cr_assert(cluster->nodes[3].has_yielded);
    cr_assert_not(cluster->nodes[20].has_yielded);
    cr_assert(is_borne_by(cluster, 20));
    cluster_destroy(cluster);
}

/* This process has run for longer than the other one, but not under this name. */
Test(name_conflict, a_node_that_left_yields_when_its_name_was_taken) {
    struct cluster *cluster = cluster_create(512);
    cluster_form(cluster, 6);
    cluster->probes = true;
    struct membership *former = cluster->nodes[3].membership;
    membership_leave(former, cluster->now_ns, cluster->now_ns + 5 * NS_PER_S);
    cluster->nodes[3].is_dirty = true;
    cluster_run(cluster, 10 * NS_PER_S);
    bear_name_of(cluster, 20, 3);
    cluster_start(cluster, 20, 0, node_state_wall_ms(&former->state) + cluster->now_ns / NS_PER_MS);
    cluster_join(cluster, 20, 0);
    cluster_run(cluster, 100 * NS_PER_S);
    membership_wall_set(former, node_state_wall_ms(&cluster->nodes[20].membership->state),
                        cluster->now_ns);
    cluster_join(cluster, 3, 0);
    cluster_run(cluster, 60 * NS_PER_S);
    cr_assert(cluster->nodes[3].has_yielded);
    cr_assert_not(cluster->nodes[20].has_yielded);
    cr_assert(is_borne_by(cluster, 20));
    cluster_destroy(cluster);
}

/* A report from before the pause does not count. The question is who has taken the name
 * meanwhile. */
Test(name_conflict, after_a_pause_an_earlier_rival_is_not_surpassed) {
    struct cluster *cluster = cluster_create(513);
    cluster_form(cluster, 3);
    struct membership *woken = cluster->nodes[1].membership;
    const uint64_t generation = member_generation(membership_member(woken, 0));
    cluster->now_ns += 600 * NS_PER_S;
    refutation_supersede(&woken->refutation, &woken->state, generation + 1000);
    membership_paused(woken, 600 * NS_PER_S, cluster->now_ns);
    cluster_run(cluster, 100 * NS_PER_MS);
    cr_assert_eq(member_generation(membership_member(woken, 0)), generation);
    cluster_destroy(cluster);
}

static size_t message_of(const struct cluster *cluster, uint32_t from, uint8_t type, uint64_t nonce,
                         uint8_t flags, uint64_t seniority, uint8_t *message, size_t room) {
    const struct member *sender = membership_member(cluster->nodes[from].membership, 0);
    struct bytes_writer writer = bytes_writer_of(message, room);
    struct message_header head = {type, sender->record->name_hash, member_generation(sender)};
    struct wire_claim claim = {.flags = flags, .seniority = seniority};
    message_header_put(&writer, &head);
    if (type == MESSAGE_IDENTITY_QUERY) {
        struct wire_identity_query who = {nonce, sender->record->name_hash, claim};
        wire_identity_query_put(&writer, &who);
    } else {
        struct wire_identity_reply here = {nonce, claim};
        struct update own = merge_update_of(&cluster->nodes[from].membership->state, 0, true);
        wire_identity_reply_put(&writer, &here);
        wire_update_put(&writer, &own);
    }
    cr_assert_not(writer.failed);
    return bytes_written(&writer);
}

Test(name_conflict, an_unexpected_answer_changes_nothing) {
    struct cluster *cluster = cluster_create(511);
    cluster_form(cluster, 3);
    bear_name_of(cluster, 20, 1);
    cluster_start(cluster, 20, 0, 10);
    uint8_t message[1448];
    size_t bytes = message_of(cluster, 20, MESSAGE_IDENTITY_REPLY, 4711, CLAIM_IS_SETTLED, 1,
                              message, sizeof message);
    cluster_inject(cluster, 1, 20, message, bytes);
    cluster_run(cluster, NS_PER_S);
    cr_assert_not(cluster->nodes[1].has_yielded);
    /* An old question of a process with a stronger claim that is gone. This node asks back and gets
     * no answer. */
    bytes = message_of(cluster, 20, MESSAGE_IDENTITY_QUERY, 4711, CLAIM_IS_SETTLED, 1, message,
                       sizeof message);
    cluster_kill(cluster, 20);
    cluster_inject(cluster, 1, 20, message, bytes);
    cluster_run(cluster, 2 * NS_PER_S);
    cr_assert_gt(cluster->nodes[1].packets_by_type[MESSAGE_IDENTITY_QUERY], 0);
    cr_assert_not(cluster->nodes[1].has_yielded);
    cluster_destroy(cluster);
}

Test(name_conflict, two_contents_of_one_payload_version_are_counted_and_the_greater_wins) {
    struct cluster *cluster = cluster_create(512);
    cluster_form(cluster, 4);
    struct record_fields fields;
    record_fields_of(membership_member(cluster->nodes[2].membership, 0)->record, &fields);
    fields.address = cluster_address(250); /* its first different byte is greater */
    struct record *copy = record_pool_get(cluster->record_pool, &fields);
    uint8_t message[1448];
    struct bytes_writer writer = bytes_writer_of(message, sizeof message);
    struct message_header head = {MESSAGE_GOSSIP, 4711, 1};
    struct update update = {.name_hash = copy->name_hash,
                            .liveness = {copy->generation, 0, .status = HENGE_ALIVE},
                            .encoded = copy->encoded,
                            .encoded_bytes = copy->encoded_bytes};
    message_header_put(&writer, &head);
    bytes_put_u16(&writer, 1);
    wire_update_put(&writer, &update);
    cluster_inject(cluster, 0, 1, message, bytes_written(&writer));
    cr_assert_eq(cluster_counters(cluster, 0).conflicts, 1);
    cr_assert_eq(cluster->nodes[0].conflicts_seen, 1);
    cr_assert_eq(cluster_look(cluster, 0, 2)->record, copy, "the greater encoding");
    cluster_run(cluster, 3 * NS_PER_S);
    for (uint32_t i = 0; i < 4; i++) {
        cr_assert_eq(memcmp(&cluster_look(cluster, i, 2)->record->address,
                            &cluster->nodes[2].address, sizeof(struct henge_address)),
                     0, "the owner raised its payload version above both");
    }
    record_release(cluster->record_pool, copy);
    cluster_destroy(cluster);
}

Test(name_conflict, only_the_answer_to_the_open_query_counts) {
    struct cluster *cluster = cluster_create(513);
    cluster_form(cluster, 3);
    bear_name_of(cluster, 20, 1);
    cluster_start(cluster, 20, 0, 10);
    struct membership *asker = cluster->nodes[1].membership;
    name_conflict_ask(&asker->name_conflict, &asker->state, &cluster->nodes[20].address,
                      member_generation(member_own(&asker->state)));
    uint8_t message[1448];
    uint64_t nonce = asker->name_conflict.query.nonce;
    size_t bytes = message_of(cluster, 20, MESSAGE_IDENTITY_REPLY, nonce + 1, CLAIM_IS_SETTLED, 1,
                              message, sizeof message);
    cluster_inject(cluster, 1, 20, message, bytes);
    cr_assert_not(cluster->nodes[1].has_yielded, "another nonce");
    bytes = message_of(cluster, 20, MESSAGE_IDENTITY_REPLY, nonce, CLAIM_IS_SETTLED, 1, message,
                       sizeof message);
    cluster_inject(cluster, 1, 2, message, bytes);
    cr_assert_not(cluster->nodes[1].has_yielded, "another address");
    cluster_inject(cluster, 1, 20, message, bytes);
    cr_assert(cluster->nodes[1].has_yielded);
    cluster_destroy(cluster);
}

static void tell_of(struct cluster *cluster, uint32_t to, uint32_t subject) {
    uint8_t message[1448];
    struct bytes_writer writer = bytes_writer_of(message, sizeof message);
    struct message_header head = {MESSAGE_GOSSIP, 4711, 1};
    struct update update = merge_update_of(&cluster->nodes[subject].membership->state, 0, true);
    message_header_put(&writer, &head);
    bytes_put_u16(&writer, 1);
    wire_update_put(&writer, &update);
    cluster_inject(cluster, to, 30, message, bytes_written(&writer));
}

/* The name now belongs to another address, so gossip does not reach this process any more. */
Test(name_conflict, a_process_that_lost_its_name_is_told_at_its_old_address) {
    struct cluster *cluster = cluster_create(514);
    cluster_form(cluster, 3);
    bear_name_of(cluster, 20, 1);
    cluster_start(cluster, 20, 0, 5000000);
    cluster_reset_counts(cluster);
    tell_of(cluster, 0, 20);
    cr_assert_eq(cluster->nodes[0].packets_by_type[MESSAGE_GOSSIP_REPLY], 1);
    cluster_run(cluster, 10 * NS_PER_MS);
    cr_assert_gt(cluster->nodes[1].packets_by_type[MESSAGE_IDENTITY_QUERY], 0,
                 "he asks who that is");
    cluster_destroy(cluster);
}

Test(name_conflict, a_process_that_lost_its_name_is_told_when_it_syncs) {
    struct cluster *cluster = cluster_create(515);
    cluster_form(cluster, 3);
    bear_name_of(cluster, 20, 1);
    cluster_start(cluster, 20, 0, 5000000);
    cluster->nodes[1].side = 1; /* the first message is lost */
    tell_of(cluster, 0, 20);
    cluster_run(cluster, 100 * NS_PER_MS);
    cluster->nodes[1].side = 0;
    cluster_reset_counts(cluster);
    uint8_t message[1448];
    struct bytes_writer writer = bytes_writer_of(message, sizeof message);
    const struct member *own = membership_member(cluster->nodes[1].membership, 0);
    struct message_header head = {MESSAGE_SYNC, own->record->name_hash, member_generation(own)};
    struct wire_sync sync = {.flags = SYNC_IS_ANSWER,
                             .ring_parameters = 77,
                             .fingerprint = membership_fingerprint(cluster->nodes[0].membership)};
    for (uint32_t i = 0; i < SYNC_BUCKETS; i++) {
        sync.sums[i] = table_sum_folded(&cluster->nodes[0].membership->state.table, i);
    }
    message_header_put(&writer, &head);
    wire_sync_put(&writer, &sync);
    cluster_inject(cluster, 0, 1, message, bytes_written(&writer));
    cr_assert_eq(cluster->nodes[0].packets_by_type[MESSAGE_GOSSIP_REPLY], 1);
    cr_assert_eq(cluster->nodes[0].packets, 1, "the fingerprints say nothing of it");
    cluster_destroy(cluster);
}

/* No node accepts this generation, so it cannot be exceeded and must not be tried for ever. */
Test(name_conflict, a_rival_with_a_far_future_generation_changes_nothing) {
    struct cluster *cluster = cluster_create(720);
    cluster_form(cluster, 4);
    struct membership *membership = cluster->nodes[1].membership;
    uint64_t generation = member_generation(membership_member(membership, 0));
    bear_name_of(cluster, 20, 1);
    cluster_start(cluster, 20, 0, 3 * GENERATION_AHEAD_MAX_MS);
    cluster_join(cluster, 20, 1);
    uint64_t steps = cluster->nodes[1].steps;
    cluster_run(cluster, 10 * NS_PER_S);
    cr_assert_lt(cluster->nodes[1].steps - steps, 2000);
    cr_assert_eq(member_generation(membership_member(membership, 0)), generation);
    cr_assert_not(cluster->nodes[1].has_yielded);
    cluster_destroy(cluster);
}

/* A node that has left stops asking about its name. Only a join brings it back. */
Test(name_conflict, a_node_that_leaves_or_is_evicted_while_asking_stays_gone) {
    for (uint32_t is_evicted = 0; is_evicted < 2; is_evicted++) {
        struct cluster *cluster = cluster_create(721 + is_evicted);
        cluster_form(cluster, 8);
        cluster->probes = true;
        struct membership *membership = cluster->nodes[4].membership;
        struct henge_address nobody = cluster_address(99);
        name_conflict_ask(&membership->name_conflict, &membership->state, &nobody,
                          member_generation(membership_member(membership, 0)));
        cluster->nodes[4].is_dirty = true;
        cluster_run(cluster, 50 * NS_PER_MS);
        if (is_evicted == 1) {
            membership_evict(cluster->nodes[0].membership, cluster_slot(cluster, 0, 4),
                             cluster->now_ns);
        } else {
            membership_leave(membership, cluster->now_ns, cluster->now_ns + 5 * NS_PER_S);
        }
        cluster->nodes[is_evicted == 1 ? 0 : 4].is_dirty = true;
        cluster_run(cluster, 100 * NS_PER_MS);
        refutation_supersede(&membership->refutation, &membership->state,
                             member_generation(membership_member(membership, 0)));
        cluster_run(cluster, 20 * NS_PER_S);
        cr_assert_eq(membership_member(membership, 0)->status, HENGE_LEFT);
        cr_assert_eq(cluster_look(cluster, 0, 4)->status, HENGE_LEFT);
        cluster_destroy(cluster);
    }
}
