/* rpc.h - the requests that members send to each other.
 *
 * A thread sends requests in rounds, and may close a round before all responses have arrived. The
 * late requests are still delivered, but their responses are ignored. Only rpc_wait blocks. */
#ifndef EXAMPLES_QUORUM_RPC_H
#define EXAMPLES_QUORUM_RPC_H

#include "store.h"

#define NS_PER_MS UINT64_C(1000000)
#define NEVER UINT64_MAX

enum request_kind {
    READ,   /* return the record with the key of the one that follows */
    WRITE,  /* merge the records that follow */
    FETCH,  /* return the first page of the span; only upgrade.c sends it */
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

/* What has become of one request. */
struct response {
    uint32_t slot;  /* of the member that was asked */
    bool has_reply; /* it has not rejected the request, failed or timed out */
    struct reply reply;
    struct slice records; /* valid until the messenger's next event or wait */
};

struct round {
    struct worker *worker;
    void *waiter;         /* the caller's state; NULL once the round is closed */
    unsigned outstanding; /* responses */
};

uint64_t monotonic_ns(void);

struct round *rpc_open(struct worker *worker, void *waiter);

/* Adds a request to the round. The member may be this one. One that is dead, or whose queue is
 * full, simply does not reply. */
void rpc_send(struct round *round, uint32_t slot, const struct request *request,
              struct slice records);

/* Handles a HENGE_REQUEST_ENDED. Returns the waiter of its round, or NULL if that is closed. */
void *rpc_receive(const struct henge_message_event *event, struct response *response_out);

/* Every round must be closed. It is freed when its last response has arrived. */
void rpc_close(struct round *round);

/* Sends what has been queued. Then sleeps until the messenger has events, the mailbox has changes,
 * `fd` is readable (-1 for none) or deadline_ns has come. It may return earlier, so that the caller
 * notices when the member stops. */
void rpc_wait(struct worker *worker, int fd, uint64_t deadline_ns);

/* Splits a message into its header and its records. Returns false if it is too short. */
bool rpc_parse(const struct henge_message_event *event, void *header_out, size_t header_size,
               struct slice *records_out);

/* The copying of a span from one member, page by page. */
struct pull {
    uint32_t slot;
    struct request request; /* its span is what remains to be copied */
};

/* Starts a round that asks for the next page. Its waiter is the pull. */
struct round *pull_ask(struct worker *worker, struct pull *pull);

/* Advances past the page of a reply. Returns false if that was the last one. */
bool pull_advance(struct pull *pull, const struct reply *reply);

#endif
