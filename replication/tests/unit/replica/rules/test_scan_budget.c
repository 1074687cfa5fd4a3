/* The rate of a member's scans. */
#include "base/min_max.h"
#include "replication/lib/replica/rules/scan_budget.h"
#include <criterion/criterion.h>

enum { RATE = 1000000 };

static struct scan_budget budget;
static uint64_t now_ns = NS_PER_S;

/* Returns the bytes that pages of this size read in ten seconds. */
static uint64_t read_pages(uint64_t page_bytes) {
    uint64_t bytes = 0;
    for (const uint64_t end_ns = now_ns + 10 * NS_PER_S; now_ns < end_ns;) {
        const uint64_t wait_ns = scan_budget_wait_ns(&budget, now_ns, RATE);
        if (wait_ns == 0) {
            scan_budget_charge(&budget, page_bytes);
            bytes += page_bytes;
        }
        now_ns += max_of(wait_ns, 1000);
    }
    return bytes;
}

Test(scan_budget, pages_of_any_size_get_the_rate) {
    for (uint64_t page_bytes = 100; page_bytes <= RATE; page_bytes *= 10) {
        now_ns += 60 * NS_PER_S; /* which must not be saved up */
        const uint64_t bytes = read_pages(page_bytes);
        cr_expect(bytes >= UINT64_C(10) * RATE && bytes <= UINT64_C(11) * RATE);
    }
}

Test(scan_budget, a_new_rate_applies_to_the_debt) {
    cr_expect_eq(scan_budget_wait_ns(&budget, now_ns, 1), 0);
    scan_budget_charge(&budget, RATE);
    cr_expect_gt(scan_budget_wait_ns(&budget, now_ns, 1), 3600 * NS_PER_S);
    cr_expect_lt(scan_budget_wait_ns(&budget, now_ns, RATE), 2 * NS_PER_S);
}
