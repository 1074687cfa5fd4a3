/* henge/messenger.h - one-way messages and requests, addressed to a member or to a key's owner.
 *
 * This thread reads a key from the first of its three owners that is up. It serves no requests, so
 * it sets is_client. Otherwise it would be given a share of the incoming connections, and the
 * requests on those would time out.
 *
 *     struct henge_messenger *messenger;
 *     struct henge_message_event event;
 *     struct henge_messenger_options options = {.size_bytes = sizeof(options), .is_client = true};
 *     struct henge_message get = {.size_bytes = sizeof(get),
 *                                 .target = HENGE_TO_LIVE_OWNER,
 *                                 .hash = henge_ring_hash(key, key_bytes),
 *                                 .owners = 3,
 *                                 .payload = key,
 *                                 .payload_bytes = key_bytes,
 *                                 .timeout_ms = 100};
 *     if (henge_messenger_create(node, &options, &messenger) == HENGE_OK &&
 *         henge_request(messenger, &get, NULL) == HENGE_OK) {
 *         while (henge_messenger_next(messenger, &event) == HENGE_EMPTY) {
 *             henge_messenger_wait(messenger, 1000);
 *         }
 *         ... event.payload is the reply if event.status is HENGE_OK ...
 *     }
 *
 * docs/messaging.md has the loop of a thread that serves requests, and examples/ping.c is a
 * complete application.
 *
 * A messenger belongs to the thread that created it, so create one in each thread that sends or
 * serves requests. It has dedicated connections and performs all of their I/O in calls made by that
 * thread, with no handoff to another thread. Incoming connections are distributed round-robin among
 * the node's messengers of the same service, skipping those that have reached connections_max. To
 * address a particular thread, give each one its own service, and name that in the message.
 *
 * Guarantees (see docs/messaging.md for details):
 *
 *   Delivery      Each message is delivered at most once.
 *   Completion    Each request completes with exactly one HENGE_REQUEST_ENDED. It times out at its
 *                 deadline, unless the reply is among the input that has arrived by then, however
 *                 late the application polls. If it fails with `in_doubt` false, the receiver has
 *                 not executed it and never will. A late reply never completes another request.
 *   Ordering      Messages from one messenger to one service of one member arrive in the order
 *                 sent, even across reconnects, unless they are redirected or retried.
 *   Backpressure  All buffers are bounded. A full queue returns HENGE_FULL immediately, and
 *                 HENGE_MESSAGE_WRITABLE fires when it has drained.
 *   Failures      When a member dies or restarts, all requests to it fail as soon as this node's
 *                 view shows the change. One that leaves gets no new requests, but has 5 s to
 *                 answer those that it has, and to complete its own.
 *   Routing       A message addressed to a key's owner is delivered only on a member that owns the
 *                 key in its own current or next ring, which may be a JOINING member. Any other
 *                 member returns it with the owner's name, and it is redirected there once.
 *   Connections   Connections open on demand and close after 30 s of inactivity, without losing
 *                 messages. Slow polling and backpressure do not close them, unless a cluster key
 *                 is removed while data encrypted with it is unread (henge/keys.h). A connection
 *                 that the network drops silently is closed within about 10 s. Before Linux 6.15,
 *                 that can take several minutes if the connection is under backpressure.
 *   Security      Connections are authenticated and encrypted unless the cluster is `insecure`.
 *
 * With `threads = 0`, a messenger shares the runtime's transport, and henge_runtime_poll performs
 * its I/O. Call henge_runtime_poll after henge_messenger_poll in every loop iteration; if it leaves
 * work for a messenger, it reports that the next iteration is due immediately. In this mode, event
 * payloads are valid only until henge_runtime_poll. Combined with the `memory` transport and a
 * simulated clock, this lets a whole application run in a deterministic test (examples/simulate.c).
 *
 * Destroy a messenger before its node. In a forked child, all calls return HENGE_STOPPED, and
 * henge_messenger_destroy does not affect the parent's connections. */
#ifndef HENGE_MESSENGER_H
#define HENGE_MESSENGER_H

#include <henge/node.h>
#include <henge/ring.h>
#include <henge/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

struct henge_messenger; /* opaque */

enum { HENGE_MESSENGERS_MAX = 64 }; /* per node, in every release; this one allows 192 */

enum { HENGE_SERVICE_DAEMON = 65535 }; /* the service used by `henge --on` */

/* A field that is 0 selects its default. */
struct henge_messenger_options {
    size_t size_bytes;
    const char *name; /* shown in the log and in henge_stats; default "messenger" */
    /* Limit on incoming plus outgoing connections; default 16384, at most 32768. Each uses a
     * file descriptor. A connection that the peer has closed counts until it has been read to
     * the end. */
    uint32_t connections_max;
    uint32_t requests_max;      /* requests in flight; default 4096, at most 1048576 */
    uint64_t message_bytes_max; /* payload limit, sent or received; default 64 MiB, at most 1 GiB */
    /* Limit on unsent bytes per connection; default 4 MiB. The message that reaches the limit is
     * still accepted. Raise it if senders see HENGE_FULL on a fast network; each slow member may
     * cost this much memory. While all queues together take four times as much, the limit of each
     * is 66 KiB. docs/messaging.md gives the resulting bound. */
    uint64_t queue_bytes_max;
    /* Accept no incoming connections; other messengers get them. Set it in every thread that does
     * not answer requests. */
    bool is_client;
    /* Capacity of the broadcast receive queue, at most 1024. With 0, none are received. */
    uint64_t broadcasts_max;
    /* Service number, 0..65535. A messenger receives only messages for its service, and sends to
     * the same service unless a message names another. Services give the shards of an application,
     * or parts such as queries and repair, their own threads and queues. A member with no messenger
     * for the service refuses the connection. Broadcasts reach all services. */
    uint64_t service;
    /* If 32 requests for an idle member are all that is waiting to be sent, they are flushed before
     * the next poll, provided that they total at least this many bytes; default 0. The early flush
     * lets both sides work concurrently, but costs a write and a wake-up. Set it to 16384 to save
     * CPU time when pipelining small requests to one member. */
    uint64_t early_flush_bytes;
};

/* Creates a messenger for the calling thread. `options` may be NULL.
 *
 * In an encrypted cluster, the first call loads libgcrypt if it is installed. An application that
 * uses libgcrypt itself should initialize it before this call.
 *
 *   HENGE_INVALID      An option is out of range or unknown to this library.
 *   HENGE_FULL         The node already has 192 messengers, or the runtime has readers_max
 *                      readers. The log says which.
 *   HENGE_UNSUPPORTED  A custom or the `memory` transport is in use without `threads = 0`.
 *   HENGE_SYSTEM       A system call failed; the log names it.
 *
 * [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_messenger_create(struct henge_node *node, const struct henge_messenger_options *options,
                       struct henge_messenger **messenger_out);

/* Begins a graceful stop. The messenger accepts no more connections, and rejects new requests
 * without an event. Keep polling, replying and sending until HENGE_MESSENGER_FINISHED, which
 * follows within timeout_ms, and then destroy it. Further calls have no effect. [non-blocking] */
HENGE_PUBLIC void henge_messenger_finish(struct henge_messenger *messenger, unsigned timeout_ms);

/* Closes all connections and frees the messenger. Requests in flight are dropped without an event,
 * and unsent messages are lost, so call henge_messenger_finish first. [may block] */
HENGE_PUBLIC void henge_messenger_destroy(struct henge_messenger *messenger);

/* Returns a file descriptor for poll, epoll or io_uring that is readable when henge_messenger_poll
 * has work to do. The messenger owns it: do not read from it or close it. [wait-free] */
HENGE_PUBLIC int henge_messenger_fd(const struct henge_messenger *messenger);

/* Performs pending I/O. Call it after sending, whenever the descriptor is readable, and at
 * *next_ns_out. Times are CLOCK_MONOTONIC. *next_ns_out is now_ns if work remains or an event is
 * waiting, and UINT64_MAX if nothing is scheduled. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_messenger_poll(struct henge_messenger *messenger, uint64_t now_ns, uint64_t *next_ns_out);

/* Sends what is queued, and sets *next_ns_out like henge_messenger_poll, but does not look for
 * input, which saves a system call. An event loop calls it just before it sleeps. It must still
 * call henge_messenger_poll when the descriptor is readable or that time has come.
 * [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_messenger_flush(struct henge_messenger *messenger, uint64_t now_ns, uint64_t *next_ns_out);

/* Blocking variant of henge_messenger_poll for threads without an event loop. Performs pending I/O,
 * and sleeps until an event may be available or the timeout expires. [may block, timeout_ms] */
HENGE_PUBLIC enum henge_status henge_messenger_wait(struct henge_messenger *messenger,
                                                    unsigned timeout_ms);

enum henge_message_target {
    /* A given owner of `hash` in the current ring, for writes and quorums. It does not fail over:
     * the storage policy and a managed topology keep a member in the ring while it is down, and
     * the call then returns HENGE_GONE. */
    HENGE_TO_OWNER = 0,
    HENGE_TO_MEMBER, /* the member in `slot` */
    /* The primary of `hash` (henge_view_primary), or its first owner in gossip mode. A receiver
     * that is not the primary in its own epoch redirects the message. That is not a fence: the
     * receiver must still follow henge/primary.h. */
    HENGE_TO_PRIMARY,
    /* The owner of `hash` that henge_view_locate chooses: the first one that is up. Use it for
     * reads that any owner can serve. If the chosen owner fails before it replies, so does the
     * request. It goes to the next one only with `retries`, and never if it is in doubt. */
    HENGE_TO_LIVE_OWNER
};

struct henge_message {
    size_t size_bytes;
    enum henge_message_target target;
    uint64_t hash; /* all targets but TO_MEMBER: the key's hash, from henge_ring_hash */
    /* TO_OWNER: `owner` is the receiver's index in the key's preference list, where 0 is the
     * first owner. The receiver accepts the message if it is among the first `owners` owners; 0
     * means `owner` + 1. With three replicas, send to owners 0, 1 and 2 with `owners` = 3.
     * TO_LIVE_OWNER: `owner` is 0, and `owners` is the `replicas` argument of henge_view_locate. */
    uint32_t owner;
    uint32_t owners;
    uint32_t slot;       /* TO_MEMBER */
    uint32_t timeout_ms; /* request timeout; 0 = 1000. From 500 up, it may fire 10 ms early */
    /* TO_MEMBER: deliver only to this generation of the member; 0 accepts any generation. */
    uint64_t generation;
    const void *payload; /* may be reused as soon as the call returns */
    size_t payload_bytes;
    void *context; /* requests only: returned in the completion event */
    /* If the receiver is the wrong one for `hash`, fail the request with HENGE_STALE instead of
     * redirecting it. Use this for quorums, which must count each member only once. */
    bool no_redirect;
    /* With has_service, the message goes to this service of the member, even after a redirect.
     * Otherwise it goes to the sending messenger's own service, and `service` must be 0. Each
     * service of a member has a separate connection and queue. */
    uint64_t service;
    bool has_service;
    /* Requests only: repeat the request after every failure that proves that it was not executed,
     * until timeout_ms. Each attempt finds the receiver in the current view, and TO_LIVE_OWNER
     * tries all owners that are up. TO_MEMBER ends when that generation of the member is gone. At
     * the deadline, the status is that of the last failure. A request in doubt is never repeated.
     * Later requests may overtake one that is retried. */
    uint64_t retries; /* true or false */
};

/* Sends a one-way message. It can be lost if the connection closes, or if it is redirected and the
 * new owner is unreachable or does not own the key either.
 *
 *   HENGE_FULL       Backpressure: queue_bytes_max has been reached for this member and service,
 *                    or for one to which its returned messages were redirected.
 *                    HENGE_MESSAGE_WRITABLE follows. Also returned, with a log message but no later
 *                    event, if connections_max has been reached.
 *   HENGE_GONE       The member is DEAD or LEFT, or its address is outside the `networks` setting.
 *                    For TO_LIVE_OWNER, none of the owners is up.
 *   HENGE_NOT_FOUND  No member has this slot and generation, or the hash has no such owner or
 *                    no primary.
 *   HENGE_INVALID    The payload exceeds message_bytes_max, `owners` exceeds
 *                    HENGE_ROUTE_OWNERS_MAX, or `owner` is not below both that limit and a nonzero
 *                    `owners`. TO_LIVE_OWNER has no `owners`, or has an `owner`. `service` is set
 *                    without has_service, exceeds 65535, or is HENGE_SERVICE_DAEMON while the
 *                    messenger's own is not.
 *
 * Messages are batched, so that many small ones share one system call and one encrypted record. A
 * batch is sent by the next henge_messenger_poll, flush or wait, or earlier once more than 60 KiB
 * are queued for one connection (see also early_flush_bytes). [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_send(struct henge_messenger *messenger,
                                                           const struct henge_message *message);

/* Sends a request. The status codes are those of henge_send, plus HENGE_FULL if requests_max
 * requests are in flight. No HENGE_MESSAGE_WRITABLE follows in that case: retry after the next
 * HENGE_REQUEST_ENDED.
 *
 * With `retries`, a full queue and a key without a receiver are retried too, so the call succeeds.
 * The messenger keeps a copy of the payload, and returns HENGE_FULL as for requests_max while the
 * copies of more than 320 bytes add up to four times queue_bytes_max.
 *
 * After HENGE_OK, exactly one HENGE_REQUEST_ENDED with this ID follows, unless the request is
 * cancelled. A messenger never reuses an ID. `id_out` may be NULL. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_request(struct henge_messenger *messenger,
                                                              const struct henge_message *message,
                                                              uint64_t *id_out);

/* Cancels a request locally, so that no event follows. A queued request is still sent: cancelling
 * frees no queue space, and the receiver may still execute it. Returns HENGE_NOT_FOUND if the
 * request has already completed, in which case its event may still be queued. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_cancel(struct henge_messenger *messenger,
                                                             uint64_t id);

/* Replies to a request, at any time after its HENGE_REQUEST_RECEIVED event.
 *
 *   HENGE_NOT_FOUND  The connection has closed, which failed the request.
 *   HENGE_FULL       Backpressure: the reply was not queued. Keep it, and retry after the next
 *                    HENGE_MESSAGE_WRITABLE, or the request times out. Never returned to an
 *                    application that replies to each request before dequeuing the next event.
 *                    henge_stats counts these calls in replies_refused.
 *   HENGE_INVALID    The payload exceeds message_bytes_max.
 *
 * [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_reply(struct henge_messenger *messenger,
                                                            uint64_t id, const void *payload,
                                                            size_t payload_bytes);
/* Rejects a request. The sender sees HENGE_REFUSED with `in_doubt` false. The status codes are
 * those of henge_reply. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_reject(struct henge_messenger *messenger,
                                                             uint64_t id);

/* Variants of henge_send, henge_request and henge_reply that prepend `header` to the payload, so
 * that the application need not copy a header and a value into one buffer. The receiver sees a
 * single payload, and message_bytes_max applies to the total. `header` may have any length, and may
 * be NULL if header_bytes is 0. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_send_with_header(struct henge_messenger *messenger, const struct henge_message *message,
                       const void *header, size_t header_bytes);
/* See henge_send_with_header. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_request_with_header(struct henge_messenger *messenger, const struct henge_message *message,
                          const void *header, size_t header_bytes, uint64_t *id_out);
/* See henge_send_with_header. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_reply_with_header(struct henge_messenger *messenger, uint64_t id, const void *header,
                        size_t header_bytes, const void *payload, size_t payload_bytes);

enum { HENGE_BROADCAST_BYTES_MAX = 512 };

/* Broadcasts a short notification, such as "reload the schema", to all live members.
 *
 *     struct henge_messenger_options options = {.size_bytes = sizeof(options),
 *                                               .broadcasts_max = 64};
 *     ...
 *     henge_broadcast(messenger, "reload", 6);
 *
 * Every messenger with a nonzero broadcasts_max receives it once as HENGE_BROADCAST_RECEIVED,
 * including those of this node and the caller itself. Broadcasts spread by gossip, typically within
 * milliseconds. Delivery is best effort and unordered: a member that is partitioned or down at the
 * time misses the broadcast (docs/messaging.md). Keep state that must not be lost in your store,
 * and broadcast only the fact that it has changed.
 *
 * The payload is copied.
 *
 *   HENGE_FULL     This node has exceeded the rate limit of 8 per second, with bursts of 16.
 *   HENGE_INVALID  The payload exceeds HENGE_BROADCAST_BYTES_MAX, or does not fit in one datagram
 *                  (datagram_bytes).
 *
 * [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_broadcast(struct henge_messenger *messenger, const void *payload, size_t payload_bytes);

enum henge_message_event_type {
    HENGE_MESSAGE_RECEIVED = 0, /* a one-way message */
    HENGE_REQUEST_RECEIVED,     /* respond with henge_reply or henge_reject */
    HENGE_REQUEST_ENDED,        /* a request sent by this messenger has completed */
    /* A full queue for `slot` has drained: retry the calls that returned HENGE_FULL. Replies have a
     * separate queue, as does each service, and the event does not say which one it is. If a
     * retry finds its queue full, another event follows. */
    HENGE_MESSAGE_WRITABLE,
    /* The following require a nonzero broadcasts_max. */
    HENGE_BROADCAST_RECEIVED, /* the member in `slot` called henge_broadcast */
    HENGE_BROADCASTS_MISSED,  /* the receive queue overflowed, and `missed` were dropped */
    /* Follows henge_messenger_finish, once. The status is HENGE_OK if every request has completed,
     * whether received or sent, and otherwise HENGE_TIMEOUT. */
    HENGE_MESSENGER_FINISHED
};

struct henge_message_event {
    enum henge_message_event_type type;
    /* The result of a REQUEST_ENDED:
     *   HENGE_OK       The payload is the reply.
     *   HENGE_TIMEOUT  No reply arrived in time.
     *   HENGE_REFUSED  The receiver rejected it, is finishing, has no messenger that serves the
     *                  service, or is at connections_max.
     *   HENGE_STALE    None of the members tried owns the key in its own ring.
     *   HENGE_GONE     The member died, left or restarted, or the connection closed.
     *   HENGE_FULL     The redirect was blocked by queue_bytes_max or connections_max.
     * With `retries`, it may also be a status that henge_request would otherwise have returned. */
    enum henge_status status;
    bool in_doubt;       /* failed REQUEST_ENDED: the receiver may have executed it */
    bool is_routed;      /* RECEIVED: addressed to an owner of `hash` */
    uint32_t slot;       /* the peer; HENGE_NO_SLOT if it is not in a view yet */
    uint32_t timeout_ms; /* REQUEST_RECEIVED: the sender's timeout, counted from its call */
    uint64_t id;         /* request ID */
    uint64_t hash;       /* RECEIVED */
    void *context;       /* REQUEST_ENDED: as passed with the request */
    /* 8-byte aligned. Valid until this messenger's next poll, flush, wait or `next` call. */
    const void *payload;
    size_t payload_bytes;
    uint64_t missed; /* BROADCASTS_MISSED */
    uint64_t unused[3];
};

/* Dequeues the next event. Returns HENGE_EMPTY if there is none: poll or wait. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_messenger_next(struct henge_messenger *messenger, struct henge_message_event *event_out);

#ifdef __cplusplus
}
#endif
#endif
