/* henge/events.h - a queue of cluster events, with a pollable file descriptor.
 *
 *     struct henge_events *events;
 *     if (henge_events_subscribe(node, HENGE_EVENTS_ALL, 1024, &events) == HENGE_OK) {
 *         struct pollfd wait = {.fd = henge_events_fd(events), .events = POLLIN};
 *         struct henge_event event;
 *         enum henge_status status = HENGE_OK;
 *         while (status != HENGE_STOPPED && poll(&wait, 1, -1) > 0) {
 *             while ((status = henge_events_next(events, &event)) == HENGE_OK) {
 *                 printf("%s %s\n", henge_event_type_text(event.type), event.name);
 *             }
 *         }
 *         henge_events_unsubscribe(events);
 *     }
 *
 * A subscription may be used by one thread at a time. Each member's events are delivered exactly
 * once and in order, following this grammar:
 *
 *     (joined (updated | suspected | recovered)* (left | evicted | failed removed?))*
 *
 * A member restored from before a restart (henge/conditions.h) can be removed without having joined
 * or failed.
 *
 * The queue is bounded. If it overflows, further events are dropped and the subscriber receives a
 * single RESYNC event, after which it should reread the view and continue.
 *
 * Joins and leaves can be asynchronous. With timeout_ms 0, the call only starts the operation, and
 * JOIN_ENDED or LEAVE_ENDED reports the result. JOIN_ENDED follows the events for the members that
 * the join discovered. It also fires when a join succeeds after its call has timed out. */
#ifndef HENGE_EVENTS_H
#define HENGE_EVENTS_H

#include <henge/config.h>
#include <henge/members.h>
#include <henge/node.h>
#include <stdbool.h>

#ifdef __cplusplus
extern "C" {
#endif

enum henge_event_type {
    HENGE_MEMBER_JOINED = 0,
    HENGE_MEMBER_UPDATED,   /* its metadata, zone, weight, health, address or generation changed */
    HENGE_MEMBER_SUSPECTED, /* missed a probe; fails unless it refutes the suspicion in time */
    HENGE_MEMBER_RECOVERED, /* SUSPECT -> ALIVE; a DEAD member that returns raises JOINED */
    HENGE_MEMBER_LEFT,
    HENGE_MEMBER_FAILED,
    HENGE_RING_CHANGED,       /* the view has a new ring; its text is "topology-changed" */
    HENGE_MEMBER_EVICTED,     /* an operator removed this generation of the member */
    HENGE_PARTITIONED,        /* this node is isolated or has no majority, or has recovered */
    HENGE_NAME_CONFLICT,      /* two live processes share a name; see henge/node.h */
    HENGE_RESYNC,             /* the queue overflowed and events were lost; reread the view */
    HENGE_JOIN_ENDED,         /* this node's join succeeded, was rejected or was cancelled */
    HENGE_LEAVE_ENDED,        /* this node's leave has completed */
    HENGE_KEYS_CHANGED,       /* the keyring has changed; see henge/keys.h */
    HENGE_CONDITIONS_CHANGED, /* a condition was raised or cleared: henge/conditions.h */
    HENGE_MEMBER_REMOVED, /* a member that had FAILED is no longer down; cause: EVICTED or LEFT */
    HENGE_EPOCH_CHANGED,  /* the view has a later epoch of a managed topology: henge/primary.h */
    HENGE_EVENT_TYPE_COUNT
};

/* The cause of an event. Each comment starts with the event types to which it applies. */
enum henge_event_cause {
    HENGE_CAUSE_UNKNOWN = 0, /* unknown, or implied by the event type */
    HENGE_CAUSE_SILENT,      /* SUSPECTED, FAILED: the member did not answer probes */
    HENGE_CAUSE_DISPLACED,   /* FAILED: another process answers at the member's address */
    HENGE_CAUSE_REPORTED,    /* FAILED: other members declared it dead */
    HENGE_CAUSE_RESTARTED,   /* UPDATED: the member restarted as a new generation */
    HENGE_CAUSE_RETURNED,    /* JOINED: was declared dead while partitioned or paused */
    HENGE_CAUSE_LEFT,        /* LEFT: the member announced its departure */
    HENGE_CAUSE_EVICTED,     /* EVICTED: requested by an operator */
    /* The next seven causes apply to UPDATED; see henge/health.h. */
    HENGE_CAUSE_HEALTHY, /* this and the next two: the member advertises that health */
    HENGE_CAUSE_SLOW,
    HENGE_CAUSE_FAILING,
    HENGE_CAUSE_REDUCED, /* has shed keys because of its health */
    HENGE_CAUSE_RESTORED,
    HENGE_CAUSE_FOUND_SLOW, /* reachable, but reported as slow by many members */
    HENGE_CAUSE_FOUND_FAST,
    HENGE_CAUSE_MISSING,     /* down members only: not seen since this node restarted */
    HENGE_CAUSE_NOT_SERVING, /* UPDATED, like the next one: see henge_node_set_serving */
    HENGE_CAUSE_SERVING,
    /* RING_CHANGED: every key has the same owners, in the same slots, as in the previous ring. For
     * example, a router of weight 0 has come or gone, which still changes the fingerprint. */
    HENGE_CAUSE_SAME_OWNERS
};

/* An event mask has bit 1 << type set for each selected type. HENGE_EVENTS_ALL is fixed at compile
 * time, so a newer library never delivers a type that the application does not know. */
enum { HENGE_EVENTS_ALL = (1 << HENGE_EVENT_TYPE_COUNT) - 1 };

/* An event, as a plain value. A field whose comment names an event type is set only for that
 * type. */
struct henge_event {
    enum henge_event_type type;
    /* Sequence number over all of this node's events, even those outside the mask; 0 for RESYNC. */
    uint64_t number;
    uint64_t time_ms;             /* wall-clock time since the Unix epoch */
    char name[HENGE_NAME_BYTES];  /* the member concerned; empty if there is none */
    struct henge_address address; /* the member's; for NAME_CONFLICT, the other process's */
    uint64_t generation;          /* the member's; for NAME_CONFLICT, the other process's */
    uint32_t version;
    /* The member's slot. HENGE_NO_SLOT if the event concerns no member, if the node has no readers,
     * or if more than 256 events arrived before a view could reflect the change. In the last case,
     * look the member up by name later. */
    uint32_t slot;
    bool is_partitioned; /* PARTITIONED: true when the partition starts, false when it heals */
    uint8_t cause;       /* enum henge_event_cause */
    uint8_t accusers;    /* SILENT: number of members that suspected it, 0..4 */
    /* JOIN_ENDED, LEAVE_ENDED: the enum henge_status that the blocking call would have returned. */
    uint8_t result;
    /* Slot of the member that first suspected this one, or on which the eviction was requested.
     * HENGE_NO_SLOT if there is none or it is unknown. */
    uint32_t by;
    uint64_t ring_version_old; /* RING_CHANGED; for EPOCH_CHANGED, these two are epochs */
    uint64_t ring_version_new;
    uint64_t ring_fingerprint;
    uint64_t lost; /* RESYNC: number of events dropped */
};

struct henge_events; /* opaque: one subscription */

/* Returns "member-joined", "topology-changed", "resync" and so on. Any thread. [wait-free] */
HENGE_PUBLIC const char *henge_event_type_text(enum henge_event_type type);

/* Returns a short human-readable description of the cause, or "" for UNKNOWN. Any thread.
 * [wait-free] */
HENGE_PUBLIC const char *henge_event_cause_text(enum henge_event_cause cause);

/* Subscribes to the event types in `mask`; RESYNC is always included. The queue holds `capacity`
 * events, rounded up to a power of two and to at least 16. Events that occurred before the call are
 * not delivered.
 *
 *   HENGE_INVALID  `mask` has no type that this library knows, or `capacity` exceeds 65536.
 *   HENGE_FULL     The node already has 64 subscriptions.
 *
 * [may block, about a millisecond] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_events_subscribe(struct henge_node *node, uint32_t mask, size_t capacity,
                       struct henge_events **events_out);

/* Creates a node together with a subscription that is in place before the node starts. With
 * henge_node_create, a restarted node can rediscover its whole cluster before you have called
 * henge_events_subscribe. Use this call if you act on each event instead of reading the view. It
 * returns the errors of both calls, and creates nothing if it fails. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_node_create_subscribed(struct henge_runtime *runtime, const struct henge_config *config,
                             uint32_t mask, size_t capacity, struct henge_node **node_out,
                             struct henge_events **events_out, char *reason_out,
                             size_t reason_bytes);

/* Returns a file descriptor that is readable while events may be pending, and permanently once
 * the node has been destroyed. The subscription owns it: do not read from it or close it.
 * [wait-free] */
HENGE_PUBLIC int henge_events_fd(const struct henge_events *events);

/* Dequeues the next event into event_out.
 *
 *   HENGE_EMPTY    No event is pending, and the descriptor is no longer readable.
 *   HENGE_STOPPED  No more events will arrive: the node was destroyed, or this is a forked child.
 *
 * [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_events_next(struct henge_events *events,
                                                                  struct henge_event *event_out);

/* Frees the subscription and closes its descriptor. May be called before or after
 * henge_node_destroy or henge_close. [may block, about a millisecond] */
HENGE_PUBLIC void henge_events_unsubscribe(struct henge_events *events);

#ifdef __cplusplus
}
#endif
#endif
