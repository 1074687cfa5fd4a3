/* When a view is published, and when it has a new ring. Times are in milliseconds. */
#include "core/node/views/publication.h"
#include "membership/state/table.h"
#include <criterion/criterion.h>

#define MS NS_PER_MS
#define NEVER (TIME_NEVER / MS)

static const struct member_change join = {
    .slot = 1, .is_new = true, .status = HENGE_ALIVE, .origin = CHANGE_DIRECT};
static const struct member_change restart = {
    .slot = 1, .generation_changed = true, .before_status = HENGE_ALIVE, .status = HENGE_ALIVE};
static const struct member_change suspicion = {
    .slot = 1, .before_status = HENGE_ALIVE, .status = HENGE_SUSPECT};
static const struct member_change death = {
    .slot = 1, .before_status = HENGE_SUSPECT, .status = HENGE_DEAD, .origin = CHANGE_DIRECT};
static const struct member_change own_leave = {
    .before_status = HENGE_ALIVE, .status = HENGE_LEFT, .origin = CHANGE_SELF};

static struct publication_settings settings = {.window_ns = 250 * MS,
                                               .window_max_ns = 2000 * MS,
                                               .probe_period_ns = 1000 * MS,
                                               .is_batched = true};
static struct publication_facts facts = {.suspicion_min_ns = 3000 * MS};
static struct publication publication;

/* The last ring was published at 10,000. */
static void init(void) {
    publication_init(&publication, &settings);
    publication_done(&publication, 10000 * MS, true);
}

TestSuite(publication, .init = init);

static void change_members(const struct member_change *change, uint64_t now_ms) {
    publication_member_changed(&publication, change, now_ms * MS);
}

static void change_ring(const struct member_change *change, uint64_t now_ms) {
    publication_ring_member_changed(&publication, change, NULL, now_ms * MS);
}

static struct publication_due due_at(uint64_t now_ms) {
    const struct table empty = {0};
    return publication_poll(&publication, &facts, &empty, now_ms * MS);
}

static uint64_t deadline_ms(void) {
    publication_verify(&publication);
    return publication_deadline(&publication, &facts) / MS;
}

/* Rings. */

Test(publication, the_first_ring_after_an_idle_period_is_due_immediately) {
    cr_assert_eq(deadline_ms(), NEVER);
    change_ring(&join, 10250);
    cr_assert_eq(deadline_ms(), 10250);
    cr_assert(due_at(10250).ring);
}

Test(publication, further_changes_are_batched_for_a_limited_time) {
    change_ring(&join, 10100);
    cr_assert_eq(deadline_ms(), 10350);
    change_ring(&join, 10300);
    cr_assert_eq(deadline_ms(), 10550);
    change_ring(&join, 12050);
    cr_assert_eq(deadline_ms(), 12100);
    cr_assert_not(due_at(12099).ring);
}

Test(publication, only_a_death_waits_for_other_suspects) {
    facts.is_suspecting = true;
    change_ring(&join, 20000);
    cr_assert_eq(deadline_ms(), 20000);
    change_ring(&death, 20000);
    cr_assert_eq(deadline_ms(), 26000);
    facts.is_suspecting = false;
    cr_assert_eq(deadline_ms(), 20000);
}

Test(publication, later_deaths_extend_the_wait_by_a_period_for_each_doubling) {
    facts.is_suspecting = true;
    change_ring(&death, 20000);
    change_ring(&death, 25000);
    cr_assert_eq(deadline_ms(), 27000);
    for (int deaths = 2; deaths < 31; deaths++) {
        change_ring(&death, 26000);
    }
    cr_assert_eq(deadline_ms(), 30000);
    facts.dead = facts.alive = 31;
    cr_assert_eq(deadline_ms(), 31000, "and for each death per survivor");
}

Test(publication, while_a_partition_heals_an_arrival_waits_for_others_but_a_death_does_not) {
    facts.healing_until_ns = 30000 * MS;
    facts.awaits_members = true;
    change_ring(&death, 20000);
    cr_assert_eq(deadline_ms(), 20000);
    change_ring(&join, 20000);
    cr_assert_eq(deadline_ms(), 21000);
    change_ring(&join, 20900);
    cr_assert_eq(deadline_ms(), 21900);
    facts.awaits_members = false;
    cr_assert_eq(deadline_ms(), 21150);
    publication_done(&publication, 21900 * MS, true);
    change_ring(&join, 30000);
    cr_assert_eq(deadline_ms(), 30000);
}

Test(publication, founders_wait_for_each_other_but_for_no_other_change) {
    facts.joining = 2;
    publication_founder_activated(&publication, 20000 * MS);
    cr_assert_not(publication_is_ring_ordered(&publication));
    cr_assert_eq(deadline_ms(), 23000);
    publication_founder_activated(&publication, 21000 * MS);
    cr_assert_eq(deadline_ms(), 24000);
    facts.joining = 0;
    cr_assert_eq(deadline_ms(), 20000);
    facts.joining = 1;
    change_ring(&join, 21500);
    cr_assert_eq(deadline_ms(), 20000);
}

Test(publication, a_profile_without_batching_publishes_each_change) {
    settings.is_batched = false;
    init();
    facts.is_suspecting = true;
    change_ring(&death, 10100);
    cr_assert_eq(deadline_ms(), 10100);
}

Test(publication, a_ring_only_becomes_more_urgent_until_it_is_published) {
    change_ring(&death, 10100);
    cr_assert_eq(publication.ring.state, RING_BATCHING);
    cr_assert_not(publication_is_ring_ordered(&publication));
    change_ring(&own_leave, 10100);
    cr_assert(publication_is_ring_ordered(&publication));
    cr_assert_eq(deadline_ms(), 10350);
    publication_ring_installed(&publication, 10100 * MS);
    change_ring(&join, 10100);
    publication_done(&publication, 10100 * MS, false);
    cr_assert_eq(publication.ring.state, RING_DECIDED);
    cr_assert(publication_is_ring_ordered(&publication));
    cr_assert_eq(deadline_ms(), 10100);
    publication_done(&publication, 10100 * MS, true);
    cr_assert_eq(deadline_ms(), NEVER);
}

Test(publication, a_death_changes_the_ring_after_the_removal_delay) {
    settings.removal_delay_ns = 5000 * MS;
    init();
    change_ring(&death, 20000);
    change_ring(&death, 21000);
    cr_assert_eq(deadline_ms(), 25000);
    cr_assert_not(due_at(24999).ring);
    cr_assert(due_at(25000).ring);
}

Test(publication, a_later_generation_of_a_dead_member_gets_a_ring_and_the_whole_delay) {
    const struct member_change change = {
        .slot = 1, .generation_changed = true, .before_status = HENGE_DEAD, .status = HENGE_DEAD};
    settings.removal_delay_ns = 5000 * MS;
    init();
    change_ring(&change, 20000);
    cr_assert(due_at(20000).ring);
    publication_done(&publication, 20000 * MS, true);
    cr_assert_eq(deadline_ms(), 25000);
}

Test(publication, a_death_of_another_age_rebuilds_the_ring_immediately) {
    const struct member_change changes[] = {
        {.slot = 1, .is_new = true, .status = HENGE_DEAD},
        {.slot = 1, .is_redated = true, .before_status = HENGE_DEAD, .status = HENGE_DEAD}};
    settings.removal_delay_ns = 5000 * MS;
    for (size_t i = 0; i < 2; i++) {
        init();
        change_ring(&changes[i], 20000);
        cr_assert(due_at(20000).ring);
    }
}

Test(publication, a_new_removal_delay_applies_immediately) {
    publication_reconfigure(&publication, &settings, 20000 * MS);
    cr_assert_not(due_at(20000).ring);
    settings.removal_delay_ns = 5000 * MS;
    publication_reconfigure(&publication, &settings, 20000 * MS);
    cr_assert(due_at(20000).ring);
}

Test(publication, a_ring_without_a_budget_does_not_delay_the_members) {
    change_ring(&join, 20000);
    publication_ring_postponed(&publication, 20000 * MS, false);
    cr_assert_eq(deadline_ms(), 20250);
    change_members(&join, 20000);
    const struct publication_due due = due_at(20000);
    cr_assert(due.members && !due.ring);
}

Test(publication, a_view_never_has_torn_rings_or_those_of_another_epoch) {
    publication_ring_installed(&publication, 20000 * MS);
    cr_assert_not(publication_requires_ring(&publication, false));
    cr_assert(publication_requires_ring(&publication, true));
    publication_epoch_adopted(&publication);
    cr_assert(publication_requires_ring(&publication, false));
    publication_done(&publication, 20000 * MS, true);
    publication_epoch_adopted(&publication);
    cr_assert_not(publication_requires_ring(&publication, false), "this epoch has the same rings");
}

/* Views. */

Test(publication, a_suspicion_needs_no_view_and_a_restart_no_ring) {
    change_members(&suspicion, 20000);
    change_ring(&suspicion, 20000);
    change_ring(&restart, 20000);
    cr_assert_eq(deadline_ms(), NEVER);
}

Test(publication, only_an_epoch_is_published_while_catching_up) {
    facts.is_catching_up = true;
    change_members(&join, 20000);
    cr_assert_not(due_at(30000).members);
    cr_assert_eq(deadline_ms(), NEVER);
    publication_epoch_adopted(&publication);
    cr_assert(publication_is_epoch_due(&publication, 30000 * MS));
    cr_assert_leq(deadline_ms(), 30000);
}

Test(publication, a_failure_is_retried_and_releases_the_events) {
    change_members(&join, 20000);
    cr_assert(publication_holds_events(&publication, 20000 * MS));
    publication_failed(&publication, 20000 * MS);
    cr_assert_not(publication_holds_events(&publication, 20000 * MS));
    cr_assert_not(due_at(20009).members);
    cr_assert_eq(deadline_ms(), 20010);
}

Test(publication, members_wait_for_the_interval_but_an_absence_does_not) {
    change_members(&join, 10000);
    cr_assert_eq(deadline_ms(), 10010);
    publication_absence_found(&publication, 10000 * MS);
    cr_assert_eq(deadline_ms(), 10001);
}

/* Lets members join at this interval, and returns the number of views. */
static uint32_t publish_joins(uint64_t from_ms, uint64_t until_ms, uint64_t interval_ms) {
    uint32_t views = 0;
    for (uint64_t now_ms = from_ms; now_ms < until_ms; now_ms += interval_ms) {
        change_members(&join, now_ms);
        if (due_at(now_ms).members) {
            publication_done(&publication, now_ms * MS, false);
            views++;
        }
    }
    return views;
}

static void check_interval_is_reset(uint64_t now_ms) {
    cr_assert_eq(publish_joins(now_ms, now_ms + 2, 1), 1);
    cr_assert_eq(deadline_ms(), now_ms + 10);
}

Test(publication, views_become_rarer_during_a_burst_except_for_a_new_generation) {
    const uint32_t views = publish_joins(20000, 21000, 1);
    cr_assert(views >= 9 && views <= 12, "%u", views);
    change_members(&restart, 21000);
    cr_assert_leq(deadline_ms(), 21001);
    publication_done(&publication, 21000 * MS, false);
    check_interval_is_reset(21400);
}

Test(publication, views_become_rarer_still_if_thousands_of_nodes_share_the_thread) {
    publication_shown(&publication, UINT64_C(5000) * 5000);
    const uint32_t views = publish_joins(20000, 40000, 1);
    cr_assert(views >= 10 && views <= 14, "%u", views);
    check_interval_is_reset(51000);
}

Test(publication, a_trickle_of_changes_is_batched_only_if_views_are_expensive) {
    publication_shown(&publication, 5000);
    cr_assert_eq(publish_joins(20000, 120000, 1000), 100);
    publication_shown(&publication, UINT64_C(5000) * 5000);
    cr_assert_leq(publish_joins(200000, 300000, 1000), 30);
}
