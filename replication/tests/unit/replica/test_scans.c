/* Scans (henge/scan.h), and groups that are larger than a page. The data oracle adds faults. */
#include "henge/scan.h"
#include "replication/bench/common/ordered.h"
#include "tests/support/tier.h"
#include "replication/tests/unit/replica/members.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SHARDS_MAX = 3, KEY_BYTES = 9, WINDOW = 2000, LARGE_BYTES = 300 << 10 };

static struct ordered *engines[REPLICAS_MEMBERS][SHARDS_MAX];

static void end(void) {
    replicas_end();
    for (size_t i = 0; i < (size_t)REPLICAS_MEMBERS * SHARDS_MAX; i++) {
        if (engines[i / SHARDS_MAX][i % SHARDS_MAX] != NULL) {
            ordered_destroy(engines[i / SHARDS_MAX][i % SHARDS_MAX]);
        }
    }
}

TestSuite(scans, .init = replicas_begin, .fini = end);

/* --- Keys: a letter that names the group, and a number --- */

static uint64_t group_hash(const void *key, size_t key_bytes) {
    return henge_ring_hash(key, key_bytes > 0);
}

struct name {
    char chars[KEY_BYTES + 8];
};

static struct name name_of(char group, uint32_t number) {
    struct name name;
    snprintf(name.chars, sizeof(name.chars), "%c%08u", group, number);
    return name;
}

static void add_ordered(uint32_t index, uint32_t shards) {
    struct replica_member *member = replicas_add(index, shards);
    for (uint32_t i = 0; i < shards; i++) {
        engines[index][i] = ordered_create();
        member->storages[i] = ordered_storage(engines[index][i]);
    }
    cr_assert_eq(replicas_open(member, shards), HENGE_OK, "%s", member->reason);
}

static void form_with_groups(void) {
    replicas.options = (struct henge_replica_options){.hash = group_hash,
                                                      .hash_id = 1,
                                                      .partitions_max = 16,
                                                      .key_bytes_max = 64,
                                                      .value_bytes_max = LARGE_BYTES,
                                                      .memory_bytes_max = 16 << 20,
                                                      .tombstone_age_s = 1};
    replicas.init_members = 3;
    for (uint32_t i = 0; i < 3; i++) {
        add_ordered(i, 1 + i);
    }
    REPLICAS_AWAIT(replicas_are_settled());
}

static uint32_t writes_in_flight;

static void written(void *context, const struct henge_result *result) {
    (void)context;
    cr_assert_eq(result->outcome, HENGE_DONE, "%s", henge_status_text(result->status));
    writes_in_flight--;
}

/* A value begins with its key. A size of 0 deletes the keys. */
static void write_keys(uint32_t index, char group, uint32_t first, uint32_t end, size_t size) {
    static char value[LARGE_BYTES];
    for (uint32_t number = first; number < end; number++) {
        const struct name name = name_of(group, number);
        memcpy(value, name.chars, KEY_BYTES);
        writes_in_flight++;
        submit_to(index, (struct henge_operation){.kind = size > 0 ? HENGE_OP_PUT : HENGE_OP_DELETE,
                                                  .key = name.chars,
                                                  .key_bytes = KEY_BYTES,
                                                  .value = value,
                                                  .value_bytes = size,
                                                  .done = written});
        if (writes_in_flight >= (size < 1000 ? WINDOW : 2) || number + 1 == end) {
            REPLICAS_AWAIT(writes_in_flight == 0);
        }
    }
}

/* --- Scanning --- */

static struct result {
    struct henge_shard *shard;
    bool is_running;
    enum henge_status status;
    uint32_t keys, pages, failures, largest;
    size_t largest_bytes;    /* of a page's values */
    uint64_t sum, last_hash; /* of the keys' numbers; and the hash of the last key */
    char last[KEY_BYTES];
} result;

static void take_entry(const struct henge_scan *scan, const struct henge_entry *entry) {
    struct name name = {""};
    if (entry->key_bytes != KEY_BYTES || (entry->value != NULL) != scan->wants_values ||
        (scan->wants_values && memcmp(entry->value, entry->key, KEY_BYTES) != 0)) {
        cr_assert_fail("an entry has a wrong key or value");
    }
    const int order = entry->hash != result.last_hash ? (entry->hash > result.last_hash ? 1 : -1)
                                                      : memcmp(entry->key, result.last, KEY_BYTES);
    if (result.keys++ > 0 && (scan->is_reverse ? order >= 0 : order <= 0)) {
        cr_assert_fail("%.9s follows %.9s", (const char *)entry->key, result.last);
    }
    memcpy(result.last, entry->key, KEY_BYTES);
    memcpy(name.chars, entry->key, KEY_BYTES);
    result.last_hash = entry->hash;
    result.sum += strtoul(name.chars + 1, NULL, 10);
}

static void listed(void *scan, const struct henge_page *page) {
    size_t bytes = 0;
    for (size_t i = 0; i < page->count; i++) {
        take_entry(scan, &page->entries[i]);
        bytes += page->entries[i].value_bytes;
    }
    if (page->next != NULL && page->next->keeps_groups_whole) {
        cr_assert_eq(page->next->from_bytes, 0);
    }
    result.largest_bytes = bytes > result.largest_bytes ? bytes : result.largest_bytes;
    result.pages++;
    result.largest = page->count > result.largest ? (uint32_t)page->count : result.largest;
    result.status = page->status;
    result.is_running = page->next != NULL && page->status == HENGE_OK;
    if (result.is_running) {
        cr_assert_eq(henge_shard_scan(result.shard, page->next), HENGE_OK);
    }
}

static enum henge_status begin_scan(uint32_t index, struct henge_scan given) {
    static struct henge_scan scan;
    scan = given;
    scan.size_bytes = sizeof(scan);
    scan.done = listed;
    scan.context = &scan;
    result = (struct result){.shard = henge_replica_shard(replicas.members[index].replica, 0),
                             .is_running = true};
    return henge_shard_scan(result.shard, &scan);
}

static struct result run_scan(uint32_t index, struct henge_scan scan) {
    cr_assert_eq(begin_scan(index, scan), HENGE_OK);
    cr_assert(result.is_running, "the callback has run outside a poll");
    REPLICAS_AWAIT(!result.is_running);
    return result;
}

static void expect_numbers(struct result found, uint64_t first, uint64_t end) {
    cr_assert_eq(found.status, HENGE_OK, "%s", henge_status_text(found.status));
    cr_assert_eq(found.keys, end - first, "%u keys", found.keys);
    cr_assert_eq(found.sum, (first + end - 1) * (end - first) / 2);
}

static struct henge_scan group_scan(char group) {
    return (struct henge_scan){.kind = HENGE_SCAN_GROUP, .hash = group_hash(&group, 1)};
}

/* --- All keys, on an engine of an earlier release --- */

Test(scans, cover_all_keys_whatever_the_shards) {
    replicas_form(4, (uint32_t[]){1, 2, 3, 5});
    expect_numbers(run_scan(0, (struct henge_scan){0}), 0, 0);
    write_keys(0, 'a', 0, 1200, KEY_BYTES);
    write_keys(1, 'a', 0, 200, 0);
    for (uint32_t i = 0; i < 4; i++) {
        const struct henge_scan scan = {.wants_values = i % 2, .keys_max = i == 3 ? 3 : 0};
        expect_numbers(run_scan(i, scan), 200, 1200);
        cr_expect_leq(result.largest, i == 3 ? 3 : 100);
        cr_expect_leq(result.pages, i == 3 ? 1000 : 30);
    }
}

Test(scans, can_be_split_by_hash_or_by_primary) {
    struct result ranges = {0}, members = {0};
    replicas_form(4, (uint32_t[]){2, 1, 1, 3});
    write_keys(0, 'a', 0, 500, KEY_BYTES);
    for (uint32_t i = 0; i < 4; i++) {
        run_scan(0, (struct henge_scan){.hash = (uint64_t)i << 62,
                                        .until_hash = (uint64_t)(i + 1) << 62});
        ranges.keys += result.keys;
        ranges.sum += result.sum;
        run_scan(i, (struct henge_scan){.is_local = true, .keeps_groups_whole = true});
        cr_expect_eq(replicas_primary(result.last, KEY_BYTES), i);
        members.keys += result.keys;
        members.sum += result.sum;
    }
    expect_numbers(ranges, 0, 500);
    expect_numbers(members, 0, 500);
}

Test(scans, have_few_large_values_in_a_page) {
    replicas_form(3, (uint32_t[]){1, 2, 1});
    write_keys(0, 'a', 0, 30, LARGE_BYTES);
    expect_numbers(run_scan(0, (struct henge_scan){.wants_values = true}), 0, 30);
    cr_expect_leq(result.largest, 8);
}

/* Pairs of keys share a hash, and all hashes are in one range. */
static uint64_t pair_hash(const void *key, size_t key_bytes) {
    char pair[KEY_BYTES] = "";
    memcpy(pair, key, key_bytes < KEY_BYTES ? key_bytes : KEY_BYTES);
    pair[KEY_BYTES - 1] &= ~1;
    return henge_ring_hash(pair, KEY_BYTES) >> 16;
}

static void form_with_pairs(uint32_t shards) {
    replicas.options = (struct henge_replica_options){.hash = pair_hash,
                                                      .hash_id = 1,
                                                      .value_bytes_max = LARGE_BYTES,
                                                      .memory_bytes_max = 16 << 20};
    replicas.copies = 1;
    replicas_form(1, &shards);
}

/* The first values are small, so the primary reads many more at a time than fit in its memory. */
Test(scans, keep_groups_whole_among_large_values) {
    const struct henge_scan scan = {
        .wants_values = true, .keeps_groups_whole = true, .keys_max = 1000};
    form_with_pairs(1);
    write_keys(0, 'a', 0, 60, LARGE_BYTES);
    write_keys(0, 'a', 60, 1000, KEY_BYTES);
    expect_numbers(run_scan(0, scan), 0, 1000);
    cr_expect_leq(result.largest_bytes, 4 << 20);
}

Test(scans, need_no_memory_for_a_large_value_of_each_shard) {
    form_with_pairs(32);
    write_keys(0, 'a', 0, 100, LARGE_BYTES);
    const struct henge_scan scan = {.wants_values = true, .keeps_groups_whole = true};
    expect_numbers(run_scan(0, scan), 0, 100);
}

Test(scans, stay_within_the_stream_rate) {
    enum { KEYS = 300, VALUE_BYTES = 900, BYTES_PER_S = 20000 };
    replicas.options.stream_bytes_per_s = BYTES_PER_S;
    replicas.copies = 1;
    replicas_form(1, (uint32_t[]){1});
    write_keys(0, 'a', 0, KEYS, VALUE_BYTES);
    const uint64_t began_ms = replicas.now_ms;
    expect_numbers(run_scan(0, (struct henge_scan){.wants_values = true, .keys_max = 20}), 0, KEYS);
    cr_expect_geq(replicas.now_ms - began_ms, (KEYS - 40) * VALUE_BYTES * 1000 / BYTES_PER_S);
}

/* One shard's part of this rate would not pay for a value within a page's timeout. */
Test(scans, have_one_budget_however_many_shards_there_are) {
    replicas.options.stream_bytes_per_s = LARGE_BYTES;
    replicas.copies = 1;
    replicas_form(1, (uint32_t[]){16});
    write_keys(0, 'a', 0, 24, LARGE_BYTES);
    expect_numbers(run_scan(0, (struct henge_scan){.wants_values = true}), 0, 24);
}

Test(scans, fail_where_they_are_unsupported) {
    replicas_form(3, (uint32_t[]){1, 1, 1});
    write_keys(0, 'a', 0, 100, KEY_BYTES);
    cr_expect_eq(run_scan(0, group_scan('a')).status, HENGE_UNSUPPORTED);
}

Test(scans, reject_invalid_arguments) {
    static const char key[65] = "";
    const struct henge_scan cases[] = {{.kind = 2},
                                       {.is_reverse = true},
                                       {.until = key, .until_bytes = 1},
                                       {.from_bytes = 1},
                                       {.from = key, .from_bytes = sizeof(key)},
                                       {.kind = HENGE_SCAN_GROUP, .until_hash = 1},
                                       {.kind = HENGE_SCAN_GROUP, .is_local = true}};
    form_with_groups();
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        cr_expect_eq(begin_scan(0, cases[i]), HENGE_INVALID, "case %zu", i);
    }
    expect_numbers(run_scan(0, (struct henge_scan){.hash = 2, .until_hash = 1}), 0, 0);
    const struct {
        struct henge_scan scan;
        uint64_t later_field;
    } later = {{.size_bytes = sizeof(later), .done = listed}, 1};
    cr_expect_eq(henge_shard_scan(result.shard, &later.scan), HENGE_INVALID);
}

Test(scans, end_without_a_topology_and_with_the_replica) {
    replicas.init_members = 2;
    struct replica_member *member = replicas_add(0, 1);
    cr_assert_eq(replicas_open(member, 1), HENGE_OK);
    cr_expect_eq(run_scan(0, (struct henge_scan){.timeout_ms = 200}).status, HENGE_TIMEOUT);
    cr_assert_eq(begin_scan(0, (struct henge_scan){0}), HENGE_OK);
    member->may_end = true;
    henge_replica_stop(member->replica, 100);
    REPLICAS_AWAIT(member->status == HENGE_STOPPED);
    cr_expect_eq(result.status, HENGE_STOPPED);
    cr_expect_eq(begin_scan(0, (struct henge_scan){0}), HENGE_STOPPED);
}

/* --- Groups --- */

Test(scans, list_a_group_between_bounds_in_both_directions) {
    const struct name from = name_of('b', 1000), until = name_of('b', 2900);
    struct henge_scan scan = group_scan('b');
    form_with_groups();
    write_keys(0, 'a', 0, 100, KEY_BYTES);
    write_keys(0, 'b', 0, 3000, KEY_BYTES);
    write_keys(0, 'b', 0, 1500, 0); /* more tombstones than a listing has */
    for (uint32_t i = 0; i < 8; i++) {
        scan.is_reverse = i % 2;
        scan.wants_values = i / 2 % 2;
        if (i == 4) {
            scan.from = from.chars;
            scan.until = until.chars;
            scan.from_bytes = scan.until_bytes = KEY_BYTES;
        }
        expect_numbers(run_scan(i % 3, scan), 1500, i < 4 ? 3000 : 2900);
        cr_expect_eq(result.largest, 100);
    }
    cr_expect_eq(run_scan(0, (struct henge_scan){.wants_values = true}).keys, 1600);
    cr_expect_leq(result.largest, 100);
    cr_expect_eq(run_scan(1, (struct henge_scan){.keeps_groups_whole = true}).keys, 1600);
    cr_expect_geq(result.largest, 1500);
}

static struct ordered *engine_of(uint32_t index, char group) {
    return engines[index][henge_shard_of(group_hash(&group, 1), replicas.members[index].shards)];
}

static uint64_t copies_of(char group) {
    uint64_t copies = 0;
    for (uint32_t i = 0; i < REPLICAS_MEMBERS && replicas.members[i].node != NULL; i++) {
        copies += ordered_counts(engine_of(i, group)).records;
    }
    return copies;
}

/* Adds members while a listing runs, until one of them has gained the group. */
static uint32_t move_by_joins(char group, uint32_t entries) {
    uint32_t index = 2;
    do {
        cr_assert_lt(++index, REPLICAS_MEMBERS, "choose another group");
        add_ordered(index, 2);
        while (status_of(0).members <= index || !replicas_are_settled()) {
            expect_numbers(run_scan(index % 3, group_scan(group)), 0, entries);
            replicas_run(500);
        }
    } while (ordered_counts(engine_of(index, group)).records == 0);
    return index;
}

static void fail_over_during_listing(char group, uint32_t entries) {
    const uint32_t primary = replicas_primary(&group, 1);
    struct replica_member *member = &replicas.members[primary];
    struct henge_scan scan = group_scan(group);
    scan.wants_values = scan.is_reverse = true;
    scan.keys_max = 20;
    cr_assert_eq(begin_scan(primary == 0, scan), HENGE_OK);
    REPLICAS_AWAIT(result.pages > 0);
    cr_assert(result.is_running);
    replicas_close(member);
    for (uint32_t waited_ms = 0; result.is_running && waited_ms < 60000 + entries;
         waited_ms += 100) {
        replicas_run(100);
    }
    expect_numbers(result, 0, entries);
    write_keys(primary == 0, group, 0, entries / 4, KEY_BYTES + 1);
    cr_assert_eq(replicas_open(member, member->shards), HENGE_OK);
    REPLICAS_AWAIT(replicas_are_settled() && replicas_stats(primary).rescans_pending == 0);
}

/* DIRECTORY_ENTRIES=1000000 is several times what a shard's memory could list. */
Test(scans, a_large_directory_survives_a_join_and_a_failover, TIER_CI) {
    const char *option = getenv("DIRECTORY_ENTRIES");
    const uint32_t entries = option != NULL ? (uint32_t)strtoul(option, NULL, 10) : 10000;
    const char group = 'd';
    form_with_groups();
    write_keys(0, group, 0, entries, KEY_BYTES);
    const uint32_t joiner = move_by_joins(group, entries);
    REPLICAS_AWAIT(copies_of(group) == UINT64_C(3) * entries);
    fail_over_during_listing(group, entries);

    const uint64_t lost = ordered_lose(engine_of(joiner, group), 997);
    const struct henge_replica_stats before = replicas_stats(joiner);
    henge_replica_repair(replicas.members[joiner].replica);
    /* The simulation polls so rarely that a pass reads only a few values per millisecond. */
    for (uint32_t ms = 0; ms < entries && replicas_stats(joiner).repairs_pending > 0; ms += 100) {
        replicas_run(100);
    }
    REPLICAS_AWAIT(replicas_stats(joiner).repairs_pending == 0);
    cr_expect_eq(replicas_stats(joiner).records_repaired - before.records_repaired, lost);
    cr_expect_geq(replicas_stats(joiner).records_verified - before.records_verified,
                  entries - lost);
    expect_numbers(run_scan(joiner, (struct henge_scan){.keys_max = 1000}), 0, entries);

    write_keys(0, group, entries - 3000, entries, 0);
    REPLICAS_AWAIT(copies_of(group) == UINT64_C(3) * (entries - 3000));
    for (uint32_t i = 0; i <= joiner; i++) {
        cr_expect_leq(ordered_counts(engine_of(i, group)).longest_scan, 4096);
    }
}
