/* replica.h - executes the requests of other members, and of this one, on the local disk.
 *
 * Each event loop has a replica. It answers a read immediately. It hands a write to the writer, and
 * acknowledges it when it comes back. No call waits for the writer. */
#ifndef EXAMPLES_QUORUM_REPLICA_H
#define EXAMPLES_QUORUM_REPLICA_H

#include "rpc.h"

struct replica {
    struct worker *worker;
    struct changes accepted; /* in this iteration of the loop */
    struct changes durable;  /* but not yet acknowledged */
    size_t backlog_bytes;    /* accepted, but not yet durable */
};

/* Handles a HENGE_REQUEST_RECEIVED. */
void replica_serve(struct replica *replica, const struct henge_message_event *event);

/* Executes a READ of this thread's coordinator, under the same rules as one that has been sent. The
 * response points into worker->scratch. Call it in the section of the view. */
struct response replica_read(struct replica *replica, const struct henge_view *view,
                             const struct request *request, struct slice records);

/* Hands the accepted writes to the writer, all together. */
void replica_submit(struct replica *replica);

/* Acknowledges the writes that have become durable. */
void replica_acknowledge(struct replica *replica);

#endif
