/* tests/unit/membership/test_topology_spread.c - spreading topology records, and the census. */
#include "base/hash.h"
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/wire/byte_delta.h"
#include "tests/support/cluster.h"
#include "tests/support/cluster_network.h"
#include "tests/support/reports.h"
#include "tests/unit/membership/cluster_checks.h"
#include <criterion/criterion.h>

TestSuite(topology_spread, .timeout = 120);

enum { RECORD_BYTES = 40000, OURS = 0xa, THEIRS = 0xb, SMALL_EDIT = 8, LARGE_EDIT = 3000 };

static uint8_t record[RECORD_BYTES];
static struct random edits;

static void edit(size_t bytes) {
    const size_t at = (size_t)random_below(&edits, RECORD_BYTES - bytes + 1);
    for (size_t i = 0; i < bytes; i++) {
        record[at + i] = (uint8_t)random_u64(&edits);
    }
}

static struct cluster *formed(uint64_t seed, uint32_t count) {
    struct cluster *cluster = cluster_create(seed);
    edits = random_of_seed(seed);
    edit(RECORD_BYTES);
    cluster_form(cluster, count);
    return cluster;
}

static enum henge_status install(struct cluster *cluster, uint32_t number, uint64_t cluster_id,
                                 uint64_t epoch) {
    cluster->nodes[number].is_dirty = true;
    return membership_install_topology(cluster->nodes[number].membership, cluster_id, epoch, record,
                                       RECORD_BYTES, cluster->now_ns);
}

static void commit(struct cluster *cluster, uint64_t epoch, size_t edit_bytes) {
    edit(edit_bytes);
    cr_assert_eq(install(cluster, 0, OURS, epoch), HENGE_OK);
    cluster_run(cluster, 100 * NS_PER_MS);
}

static const struct topology_blob *held(const struct cluster *cluster, uint32_t number) {
    const struct membership *membership = cluster->nodes[number].membership;
    return membership != NULL ? membership_topology(membership) : NULL;
}

static uint32_t holders(const struct cluster *cluster, uint64_t epoch) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < CLUSTER_NODES_MAX; i++) {
        const struct topology_blob *blob = held(cluster, i);
        count += blob != NULL && blob->id.cluster_id == OURS && blob->id.epoch == epoch &&
                 memcmp(blob->bytes, record, RECORD_BYTES) == 0;
    }
    return count;
}

static const struct topology_diagnosis *diagnosis(const struct cluster *cluster, uint32_t number) {
    return membership_topology_diagnosis(cluster->nodes[number].membership);
}

static struct topology_diagnosis totals(const struct cluster *cluster) {
    struct topology_diagnosis sum = {0};
    for (uint32_t i = 0; cluster->nodes[i].membership != NULL; i++) {
        sum.bytes_sent += diagnosis(cluster, i)->bytes_sent;
        sum.deltas_streamed += diagnosis(cluster, i)->deltas_streamed;
        sum.records_streamed += diagnosis(cluster, i)->records_streamed;
        sum.conflict_count += diagnosis(cluster, i)->conflict_count;
    }
    return sum;
}

static struct cluster *managed(uint64_t seed, uint32_t count) {
    struct cluster *cluster = formed(seed, count);
    commit(cluster, 1, 0);
    cluster_run(cluster, 2 * NS_PER_S);
    cr_assert_eq(holders(cluster, 1), count);
    return cluster;
}

Test(topology_spread, gossip_mode_allocates_and_sends_nothing) {
    struct cluster *cluster = formed(1, 10);
    cluster_run(cluster, 30 * NS_PER_S);
    for (uint32_t i = 0; i < 10; i++) {
        cr_expect_null(cluster->nodes[i].membership->topology);
        cr_expect_eq(cluster->nodes[i].packets_by_type[MESSAGE_TOPOLOGY], 0);
    }
    cluster_destroy(cluster);
}

Test(topology_spread, an_epoch_is_pushed_as_a_small_delta) {
    struct cluster *cluster = managed(2, 100);
    const struct topology_diagnosis before = totals(cluster);
    for (uint64_t epoch = 2; epoch <= 21; epoch++) {
        commit(cluster, epoch, SMALL_EDIT);
        cr_expect_eq(holders(cluster, epoch), 100);
    }
    const struct topology_diagnosis after = totals(cluster);
    cr_expect_eq(after.records_streamed + after.deltas_streamed, before.records_streamed);
    cr_expect_lt((after.bytes_sent - before.bytes_sent) / 20 / 100, 1000);
    cr_expect_eq(held(cluster, 3), held(cluster, 77), "nodes of one process share the bytes");
    cluster_destroy(cluster);
}

Test(topology_spread, a_large_delta_uses_streams) {
    struct cluster *cluster = managed(3, 20);
    const struct topology_diagnosis before = totals(cluster);
    commit(cluster, 2, LARGE_EDIT);
    cr_expect_eq(holders(cluster, 2), 20);
    cr_expect_eq(totals(cluster).deltas_streamed, 19);
    cr_expect_eq(totals(cluster).records_streamed, before.records_streamed);
    cluster_destroy(cluster);
}

Test(topology_spread, a_member_that_is_behind_gets_deltas_while_they_are_kept) {
    static const struct {
        uint64_t epochs, edit_bytes, deltas_streamed, records_streamed;
    } cases[] = {{5, SMALL_EDIT, 0, 0}, {5, 500, 1, 0}, {TOPOLOGY_DELTAS_MAX + 1, 8, 0, 1}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct cluster *cluster = managed(4, 8);
        const uint64_t streamed = totals(cluster).records_streamed;
        cluster->nodes[5].side = 1;
        for (uint64_t epoch = 2; epoch < 2 + cases[i].epochs; epoch++) {
            commit(cluster, epoch, cases[i].edit_bytes);
        }
        cluster->nodes[5].side = 0;
        cluster_run(cluster, 4 * NS_PER_S);
        cr_expect_eq(holders(cluster, 1 + cases[i].epochs), 8);
        cr_expect_eq(totals(cluster).deltas_streamed, cases[i].deltas_streamed);
        cr_expect_eq(totals(cluster).records_streamed - streamed, cases[i].records_streamed);
        cluster_destroy(cluster);
    }
}

/* Nodes of one process take each other's results, so this test applies the deltas on its own. */
Test(topology_spread, deltas_yield_the_record_and_damaged_ones_change_nothing) {
    struct cluster *cluster = managed(5, 1), *other = managed(5, 1);
    for (uint64_t epoch = 2; epoch <= 4; epoch++) {
        commit(cluster, epoch, SMALL_EDIT);
    }
    const struct topology_log *log = &cluster->nodes[0].membership->topology->log;
    struct membership *behind = other->nodes[0].membership;
    uint8_t deltas[1000];
    struct bytes_writer writer = bytes_writer_of(deltas, sizeof(deltas));
    topology_log_put(log, 0, &writer);
    const size_t size = bytes_written(&writer);
    for (size_t at = 0; at < size; at++) {
        deltas[at] ^= 0x40;
        const enum henge_status status = topology_log_apply(&behind->topology->log, &behind->state,
                                                            &log->record->id, deltas, size);
        deltas[at] ^= 0x40;
        cr_assert_eq(status, HENGE_NOT_FOUND, "byte %zu", at);
    }
    cr_expect_eq(held(other, 0)->id.epoch, 1);
    cr_expect_eq(
        topology_log_apply(&behind->topology->log, &behind->state, &log->record->id, deltas, size),
        HENGE_OK);
    cr_expect_eq(holders(other, 4), 1);
    cluster_destroy(cluster);
    cluster_destroy(other);
}

Test(topology_spread, byte_deltas_are_small_after_insertions_and_deletions) {
    static uint8_t target[RECORD_BYTES], result[RECORD_BYTES];
    struct memory memory;
    memory_init(&memory, NULL);
    edits = random_of_seed(6);
    edit(RECORD_BYTES);
    for (int round = 0; round < 50; round++) {
        const size_t cut = (size_t)random_below(&edits, 20000), gone = random_below(&edits, 90);
        const size_t size = RECORD_BYTES - gone;
        uint8_t delta[100];
        memcpy(target, record, cut);
        memcpy(target + cut, record + cut + gone, size - cut);
        memmove(target + 30010, target + 30000, size - 30010);
        memset(target + 30000, round, 10);
        struct bytes_writer writer = bytes_writer_of(delta, sizeof(delta));
        byte_delta_encode(&memory, record, RECORD_BYTES, target, size, &writer);
        cr_assert_not(writer.failed);
        const struct bytes_reader reader = bytes_reader_of(delta, bytes_written(&writer));
        cr_assert(byte_delta_apply(reader, record, RECORD_BYTES, result, size));
        cr_assert_arr_eq(result, target, size);
        cr_assert_not(byte_delta_apply(reader, record, RECORD_BYTES, result, size - 1));
        cr_assert_not(byte_delta_apply(reader, record, RECORD_BYTES / 2, result, size));
    }
}

Test(topology_spread, survives_loss_and_refused_streams) {
    struct cluster *cluster = formed(7, 30);
    cluster->loss_permille = 300;
    cluster->streams_refused = true;
    commit(cluster, 1, 0);
    cluster_run(cluster, 3 * NS_PER_S);
    cr_expect_eq(holders(cluster, 1), 1);
    cluster->streams_refused = false;
    cluster_run(cluster, 20 * NS_PER_S);
    cr_expect_eq(holders(cluster, 1), 30);
    commit(cluster, 2, SMALL_EDIT);
    cluster_run(cluster, NS_PER_S);
    cr_expect_eq(holders(cluster, 2), 30);
    cluster_destroy(cluster);
}

Test(topology_spread, a_joining_member_gets_it_promptly) {
    struct cluster *cluster = managed(8, 40);
    cluster_start(cluster, 40, 0, 1000);
    cluster_join(cluster, 40, 0);
    cluster_run(cluster, 200 * NS_PER_MS);
    cr_expect_eq(holders(cluster, 1), 41);
    cluster_destroy(cluster);
}

/* A filter may change the message. NOLINTBEGIN(readability-non-const-parameter) */
static bool spares_node_3(struct cluster *cluster, uint32_t from, uint32_t to, uint8_t *message,
                          size_t bytes) {
    (void)cluster;
    (void)bytes;
    return message[0] != MESSAGE_TOPOLOGY || (from != 3 && to != 3);
}
/* NOLINTEND(readability-non-const-parameter) */

static void block_datagrams(struct cluster *cluster) {
    const struct detector_report report = {.kind = REPORT_UDP_BLOCKED, .flag = true};
    cluster->filter = spares_node_3;
    (void)membership_report(cluster->nodes[3].membership, &report, cluster->now_ns);
}

Test(topology_spread, reaches_a_member_without_datagrams_and_comes_from_one) {
    struct cluster *cluster = formed(9, 6);
    for (uint32_t i = 0; i < 6; i++) {
        struct record_fields fields;
        membership_own_fields(cluster->nodes[i].membership, &fields);
        fields.metadata[0] = (struct record_pair){
            .key = "henge.topology", .key_bytes = 14, .value = "0", .value_bytes = 1};
        fields.metadata_count = 1;
        cr_assert_eq(membership_set_payload(cluster->nodes[i].membership, &fields, cluster->now_ns),
                     HENGE_OK);
        cluster->nodes[i].is_dirty = true;
    }
    block_datagrams(cluster);
    cluster_run(cluster, 40 * NS_PER_S);
    for (uint64_t epoch = 1; epoch <= 3; epoch++) {
        commit(cluster, epoch, SMALL_EDIT);
        cluster_run(cluster, 2 * NS_PER_S);
        cr_expect_eq(holders(cluster, epoch), 6);
    }
    edit(SMALL_EDIT);
    cr_assert_eq(install(cluster, 3, OURS, 4), HENGE_OK);
    cluster_run(cluster, 200 * NS_PER_MS);
    cr_expect_eq(holders(cluster, 4), 6);
    cluster_destroy(cluster);
}

Test(topology_spread, a_local_record_must_be_a_later_one_of_the_same_cluster) {
    struct cluster *cluster = managed(10, 2);
    commit(cluster, 5, SMALL_EDIT);
    cr_expect_eq(install(cluster, 1, OURS, 5), HENGE_OK);
    cr_expect_eq(install(cluster, 1, OURS, 4), HENGE_STALE);
    cr_expect_eq(install(cluster, 1, THEIRS, 6), HENGE_CONFLICT);
    cr_expect_eq(install(cluster, 1, 0, 6), HENGE_INVALID);
    record[0]++;
    cr_expect_eq(install(cluster, 1, OURS, 5), HENGE_REFUSED);
    record[0]--;
    cr_expect_eq(holders(cluster, 5), 2);
    cluster_destroy(cluster);
}

/* It has a higher epoch, and is the seed of the fresh members that start along with it. */
Test(topology_spread, a_member_of_another_cluster_infects_no_node) {
    for (uint64_t seed = 1; seed <= 50; seed++) {
        struct cluster *cluster = managed(seed, 5);
        cluster_start(cluster, 5, 0, 1000);
        cr_assert_eq(install(cluster, 5, THEIRS, 99), HENGE_OK);
        cluster_join(cluster, 5, 0);
        for (uint32_t i = 6; i < 12; i++) {
            cluster_start(cluster, i, 0, 1000);
            cluster_join(cluster, i, i % 2 == 0 ? 5 : 1);
        }
        cluster_run(cluster, 10 * NS_PER_S);
        cr_expect_eq(holders(cluster, 1), 11);
        cr_expect_eq(held(cluster, 5)->id.cluster_id, THEIRS);
        cr_expect(diagnosis(cluster, 5)->is_outsider);
        cr_expect_not(diagnosis(cluster, 0)->is_outsider);
        cr_expect_eq(diagnosis(cluster, 0)->foreign_cluster_id, THEIRS);
        cr_expect_eq(diagnosis(cluster, 0)->foreign_sender, hash64_text("node-5"));
        cluster_destroy(cluster);
    }
}

Test(topology_spread, a_restored_record_is_withheld_from_fresh_members_until_it_is_confirmed) {
    struct cluster *cluster = formed(1, 3);
    cr_assert_eq(install(cluster, 0, OURS, 1), HENGE_OK);
    membership_topology_restored(cluster->nodes[0].membership);
    cluster_run(cluster, 20 * NS_PER_S);
    cr_expect_eq(holders(cluster, 1), 1);
    cr_assert_eq(install(cluster, 1, OURS, 1), HENGE_OK);
    membership_topology_restored(cluster->nodes[1].membership);
    cluster_run(cluster, 20 * NS_PER_S);
    cr_expect_eq(holders(cluster, 1), 3);
    cluster_destroy(cluster);
}

/* The two confirm each other, so only the vote protects the fresh member. */
Test(topology_spread, a_fresh_member_follows_the_majority) {
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct cluster *cluster = formed(seed, 8);
        for (uint32_t i = 0; i < 8; i++) {
            cr_assert_eq(install(cluster, i, i < 2 ? THEIRS : OURS, 1), HENGE_OK);
        }
        cluster_run(cluster, 20 * NS_PER_S);
        cluster_start(cluster, 8, 0, 1000);
        cluster_join(cluster, 8, 0);
        cluster_run(cluster, 5 * NS_PER_S);
        cr_expect_eq(holders(cluster, 1), 7);
        cluster_destroy(cluster);
    }
}

Test(topology_spread, two_records_of_one_epoch_are_counted_and_the_next_epoch_replaces_both) {
    struct cluster *cluster = managed(11, 12);
    edit(SMALL_EDIT);
    cr_assert_eq(install(cluster, 7, OURS, 2), HENGE_OK);
    commit(cluster, 2, SMALL_EDIT);
    cr_expect_lt(holders(cluster, 2), 12);
    cr_expect_gt(totals(cluster).conflict_count, 0);
    commit(cluster, 3, SMALL_EDIT);
    cr_expect_eq(holders(cluster, 3), 12);
    cluster_destroy(cluster);
}

Test(topology_spread, installed_rings_are_ignored) {
    struct cluster *cluster = managed(12, 4);
    cluster_start(cluster, 4, 0, 1000);
    cr_assert_eq(membership_install_ring(cluster->nodes[4].membership, 9, "r", 1, cluster->now_ns),
                 HENGE_OK);
    cluster_join(cluster, 4, 0);
    cluster_run(cluster, 5 * NS_PER_S);
    cr_expect_eq(holders(cluster, 1), 5);
    for (uint32_t i = 0; i < 4; i++) {
        struct membership *membership = cluster->nodes[i].membership;
        cr_expect_null(membership_installed_ring(membership));
        cr_expect_eq(membership_install_ring(membership, 10, "r", 1, cluster->now_ns),
                     HENGE_REFUSED);
    }
    cluster_destroy(cluster);
}

static uint32_t offered;

static enum henge_status reject(void *context, struct topology_blob *blob) {
    (void)context;
    (void)blob;
    offered++;
    return HENGE_UNSUPPORTED;
}

Test(topology_spread, a_record_that_a_node_cannot_use_is_fetched_once) {
    struct cluster *cluster = formed(13, 4);
    cluster->nodes[2].membership->state.observer.on_topology = reject;
    cluster->nodes[3].membership->state.settings.ring_bytes_max = RECORD_BYTES - 1;
    commit(cluster, 1, 0);
    cluster_run(cluster, 30 * NS_PER_S);
    cr_expect_eq(holders(cluster, 1), 2);
    cr_expect_eq(offered, 1);
    cr_expect_eq(diagnosis(cluster, 2)->rejected_status, HENGE_UNSUPPORTED);
    cr_expect_eq(diagnosis(cluster, 3)->rejected_status, HENGE_FULL);
    cr_expect_eq(totals(cluster).records_streamed, 3);
    cluster_destroy(cluster);
}

/* --- The census --- */

static struct {
    uint32_t count;
    uint32_t times[CLUSTER_NODES_MAX];
    struct topology_id ids[CLUSTER_NODES_MAX];
} answers;

static void on_answer(void *context, uint32_t index, const struct topology_id *id) {
    (void)context;
    answers.count++;
    answers.times[index]++;
    answers.ids[index] = *id;
}

static enum henge_status census_of(struct cluster *cluster, enum census_kind kind, uint32_t count) {
    uint64_t names[CLUSTER_NODES_MAX];
    for (uint32_t i = 0; i < count; i++) {
        names[i] = hash64_text(cluster->nodes[i].name);
    }
    memset(&answers, 0, sizeof(answers));
    cluster->nodes[0].is_dirty = true;
    return membership_census_begin(cluster->nodes[0].membership, kind, names, count, on_answer,
                                   NULL, cluster->now_ns);
}

static enum henge_status census_begin(struct cluster *cluster, uint32_t count) {
    return census_of(cluster, CENSUS_PROMPT, count);
}

Test(topology_spread, a_census_takes_one_round_trip) {
    struct cluster *cluster = managed(14, 7);
    cr_assert_eq(census_begin(cluster, 7), HENGE_OK);
    cr_expect_eq(census_begin(cluster, 7), HENGE_BUSY);
    cluster_run(cluster, 2 * (cluster->delay_ns + cluster->jitter_ns) + 1);
    for (uint32_t i = 0; i < 7; i++) {
        cr_expect(topology_id_is_equal(&answers.ids[i], &held(cluster, 0)->id));
    }
    cluster_destroy(cluster);
}

Test(topology_spread, a_census_retries_until_every_running_member_has_answered_once) {
    struct cluster *cluster = formed(15, 100);
    cluster->loss_permille = 200;
    cluster->filter = spares_node_3;
    cluster_kill(cluster, 9);
    cr_assert_eq(census_begin(cluster, 100), HENGE_OK);
    cluster_run(cluster, 5 * NS_PER_S);
    for (uint32_t i = 0; i < 100; i++) {
        cr_expect_eq(answers.times[i], i == 9 ? 0U : 1U, "node %u", i);
        cr_expect_eq(answers.ids[i].epoch, 0);
    }
    cr_expect_null(cluster->nodes[1].membership->topology, "answering needs no state");
    cluster_destroy(cluster);
}

/* NOLINTNEXTLINE(readability-non-const-parameter): the signature of a filter */
static bool bypasses_first(struct cluster *cluster, uint32_t from, uint32_t to, uint8_t *message,
                           size_t bytes) {
    (void)cluster, (void)from, (void)message, (void)bytes;
    return to != 0;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): the signature of a filter */
static bool passes_only_census(struct cluster *, uint32_t, uint32_t, uint8_t *message, size_t) {
    return message[0] == MESSAGE_TOPOLOGY;
}

Test(topology_spread, a_census_can_wait_for_a_record_that_is_on_its_way) {
    struct cluster *cluster = formed(18, 5);
    cluster->probes = false;
    cluster->filter = passes_only_census;
    cr_assert_eq(membership_set_serving(cluster->nodes[2].membership, false, cluster->now_ns),
                 HENGE_OK);
    cluster->nodes[2].is_dirty = true;
    cr_assert_eq(census_of(cluster, CENSUS_PROMPT, 5), HENGE_OK);
    cluster_run(cluster, 100 * NS_PER_MS);
    cr_assert_eq(answers.count, 5);
    membership_census_end(cluster->nodes[0].membership);
    cr_assert_eq(census_of(cluster, CENSUS_WITH_RECORDS, 5), HENGE_OK);
    cluster_run(cluster, NS_PER_S);
    cr_assert(answers.count == 4 && answers.times[2] == 0);
    cluster->filter = NULL;
    cluster->probes = true;
    cluster_run(cluster, 10 * NS_PER_S);
    cr_assert(answers.count == 5 && answers.times[2] == 1);
    cluster_destroy(cluster);
}

Test(topology_spread, a_census_brings_the_suspicions_that_gossip_has_not) {
    enum { LIVE = 16, FAILED = 8 };
    struct cluster *cluster = managed(17, LIVE + FAILED);
    cluster->probes = false;
    cluster->filter = bypasses_first;
    for (uint32_t i = 0; i < FAILED; i++) {
        cluster_kill(cluster, LIVE + i);
        fail_probe(cluster, 1 + i, LIVE + i);
        /* Each reporter must know of all failures, which gossip makes only likely. */
        const struct update suspicion =
            merge_update_of(&cluster->nodes[1 + i].membership->state,
                            cluster_slot(cluster, 1 + i, LIVE + i), false);
        for (uint32_t other = 1; other <= FAILED; other++) {
            (void)membership_merge(cluster->nodes[other].membership, &suspicion, MERGE_GOSSIP);
        }
    }
    cluster_run(cluster, 1500 * NS_PER_MS);
    cluster->filter = NULL;
    cr_assert_eq(status_at(cluster, 0, LIVE), HENGE_ALIVE);
    cr_assert_eq(census_begin(cluster, LIVE + FAILED), HENGE_OK);
    cluster_run(cluster, 20 * NS_PER_MS);
    for (uint32_t i = 0; i < FAILED; i++) {
        cr_expect_eq(status_at(cluster, 0, LIVE + i), HENGE_SUSPECT);
    }
    cluster_destroy(cluster);
}

Test(topology_spread, answers_to_an_earlier_census_do_not_count) {
    struct cluster *cluster = formed(16, 5);
    cr_assert_eq(census_begin(cluster, 5), HENGE_OK);
    cluster_run(cluster, 1);
    membership_census_end(cluster->nodes[0].membership);
    cluster->loss_permille = 1000; /* of the new queries; the first ones are in flight */
    cr_assert_eq(census_begin(cluster, 5), HENGE_OK);
    cluster_run(cluster, 1);
    cluster->loss_permille = 0;
    cluster_run(cluster, 2 * (cluster->delay_ns + cluster->jitter_ns) + 1);
    cr_expect_gt(cluster->nodes[1].packets_by_type[MESSAGE_TOPOLOGY], 0);
    cr_expect_eq(answers.count, 1, "only its own");
    cluster_run(cluster, NS_PER_S);
    cr_expect_eq(answers.count, 5);
    cluster_destroy(cluster);
}
