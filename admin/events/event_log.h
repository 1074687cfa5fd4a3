/* event_log.h - writes the events of the cluster to the daemon's log.
 *
 * Each event is one line, but at most EVENT_LOG_LINES of a kind in EVENT_LOG_WINDOW_MS. The others
 * are summed up in one line at the end of the window, with some of the names. So a rack that fails,
 * or a thousand members that start, makes only a few lines per second.
 *
 *     warn  member n1 is dead: did not answer probes of n4 and 2 others (10.0.0.1:7946)
 *     warn  29 more members are dead: n11, n12, n13, n14, n15, n16, n17, n18 and 21 others
 *
 * Owned by the daemon's main thread. */
#ifndef ADMIN_EVENTS_EVENT_LOG_H
#define ADMIN_EVENTS_EVENT_LOG_H

#include "admin/events/former_members.h"

#include <henge/henge.h>

enum {
    EVENT_LOG_WINDOW_MS = 5000,
    EVENT_LOG_LINES = 10,
    EVENT_LOG_NAMES = 8,
    EVENT_LOG_KINDS = HENGE_EVENT_TYPE_COUNT + 3 /* the types; restarts, illness and recovery */
};

/* What is known about the member besides the event. */
struct event_details {
    bool is_self;
    bool is_planned_stop; /* a dead member had stopped serving first, and keeps its keys */
    const char *zone;     /* "" = none */
    const char *reason;   /* "" = unknown, or not needed */
    const struct former_member
        *since; /* for a member that is back: since when it was gone; or NULL */
};

struct event_log {
    uint64_t window_end_ms; /* UINT64_MAX = no window is open */
    struct event_log_kind {
        unsigned lines, more;
        char names[EVENT_LOG_NAMES][HENGE_NAME_BYTES]; /* the first ones that got no line */
    } kinds[EVENT_LOG_KINDS];
};

void event_log_init(struct event_log *log);

void event_log_add(struct event_log *log, const struct henge_event *event,
                   const struct event_details *details, uint64_t now_ms);

/* Writes the summaries if the window has ended. Call it at `window_end_ms` or later. */
void event_log_turn(struct event_log *log, uint64_t now_ms);

/* Writes the summaries now, before the daemon ends. */
void event_log_flush(struct event_log *log);

#endif
