/* The history returns the last events as they were, whatever their bytes are. */
#include "admin/events/event_history.h"

#include <criterion/criterion.h>
#include <string.h>

static struct event_history history;

/* Every n-th byte is zero, with n from 1 (all of them) to more than an event has. */
static void event_fill(struct henge_event *event, size_t number) {
    uint8_t *bytes = (uint8_t *)event;
    for (size_t i = 0; i < sizeof(*event); i++) {
        bytes[i] = (i + number / 200) % (1 + number % 200) == 0 ? 0 : (uint8_t)(number + i);
    }
}

Test(event_history, the_last_events_are_read_back_in_order) {
    enum { ADDED = 2 * HISTORY_EVENTS + 7 };
    struct henge_event event;
    size_t offset = 0;
    for (size_t number = 0; number < ADDED; number++) {
        event_fill(&event, number);
        event_history_add(&history, &(struct history_entry){.event = event});
        cr_assert_eq(history.count, number < HISTORY_EVENTS ? number + 1 : HISTORY_EVENTS);
        cr_assert_eq(history.last_ms, event.time_ms);
    }
    for (size_t number = ADDED - HISTORY_EVENTS; number < ADDED; number++) {
        const struct henge_event kept = event_history_read(&history, &offset).event;
        event_fill(&event, number);
        cr_assert(kept.type == event.type && kept.number == event.number, "event %zu", number);
        cr_assert(kept.generation == event.generation && kept.lost == event.lost);
        cr_assert_arr_eq(kept.name, event.name, sizeof(event.name));
    }
    cr_assert_eq(offset, history.used_bytes);
}

Test(event_history, a_usual_event_takes_less_than_half_its_size) {
    static const struct henge_event joined = {.type = HENGE_MEMBER_JOINED,
                                              .number = 1000,
                                              .time_ms = 1798259385000,
                                              .name = "cache-17",
                                              .address = {{10, 0, 3, 17}, 7946, 4, 0},
                                              .generation = 1798259384000};
    event_history_add(&history, &(struct history_entry){.event = joined});
    cr_assert_lt(history.used_bytes, sizeof(joined) / 2);
}
