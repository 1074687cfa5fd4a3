/* The hint that spares a merge its lookup. The storages abort the test if it is ever false. */
#include "replication/lib/replica/records/newest.h"
#include "replication/tests/unit/replica/members.h"
#include <criterion/criterion.h>

TestSuite(newest, .init = replicas_begin, .fini = replicas_end);

enum { KEYS = 200, RUN_EPOCH = 5 };

static bool mark(struct newest *newest, uint64_t run_epoch, uint64_t hash, uint64_t epoch,
                 uint64_t sequence) {
    struct henge_record record = {
        .hash = hash, .version = {VERSION_MANAGED | epoch, sequence}, .is_newest = true};
    newest_mark(newest, run_epoch, &record, 1);
    return record.is_newest;
}

Test(newest, needs_a_version_above_those_of_this_run_and_of_earlier_ones) {
    static struct newest newest;
    cr_expect_not(mark(&newest, RUN_EPOCH, 0, RUN_EPOCH - 1, 9), "an earlier run may have more");
    cr_expect_not(mark(&newest, 0, 0, RUN_EPOCH, 2), "the run has not been recorded");
    cr_expect_not(mark(&newest, RUN_EPOCH, 0, RUN_EPOCH, 1), "a record without the hint counts");
    cr_expect(mark(&newest, RUN_EPOCH, 0, RUN_EPOCH, 3));
    cr_expect_not(mark(&newest, RUN_EPOCH, 0, RUN_EPOCH, 3), "it is repeated");
    cr_expect(mark(&newest, RUN_EPOCH, UINT64_MAX, RUN_EPOCH, 1), "another primary's clock");
}

static uint32_t in_flight;

static void done(void *context, const struct henge_result *result) {
    (void)context;
    cr_assert_eq(result->outcome, HENGE_DONE);
    in_flight--;
}

/* Returns how many of the copies had the hint. */
static uint32_t write_keys(void) {
    uint32_t hints = 0;
    in_flight = KEYS;
    for (uint32_t key = 0; key < KEYS; key++) {
        submit_to(0,
                  (struct henge_operation){
                      .kind = HENGE_OP_PUT, .key = &key, .key_bytes = sizeof(key), .done = done});
    }
    REPLICAS_AWAIT(in_flight == 0);
    replicas_run(100);
    for (uint32_t i = 0; i < 3 * KEYS; i++) {
        const uint32_t key = i / 3;
        hints += replicas_find(i % 3, &key, sizeof(key))->is_newest;
    }
    return hints;
}

Test(newest, is_set_for_nearly_all_writes_before_and_after_a_restart) {
    replicas_form(3, (uint32_t[]){1, 2, 1});
    cr_expect_geq(write_keys(), 3 * KEYS * 9 / 10);
    replicas_close(&replicas.members[1]);
    cr_assert_eq(replicas_open(&replicas.members[1], 2), HENGE_OK);
    REPLICAS_AWAIT(replicas_are_settled());
    cr_expect_geq(write_keys(), 3 * KEYS * 9 / 10);
}
