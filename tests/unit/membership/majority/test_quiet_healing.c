/* test_quiet_healing.c - when a node gossips less after a partition, and what makes up for that. */
#include "membership/state/suspicion.h"
#include "tests/unit/membership/majority/scripted_peers.h"

TestSuite(quiet_healing, .fini = stop);

enum { SUBJECT = 1, AWAY, OTHER };

/* OTHER runs an older release. */
static void form_cluster(void) {
    form(9);
    peers[AWAY].features |= HENGE_FEATURE_OWNER_DIGEST;
    boot(AWAY);
}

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
    form_cluster();
    cr_assert_not(is_quiet());
    die_and_return(AWAY);
    cr_assert(is_quiet());
    skip(HEALING_PERIODS * SECOND);
    cr_assert_not(is_quiet());
}

Test(quiet_healing, a_short_partition_keeps_the_flood_and_a_tolerated_one_does_not) {
    form_cluster();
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
    form_cluster();
    die_and_return(AWAY);
    suspect(SUBJECT);
    cr_assert_not(is_quiet());
    gossip_drop(&node->gossip, slot_of(OTHER));
    set_weight(OTHER, 2);
    cr_assert_eq(gossip_entry_of(&node->gossip, slot_of(OTHER))->waves + 0, 0);
}

Test(quiet_healing, the_return_of_an_older_release_keeps_the_flood) {
    form_cluster();
    declare_dead(AWAY);
    die_and_return(OTHER);
    announce(AWAY);
    cr_assert_not(is_quiet());
    die_and_return(AWAY);
    cr_assert(is_quiet());
}

static bool is_challenged_after_refuting(uint32_t number) {
    suspicion_challenged(self, slot_of(number));
    own_record_set_version(node, member_generation(member_own(self)),
                           member_own(self)->version + 1);
    return self->suspicions.entries[suspicion_of(&self->suspicions, slot_of(number))].is_doubted;
}

Test(quiet_healing, a_node_that_refutes_challenges_its_suspects_after_a_long_partition) {
    form_cluster();
    suspect(AWAY);
    skip(2 * SECOND);
    cr_assert_not(is_challenged_after_refuting(AWAY));
    skip(2 * SECOND);
    suspect(OTHER);
    cr_assert(is_challenged_after_refuting(OTHER), "also the recent ones");
    skip(2 * SECOND);
    cr_assert_not(is_challenged_after_refuting(OTHER), "once per minimum timeout");
}
