/* test_absences.c - what a node concludes from a report that it was considered dead. */
#include "tests/unit/membership/majority/scripted_peers.h"

TestSuite(absences, .fini = stop);

static void form_with_holds(uint32_t members) {
    form(members);
    self->settings.rejoin_hold_ns = 10 * NS_PER_S;
}

static enum verdict outcome(void) {
    if (node->flap_damping.active_ns != TIME_NEVER) {
        return VERDICT_OUTVOTED;
    }
    return membership_absences(node) > 0 ? VERDICT_ABSENT : VERDICT_PRESENT;
}

/* The sender, which knows nine voters, has considered the node dead for ten seconds. */
static struct update notice_of(bool had_majority) {
    return (struct update){.name_hash = hash_of(0),
                           .liveness = {START_MS, 0, .status = HENGE_ALIVE},
                           .has_age = true,
                           .age_ms = 10 * SECOND,
                           .notice = {.kind = NOTICE_RETURNED, .had_majority = had_majority}};
}

static void receive_notice(uint32_t sender, bool had_majority) {
    const struct update notice = notice_of(had_majority);
    deliver_update(sender, &notice);
}

static void receive_death(uint32_t sender) {
    deliver_update(sender, &(struct update){.name_hash = hash_of(0),
                                            .liveness = {START_MS, 0, .status = HENGE_DEAD}});
}

/* The members from 1 to `lost` are dead for ten seconds. */
static void partition(uint32_t lost) {
    for_each(1, lost, declare_dead);
    skip(10 * SECOND);
    for_each(1, lost, announce);
}

Test(absences, the_verdict_after_a_partition) {
    static const struct {
        uint32_t members, lost, sender;
        bool had_majority;
        enum verdict verdict;
    } rows[] = {
        {9, 3, 1, false, VERDICT_PRESENT},
        {9, 6, 1, true, VERDICT_OUTVOTED},
        {8, 4, 1, false, VERDICT_ABSENT}, /* two halves */
        {9, 3, 1, true, VERDICT_ABSENT},  /* a leaky partition */
        {9, 3, 8, true, VERDICT_ABSENT},
        {9, 0, 1, true, VERDICT_OUTVOTED}, /* the node has noticed nothing */
        {9, 0, 1, false, VERDICT_PRESENT},
        {9, 0, 20, true, VERDICT_ABSENT},   /* an unknown sender */
        {2, 0, 1, false, VERDICT_OUTVOTED}, /* of two, the one that noticed prevails */
        {2, 1, 1, false, VERDICT_ABSENT},
    };
    for (size_t i = 0; i < ROWS(rows); i++) {
        form_with_holds(rows[i].members);
        partition(rows[i].lost);
        receive_notice(rows[i].sender, rows[i].had_majority);
        cr_assert_eq(outcome(), rows[i].verdict, "row %zu", i);
    }
}

Test(absences, a_majority_of_a_shorter_list_counts_too) {
    static const struct {
        uint32_t lost, sender;
        enum verdict verdict;
    } rows[] = {
        {3, 1, VERDICT_ABSENT},
        {3, 8, VERDICT_ABSENT},    /* the sender stayed in contact */
        {15, 1, VERDICT_OUTVOTED}, /* the node had no majority itself */
    };
    for (size_t i = 0; i < ROWS(rows); i++) {
        form_with_holds(20);
        partition(rows[i].lost);
        receive_notice(rows[i].sender, true);
        cr_assert_eq(outcome(), rows[i].verdict, "row %zu", i);
    }
}

Test(absences, only_a_recent_removal_of_a_running_node_starts_a_hold) {
    static const struct {
        uint8_t kind;
        uint32_t uptime_s, ago_s, removal_delay_s;
        bool was_kept;
        enum verdict verdict;
    } rows[] = {
        {NOTICE_RETURNED, 0, 0, 0, false, VERDICT_OUTVOTED},
        {NOTICE_RETURNED, 90, 0, 0, true, VERDICT_ABSENT},
        {NOTICE_RETURNED, 90, 0, 11, false, VERDICT_ABSENT},
        {NOTICE_RETURNED, 90, 20, 0, false, VERDICT_ABSENT},
        {NOTICE_RETURNED, 90, 91, 0, false, VERDICT_PRESENT}, /* before the node started */
        {NOTICE_FOUND, 0, 0, 0, false, VERDICT_PRESENT},      /* an ordinary restart */
        {NOTICE_FOUND, 8, 0, 0, false, VERDICT_ABSENT},       /* a slow one */
        {NOTICE_FOUND, 90, 0, 0, false, VERDICT_OUTVOTED},
        {NOTICE_ACK, 90, 0, 0, false, VERDICT_PRESENT},
        {NOTICE_RESUME, 90, 0, 0, false, VERDICT_PRESENT},
    };
    for (size_t i = 0; i < ROWS(rows); i++) {
        start(5);
        self->settings.rejoin_hold_ns = 10 * NS_PER_S;
        self->settings.removal_delay_ns = rows[i].removal_delay_s * NS_PER_S;
        skip(rows[i].uptime_s * SECOND);
        struct update update = notice_of(true);
        update.notice.kind = rows[i].kind;
        update.notice.ago_ms = (uint32_t)(rows[i].ago_s * SECOND);
        update.notice.was_kept = rows[i].was_kept;
        deliver_update(1, &update);
        cr_assert_eq(outcome(), rows[i].verdict, "row %zu", i);
    }
}

Test(absences, a_peer_that_has_only_missed_a_restart_speaks_for_no_majority) {
    static const struct {
        uint8_t kind;
        uint32_t dead_ms, lost;
        enum verdict verdict;
    } rows[] = {
        {NOTICE_FOUND, 8, 3, VERDICT_PRESENT},
        {NOTICE_FOUND, 8, 6, VERDICT_ABSENT}, /* the node had no majority either */
        {NOTICE_FOUND, 3000, 3, VERDICT_ABSENT},
        {NOTICE_RETURNED, 8, 3, VERDICT_ABSENT}, /* this process has failed to refute */
    };
    for (size_t i = 0; i < ROWS(rows); i++) {
        form_with_holds(9);
        partition(rows[i].lost);
        struct update update = notice_of(true);
        update.notice.kind = rows[i].kind;
        update.age_ms = rows[i].dead_ms;
        deliver_update(8, &update);
        cr_assert_eq(outcome(), rows[i].verdict, "row %zu", i);
    }
}

Test(absences, an_absence_counts_once_and_makes_the_node_catch_up) {
    form(5);
    receive_notice(1, true);
    receive_notice(2, true);
    cr_assert_eq(membership_absences(node), 1);
    cr_assert(owners_are_settling(node->owners));
    cr_assert_eq(sent[MESSAGE_GOSSIP_REPLY].count, 2);
    struct update later_death = notice_of(true);
    later_death.liveness.version++;
    deliver_update(1, &later_death);
    cr_assert_eq(membership_absences(node), 2);
    skip(30 * SECOND);
    receive_notice(3, true); /* a much later return */
    cr_assert_eq(membership_absences(node), 3);
}

Test(absences, a_notice_about_an_earlier_process_covers_no_version_of_this_one) {
    form(5);
    struct update found = notice_of(true);
    found.notice.kind = NOTICE_FOUND;
    deliver_update(1, &found);
    cr_assert_eq(membership_absences(node), 1);
    receive_notice(2, true);
    cr_assert_eq(membership_absences(node), 2);
}

Test(absences, a_late_notice_is_judged_by_the_side_at_the_time) {
    form(8);
    partition(4);
    skip(60 * SECOND);
    struct update update = notice_of(false);
    deliver_update(1, &update);
    cr_assert_eq(outcome(), VERDICT_PRESENT);
    update.notice.ago_ms = 60 * SECOND;
    deliver_update(1, &update);
    cr_assert_eq(outcome(), VERDICT_ABSENT);
}

Test(absences, the_first_one_counts_even_at_the_origin_of_the_clock) {
    start(3);
    const struct death_report report = {.had_majority = true, .returned_ns = 1};
    (void)absence_reported(&node->absence, self, &node->owners->side.history, &node->recent_returns,
                           &report);
    cr_assert_eq(membership_absences(node), 1);
}

Test(absences, a_misdirected_notice_is_ignored) {
    form(5);
    struct update other_member = notice_of(true), other_generation = notice_of(true);
    other_member.name_hash = hash_of(2);
    other_generation.liveness.generation--;
    deliver_update(1, &other_member);
    deliver_update(1, &other_generation);
    environment.stream = 1;
    receive_notice(1, true);
    cr_assert_eq(outcome(), VERDICT_PRESENT);
}

Test(absences, evicted_members_neither_cause_nor_count_one) {
    form(5);
    evict(2);
    receive_notice(2, true);
    evict(0);
    receive_notice(1, true);
    cr_assert_eq(outcome(), VERDICT_PRESENT);
}

Test(absences, a_majority_whose_members_only_restarted_was_present) {
    form(5);
    for_each(1, 3, declare_dead);
    skip(SECOND);
    for_each(1, 3, boot);
    receive_notice(4, false);
    cr_assert_eq(outcome(), VERDICT_PRESENT);
}

Test(absences, a_death_without_a_notice_starts_no_hold) {
    form_with_holds(9);
    for_each(1, 6, declare_dead);
    receive_death(1);
    cr_assert_eq(outcome(), VERDICT_ABSENT);
}

Test(absences, a_minority_that_finds_a_long_running_owner_needs_no_notice) {
    static const struct {
        uint32_t last_dead;
        uint16_t weight;
        void (*arrive)(uint32_t number);
        uint32_t member, absences;
    } rows[] = {{3, 1, announce, 9, 1},
                {2, 1, announce, 9, 0},
                {3, 0, announce, 9, 0},
                {3, 1, boot, 9, 0},
                {3, 1, announce, 4, 0}};
    for (size_t i = 0; i < ROWS(rows); i++) {
        form(5);
        for_each(1, rows[i].last_dead, declare_dead);
        run(60 * SECOND);
        peers[rows[i].member].weight = rows[i].weight;
        rows[i].arrive(rows[i].member);
        cr_assert_eq(membership_absences(node), rows[i].absences, "row %zu", i);
    }
}

Test(absences, finding_the_members_of_a_saved_list_is_no_absence) {
    start(1);
    restore(1, MISSING_AWAITED);
    restore(2, MISSING_AWAITED);
    peers[1].generation -= HOUR;
    announce(1);
    cr_assert_eq(membership_absences(node), 0);
}

Test(absences, the_restart_of_a_peer_with_a_slow_clock_is_no_absence) {
    form(2);
    run(60 * SECOND);
    peers[1].generation++;
    announce(1);
    cr_assert_eq(membership_absences(node), 0);
}

Test(absences, a_router_causes_none_unless_there_are_no_owners) {
    for (uint16_t weight = 0; weight <= 1; weight++) {
        form(1);
        set_weight(0, weight);
        set_weight(1, 0);
        own_side_paused(&node->owners->side, self);
        returns_declared_dead(node, &(struct update){.liveness.status = HENGE_DEAD}, hash_of(1));
        cr_assert_eq(membership_absences(node), weight == 0);
    }
}

Test(absences, a_minority_is_not_absent_for_having_found_a_router) {
    form(5);
    for (uint32_t number = 0; number < 5; number++) {
        set_weight(number, 0);
    }
    run(10 * SECOND);
    for_each(2, 4, declare_dead);
    run(SECOND);
    peers[5].weight = 0;
    announce(5);
    cr_assert_eq(membership_absences(node), 0);
}
