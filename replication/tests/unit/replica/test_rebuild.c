/* Damage while another owner is down. CMakeLists.txt names the mutants that these cases catch. */
#include "replication/lib/replica/background/background.h"
#include "replication/lib/replica/recovery/outage.h"
#include "replication/tests/unit/replica/members.h"

enum { DAMAGED, INTACT, DEAD, SPARE };
enum { KEYS = 300, OLD_VALUE = 1, NEW_VALUE, WALKS_MS = 5000 };

static struct henge_result last;
static uint32_t last_value, in_flight;

static void begin(void) {
    replicas_begin();
    replicas.has_checksums = true;
}

TestSuite(rebuild, .init = begin, .fini = replicas_end);

static void note_result(void *context, const struct henge_result *result) {
    (void)context;
    last = *result;
    last_value = 0;
    if (result->value_bytes == sizeof(last_value)) {
        memcpy(&last_value, result->value, sizeof(last_value));
    }
    in_flight--;
}

static enum henge_outcome execute(enum henge_operation_kind kind, uint32_t key, uint32_t value) {
    in_flight++;
    submit_to(DAMAGED, (struct henge_operation){.kind = kind,
                                                .key = &key,
                                                .key_bytes = sizeof(key),
                                                .value = &value,
                                                .value_bytes = sizeof(value),
                                                .done = note_result});
    REPLICAS_AWAIT(in_flight == 0);
    return last.outcome;
}

static void put(uint32_t key, uint32_t value) {
    cr_assert_eq(execute(HENGE_OP_PUT, key, value), HENGE_DONE, "key %u", key);
}

static void expect_value(uint32_t key, uint32_t value) {
    cr_assert_eq(execute(HENGE_OP_GET, key, 0), HENGE_DONE, "key %u", key);
    cr_assert_eq(last_value, value, "key %u", key);
}

static struct henge_shard *damaged_shard(void) {
    return henge_replica_shard(replicas.members[DAMAGED].replica, 0);
}

static uint64_t hash_of(uint32_t key) {
    return henge_ring_hash(&key, sizeof(key));
}

static bool is_stored(uint32_t member, uint32_t key) {
    return replicas_find(member, &key, sizeof(key)) != NULL;
}

static bool is_waiting(uint32_t key) {
    return damage_overlaps(&damaged_shard()->storage.damage,
                           (struct hash_range){hash_of(key), hash_of(key)});
}

static void form(uint32_t members) {
    replicas_form(members, (uint32_t[]){1, 1, 1, 1, 1});
    for (uint32_t key = 0; key < KEYS; key++) {
        put(key, OLD_VALUE);
    }
    REPLICAS_AWAIT(damaged_shard()->unsettled.count == 0 && damaged_shard()->gap.is_list_complete);
}

static uint16_t down_slot(void) {
    struct henge_member member;
    cr_assert_eq(henge_members_find(damaged_shard()->view, "m2", &member), HENGE_OK);
    return (uint16_t)member.slot;
}

static void stop_dead_member(void) {
    replicas_close(&replicas.members[DEAD]);
    REPLICAS_AWAIT(status_of(DAMAGED).down == 1);
}

/* Gives the restore enough time to do whatever it can. */
static void damage(uint32_t member, uint32_t key) {
    const uint64_t reports = replicas_stats(member).damage_reports;
    replicas_damage(member, &key, sizeof(key));
    henge_replica_repair(replicas.members[member].replica);
    REPLICAS_AWAIT(replicas_stats(member).damage_reports > reports);
    replicas_run(WALKS_MS);
}

static void take_out_dead_member(void) {
    const struct henge_change change = {
        .size_bytes = sizeof(change), .kind = HENGE_CHANGE_OUT, .name = "m2"};
    cr_assert_eq(
        henge_topology_change(topology_of(DAMAGED), 0, &change, 1, 0, &(uint64_t){0}, NULL, 0),
        HENGE_OK);
}

/* A primary would keep the key's entry when its list overflows. */
static bool is_damaged_member_last(uint32_t key) {
    return current_owners(damaged_shard()->view, hash_of(key)).owners[2].slot ==
           damaged_shard()->self;
}

/* Commits NEW_VALUE on DAMAGED and DEAD only, stops DEAD, and returns the key. */
static uint32_t miss_write_and_stop(void) {
    uint32_t key = 0;
    const uint32_t old_value = OLD_VALUE;
    while (replicas_primary(&key, sizeof(key)) != DEAD || !is_damaged_member_last(key)) {
        cr_assert_lt(++key, KEYS);
    }
    const struct henge_record old = {.version = replicas_find(INTACT, &key, sizeof(key))->version,
                                     .key = &key,
                                     .key_bytes = sizeof(key),
                                     .value = &old_value,
                                     .value_bytes = sizeof(old_value)};
    replicas.members[INTACT].tables[0].holds_syncs = true;
    put(key, NEW_VALUE);
    replicas_close(&replicas.members[DEAD]);
    replicas_lose(INTACT, &key, sizeof(key));
    replicas_store(INTACT, old);
    replicas.members[INTACT].tables[0].holds_syncs = false;
    REPLICAS_AWAIT(status_of(DAMAGED).down == 1);
    return key;
}

static bool is_listed(uint32_t key) {
    const struct henge_record record = {
        .hash = hash_of(key), .key = &key, .key_bytes = sizeof(key)};
    return unsettled_find(&damaged_shard()->unsettled, &record) != NULL;
}

/* No write is settled while an owner is down. A list with one entry can spare none. */
static void overflow_list(uint32_t entries) {
    damaged_shard()->unsettled.bytes_max = entries * sizeof(struct entry);
    replicas_run(2000); /* a floor has a resolution of about a second */
    for (uint32_t key = KEYS; key < KEYS + 40; key++) {
        put(key, OLD_VALUE);
    }
    cr_assert_not(damaged_shard()->gap.is_list_complete);
}

static void expect_recovery_from_dead_member(uint32_t key) {
    cr_assert(is_waiting(key));
    cr_expect_eq(execute(HENGE_OP_GET, key, 0), HENGE_NOT_EXECUTED);
    cr_expect_eq(replicas_stats(DAMAGED).ranges_unrecoverable, 0);
    damaged_shard()->unsettled.bytes_max = 1 << 20;
    cr_assert_eq(replicas_open(&replicas.members[DEAD], 1), HENGE_OK);
    REPLICAS_AWAIT(replicas_stats(DAMAGED).ranges_damaged == 0 && replicas_are_settled());
    expect_value(key, NEW_VALUE);
}

Test(rebuild, settled_keys_need_only_one_intact_owner) {
    form(3);
    stop_dead_member();
    replicas.members[DAMAGED].tables[0].damage_mask = UINT64_MAX >> 2;
    damage(DAMAGED, 7);
    cr_assert_eq(replicas_stats(DAMAGED).ranges_damaged, 0);
    cr_expect_eq(replicas_count(DAMAGED), KEYS);
    expect_value(7, OLD_VALUE);
}

Test(rebuild, so_do_keys_that_were_written_during_the_outage) {
    form(3);
    stop_dead_member();
    for (uint32_t key = 0; key < KEYS; key++) {
        put(key, NEW_VALUE);
    }
    replicas.members[DAMAGED].tables[0].damage_mask = UINT64_MAX;
    damage(DAMAGED, 7);
    REPLICAS_AWAIT(replicas_stats(DAMAGED).ranges_damaged == 0);
    for (uint32_t key = 0; key < KEYS; key++) {
        expect_value(key, NEW_VALUE);
    }
}

Test(rebuild, the_list_may_overflow_during_the_outage) {
    form(3);
    const uint32_t key = miss_write_and_stop();
    overflow_list(10);
    cr_assert_not(is_listed(KEYS));
    damage(DAMAGED, KEYS);
    damage(DAMAGED, key + 1);
    cr_assert_eq(replicas_stats(DAMAGED).ranges_damaged, 0);
    expect_value(KEYS, OLD_VALUE);
    expect_value(key + 1, OLD_VALUE);
    damage(DAMAGED, key);
    expect_recovery_from_dead_member(key);
}

Test(rebuild, five_replicas_need_no_list) {
    replicas.copies = 5;
    form(5);
    stop_dead_member();
    gap_extend(&damaged_shard()->gap, (struct henge_record_version){0, 1}, VERSION_INFINITE);
    rescan_postpone(damaged_shard(), TIME_NEVER);
    damage(DAMAGED, 8);
    cr_assert_eq(damaged_shard()->gap.lowest, 0);
    cr_expect(replicas_stats(DAMAGED).ranges_damaged == 0 && is_stored(DAMAGED, 8));
}

/* A member that is stopping has been marked down, but still votes. */
Test(rebuild, an_owner_that_is_set_aside_may_have_the_only_other_copy) {
    uint32_t key = 0;
    form(3);
    while (replicas_primary(&key, sizeof(key)) != DAMAGED) {
        cr_assert_lt(++key, KEYS);
    }
    replicas.members[DEAD].may_end = true;
    henge_replica_stop(replicas.members[DEAD].replica, 10000);
    REPLICAS_AWAIT(roster_is_down(damaged_shard()->view, down_slot()));
    replicas.members[INTACT].tables[0].is_full = true;
    put(key, NEW_VALUE);
    replicas.members[INTACT].tables[0].is_full = false;
    replicas_close(&replicas.members[DEAD]);
    damage(DAMAGED, key);
    expect_recovery_from_dead_member(key);
}

Test(rebuild, a_move_around_the_dead_owner_raises_its_outage_floor) {
    form(4);
    stop_dead_member();
    const struct henge_route dead = {.owners_count = 1, .owners = {{.slot = down_slot()}}};
    const uint64_t floor = outage_floor(damaged_shard(), &dead);
    const struct henge_change change = {
        .size_bytes = sizeof(change), .kind = HENGE_CHANGE_WEIGHT, .name = "m3", .weight = 4};
    const uint64_t count = replicas_count(SPARE);
    cr_assert_eq(
        henge_topology_change(topology_of(DAMAGED), 0, &change, 1, 0, &(uint64_t){0}, NULL, 0),
        HENGE_OK);
    REPLICAS_AWAIT(replicas_count(SPARE) > count && status_of(DAMAGED).change_epoch == 0);
    replicas_run(100);
    cr_expect_gt(outage_floor(damaged_shard(), &dead), floor);
}

Test(rebuild, a_removal_gets_past_the_damage_that_it_finds) {
    form(4);
    for (uint32_t key = 0; key < KEYS; key += 10) {
        if (is_stored(DAMAGED, key)) {
            replicas_damage(DAMAGED, &key, sizeof(key));
        }
    }
    stop_dead_member();
    take_out_dead_member();
    REPLICAS_AWAIT(replicas_count(INTACT) == KEYS && replicas_count(SPARE) == KEYS &&
                   replicas_count(DAMAGED) == KEYS && status_of(DAMAGED).change_epoch == 0);
    cr_expect_gt(replicas_stats(DAMAGED).damage_reports, 0);
}

Test(rebuild, only_a_key_whose_last_write_is_missing_waits) {
    form(3);
    const uint32_t key = miss_write_and_stop();
    replicas.members[DAMAGED].tables[0].damage_mask = UINT64_MAX >> 4;
    damage(DAMAGED, key);
    const struct hash_range *left = damage_next(&damaged_shard()->storage.damage, 0);
    cr_assert_eq(replicas_stats(DAMAGED).ranges_damaged, 1);
    cr_assert(left->first == hash_of(key) && left->last == hash_of(key));
    expect_recovery_from_dead_member(key);
}

Test(rebuild, a_put_ends_the_wait) {
    form(3);
    const uint32_t key = miss_write_and_stop();
    damage(DAMAGED, key);
    cr_assert(is_waiting(key));
    put(key, NEW_VALUE + 1);
    REPLICAS_AWAIT(!is_waiting(key));
    expect_value(key, NEW_VALUE + 1);
}

Test(rebuild, a_list_that_has_lost_such_a_write_proves_nothing) {
    form(3);
    const uint32_t key = miss_write_and_stop();
    overflow_list(1);
    cr_assert_not(is_listed(key));
    damage(DAMAGED, key);
    expect_recovery_from_dead_member(key);
}

Test(rebuild, a_rescan_does_not_make_up_for_an_overflow_after_the_damage) {
    form(3);
    const uint32_t key = miss_write_and_stop();
    damage(DAMAGED, key);
    overflow_list(1);
    cr_assert_not(is_listed(key));
    damaged_shard()->unsettled.bytes_max = 1 << 20;
    REPLICAS_AWAIT(damaged_shard()->gap.is_list_complete);
    damage(DAMAGED, key + 1);
    expect_recovery_from_dead_member(key);
}

Test(rebuild, a_restart_forgets_what_the_list_covered) {
    form(3);
    const uint32_t key = miss_write_and_stop();
    damage(DAMAGED, key);
    replicas_close(&replicas.members[DAMAGED]);
    /* As after a graceful stop with an empty list, which a rescan has refilled without that key. */
    replicas.members[DAMAGED].tables[0].state.unused[WORD_FLOOR] = FLOOR_INFINITE;
    cr_assert_eq(replicas_open(&replicas.members[DAMAGED], 1), HENGE_OK);
    replicas_run(UINT64_C(2) * WALKS_MS);
    cr_assert_eq(damaged_shard()->gap.lowest, 0);
    expect_recovery_from_dead_member(key);
}

Test(rebuild, a_settled_key_waits_if_the_remaining_owner_has_lost_it_too) {
    const uint32_t key = 7;
    form(3);
    put(key, NEW_VALUE);
    REPLICAS_AWAIT(damaged_shard()->unsettled.count == 0);
    stop_dead_member();
    replicas_damage(INTACT, &key, sizeof(key));
    damage(DAMAGED, key);
    cr_assert(is_waiting(key));
    cr_expect_eq(replicas_stats(INTACT).ranges_damaged, 1);
}
