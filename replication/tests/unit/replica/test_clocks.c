/* Expiry in a cluster in which wall clocks are wrong, and how that is reported. CMakeLists.txt
 * names the mutants that these cases catch. */
#include "henge/scan.h"
#include "replication/tests/support/replicas.h"
#include "tests/unit/condition_lookup.h"
#include <criterion/criterion.h>
#include <string.h>

TestSuite(clocks, .init = replicas_begin, .fini = replicas_end);

enum { KEYS = 24, HOUR_MS = 3600000, WRONG_MS = 2 * HOUR_MS, SETTLE_MS = 5000 };
/* The keys from 0 have a lifetime, and those from PLAIN have none. */
enum { PLAIN = KEYS };

static uint32_t in_flight;
static struct { uint32_t done, existed, passed; } counts;
static uint64_t shown_ms_max; /* the latest time that an update has replied with */

/* Like a server's commands, it reads the time whether or not it sets a lifetime. */
static uint32_t update(void *context, struct henge_update *input) {
    const struct henge_key_info info = henge_update_info(input);
    const uint64_t now_ms = info.now_ms;
    (void)context;
    cr_assert(info.expires_ms == 0 || info.expires_ms >= now_ms);
    henge_update_set(input, "u", 1);
    henge_update_reply(input, &now_ms, sizeof(now_ms));
    if (input->command != 0) {
        henge_update_expire(input, now_ms + input->command);
    }
    return henge_update_has_passed(input, now_ms - HOUR_MS);
}

static void done(void *context, const struct henge_result *result) {
    (void)context;
    counts.done += result->outcome == HENGE_DONE;
    counts.existed += result->existed;
    counts.passed += result->code;
    if (result->value_bytes == sizeof(uint64_t)) {
        uint64_t shown_ms;
        memcpy(&shown_ms, result->value, sizeof(shown_ms));
        shown_ms_max = shown_ms > shown_ms_max ? shown_ms : shown_ms_max;
    }
    in_flight--;
}

static struct henge_shard *shard_of(uint32_t member) {
    return henge_replica_shard(replicas.members[member].replica, 0);
}

/* Runs one operation on each of KEYS keys through member 0. Returns how many are done. */
static uint32_t run_all(enum henge_operation_kind kind, uint32_t first, uint32_t ttl_ms) {
    const struct henge_terms terms = {.size_bytes = sizeof(terms),
                                      .ttl_ms = kind == HENGE_OP_PUT ? ttl_ms : 0};
    memset(&counts, 0, sizeof(counts));
    for (uint32_t key = first; key < first + KEYS; key++) {
        const struct henge_operation operation = {.size_bytes = sizeof(operation),
                                                  .kind = kind,
                                                  .command = kind == HENGE_OP_UPDATE ? ttl_ms : 0,
                                                  .key = &key,
                                                  .key_bytes = sizeof(key),
                                                  .done = done};
        cr_assert_eq(henge_shard_submit_with(shard_of(0), &operation, &terms), HENGE_OK);
        in_flight++;
    }
    REPLICAS_AWAIT(in_flight == 0);
    return counts.done;
}

static uint32_t surviving(void) {
    cr_assert_eq(run_all(HENGE_OP_GET, 0, 0), KEYS);
    return counts.existed;
}

static void start(uint32_t index) {
    struct replica_member *member = &replicas.members[index];
    for (uint32_t i = 0; i < member->shards; i++) {
        member->storages[i].allows_expiry = true;
    }
    cr_assert_eq(replicas_open(member, member->shards), HENGE_OK);
}

/* The keys have an hour to live. */
static void form(uint32_t count) {
    replicas.init_members = count;
    replicas.copies = count < 3 ? count : 3;
    replicas.link_bytes_per_s = 1 << 30;
    replicas.options.update = update;
    for (uint32_t i = 0; i < count; i++) {
        (void)replicas_add(i, 1 + i % 2);
        start(i);
    }
    REPLICAS_AWAIT(replicas_are_settled());
    cr_assert_eq(run_all(HENGE_OP_PUT, 0, HOUR_MS), KEYS);
    replicas_run(SETTLE_MS);
}

static void set_clock(uint32_t member, int64_t ahead_ms) {
    replicas.members[member].wall_ahead_ms = ahead_ms;
}

static bool has_skew(uint32_t member, const char *text) {
    const struct henge_condition_state *condition =
        condition_of(replicas.members[member].node, "clock_skew");
    return condition != NULL && strstr(condition->cause, text) != NULL;
}

static void expect_plain_keys_available(void) {
    cr_assert_eq(run_all(HENGE_OP_PUT, PLAIN, 0), KEYS);
    cr_assert_eq(run_all(HENGE_OP_UPDATE, PLAIN, 0), KEYS);
    cr_assert(run_all(HENGE_OP_GET, PLAIN, 0) == KEYS && counts.existed == KEYS);
}

/* Lifetimes that begin now last as long as they should, also if the clock is corrected. */
static void expect_true_lifetimes(uint32_t wrong, enum henge_operation_kind kind) {
    const int64_t ahead_ms = replicas.members[wrong].wall_ahead_ms;
    cr_assert_eq(run_all(kind, 0, 2 * SETTLE_MS), KEYS);
    set_clock(wrong, 0);
    replicas_run(2 * SETTLE_MS - 500);
    cr_assert_eq(surviving(), KEYS);
    set_clock(wrong, ahead_ms);
    replicas_run(1000);
    cr_assert_eq(surviving(), 0);
}

static void expect_jump_outvoted(uint32_t count, uint32_t wrong, int64_t ahead_ms) {
    form(count);
    set_clock(wrong, ahead_ms);
    cr_assert_eq(surviving(), KEYS);
    expect_plain_keys_available();
    expect_true_lifetimes(wrong, HENGE_OP_PUT);
    expect_true_lifetimes(wrong, HENGE_OP_UPDATE);
}

Test(clocks, a_clock_that_jumps_ahead_is_outvoted) {
    expect_jump_outvoted(3, 1, WRONG_MS);
}

Test(clocks, a_clock_that_jumps_back_is_outvoted_on_the_member_that_forwards) {
    expect_jump_outvoted(3, 0, -WRONG_MS);
}

Test(clocks, a_clock_is_outvoted_among_more_members_than_witnesses) {
    expect_jump_outvoted(REPLICAS_MEMBERS, 1, WRONG_MS);
}

Test(clocks, a_member_that_starts_with_a_wrong_clock_sweeps_nothing_and_is_reported) {
    form(3);
    replicas_close(&replicas.members[1]);
    set_clock(1, WRONG_MS);
    start(1);
    REPLICAS_AWAIT(replicas_are_settled());
    replicas_run(30000);
    cr_assert_eq(surviving(), KEYS);
    cr_assert(has_skew(1, "s ahead of") && has_skew(0, "on m1 ") && has_skew(2, "on m1 "));
    const uint64_t offset_ms = replicas_stats(1).clock_offset_ms;
    cr_assert(offset_ms <= WRONG_MS && offset_ms > WRONG_MS - 100);
    cr_assert_eq(replicas_stats(0).clock_offset_ms, 0);
    set_clock(1, 0);
    REPLICAS_AWAIT(!has_skew(0, "") && !has_skew(1, "") && !has_skew(2, ""));
}

Test(clocks, no_key_expires_early_while_another_member_is_down) {
    form(3);
    replicas_close(&replicas.members[2]);
    replicas_run(UINT64_C(4) * SETTLE_MS);
    for (int64_t sign = 1; sign >= -1; sign -= 2) {
        set_clock(1, sign * WRONG_MS);
        cr_assert_eq(surviving(), KEYS);
        replicas_run(SETTLE_MS);
        cr_assert_eq(run_all(HENGE_OP_PUT, 0, HOUR_MS), KEYS);
        set_clock(1, 0);
        replicas_run(SETTLE_MS);
        cr_assert_eq(surviving(), KEYS);
    }
}

static void outvote_and_stop_another(void) {
    form(3);
    set_clock(1, WRONG_MS);
    replicas_run(SETTLE_MS);
    replicas_close(&replicas.members[2]);
    replicas_run(UINT64_C(4) * SETTLE_MS);
}

static void expect_locks_to_expire(void) {
    cr_assert_eq(run_all(HENGE_OP_PUT, 0, SETTLE_MS), KEYS);
    cr_assert_eq(surviving(), KEYS);
    replicas_run(SETTLE_MS + 500);
    cr_assert_eq(surviving(), 0);
}

Test(clocks, a_clock_stays_outvoted_while_another_member_is_down) {
    outvote_and_stop_another();
    expect_locks_to_expire();
    cr_assert(has_skew(0, "on m1 ") && replicas_stats(0).clock_offset_ms == 0);
}

Test(clocks, a_member_that_restarts_learns_which_clock_is_outvoted) {
    outvote_and_stop_another();
    for (uint32_t i = 0; i < 2; i++) {
        replicas_close(&replicas.members[i]);
        start(i);
        replicas_run(UINT64_C(4) * SETTLE_MS);
        expect_locks_to_expire();
    }
}

Test(clocks, an_update_sees_no_time_before_a_step_is_judged) {
    form(3);
    expect_plain_keys_available();
    const uint64_t before_ms = shown_ms_max;
    set_clock(1, WRONG_MS);
    cr_assert_eq(run_all(HENGE_OP_UPDATE, PLAIN, 0), KEYS);
    cr_assert_lt(shown_ms_max, before_ms + SETTLE_MS);
}

Test(clocks, a_disputed_time_has_not_passed) {
    form(2);
    cr_assert(run_all(HENGE_OP_UPDATE, PLAIN, 0) == KEYS && counts.passed == KEYS);
    set_clock(1, WRONG_MS);
    replicas_run(SETTLE_MS);
    cr_assert(run_all(HENGE_OP_UPDATE, PLAIN, 0) == KEYS && counts.passed == 0);
}

Test(clocks, two_members_that_disagree_end_no_lifetime_early) {
    form(2);
    for (int i = 0; i < 4; i++) {
        set_clock(1, i < 2 ? WRONG_MS : -WRONG_MS);
        replicas_run(SETTLE_MS);
        cr_assert_eq(surviving(), KEYS);
        cr_assert_eq(run_all(i % 2 == 0 ? HENGE_OP_PUT : HENGE_OP_UPDATE, 0, HOUR_MS), KEYS);
        expect_plain_keys_available();
        cr_assert(has_skew(0, "expire late") && has_skew(1, "expire late"));
        set_clock(1, 0);
        replicas_run(SETTLE_MS);
        cr_assert_eq(surviving(), KEYS);
    }
    expect_true_lifetimes(1, HENGE_OP_PUT);
}

Test(clocks, a_result_shows_the_time_left_while_the_time_is_disputed) {
    form(2);
    set_clock(1, WRONG_MS);
    replicas_run(SETTLE_MS);
    for (uint32_t key = 0; key < KEYS; key++) {
        struct henge_key_info info = {0};
        const struct henge_terms terms = {.size_bytes = sizeof(terms), .info_out = &info};
        const struct henge_operation get = {.size_bytes = sizeof(get),
                                            .kind = HENGE_OP_GET,
                                            .key = &key,
                                            .key_bytes = sizeof(key),
                                            .done = done};
        cr_assert_eq(henge_shard_submit_with(shard_of(0), &get, &terms), HENGE_OK);
        in_flight++;
        REPLICAS_AWAIT(in_flight == 0);
        cr_assert(info.expires_ms > info.now_ms + HOUR_MS / 2 &&
                  info.expires_ms < info.now_ms + HOUR_MS);
    }
}

Test(clocks, updates_do_not_keep_a_key_alive_while_the_time_is_disputed) {
    form(2);
    set_clock(1, WRONG_MS);
    replicas_run(SETTLE_MS);
    cr_assert_eq(run_all(HENGE_OP_UPDATE, 0, 0), KEYS);
    cr_assert_eq(surviving(), KEYS);
    replicas.wall_ahead_ms = HOUR_MS;
    replicas_run(SETTLE_MS);
    cr_assert_eq(surviving(), 0);
}

Test(clocks, a_single_member_follows_its_clock) {
    form(1);
    set_clock(0, WRONG_MS);
    cr_assert_eq(surviving(), 0);
    cr_assert_not(has_skew(0, ""));
}

Test(clocks, all_clocks_may_step_together) {
    form(3);
    replicas.wall_ahead_ms = WRONG_MS;
    cr_assert_eq(surviving(), 0);
    replicas.wall_ahead_ms = 0;
    expect_true_lifetimes(0, HENGE_OP_PUT);
    cr_assert_not(has_skew(0, ""));
}

static void page_done(void *context, const struct henge_page *page) {
    cr_assert_eq(page->status, HENGE_OK);
    *(size_t *)context += page->count;
    if (page->next != NULL) {
        cr_assert_eq(henge_shard_scan(shard_of(0), page->next), HENGE_OK);
    } else {
        in_flight--;
    }
}

/* Counts the keys from one hash until another, which is 0 for the end. */
static size_t scanned(uint64_t hash, uint64_t until_hash) {
    size_t count = 0;
    const struct henge_scan scan = {.size_bytes = sizeof(scan),
                                    .hash = hash,
                                    .until_hash = until_hash,
                                    .done = page_done,
                                    .context = &count};
    cr_assert_eq(henge_shard_scan(shard_of(0), &scan), HENGE_OK);
    in_flight++;
    REPLICAS_AWAIT(in_flight == 0);
    return count;
}

Test(clocks, a_scan_relies_on_no_wrong_clock) {
    uint32_t key = 0;
    form(3);
    while (replicas_primary(&key, sizeof(key)) != 0) {
        cr_assert_lt(++key, KEYS);
    }
    const uint64_t hash = henge_ring_hash(&key, sizeof(key));
    set_clock(1, WRONG_MS);
    cr_assert_eq(scanned(0, 0), KEYS);
    set_clock(1, 0);
    replicas.wall_ahead_ms = WRONG_MS;
    replicas_run(SETTLE_MS);
    set_clock(0, -WRONG_MS);
    cr_assert_eq(scanned(hash, hash + 1), 0);
    cr_assert_eq(scanned(0, 0), 0);
}
