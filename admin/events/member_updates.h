/* member_updates.h - works out what a HENGE_MEMBER_UPDATED has changed.
 *
 * The event does not say, and in a store most of them only carry henge's own metadata, in which the
 * members report their progress to each other. So this module remembers the rest of each record,
 * and compares it with the view. The view may be ahead of an event, in which case several changes
 * are attributed to the first of their events. Owned by the main thread. */
#ifndef ADMIN_EVENTS_MEMBER_UPDATES_H
#define ADMIN_EVENTS_MEMBER_UPDATES_H

#include <henge/henge.h>
#include <jansson.h>

enum update_flag {
    UPDATE_RING_STATE = 1 << 0,
    UPDATE_WEIGHT = 1 << 1,
    UPDATE_ADDRESS = 1 << 2,
    UPDATE_METADATA = 1 << 3, /* the application's, or the zone, region or role */
    UPDATE_INTERNAL = 1 << 4  /* henge's own metadata, and nothing else */
};

/* All zero if it is not known. */
struct member_update {
    uint8_t flags;      /* enum update_flag */
    uint8_t ring_state; /* the new values, with their flags */
    uint16_t weight;
};

/* All zero is empty. */
struct member_updates {
    struct member_digest *by_slot;
    size_t count;
};

/* Remembers all members of the current view. Call it outside any section, like the next one. */
void member_updates_catch_up(struct member_updates *updates, struct henge_reader *reader);
/* Call this for every event. */
struct member_update member_updates_follow(struct member_updates *updates,
                                           struct henge_reader *reader,
                                           const struct henge_event *event);
void member_updates_clear(struct member_updates *updates);

/* Adds "change", such as "began draining", to the JSON of an event, if there is anything to say. */
void member_update_put(json_t *event, struct member_update update);

#endif
