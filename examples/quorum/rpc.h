/* rpc.h - the requests that members send to each other, and blocking calls to make them.
 *
 * A worker sends requests in rounds, and may start the next round before all responses have
 * arrived. The late requests are still delivered, but their responses are ignored. */
#ifndef EXAMPLES_QUORUM_RPC_H
#define EXAMPLES_QUORUM_RPC_H

#include "store.h"

enum { TICK_MS = 100 }; /* an idle thread checks is_stopping this often */

#define NS_PER_MS UINT64_C(1000000)

enum request_kind {
    READ,   /* return the record with the key of the one that follows */
    WRITE,  /* merge the records that follow */
    FETCH,  /* return the first page of the span */
    REPAIR, /* the same, but only from a complete copy */
    PURGE   /* erase the tombstones that follow */
};

/* A request is this header, followed by any records. */
struct request {
    uint64_t kind;
    uint64_t rings;   /* the sender's henge_view_rings_fingerprint */
    struct span span; /* the hashes that it concerns */
    uint64_t digest;  /* FETCH, REPAIR: of the sender's page, so that an equal one is not sent */
};

/* So is a reply. */
struct reply {
    uint64_t is_complete; /* in the span, so a missing record does not exist */
    uint64_t last;        /* FETCH, REPAIR: the last hash that the page covers */
};

struct response {
    uint32_t slot; /* of the member that has replied */
    struct reply reply;
    struct slice records; /* valid until the worker next waits */
};

struct round {
    struct worker *worker;
    unsigned outstanding;
};

uint64_t monotonic_ns(void);

/* Starts a round with a request to one member, which may be this one. */
struct round rpc_ask(struct worker *worker, uint32_t slot, const struct request *request);

/* Starts a round with a request to every owner and pending owner of a route. */
struct round rpc_ask_owners(struct worker *worker, const struct henge_owners *route,
                            const struct request *request, struct slice records);

/* Waits for the next member to reply. Returns false once all of the others have rejected the
 * request, failed or timed out. */
bool rpc_await(struct round *round, struct response *response_out);

/* Waits between rounds, at most until `fd` is readable (-1 for none) or until deadline_ns, while
 * the messenger delivers late requests. It returns within TICK_MS, so call it in a loop. */
void rpc_idle(struct worker *worker, int fd, uint64_t deadline_ns);

/* Waits between rounds for the whole time. Returns false as soon as the store is stopping. */
bool rpc_sleep(struct worker *worker, unsigned duration_ms);

/* Splits a message into its header and its records. Returns false if it is too short. */
bool rpc_parse(const struct henge_message_event *event, void *header_out, size_t header_size,
               struct slice *records_out);

/* The copying of a span from one member, page by page. */
struct pull {
    uint32_t slot;
    struct request request; /* its span is what remains to be copied */
    bool is_complete;       /* cleared by a page that comes from an incomplete copy */
};

enum pull_result { PULL_FAILED, PULL_MORE, PULL_DONE };

/* Merges the next page. */
enum pull_result rpc_pull_page(struct worker *worker, struct pull *pull);

#endif
