/* How a budget is shared: replication/lib/replica/rules/budgets.h. */
#include "replication/lib/replica/rules/budgets.h"
#include <criterion/criterion.h>

enum { MIB = 1 << 20, SMALL_BYTES = 1000, ATTEMPTS_MAX = 1 << 20 };

static struct budgets budgets;

static void begin(void) {
    budgets_init(&budgets, UINT64_C(256) * MIB, UINT64_C(16) * MIB);
}

TestSuite(budgets, .init = begin);

/* Returns the number of bytes that the user has got. */
static uint64_t take_all(enum budget_kind kind, uint32_t id, size_t bytes) {
    const struct charge charge = charge_of(kind, id, bytes);
    for (uint32_t i = 0; i < ATTEMPTS_MAX && budget_admits(&budgets, charge); i++) {
        (void)budget_take(&budgets, charge);
    }
    return budget_held(&budgets, charge);
}

Test(budgets, stuck_users_leave_something_for_the_next_one) {
    const struct budget *budget = &budgets.of[BUDGET_SERVED];
    cr_expect_gt(take_all(BUDGET_SERVED, 0, SMALL_BYTES), budget->shared - SMALL_BYTES);
    for (uint32_t id = 1; id < 10; id++) {
        cr_expect_gt(take_all(BUDGET_SERVED, id, SMALL_BYTES), 0, "user %u", id);
    }
    cr_expect_leq(budget->used, budget->max);
}

Test(budgets, small_work_does_not_starve_large_work) {
    const struct charge large = charge_of(BUDGET_ATTEMPTS, 0, (size_t)48 * MIB);
    (void)budget_take(&budgets, charge_of(BUDGET_ATTEMPTS, 0, SMALL_BYTES));
    cr_assert(budget_admits(&budgets, large));
    (void)budget_take(&budgets, large);
    cr_expect_not(budget_admits(&budgets, large));
}

Test(budgets, an_overdraft_leaves_small_work_its_reserve) {
    const struct budget *budget = &budgets.of[BUDGET_ATTEMPTS];
    const uint64_t reserve = budget->max - budget->shared;
    cr_assert_gt(take_all(BUDGET_ATTEMPTS, 0, (size_t)48 * MIB), budget->max);
    const uint64_t held = take_all(BUDGET_ATTEMPTS, 1, SMALL_BYTES);
    cr_expect(held >= reserve / 2 - SMALL_BYTES && held <= reserve);
}
