/* tests/unit/membership/test_flap_damping.c - the ring state: what the owner wants, and the hold
 * after a wrong death. */
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/wire/message.h"
#include "tests/support/cluster.h"
#include "tests/support/reports.h"
#include <criterion/criterion.h>
#include <string.h>

static struct cluster *formed(uint64_t seed, uint32_t count) {
    struct cluster *cluster = cluster_create(seed);
    cluster->settings.rejoin_hold_ns = 5 * NS_PER_S;
    cluster_form(cluster, count);
    return cluster;
}

static void deliver(struct cluster *cluster, uint32_t to, uint32_t from,
                    const struct update *update) {
    const struct message_header head =
        message_own_header(&cluster->nodes[from].membership->state, MESSAGE_GOSSIP);
    uint8_t message[128];
    struct bytes_writer writer = bytes_writer_of(message, sizeof message);
    message_header_put(&writer, &head);
    bytes_put_u16(&writer, 1);
    wire_update_put(&writer, update);
    cluster_inject(cluster, to, from, message, bytes_written(&writer));
}

/* `from` tells `to` that it has this status at its present version. `accuser` NOBODY: without an
 * accuser. */
static const uint32_t NOBODY = UINT32_MAX;
static void call_by(struct cluster *cluster, uint32_t to, uint32_t from, uint8_t status,
                    uint32_t accuser) {
    const struct member *member = membership_member(cluster->nodes[to].membership, 0);
    struct update update = {
        .name_hash = member->record->name_hash,
        .liveness = {member_generation(member), member->version, .status = status}};
    if (accuser != NOBODY) {
        update.reporters[update.reporters_count++] =
            membership_member(cluster->nodes[accuser].membership, 0)->record->name_hash;
    }
    deliver(cluster, to, from, &update);
}

/* `from` had a majority when it considered this version of `to` dead. */
static void notify(struct cluster *cluster, uint32_t to, uint32_t from, struct liveness dead) {
    const struct update notice = {
        .name_hash = cluster->nodes[to].membership->state.name_hash,
        .liveness = {dead.generation, dead.version, .status = HENGE_ALIVE},
        .notice = {.kind = NOTICE_RETURNED, .had_majority = true}};
    deliver(cluster, to, from, &notice);
}

/* A death is followed by the notice of the majority. */
static void call(struct cluster *cluster, uint32_t to, uint32_t from, uint8_t status) {
    const struct liveness own = member_liveness(member_own(&cluster->nodes[to].membership->state));
    call_by(cluster, to, from, status, NOBODY);
    if (status == HENGE_DEAD) {
        notify(cluster, to, from, own);
    }
}

static uint8_t state_at(const struct cluster *cluster, uint32_t at, uint32_t subject) {
    return cluster_look(cluster, at, subject)->record->ring_state;
}

Test(flap_damping, one_declared_dead_joins_the_ring_again_after_the_hold) {
    struct cluster *cluster = formed(600, 5);
    call(cluster, 2, 1, HENGE_DEAD);
    cluster_run(cluster, NS_PER_S);
    for (uint32_t i = 0; i < 5; i++) {
        cr_assert_eq(state_at(cluster, i, 2), HENGE_RING_JOINING);
        cr_assert_eq(cluster_look(cluster, i, 2)->status, HENGE_ALIVE);
    }
    cluster_run(cluster, 3900 * NS_PER_MS);
    cr_assert_eq(state_at(cluster, 2, 2), HENGE_RING_JOINING, "not after 4.9 s");
    cluster_run(cluster, 1100 * NS_PER_MS);
    for (uint32_t i = 0; i < 5; i++) {
        cr_assert_eq(state_at(cluster, i, 2), HENGE_RING_ACTIVE);
    }
    cluster_destroy(cluster);
}

Test(flap_damping, a_suspicion_prolongs_a_hold_but_begins_none) {
    struct cluster *cluster = formed(601, 5);
    call(cluster, 2, 1, HENGE_SUSPECT);
    cluster_run(cluster, NS_PER_S);
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_ACTIVE);
    call(cluster, 2, 1, HENGE_DEAD);
    cluster_run(cluster, 4 * NS_PER_S);
    call(cluster, 2, 1, HENGE_SUSPECT);
    cluster_run(cluster, 4900 * NS_PER_MS);
    cr_assert_eq(state_at(cluster, 2, 2), HENGE_RING_JOINING);
    cluster_run(cluster, 200 * NS_PER_MS);
    cr_assert_eq(state_at(cluster, 2, 2), HENGE_RING_ACTIVE);
    cluster_destroy(cluster);
}

/* The time until the node is ACTIVE again, in tenths of a second. */
static uint64_t hold_of(struct cluster *cluster) {
    call(cluster, 2, 1, HENGE_DEAD);
    uint64_t tenths = 0;
    do {
        cluster_run(cluster, NS_PER_S / 10);
        tenths++;
    } while (state_at(cluster, 2, 2) == HENGE_RING_JOINING && tenths < 7000);
    return tenths;
}

Test(flap_damping, each_flap_doubles_the_hold_up_to_ten_minutes_and_is_forgotten) {
    struct cluster *cluster = formed(602, 3);
    uint64_t expected = 50;
    for (uint32_t i = 0; i < 9; i++) {
        uint64_t tenths = hold_of(cluster);
        cr_assert(tenths >= expected && tenths <= expected + 1, "%lu after %u", tenths, i);
        expected = expected * 2 < 6000 ? expected * 2 : 6000;
    }
    cluster_run(cluster, 9 * 600 * NS_PER_S);
    uint64_t tenths = hold_of(cluster);
    cr_assert(tenths >= 50 && tenths <= 51, "%lu", tenths);
    cluster_destroy(cluster);
}

Test(flap_damping, one_and_the_same_verdict_counts_once) {
    struct cluster *cluster = formed(603, 4);
    const struct member *own = membership_member(cluster->nodes[2].membership, 0);
    uint32_t version = own->version;
    for (uint32_t i = 0; i < 10; i++) {
        notify(cluster, 2, 1,
               (struct liveness){.generation = member_generation(own), .version = version});
    }
    cr_assert_eq(cluster->nodes[2].membership->flap_damping.flaps, 1);
    notify(cluster, 2, 1,
           (struct liveness){.generation = member_generation(own) - 1, .version = version + 1});
    cr_assert_eq(cluster->nodes[2].membership->flap_damping.flaps, 1, "of an older generation");
    notify(cluster, 2, 1,
           (struct liveness){.generation = member_generation(own), .version = version + 1});
    cr_assert_eq(cluster->nodes[2].membership->flap_damping.flaps, 2);
    cluster_destroy(cluster);
}

Test(flap_damping, a_restart_is_not_held_back) {
    struct cluster *cluster = formed(604, 4);
    call(cluster, 2, 1, HENGE_DEAD);
    cluster_run(cluster, NS_PER_S);
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_JOINING);
    cluster_kill(cluster, 2);
    cluster_start(cluster, 2, 0, 5000000);
    cluster_join(cluster, 2, 0);
    cluster_run(cluster, NS_PER_S);
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_ACTIVE);
    cluster_destroy(cluster);
}

Test(flap_damping, the_operator_decides_on_the_ring_state) {
    struct cluster *cluster = formed(605, 4);
    struct membership *membership = cluster->nodes[2].membership;
    cr_assert_eq(membership_set_ring_state(membership, HENGE_RING_DRAINING, cluster->now_ns),
                 HENGE_OK);
    cluster_run(cluster, NS_PER_S);
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_DRAINING);
    call(cluster, 2, 1, HENGE_DEAD);
    cluster_run(cluster, 20 * NS_PER_S);
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_DRAINING, "it was about to go anyway");

    cr_assert_eq(membership_set_ring_state(membership, HENGE_RING_ACTIVE, cluster->now_ns),
                 HENGE_OK);
    call(cluster, 2, 1, HENGE_DEAD);
    cluster_run(cluster, NS_PER_S);
    struct record_fields fields;
    record_fields_of(membership_member(membership, 0)->record, &fields);
    cr_assert_eq(fields.ring_state, HENGE_RING_JOINING);
    fields.weight = 7;
    cr_assert_eq(membership_set_payload(membership, &fields, cluster->now_ns), HENGE_OK);
    cluster_run(cluster, 30 * NS_PER_S);
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_ACTIVE, "a new weight was no wish to wait");
    cr_assert_eq(cluster_look(cluster, 0, 2)->record->weight, 7);

    record_fields_of(membership_member(membership, 0)->record, &fields);
    fields.ring_state = HENGE_RING_JOINING;
    cr_assert_eq(membership_set_payload(membership, &fields, cluster->now_ns), HENGE_OK);
    cluster_run(cluster, 30 * NS_PER_S);
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_ACTIVE, "stale fields are not a command");
    cr_assert_eq(membership_set_ring_state(membership, HENGE_RING_JOINING, cluster->now_ns),
                 HENGE_OK);
    cluster_run(cluster, 30 * NS_PER_S);
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_JOINING);
    cluster_destroy(cluster);
}

Test(flap_damping, a_hold_survives_new_fields_new_tokens_and_a_new_generation) {
    struct cluster *cluster = formed(606, 4);
    struct membership *membership = cluster->nodes[2].membership;
    membership->place.is_choosing_tokens = true;
    call(cluster, 2, 1, HENGE_DEAD);
    cluster_run(cluster, 100 * NS_PER_MS);
    for (int round = 0; round < 2; round++) { /* the first one completes the choice of tokens */
        struct record_fields fields;
        membership_own_fields(membership, &fields);
        fields.ring_state = HENGE_RING_ACTIVE;
        cr_assert_eq(membership_set_payload(membership, &fields, cluster->now_ns), HENGE_OK);
        cr_assert_not(membership_is_choosing_tokens(membership));
        cr_assert_eq(state_at(cluster, 2, 2), HENGE_RING_JOINING);
    }
    cr_assert(own_record_raise_generation(membership, 0));
    cr_assert_eq(state_at(cluster, 2, 2), HENGE_RING_JOINING);
    cluster_run(cluster, 30 * NS_PER_S);
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_ACTIVE);
    cluster_destroy(cluster);
}

/* Sends `times` accusations against one node, `apart_ns` from each other, from `accusers` members
 * in turn. */
static void accuse_often(struct cluster *cluster, uint32_t to, uint32_t times, uint64_t apart_ns,
                         uint32_t accusers) {
    for (uint32_t i = 0; i < times; i++) {
        uint32_t accuser = (to + 1 + i % accusers) % 10;
        call_by(cluster, to, accuser, HENGE_SUSPECT, accuser);
        cluster_run(cluster, apart_ns);
    }
}

Test(flap_damping, a_node_that_many_accuse_is_quarantined_for_a_minute) {
    struct cluster *cluster = formed(606, 10);
    accuse_often(cluster, 2, QUARANTINE_SUSPICIONS - 1, 4 * NS_PER_S, 5);
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_ACTIVE);
    accuse_often(cluster, 2, 1, 4 * NS_PER_S, 5);
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_JOINING);
    cluster_run(cluster, 50 * NS_PER_S);
    accuse_often(cluster, 2, 1, 4 * NS_PER_S, 5);
    cluster_run(cluster, 55 * NS_PER_S);
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_JOINING, "the minute begins again");
    cluster_run(cluster, 2 * NS_PER_S);
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_ACTIVE);
    cluster_destroy(cluster);
}

Test(flap_damping, one_address_with_many_names_causes_no_quarantine) {
    struct cluster *cluster = formed(609, 10);
    for (uint32_t i = 0; i < 3 * QUARANTINE_SUSPICIONS; i++) {
        call_by(cluster, 2, 3, HENGE_SUSPECT, 4 + i % 6);
        cluster_run(cluster, 2 * NS_PER_S);
    }
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_ACTIVE);
    cluster_destroy(cluster);
}

/* Accusations at the same moment count once, however many there are. */
Test(flap_damping, accusations_of_one_moment_count_once) {
    struct cluster *cluster = formed(610, 10);
    accuse_often(cluster, 2, 3 * QUARANTINE_SUSPICIONS, 10 * NS_PER_MS, 6);
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_ACTIVE);
    cluster_destroy(cluster);
}

Test(flap_damping, rare_accusations_or_few_accusers_cause_no_quarantine) {
    struct cluster *cluster = formed(607, 10);
    accuse_often(cluster, 2, 20, 15 * NS_PER_S, 5);
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_ACTIVE, "twenty in five minutes");
    cluster_run(cluster, 60 * NS_PER_S);
    accuse_often(cluster, 2, 50, NS_PER_S, QUARANTINE_REPORTERS - 1);
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_ACTIVE, "fifty by three");
    cluster_destroy(cluster);
}

/* `by` reports a failed probe. */
static void accuse(struct cluster *cluster, uint32_t by, uint32_t subject) {
    const struct member *held = cluster_look(cluster, by, subject);
    report_probe_failed(cluster->nodes[by].membership, cluster_slot(cluster, by, subject),
                        member_generation(held), held->version, cluster->now_ns);
}

Test(flap_damping, nobody_is_quarantined_when_all_are_accused) {
    struct cluster *cluster = formed(608, 10);
    for (uint32_t round = 0; round < 2 * QUARANTINE_SUSPICIONS; round++) {
        for (uint32_t subject = 0; subject < 10; subject++) {
            accuse(cluster, (subject + 1 + round % 9) % 10, subject);
        }
        cluster_run(cluster, 4 * NS_PER_S);
    }
    for (uint32_t i = 0; i < 10; i++) {
        cr_assert_geq(membership_member(cluster->nodes[i].membership, 0)->version,
                      QUARANTINE_SUSPICIONS);
        cr_assert_eq(state_at(cluster, i, i), HENGE_RING_ACTIVE);
    }
    cluster_destroy(cluster);
}

Test(flap_damping, routers_that_suspect_all_owners_quarantine_none) {
    enum { OWNERS = 3, MEMBERS = 24 };
    struct cluster *cluster = formed(611, MEMBERS);
    for (uint32_t i = OWNERS; i < MEMBERS; i++) {
        struct record_fields fields;
        membership_own_fields(cluster->nodes[i].membership, &fields);
        fields.weight = 0;
        cr_assert_eq(membership_set_payload(cluster->nodes[i].membership, &fields, cluster->now_ns),
                     HENGE_OK);
        cluster->nodes[i].is_dirty = true;
    }
    for (uint32_t round = 0; round < 2 * QUARANTINE_SUSPICIONS; round++) {
        cluster_run(cluster, 4 * NS_PER_S);
        for (uint32_t owner = 0; owner < OWNERS; owner++) {
            cr_assert_eq(state_at(cluster, owner, owner), HENGE_RING_ACTIVE);
            accuse(cluster, OWNERS + round, owner);
        }
    }
    cr_assert_geq(membership_member(cluster->nodes[0].membership, 0)->version,
                  QUARANTINE_SUSPICIONS);
    cluster_destroy(cluster);
}

/* --- Tokens are chosen before the node is ACTIVE --- */

static const uint8_t choices[] = {0x12, 0x34, 0x56};

static struct cluster *placed_first(uint64_t seed) {
    struct cluster *cluster = cluster_create(seed);
    cluster->settings.chooses_tokens_first = true;
    cluster_form(cluster, 3);
    return cluster;
}

static bool is_choosing_tokens(const struct cluster *cluster, uint32_t number) {
    return membership_is_choosing_tokens(cluster->nodes[number].membership);
}

static void place(struct cluster *cluster, uint32_t number) {
    struct record_fields fields;
    record_fields_of(membership_member(cluster->nodes[number].membership, 0)->record, &fields);
    fields.ring_state = HENGE_RING_ACTIVE;
    fields.choices = choices;
    fields.choices_bytes = sizeof choices;
    cr_assert_eq(
        membership_set_payload(cluster->nodes[number].membership, &fields, cluster->now_ns),
        HENGE_OK);
    cluster->nodes[number].is_dirty = true;
    cluster_run(cluster, NS_PER_S);
}

static bool has_choices_at(const struct cluster *cluster, uint32_t at, uint32_t subject) {
    const struct record *record = cluster_look(cluster, at, subject)->record;
    return record->choices_bytes == sizeof choices &&
           memcmp(record_choices(record), choices, sizeof choices) == 0;
}

Test(flap_damping, a_new_node_is_joining_until_it_has_tokens) {
    struct cluster *cluster = placed_first(610);
    cr_assert_eq(state_at(cluster, 1, 0), HENGE_RING_ACTIVE,
                 "who forms a cluster waits for nobody");
    cr_assert(is_choosing_tokens(cluster, 1) && is_choosing_tokens(cluster, 2));
    cluster_set_weight(cluster, 1, 3); /* another change happens meanwhile */
    cluster_run(cluster, NS_PER_S);
    cr_assert_eq(state_at(cluster, 0, 1), HENGE_RING_JOINING);
    place(cluster, 1);
    cr_assert_not(is_choosing_tokens(cluster, 1));
    for (uint32_t i = 0; i < 3; i++) {
        cr_assert_eq(state_at(cluster, i, 1), HENGE_RING_ACTIVE);
        cr_assert_eq(state_at(cluster, i, 2), HENGE_RING_JOINING);
        cr_assert(has_choices_at(cluster, i, 1));
    }
    cluster_join(cluster, 1, 2);
    cr_assert_not(is_choosing_tokens(cluster, 1), "once in a life");
    cr_assert_eq(
        membership_set_ring_state(cluster->nodes[2].membership, HENGE_RING_ACTIVE, cluster->now_ns),
        HENGE_OK);
    cluster_run(cluster, NS_PER_S);
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_JOINING, "an activation waits for the tokens");
    place(cluster, 2);
    cr_assert_eq(state_at(cluster, 0, 2), HENGE_RING_ACTIVE);
    cluster_destroy(cluster);
}

Test(flap_damping, a_node_that_joins_again_keeps_its_tokens) {
    struct cluster *cluster = placed_first(611);
    place(cluster, 1);
    cluster_kill(cluster, 1);
    cluster_start(cluster, 1, 0, 2000000);
    cluster_join(cluster, 1, 0);
    cluster_run(cluster, NS_PER_S);
    cr_assert_not(is_choosing_tokens(cluster, 1));
    cr_assert_eq(state_at(cluster, 2, 1), HENGE_RING_ACTIVE);
    cr_assert(has_choices_at(cluster, 2, 1));
    /* A node that had not chosen its tokens yet does so now. */
    cluster_kill(cluster, 2);
    cluster_start(cluster, 2, 0, 2000000);
    cluster_join(cluster, 2, 0);
    cluster_run(cluster, NS_PER_S);
    cr_assert(is_choosing_tokens(cluster, 2));
    cluster_destroy(cluster);
}

static struct wire_join_reply reply_read(const uint8_t *bytes, size_t size, bool *is_good_out) {
    struct wire_join_reply reply;
    struct bytes_reader reader = bytes_reader_of(bytes, size);
    *is_good_out = wire_join_reply_get(&reader, &reply) && bytes_left(&reader) == 0;
    return reply;
}

Test(flap_damping, a_place_in_a_join_reply_is_whole_or_malformed) {
    struct wire_join_reply reply = {.held_kind = HELD_OTHER_BOOT,
                                    .has_tokens = true,
                                    .choices_bytes = HENGE_RING_CHOICES_BYTES};
    memset(reply.choices, 7, sizeof reply.choices);
    uint8_t bytes[256];
    bool is_good;
    struct bytes_writer writer = bytes_writer_of(bytes, sizeof bytes);
    wire_join_reply_put(&writer, &reply);
    const size_t size = bytes_written(&writer);
    cr_assert_eq(size, (size_t)WIRE_JOIN_REPLY_BYTES + 1 + HENGE_RING_CHOICES_BYTES);
    const struct wire_join_reply back = reply_read(bytes, size, &is_good);
    cr_assert(is_good && back.has_tokens && back.held_kind == HELD_OTHER_BOOT);
    cr_assert_eq(back.choices_bytes, HENGE_RING_CHOICES_BYTES);
    cr_assert_eq(memcmp(back.choices, reply.choices, sizeof reply.choices), 0);
    for (size_t cut = 0; cut < size; cut++) {
        (void)reply_read(bytes, cut, &is_good);
        cr_assert_not(is_good, "cut at %zu", cut);
    }
    bytes[WIRE_JOIN_REPLY_BYTES]++;
    (void)reply_read(bytes, sizeof bytes, &is_good);
    cr_assert_not(is_good, "more than there can be");
}

/* Cuts off some of the nodes and connects them again. Counts how often members of either part have
 * left the ring. */
static void cut_and_heal(uint32_t count, uint32_t cut, uint64_t cut_s, uint32_t flaps_out[2]) {
    struct cluster *cluster = formed(620 + cut, count);
    cluster->probes = true;
    cluster_run(cluster, 30 * NS_PER_S);
    for (uint32_t i = 0; i < cut; i++) {
        cluster->nodes[i].side = 1;
    }
    cluster_run(cluster, cut_s * NS_PER_S);
    cr_assert_eq(cluster_counters(cluster, 0).alive, cut);
    for (uint32_t i = 0; i < cut; i++) {
        cluster->nodes[i].side = 0;
    }
    cr_assert(cluster_run_until(cluster, 60 * NS_PER_S, cluster_agrees));
    cluster_run(cluster, 60 * NS_PER_S);
    flaps_out[0] = flaps_out[1] = 0;
    for (uint32_t i = 0; i < count; i++) {
        flaps_out[i >= cut] += cluster->nodes[i].membership->flap_damping.flaps;
    }
    cluster_destroy(cluster);
}

Test(flap_damping, after_a_partition_only_the_smaller_part_leaves_the_ring) {
    uint32_t flaps[2];
    for (uint64_t cut_s = 60; cut_s <= 300;
         cut_s += 240) { /* while their members are remembered, and after they were forgotten */
        const uint32_t smaller[][2] = {{10, 1}, {10, 4}, {5, 2}};
        for (size_t i = 0; i < 3; i++) {
            cut_and_heal(smaller[i][0], smaller[i][1], cut_s, flaps);
            cr_expect_eq(flaps[0], smaller[i][1], "%lu s: %u", cut_s, flaps[0]);
            cr_expect_eq(flaps[1], 0, "the others have had their keys all the time");
        }
        cut_and_heal(10, 5, cut_s, flaps);
        cr_expect_eq(flaps[0] + flaps[1], 0,
                     "halves: else the first to return would own all (%lu s: %u, %u)", cut_s,
                     flaps[0], flaps[1]);
        cut_and_heal(2, 1, cut_s, flaps);
        cr_expect_eq(flaps[0] + flaps[1], 0);
    }
}
