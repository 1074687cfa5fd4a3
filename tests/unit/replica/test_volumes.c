/* How the disks of a member's shards add up. */
#include "services/replica/space/volumes.h"
#include <criterion/criterion.h>

#define GIB (UINT64_C(1) << 30)
#define COMBINE(...)                                                                               \
    volumes_combine((const struct volume[]){__VA_ARGS__},                                          \
                    sizeof((const struct volume[]){__VA_ARGS__}) / sizeof(struct volume))

Test(volumes, a_single_disk_is_reported_as_it_is) {
    const struct henge_space space = COMBINE({1001, 500, 3});
    cr_expect(space.capacity_bytes == 1001 && space.free_bytes == 500);
    cr_expect_eq(space.value_bytes_max, 0);
}

Test(volumes, equal_disks_add_up_but_a_value_must_fit_on_one) {
    const struct henge_space space = COMBINE({100 * GIB, 40 * GIB, 1}, {100 * GIB, 40 * GIB, 1});
    cr_expect(space.capacity_bytes == 200 * GIB && space.free_bytes == 80 * GIB);
    cr_expect(space.value_bytes_max > 0 && space.value_bytes_max < 10 * GIB);
}

Test(volumes, the_disk_that_fills_up_first_counts) {
    const struct henge_space space = COMBINE({50 * GIB, 10 * GIB, 1}, {90 * GIB, 15 * GIB, 3});
    cr_expect(space.capacity_bytes == 120 * GIB && space.free_bytes == 20 * GIB);
    cr_expect_eq(COMBINE({50 * GIB, 0, 1}, {90 * GIB, 90 * GIB, 3}).free_bytes, 0);
}

Test(volumes, a_data_dir_without_shards_counts_only_when_it_is_nearly_full) {
    cr_expect_eq(COMBINE({GIB, GIB / 2, 0}, {900 * GIB, 800 * GIB, 2}).free_bytes, 800 * GIB);
    cr_expect_eq(COMBINE({GIB, 1000, 0}, {900 * GIB, 800 * GIB, 2}).free_bytes, 1000);
    cr_expect_eq(COMBINE({GIB, GIB / 10, 0}, {900 * GIB, 7, 2}).free_bytes, 7);
}

Test(volumes, one_that_cannot_be_measured_hides_no_other) {
    cr_expect_eq(COMBINE({0, 0, 1}, {GIB, 10, 1}).free_bytes, 20);
    cr_expect_eq(COMBINE({0, 0, 1}).capacity_bytes, 0);
}
