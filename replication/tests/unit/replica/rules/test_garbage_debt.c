/* What writes owe for their garbage, and when that limits them. */
#include "replication/lib/replica/rules/garbage_debt.h"
#include <criterion/criterion.h>

static struct garbage_debt debt;

Test(garbage_debt, a_write_pays_for_the_steps_that_it_needs) {
    garbage_debt_note_write(&debt, true);
    cr_expect_eq(debt.steps, 1);
    garbage_debt_note_write(&debt, false);
    cr_expect_eq(debt.steps, 3);
    garbage_debt_forgive(&debt, 2);
    cr_expect_eq(debt.steps, 2);
    garbage_debt_pay(&debt, 7);
    cr_expect_eq(debt.steps, 0);
}

static uint64_t cost_of_100_deletions(uint64_t overdue_s) {
    debt.steps = 0;
    garbage_debt_note_backlog(&debt, overdue_s * NS_PER_S);
    for (int i = 0; i < 100; i++) {
        garbage_debt_note_write(&debt, true);
    }
    return debt.steps;
}

Test(garbage_debt, it_pays_up_to_twice_as_much_as_the_backlog_ages) {
    cr_expect_eq(cost_of_100_deletions(15), 125);
    cr_expect_eq(cost_of_100_deletions(3600), 200);
    cr_expect_eq(cost_of_100_deletions(0), 100);
}

static uint64_t limit_at(uint64_t steps) {
    debt.steps = steps;
    return garbage_debt_write_limit(&debt, 10, 256);
}

Test(garbage_debt, writes_are_limited_until_all_of_it_is_paid) {
    cr_expect_eq(limit_at(9), UINT64_MAX);
    cr_expect_eq(limit_at(10), 256);
    cr_expect_eq(limit_at(1), 256);
    cr_expect_eq(limit_at(0), UINT64_MAX);
    cr_expect_eq(limit_at(9), UINT64_MAX);
}

Test(garbage_debt, the_limit_falls_while_it_grows_but_never_stops_writes) {
    cr_expect_eq(limit_at(80), 128);
    cr_expect_eq(limit_at(250), 32);
    cr_expect_eq(limit_at(UINT64_MAX), 1);
}
