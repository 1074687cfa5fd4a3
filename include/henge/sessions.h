/* henge/sessions.h - tracks which member serves each session as key ownership changes.
 *
 * A session is long-lived state tied to a key, such as a client connection, a cursor or a lease.
 * The application opens it with the key's hash. When the session has to move, the application
 * receives one event naming the old and the new owner. A session's owner changes only when that
 * event is dequeued.
 *
 *     struct henge_sessions *sessions;
 *     struct henge_session_event event;
 *     uint64_t id, next_ns, hash = henge_ring_hash(key, key_bytes);
 *     if (henge_sessions_create(node, NULL, &sessions) == HENGE_OK &&
 *         henge_sessions_open(sessions, hash, client, &id) == HENGE_OK) {
 *         struct pollfd wait = {.fd = henge_sessions_fd(sessions), .events = POLLIN};
 *         while (henge_sessions_poll(sessions, now_ns(), &next_ns) == HENGE_OK) {
 *             while (henge_sessions_next(sessions, &event) == HENGE_OK) {
 *                 ... event.context is the client; serve it at event.to from now on ...
 *             }
 *             poll(&wait, 1, milliseconds_until(next_ns));
 *         }
 *     }
 *
 * examples/sessions.c is a complete application. A session set (struct henge_sessions) may be used
 * by one thread at a time, so create one for each thread that has sessions.
 *
 * Sessions move according to these rules:
 *
 * - Moves are rate-limited by moves_per_second, so that a member's failure does not cause a
 *   thundering herd on the others.
 * - Sessions whose owner has failed, left or restarted move first, to the current owner of their
 *   key. After a quick restart, that is a new generation of the same member.
 * - If the owner is alive and only the ring has changed, it remains the owner until the application
 *   dequeues the event, and can hand the session over. It gives up sessions only to members that
 *   have been in the ring for calm_ms without interruption, or that were in it when the set was
 *   created. For a flapping member, this period doubles with each return, up to 16 times calm_ms,
 *   so its sessions move away once and come back when it is stable.
 * - Once the ring has been stable for long enough, every session is on the member returned by
 *   henge_ring_owner_hash, however many changes occurred between polls.
 *
 * Sessions follow the ring even when it retains a member that is down, as it does during
 * ring.removal_delay_ms, with an installed ring and under a managed topology; henge_view_is_up
 * detects that case. To fail over under a managed topology, set `follows_primary`. Time in the ring
 * is sampled at polls, so if a member leaves the ring and returns between two polls, that counts as
 * an interruption only if it has restarted.
 *
 * A DRAINING member keeps its keys, and therefore its sessions, until it leaves. If sessions can
 * move ahead of their data, set `ring` to HENGE_RING_NEXT, which moves them off a DRAINING member
 * while it is still running. */
#ifndef HENGE_SESSIONS_H
#define HENGE_SESSIONS_H

#include <henge/node.h>
#include <henge/ring.h>
#include <henge/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

struct henge_sessions; /* opaque */

/* A field that is 0 selects its default, shown in parentheses. */
struct henge_sessions_options {
    size_t size_bytes;
    const char *name;      /* reader name shown in the stats ("sessions") */
    uint32_t sessions_max; /* 1..2^24 (65536). 36 bytes of memory each */
    /* 1..1000000 (1000), with bursts of up to a tenth of a second's worth. Lower it to protect the
     * new owners from load spikes; raise it to shorten the time for which a dead member's sessions
     * go unserved. */
    uint32_t moves_per_second;
    /* 1..600000 (30000). Lower it to move sessions to new members sooner; raise it to reduce churn
     * when members restart. */
    uint32_t calm_ms;
    /* The ring that sessions follow: HENGE_RING_CURRENT (0) for the key's current owner, or
     * HENGE_RING_NEXT for its owner once all joins and drains have completed. */
    enum henge_ring_which ring;
    /* Under a managed topology, a session's owner is its key's primary (henge_view_primary), or no
     * member while there is none. A member that is marked down counts as failed, and calm_ms does
     * not apply. No effect in gossip mode. Requires HENGE_RING_CURRENT. */
    bool follows_primary;
};

/* What happened to the old owner. A leave is still reported as LEFT when the member is no longer
 * listed (dead_shown_s). It degrades to FAILED if a later process in the same slot has left too, or
 * if the application did not poll while the member was listed and its event was lost in a burst. */
enum henge_session_cause {
    HENGE_SESSION_REBALANCED = 0, /* alive, but the key now belongs to another member */
    HENGE_SESSION_FAILED,         /* died or was evicted */
    HENGE_SESSION_LEFT,           /* left the cluster */
    HENGE_SESSION_RESTARTED,      /* restarted; its new generation may be the new owner */
    HENGE_SESSION_UNOWNED         /* the session had no owner */
};

struct henge_session_event {
    uint64_t id;
    void *context; /* as passed to henge_sessions_open */
    /* Slot of the old owner (henge_members_by_slot), or HENGE_NO_SLOT if there was none or it is no
     * longer listed. */
    uint32_t from;
    /* Slot of the new owner, or HENGE_NO_SLOT if the ring is empty, in which case another event
     * follows once the key has an owner. */
    uint32_t to;
    enum henge_session_cause cause;
};

/* Returns "rebalanced", "failed", "left", "restarted" or "unowned". Any thread. [wait-free] */
HENGE_PUBLIC const char *henge_session_cause_text(enum henge_session_cause cause);

/* Creates an empty session set, which uses one of the node's readers and one of its subscriptions.
 * `options` may be NULL.
 *
 *   HENGE_INVALID  An option is out of range.
 *   HENGE_FULL     readers_max readers or 64 subscriptions already exist.
 *
 * May also return HENGE_STOPPED or HENGE_NO_MEMORY. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_sessions_create(struct henge_node *node, const struct henge_sessions_options *options,
                      struct henge_sessions **sessions_out);

/* Closes all sessions and frees the set. Must be called before henge_node_destroy. [may block] */
HENGE_PUBLIC void henge_sessions_destroy(struct henge_sessions *sessions);

/* Opens a session on the owner of `hash`. If the ring is empty, an event follows once there is an
 * owner. The library never dereferences `context`. Returns HENGE_FULL if sessions_max sessions are
 * open. O(1). [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_sessions_open(struct henge_sessions *sessions,
                                                                    uint64_t hash, void *context,
                                                                    uint64_t *id_out);

/* Closes a session; no further events are delivered for it. Returns HENGE_NOT_FOUND if it is
 * already closed. O(1). [wait-free] */
HENGE_PUBLIC enum henge_status henge_sessions_close(struct henge_sessions *sessions, uint64_t id);

/* Returns the slot of the member that serves the session: `to` of its latest event, or its initial
 * owner if there has been none. Returns HENGE_NO_SLOT if the session has no owner or is closed.
 * O(1). [wait-free] */
HENGE_PUBLIC uint32_t henge_sessions_owner(const struct henge_sessions *sessions, uint64_t id);

/* Returns a file descriptor for poll, epoll or io_uring that is readable from a membership change
 * until the next henge_sessions_poll. Do not read from it or close it. [wait-free] */
HENGE_PUBLIC int henge_sessions_fd(const struct henge_sessions *sessions);

/* Determines which sessions are due to move, and queues their events for henge_sessions_next. Call
 * it whenever the descriptor is readable, and at *next_ns_out, which is at most one second away and
 * equals now_ns if work remains. Calling it early is harmless. If membership has changed, events
 * that have not been dequeued yet are replaced with up-to-date ones.
 *
 * now_ns is the application's monotonic clock. One call examines up to 16384 sessions, which takes
 * about 0.2 ms, and after a change also every member. Returns HENGE_STOPPED if the node has been
 * destroyed, and in a forked child. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_sessions_poll(struct henge_sessions *sessions, uint64_t now_ns, uint64_t *next_ns_out);

/* Dequeues the next event and makes event_out->to the session's owner. Returns HENGE_EMPTY if there
 * are no more until the next henge_sessions_poll. [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_sessions_next(struct henge_sessions *sessions, struct henge_session_event *event_out);

#ifdef __cplusplus
}
#endif
#endif
