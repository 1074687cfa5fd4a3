/* tests/unit/membership/test_small_modules.c - the small modules alone (table, tombstones, token
 * bucket, stream payloads), and memory that runs out. */
#include "base/hash.h"
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/protocol/exchange/stream_payload.h"
#include "membership/rules/token_bucket.h"
#include "membership/rules/slot_search.h"
#include "membership/state/table.h"
#include "membership/state/tombstones.h"
#include "membership/state/suspicion.h"
#include "tests/support/cluster.h"
#include <criterion/criterion.h>
#include <string.h>

static struct memory memory;

static void setup(void) {
    memory_init(&memory, NULL);
}

static void teardown(void) {
    cr_assert_eq(atomic_load(&memory.held_bytes[HENGE_MEMORY_MEMBER]), 0);
}

TestSuite(small_modules, .init = setup, .fini = teardown);

static const struct henge_address nowhere;

static void put(struct tombstones *tombstones, uint64_t name, uint64_t now_ns,
                const struct henge_address *address, struct former_peer *dropped) {
    struct liveness dead = {name, 0, .status = HENGE_DEAD};
    tombstones_put(tombstones, name, &dead, address, false, now_ns, dropped);
}

Test(small_modules, tombstones_expire_in_order_and_renewal_counts) {
    struct tombstones tombstones;
    struct former_peer dropped;
    cr_assert(tombstones_init(&tombstones, &memory, 100, 1000));
    put(&tombstones, 1, 0, &nowhere, &dropped);
    put(&tombstones, 2, 100, &nowhere, &dropped);
    put(&tombstones, 1, 200, &nowhere, &dropped);
    cr_assert_eq(tombstones.count, 2);
    cr_assert_eq(tombstones_deadline(&tombstones), 1100);
    cr_assert_not(tombstones_expire(&tombstones, 1099, &dropped));
    cr_assert(tombstones_expire(&tombstones, 1100, &dropped));
    cr_assert_null(tombstones_find(&tombstones, 2));
    cr_assert_not_null(tombstones_find(&tombstones, 1));
    cr_assert(tombstones_expire(&tombstones, 1200, &dropped));
    cr_assert_eq(tombstones_deadline(&tombstones), TIME_NEVER);
    tombstones_deinit(&tombstones);
}

Test(small_modules, full_tombstones_drop_the_oldest_and_hand_its_address_on) {
    struct tombstones tombstones;
    struct former_peer dropped;
    cr_assert(tombstones_init(&tombstones, &memory, 20, 1000));
    for (uint32_t i = 0; i < 500; i++) {
        struct henge_address address = cluster_address(i);
        put(&tombstones, i, i, &address, &dropped);
        struct henge_address first = i >= 20 ? cluster_address(i - 20) : nowhere;
        cr_assert_eq(memcmp(&dropped.address, &first, sizeof first), 0);
        cr_assert_leq(tombstones.count, 20);
    }
    cr_assert_null(tombstones_find(&tombstones, 479));
    cr_assert_not_null(tombstones_find(&tombstones, 480));
    tombstones_remove(&tombstones, 490);
    tombstones_remove(&tombstones, 490);
    cr_assert_eq(tombstones.count, 19);
    tombstones_deinit(&tombstones);
}

Test(small_modules, a_tombstone_keeps_the_address_it_once_had) {
    struct tombstones tombstones;
    struct former_peer dropped;
    struct henge_address address = cluster_address(5);
    cr_assert(tombstones_init(&tombstones, &memory, 20, 1000));
    put(&tombstones, 1, 0, &address, &dropped);
    put(&tombstones, 1, 5, NULL, &dropped);
    cr_assert_eq(tombstones_find(&tombstones, 1)->address.port, address.port);
    tombstones_deinit(&tombstones);
}

Test(small_modules, token_bucket_gives_burst_then_rate) {
    struct token_bucket bucket = token_bucket_of(100, 32);
    uint64_t now_ns = 50 * NS_PER_S;
    uint32_t taken = 0;
    while (token_bucket_take(&bucket, now_ns)) {
        taken++;
    }
    cr_assert_eq(taken, 32);
    cr_assert_eq(token_bucket_ready(&bucket), now_ns + 10 * NS_PER_MS);
    taken = 0;
    for (uint64_t i = 0; i < 1000; i++) {
        taken += token_bucket_take(&bucket, now_ns + i * NS_PER_MS);
    }
    cr_assert_eq(taken, 99);
}

Test(small_modules, stream_payloads_live_as_long_as_they_are_lent) {
    struct stream_payloads stream_payloads;
    stream_payloads_init(&stream_payloads, &memory, NULL);
    struct stream_payload *stream_payload = stream_payload_take(&stream_payloads, 100);
    uint64_t token = stream_payload_token(stream_payload);
    stream_payload_share(&stream_payloads, stream_payload, 0);
    cr_assert_eq(stream_payload->references, 2);
    stream_payloads_step(&stream_payloads, STREAM_PAYLOAD_SHARED_NS - 1);
    cr_assert_eq(stream_payload->references, 2);
    stream_payloads_step(&stream_payloads, STREAM_PAYLOAD_SHARED_NS);
    cr_assert_eq(stream_payload->references, 1);
    cr_assert_eq(stream_payloads.entries[0], stream_payload, "a slow stream still sends it");
    stream_payload_done(&stream_payloads, 0);
    stream_payload_done(&stream_payloads, token);
    cr_assert_null(stream_payloads.entries[0]);
    for (uint32_t i = 0; i < STREAM_PAYLOADS_MAX; i++) {
        cr_assert_not_null(stream_payload_take(&stream_payloads, 10));
    }
    cr_assert_null(stream_payload_take(&stream_payloads, 10), "all out is an answer");
    stream_payloads_deinit(&stream_payloads);
}

Test(small_modules, a_stream_payload_grows_and_an_outdated_snapshot_is_released) {
    struct stream_payloads payloads;
    stream_payloads_init(&payloads, &memory, NULL);
    struct stream_payload *payload = stream_payload_take(&payloads, 10);
    payload->size = 10;
    payload = stream_payload_reserve(&payloads, payload, 1000, 5000);
    cr_assert_eq(payload->capacity, 6010);
    payload = stream_payload_fit(&payloads, payload);
    cr_assert_eq(payload->capacity, 10);
    cr_assert_eq(payloads.entries[0], payload, "although it may have moved");
    stream_payload_share(&payloads, payload, 0);
    stream_payloads_empty_shared(&payloads);
    cr_assert_eq(payload->size, 10, "a stream still sends it");
    stream_payload_done(&payloads, stream_payload_token(payload));
    stream_payloads_empty_shared(&payloads);
    cr_assert_eq(payloads.entries[0]->capacity, 0);
    stream_payloads_step(&payloads, STREAM_PAYLOAD_SHARED_NS);
    cr_assert_null(payloads.entries[0]);
    stream_payloads_deinit(&payloads);
}

/* Checks that the sums, which change step by step, equal newly calculated ones. */
static void check_sums(const struct membership *membership) {
    const struct table *table = &membership->state.table;
    uint64_t fingerprint = 0, sums[SYNC_BUCKETS] = {0};
    uint32_t statuses[4] = {0}, live = 0;
    for (uint32_t slot = 0; slot < table->count; slot++) {
        const struct member *member = table_member(table, slot);
        if (member->record == NULL) {
            continue;
        }
        statuses[member->status]++;
        cr_assert_eq(table_find(table, member->record->name_hash), slot);
        bool is_live = member->status < HENGE_DEAD;
        const uint32_t position = slot_search(table->live, table->live_count, (uint16_t)slot);
        cr_assert_eq(position < table->live_count, is_live && slot != 0);
        cr_assert_eq(position < table->near_count,
                     is_live && slot != 0 && table_is_near(table, slot));
        cr_assert_eq(suspicion_of(&membership->state.suspicions, slot) != NO_SLOT,
                     member->status == HENGE_SUSPECT);
        live += is_live && slot != 0;
        if (!is_live) {
            continue;
        }
        uint64_t share =
            hash64_pair(member->record->name_hash,
                        hash64_pair(member_generation(member), member->record->payload_version));
        fingerprint += share;
        sums[member->record->name_hash >> 58] += share;
    }
    cr_assert_eq(fingerprint, table->fingerprint);
    cr_assert_eq(memcmp(sums, table->sums, sizeof sums), 0);
    cr_assert_eq(memcmp(statuses, table->statuses, sizeof statuses), 0);
    cr_assert_eq(live, table->live_count);
}

Test(small_modules, sums_lists_and_counts_stay_right_through_random_changes) {
    struct cluster *cluster = cluster_create(500);
    cluster->settings.dead_shown_ns = 10 * NS_PER_S;
    cluster_form(cluster, 20);
    cluster->probes = true;
    cluster->loss_permille = 100;
    for (uint32_t round = 0; round < 60; round++) {
        uint32_t number = 1 + (uint32_t)random_below(&cluster->random, 19);
        if (cluster->nodes[number].membership == NULL) {
            cluster_start(cluster, number, 0, 2000000 + round * 10000);
            cluster_join(cluster, number, 0);
        } else if (round % 3 == 0) {
            membership_leave(cluster->nodes[number].membership, cluster->now_ns,
                             cluster->now_ns + NS_PER_S);
            cluster->nodes[number].is_dirty = true;
            cluster_run(cluster, NS_PER_S);
            cluster_kill(cluster, number);
        } else {
            cluster_kill(cluster, number);
        }
        cluster_run(cluster, 5 * NS_PER_S);
        for (uint32_t i = 0; i < 20; i++) {
            if (cluster->nodes[i].membership != NULL) {
                check_sums(cluster->nodes[i].membership);
            }
        }
    }
    cluster->loss_permille = 0;
    cluster_run(cluster, 60 * NS_PER_S);
    cr_assert(cluster_run_until(cluster, 60 * NS_PER_S, cluster_agrees));
    cluster_destroy(cluster);
}

/* Each allocation of a run fails once. Nothing breaks, and the cluster recovers. */
Test(small_modules, every_allocation_may_fail) {
    for (int64_t after = 0; after < 120; after++) {
        struct cluster *cluster = cluster_create(501);
        cluster->probes = true;
        for (uint32_t i = 0; i < 20; i++) {
            cluster_start(cluster, i, 0, 1000000);
            if (i > 0) {
                cluster_join(cluster, i, 0);
            }
        }
        memory_fail_after(&cluster->memory, after);
        cr_assert(cluster_run_until(cluster, 100 * NS_PER_S, cluster_agrees), "after %d",
                  (int)after);
        memory_fail_after(&cluster->memory, -1);
        cluster_destroy(cluster);
    }
}

Test(small_modules, create_without_memory_gives_null_and_leaks_nothing) {
    struct record_pool *pool = record_pool_create(&memory);
    struct record_fields self = {.name = "a",
                                 .name_bytes = 1,
                                 .role = "",
                                 .region = "",
                                 .zone = "",
                                 .address = cluster_address(1),
                                 .vnodes = 1};
    struct membership_settings settings = {
        .self = &self, .payload_bytes_max = 524, .members_max = 10, .fanout = 4};
    struct membership_observer observer = {0};
    uint32_t refused = 0;
    for (int64_t after = 0; after < 12; after++) {
        memory_fail_after(&memory, after);
        struct membership *membership = membership_create(&settings, &observer, pool, &memory, 5);
        memory_fail_after(&memory, -1);
        refused += membership == NULL;
        membership_destroy(membership);
    }
    cr_assert_geq(refused, 5);
    self.vnodes = 0;
    cr_assert_null(membership_create(&settings, &observer, pool, &memory, 5));
    self.vnodes = 1;
    settings.payload_bytes_max = 100;
    cr_assert_null(membership_create(&settings, &observer, pool, &memory, 5), "fits nowhere");
    record_pool_destroy(pool);
}
