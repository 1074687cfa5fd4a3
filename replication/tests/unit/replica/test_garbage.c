/* What reclaiming expired keys and tombstones costs, when it happens, and that it keeps up.
 * CMakeLists.txt names the mutants that these cases catch. */
#include "henge/scan.h"
#include "replication/lib/replica/state/state.h"
#include "replication/lib/replica/storage/batch.h"
#include "tests/support/tier.h"
#include "tests/unit/condition_lookup.h"
#include "replication/tests/unit/replica/members.h"
#include <inttypes.h>

TestSuite(garbage, .init = replicas_begin, .fini = replicas_end);

enum { MEMBERS = 3, KEYS = 30, MINUTE_MS = 60000, STEP_MS = 10 };

static uint32_t in_flight;

static void done(void *context, const struct henge_result *result) {
    (void)context;
    cr_assert_eq(result->outcome, HENGE_DONE, "%s", henge_status_text(result->status));
    in_flight--;
}

static void submit(enum henge_operation_kind kind, uint32_t key, uint64_t ttl_ms) {
    const struct henge_operation operation = {.size_bytes = sizeof(operation),
                                              .kind = kind,
                                              .key = &key,
                                              .key_bytes = sizeof(key),
                                              .timeout_ms = 5 * MINUTE_MS,
                                              .done = done};
    const struct henge_terms terms = {.size_bytes = sizeof(terms), .ttl_ms = ttl_ms};
    struct henge_shard *shard = henge_replica_shard(replicas.members[0].replica, 0);
    cr_assert_eq(ttl_ms != 0 ? henge_shard_submit_with(shard, &operation, &terms)
                             : henge_shard_submit(shard, &operation),
                 HENGE_OK);
    in_flight++;
}

static void execute(enum henge_operation_kind kind, uint32_t first, uint32_t count,
                    uint64_t ttl_ms) {
    for (uint32_t key = first; key < first + count; key++) {
        submit(kind, key, ttl_ms);
        REPLICAS_AWAIT(in_flight < 1000);
    }
    REPLICAS_AWAIT(in_flight == 0);
}

static void set_budget(uint64_t bytes) {
    for (uint32_t i = 0; i < replicas.init_members; i++) {
        henge_replica_shard(replicas.members[i].replica, 0)->garbage.pressure.bytes_max = bytes;
    }
}

/* Any tombstone exceeds the budget. */
static void form(uint32_t members) {
    replicas.options.repair_interval_s = UINT32_MAX;
    replicas.init_members = replicas.copies = members;
    for (uint32_t i = 0; i < members; i++) {
        struct replica_member *member = replicas_add(i, 1);
        member->storages[0].allows_expiry = true;
        cr_assert_eq(replicas_open(member, 1), HENGE_OK);
    }
    REPLICAS_AWAIT(replicas_are_settled());
    set_budget(0);
}

static void form_with_tombstones(void) {
    form(MEMBERS);
    execute(HENGE_OP_PUT, 0, KEYS, 0);
    execute(HENGE_OP_DELETE, 0, KEYS, 0);
}

static struct table *table_of(uint32_t member) {
    return replicas.members[member].tables;
}

static uint64_t records(void) {
    return replicas_count(0) + replicas_count(1) + replicas_count(2);
}

static uint64_t scanned(void) {
    return table_of(0)->scanned + table_of(1)->scanned + table_of(2)->scanned;
}

static uint64_t reads(void) {
    return table_of(0)->reads + table_of(1)->reads + table_of(2)->reads;
}

static void change(enum henge_change_kind kind) {
    const struct henge_change change = {.size_bytes = sizeof(change), .kind = kind};
    uint64_t id;
    cr_assert_eq(henge_topology_change(topology_of(0), 0, &change, 1, 0, &id, NULL, 0), HENGE_OK);
    REPLICAS_AWAIT(status_of(0).is_held == (kind == HENGE_CHANGE_HOLD));
}

/* --- The cost --- */

Test(garbage, deletions_and_expiries_need_no_scan) {
    enum { OTHERS = 5000 };
    form(MEMBERS);
    execute(HENGE_OP_PUT, KEYS, OTHERS, UINT64_C(3600000));
    replicas_run(5000);
    const uint64_t before = scanned();
    execute(HENGE_OP_DELETE, KEYS, 1, 0);
    for (uint32_t key = 0; key < KEYS; key++) {
        execute(HENGE_OP_PUT, key, 1, UINT64_C(1000) * (key + 1));
    }
    REPLICAS_AWAIT(records() == (uint64_t)MEMBERS * (OTHERS - 1));
    cr_expect_eq(scanned(), before, "%" PRIu64, scanned() - before);
}

/* Most of them are known only by their ranges. */
Test(garbage, lifetimes_cost_nothing_until_they_are_due) {
    enum { MANY = 3000 };
    form(MEMBERS);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        henge_replica_shard(replicas.members[i].replica, 0)->garbage.index.bytes_max = 10000;
    }
    execute(HENGE_OP_PUT, 0, MANY, UINT64_C(2) * MINUTE_MS);
    replicas_run(5000);
    const uint64_t before = reads();
    replicas_run(100000);
    cr_expect_eq(reads(), before);
    REPLICAS_AWAIT(records() == 0);
}

Test(garbage, a_new_primary_finds_the_keys_that_expire) {
    form(MEMBERS);
    execute(HENGE_OP_PUT, 0, KEYS, 20000);
    replicas_close(&replicas.members[2]);
    replicas_run(MINUTE_MS);
    for (uint32_t key = 0; key < KEYS; key++) {
        cr_assert(replicas_find(0, &key, sizeof(key))->is_deleted);
    }
    cr_expect_geq(replicas_stats(0).tombstone_wait_ms, 20000);
}

/* --- Early collection --- */

Test(garbage, tombstones_stay_by_default, TIER_CI) {
    replicas_form(MEMBERS, (uint32_t[]){1, 1, 1});
    execute(HENGE_OP_PUT, 0, KEYS, 0);
    execute(HENGE_OP_DELETE, 0, KEYS, 0);
    replicas_run(MINUTE_MS);
    cr_expect_eq(records(), (uint64_t)MEMBERS * KEYS);
}

static void scanned_page(void *context, const struct henge_page *page) {
    (void)context;
    cr_assert_eq(page->status, HENGE_OK);
    in_flight--;
}

static uint64_t hash_in_one_range(const void *key, size_t key_bytes) {
    return henge_ring_hash(key, key_bytes) >> 16;
}

/* The index lists only some of them. */
Test(garbage, tombstones_that_slow_scans_down_are_collected_early, TIER_CI) {
    enum { MANY = 500, SCANS = 20 };
    replicas.options.hash = hash_in_one_range;
    replicas.options.hash_id = 1;
    form(1);
    struct henge_shard *shard = henge_replica_shard(replicas.members[0].replica, 0);
    shard->garbage.index.bytes_max = 10000;
    set_budget(100000);
    execute(HENGE_OP_PUT, 0, MANY, 0);
    execute(HENGE_OP_DELETE, 0, MANY, 0);
    replicas_run(30000);
    cr_assert_eq(replicas_count(0), MANY);
    for (uint32_t i = 0; i < SCANS; i++) {
        const struct henge_scan scan = {.size_bytes = sizeof(scan), .done = scanned_page};
        cr_assert_eq(henge_shard_scan(shard, &scan), HENGE_OK);
        in_flight++;
        REPLICAS_AWAIT(in_flight == 0);
    }
    replicas_run(10000);
    cr_expect_eq(replicas_count(0), 0);
}

Test(garbage, tombstones_beyond_the_budget_are_collected_within_a_minute) {
    form_with_tombstones();
    replicas_run(15000);
    cr_expect_eq(records(), (uint64_t)MEMBERS * KEYS);
    replicas_run(15000);
    cr_expect_eq(records(), 0);
}

Test(garbage, the_age_that_the_application_has_set_applies) {
    replicas.options.tombstone_age_s = 3600;
    form_with_tombstones();
    replicas_run(UINT64_C(2) * MINUTE_MS);
    cr_expect_eq(records(), (uint64_t)MEMBERS * KEYS);
}

/* Each call waits for the last, so a slow engine would fall further and further behind. */
Test(garbage, writes_and_removals_that_alternate_share_their_calls_to_the_engine) {
    form(1);
    struct henge_shard *shard = henge_replica_shard(replicas.members[0].replica, 0);
    const struct list_link *queued = &shard->commit.queued;
    REPLICAS_AWAIT(list_is_empty(queued));
    for (uint32_t key = 0; key < KEYS; key++) {
        const struct henge_record record = {.hash = henge_ring_hash(&key, sizeof(key)),
                                            .version = {VERSION_MANAGED | 1, 1},
                                            .key = &key,
                                            .key_bytes = sizeof(key),
                                            .is_deleted = true};
        cr_assert_not_null(commit_write(shard, 0, &record, NULL));
        cr_assert(commit_add(shard, commit_open(shard, BATCH_REMOVE, 0), &record));
    }
    cr_expect_eq(LIST_ITEM(queued->next, struct batch, link)->writes, KEYS);
    cr_expect_eq(LIST_ITEM(queued->previous, struct batch, link)->kind, BATCH_REMOVE);
    cr_expect_eq(queued->next->next, queued->previous);
}

/* Each failed write may have rolled removals back, which only a scan shows. */
Test(garbage, a_full_disk_is_not_scanned_continuously) {
    form(1);
    execute(HENGE_OP_PUT, 0, KEYS, 1000);
    struct henge_shard *shard = henge_replica_shard(replicas.members[0].replica, 0);
    shard->garbage.index.bytes_max = 0;
    table_of(0)->is_full = true;
    const uint64_t before = table_of(0)->scanned;
    replicas_run(10000);
    cr_expect_gt(table_of(0)->scanned, before);
    cr_expect_leq(table_of(0)->scanned - before, UINT64_C(20) * KEYS); /* twice a second */
}

Test(garbage, a_hold_keeps_tombstones) {
    form_with_tombstones();
    change(HENGE_CHANGE_HOLD);
    replicas_run(MINUTE_MS);
    cr_assert_eq(records(), (uint64_t)MEMBERS * KEYS);
    change(HENGE_CHANGE_RELEASE);
    REPLICAS_AWAIT(records() == 0);
}

Test(garbage, old_tombstones_stay_for_as_long_as_a_backup_may_take, TIER_CI) {
    replicas.options.tombstone_age_s = 20;
    form_with_tombstones();
    replicas_run(15000);
    change(HENGE_CHANGE_HOLD);
    replicas_run(15000);
    cr_assert_eq(records(), (uint64_t)MEMBERS * KEYS);
    REPLICAS_AWAIT(records() == 0);
}

/* That owner would otherwise be refused if it lost its last few seconds. */
Test(garbage, a_tombstone_stays_for_a_while_after_the_last_owner_has_stored_it) {
    form(MEMBERS);
    execute(HENGE_OP_PUT, 0, KEYS, 0);
    replicas.members[2].is_blocked = true;
    REPLICAS_AWAIT(status_of(0).down == 1);
    for (uint32_t key = 0; key < KEYS; key++) { /* so that some are always about to be due */
        execute(HENGE_OP_DELETE, key, 1, 0);
        replicas_run(1000);
    }
    /* It takes over tombstones that it has not written. */
    henge_replica_shard(replicas.members[2].replica, 0)->garbage.pressure.until_ns = TIME_NEVER;
    replicas.members[2].is_blocked = false;
    replicas_run(6000);
    cr_assert_eq(records(), (uint64_t)MEMBERS * KEYS);
    REPLICAS_AWAIT(records() == 0);
}

/* --- Under load --- */

enum { LIFETIME_MS = 2000, AGE_S = 2 };

static uint32_t next_key;

static void form_alone(uint32_t sync_ms, uint32_t load_ms) {
    replicas.options.tombstone_age_s = AGE_S;
    form(1);
    execute(HENGE_OP_PUT, next_key++, 1, LIFETIME_MS);
    table_of(0)->sync_ms = sync_ms;
    table_of(0)->load_ms = load_ms; /* which slows only the sweep, since a put needs no load */
}

/* Writes new keys in a closed loop. Returns whether they have been limited. */
static bool write_for(uint32_t seconds, uint32_t clients) {
    bool was_limited = false;
    for (uint32_t elapsed_ms = 0; elapsed_ms < 1000 * seconds; elapsed_ms += STEP_MS) {
        while (in_flight < clients) {
            submit(HENGE_OP_PUT, next_key++, LIFETIME_MS);
        }
        replicas_run(STEP_MS);
        was_limited |= replicas_stats(0).shards_limiting_writes > 0;
    }
    return was_limited;
}

/* Returns whether writes have been limited. */
static bool expect_bounded_garbage(uint32_t clients, uint32_t seconds) {
    bool was_limited = write_for(seconds, clients);
    const uint64_t before = replicas_count(0), first = next_key;
    was_limited |= write_for(seconds, clients);
    cr_expect_lt(replicas_count(0), before + (next_key - first) / 10,
                 "%" PRIu64 " records, then %" PRIu64 " after %" PRIu64 " writes", before,
                 replicas_count(0), next_key - first);
    return was_limited;
}

Test(garbage, stays_bounded_under_writes_that_saturate_its_share, TIER_CI) {
    form_alone(500, 0);
    cr_expect_not(expect_bounded_garbage(1500, 15));
}

Test(garbage, stays_bounded_under_more_writes_than_it_can_reclaim_at_once, TIER_LONG) {
    replicas.options.memory_bytes_max = 16 << 20;
    form_alone(50, 200);
    cr_expect(expect_bounded_garbage(100, 120));
}

Test(garbage, a_backlog_that_keeps_growing_raises_a_condition) {
    replicas.options.memory_bytes_max = 16 << 20;
    form_alone(50, 4000);
    struct henge_node *node = replicas.members[0].node;
    for (uint32_t seconds = 0; condition_of(node, "backlog_growing") == NULL; seconds++) {
        cr_assert_lt(seconds, 120);
        (void)write_for(1, 30);
    }
    cr_expect_geq(replicas_stats(0).garbage_lag_ms, MINUTE_MS);
    table_of(0)->load_ms = 0;
    REPLICAS_AWAIT(condition_of(node, "backlog_growing") == NULL);
    REPLICAS_AWAIT(in_flight == 0 && replicas_count(0) == 0);
    cr_expect_eq(replicas_stats(0).garbage_lag_ms, 0);
}
