/* replication/tests/unit/simulation/test_operations.c - known good and bad histories of unique
 * values. */
#include "replication/tests/support/operations.h"
#include <criterion/criterion.h>
#include <string.h>

static uint32_t key;

static struct client_operation *begin(enum action action, uint32_t member) {
    struct client_operation *operation = operations_begin(key, action);
    operation->member = member;
    return operation;
}

/* Returns the value that the operation writes, if it is a put or an append. */
static uint32_t run(enum action action, enum henge_outcome outcome, uint32_t found) {
    struct client_operation *operation = begin(action, 0);
    const bool has_result = outcome == HENGE_DONE && action != ACTION_PUT;
    operations_end(operation, outcome, has_result ? found : SEEN_ANYTHING);
    return action == ACTION_PUT || action == ACTION_APPEND ? values_make(operation, found) : 0;
}

static uint32_t put(enum henge_outcome outcome) {
    return run(ACTION_PUT, outcome, 0);
}

static void get(uint32_t value) {
    run(ACTION_GET, HENGE_DONE, value);
}

static void expect_violation(const char *words) {
    const char *violation = operations_violation(key);
    cr_assert(violation != NULL && strstr(violation, words) != NULL, "%s",
              violation != NULL ? violation : "linearizable");
}

Test(operations, a_write_in_doubt_may_take_effect_late_but_only_once) {
    const uint32_t late = put(HENGE_IN_DOUBT);
    get(put(HENGE_DONE));
    get(late);
    cr_assert_null(operations_violation(key));
    put(HENGE_DONE);
    get(late);
    expect_violation("not linearizable");
}

Test(operations, a_deletion_in_doubt_explains_one_absence) {
    run(ACTION_DELETE, HENGE_IN_DOUBT, 0);
    put(HENGE_DONE);
    get(0);
    cr_assert_null(operations_violation(key));
    put(HENGE_DONE);
    get(0);
    expect_violation("not linearizable");
}

Test(operations, a_write_that_was_not_executed_has_no_effect) {
    get(put(HENGE_NOT_EXECUTED));
    expect_violation("was not executed");
}

Test(operations, an_update_is_applied_once) {
    struct client_operation *append = begin(ACTION_APPEND, 1);
    get(values_make(append, values_make(append, 0)));
    expect_violation("applied to both");
}

Test(operations, two_updates_cannot_replace_the_same_value) {
    const uint32_t value = put(HENGE_DONE);
    const uint32_t forked = run(ACTION_APPEND, HENGE_IN_DOUBT, value);
    run(ACTION_APPEND, HENGE_DONE, value);
    cr_assert_null(operations_violation(key));
    get(forked);
    expect_violation("not linearizable");
}

Test(operations, only_a_shards_own_overlapping_operations_keep_their_order) {
    for (key = 0; key < 2; key++) {
        struct client_operation *write = begin(ACTION_PUT, 0), *read = begin(ACTION_GET, key);
        operations_end(read, HENGE_DONE, 0);
        operations_end(write, HENGE_DONE, SEEN_ANYTHING);
        cr_assert_eq(operations_violation(key) != NULL, key == 0);
    }
}

Test(operations, finds_the_one_lost_write_among_thousands_of_keys) {
    enum { KEYS = 5000, LOST = 3210 };
    uint32_t wrong = 0;
    for (key = 0; key < KEYS; key++) {
        const uint32_t old = put(HENGE_DONE), latest = run(ACTION_APPEND, HENGE_DONE, old);
        get(key == LOST ? old : latest);
    }
    for (key = 0; key < KEYS; key++) {
        wrong += (operations_violation(key) != NULL) != (key == LOST);
    }
    cr_assert_eq(wrong, 0);
}
