/* The walker, driven by a policy that only records what it sees. */
#include "base/min_max.h"
#include "replication/lib/replica/storage/walker.h"
#include "replication/tests/unit/replica/members.h"

enum { KEYS = 100, PAGE = 10, MOMENT_MS = 50, ATTEMPTS_MAX = 64 };

static struct henge_shard *shard;
static struct table *table;
static struct walker walker;
static struct walker_policy policy;

/* How the policy behaves. */
static enum { PASSES, CONFIRMS, HOLDS } ending;
static uint32_t page_records = PAGE;

/* What it has seen. */
static uint32_t visits[KEYS], pages, attempts;
static uint64_t attempted_ms[ATTEMPTS_MAX], last_hash;
static bool is_done;
static enum henge_status failure;

static uint64_t hash_of(uint32_t key) {
    return henge_ring_hash(&key, sizeof(key));
}

static uint32_t prepare(struct henge_shard *unused, struct walker *self) {
    (void)unused, (void)self;
    attempted_ms[attempts++ % ATTEMPTS_MAX] = replicas.now_ms;
    return page_records;
}

static void visit(struct henge_shard *unused, struct walker *self,
                  struct henge_storage_call *page) {
    struct bytes_reader listing = bytes_reader_of(page->output.bytes, page->output.size);
    struct henge_record record;
    (void)unused;
    while (listing_next(&listing, &record)) {
        uint32_t key;
        memcpy(&key, record.key, sizeof(key));
        visits[key]++;
        last_hash = record.hash;
    }
    if (ending == PASSES) {
        walker_pass(shard, self);
    } else if (ending == CONFIRMS) {
        walker_confirm(shard, self, commit_save(shard, true));
    }
}

static void passed(struct henge_shard *unused, struct walker *self, bool has_more) {
    (void)unused;
    pages++;
    is_done = !has_more;
    if (has_more) {
        walker_continue(shard, self, 0);
    }
}

static void note_failure(struct henge_shard *unused, struct walker *self,
                         enum henge_status status) {
    (void)unused, (void)self;
    failure = status;
}

static void set_up(void) {
    replicas_begin();
    replicas.copies = 1;
    replicas.options.tombstone_age_s = UINT32_MAX;
    replicas_form(1, (uint32_t[]){1});
    replicas_run(3000);
    for (uint32_t key = 0; key < KEYS; key++) {
        replicas_store(
            0, (struct henge_record){.version = {0, 1}, .key = &key, .key_bytes = sizeof(key)});
    }
    shard = henge_replica_shard(replicas.members[0].replica, 0);
    table = &replicas.members[0].tables[0];
    policy = (struct walker_policy){.prepare = prepare, .visit = visit, .passed = passed};
    walker_init(&walker, &policy, ALL_HASHES);
}

static void tear_down(void) {
    walker_stop(shard, &walker);
    replicas_end();
}

TestSuite(walker, .init = set_up, .fini = tear_down);

static void walk_for(uint64_t ms) {
    walker_continue(shard, &walker, 0);
    replicas_run(ms);
}

static uint32_t keys_visited(uint32_t times) {
    uint32_t count = 0;
    for (uint32_t key = 0; key < KEYS; key++) {
        count += visits[key] == times;
    }
    return count;
}

/* Returns the pause that has preceded an attempt. */
static uint64_t pause_ms(uint32_t attempt) {
    return attempted_ms[attempt] - attempted_ms[attempt - 1];
}

/* --- The cursor --- */

Test(walker, visits_each_record_once_per_pass) {
    for (uint32_t pass = 1; pass <= 2; pass++) {
        walk_for(MOMENT_MS);
        cr_expect(is_done && walker_is_idle(&walker));
        cr_expect_eq(keys_visited(pass), KEYS);
        cr_expect_eq(pages, pass * KEYS / PAGE);
    }
}

Test(walker, includes_both_ends_of_its_range_and_nothing_else) {
    const struct hash_range range = {min_of(hash_of(0), hash_of(1)),
                                     max_of(hash_of(0), hash_of(1))};
    walker_init(&walker, &policy, range);
    walk_for(MOMENT_MS);
    for (uint32_t key = 0; key < KEYS; key++) {
        cr_expect_eq(visits[key], hash_of(key) >= range.first && hash_of(key) <= range.last);
    }
    cr_expect_eq(walker.cursor.hash, range.first);
}

Test(walker, a_seek_skips_the_hashes_before_it) {
    walker_seek(shard, &walker, hash_of(0));
    walk_for(MOMENT_MS);
    for (uint32_t key = 0; key < KEYS; key++) {
        cr_expect_eq(visits[key], hash_of(key) >= hash_of(0));
    }
}

Test(walker, waits_until_its_owner_ends_the_page) {
    ending = HOLDS;
    walk_for(1000);
    cr_expect(keys_visited(1) == PAGE && walker.cursor.hash == 0 && !walker_is_idle(&walker));
    ending = PASSES;
    walker_pass(shard, &walker);
    REPLICAS_AWAIT(is_done);
    cr_expect_eq(keys_visited(1), KEYS);
}

Test(walker, cutting_the_last_page_adds_another) {
    page_records = 2 * KEYS;
    ending = HOLDS;
    walk_for(MOMENT_MS);
    ending = PASSES;
    cr_assert(walker_cut(shard, &walker, last_hash, (struct key){0}));
    walker_pass(shard, &walker);
    cr_expect_not(is_done);
    REPLICAS_AWAIT(is_done);
    cr_expect(keys_visited(1) == KEYS - 1 && keys_visited(2) == 1);
}

Test(walker, stays_idle_if_its_owner_declines_the_page) {
    page_records = 0;
    walk_for(1000);
    cr_expect(attempts == 1 && keys_visited(0) == KEYS && walker_is_idle(&walker));
}

/* --- Confirmation --- */

static void await_confirmation(void) {
    ending = CONFIRMS;
    table->holds_syncs = true;
    walk_for(MOMENT_MS);
    cr_assert(keys_visited(1) == PAGE && pages == 0);
    table->holds_syncs = false;
}

Test(walker, a_confirmed_page_waits_for_its_sync) {
    await_confirmation();
    REPLICAS_AWAIT(is_done);
    cr_expect_eq(keys_visited(1), KEYS);
}

Test(walker, a_page_is_repeated_if_its_sync_fails) {
    await_confirmation();
    table->fails_syncs = true;
    replicas_run(MOMENT_MS);
    table->fails_syncs = false;
    REPLICAS_AWAIT(is_done);
    cr_expect(keys_visited(2) == PAGE && keys_visited(1) == KEYS - PAGE);
}

Test(walker, an_earlier_failure_voids_a_page_whose_own_sync_succeeds) {
    ending = HOLDS;
    walk_for(MOMENT_MS);
    table->fails_syncs = true;
    cr_assert_not_null(commit_save(shard, true));
    replicas_run(MOMENT_MS);
    table->fails_syncs = false;
    ending = CONFIRMS;
    walker_confirm(shard, &walker, commit_save(shard, true));
    REPLICAS_AWAIT(is_done);
    cr_expect(keys_visited(2) == PAGE && keys_visited(1) == KEYS - PAGE);
}

Test(walker, a_stopped_walker_ignores_the_calls_in_flight) {
    await_confirmation();
    walker_stop(shard, &walker);
    replicas_run(1000);
    cr_expect(pages == 0 && attempts == 1 && walker_is_idle(&walker));
}

/* --- The backoff --- */

Test(walker, the_backoff_doubles_up_to_a_second) {
    static const uint64_t pauses_ms[] = {100, 200, 400, 800, 1000, 1000};
    table->fails_scans = true;
    walk_for(4000);
    cr_assert_eq(attempts, 7);
    for (uint32_t i = 1; i < attempts; i++) {
        cr_expect_eq(pause_ms(i), pauses_ms[i - 1]);
    }
    table->fails_scans = false;
    REPLICAS_AWAIT(is_done);
    cr_expect_eq(keys_visited(1), KEYS);
}

Test(walker, a_success_resets_the_backoff) {
    table->fails_scans = true;
    walk_for(2000);
    table->fails_scans = false;
    REPLICAS_AWAIT(is_done);
    table->fails_scans = true;
    attempts = 0;
    walk_for(200);
    cr_assert_eq(attempts, 2);
    cr_expect_eq(pause_ms(1), 100);
}

/* Skips the pauses, which add up to a long time. */
static uint64_t backoff_after_many(enum henge_status status) {
    ending = HOLDS;
    for (uint32_t i = 0; i < 20; i++) {
        walk_for(MOMENT_MS);
        walker_retry(shard, &walker, status);
    }
    return walker.task.due_ns - shard->now_ns;
}

Test(walker, housekeeping_backs_off_for_minutes_but_only_after_errors_of_the_engine) {
    policy.is_housekeeping = true;
    cr_expect_eq(backoff_after_many(HENGE_SYSTEM), 600 * NS_PER_S);
    cr_expect_eq(backoff_after_many(HENGE_NO_MEMORY), NS_PER_S);
}

Test(walker, an_owner_may_take_over_after_a_failure) {
    policy.failed = note_failure;
    table->fails_scans = true;
    walk_for(1000);
    cr_expect(failure == HENGE_SYSTEM && attempts == 1 && walker_is_idle(&walker));
}

/* --- The budget --- */

Test(walker, only_a_paced_walk_follows_the_budget) {
    enum { PAGE_MS = 200 };
    henge_replica_set_stream_rate(shard->replica, PAGE * SCAN_COST_BYTES * 1000 / PAGE_MS);
    walk_for(MOMENT_MS);
    cr_assert(is_done);
    policy.is_paced = true;
    pages = 0;
    walk_for(PAGE_MS * 5 / 2);
    cr_expect_eq(pages, 3);
    REPLICAS_AWAIT(is_done);
}
