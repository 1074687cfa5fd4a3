/* tests/unit/membership/test_send_window.c - the window of a head, as numbers. */
#include "base/clock.h"
#include "membership/rules/send_window.h"
#include <criterion/criterion.h>

enum { PACKET = 250, FLOOR = 750 };

static struct send_window window;
static uint64_t now_ns = 10 * NS_PER_S;

/* 60 members in three zones. */
static struct window_limits limits(void) {
    return send_window_limits(NS_PER_S, 60, 2);
}

static void exchange(uint64_t round_trip_ms, bool was_limit) {
    send_window_sent(&window, limits(), PACKET, now_ns);
    now_ns += round_trip_ms * NS_PER_MS;
    send_window_answered(&window, limits(),
                         (struct window_sample){round_trip_ms * NS_PER_MS, PACKET, was_limit},
                         now_ns);
    send_window_release(&window, PACKET);
}

Test(send_window, the_floors_together_take_half_a_hop_on_the_thinnest_link) {
    cr_assert_eq(2 * send_window_space(&window, limits()), 20 * 3000 / 40);
    send_window_sent(&window, limits(), 2 * FLOOR, now_ns);
    cr_assert_eq(send_window_space(&window, limits()), 0);
}

Test(send_window, it_grows_with_distance_but_only_while_it_is_the_limit) {
    exchange(200, false);
    cr_assert_eq(send_window_space(&window, limits()), FLOOR);
    exchange(200, true);
    cr_assert_eq(send_window_space(&window, limits()), FLOOR + PACKET / 2);
    cr_assert_leq(window.open_ns, now_ns);
}

Test(send_window, repeats_beyond_it_keep_to_the_thinnest_rate_unless_round_trips_are_short) {
    cr_assert_eq(send_window_haste_ns(&window, limits(), 2 * FLOOR), 50 * NS_PER_MS);
    exchange(1, false);
    cr_assert_eq(send_window_haste_ns(&window, limits(), 2 * FLOOR), 0);
    cr_assert_eq(send_window_haste_ns(&window, limits(), 20 * FLOOR), TIME_NEVER);
    now_ns += 2 * NS_PER_S;
    exchange(40, false);
    cr_assert_eq(send_window_haste_ns(&window, limits(), 2 * FLOOR), 50 * NS_PER_MS);
    cr_assert_eq(send_window_haste_ns(&window, limits(), FLOOR), 0);
}

Test(send_window, a_short_round_trip_raises_the_floor_until_a_queue_shows) {
    exchange(2, false); /* the thinnest link would take over 8 ms */
    cr_assert_gt(send_window_space(&window, limits()), 4 * FLOOR);
    cr_assert(send_window_is_clear(&window, limits(), 4 * FLOOR));
    for (int i = 0; i < SEND_WINDOW_SAMPLES; i++) {
        exchange(80, false);
    }
    cr_assert_eq(send_window_space(&window, limits()), FLOOR);
    cr_assert_not(send_window_is_clear(&window, limits(), PACKET));
}

Test(send_window, a_queue_shrinks_it_and_pauses_the_sender) {
    exchange(10, true);
    exchange(10, true);
    exchange(60, true);
    cr_assert_eq(send_window_space(&window, limits()), FLOOR + PACKET / 2);
    cr_assert_gt(window.open_ns, now_ns);
    cr_assert(send_window_has_queue(&window, limits()));
    cr_assert_eq(send_window_haste_ns(&window, limits(), 2 * FLOOR), TIME_NEVER);
}

Test(send_window, on_a_wide_link_only_a_run_of_late_answers_is_a_queue) {
    exchange(1, false);
    for (int i = 1; i < SEND_WINDOW_SAMPLES; i++) {
        exchange(80, false);
        cr_assert_not(send_window_has_queue(&window, limits()));
        cr_assert(send_window_has_slack(&window, limits(), now_ns));
    }
    exchange(80, false);
    cr_assert(send_window_has_queue(&window, limits()));
    cr_assert_not(send_window_has_slack(&window, limits(), now_ns));
}

Test(send_window, a_link_that_may_be_thin_has_slack_only_while_it_is_idle) {
    exchange(10, false);
    cr_assert_not(send_window_has_slack(&window, limits(), now_ns));
    cr_assert(send_window_has_slack(&window, limits(), now_ns + NS_PER_S));
}

Test(send_window, an_idle_one_starts_over) {
    exchange(10, true);
    now_ns += 2 * NS_PER_S;
    exchange(100, false);
    cr_assert_eq(send_window_space(&window, limits()), FLOOR);
    cr_assert_not(send_window_has_queue(&window, limits()));
    cr_assert_eq(window.round_trip_ns, 100 * NS_PER_MS);
}
