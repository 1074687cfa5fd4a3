/* event_history.h - the last events, which `henge events` shows without --follow.
 *
 * Most bytes of an event are zero: the rest of the name and of the address, and the fields of other
 * types. So the events are run-length encoded, which takes a third of the memory: a run of zeros
 * is one zero and its length. They lie one after the other, the oldest first, and the bytes behind
 * them are never touched. A zeroed history is empty. Owned by the main thread. */
#ifndef ADMIN_EVENTS_EVENT_HISTORY_H
#define ADMIN_EVENTS_EVENT_HISTORY_H

#include "admin/events/member_updates.h"

#include <henge/events.h>

enum { HISTORY_EVENTS = 1024 };

struct history_entry {
    struct henge_event event;
    struct member_update update;
};

struct event_history {
    size_t count;     /* at most HISTORY_EVENTS */
    uint64_t last_ms; /* the time of the newest event, even if it was not kept */
    size_t used_bytes;
    uint8_t bytes[HISTORY_EVENTS * sizeof(struct history_entry) * 2]; /* a single zero takes two */
};

/* A full history drops its oldest event. Updates of henge's own metadata are not kept, because they
 * would soon displace everything else. */
void event_history_add(struct event_history *history, const struct history_entry *entry);

/* Returns the event at *offset, and advances *offset to the next. The oldest is at 0. */
struct history_entry event_history_read(const struct event_history *history, size_t *offset);

/* json_event, with the update. */
json_t *history_entry_json(const struct history_entry *entry);

#endif
