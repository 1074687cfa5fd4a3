/* test_quiet_healing.c - when a node gossips less after a partition, and what makes up for that. */
#include "tests/unit/membership/majority/scripted_peers.h"

TestSuite(quiet_healing, .fini = stop);

enum { SUBJECT = 1, AWAY, OTHER };

/* Returns whether a higher version of an ALIVE member would now get only one wave. */
static bool is_quiet(void) {
    gossip_drop(&node->gossip, slot_of(SUBJECT));
    struct scripted_peer *peer = &peers[SUBJECT];
    const struct update update = {
        .name_hash = hash_of(SUBJECT),
        .liveness = {peer->generation, ++peer->version, .status = HENGE_ALIVE}};
    deliver_update(SUBJECT, &update);
    return gossip_entry_of(&node->gossip, slot_of(SUBJECT))->waves == 1;
}

static void die_and_return(uint32_t number) {
    declare_dead(number);
    skip(10 * SECOND);
    announce(number);
}

Test(quiet_healing, a_higher_version_gets_one_wave_only_just_after_a_return) {
    form(9);
    cr_assert_not(is_quiet());
    die_and_return(AWAY);
    cr_assert(is_quiet());
    skip(HEALING_PERIODS * SECOND);
    cr_assert_not(is_quiet());
}

Test(quiet_healing, the_return_of_very_many_members_keeps_the_flood) {
    form(9);
    for (uint32_t i = 0; i < QUIET_RETURNS_MAX; i++) {
        declare_dead(AWAY);
        announce(AWAY);
    }
    cr_assert(is_quiet());
    declare_dead(OTHER);
    cr_assert_not(is_quiet());
}

Test(quiet_healing, a_short_partition_keeps_the_flood_and_a_tolerated_one_does_not) {
    form(9);
    suspect(AWAY);
    skip(2500);
    announce(AWAY);
    cr_assert_not(is_quiet());
    suspect(AWAY);
    skip(20 * SECOND);
    announce(AWAY);
    cr_assert(is_quiet());
}

Test(quiet_healing, an_update_that_changes_a_status_or_a_record_is_still_flooded) {
    form(9);
    die_and_return(AWAY);
    suspect(SUBJECT);
    cr_assert_not(is_quiet());
    gossip_drop(&node->gossip, slot_of(OTHER));
    set_weight(OTHER, 2);
    cr_assert_eq(gossip_entry_of(&node->gossip, slot_of(OTHER))->waves + 0, 0);
}

static uint32_t challenges_after_refuting(void) {
    const struct member *own = member_own(self);
    run(0);
    own_record_set_version(node, member_generation(own), own->version + 1);
    clear_sent();
    quiet_healing_step(&node->quiet_healing, self);
    return sent[MESSAGE_GOSSIP_REPLY].count;
}

Test(quiet_healing, a_minority_that_refutes_challenges_its_suspects_after_a_long_partition) {
    form(9);
    for_each(1, 5, silence);
    for_each(1, 5, suspect);
    run(2500);
    cr_assert_not(membership_has_majority(node));
    cr_assert_eq(challenges_after_refuting(), 0U);
    run(SECOND);
    suspect(6);
    self->isolation.is_frozen = true;
    cr_assert_eq(challenges_after_refuting(), 6U, "also the recent one");
    run(2 * SECOND);
    cr_assert_eq(challenges_after_refuting(), 0U, "once per minimum timeout");
}

Test(quiet_healing, a_majority_that_refutes_challenges_no_suspect) {
    form(9);
    suspect(AWAY);
    run(10 * SECOND);
    cr_assert_eq(challenges_after_refuting(), 0U);
}
