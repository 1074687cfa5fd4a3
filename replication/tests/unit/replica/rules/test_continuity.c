/* What a restarted shard concludes about its storage. */
#include "replication/lib/replica/rules/continuity.h"
#include <criterion/criterion.h>

#define STAMP (UINT64_C(1) << 32)
#define SERIAL (7 * STAMP + 100)

static struct continuity continuity;

static enum continuity_action witness(uint64_t remembered) {
    return continuity_note_witness(&continuity, SERIAL, remembered);
}

static void restart(void) {
    continuity_init(&continuity, (struct continuity_start){.is_inherited = true});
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
    continuity_init(&continuity, (struct continuity_start){.is_inherited = false});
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
    continuity_note_saved_list(&continuity, true);
    cr_expect_eq(witness(SERIAL + 1), CONTINUITY_COMPARE);
    cr_expect_not(continuity_may_skip_comparison(&continuity));
    (void)witness(SERIAL);
    cr_expect_not(continuity_may_skip_comparison(&continuity));
}

Test(continuity, a_collection_matters_only_to_an_old_copy) {
    continuity_note_collection(&continuity);
    cr_expect_eq(witness(SERIAL), CONTINUITY_PROCEED);
    cr_expect_eq(witness(SERIAL + 1), CONTINUITY_FAIL);
}

Test(continuity, a_collection_may_be_reported_after_the_rollback) {
    cr_expect_eq(witness(SERIAL + 1), CONTINUITY_COMPARE);
    continuity_note_collection(&continuity);
    cr_expect_eq(witness(SERIAL), CONTINUITY_FAIL);
}

Test(continuity, only_a_comparison_verifies_a_storage_after_a_crash) {
    (void)witness(SERIAL);
    (void)continuity_note_up(&continuity);
    continuity_note_compared(&continuity, 0, UINT64_MAX);
    cr_expect_not(continuity_is_verified(&continuity));
    cr_expect(continuity_take_comparison(&continuity));
    cr_expect_not(continuity_take_comparison(&continuity));
    continuity_note_compared(&continuity, 0, UINT64_MAX);
    cr_expect(continuity_is_verified(&continuity));
}

Test(continuity, earlier_reads_end_before_the_storage_is_verified) {
    cr_assert(continuity_take_comparison(&continuity));
    continuity_note_compared(&continuity, 10, 10);
    cr_expect_not(continuity_is_verified(&continuity));
    continuity_note_compared(&continuity, 20, 11);
    cr_expect(continuity_is_verified(&continuity));
}

Test(continuity, a_new_storage_needs_no_comparison) {
    continuity_init(&continuity, (struct continuity_start){.is_new = true});
    cr_expect(continuity_is_verified(&continuity));
    cr_expect_not(continuity_take_comparison(&continuity));
}

Test(continuity, a_seal_holds_until_a_peer_shows_a_rollback) {
    continuity_note_saved_list(&continuity, false);
    cr_expect_not(continuity_is_verified(&continuity));
    continuity_note_saved_list(&continuity, true);
    cr_expect(continuity_is_verified(&continuity));
    cr_expect_eq(witness(SERIAL + 1), CONTINUITY_COMPARE);
    cr_expect(continuity_take_comparison(&continuity));
}
