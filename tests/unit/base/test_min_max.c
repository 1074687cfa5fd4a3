/* tests/unit/base/test_min_max.c - base/min_max.h. */
#include "base/min_max.h"
#include <criterion/criterion.h>
#include <stdint.h>

Test(min_max, compare_in_the_wider_type) {
    const uint64_t large = UINT64_C(1) << 32;
    const uint32_t small = 7;
    cr_assert_eq(min_of(small, large), small);
    cr_assert_eq(max_of(small, large), large);
    cr_assert_eq(min_of(1, -1), -1);
    cr_assert_eq(min_of(1, 0.5), 0.5);
}

Test(min_max, evaluate_each_argument_once) {
    int one = 1, other = 5;
    const int larger = max_of(one++, other++);
    cr_assert(larger == 5 && one == 2 && other == 6);
}
