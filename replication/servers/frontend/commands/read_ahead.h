/* read_ahead.h - the replies to a client's next SCANs, which were read together with its last one.
 *
 * Most of the cost of a small page is its round trip to another owner. So while a client sends
 * nothing but SCANs, in quick succession, each read covers twice as many pages as the last.
 *
 * Invariant: a reply is used only by the scan for which it was read, and never after another
 * command of the same client. A pooled connection may serve several scans, so the cursor before
 * such a reply is chosen at random (scans.c). The functions run on the session's thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_COMMANDS_READ_AHEAD_H
#define REPLICATION_SERVERS_FRONTEND_COMMANDS_READ_AHEAD_H

#include "replication/servers/frontend/frontend.h"

/* Identifies the SCAN that a reply answers. */
struct page_name {
    uint64_t hash;    /* at which the page begins */
    uint64_t options; /* a digest */
};

/* Appends a reply to `replies`, or drops it if they are too large or memory is short. */
void read_ahead_add(struct buffer *replies, struct page_name name, const struct buffer *reply);
/* Hands them to the client whose SCAN has just completed. */
void read_ahead_keep(struct session *session, struct buffer *replies);

/* Replies and returns true if this page has been read ahead. */
bool read_ahead_reply(struct session *session, struct page_name name);
/* Otherwise this returns how many pages to read, which is at most `pages_max`. */
uint32_t read_ahead_begin(struct session *session, uint32_t pages_max);

/* Call this for every other command, and when the client disconnects. */
static inline void read_ahead_end(struct session *session) {
    if (session->read_ahead.pages != 0) {
        session->read_ahead.pages = 0;
        buffer_free(&session->read_ahead.replies);
    }
}
#endif
