/* event_feed.h - passes the node's events on. The server's thread only. */
#ifndef ADMIN_EVENT_FEED_H
#define ADMIN_EVENT_FEED_H

#include "admin/requests/state.h"

/* Takes the waiting events from the library's queue. Each goes to the log, the history, the list of
 * former members and the clients that follow events. Handles a limited number per call; the
 * descriptor stays readable while there are more. */
void event_feed_turn(struct henge_admin *admin, uint64_t now_ms);

/* Brings the lists of members up to date with the view, after events were missed. */
void event_feed_catch_up(struct henge_admin *admin);

#endif
