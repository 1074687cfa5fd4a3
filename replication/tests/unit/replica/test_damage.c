/* Damaged records, including the cases with more than one lost copy that the oracle leaves out. */
#include "henge/maintenance.h"
#include "replication/lib/replica/background/background.h"
#include "tests/support/tier.h"
#include "replication/tests/unit/replica/members.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

TestSuite(damage, .init = replicas_begin, .fini = replicas_end);

enum { KEYS = 900 };

static struct henge_result last;
static uint32_t last_value, in_flight;

static void done(void *context, const struct henge_result *result) {
    (void)context;
    last = *result;
    last_value = UINT32_MAX;
    if (result->value_bytes == sizeof(last_value)) {
        memcpy(&last_value, result->value, sizeof(last_value));
    }
    in_flight--;
}

static void submit(enum henge_operation_kind kind, uint32_t key, uint32_t value) {
    submit_to(0, (struct henge_operation){.kind = kind,
                                          .key = &key,
                                          .key_bytes = sizeof(key),
                                          .value = &value,
                                          .value_bytes = sizeof(value),
                                          .done = done});
    in_flight++;
}

static struct henge_result execute(enum henge_operation_kind kind, uint32_t key, uint32_t value) {
    submit(kind, key, value);
    REPLICAS_AWAIT(in_flight == 0);
    return last;
}

/* Each key's value is the key. */
static void form(uint32_t count, const uint32_t *shards) {
    replicas.has_checksums = true;
    replicas_form(count, shards);
    for (uint32_t key = 0; key < KEYS; key++) {
        submit(HENGE_OP_PUT, key, key);
    }
    REPLICAS_AWAIT(in_flight == 0);
    replicas_run(100);
}

static void expect_all_keys(void) {
    for (uint32_t key = 0; key < KEYS; key++) {
        cr_assert_eq(execute(HENGE_OP_GET, key, 0).outcome, HENGE_DONE, "key %u", key);
        cr_assert_eq(last_value, key);
    }
}

static bool is_intact(uint32_t member) {
    return replicas_count(member) == KEYS && replicas_count_damaged(member) == 0 &&
           replicas_stats(member).ranges_damaged == 0;
}

static void change(enum henge_change_kind kind, const char *name) {
    const struct henge_change change = {.size_bytes = sizeof(change), .kind = kind, .name = name};
    cr_assert_eq(henge_topology_change(topology_of(0), 0, &change, 1, 0, &(uint64_t){0}, NULL, 0),
                 HENGE_OK);
}

static bool may_stop(const char *name) {
    const struct henge_stop_query query = {
        .size_bytes = sizeof(query), .members = &name, .members_count = 1};
    struct henge_stop_report report = {.size_bytes = sizeof(report)};
    uint64_t ticket = 0;
    REPLICAS_AWAIT(henge_topology_check_stop(topology_of(0), &query, &ticket, &report, NULL, 0) ==
                   HENGE_OK);
    return report.result == HENGE_STOP_SAFE;
}

static const char *list_path(uint32_t member) {
    static char path[512];
    snprintf(path, sizeof(path), "%s/m%u/m%u.damage-0", replicas_directory(), member, member);
    return path;
}

static void restart(uint32_t index) {
    struct replica_member *member = &replicas.members[index];
    replicas_close(member);
    cr_assert_eq(replicas_open(member, member->shards), HENGE_OK, "%s", member->reason);
}

Test(damage, reads_succeed_while_every_member_has_damaged_keys) {
    form(3, (uint32_t[]){1, 2, 3});
    for (uint32_t key = 0; key < KEYS; key++) {
        replicas_damage(key % 3, &key, sizeof(key));
    }
    expect_all_keys();
}

Test(damage, periodic_repair_restores_what_no_client_reads, TIER_CI) {
    replicas.options.repair_interval_s = 20;
    form(3, (uint32_t[]){1, 2, 3});
    for (uint32_t key = 0; key < KEYS; key++) {
        replicas_damage(1, &key, sizeof(key));
    }
    REPLICAS_AWAIT(is_intact(1));
    cr_expect_eq(replicas_stats(1).damage_reports, KEYS);
    cr_expect_geq(replicas_stats(0).records_verified + replicas_stats(1).records_verified, KEYS);
    cr_expect_eq(replicas_stats(1).storage_errors, 0);
    REPLICAS_AWAIT(replicas_are_settled());
}

Test(damage, a_refill_gets_past_damage_on_both_sources) {
    form(3, (uint32_t[]){1, 1, 1});
    for (uint32_t key = 0; key < KEYS; key += 5) {
        replicas_damage(key % 2, &key, sizeof(key));
    }
    replicas_close(&replicas.members[2]);
    replicas_lose_all(2);
    replicas.members[2].tables[0].state = (struct henge_storage_state){0};
    restart(2);
    REPLICAS_AWAIT(is_intact(2) && replicas_are_settled());
    cr_expect_gt(replicas_stats(0).damage_reports + replicas_stats(1).damage_reports, 0);
    expect_all_keys();
}

Test(damage, hundreds_of_ranges_on_two_members_spare_other_keys_while_the_third_is_down) {
    form(3, (uint32_t[]){1, 1, 1});
    replicas_close(&replicas.members[2]);
    replicas_run(10000);
    for (uint32_t key = 0; key < KEYS; key++) {
        if (key % 3 < 2) {
            replicas_damage(key % 3, &key, sizeof(key));
        }
        submit(HENGE_OP_GET, key, 0);
    }
    REPLICAS_AWAIT(in_flight == 0);
    for (uint32_t key = 2; key < KEYS; key += 3) {
        cr_assert_eq(execute(HENGE_OP_GET, key, 0).outcome, HENGE_DONE);
    }
    restart(2);
    henge_replica_repair(replicas.members[0].replica);
    henge_replica_repair(replicas.members[1].replica);
    REPLICAS_AWAIT(is_intact(0) && is_intact(1) && replicas_are_settled());
    expect_all_keys();
}

Test(damage, a_burst_of_reports_repeats_no_write_of_another_key) {
    form(3, (uint32_t[]){1, 1, 1});
    uint32_t other = KEYS;
    while (replicas_primary(&other, sizeof(other)) != 0) {
        other++;
    }
    for (uint32_t key = 0; key < KEYS; key += 10) {
        replicas_damage(0, &key, sizeof(key));
    }
    replicas.members[1].tables[0].holds_syncs = replicas.members[2].tables[0].holds_syncs = true;
    const uint64_t rounds = replicas_stats(0).write_rounds;
    submit(HENGE_OP_PUT, other, 0);
    henge_replica_repair(replicas.members[0].replica);
    REPLICAS_AWAIT(replicas_stats(0).damage_reports > 10);
    replicas.members[1].tables[0].holds_syncs = replicas.members[2].tables[0].holds_syncs = false;
    REPLICAS_AWAIT(in_flight == 0);
    cr_expect_eq(last.outcome, HENGE_DONE);
    cr_expect_eq(replicas_stats(0).write_rounds, rounds + 1);
}

/* After that, a restore on this member needs every owner. See test_rebuild.c. */
static void lose_list(uint32_t member) {
    struct henge_shard *shard = henge_replica_shard(replicas.members[member].replica, 0);
    gap_extend(&shard->gap, (struct henge_record_version){0, 1}, VERSION_INFINITE);
    rescan_postpone(shard, TIME_NEVER);
}

Test(damage, a_restore_waits_for_an_owner_that_is_down_until_it_is_declared_lost) {
    const uint32_t key = 7;
    form(3, (uint32_t[]){1, 1, 1});
    replicas_close(&replicas.members[2]);
    replicas_run(10000);
    lose_list(0);
    replicas_damage(0, &key, sizeof(key));
    henge_replica_repair(replicas.members[0].replica);
    replicas_run(20000);
    cr_expect_eq(replicas_stats(0).ranges_damaged, 1);
    cr_expect_eq(replicas_stats(0).ranges_unrecoverable, 0);
    cr_expect_eq(execute(HENGE_OP_GET, key, 0).outcome, HENGE_NOT_EXECUTED);
    change(HENGE_CHANGE_LOST, "m2");
    REPLICAS_AWAIT(is_intact(0));
    expect_all_keys();
}

Test(damage, the_topology_is_not_settled_until_the_range_is_restored) {
    const uint32_t key = 7;
    form(3, (uint32_t[]){1, 1, 1});
    replicas.members[1].tables[0].holds_syncs = true;
    replicas_damage(1, &key, sizeof(key));
    henge_replica_repair(replicas.members[1].replica);
    REPLICAS_AWAIT(henge_condition_is_active(replicas.members[0].node, "storage_damaged"));
    cr_expect_not(status_of(0).is_settled);
    cr_expect_not(may_stop("m2"));
    REPLICAS_AWAIT(strstr(status_of(0).advice, "wait for m1 to restore") != NULL);
    replicas.members[1].tables[0].holds_syncs = false;
    REPLICAS_AWAIT(is_intact(1) && replicas_are_settled());
    cr_expect(may_stop("m2"));
    /* The condition lasts for minutes, even if the application recreates its replica. */
    replicas_close(&replicas.members[1]);
    cr_assert_eq(replicas_open(&replicas.members[1], 1), HENGE_OK);
    replicas_run(30000);
    cr_expect(henge_condition_is_active(replicas.members[0].node, "storage_damaged"));
}

Test(damage, the_advice_unblocks_a_removal_whose_source_is_damaged) {
    form(4, (uint32_t[]){1, 1, 1, 1});
    replicas_close(&replicas.members[3]);
    henge_node_destroy(replicas.members[3].node);
    replicas.members[3].node = NULL;
    replicas_lose_all(3);
    free(replicas.members[3].tables);
    REPLICAS_AWAIT(status_of(0).down == 1);
    lose_list(0);
    for (uint32_t key = 0; key < KEYS; key++) {
        if (replicas_find(0, &key, sizeof(key)) != NULL && key % 10 == 0) {
            replicas_damage(0, &key, sizeof(key));
        }
    }
    change(HENGE_CHANGE_OUT, "m3");
    replicas_run(30000);
    cr_assert_neq(status_of(0).change_epoch, 0);
    cr_expect(strstr(status_of(0).advice, "restart m3") != NULL &&
                  strstr(status_of(0).advice, "'henge topology lost m3'") != NULL,
              "%s", status_of(0).advice);
    change(HENGE_CHANGE_LOST, "m3");
    REPLICAS_AWAIT(replicas_are_settled());
    expect_all_keys();
}

Test(damage, a_key_without_an_intact_copy_fails_until_the_operator_gives_it_up) {
    const uint32_t key = 7;
    form(3, (uint32_t[]){1, 1, 1});
    for (uint32_t i = 0; i < 3; i++) {
        replicas_damage(i, &key, sizeof(key));
    }
    cr_expect_eq(execute(HENGE_OP_GET, key, 0).status, HENGE_SYSTEM);
    REPLICAS_AWAIT(replicas_stats(0).ranges_unrecoverable == 1);
    restart(0);
    REPLICAS_AWAIT(replicas_stats(0).ranges_unrecoverable == 1);
    cr_expect_eq(execute(HENGE_OP_GET, key, 0).outcome, HENGE_NOT_EXECUTED);
    cr_expect_eq(execute(HENGE_OP_GET, key + 1, 0).outcome, HENGE_DONE);
    REPLICAS_AWAIT(strstr(status_of(0).advice, "README.md#damaged-storage") != NULL);

    for (uint32_t i = 0; i < 3; i++) {
        replicas_close(&replicas.members[i]);
        cr_assert_eq(unlink(list_path(i)), 0);
        restart(i);
    }
    REPLICAS_AWAIT(replicas_are_settled() && replicas_stats(2).ranges_damaged == 0);
    cr_expect(execute(HENGE_OP_GET, key, 0).outcome == HENGE_DONE && !last.existed);
}

Test(damage, a_single_copy_is_readable_again_once_it_is_overwritten) {
    const uint32_t key = 7;
    replicas.copies = 1;
    form(1, (uint32_t[]){1});
    replicas_damage(0, &key, sizeof(key));
    cr_expect_eq(execute(HENGE_OP_GET, key, 0).status, HENGE_SYSTEM);
    cr_expect_eq(execute(HENGE_OP_PUT, key, key).outcome, HENGE_DONE);
    expect_all_keys();
}

static uint32_t count_readable(void) {
    uint32_t count = 0;
    for (uint32_t key = 0; key < KEYS; key++) {
        count += execute(HENGE_OP_GET, key, 0).outcome == HENGE_DONE;
    }
    return count;
}

Test(damage, the_only_copy_of_a_range_is_kept_until_the_operator_gives_it_up) {
    const uint32_t keys[] = {7, 8};
    replicas.copies = 1;
    form(1, (uint32_t[]){1});
    replicas.members[0].tables[0].damage_mask = UINT64_MAX >> 6;
    for (size_t i = 0; i < 2; i++) {
        replicas_damage(0, &keys[i], sizeof(keys[i]));
        cr_assert_eq(execute(HENGE_OP_GET, keys[i], 0).status, HENGE_SYSTEM);
        cr_assert_eq(execute(HENGE_OP_PUT, keys[i], 0).outcome, HENGE_NOT_EXECUTED);
        replicas_run(30000);
        cr_assert_gt(replicas_stats(0).ranges_unrecoverable, 0);
        cr_assert_gt(count_readable(), KEYS * 9 / 10);
        cr_assert_eq(execute(HENGE_OP_PUT, 0, 0).outcome, HENGE_DONE);
        restart(0);
        replicas_run(10000);
        cr_assert_eq(replicas_count(0), KEYS);
    }
    replicas_close(&replicas.members[0]);
    cr_assert_eq(unlink(list_path(0)), 0);
    restart(0);
    replicas_run(10000);
    cr_assert(count_readable() == KEYS && replicas_count_damaged(0) == 0);

    cr_assert_eq(execute(HENGE_OP_PUT, keys[0], 0).outcome, HENGE_DONE);
    replicas_damage(0, &keys[0], sizeof(keys[0]));
    restart(0);
    replicas_run(10000);
    cr_assert_eq(replicas_count_damaged(0), 1, "the consent does not cover later damage");
}

Test(damage, an_unreadable_list_stands_for_all_ranges) {
    form(3, (uint32_t[]){1, 1, 1});
    FILE *file = fopen(list_path(0), "w");
    cr_assert(file != NULL && fputs("0000000000000001 0000000000000002\n0\n", file) >= 0);
    cr_assert_eq(fclose(file), 0);
    replicas_close(&replicas.members[0]);
    replicas_lose(0, &(uint32_t){7}, sizeof(uint32_t));
    restart(0);
    replicas_run(10);
    cr_expect_eq(replicas_stats(0).ranges_damaged, 1);
    REPLICAS_AWAIT(is_intact(0));
    REPLICAS_AWAIT(access(list_path(0), F_OK) != 0);
}

Test(damage, damage_that_survives_its_discard_is_a_storage_error) {
    const uint32_t key = 7;
    form(3, (uint32_t[]){1, 1, 1});
    const uint32_t primary = replicas_primary(&key, sizeof(key));
    replicas.members[primary].tables[0].ignores_discards = true;
    replicas_damage(primary, &key, sizeof(key));
    cr_expect_eq(execute(HENGE_OP_GET, key, 0).status, HENGE_SYSTEM);
    REPLICAS_AWAIT(replicas_primary(&key, sizeof(key)) != primary);
    replicas_run(100);
    cr_expect(execute(HENGE_OP_GET, key, 0).outcome == HENGE_DONE && last_value == key);
}

/* --- The set of ranges --- */

enum { SPACE = 4096 };

static uint32_t roll(uint64_t *seed, uint32_t limit) {
    *seed = *seed * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (uint32_t)(*seed >> 33) % limit;
}

Test(damaged_ranges, are_exactly_what_was_added_and_not_removed) {
    static bool is_damaged[SPACE];
    struct damage damage = {0};
    struct blocks blocks;
    uint64_t seed = 1;
    blocks_init(&blocks, NULL, 1 << 20);
    for (uint32_t step = 0; step < 1500; step++) {
        const uint32_t first = roll(&seed, SPACE - 20), end = first + 1 + roll(&seed, 20);
        const bool adds = roll(&seed, 2) != 0;
        cr_assert((adds ? damage_add : damage_remove)(&blocks, &damage,
                                                      (struct hash_range){first, end - 1}));
        memset(is_damaged + first, adds, end - first);
        for (uint64_t hash = step % 7; hash < SPACE; hash += 7) {
            if (damage_overlaps(&damage, (struct hash_range){hash, hash}) != is_damaged[hash]) {
                cr_assert_fail("step %u, hash %u", step, (uint32_t)hash);
            }
        }
    }
    byte_buffer_free(&blocks, &damage.ranges);
    blocks_deinit(&blocks);
}

Test(damaged_ranges, a_full_list_takes_only_what_overlaps_it) {
    struct damage damage = {0};
    struct blocks blocks;
    blocks_init(&blocks, NULL, 1 << 20);
    for (uint64_t i = 0; i <= DAMAGED_RANGES_MAX; i++) {
        cr_assert_eq(damage_add(&blocks, &damage, (struct hash_range){10 * i, 10 * i + 2}),
                     i < DAMAGED_RANGES_MAX);
    }
    cr_expect_not(damage_remove(&blocks, &damage, (struct hash_range){1, 1}));
    cr_expect(damage_add(&blocks, &damage, (struct hash_range){2, 5}));
    cr_expect(damage_remove(&blocks, &damage, (struct hash_range){0, 5}));
    cr_expect_eq(damage_count(&damage), DAMAGED_RANGES_MAX - 1);
    byte_buffer_free(&blocks, &damage.ranges);
    blocks_deinit(&blocks);
}
