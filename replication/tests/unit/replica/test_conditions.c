/* The conditions that a replica raises, and that they clear once the cause is gone. */
#include "core/health/condition_rules.h"
#include "replication/lib/replica/member/conditions.h"
#include "replication/tests/support/replicas.h"
#include "tests/unit/condition_lookup.h"
#include <criterion/criterion.h>
#include <string.h>

TestSuite(conditions, .init = replicas_begin, .fini = replicas_end);

/* Whether the member has the condition, with this text in its cause. */
static bool has(uint32_t member, const char *name, const char *text) {
    const struct henge_condition_state *condition =
        condition_of(replicas.members[member].node, name);
    return condition != NULL && strstr(condition->cause, text) != NULL;
}

static void ignore(void *context, const struct henge_result *result) {
    (void)context;
    (void)result;
}

/* Writes through member 0 for a while. */
static void write_for(uint32_t seconds) {
    for (uint32_t key = 0; key < 4 * seconds; key++) {
        const struct henge_operation put = {.size_bytes = sizeof(put),
                                            .kind = HENGE_OP_PUT,
                                            .key = &key,
                                            .key_bytes = sizeof(key),
                                            .done = ignore};
        cr_assert_eq(henge_shard_submit(henge_replica_shard(replicas.members[0].replica, 0), &put),
                     HENGE_OK);
        replicas_run(250);
    }
}

static void set_tables(bool is_full, bool fails_scans) {
    for (uint32_t i = 0; i < 3; i++) {
        replicas.members[i].tables[0].is_full = is_full;
        replicas.members[i].tables[0].fails_scans = fails_scans;
    }
}

Test(conditions, each_has_a_rule_a_cause_and_a_remedy) {
    const struct replica_health health = {.config = &replicas.config};
    for (enum condition_id id = 0; id < CONDITION_COUNT; id++) {
        const struct condition_rule *rule = &condition_rules[id];
        struct henge_condition_state state = {0};
        cr_expect((rule->service == CONDITION_BY_REPLICA) == (replica_rules[id].holds != NULL),
                  "%s: its row and replica_rules disagree", rule->name);
        if (replica_rules[id].holds != NULL) {
            replica_rules[id].describe(&health, &state);
            cr_expect(state.cause[0] != '\0', "%s has no cause", rule->name);
            cr_expect(state.remedy[0] != '\0', "%s has no remedy", rule->name);
        }
    }
}

Test(conditions, too_few_members_to_initialize_the_topology) {
    replicas.init_members = 3;
    for (uint32_t i = 0; i < 2; i++) {
        cr_assert_eq(replicas_open(replicas_add(i, 1), 1), HENGE_OK);
    }
    REPLICAS_AWAIT(has(0, "not_initialized", "m0") && has(1, "not_initialized", "m1"));
    cr_assert_eq(replicas_open(replicas_add(2, 1), 1), HENGE_OK);
    REPLICAS_AWAIT(replicas_are_settled() && !has(0, "not_initialized", "") &&
                   !has(1, "not_initialized", ""));
}

Test(conditions, full_disks) {
    replicas_form(3, (uint32_t[]){1, 1, 1});
    write_for(20);
    cr_assert(!has(0, "storage_failing", "") && !has(0, "operations_failing", ""));
    set_tables(true, false);
    write_for(20);
    cr_expect(has(0, "storage_failing", "m0 is full") && has(0, "storage_failing", "m2 is full"));
    cr_expect_not(replicas_are_settled());
    cr_expect(has(0, "operations_failing", "keep failing") && !has(2, "operations_failing", ""));
    write_for(10);
    cr_expect(has(2, "operations_failing", "failing on m0"));
    set_tables(false, false);
    REPLICAS_AWAIT(!has(0, "storage_failing", "") && !has(0, "operations_failing", "") &&
                   !has(2, "operations_failing", ""));
}

Test(conditions, a_write_fault_lasts_without_writes_until_the_storage_works) {
    replicas_form(3, (uint32_t[]){1, 1, 1});
    replicas.members[1].tables[0].fails_syncs = true;
    write_for(2);
    for (uint32_t seconds = 0; seconds < 60; seconds++) {
        replicas_run(1000);
        cr_assert(has(0, "storage_failing", "m1"), "it cleared after %u s", seconds);
    }
    replicas.members[1].tables[0].fails_syncs = false;
    REPLICAS_AWAIT(!has(0, "storage_failing", "") && replicas_are_settled());
}

Test(conditions, a_client_that_waits_for_each_timeout) {
    const struct henge_operation put = {
        .size_bytes = sizeof(put), .kind = HENGE_OP_PUT, .done = ignore};
    replicas.options.timeout_ms = 20000;
    replicas_form(3, (uint32_t[]){1, 1, 1});
    for (uint32_t i = 0; i < 3; i++) {
        replicas.members[i].tables[0].holds_syncs = true;
    }
    for (uint32_t i = 0; i < 2; i++) {
        cr_expect(!has(0, "operations_failing", ""));
        cr_assert_eq(henge_shard_submit(henge_replica_shard(replicas.members[0].replica, 0), &put),
                     HENGE_OK);
        replicas_run(replicas.options.timeout_ms);
    }
    cr_expect(has(0, "operations_failing", "keep failing"));
    REPLICAS_AWAIT(!has(0, "operations_failing", ""));
}

Test(conditions, a_version_conflict_is_no_failure) {
    const struct henge_operation put = {
        .size_bytes = sizeof(put), .kind = HENGE_OP_PUT, .done = ignore};
    const struct henge_terms terms = {.size_bytes = sizeof(terms), .is_conditional = true};
    replicas_form(3, (uint32_t[]){1, 1, 1});
    struct henge_shard *shard = henge_replica_shard(replicas.members[0].replica, 0);
    for (uint32_t i = 0; i < 100; i++) {
        cr_assert_eq(henge_shard_submit_with(shard, &put, &terms), HENGE_OK);
        replicas_run(250);
        cr_assert(!has(0, "operations_failing", ""));
    }
    cr_expect_eq(replicas_stats(0).operations_not_executed, 99);
}

Test(conditions, a_fetch_from_sources_that_fail) {
    replicas_form(3, (uint32_t[]){1, 1, 1});
    write_for(5);
    set_tables(false, true);
    cr_assert_eq(replicas_open(replicas_add(3, 1), 1), HENGE_OK);
    REPLICAS_AWAIT(has(3, "fetch_stalled", ""));
    cr_expect(has(3, "storage_failing", "m1 reports errors") && !has(3, "storage_failing", "m3"));
    set_tables(false, false);
    REPLICAS_AWAIT(!has(3, "fetch_stalled", "") && replicas_are_settled());
}

Test(conditions, a_repair_that_cannot_compare) {
    replicas_form(3, (uint32_t[]){1, 1, 1});
    write_for(5);
    set_tables(false, true);
    for (uint32_t i = 0; i < 3; i++) {
        henge_replica_repair(replicas.members[i].replica);
    }
    REPLICAS_AWAIT(has(0, "repair_incomplete", "") || has(1, "repair_incomplete", ""));
    set_tables(false, false);
    REPLICAS_AWAIT(!has(0, "repair_incomplete", "") && !has(1, "repair_incomplete", ""));
}

static void report_during_a_storage_error(enum henge_health before, enum henge_health during) {
    struct replica_member *member = &replicas.members[1];
    replicas_form(3, (uint32_t[]){1, 1, 1});
    cr_assert_eq(henge_node_set_health(member->node, before), HENGE_OK);
    member->tables[0].is_full = true;
    write_for(2);
    member->tables[0].is_full = false;
    cr_assert_eq(henge_node_set_health(member->node, during), HENGE_OK);
    replicas_run(1000);
    cr_assert(has(0, "storage_failing", "m1") && has(0, "members_failing", "m1"));
    REPLICAS_AWAIT(!has(0, "storage_failing", ""));
    replicas_run(5000);
    cr_expect_eq(has(0, "members_failing", "m1"), during == HENGE_FAILING);
}

Test(conditions, a_storage_error_does_not_restore_a_withdrawn_health_report) {
    report_during_a_storage_error(HENGE_FAILING, HENGE_HEALTHY);
}

Test(conditions, a_storage_error_does_not_erase_a_later_health_report) {
    report_during_a_storage_error(HENGE_HEALTHY, HENGE_FAILING);
}

static const uint32_t damaged_key = 0;
static bool is_damaged[3];
static struct henge_storage intact;

static uint32_t member_of(const void *table) {
    return table == replicas.members[0].tables ? 0 : table == replicas.members[1].tables ? 1 : 2;
}

static void scan_damaged(void *table, struct henge_storage_call *call, uint64_t first,
                         uint64_t last) {
    const uint64_t hash = henge_ring_hash(&damaged_key, sizeof(damaged_key));
    if (is_damaged[member_of(table)] && first <= hash && hash <= last) {
        henge_storage_damaged(call, hash, hash);
        henge_storage_done(call, HENGE_OK);
    } else {
        intact.scan(table, call, first, last);
    }
}

static void discard(void *table, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    (void)first, (void)last;
    is_damaged[member_of(table)] = false;
    replicas_lose_all(member_of(table));
    henge_storage_done(call, HENGE_OK);
}

/* Writes one key, and damages it on the members from `first` on. */
static void damage_key(uint32_t first) {
    replicas.init_members = 3;
    for (uint32_t i = 0; i < 3; i++) {
        struct replica_member *member = replicas_add(i, 1);
        intact = member->storages[0];
        member->storages[0].scan = scan_damaged;
        member->storages[0].discard = discard;
        cr_assert_eq(replicas_open(member, 1), HENGE_OK);
    }
    REPLICAS_AWAIT(replicas_are_settled());
    write_for(1);
    for (uint32_t key = 1; key < 4; key++) {
        for (uint32_t i = 0; i < 3; i++) {
            replicas_lose(i, &key, sizeof(key));
        }
    }
    for (uint32_t i = first; i < 3; i++) {
        is_damaged[i] = true;
        henge_replica_repair(replicas.members[i].replica);
    }
}

Test(conditions, damage_is_reported_for_a_while_after_it_was_restored) {
    damage_key(2);
    REPLICAS_AWAIT(has(0, "storage_damaged", "m2, and have been restored"));
    cr_expect(replicas_count(2) == 1 && replicas_are_settled());
    replicas_run(240000);
    cr_expect(has(0, "storage_damaged", "m2") && !has(0, "keys_unrecoverable", ""));
    REPLICAS_AWAIT(!has(0, "storage_damaged", ""));
}

Test(conditions, damage_on_every_owner_is_critical) {
    damage_key(0);
    REPLICAS_AWAIT(has(0, "keys_unrecoverable", "m2") && has(0, "storage_damaged", "not been"));
}
