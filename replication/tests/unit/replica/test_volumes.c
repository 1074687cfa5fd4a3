/* How the disks of a member's shards add up. */
#include "replication/lib/replica/space/volumes.h"
#include <criterion/criterion.h>

#define GIB (UINT64_C(1) << 30)
#define SUMMARIZE(...)                                                                             \
    volumes_combine((const struct volume[]){__VA_ARGS__},                                          \
                    sizeof((const struct volume[]){__VA_ARGS__}) / sizeof(struct volume))
#define COMBINE(...) uncorrected(SUMMARIZE(__VA_ARGS__))

static struct henge_space uncorrected(struct volume_summary summary) {
    return volumes_limit(&summary);
}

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

Test(volumes, the_limit_on_values_follows_the_corrected_space) {
    struct volume_summary preallocated = SUMMARIZE({100 * GIB, 0, 1}, {100 * GIB, 0, 1});
    preallocated.space.free_bytes += 80 * GIB;
    cr_expect_eq(volumes_limit(&preallocated).value_bytes_max, 5 * GIB + 1);
    preallocated.space.value_bytes_max = 1000;
    cr_expect_eq(volumes_limit(&preallocated).value_bytes_max, 1000);
}

Test(volumes, what_the_engine_reserves_is_not_taken_from_data_dir) {
    struct volume_summary summary = SUMMARIZE({20 * GIB, GIB, 0}, {900 * GIB, 800 * GIB, 2});
    cr_assert_eq(summary.space.free_bytes, 800 * GIB);
    summary.space.free_bytes -= 4 * GIB;
    cr_expect_eq(volumes_limit(&summary).free_bytes, GIB);
}

Test(volumes, a_corrected_capacity_of_zero_turns_all_limits_off) {
    struct volume_summary summary = SUMMARIZE({GIB, 0, 0}, {GIB, 0, 1}, {GIB, 0, 1});
    summary.space.capacity_bytes = 0;
    const struct henge_space space = volumes_limit(&summary);
    cr_expect(space.capacity_bytes == 0 && space.value_bytes_max == 0);
}
