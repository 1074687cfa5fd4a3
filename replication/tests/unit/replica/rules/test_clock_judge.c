/* Which time a shard uses, given the clocks of its witnesses. ../CMakeLists.txt names the mutants
 * that these cases catch. */
#include "replication/lib/replica/rules/clock_judge.h"
#include <criterion/criterion.h>
#include <stdlib.h>

enum { HOUR_MS = 3600000, TRIP_MS = 10 };
#define EPOCH_MS INT64_C(1700000000000)
/* In place of a witness's offset. */
#define SILENT INT64_MIN
#define ABSTAINS INT64_MAX

static const uint32_t ids[CLOCK_WITNESSES] = {7, 3, 9, 4};
static struct clock_judge judge;
static int64_t elapsed_ms, own_offset_ms;

static uint64_t true_ms(void) {
    return (uint64_t)(EPOCH_MS + elapsed_ms);
}

static struct local_time local(void) {
    return (struct local_time){true_ms() + (uint64_t)own_offset_ms,
                               (uint64_t)elapsed_ms * NS_PER_MS};
}

static void answer(uint32_t index, int64_t offset_ms) {
    if (offset_ms != SILENT) {
        clock_judge_note_answer(
            &judge, ids[index],
            (struct clock_answer){.wall_ms =
                                      offset_ms == ABSTAINS ? 0 : true_ms() + (uint64_t)offset_ms},
            local().monotonic_ns);
    }
}

/* The witnesses read their clocks at the end of the round trip. */
static bool run_round(const int64_t *offsets_ms, size_t count, int64_t trip_ms) {
    clock_judge_begin_round(&judge, ids, (uint32_t)count, local());
    elapsed_ms += trip_ms;
    for (uint32_t i = 0; i < count; i++) {
        answer(i, offsets_ms[i]);
    }
    return clock_judge_end_round(&judge);
}

#define ROUND(...)                                                                                 \
    run_round((int64_t[]){__VA_ARGS__}, sizeof((int64_t[]){__VA_ARGS__}) / sizeof(int64_t), TRIP_MS)

static struct judged_time now(void) {
    return clock_judge_time(&judge, local());
}

/* Returns whether the time has this certainty, and this offset to within a round trip. */
static bool is(enum time_certainty certainty, int64_t offset_ms) {
    const int64_t error_ms = (int64_t)(now().earliest_ms - true_ms()) - offset_ms;
    return now().certainty == certainty && error_ms >= 0 && error_ms <= TRIP_MS;
}

Test(clock_judge, a_clock_is_unknown_until_a_witness_answers) {
    own_offset_ms = HOUR_MS;
    cr_assert(is(TIME_UNKNOWN, HOUR_MS));
    cr_assert_not(ROUND(SILENT, SILENT));
    cr_assert(is(TIME_UNKNOWN, HOUR_MS));
}

Test(clock_judge, one_answer_confirms_a_clock_but_does_not_refute_it) {
    clock_judge_begin_round(&judge, ids, 2, local());
    answer(0, HOUR_MS);
    cr_assert(is(TIME_UNKNOWN, 0));
    own_offset_ms = HOUR_MS + CLOCK_TOLERANCE_MS;
    cr_assert(is(TIME_AGREED, own_offset_ms));
    cr_assert_eq(now().offset_ms, CLOCK_TOLERANCE_MS);
}

Test(clock_judge, two_witnesses_outvote_a_clock_in_either_direction) {
    for (own_offset_ms = -HOUR_MS; own_offset_ms <= HOUR_MS;
         own_offset_ms += 2 * (int64_t)HOUR_MS) {
        cr_assert(ROUND(0, 0));
        elapsed_ms += HOUR_MS;
        cr_assert(is(TIME_AGREED, 0));
        cr_assert_leq(llabs(now().offset_ms - own_offset_ms), TRIP_MS);
    }
}

Test(clock_judge, one_wrong_witness_does_not_move_a_right_clock) {
    for (size_t count = 2; count <= CLOCK_WITNESSES; count++) {
        for (size_t wrong = 0; wrong < 2 * count; wrong++) {
            int64_t offsets_ms[CLOCK_WITNESSES] = {0};
            offsets_ms[wrong / 2] = wrong % 2 == 0 ? HOUR_MS : -HOUR_MS;
            cr_assert(run_round(offsets_ms, count, TRIP_MS));
            cr_assert(now().certainty == TIME_AGREED && now().earliest_ms == true_ms());
            cr_assert_eq(now().offset_ms, 0);
        }
    }
}

Test(clock_judge, three_witnesses_outvote_two_wrong_clocks) {
    own_offset_ms = HOUR_MS;
    cr_assert(ROUND(0, HOUR_MS, 0, 0));
    cr_assert(is(TIME_AGREED, 0));
}

Test(clock_judge, two_clocks_that_differ_dispute_the_time) {
    cr_assert(ROUND(HOUR_MS, SILENT));
    cr_assert(is(TIME_DISPUTED, 0));
    cr_assert(ROUND(-HOUR_MS, SILENT));
    cr_assert(is(TIME_DISPUTED, -HOUR_MS) && now().latest_ms == true_ms());
    cr_assert(ROUND(-HOUR_MS, 0));
    cr_assert(is(TIME_AGREED, 0));
}

Test(clock_judge, a_witness_that_is_down_still_counts) {
    cr_assert(ROUND(0, 0));
    elapsed_ms += HOUR_MS;
    own_offset_ms = HOUR_MS;
    cr_assert(ROUND(0, SILENT));
    cr_assert(is(TIME_AGREED, 0));
}

Test(clock_judge, a_step_is_judged_by_a_round_that_began_after_it) {
    cr_assert(ROUND(0, 0));
    clock_judge_begin_round(&judge, ids, 2, local());
    own_offset_ms = HOUR_MS;
    answer(0, 0);
    cr_assert(clock_judge_end_round(&judge));
    cr_assert_eq(now().certainty, TIME_UNKNOWN);
    cr_assert(ROUND(HOUR_MS, SILENT));
    cr_assert(is(TIME_AGREED, HOUR_MS));
}

/* As if this machine had been frozen for an hour, along with all of its clocks. */
Test(clock_judge, a_remembered_answer_does_not_confirm_a_clock_against_a_recent_one) {
    cr_assert(ROUND(0, 0));
    cr_assert(ROUND(HOUR_MS, SILENT));
    cr_assert(is(TIME_DISPUTED, 0));
    cr_assert_geq(now().latest_ms, true_ms() + HOUR_MS);
    cr_assert(ROUND(HOUR_MS, 0));
    cr_assert(is(TIME_AGREED, 0));
}

/* As after a suspension, during which the monotonic clock has stopped. */
Test(clock_judge, a_step_is_not_judged_by_remembered_answers_alone) {
    cr_assert(ROUND(0, 0));
    own_offset_ms = HOUR_MS;
    cr_assert_not(ROUND(SILENT, SILENT));
    cr_assert_eq(now().certainty, TIME_UNKNOWN);
}

Test(clock_judge, a_corrected_clock_is_used_immediately) {
    own_offset_ms = HOUR_MS;
    cr_assert(ROUND(0, 0));
    own_offset_ms = 0;
    cr_assert(is(TIME_AGREED, 0) && now().offset_ms == 0);
}

Test(clock_judge, a_slow_answer_refutes_no_right_clock_and_a_late_one_confirms_no_wrong_one) {
    const int64_t offsets_ms[] = {0, 0};
    own_offset_ms = CLOCK_ERROR_MS + 1;
    cr_assert_not(run_round(offsets_ms, 2, CLOCK_TRIP_MS_MAX + 1));
    cr_assert(run_round(offsets_ms, 2, CLOCK_TRIP_MS_MAX));
    cr_assert(is(TIME_AGREED, CLOCK_TRIP_MS_MAX));
    own_offset_ms = 0;
    cr_assert(is(TIME_AGREED, 0) && now().offset_ms == 0);
}

Test(clock_judge, a_sole_owner_uses_its_clock_until_it_has_a_witness) {
    own_offset_ms = HOUR_MS;
    cr_assert(run_round(NULL, 0, 0));
    cr_assert(is(TIME_AGREED, HOUR_MS));
    clock_judge_begin_round(&judge, ids, 1, local());
    cr_assert_eq(now().certainty, TIME_UNKNOWN);
}

Test(clock_judge, witnesses_of_earlier_releases_abstain) {
    own_offset_ms = HOUR_MS;
    cr_assert(ROUND(ABSTAINS, SILENT));
    cr_assert(is(TIME_AGREED, HOUR_MS));
    cr_assert(ROUND(ABSTAINS, 0));
    cr_assert(is(TIME_DISPUTED, 0));
}

Test(clock_judge, absurd_answers_are_harmless) {
    cr_assert(ROUND(0, 0));
    clock_judge_note_answer(&judge, ids[0], (struct clock_answer){UINT64_MAX, UINT64_MAX},
                            local().monotonic_ns);
    clock_judge_note_answer(&judge, ids[2], (struct clock_answer){1, 1}, local().monotonic_ns);
    cr_assert(is(TIME_AGREED, 0));
}

Test(clock_judge, a_ruling_lasts_until_the_outvoted_clock_agrees_again) {
    cr_assert(ROUND(HOUR_MS, 0) && ROUND(SILENT, 0));
    cr_assert(ROUND(HOUR_MS, SILENT) && is(TIME_AGREED, 0));
    cr_assert(ROUND(-HOUR_MS, SILENT) && is(TIME_AGREED, 0));
    cr_assert(ROUND(HOUR_MS) && is(TIME_AGREED, 0)); /* the third member has left */
    cr_assert(ROUND(0));
    cr_assert(ROUND(HOUR_MS) && is(TIME_DISPUTED, 0));
}

Test(clock_judge, a_ruling_that_matches_neither_clock_decides_nothing) {
    cr_assert(ROUND(HOUR_MS, 0));
    own_offset_ms = HOUR_MS / 2;
    cr_assert(ROUND(HOUR_MS, SILENT) && is(TIME_DISPUTED, HOUR_MS / 2));
}

Test(clock_judge, a_small_difference_leaves_no_ruling) {
    cr_assert(ROUND(CLOCK_ERROR_MS, 0));
    cr_assert(ROUND(HOUR_MS, SILENT) && is(TIME_DISPUTED, 0));
}

Test(clock_judge, three_different_clocks_leave_no_ruling) {
    cr_assert(ROUND(HOUR_MS, -HOUR_MS));
    cr_assert(ROUND(HOUR_MS, SILENT) && is(TIME_DISPUTED, 0));
}

/* This machine is frozen twice, and its clock is corrected in between. */
Test(clock_judge, a_remembered_dissent_leaves_no_ruling) {
    cr_assert(ROUND(-HOUR_MS, SILENT) && ROUND(SILENT, 0));
    cr_assert(ROUND(SILENT, HOUR_MS) && is(TIME_DISPUTED, 0));
}
