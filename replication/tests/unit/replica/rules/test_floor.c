/* When the floor falls and rises, and what a restart could find. */
#include "replication/lib/replica/rules/floor.h"
#include "replication/tests/unit/replica/rules/versions.h"
#include <criterion/criterion.h>

static struct floor tested;

static struct henge_storage_state save(void) {
    struct henge_storage_state state = {0};
    floor_save_began(&tested, &state);
    floor_save_ended(&tested);
    floor_verify(&tested);
    return state;
}

static void synchronize(void) {
    floor_sync_began(&tested);
    floor_sync_ended(&tested);
    floor_verify(&tested);
}

static enum floor_admission admit(uint64_t step) {
    return floor_admit(&tested, floor_at(step));
}

static void merge(uint64_t step) {
    cr_assert_eq(admit(step), FLOOR_ADMITS);
    floor_write_began(&tested, floor_at(step));
    floor_write_ended(&tested);
}

static void start_at_step_10(void) {
    floor_load(&tested, floor_at(10), 1);
    synchronize();
}

TestSuite(floor, .init = start_at_step_10);

Test(floor, a_write_below_it_waits_for_a_save_and_a_sync) {
    cr_expect_eq(admit(10), FLOOR_ADMITS);
    cr_expect_eq(admit(9), FLOOR_NEEDS_SAVE);
    cr_expect_eq(save().unused[WORD_FLOOR], floor_at(8));
    cr_expect_eq(admit(9), FLOOR_NEEDS_SYNC);
    synchronize();
    cr_expect_eq(admit(9), FLOOR_ADMITS);
}

Test(floor, a_sync_does_not_cover_a_later_save) {
    (void)admit(9);
    floor_sync_began(&tested);
    (void)save();
    floor_sync_ended(&tested);
    cr_expect_eq(admit(9), FLOOR_NEEDS_SYNC);
}

Test(floor, a_higher_one_may_be_durable_as_soon_as_it_is_saved) {
    floor_sync_began(&tested);
    floor_close(&tested);
    (void)save();
    cr_expect_eq(admit(20), FLOOR_NEEDS_SAVE);
    floor_sync_ended(&tested);
    cr_expect_eq(admit(20), FLOOR_NEEDS_SAVE);
}

Test(floor, a_failure_may_undo_a_save) {
    (void)admit(9);
    (void)save();
    floor_roll_back(&tested);
    synchronize();
    cr_expect_eq(admit(9), FLOOR_NEEDS_SAVE);
}

Test(floor, what_a_start_finds_may_not_be_durable) {
    floor_load(&tested, floor_at(10), 1);
    cr_expect_eq(admit(20), FLOOR_NEEDS_SYNC);
    cr_expect(floor_may_lose(&tested, version_at(20)));
}

Test(floor, a_record_may_be_lost_until_its_sync_has_ended) {
    floor_write_began(&tested, floor_at(20));
    cr_expect(floor_may_lose(&tested, version_at(20)));
    floor_write_ended(&tested);
    cr_expect(floor_may_lose(&tested, version_at(20)));
    floor_sync_began(&tested);
    cr_expect(floor_may_lose(&tested, version_at(20)));
    cr_expect_not(floor_may_lose(&tested, version_at(19)));
    floor_sync_ended(&tested);
    cr_expect_not(floor_may_lose(&tested, version_at(20)));
    floor_roll_back(&tested);
    cr_expect(floor_may_lose(&tested, version_at(20)));
}

Test(floor, it_passes_a_write_one_checkpoint_later_unless_there_is_a_gap) {
    merge(20);
    cr_expect_not(floor_may_rise(&tested, false));
    floor_checkpoint_ended(&tested, version_at(20));
    cr_expect_not(floor_may_rise(&tested, true));
    cr_expect(floor_may_rise(&tested, false) && floor_raise(&tested, VERSION_INFINITE));
    cr_expect_eq(tested.value, floor_at(21));
    floor_checkpoint_ended(&tested, version_at(30));
    cr_expect_not(floor_may_rise(&tested, false), "an idle shard needs no more checkpoints");
}

Test(floor, it_passes_neither_a_listed_version_nor_a_recent_write) {
    floor_gap_closed(&tested);
    floor_checkpoint_ended(&tested, version_at(30));
    merge(20);
    cr_expect_not(floor_raise(&tested, version_at(5)));
    cr_expect(floor_raise(&tested, version_at(15)) && tested.value == floor_at(15));
    cr_expect(floor_raise(&tested, VERSION_INFINITE) && tested.value == floor_at(20));
}

Test(floor, the_serial_counts_checkpoints_with_changes) {
    cr_expect_not(floor_advance_serial(&tested));
    merge(20);
    cr_expect(floor_advance_serial(&tested));
    cr_expect_eq(save().unused[WORD_SERIAL], 2);
    cr_expect_eq(tested.durable.serial, 1);
    synchronize();
    cr_expect_eq(tested.durable.serial, 2);
    floor_restore_serial(&tested, UINT32_MAX);
    cr_expect_not(floor_advance_serial(&tested), "the counter must not overflow into the stamp");
}
