/* list_fetch.h - asks a peer for its list, and collects the pages of the answer.
 *
 *     OWNERS request ------------>    with a summary of this node's list
 *     <------------- OWNERS page      with the peer's summary, and its list if that is wanted
 *
 * Pages are datagrams, and are requested one at a time. A list is handed on only when it is
 * complete. Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_LIST_FETCH_H
#define MEMBERSHIP_OWNERS_LIST_FETCH_H

#include "membership/protocol/exchange/message_io.h"
#include "membership/state/node_state.h"
#include "membership/wire/owners_wire.h"

/* A peer's complete answer. */
struct fetched_list {
    uint64_t sender;
    struct wire_owners header; /* of the first page */
    struct bytes_reader items; /* validated */
    bool is_stable;            /* the list did not change between two pages */
};

struct list_fetch {
    uint64_t source; /* the name hash of the peer that is being asked, or 0 */
    uint64_t heard;  /* that of the last other peer to send any message */
    uint64_t due_ns; /* of the next request */
    uint32_t cursor; /* of the page that it is being asked for */
    uint8_t tries;   /* for that page */
    bool is_reply;
    struct earlier_pages *pages; /* NULL unless the list has several */
};

/* `is_reply` is set if the peer's own request has shown the difference. */
void list_fetch_start(struct list_fetch *fetch, const struct node_state *state, uint32_t slot,
                      bool is_reply);
/* Ends the fetch, if there is one, and releases its memory. */
void list_fetch_end(struct list_fetch *fetch, const struct node_state *state);

static inline uint64_t list_fetch_deadline(const struct list_fetch *fetch) {
    return fetch->source != 0 ? fetch->due_ns : TIME_NEVER;
}

/* Call this for every message. */
static inline void list_fetch_heard(struct list_fetch *fetch, uint64_t sender) {
    if (sender != fetch->source) {
        fetch->heard = sender;
    }
}

/* Call this at the deadline. Sends a request, or gives up after three for one page. */
void list_fetch_ask(struct list_fetch *fetch, struct node_state *state,
                    const struct list_summary *own);
/* Returns true if this page completes the list. The result is valid until list_fetch_end, which the
 * caller must then call. */
bool list_fetch_take(struct list_fetch *fetch, const struct node_state *state,
                     const struct incoming_message *incoming, const struct wire_owners *page,
                     struct fetched_list *list_out);

/* True if the member is ALIVE, and its answer would count. */
bool list_fetch_can_ask(const struct member *member);

#endif
