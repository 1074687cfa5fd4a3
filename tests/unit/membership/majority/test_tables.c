/* test_tables.c - the pure functions: a node's side, and the verdict after a partition. */
#include "tests/unit/membership/majority/scripted_peers.h"

Test(tables, the_side_follows_from_the_head_count_and_the_sample) {
    static const struct {
        struct head_count count;
        struct sample_count sample;
        uint32_t reached;
        enum side side;
    } rows[] = {
        {{0, 0, 0}, {0, 0}, 0, SIDE_MAJORITY}, /* an empty group */
        {{1, 0, 0}, {0, 0}, 1, SIDE_MAJORITY},
        {{3, 1, 1}, {0, 0}, 3, SIDE_MAJORITY},
        {{2, 0, 2}, {0, 0}, 2, SIDE_MINORITY}, /* exactly half */
        {{2, 3, 0}, {0, 0}, 2, SIDE_MINORITY}, /* suspects are not reached */
        {{9, 0, 0}, {5, 4}, 5, SIDE_MAJORITY},
        {{9, 0, 0}, {4, 5}, 4, SIDE_MINORITY}, /* all were asked */
        {{320, 0, 0}, {17, 15}, 170, SIDE_MAJORITY},
        {{320, 0, 0}, {16, 16}, 160, SIDE_UNCLEAR}, /* could be chance */
        {{320, 0, 0}, {9, 23}, 90, SIDE_UNCLEAR},
        {{320, 0, 0}, {8, 24}, 80, SIDE_MINORITY},    /* conclusive */
        {{320, 0, 316}, {30, 2}, 300, SIDE_MINORITY}, /* the two silent ones decide */
        {{200, 120, 0}, {18, 14}, 113, SIDE_UNCLEAR}, /* suspects need no sample */
        {{200, 120, 0}, {17, 15}, 107, SIDE_MINORITY},
    };
    for (size_t i = 0; i < ROWS(rows); i++) {
        cr_assert_eq(reached_estimate(rows[i].count, rows[i].sample), rows[i].reached, "row %zu",
                     i);
        cr_assert_eq(side_of(rows[i].count, rows[i].sample), rows[i].side, "row %zu", i);
    }
}

Test(tables, the_verdict_for_every_input) {
    static const struct {
        enum side own_side;
        bool reporter_had_majority;
        enum verdict if_noticed, if_unnoticed;
    } rows[] = {
        {SIDE_MINORITY, true, VERDICT_OUTVOTED, VERDICT_OUTVOTED},
        {SIDE_MINORITY, false, VERDICT_ABSENT, VERDICT_ABSENT},
        {SIDE_UNCLEAR, true, VERDICT_ABSENT, VERDICT_OUTVOTED},
        {SIDE_UNCLEAR, false, VERDICT_ABSENT, VERDICT_ABSENT},
        {SIDE_MAJORITY, true, VERDICT_ABSENT, VERDICT_OUTVOTED},
        {SIDE_MAJORITY, false, VERDICT_PRESENT, VERDICT_PRESENT},
    };
    for (size_t i = 0; i < ROWS(rows); i++) {
        const bool had_majority = rows[i].reporter_had_majority;
        cr_assert_eq(verdict_of(rows[i].own_side, had_majority, false), rows[i].if_noticed,
                     "row %zu", i);
        cr_assert_eq(verdict_of(rows[i].own_side, had_majority, true), rows[i].if_unnoticed,
                     "row %zu", i);
    }
}

Test(tables, a_node_remembers_its_least_favorable_side) {
    enum { BEFORE = 10, SINCE = 20, AFTER = 30 };
    static const struct {
        struct side_history history;
        enum side side;
        bool claims_majority;
    } rows[] = {
        {{SIDE_MAJORITY, 0, {0, 0}}, SIDE_MAJORITY, true},
        {{SIDE_MAJORITY, BEFORE, {BEFORE, BEFORE}}, SIDE_MAJORITY, true},
        {{SIDE_MAJORITY, AFTER, {0, 0}}, SIDE_MAJORITY, false}, /* members only restarted */
        {{SIDE_MAJORITY, AFTER, {BEFORE, AFTER}}, SIDE_UNCLEAR, false},
        {{SIDE_MAJORITY, AFTER, {AFTER, AFTER}}, SIDE_MINORITY, false},
        {{SIDE_UNCLEAR, 0, {0, 0}}, SIDE_UNCLEAR, false},
        {{SIDE_MINORITY, 0, {0, 0}}, SIDE_MINORITY, false},
    };
    for (size_t i = 0; i < ROWS(rows); i++) {
        cr_assert_eq(side_since(&rows[i].history, SINCE), rows[i].side, "row %zu", i);
        cr_assert_eq(has_had_majority_since(&rows[i].history, SINCE), rows[i].claims_majority,
                     "row %zu", i);
    }
}
