/* fake_library.h - replaces the library in the daemon's tests: its public functions return what a
 * test sets here, and count their calls. */
#ifndef TESTS_UNIT_TOOLS_FAKE_LIBRARY_H
#define TESTS_UNIT_TOOLS_FAKE_LIBRARY_H

#include <henge/henge.h>
#include <stdatomic.h>

enum { FAKE_MEMBERS_MAX = 8, FAKE_RANGES_MAX = 8 };

/* One view, one ring and one node. Each test runs in its own process and begins with zeroes. */
struct fake_library {
    struct henge_member members[FAKE_MEMBERS_MAX];
    size_t members_count;
    struct henge_down_member down[FAKE_MEMBERS_MAX];
    size_t down_count;
    struct henge_ring_range ranges[FAKE_RANGES_MAX];
    size_t ranges_count;
    size_t points_count; /* 0: ranges_count */
    /* A name of the ring that no member has; NULL: none. */
    const char *unseen_name;
    uint32_t unseen_slot;
    const char *metadata_key, *metadata_value;

    struct henge_event events[FAKE_MEMBERS_MAX]; /* taken one after the other */
    size_t events_count, events_taken;

    /* Control calls: what they answer, and how often they were made. */
    _Atomic int join_status, leave_status, set_status;
    _Atomic unsigned joins, seeded_joins, leaves, sets, weight, removed, ring_state, upkeeps,
        evictions;
    _Atomic unsigned is_joined;
    _Atomic unsigned hold_ms; /* each control call takes so long */
};
extern struct fake_library fake;

#endif
