/* tests/unit/membership/test_partition_healing.c - healing after partitions of any length:
 * contacts, anti-entropy, tombstones. */
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/wire/message.h"
#include "tests/support/cluster.h"
#include "tests/support/reports.h"
#include <criterion/criterion.h>

static void cut(struct cluster *cluster, uint32_t from, uint32_t until) {
    for (uint32_t i = from; i < until; i++) {
        cluster->nodes[i].side = 1;
    }
}

static void uncut(struct cluster *cluster) {
    for (uint32_t i = 0; i < CLUSTER_NODES_MAX; i++) {
        cluster->nodes[i].side = 0;
    }
}

static void forget_seeds(struct cluster *cluster) {
    for (uint32_t i = 0; i < CLUSTER_NODES_MAX; i++) {
        if (cluster->nodes[i].membership != NULL) {
            cluster->nodes[i].membership->join.seeds.count = 0;
        }
    }
}

static void cut_and_heal(uint64_t seed, uint32_t count, uint64_t cut_ns, uint64_t tombstone_ns) {
    struct cluster *cluster = cluster_create(seed);
    cluster->settings.tombstone_ns = tombstone_ns;
    cluster_form(cluster, count);
    forget_seeds(cluster); /* they must find each other by the addresses that they remember */
    cluster->probes = true;
    cut(cluster, count / 2, count);
    cluster_run(cluster, cut_ns);
    uint32_t half = count / 2;
    cr_assert_eq(cluster_counters(cluster, 0).alive, half);
    cr_assert_eq(cluster_counters(cluster, count - 1).alive, count - half);
    uncut(cluster);
    cr_assert(cluster_run_until(cluster, 60 * NS_PER_S, cluster_agrees));
    cluster_run(cluster, 30 * NS_PER_S);
    cr_assert(cluster_agrees(cluster), "and it stays healed");
    cluster_destroy(cluster);
}

#define DAY (24 * 3600 * NS_PER_S)

Test(heal, halves_after_their_verdicts) {
    cut_and_heal(50, 10, 100 * NS_PER_S, DAY);
}

Test(heal, halves_after_they_forgot_each_other) {
    cut_and_heal(51, 10, 400 * NS_PER_S, DAY);
}

Test(heal, halves_after_every_tombstone_has_expired) {
    cut_and_heal(52, 10, 700 * NS_PER_S, 60 * NS_PER_S);
}

Test(heal, forty_nodes) {
    cut_and_heal(53, 40, 300 * NS_PER_S, DAY);
}

Test(heal, a_short_cut_is_refuted) {
    struct cluster *cluster = cluster_create(58);
    cluster_form(cluster, 10);
    cluster->probes = true;
    cut(cluster, 3, 4);
    cluster_run(cluster, 3 * NS_PER_S / 2);
    uncut(cluster);
    cr_assert(cluster_run_until(cluster, 20 * NS_PER_S, cluster_agrees));
    for (uint32_t i = 0; i < 10; i++) {
        cr_assert_eq(cluster->nodes[i].statuses_seen[HENGE_DEAD], 0);
    }
    cluster_destroy(cluster);
}

Test(heal, an_isolated_node_comes_back_through_its_seed) {
    struct cluster *cluster = cluster_create(55);
    cluster->settings.tombstone_ns = 60 * NS_PER_S;
    cluster_form(cluster, 5);
    cluster->probes = true;
    cut(cluster, 3, 4);
    cluster_run(cluster, 500 * NS_PER_S);
    cr_assert_eq(cluster_counters(cluster, 3).alive, 1);
    uncut(cluster);
    cr_assert(cluster_run_until(cluster, 40 * NS_PER_S, cluster_agrees));
    cluster_destroy(cluster);
}

Test(heal, a_missed_change_is_repaired_by_difference) {
    struct cluster *cluster = cluster_create(56);
    cluster_form(cluster, 20);
    cluster->loss_permille = 1000; /* gossip does not spread it */
    struct record_fields fields;
    record_fields_of(membership_member(cluster->nodes[3].membership, 0)->record, &fields);
    fields.weight = 9;
    cr_assert_eq(membership_set_payload(cluster->nodes[3].membership, &fields, cluster->now_ns),
                 HENGE_OK);
    cluster_run(cluster, 10 * NS_PER_S);
    cr_assert_eq(cluster_look(cluster, 5, 3)->record->weight, 1);
    cluster->loss_permille = 0;
    cluster_reset_counts(cluster);
    cluster->probes = true;
    cr_assert(cluster_run_until(cluster, 60 * NS_PER_S, cluster_agrees));
    uint64_t syncs = 0, streams = 0, records = 0;
    for (uint32_t i = 0; i < 20; i++) {
        syncs += cluster->nodes[i].packets_by_type[MESSAGE_SYNC];
        streams += cluster->nodes[i].streams;
        records += cluster_counters(cluster, i).records_received;
    }
    cr_assert_gt(syncs, 0);
    cr_assert_eq(streams, 0, "one record needs no stream");
    cr_assert_lt(records, 20 * 20, "one bucket was exchanged, not the table");
    cluster_run(cluster, 15 * NS_PER_S); /* earlier reports are not recent any more */
    cr_assert_eq(cluster_counters(cluster, 0).agreement_permille, 1000);
    cluster_destroy(cluster);
}

/* Sends a record from a peer's table that holds a live member dead. */
static void tell_record(struct cluster *cluster, uint32_t to, uint32_t from, uint32_t subject,
                        uint8_t type, uint8_t status) {
    const struct member *sender = membership_member(cluster->nodes[from].membership, 0);
    const struct member *member = membership_member(cluster->nodes[subject].membership, 0);
    uint8_t message[128];
    struct bytes_writer writer = bytes_writer_of(message, sizeof message);
    struct message_header head = {type, sender->record->name_hash, member_generation(sender)};
    struct wire_records records = {.flags = RECORDS_LAST, .count = 1};
    struct update update = {
        .name_hash = member->record->name_hash,
        .liveness = {member_generation(member), member->version, .status = status}};
    message_header_put(&writer, &head);
    if (type == MESSAGE_RECORDS) {
        wire_records_put(&writer, &records);
    } else {
        bytes_put_u16(&writer, 1);
    }
    wire_update_put(&writer, &update);
    cluster_inject(cluster, to, from, message, bytes_written(&writer));
}

Test(heal, a_death_in_a_table_only_leads_to_a_challenge) {
    struct cluster *cluster = cluster_create(62);
    cluster_form(cluster, 10);
    cluster_reset_counts(cluster);
    tell_record(cluster, 0, 1, 4, MESSAGE_RECORDS, HENGE_DEAD);
    cluster_run(cluster, 3 * NS_PER_S);
    for (uint32_t i = 0; i < 10; i++) {
        cr_assert_eq(cluster_look(cluster, i, 4)->status, HENGE_ALIVE);
        cr_assert_eq(cluster_look(cluster, i, 4)->version, 1, "its victim was told, and answered");
        cr_assert_eq(cluster->nodes[i].statuses_seen[HENGE_SUSPECT], 0);
        cr_assert_eq(cluster->nodes[i].statuses_seen[HENGE_DEAD], 0);
    }
    tell_record(cluster, 0, 1, 4, MESSAGE_GOSSIP, HENGE_DEAD);
    cr_assert_eq(cluster_look(cluster, 0, 4)->status, HENGE_DEAD, "gossip brings verdicts");
    cluster_destroy(cluster);
}

Test(heal, a_deferred_report_becomes_a_suspicion_if_the_member_does_not_answer) {
    struct cluster *cluster = cluster_create(62);
    cluster_form(cluster, 10);
    tell_record(cluster, 0, 1, 4, MESSAGE_RECORDS, HENGE_DEAD);
    cluster_kill(cluster, 4);
    cluster_run(cluster, NS_PER_S / 2);
    cr_assert_eq(cluster_look(cluster, 0, 4)->status, HENGE_ALIVE);
    cluster_run(cluster, NS_PER_S / 2);
    cr_assert_eq(cluster_look(cluster, 0, 4)->status, HENGE_SUSPECT);
    cr_assert_eq(cluster_look(cluster, 9, 4)->status, HENGE_SUSPECT, "and it is gossiped");
    cluster_destroy(cluster);
}

static uint8_t *no_buffer(void *context, size_t *capacity_out) {
    (void)context;
    *capacity_out = 0;
    return NULL;
}

/* The runtime advances the watermark only on request. */
Test(heal, an_unanswered_report_asks_for_the_watermark) {
    struct cluster *cluster = cluster_create(62);
    struct outbox outbox = {.begin = no_buffer};
    cluster_form(cluster, 10);
    tell_record(cluster, 0, 1, 4, MESSAGE_RECORDS, HENGE_DEAD);
    cluster_kill(cluster, 4);
    cluster_run(cluster, 600 * NS_PER_MS);
    struct membership *membership = cluster->nodes[0].membership;
    const uint64_t later_ns = cluster->now_ns + 200 * NS_PER_MS;
    membership_step(membership, later_ns, cluster->now_ns, &outbox);
    cr_assert_eq(cluster_look(cluster, 0, 4)->status, HENGE_ALIVE);
    cr_assert(membership_wants_watermark(membership));
    membership_step(membership, later_ns, later_ns, &outbox);
    cr_assert_eq(cluster_look(cluster, 0, 4)->status, HENGE_SUSPECT);
    cr_assert_not(membership_wants_watermark(membership));
    cluster_destroy(cluster);
}

Test(heal, a_node_answers_directly_to_whoever_calls_it_dead) {
    struct cluster *cluster = cluster_create(63);
    cluster_start(cluster, 0, 0, 1000);
    cluster_start(cluster, 1, 0, 1000); /* they do not know each other, so they do not gossip */
    tell_record(cluster, 0, 1, 0, MESSAGE_GOSSIP_REPLY, HENGE_DEAD);
    cluster_run(cluster, NS_PER_S);
    cr_assert_eq(cluster->nodes[0].packets_by_type[MESSAGE_GOSSIP_REPLY], 1);
    const struct member *seen = cluster_look(cluster, 1, 0);
    cr_assert_not_null(seen);
    cr_assert_eq(seen->version, 1);
    cr_assert_eq(seen->status, HENGE_ALIVE);
    cr_assert_eq(cluster->nodes[1].packets_by_type[MESSAGE_GOSSIP_REPLY], 0,
                 "and that is not answered");
    cluster_destroy(cluster);
}

Test(heal, agreement_shows_a_difference) {
    struct cluster *cluster = cluster_create(57);
    cluster_form(cluster, 5);
    struct membership *membership = cluster->nodes[0].membership;
    uint64_t old_ns = 100 * NS_PER_S;
    cluster_run(cluster, old_ns);
    cr_assert_eq(cluster_counters(cluster, 0).agreement_permille, 1000);
    const uint32_t one = cluster_slot(cluster, 0, 1), two = cluster_slot(cluster, 0, 2);
    const uint64_t own = membership_fingerprint(membership), now_ns = cluster->now_ns;
    cr_assert(report_fingerprint(membership, one, 4711, old_ns, now_ns));
    report_fingerprint(membership, two, own, old_ns, now_ns);
    cr_assert_not(report_fingerprint(membership, two, own, old_ns, now_ns),
                  "as before: nothing to be done");
    cr_assert_eq(cluster_counters(cluster, 0).agreement_permille, 500);
    cr_assert(report_fingerprint(membership, one, own, old_ns, now_ns), "it agrees again");
    cr_assert_eq(cluster_counters(cluster, 0).agreement_permille, 1000);
    cluster_destroy(cluster);
}

Test(heal, a_new_peer_that_agrees_needs_a_step_only_while_another_differs) {
    struct cluster *cluster = cluster_create(59);
    cluster_form(cluster, 5);
    cluster_run(cluster, 100 * NS_PER_S);
    struct membership *membership = cluster->nodes[0].membership;
    const uint64_t own = membership_fingerprint(membership), now_ns = cluster->now_ns;
    cr_assert_eq(cluster_counters(cluster, 0).agreement_permille, 1000);
    cr_assert_not(report_fingerprint(membership, 1, own, now_ns, now_ns));
    cr_assert(report_fingerprint(membership, 2, 4711, 0, now_ns));
    cr_assert_eq(cluster_counters(cluster, 0).agreement_permille, 1000, "too young to count");
    cr_assert(report_fingerprint(membership, 3, own, now_ns, now_ns));
    cluster_destroy(cluster);
}

Test(heal, syncs_are_one_per_second_and_a_few_at_once) {
    struct cluster *cluster = cluster_create(58);
    cluster_form(cluster, 5);
    cluster_run(cluster, 100 * NS_PER_S);
    struct membership *membership = cluster->nodes[0].membership;
    cluster_reset_counts(cluster);
    uint64_t before = cluster_counters(cluster, 0).syncs_started;
    for (uint32_t i = 0; i < 100; i++) {
        report_fingerprint(membership, 1 + i % 4, i, 100 * NS_PER_S, cluster->now_ns);
        cluster->nodes[0].is_dirty = true;
        cluster_run(cluster, NS_PER_S / 20);
    }
    uint64_t syncs = cluster_counters(cluster, 0).syncs_started - before;
    cr_assert_geq(syncs, SYNCS_BURST);
    cr_assert_leq(syncs, SYNCS_BURST + 6, "in five seconds");
    cluster_destroy(cluster);
}

Test(heal, a_young_difference_is_left_to_gossip) {
    struct cluster *cluster = cluster_create(59);
    cluster_form(cluster, 5);
    cluster_run(cluster, 10 * NS_PER_S);
    struct membership *membership = cluster->nodes[0].membership;
    uint64_t bound_ns = membership_dissemination_bound_ns(membership);
    report_fingerprint(membership, 1, 4711, bound_ns / 2, cluster->now_ns);
    cr_assert_eq(membership->anti_entropy.wanted_slot, NO_SLOT);
    report_fingerprint(membership, 1, 4711, bound_ns * 2, cluster->now_ns);
    cr_assert_eq(membership->anti_entropy.wanted_slot, 1);
    cluster_destroy(cluster);
}

Test(heal, clusters_with_other_ring_parameters_do_not_merge) {
    struct cluster *cluster = cluster_create(60);
    cluster_form(cluster, 3);
    cluster->settings.ring_parameters = 78;
    cluster_start(cluster, 10, 0, 1000000);
    cluster_start(cluster, 11, 0, 1000000);
    cluster_join(cluster, 11, 10);
    cluster_run(cluster, 5 * NS_PER_S);
    cr_assert_eq(cluster_counters(cluster, 10).alive, 2);
    /* The second cluster has a seed in the first one, and contacts it for ever. */
    struct henge_address seed = cluster_address(0);
    membership_join(cluster->nodes[11].membership, &seed, 1, cluster->now_ns);
    cluster_run(cluster, 60 * NS_PER_S);
    cr_assert_eq(cluster_counters(cluster, 11).alive, 2);
    cr_assert_eq(cluster_counters(cluster, 0).alive, 3);
    cr_assert_gt(cluster_counters(cluster, 0).misdirected, 0);
    cluster_destroy(cluster);
}

Test(heal, a_dead_member_is_contacted_about_once_per_second_by_all_together) {
    struct cluster *cluster = cluster_create(61);
    cluster_form(cluster, 20);
    cluster->probes = true;
    cluster_kill(cluster, 7);
    cluster_run(cluster, 90 * NS_PER_S);
    cr_assert_eq(cluster_look(cluster, 0, 7)->status, HENGE_DEAD);
    cluster->probes = false;
    cluster_reset_counts(cluster);
    cluster_run(cluster, 100 * NS_PER_S);
    uint64_t told = 0;
    for (uint32_t i = 0; i < 20; i++) {
        told += cluster->nodes[i].packets_by_type[MESSAGE_GOSSIP_REPLY];
    }
    cr_assert_geq(told, 50);
    cr_assert_leq(told, 200);
    cluster_destroy(cluster);
}

Test(heal, a_restarted_node_without_seeds_finds_its_cluster_by_what_it_remembered) {
    struct former_peer known[64];
    struct cluster *cluster = cluster_create(61);
    cluster_form(cluster, 5);
    struct membership *membership = cluster->nodes[4].membership;
    uint32_t count = membership_former_addresses(membership, known, 64);
    cr_assert_eq(count, 4);
    cr_assert_eq(membership_former_addresses(membership, known, 2), 2,
                 "no more than there is room");
    cr_assert_eq(membership_former_addresses(membership, known, 64), 4);
    known[0].address = cluster_address(4); /* its own address, which is not contacted */
    cluster_kill(cluster, 4);
    cluster->settings.former = known;
    cluster->settings.former_count = count;
    cluster_start(cluster, 4, 2000000, 2000000);
    membership = cluster->nodes[4].membership;
    cr_assert_eq(membership->partition_healing.former_count, 3);
    known[0] = known[1]; /* membership keeps a copy */
    cluster->settings.former_count = 0;
    cr_assert(cluster_run_until(cluster, 60 * NS_PER_S, cluster_agrees));
    cluster_destroy(cluster);
}

Test(heal, seeds_that_were_resolved_again_replace_the_old_ones) {
    struct cluster *cluster = cluster_create(62);
    cluster_form(cluster, 3);
    struct membership *membership = cluster->nodes[2].membership;
    const struct henge_address seeds[] = {cluster_address(7), cluster_address(2),
                                          cluster_address(8), cluster_address(7)};
    membership_seeds_set(membership, seeds, 4);
    cr_assert_eq(membership->join.seeds.count, 2, "not itself, and each once");
    cr_assert_eq(memcmp(&membership->join.seeds.list[1].address, &seeds[2], sizeof(seeds[2])), 0);
    membership_seeds_set(membership, NULL, 0);
    cr_assert_eq(membership->join.seeds.count, 2, "a name server that is down takes none away");
    cr_assert_eq(membership_join_state(membership), JOIN_DONE);
    cluster_destroy(cluster);
}

Test(heal, absent_members_keep_half_of_the_saved_addresses) {
    struct former_peer known[64];
    struct cluster *cluster = cluster_create(63);
    cluster_form(cluster, 110);
    cluster->probes = true;
    for (uint32_t i = 100; i < 110; i++) {
        cluster_kill(cluster, i);
    }
    struct membership *membership = cluster->nodes[0].membership;
    for (uint32_t i = 100; i < 110; i++) {
        report_probe_failed(membership, cluster_slot(cluster, 0, i),
                            member_generation(cluster_look(cluster, 0, i)), 0, cluster->now_ns);
    }
    cluster_run(cluster, 60 * NS_PER_S);
    cr_assert_eq(membership_former_addresses(membership, known, 64), 64);
    uint32_t kept = 0;
    for (uint32_t i = 100; i < 110; i++) {
        for (uint32_t j = 0; j < 64; j++) {
            kept +=
                memcmp(&known[j].address, &cluster->nodes[i].address, sizeof known[j].address) == 0;
        }
    }
    cr_assert_eq(kept, 10);
    cluster_destroy(cluster);
}

/* They would replace the addresses of other peers. */
Test(heal, a_member_that_left_is_no_former_peer) {
    struct cluster *cluster = cluster_create(64);
    cluster->settings.tombstone_ns = 30 * NS_PER_S;
    cluster->settings.dead_shown_ns = 5 * NS_PER_S;
    cluster_form(cluster, 6);
    membership_leave(cluster->nodes[5].membership, cluster->now_ns, cluster->now_ns + 5 * NS_PER_S);
    cluster->nodes[5].is_dirty = true;
    cluster_run(cluster, 60 * NS_PER_S);
    cr_assert_eq(cluster->nodes[0].membership->state.tombstones.count, 0);
    cr_assert_eq(cluster->nodes[0].membership->partition_healing.former_count, 0);
    cluster_destroy(cluster);
}

static uint32_t former_count(const struct cluster *cluster, uint32_t number) {
    return cluster->nodes[number].membership->partition_healing.former_count;
}

static void leave(struct cluster *cluster, uint32_t number) {
    membership_leave(cluster->nodes[number].membership, cluster->now_ns,
                     cluster->now_ns + NS_PER_S);
    cluster->nodes[number].is_dirty = true;
}

/* Another cluster may have their addresses by now. */
Test(heal, saved_peers_are_dropped_once_their_members_have_moved_or_left) {
    struct former_peer saved[5];
    struct cluster *cluster = cluster_create(65);
    cluster->settings.tombstone_ns = 100 * NS_PER_S;
    cluster_form(cluster, 4);
    cr_assert_eq(membership_former_addresses(cluster->nodes[3].membership, saved, 5), 3);
    for (uint32_t i = 0; i < 3; i++) {
        saved[i].address = cluster_address(20 + i);
    }
    saved[3] = (struct former_peer){.name_hash = 4711, .address = cluster_address(30)};
    saved[4] = (struct former_peer){.address = cluster_address(31)};
    cluster_kill(cluster, 3);
    leave(cluster, 2);
    cluster_run(cluster, 5 * NS_PER_S);
    cluster->settings.former = saved;
    cluster->settings.former_count = 5;
    cluster_start(cluster, 3, 2000000, 2000000);
    cluster_join(cluster, 3, 0);
    cluster_run(cluster, NS_PER_S / 2);
    cr_assert_eq(former_count(cluster, 3), 2);
    cluster_run(cluster, 200 * NS_PER_S);
    cr_assert_eq(former_count(cluster, 3), 1, "a peer without a name expires");
    cluster->settings.former_count = 0;
    cluster_start(cluster, 30, 0, 2000000);
    cluster_run(cluster, 60 * NS_PER_S);
    cr_assert_not_null(cluster_look(cluster, 3, 30),
                       "one that is unaccounted for is still contacted");
    cluster_destroy(cluster);
}

Test(heal, members_that_leave_together_save_each_other) {
    struct former_peer saved[3];
    struct cluster *cluster = cluster_create(66);
    cluster_form(cluster, 4);
    leave(cluster, 0);
    cluster_run(cluster, 5 * NS_PER_S);
    cr_assert_eq(cluster_counters(cluster, 3).seeds_vacated, 1);
    leave(cluster, 1);
    leave(cluster, 2);
    cluster_run(cluster, 5 * NS_PER_S);
    cr_assert_eq(cluster_counters(cluster, 3).seeds_vacated, 1, "those were no seeds");
    cr_assert_eq(membership_former_addresses(cluster->nodes[1].membership, saved, 3), 2);
    cr_assert_eq(membership_former_addresses(cluster->nodes[2].membership, saved, 3), 2);
    cluster_destroy(cluster);
}

/* The lists of owners may also carry a departure, but need not. */
static bool drops_lists(struct cluster *cluster, uint32_t from, uint32_t to, uint8_t *message,
                        size_t bytes) {
    (void)cluster, (void)from, (void)to, (void)bytes;
    return message[0] != MESSAGE_OWNERS;
}

/* Node 2 is partitioned. Only node 3 is left when that ends, which has joined in the meantime and
 * knows of node 2 from its seed's table. Node 2 finds it at the address of a former peer. */
static struct cluster *meet_a_newcomer(uint64_t seed, bool is_evicted) {
    struct cluster *cluster = cluster_create(seed);
    cluster_form(cluster, 3);
    cluster->probes = true;
    cut(cluster, 2, 3);
    cluster_run(cluster, 60 * NS_PER_S);
    if (is_evicted) {
        cr_assert_eq(membership_evict(cluster->nodes[0].membership, cluster_slot(cluster, 0, 2),
                                      cluster->now_ns),
                     HENGE_OK);
    }
    cluster_run(cluster, 400 * NS_PER_S);
    cluster->filter = drops_lists;
    cluster_start(cluster, 3, 0, 1000);
    cluster_join(cluster, 3, 0);
    cluster_run(cluster, 10 * NS_PER_S);
    cluster_kill(cluster, 0);
    cluster_kill(cluster, 1);
    cluster_run(cluster, 60 * NS_PER_S);
    uncut(cluster);
    struct membership *returning = cluster->nodes[2].membership;
    const struct former_peer newcomer = {.name_hash = 1, .address = cluster_address(3)};
    partition_healing_former_add(&returning->partition_healing, &returning->state, &newcomer);
    cluster_run(cluster, 60 * NS_PER_S);
    return cluster;
}

Test(heal, a_second_hand_death_is_refuted) {
    struct cluster *cluster = meet_a_newcomer(61, false);
    cr_assert_eq(cluster_counters(cluster, 3).alive, 2);
    cluster_destroy(cluster);
}

Test(heal, a_second_hand_eviction_reaches_its_member) {
    struct cluster *cluster = meet_a_newcomer(62, true);
    cr_assert(membership_is_evicted(cluster->nodes[2].membership, 0));
    cluster_destroy(cluster);
}
