/* How many repairs a primary begins while its writes miss owners. */
#include "replication/lib/replica/rules/retry_budget.h"
#include <criterion/criterion.h>

#define NOW_NS (100 * NS_PER_S)
enum { MANY = 1000 };

static struct retry_budget budget;

static uint32_t retries_after(uint32_t commits, uint64_t now_ns) {
    uint32_t retries = 0;
    for (uint32_t i = 0; i < commits; i++) {
        retry_budget_note_commit(&budget);
    }
    while (retries < MANY && retry_budget_take(&budget, now_ns, 0)) {
        retries++;
    }
    return retries;
}

Test(retry_budget, repairs_get_a_share_of_the_commits_until_the_misses_stop) {
    retry_budget_note_miss(&budget, NOW_NS);
    retry_budget_note_miss(&budget, 0); /* an older write may time out later */
    cr_expect_eq(retries_after(3 * COMMITS_PER_RETRY - 1, NOW_NS), 2);
    cr_expect_eq(retries_after(MANY * COMMITS_PER_RETRY, NOW_NS), SAVED_RETRIES_MAX);
    cr_expect_eq(retries_after(0, NOW_NS + RETRY_QUIET_NS), MANY);
}

Test(retry_budget, overdue_attempts_show_an_overload_too) {
    cr_expect(retry_budget_take(&budget, NOW_NS, 0));
    cr_expect_not(retry_budget_take(&budget, NOW_NS, NOW_NS));
}

Test(retry_budget, inherited_repairs_take_turns_while_attempts_are_overdue) {
    const uint64_t overdue_ns = 100 * NS_PER_S;
    cr_expect(retry_is_free(overdue_ns + NS_PER_S, overdue_ns, 0));
    cr_expect_not(retry_is_free(overdue_ns + NS_PER_S, overdue_ns, 1));
    cr_expect(retry_is_free(overdue_ns + RETRY_QUIET_NS, overdue_ns, 200));
}
