/* tests/integration/kv/test_shares.c - how clients take turns with their scripts. */
#include "servers/frontend/scripting/shares.h"

#include <criterion/criterion.h>

/* Returns how many scripts of 1 ms are admitted. Each one's key is `step` after the last. */
static unsigned run(uint8_t tag, uint64_t key_hash, uint64_t step) {
    unsigned count = 0;
    for (; count < 1000 && shares_admit(tag, key_hash); count++, key_hash += step) {
        shares_charge(tag, key_hash, 1000000);
    }
    return count;
}

Test(shares, only_a_batch_on_one_key_outlasts_the_quantum) {
    cr_expect_eq(run(1, SHARES_NO_KEY, 0), 5u);
    cr_expect_eq(run(2, 100, 1), 5u);
    cr_expect_eq(run(3, 200, 0), 25u);
    cr_expect_eq(run(3, 300, 0), 0u);
}

Test(shares, batches_do_not_starve_a_client) {
    cr_expect_eq(run(1, 100, 1) + run(2, 200, 0) + run(3, 300, 0) + run(4, 400, 0), 50u);
    shares_begin_iteration();
    cr_expect_eq(run(3, 300, 0) + run(2, 200, 0), 0u);
    cr_expect_eq(run(4, 400, 0), 25u);
}
