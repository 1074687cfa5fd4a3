/* scrub_state.h - the state of background/scrub.c. Only the shard's thread may use it, except for
 * the counters. */
#ifndef SERVICES_REPLICA_STATE_SCRUB_STATE_H
#define SERVICES_REPLICA_STATE_SCRUB_STATE_H

#include "base/bytes.h"
#include "core/node/counters.h"
#include "services/replica/records/damage.h"
#include "services/replica/state/task_state.h"

/* The hashes that remain to be visited. */
struct walk {
    struct hash_range now, next;
    uint64_t due_ns; /* when it may begin or continue */
};

/* The start of a walk's `now`: about a page of keys, which have the same owners. */
struct piece {
    struct walk *walk; /* NULL: there is no piece */
    uint64_t last;
    struct henge_route route;
    uint64_t rings_epoch;       /* of the route */
    struct byte_buffer listing; /* the keys whose values are to be read */
    struct bytes_reader unread;
    struct byte_buffer rest; /* if the listing is a slice, where the next one begins */
    uint32_t owner;          /* the next one to compare with */
    bool has_failed;
};

struct scrub {
    struct task task;
    struct walk pass;  /* `next` is the part before the hash at which it began */
    struct walk retry; /* `next` covers the pieces that have failed since it began */
    struct piece piece;
    struct copy *copy;
    uint64_t step_began_ns, retry_began_ns;
    uint64_t worked_ns, read_bytes; /* by the pass, since its last pause */
    uint64_t request;               /* replica->repair_requests when the pass began */
    counter served_request;         /* the same for the last pass that has ended */
    counter has_failed;             /* the last piece that was retried */
};

#endif
