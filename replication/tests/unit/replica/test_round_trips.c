/* Reads and copies between members that are far apart, in simulated time. */
#include "replication/lib/replica/background/stripes.h"
#include "replication/lib/replica/network/barriers.h"
#include "tests/support/tier.h"
#include "replication/tests/unit/replica/members.h"
#include "replication/tests/unit/replica/traffic.h"
#include <inttypes.h>

enum { ROUND_TRIP_MS = 80, STEP_MS = 10, VALUE_BYTES = 100 };

static void begin(void) {
    replicas_begin();
    replicas.link_bytes_per_s = UINT64_C(1) << 30;
}

TestSuite(round_trips, .init = begin, .fini = traffic_end);

static struct henge_shard *shard_of(uint32_t member) {
    return henge_replica_shard(replicas.members[member].replica, 0);
}

/* --- Reads --- */

static struct client *start_reading(uint32_t per_s) {
    enum { KEYS = 200 };
    traffic_form(3);
    traffic_fill(0, KEYS, VALUE_BYTES);
    replicas.stream_delay_ms = ROUND_TRIP_MS / 2;
    struct client *client = traffic_add(
        (struct client){.kind = HENGE_OP_GET, .keys = KEYS, .per_s = per_s, .timeouts_ms = {5000}});
    traffic_run(1000);
    return client;
}

Test(round_trips, concurrent_reads_are_as_fast_as_a_single_one) {
    struct client *client = start_reading(2);
    const struct counts alone = traffic_measure(2000);
    client->per_s = 500;
    const struct counts together = traffic_measure(2000);
    cr_assert(together.done > 900 && counts_failed(&together) == 0, "%s", counts_text(&together));
    cr_expect_geq(counts_p99_ms(&alone), ROUND_TRIP_MS);
    cr_expect_leq(counts_p99_ms(&together), counts_p99_ms(&alone), "%s", counts_text(&together));
}

Test(round_trips, a_silent_owner_gets_a_limited_number_of_barriers) {
    (void)start_reading(500);
    replicas.members[1].is_blocked = true;
    const struct counts counts = traffic_measure(1000);
    const struct peers *peers = &shard_of(0)->peers;
    uint64_t most = 0;
    for (uint32_t i = 0; i < peers->links_count; i++) {
        most = max_of(most, peers->links[i]->barriers.in_flight);
    }
    cr_expect_eq(most, LINK_BARRIERS_MAX);
    cr_expect(counts.done > 450 && counts_failed(&counts) == 0, "%s", counts_text(&counts));
}

/* --- Copies --- */

static void store_all(uint32_t member, uint32_t keys, uint64_t version) {
    static const uint8_t value[VALUE_BYTES];
    for (uint32_t key = 0; key < keys; key++) {
        replicas_store(member, (struct henge_record){.version = {1, version},
                                                     .key = &key,
                                                     .key_bytes = sizeof(key),
                                                     .value = value,
                                                     .value_bytes = sizeof(value)});
    }
}

static void expect_copied(uint32_t keys, uint64_t version) {
    uint32_t missing = 0;
    for (uint32_t key = 0; key < keys; key++) {
        const struct henge_record *record = replicas_find(0, &key, sizeof(key));
        missing += record == NULL || record->version.low != version;
    }
    cr_expect_eq(missing, 0, "%u keys are missing", missing);
}

/* A copy of all keys from member 1 to member 0, which is resumed whenever it fails. */
struct transfer {
    struct stripes *stripes;
    bool is_complete;
    uint64_t failures, most_stripes, elapsed_ms;
};

static void transfer_ended(struct henge_shard *shard, void *owner, bool is_complete) {
    struct transfer *transfer = owner;
    transfer->is_complete = is_complete;
    if (!is_complete) {
        transfer->failures++;
        stripes_run(shard, transfer->stripes);
    }
}

static void form_pair(uint32_t source_shards) {
    replicas.copies = 2;
    replicas_form(2, (uint32_t[]){1, source_shards});
    replicas_run(5000); /* until the floors are up, so that nothing else repairs the records */
    replicas.stream_delay_ms = ROUND_TRIP_MS / 2;
}

static void transfer_begin(struct transfer *transfer) {
    struct henge_shard *shard = shard_of(0);
    const struct copy_options options = {
        .source = 1 - shard->self, .last = UINT64_MAX, .ended = transfer_ended, .owner = transfer};
    *transfer = (struct transfer){.stripes = stripes_create(shard, &options)};
    stripes_run(shard, transfer->stripes);
}

static void transfer_finish(struct transfer *transfer) {
    while (!transfer->is_complete) {
        replicas_require(transfer->elapsed_ms < 120000, "the transfer completes");
        replicas_run(STEP_MS);
        transfer->elapsed_ms += STEP_MS;
        transfer->most_stripes = max_of(transfer->most_stripes, shard_of(0)->stripes_running);
    }
    stripes_destroy(shard_of(0), transfer->stripes);
    cr_expect_eq(shard_of(0)->stripes_running, 0);
}

static struct transfer copy_version(uint32_t keys, uint64_t version) {
    struct transfer transfer;
    const uint64_t fetched = replicas_stats(0).records_fetched;
    store_all(1, keys, version);
    transfer_begin(&transfer);
    transfer_finish(&transfer);
    expect_copied(keys, version);
    cr_expect_eq(replicas_stats(0).records_fetched - fetched, keys, "the stripes overlap");
    return transfer;
}

Test(round_trips, a_distant_copy_reaches_half_of_the_budget, TIER_CI_SANITIZED_LONG) {
    enum { KEYS = 150000, BUDGET = 8 << 20 };
    replicas.options.stream_bytes_per_s = BUDGET;
    form_pair(1);
    /* The first copy is like a join, and the second like a catch-up. */
    for (uint64_t version = 1; version <= 2; version++) {
        const uint64_t before = replicas_stats(0).stream_bytes_received;
        const uint64_t ms = copy_version(KEYS, version).elapsed_ms;
        const uint64_t rate = (replicas_stats(0).stream_bytes_received - before) * 1000 / ms;
        cr_expect(rate >= BUDGET / 2 && rate <= BUDGET, "%" PRIu64 " bytes/s", rate);
    }
}

enum { STRIPED_KEYS = 20000 };

Test(round_trips, stripes_cover_every_shard_of_the_source) {
    form_pair(3);
    cr_expect_gt(copy_version(STRIPED_KEYS, 1).most_stripes, 2);
}

Test(round_trips, stripes_are_limited_by_memory) {
    replicas.options.memory_bytes_max = 2 * (uint64_t)LEAST_MEMORY_BYTES;
    form_pair(1);
    cr_expect_eq(copy_version(STRIPED_KEYS, 1).most_stripes, 4);
}

Test(round_trips, a_nearby_copy_is_not_split) {
    replicas.link_bytes_per_s = 0;
    form_pair(1);
    cr_expect_eq(copy_version(STRIPED_KEYS, 1).most_stripes, 1);
}

Test(round_trips, failed_stripes_are_resumed) {
    struct transfer transfer;
    form_pair(2);
    store_all(1, STRIPED_KEYS, 1);
    transfer_begin(&transfer);
    REPLICAS_AWAIT(shard_of(0)->stripes_running > 2);
    replicas.members[1].tables[0].fails_scans = true;
    REPLICAS_AWAIT(transfer.failures > 0);
    replicas.members[1].tables[0].fails_scans = false;
    transfer_finish(&transfer);
    expect_copied(STRIPED_KEYS, 1);
}

Test(round_trips, a_cancelled_copy_stops_all_of_its_stripes) {
    struct transfer transfer;
    form_pair(1);
    store_all(1, STRIPED_KEYS, 1);
    transfer_begin(&transfer);
    REPLICAS_AWAIT(shard_of(0)->stripes_running > 2 && !list_is_empty(&shard_of(0)->pulls));
    stripes_destroy(shard_of(0), transfer.stripes);
    const uint64_t fetched = replicas_stats(0).records_fetched;
    replicas_run(1000);
    cr_expect_eq(replicas_stats(0).records_fetched, fetched);
    cr_expect(shard_of(0)->stripes_running == 0 && list_is_empty(&shard_of(0)->pulls));
}
