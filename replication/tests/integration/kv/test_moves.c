/* replication/tests/integration/kv/test_moves.c - how long the front end remembers that primaries
 * have moved, on a mock view. */
#include "replication/servers/frontend/routing/moves.h"

#include <criterion/criterion.h>
#include <henge/primary.h>

static uint64_t epoch, last_slot_since_epoch = 1;

uint64_t henge_view_epoch(const struct henge_view *view) {
    (void)view;
    return epoch;
}

uint32_t henge_view_primary(const struct henge_view *view, uint64_t hash,
                            uint64_t *since_epoch_out) {
    (void)view;
    *since_epoch_out = hash >> 50 == 16383 ? last_slot_since_epoch : 1;
    return 0;
}

Test(moves, epochs_that_move_nothing_are_not_moves) {
    for (epoch = 0; epoch < 5; epoch++) {
        cr_expect_eq(moves_observe(NULL, 1000), 1u);
        cr_expect_not(moves_are_recent(1000));
    }
}

Test(moves, a_move_is_recent_for_a_limited_time) {
    epoch = last_slot_since_epoch = 7;
    cr_expect_eq(moves_observe(NULL, 1000), 7u);
    epoch = 8;
    cr_expect_eq(moves_observe(NULL, 5000), 7u);
    cr_expect(moves_are_recent(1000 + MOVES_RECENT_MS - 1));
    cr_expect_not(moves_are_recent(1000 + MOVES_RECENT_MS));
}

Test(moves, a_move_is_noticed_in_a_later_epoch) {
    epoch = 9;
    last_slot_since_epoch = 4;
    cr_expect_eq(moves_observe(NULL, 1000), 4u);
    cr_expect(moves_are_recent(1000));
}

Test(moves, an_incomplete_table_counts_as_a_move) {
    moves_note_incomplete_table(1000);
    cr_expect(moves_are_recent(1000));
    cr_expect_not(moves_are_recent(1000 + MOVES_RECENT_MS));
}
