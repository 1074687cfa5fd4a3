/* The impact of faults, from observations whose cost is known beforehand. Sets are bit masks. */
#include "henge/ring.h"
#include "ring/owner_choice.h"
#include "tools/sim/impact/impact.h"
#include "tools/sim/impact/key_shares.h"
#include <criterion/criterion.h>

enum { MEMBERS = 8, ALL = 0xff, RACK = 0xc0, REST = 0x3f };

static struct impact *impact;
static struct impact_result result;
static const struct impact_scope *const majority = &result.scopes[SCOPE_MAJORITY];
static const struct impact_scope *const same_side = &result.scopes[SCOPE_SAME_SIDE];
static const struct impact_scope *const reachable = &result.scopes[SCOPE_REACHABLE];
static uint64_t muted, crashed, routers; /* what `muted` sends to the others is lost */

static enum reach_state state_of(const void *context, uint32_t member) {
    (void)context;
    return member_set_has(&crashed, member) ? REACH_DOWN : REACH_WORKING;
}

static bool is_owner(const void *context, uint32_t member) {
    (void)context;
    return !member_set_has(&routers, member);
}

static bool delivers(const void *context, uint32_t from, uint32_t to) {
    (void)context;
    return !member_set_has(&muted, from) || member_set_has(&muted, to);
}

static void cut(uint64_t at_ns, uint64_t members) {
    muted = members;
    impact_advance(impact, at_ns);
    impact_truth(impact, &(struct reach_truth){NULL, state_of, is_owner, delivers});
}

static void publish(uint64_t at_ns, uint64_t observers, uint64_t owners) {
    impact_advance(impact, at_ns);
    while (observers != 0) {
        impact_ring(impact, member_set_pop(&observers, 0), &owners);
    }
}

static void flag(uint64_t at_ns, uint32_t observer, uint64_t subjects) {
    impact_advance(impact, at_ns);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        impact_flag(impact, observer, i, member_set_has(&subjects, i));
    }
}

static void setup(void) {
    impact = impact_create(MEMBERS, 1);
    cr_assert_not_null(impact);
    cut(0, 0);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        impact_start(impact, i, &(uint64_t){ALL});
    }
}

static void finish(void) {
    impact_advance(impact, 1000);
    impact_finish(impact, &result);
    impact_destroy(impact);
}

TestSuite(impact, .init = setup);

Test(impact, rings_that_follow_a_partition_move_only_necessary_keys) {
    cut(10, RACK);
    publish(20, REST, REST);
    publish(25, RACK, RACK);
    cut(30, 0);
    publish(37, ALL, ALL);
    finish();
    cr_expect_eq(majority->members, 6);
    cr_expect_float_eq(majority->keys_moved, 0.5, 1e-9);
    cr_expect_float_eq(reachable->keys_moved, 0.75, 1e-9);
    cr_expect_float_eq(reachable->keys_necessary, 0.75, 1e-9);
    cr_expect(majority->rings == 2 && reachable->rings == 3 && reachable->left_ring == 0);
    cr_expect(same_side->disagreement_ns == 0 && reachable->disagreement_ns == 7);
    cr_expect_eq(result.settled_ns, 7);
}

Test(impact, removing_a_reachable_member_is_never_necessary) {
    publish(20, ALL, REST);
    finish();
    cr_expect_float_eq(majority->keys_moved, 0.25, 1e-9);
    cr_expect_float_eq(majority->keys_necessary, 0, 1e-9);
    cr_expect_eq(majority->left_ring, 2);
    cr_expect(result.wrong_rings == MEMBERS && result.settled_ns == UINT64_MAX);
}

Test(impact, flags_count_by_the_history_of_the_pair_even_before_the_mark) {
    cut(10, RACK);
    flag(11, 1, 1 << 2);
    flag(12, 1, 0);
    impact_mark(impact);
    flag(15, 0, RACK);
    cut(30, 0);
    flag(40, 0, 1 << 1);
    flag(43, 0, 0);
    flag(50, 7, 1 << 6 | 1 << 3);
    flag(55, 7, 0);
    finish();
    cr_expect(majority->flagged == 1 && same_side->flagged == 2 && reachable->flagged == 3);
    cr_expect(majority->flagged_ns == 3 && same_side->flagged_ns == 8 &&
              reachable->flagged_ns == 18);
}

Test(impact, a_failed_lookup_counts_only_if_an_owner_was_reachable) {
    crashed = 0xe0;
    cut(10, 0);
    flag(20, 0, 0xe0);
    flag(30, 0, 0xf0);
    publish(34, 1, 0x1f);
    finish();
    cr_expect_eq(majority->ownerless_ns, 4);
    /* Three of the 56 sets of three owners, on one of five observers. */
    cr_expect_float_eq(majority->ownerless_peak, 3.0 / 56 / 5, 1e-6);
}

Test(impact, routers_do_not_make_a_majority) {
    routers = REST;
    cut(10, RACK);
    impact_death(impact, 0, 7);
    impact_death(impact, 7, 0);
    cut(20, 0);
    impact_absence(impact, 7);
    finish();
    cr_expect_eq(majority->members, 2);
    cr_expect(result.absences.false_majority == 1 && result.absences.false_all == 1);
    cr_expect_eq(result.absences.missed, 0);
}

Test(impact, both_halves_are_absent) {
    cut(10, 0xf0);
    for (uint32_t i = 0; i < 4; i++) {
        impact_death(impact, i, 7);
        impact_death(impact, 4 + i, 0);
    }
    impact_death(impact, 7, 1); /* only a minority has it dead */
    cut(20, 0);
    impact_absence(impact, 7);
    finish();
    cr_expect(majority->members == 0 && reachable->dead == 0);
    cr_expect(result.absences.real == 3 && result.absences.missed == 1);
    cr_expect_eq(result.absences.false_all, 0);
}

Test(impact, each_partition_needs_its_own_absence) {
    cut(10, RACK);
    impact_death(impact, 0, 6);
    impact_death(impact, 0, 7);
    cut(20, 0);
    impact_absence(impact, 6);
    impact_absence(impact, 7);
    impact_death(impact, 1, 6); /* late gossip */
    cut(30, 1 << 7);
    impact_death(impact, 0, 7);
    cut(40, 0);
    finish();
    cr_expect_eq(result.absences.missed, 1);
    cr_expect(majority->dead == 0 && reachable->dead == 1);
}

Test(impact, requests_fail_until_they_avoid_a_crash) {
    const uint64_t second_ns = 1000000000;
    crashed = 1 << 7;
    cut(0, 0);
    flag(second_ns, 0, crashed | 1 << 1);
    for (uint32_t i = 1; i < 7; i++) {
        impact_route(impact, i, 7, SLOT_SERVING | SLOT_UNREACHABLE);
    }
    impact_advance(impact, 4 * second_ns);
    impact_finish(impact, &result);
    impact_destroy(impact);
    cr_expect_float_eq(result.requests.failed.peak, 1.0 / 8, 1e-9);
    cr_expect_float_eq(result.requests.failed.mean, 1.0 / 8 / 4, 1e-9);
    cr_expect_eq(result.requests.failed.until_ns, second_ns + second_ns / 10);
    cr_expect_float_eq(result.requests.diverted.peak, 1.0 / 8 / 7, 1e-9);
}

enum { OWNERS = 12, DOWN = 7, KEYS = 4000 };

static struct henge_ring *ring_of(uint64_t owners, uint32_t zones) {
    static const char *const names[OWNERS] = {"a", "b", "c", "d", "e", "f",
                                              "g", "h", "i", "j", "k", "l"};
    struct henge_ring_member members[OWNERS];
    struct henge_ring *ring;
    for (uint32_t i = 0; i < OWNERS; i++) {
        members[i] = (struct henge_ring_member){.size_bytes = sizeof(*members),
                                                .name = names[i],
                                                .zone = names[i % zones],
                                                .vnodes = 512,
                                                .weight = member_set_has(&owners, i),
                                                .ring_state = HENGE_RING_ACTIVE};
    }
    cr_assert_eq(henge_ring_build(NULL, members, OWNERS, &ring), HENGE_OK);
    return ring;
}

Test(key_shares, moved_keys_match_real_rings) {
    const uint64_t before = 0x0ff, after = 0x7fc;
    struct henge_ring *old_ring = ring_of(before, 1), *new_ring = ring_of(after, 1);
    struct henge_ring_diff_sum sum;
    cr_assert_eq(henge_ring_diff(old_ring, new_ring, 1, NULL, 0, &sum), HENGE_OK);
    cr_expect_float_eq(key_share_moved(&before, &after, 1), sum.share, 0.02);
    henge_ring_destroy(old_ring);
    henge_ring_destroy(new_ring);
}

Test(key_shares, failed_lookups_match_real_rings) {
    for (uint32_t zones = 1; zones <= 4; zones++) {
        struct henge_ring *ring = ring_of(0xfff, zones);
        uint32_t owners[4] = {0}, down[4] = {0}, failed = 0;
        for (uint32_t i = 0; i < OWNERS; i++) {
            owners[i % zones]++;
            down[i % zones] += i < DOWN;
        }
        for (uint64_t key = 0; key < KEYS; key++) {
            uint16_t slots[3];
            henge_ring_walk(ring, key * (UINT64_MAX / KEYS), 3, slots);
            failed += slots[0] < DOWN && slots[1] < DOWN && slots[2] < DOWN;
        }
        cr_expect_float_eq(key_share_down(down, owners, zones), (double)failed / KEYS, 0.02,
                           "%u zones", zones);
        henge_ring_destroy(ring);
    }
}

Test(request_shares, match_lookups_in_a_real_ring) {
    for (uint32_t zones = 1; zones <= 5; zones++) {
        struct henge_ring *ring = ring_of((1 << OWNERS) - 1, zones);
        struct owner_class classes[OWNERS];
        struct request_shares counted = {0};
        for (uint32_t i = 0; i < OWNERS; i++) {
            classes[i] = (struct owner_class){1, i % zones, i < 5 ? SLOT_DOWN : SLOT_SERVING,
                                              i % 3 == 0 ? ANSWER_NEVER : ANSWER_SURELY};
        }
        for (uint64_t key = 0; key < KEYS; key++) {
            struct henge_route route;
            enum slot_state states[3];
            uint32_t answering = 0;
            cr_assert_eq(henge_ring_owners(ring, henge_ring_hash(&key, sizeof(key)), 3, &route),
                         HENGE_OK);
            for (uint32_t i = 0; i < 3; i++) {
                const struct owner_class *owner =
                    &classes[*henge_ring_name(ring, route.owners[i].slot) - 'a'];
                states[i] = owner->state;
                answering |= (uint32_t)(owner->answer == ANSWER_SURELY) << i;
            }
            const uint32_t chosen = owner_choose(states, 3);
            const bool succeeds = (answering >> chosen & 1) != 0;
            counted.failed += !succeeds && answering != 0;
            counted.diverted += succeeds && chosen > 0 && (answering & 1) != 0;
        }
        const struct request_shares expected = request_shares_of(classes, OWNERS);
        cr_expect_float_eq(counted.failed / KEYS, expected.failed, 0.03, "%u zones", zones);
        cr_expect_float_eq(counted.diverted / KEYS, expected.diverted, 0.03, "%u zones", zones);
        henge_ring_destroy(ring);
    }
}
