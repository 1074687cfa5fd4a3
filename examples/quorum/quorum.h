/* quorum.h - reads and writes of one key, which any member can coordinate.
 *
 * Each event loop has a coordinator, which runs any number of operations concurrently. No call
 * blocks. An operation fails if it cannot reach a quorum in time, and a write that has failed may
 * still take effect. */
#ifndef EXAMPLES_QUORUM_QUORUM_H
#define EXAMPLES_QUORUM_QUORUM_H

#include "replica.h"

struct coordinator {
    struct worker *worker;
    struct replica *replica;   /* of the same loop */
    struct buffer payload;     /* of the requests that are being sent */
    struct operation *retries; /* whose last round has failed */
    uint64_t retry_ns;         /* when they start again, or NEVER */
};

struct votes {
    unsigned current, next;
};

/* The caller zeroes it, and sets the first four fields. Once it has finished, the caller frees
 * `space`. */
struct operation {
    bool is_write;
    /* A write's value or tombstone. For a read, only the key is set, and it becomes the latest
     * version, which is a tombstone if the key does not exist. */
    struct record record;
    void (*finish)(void *context, bool has_succeeded); /* may be called by quorum_start */
    void *context;

    struct coordinator *coordinator;
    struct operation *next_retry;
    uint64_t deadline_ns;
    enum request_kind step; /* READ, and then possibly WRITE */
    struct record newest;   /* that the first step has found */
    struct buffer space;    /* holds that record */

    struct round *round; /* this and the rest describe the current attempt at the step */
    struct votes replied, agreeing;
    struct henge_owners route;
};

void quorum_start(struct coordinator *coordinator, struct operation *operation);

/* Handles a HENGE_REQUEST_ENDED. */
void quorum_receive(const struct henge_message_event *event);

/* Starts the retries if their time has come. */
void quorum_retry(struct coordinator *coordinator);

#endif
