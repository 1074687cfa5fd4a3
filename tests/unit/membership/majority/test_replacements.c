/* test_replacements.c - when a new owner takes a dead one off the list. */
#include "tests/unit/membership/majority/scripted_peers.h"

TestSuite(replacements, .fini = stop);

static void boot_router(uint32_t number) {
    peers[number].weight = 0;
    boot(number);
}

static void gain_weight(uint32_t number) {
    set_weight(number, 1);
}

static void lose_weight(uint32_t number) {
    set_weight(number, 0);
}

static void restore_dead(uint32_t number) {
    restore(number, MISSING_DEAD);
}

static void wait_s(uint32_t seconds) {
    run(seconds * SECOND);
}

/* Each history starts with the voters 0 to 8. */
static const struct {
    const char *name;
    struct {
        void (*action)(uint32_t argument);
        uint32_t argument;
    } steps[7];
    uint32_t missing;
} histories[] = {
    {"no substitute", {{declare_dead, 1}}, 1},
    {"a substitute after the death", {{declare_dead, 1}, {boot, 9}}, 0},
    {"a substitute that dies too", {{declare_dead, 1}, {boot, 9}, {declare_dead, 9}}, 2},
    {"and restarts", {{declare_dead, 1}, {boot, 9}, {declare_dead, 9}, {boot, 9}}, 0},
    {"one substitute for two", {{declare_dead, 1}, {declare_dead, 2}, {boot, 9}}, 1},
    {"a substitute before the death", {{boot, 9}, {wait_s, 60}, {declare_dead, 1}}, 0},
    {"one early substitute for two", {{boot, 9}, {declare_dead, 1}, {declare_dead, 2}}, 1},
    {"a dead early substitute", {{boot, 9}, {declare_dead, 9}, {declare_dead, 1}}, 2},
    {"it dies before the confirmation", {{boot, 9}, {declare_dead, 1}, {declare_dead, 9}}, 2},
    {"it dies afterwards", {{boot, 9}, {declare_dead, 1}, {wait_s, 9}, {declare_dead, 9}}, 1},
    {"and takes no other substitute with it",
     {{boot, 9}, {declare_dead, 1}, {wait_s, 9}, {declare_dead, 2}, {boot, 10}, {declare_dead, 9}},
     1},
    {"its death leaves a later substitute",
     {{boot, 9}, {restore_dead, 20}, {boot, 10}, {declare_dead, 9}},
     1},
    {"or after the owner has returned",
     {{boot, 9}, {declare_dead, 1}, {announce, 1}, {announce, 2}, {declare_dead, 9}, {leave, 2}},
     1},
    {"growth long before", {{boot, 9}, {wait_s, 3601}, {declare_dead, 1}}, 1},
    {"members that started together", {{boot, 9}, {boot, 10}, {declare_dead, 9}}, 1},
    {"it succeeded one that left", {{boot, 9}, {leave, 2}, {declare_dead, 1}}, 1},
    {"it succeeded one that withdrew", {{boot, 9}, {lose_weight, 2}, {declare_dead, 1}}, 1},
    {"a suspicion uses up nothing",
     {{boot, 9}, {suspect, 2}, {wait_s, 9}, {announce, 2}, {declare_dead, 1}},
     0},
    {"nor does a router's death",
     {{boot, 9}, {lose_weight, 10}, {declare_dead, 10}, {wait_s, 9}, {declare_dead, 1}},
     0},
    {"nor a dead owner's eviction",
     {{boot, 9}, {boot, 10}, {declare_dead, 9}, {evict, 9}, {declare_dead, 1}},
     0},
    {"a router", {{declare_dead, 1}, {boot_router, 9}, {leave, 2}}, 1},
    {"a router that gains weight", {{declare_dead, 1}, {boot_router, 9}, {gain_weight, 9}}, 0},
    {"a voter that regains weight", {{declare_dead, 1}, {lose_weight, 2}, {gain_weight, 2}}, 1},
    {"a slow restart", {{declare_dead, 1}, {leave, 2}, {wait_s, 9}, {boot, 2}}, 1},
    {"a newcomer's update", {{declare_dead, 1}, {declare_dead, 2}, {boot, 9}, {announce, 9}}, 1},
    {"the dead one returns", {{declare_dead, 1}, {boot, 9}, {announce, 1}, {declare_dead, 2}}, 1},
};

Test(replacements, each_substitute_replaces_one_dead_owner) {
    for (size_t i = 0; i < ROWS(histories); i++) {
        form(9);
        for (size_t step = 0; histories[i].steps[step].action != NULL; step++) {
            histories[i].steps[step].action(histories[i].steps[step].argument);
        }
        run(10 * SECOND);
        cr_assert_eq(self->owners->groups[GROUP_OWNERS].missing, histories[i].missing, "%s",
                     histories[i].name);
    }
}

Test(replacements, an_early_substitute_must_survive_the_confirmation_of_the_death) {
    form(40);
    boot(40);
    run(4 * SECOND);
    declare_dead(1);
    run(3 * SECOND);
    cr_assert(is_voter(40));
    declare_dead(40);
    run(10 * SECOND);
    assert_group(GROUP_OWNERS, 39, 0, 2);
}

Test(replacements, with_the_storage_policy_the_ownership_ends_with_the_removal) {
    for (int is_forgotten = 0; is_forgotten <= 1; is_forgotten++) {
        form(5);
        self->settings.keeps_dead_owners = true;
        self->settings.removal_delay_ns = HOUR * NS_PER_MS;
        declare_dead(1);
        boot(5);
        run(30 * SECOND);
        assert_group(GROUP_OWNERS, 5, 0, 1);
        const struct update removal = {
            .name_hash = hash_of(1),
            .liveness = {START_MS, peers[1].version, .status = HENGE_DEAD, .is_removed = true}};
        (void)membership_merge(node, &removal, MERGE_GOSSIP);
        if (is_forgotten) {
            forget(1);
        }
        run(2 * SECOND);
        assert_group(GROUP_OWNERS, 5, 0, 0);
    }
}

Test(replacements, the_vote_ends_first_and_the_ownership_after_the_removal_delay) {
    form(5);
    self->settings.removal_delay_ns = 30 * NS_PER_S;
    declare_dead(1);
    boot(5);
    run(29 * SECOND);
    assert_group(GROUP_VOTERS, 5, 0, 0);
    assert_group(GROUP_OWNERS, 5, 0, 1);
    restore(6, MISSING_DEAD);
    run(2 * SECOND);
    cr_assert_not(entry_of(1)->owns_keys);
    cr_assert(entry_of(6)->owns_keys);
    announce(1);
    cr_assert_not(is_voter(1));
    run(SECOND);
    cr_assert(is_voter(1));
}

/* Each change of the list resets the backoff of the departure queries. */
Test(replacements, an_ownership_ends_only_once) {
    form(5);
    self->settings.removal_delay_ns = 30 * NS_PER_S;
    for (uint32_t i = 1; i <= 2; i++) {
        declare_dead(i);
        boot(4 + i);
        run(20 * SECOND);
    }
    const uint32_t changes = self->owners->changes;
    run(5 * SECOND);
    cr_assert_eq(self->owners->changes, changes);
}

Test(replacements, the_choice_does_not_depend_on_the_order_of_the_deaths) {
    for (uint32_t first = 1; first <= 2; first++) {
        form(5);
        self->settings.removal_delay_ns = 30 * NS_PER_S;
        declare_dead(first);
        declare_dead(3 - first);
        boot(5);
        run(SECOND);
        cr_assert_eq(entry_of(1)->is_replaced, hash_of(1) < hash_of(2));
        boot(6);
        run(SECOND);
        assert_group(GROUP_VOTERS, 5, 0, 0);
    }
}

Test(replacements, a_death_after_the_proof_of_a_majority_is_not_covered_by_it) {
    form(20);
    declare_dead(1);
    boot(20);
    run(3 * SECOND);
    declare_dead(2);
    announce(1);
    run(3 * SECOND);
    cr_assert_not(entry_of(2)->is_replaced);
    run(3 * SECOND);
    cr_assert(entry_of(2)->is_replaced);
}

Test(replacements, the_choice_waits_for_the_other_deaths_of_a_fault) {
    const uint32_t first = hash_of(1) > hash_of(2) ? 1 : 2, second = 3 - first;
    form(9);
    boot(9);
    run(60 * SECOND);
    suspect(second);
    declare_dead(first);
    run(10 * SECOND);
    declare_dead(second);
    run(10 * SECOND);
    cr_assert(entry_of(second)->is_replaced && !entry_of(first)->is_replaced);
}

Test(replacements, a_peers_replacement_applies_to_a_dead_owner_of_that_generation) {
    form(9);
    lose_weight(5);
    for_each(2, 5, declare_dead);
    leave(6);
    peers[3].generation--;
    const struct wire_owner items[] = {item_of(2, OWNER_REPLACED), item_of(3, OWNER_REPLACED),
                                       item_of(4, OWNER_NEWCOMER), item_of(5, OWNER_REPLACED),
                                       item_of(6, OWNER_REPLACED), item_of(7, OWNER_REPLACED)};
    deliver_owners(1, (struct wire_owners){.kind = OWNERS_REPLACEMENTS}, items, ROWS(items));
    for (uint32_t i = 2; i <= 6; i++) {
        cr_assert_eq(entry_of(i)->is_replaced, i == 2, "member %u", i);
    }
}

/* The node is a newcomer. The voters 1 and 2 have survived the loss of `lost` others. */
static void join_survivors(uint32_t lost) {
    form(3);
    for (uint32_t i = 0; i < lost; i++) {
        restore(10 + i, MISSING_DEAD);
    }
    owner_list_set_vote(&node->owners->list, self, 0, false);
}

Test(replacements, replacing_all_survivors_restores_the_majority) {
    join_survivors(3);
    for_each(3, 5, boot);
    run(70 * SECOND);
    cr_assert_not(membership_has_majority(node));
    for_each(1, 2, declare_dead);
    run(59 * SECOND); /* they may only be restarting */
    cr_assert_not(membership_has_majority(node));
    declare_dead(5);
    run(2 * SECOND);
    cr_assert(membership_has_majority(node));
    assert_group(GROUP_VOTERS, 3, 0, 1);
}

Test(replacements, each_dead_survivor_needs_a_newcomer) {
    join_survivors(3);
    for_each(1, 2, declare_dead);
    run(70 * SECOND);
    cr_assert_not(membership_has_majority(node));
    boot(3);
    run(2 * SECOND);
    cr_assert(membership_has_majority(node));
}

Test(replacements, a_survivor_that_left_needs_one_too) {
    join_survivors(3);
    for_each(1, 2, leave);
    run(62 * SECOND);
    cr_assert_not(membership_has_majority(node));
    boot(3);
    run(2 * SECOND);
    cr_assert(membership_has_majority(node));
}

Test(replacements, newcomers_that_are_partitioned_from_a_majority_do_not_start_over) {
    join_survivors(1);
    for_each(1, 2, declare_dead);
    for_each(3, 8, boot);
    run(70 * SECOND);
    cr_assert_not(membership_has_majority(node));
}

Test(replacements, a_router_does_not_start_over) {
    join_survivors(3);
    lose_weight(0);
    for_each(1, 2, declare_dead);
    for_each(3, 8, boot);
    run(70 * SECOND);
    cr_assert_not(membership_has_majority(node));
}

Test(replacements, a_server_that_joins_partitioned_routers_does_not_start_over) {
    form(3);
    for_each(1, 2, lose_weight);
    run(10 * SECOND);
    restore(10, MISSING_DEAD);
    owner_list_set_vote(&node->owners->list, self, 0, false);
    run(70 * SECOND);
    cr_assert_not(membership_has_majority(node));
}

Test(replacements, a_survivor_without_keys_has_not_been_replaced) {
    join_survivors(3);
    leave(1);
    lose_weight(2);
    run(70 * SECOND);
    cr_assert_not(membership_has_majority(node));
}
