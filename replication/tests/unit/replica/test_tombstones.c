/* When tombstones are collected: with wrong wall clocks, and during a change. */
#include "replication/lib/replica/state/state.h"
#include "replication/tests/unit/replica/members.h"
#include <criterion/criterion.h>

TestSuite(tombstones, .init = replicas_begin, .fini = replicas_end);

enum { KEYS = 12, AGE_S = 30 };
#define YEAR_MS (UINT64_C(365) * 86400000)

static uint32_t in_flight;

static void done(void *context, const struct henge_result *result) {
    (void)context;
    cr_assert_eq(result->outcome, HENGE_DONE);
    in_flight--;
}

static void write_and_delete(void) {
    for (uint32_t i = 0; i < 2 * KEYS; i++) {
        const uint32_t key = i % KEYS;
        submit_to(0, (struct henge_operation){.kind = i < KEYS ? HENGE_OP_PUT : HENGE_OP_DELETE,
                                              .key = &key,
                                              .key_bytes = sizeof(key),
                                              .done = done});
        in_flight++;
        REPLICAS_AWAIT(in_flight == 0);
    }
}

static uint64_t records(void) {
    return replicas_count(0) + replicas_count(1) + replicas_count(2);
}

static void form(void) {
    replicas.options.tombstone_age_s = AGE_S;
    replicas_form(3, (uint32_t[]){1, 1, 1});
}

static void restart_all(void) {
    for (uint32_t i = 0; i < 3; i++) {
        replicas_close(&replicas.members[i]);
        cr_assert_eq(replicas_open(&replicas.members[i], 1), HENGE_OK);
    }
    REPLICAS_AWAIT(replicas_are_settled());
}

static void expect_collection_at_their_age(void) {
    replicas_run(AGE_S * 1000 / 2);
    cr_expect_eq(records(), UINT64_C(3) * KEYS);
    REPLICAS_AWAIT(records() == 0);
}

Test(tombstones, are_collected_after_the_clock_was_briefly_ahead) {
    form();
    replicas.wall_ahead_ms = YEAR_MS;
    write_and_delete();
    replicas.wall_ahead_ms = 0;
    write_and_delete();
    expect_collection_at_their_age();
}

Test(tombstones, of_a_process_that_started_with_a_wrong_clock_are_collected) {
    form();
    replicas.wall_ahead_ms = YEAR_MS;
    restart_all();
    write_and_delete();
    replicas.wall_ahead_ms = 0;
    restart_all();
    expect_collection_at_their_age();
}

Test(tombstones, wait_only_in_the_ranges_that_are_moving) {
    replicas.options.tombstone_age_s = AGE_S;
    replicas_form(4, (uint32_t[]){1, 1, 1, 1});
    /* The replacement never starts, so the change never ends. */
    struct henge_roster_member old = {.size_bytes = sizeof(old)};
    uint64_t id;
    cr_assert_eq(henge_topology_member_at(topology_of(0), 3, &old), HENGE_OK);
    const struct henge_change change = {.size_bytes = sizeof(change),
                                        .kind = HENGE_CHANGE_REPLACE,
                                        .name = old.name,
                                        .new_name = "absent"};
    cr_assert_eq(henge_topology_change(topology_of(0), 0, &change, 1, 0, &id, NULL, 0), HENGE_OK);
    REPLICAS_AWAIT(status_of(0).change_epoch != 0);
    write_and_delete();
    const uint64_t moving = replicas_count(3);
    cr_assert(moving > 0 && moving < KEYS);
    REPLICAS_AWAIT(records() == 2 * moving);
    cr_expect(replicas_count(3) == moving && status_of(0).change_epoch != 0);
}

Test(tombstones, are_collected_although_the_primaries_keep_changing) {
    form();
    write_and_delete();
    for (uint32_t i = 0; i < 6; i++) {
        restart_all();
        replicas_run(AGE_S * 1000 / 2);
    }
    cr_expect_eq(records(), 0);
}
