/* What a restarted shard concludes about its storage. */
#include "services/replica/rules/continuity.h"
#include <criterion/criterion.h>

#define STAMP (UINT64_C(1) << 32)
#define SERIAL (7 * STAMP + 100)

static struct continuity continuity;

static enum continuity_action witness(uint64_t remembered) {
    return continuity_note_witness(&continuity, SERIAL, remembered);
}

static void restart(void) {
    continuity_init(&continuity, true, false);
}

TestSuite(continuity, .init = restart);

Test(continuity, nothing_is_allowed_until_a_peer_remembers_the_serial) {
    cr_expect_not(continuity_may_skip_comparison(&continuity));
    cr_expect_not(continuity_may_advertise(&continuity));
    cr_expect_not(continuity_may_advance_serial(&continuity));
    cr_expect_eq(witness(SERIAL), CONTINUITY_PROCEED);
    cr_expect(continuity_may_skip_comparison(&continuity));
    cr_expect(continuity_may_advertise(&continuity));
    cr_expect(continuity_may_advance_serial(&continuity));
}

Test(continuity, a_serial_with_another_stamp_shows_nothing) {
    cr_expect_eq(witness(SERIAL + STAMP + 1), CONTINUITY_PROCEED);
    cr_expect_eq(witness(0), CONTINUITY_PROCEED);
    cr_expect_eq(continuity.state, CONTINUITY_UNPROVEN);
}

Test(continuity, a_new_stamp_cannot_be_proven_by_a_witness) {
    continuity_init(&continuity, false, false);
    cr_expect(continuity_may_advance_serial(&continuity));
    (void)witness(SERIAL);
    cr_expect_eq(continuity.state, CONTINUITY_UNPROVEN);
}

Test(continuity, a_rollback_lasts_until_the_member_is_up) {
    cr_expect_eq(witness(SERIAL + 2), CONTINUITY_COMPARE);
    cr_expect_eq(witness(SERIAL + 1), CONTINUITY_PROCEED);
    cr_expect_not(continuity_may_advertise(&continuity));
    cr_expect_not(continuity_may_advance_serial(&continuity));
    cr_expect(continuity_awaits_up(&continuity));
    cr_expect_eq(continuity_note_up(&continuity), SERIAL + 2);
    cr_expect_not(continuity_awaits_up(&continuity));
    cr_expect(continuity_may_advance_serial(&continuity));
}

Test(continuity, no_proof_outweighs_a_rollback) {
    continuity_note_saved_list(&continuity);
    cr_expect_eq(witness(SERIAL + 1), CONTINUITY_COMPARE);
    cr_expect_not(continuity_may_skip_comparison(&continuity));
    (void)witness(SERIAL);
    cr_expect_not(continuity_may_skip_comparison(&continuity));
}

Test(continuity, a_copy_that_predates_the_tombstones_fails) {
    continuity_init(&continuity, true, true);
    cr_expect_eq(witness(SERIAL), CONTINUITY_PROCEED);
    cr_expect_eq(witness(SERIAL + 1), CONTINUITY_FAIL);
}

Test(continuity, a_skipped_comparison_is_made_up_for_once_after_a_crash) {
    (void)witness(SERIAL);
    cr_expect_not(continuity_take_comparison(&continuity));
    continuity_note_skipped_comparison(&continuity);
    cr_expect(continuity_take_comparison(&continuity));
    continuity_note_skipped_comparison(&continuity);
    cr_expect_not(continuity_take_comparison(&continuity));
}

Test(continuity, a_graceful_stop_needs_no_comparison) {
    continuity_note_saved_list(&continuity);
    continuity_note_skipped_comparison(&continuity);
    cr_expect_not(continuity_take_comparison(&continuity));
}
