/* What writes owe for their garbage, and when that limits them. */
#include "services/replica/rules/garbage_debt.h"
#include <criterion/criterion.h>

static struct garbage_debt debt;

Test(garbage_debt, a_write_pays_for_twice_the_steps_that_it_needs) {
    garbage_debt_note_write(&debt, true);
    cr_expect_eq(debt.steps, 2);
    garbage_debt_note_write(&debt, false);
    cr_expect_eq(debt.steps, 6);
    garbage_debt_forgive(&debt, 5);
    cr_expect_eq(debt.steps, 5);
    garbage_debt_pay(&debt, 7);
    cr_expect_eq(debt.steps, 0);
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
