/* services/messenger/messenger_internal.h - the parts of a messenger.
 *
 * Each file calls only the files below it.
 *
 *   messenger.c    create, destroy
 *   polling.c      poll, wait, and the transport's callbacks
 *   receiving.c    turns received messages into events
 *   redirects.c    resends returned messages, and throttles the connections that return them
 *   sampler.c      walks the connections periodically, and notices those that wait for input
 *   links.c        records what the connections show about the links to members
 *   probes.c       tests the links that have symptoms
 *   sending.c      the public send calls
 *   retries.c      resends the requests that were not executed
 *   targets.c      resolves a message's target, and selects its connection
 *   closing.c      closes connections gracefully, when a member leaves or the messenger finishes
 *   upkeep.c       closes connections that are idle, broken, or whose member is gone
 *   connection.c   the connection lifecycle: connect, accept, retry, close
 *   handshake.c    the exchange of hellos, and session key derivation
 *   requests.c     the requests in flight, their deadlines and completion
 *   retry.c        the copies of requests that may be resent
 *   outbox.c       packs messages into records, and writes them to the transport
 *   blocks.c       the buffers of outgoing records
 *   backpressure.c reports that a full queue has drained
 *   yielding.c     yields the CPU to the threads that answer probes
 *   limit_log.c    logs the limits that are reached
 *   input.c        receive buffers
 *   message.c      encodes message headers and hellos
 *   broadcasts.c   messages to all members, which travel by gossip
 *
 * After the handshake (message.h), a connection carries records:
 *
 *     record:  u32 text bytes, u8 part (enum record_part), u8 key id, u16 0, text, tag
 *     text:    whole messages, or one part of a message that is larger than a record
 *
 * The key ID is 0, except in the first record after the sender has switched to another cluster key.
 * That key is then mixed into the session key for this direction (seal_session_mix). A connection
 * therefore survives a key rotation, but an attacker who has only the old key cannot continue it.
 *
 * All state is owned by the thread that created the messenger. */
#ifndef SERVICES_MESSENGER_MESSENGER_INTERNAL_H
#define SERVICES_MESSENGER_MESSENGER_INTERNAL_H

#include "base/assert.h"
#include "base/caller_struct.h"
#include "base/clock.h"
#include "base/heap.h"
#include "base/inlining.h"
#include "base/list.h"
#include "base/log_pace.h"
#include "base/map.h"
#include "services/messenger/extensions.h"
#include "services/messenger/limit.h"
#include "services/messenger/message.h"
#include "services/messenger/retry.h"
#include "services/messenger/sampler_state.h"
#include "services/messenger/send_queue.h"
#include "core/queues/inbox.h"
#include "core/roles/messenger_io.h"
#include "core/service/service.h"
#include "henge/messenger.h"
#include "io/crypto/seal.h"
#include "io/crypto/seal_session.h"
#include "io/transport/transport.h"
#include "membership/wire/outbox.h"

enum {
    CONNECTIONS_MAX = 32768,
    REQUESTS_MAX = 1 << 20,
    MESSAGE_BYTES_MAX = 1 << 30,
    RECEIVED_RECORD_MAX = 128 * 1024, /* other versions send larger ones */
    INPUT_BYTES = 2 * RECEIVED_RECORD_MAX,
    HELLO_FRAME_BYTES_MAX = 2 + SEAL_OVERHEAD_BYTES + HELLO_PAYLOAD_BYTES_MAX,
    /* A messenger's memory follows its traffic, not its number of connections. While it uses less
     * than these amounts, a connection gets buffers that are large enough for full speed. Beyond
     * them, it gets only what its current messages need. */
    FULL_BLOCKS_SHARED = 64,
    INPUT_SHARED_BYTES = 8 << 20,
    INPUT_BYTES_MIN = 2 * 1024,
    TARGETS_CACHED = 256
};

/* How long the connections of a member that has left stay usable. henge/messenger.h states it. */
#define LEAVE_GRACE_NS (5 * NS_PER_S)

enum connection_state {
    CONNECTION_CONNECTING = 0,
    CONNECTION_HANDSHAKING, /* client: waiting for the server's hello */
    CONNECTION_RETRYING,    /* client: the server has closed during the handshake */
    CONNECTION_OPEN,
    CONNECTION_CLOSING
};

struct connection {
    uint32_t stream; /* its slot is the connection's index */
    uint32_t serial; /* server: the high half of its request IDs */
    enum connection_state state;
    bool is_server;
    uint16_t service; /* of the server */

    /* The peer. */
    char name[HENGE_NAME_BYTES];
    uint64_t generation;
    uint64_t run;                 /* from its hello */
    struct henge_address address; /* client: the address that it connects to */
    uint32_t slot; /* in view messenger.view_number, or HENGE_NO_SLOT if absent from it */

    /* From the peer's hello. */
    uint8_t inbox;
    uint16_t messenger_id;
    uint8_t features;

    /* The client's handshake. */
    uint32_t retries;
    uint32_t failures;   /* weighted count of the attempts that the server may have refused */
    uint64_t attempt_ns; /* when it started connecting, and later when it sent its hello */
    bool was_hello_late;
    uint64_t retry_ns;

    struct seal_offer offer; /* until the handshake completes */
    struct seal_session session;
    uint64_t own_key, peer_key; /* fingerprints of the cluster key that each side used last */
    uint8_t hello_out[HELLO_FRAME_BYTES_MAX];
    uint32_t hello_bytes, hello_written;

    struct send_queue queues[QUEUE_KINDS];
    enum queue_kind writing; /* whose first block was sealed last */
    uint64_t blocks_made;
    uint64_t overtaking_bytes; /* sent from the main queue since the last bulk record */
    uint64_t expires_ns;       /* no queued reply expires before this */
    bool has_had_bulk;
    bool is_writing;
    bool cannot_write;    /* the peer accepts no more data, but its remaining input is still read */
    bool is_input_paused; /* its input is paused until the queue has space for replies */

    /* redirects.c */
    struct connection *throttled_by; /* the overfull queue that it waits for, or NULL */
    bool owes_writable;              /* the throttle has made a call return HENGE_FULL */
    bool has_throttled;              /* other connections may be waiting for this one */

    uint64_t received_bytes; /* since it was opened */
    uint8_t *in;
    uint32_t in_capacity;
    uint32_t in_start;
    uint32_t in_end;
    uint32_t text_end; /* end of the decrypted record at in_start; 0 = none */
    bool is_reading;
    struct shared_bytes *large; /* reassembles a message that spans records */
    uint64_t large_bytes;
    uint64_t large_wanted;

    /* closing.c */
    uint64_t close_ns;           /* when it closes at the latest, or TIME_NEVER */
    uint64_t requests_queued;    /* client: in the main queue, since it was opened */
    uint64_t requests_withdrawn; /* client: those of them that were never sent */
    uint64_t requests_read;      /* server */
    int64_t requests_unanswered; /* server: of those that the application has received */
    bool has_said_goodbye;

    /* upkeep.c */
    uint64_t quiet_ns;
    uint64_t blocks_seen; /* blocks_made at the last check */
    uint64_t ping_block;  /* the block of the outstanding ping; 0 = none */
    bool was_unresponsive;
    bool has_expired;      /* it has been idle for too long, and the next pong may close it */
    bool is_authenticated; /* a record from the peer has been decrypted */

    struct connection_monitor monitor;
    uint16_t tried_service; /* that a trial asks for */

    /* Requests that have timed out or were cancelled, and may still be answered: requests.c. */
    uint64_t abandoned_count;
    uint32_t abandoned_sum; /* of their numbers */
    uint64_t abandoned_id;  /* a lower bound on their IDs; 0 = none */

    struct list_link live;      /* messenger.live */
    struct list_link retrying;  /* messenger.retrying */
    struct list_link closing;   /* messenger.closing: has a close_ns */
    struct list_link sending;   /* messenger.sending: has something to write */
    struct list_link receiving; /* messenger.receiving or .unattended: has unprocessed input */
    struct list_link writable;  /* messenger.writable: HENGE_MESSAGE_WRITABLE is due */
    struct list_link requests;  /* its requests: request.link */
    struct list_link overdue;   /* those past their deadline, by input_mark: request.due */
};

struct request {
    uint64_t id;              /* see requests.c */
    bool in_doubt;            /* once ended */
    uint32_t slot;            /* of the member */
    enum henge_status status; /* once ended */
    /* NULL between two attempts, and once ended. */
    struct connection *connection;
    struct retry *retry;   /* NULL without `retries`, and once ended */
    struct list_link link; /* connection.requests; messenger.unexecuted, .ended or .free_requests */
    uint64_t block;        /* the first of the connection's blocks that contains it */
    uint32_t offset;       /* in the text of that block */
    enum queue_kind queue;
    uint64_t sequence; /* among the connection's requests_queued, from 1; 0 in the bulk queue */
    void *context;
    uint64_t deadline_ns; /* between two attempts: the end of the backoff */
    struct list_link due; /* messenger.due or connection.overdue; neither: messenger.deadlines */
    uint64_t input_mark;  /* once overdue: how many bytes had arrived on the connection by then */
};

/* The deadline_ns of a request that times out unless the input up to its mark has the reply. */
enum { REQUEST_OVERDUE = 0 };

struct messenger_settings {
    uint32_t connections_max;
    uint32_t requests_max;
    uint64_t message_bytes_max;
    uint64_t queue_bytes_max;
    uint64_t total_bytes_max; /* for all send queues, and again for the copies of large requests */
    uint16_t service;
    uint64_t early_flush_bytes;
    bool is_client;
};

/* The progress of henge_messenger_finish. */
enum finish_state { FINISH_NOT_BEGUN = 0, FINISH_WAITING, FINISH_EVENT_DUE, FINISH_REPORTED };

struct finish {
    enum finish_state state;
    enum henge_status status; /* of the event */
    uint64_t deadline_ns;
};

/* See yielding.h. */
struct yielding {
    uint64_t checked_ns; /* the last check, or the last wake-up */
    uint64_t busy_bytes; /* of records since the last check */
};

struct henge_messenger {
    struct henge_node *node;
    struct service_env *env;
    struct memory *memory;
    struct messenger_settings settings;
    uint32_t forks; /* registry_forks of its process */
    struct henge_reader *reader;
    struct inbox *inbox;
    /* A dedicated transport, or with `threads = 0` the runtime's, which henge_runtime_poll
     * drives. */
    struct transport *transport;
    bool shares_transport;
    struct transport_sink sink;
    int descriptor; /* the transport's */
    uint32_t endpoint;
    struct seal_sender sender; /* nonces for hellos */
    struct seal_run run;       /* sent in hellos: io/crypto/seal.h */
    uint64_t generation;       /* of the node */
    struct yielding yielding;
    uint64_t view_number; /* the view that the connections were last checked against */

    struct connection **connections; /* indexed by stream slot; grows */
    uint32_t connections_capacity;
    struct list_link live; /* the connections that are not CLOSING */
    uint32_t live_count, incoming_count;
    struct map by_member;           /* target_key -> stream that was opened to it */
    struct map by_serial;           /* serial of a server -> its stream */
    struct connection *last_source; /* caches the last by_serial lookup, or NULL */
    uint32_t last_serial;
    struct map inbox_of_member; /* target_key -> `inbox` for the next hello */
    struct list_link retrying, closing, sending, receiving, writable;
    struct finish finish;
    uint64_t left_ns; /* when it saw that its node has left, or TIME_NEVER */
    /* Clients with input but no requests. It cannot contain events, so polling processes it: an
     * application that only sends need not take events. */
    struct list_link unattended;
    bool is_managed;      /* the view of view_number has an epoch */
    bool is_reconnecting; /* see polling.c */
    struct sampler sampler;
    uint64_t input_bytes; /* of the receive buffers above INPUT_BYTES_MIN */

    /* A pool of full-size blocks. It keeps enough for a full queue, because faulting in new pages
     * costs more than copying a block. */
    struct block *free_blocks;
    uint64_t free_blocks_count;
    uint64_t used_blocks_count;
    uint64_t queued_bytes; /* the capacity of the blocks in all main queues */

    struct request *requests;
    uint32_t requests_used;     /* those from this index on have never been used */
    uint32_t requests_count;    /* in flight, or with an event that has not been taken */
    struct request **by_number; /* by id & number_mask; NULL = free */
    uint32_t number_mask;
    uint64_t last_id;
    uint64_t wrap_check_id; /* see requests_check_wrap */
    struct list_link free_requests, ended;
    struct list_link unexecuted; /* requests that the next poll retries */
    struct retry_pool retry_pool;
    struct list_link due;  /* requests, earliest deadline first */
    struct heap deadlines; /* of the other requests, by index */

    struct messenger_broadcasts *broadcasts; /* broadcasts.c; NULL: not used yet */

    /* The payload of the last event, which the next call releases. */
    struct shared_bytes *lent;

    char name[HENGE_NAME_BYTES];
    struct log_pace limit_paces[LIMITS];

    struct connection *targets[TARGETS_CACHED]; /* a cache of by_member: see target_entry */
    struct messenger_io io;
    struct keys_copy keys;
    struct aead aead;
};

static inline const struct seal_keyring *messenger_keyring(struct henge_messenger *messenger) {
    return &shared_keys_get(messenger->io.keys, &messenger->keys)->keyring;
}

/* Comparing numbers is safe, because a view's number is published before the view. */
static inline bool messenger_has_current_view(const struct henge_messenger *messenger) {
    return counter_get(messenger->env->gossip.view_number) == messenger->view_number;
}

static inline bool connection_has_unsent(const struct connection *connection) {
    return connection->queues[QUEUE_MAIN].first != NULL ||
           connection->queues[QUEUE_BULK].first != NULL;
}

static inline bool connection_has_sent(const struct connection *connection) {
    return connection->queues[QUEUE_MAIN].begun > 0 || connection->queues[QUEUE_BULK].begun > 0;
}

/* connection.c */
/* Connects to a member. Returns NULL if connections_max are open, or if out of memory. */
struct connection *connection_open(struct henge_messenger *messenger,
                                   const struct henge_member *member, uint16_t service);
/* Identifies a client's connection in by_member and inbox_of_member. */
static inline uint64_t target_key(uint32_t slot, uint16_t service) {
    return (uint64_t)service << 32 | slot;
}
static inline uint64_t connection_key(const struct connection *connection) {
    return target_key(connection->slot, connection->service);
}
/* The cache is direct-mapped. An entry is NULL, or a connection to any target that maps to it. */
static inline struct connection **target_entry(struct henge_messenger *messenger, uint32_t slot,
                                               uint32_t service) {
    return &messenger->targets[(slot * 37 + service) % TARGETS_CACHED];
}
/* Accepts a connection from another member, and takes ownership of its descriptor. */
void connection_accept(struct henge_messenger *messenger, const struct inbox_connection *accepted,
                       const struct henge_view *view);
/* Fails its requests with `status`. The transport releases the stream later. */
void connection_close(struct henge_messenger *messenger, struct connection *connection,
                      enum henge_status status);
/* Called when the transport has released the stream. */
void connection_closed(struct henge_messenger *messenger, struct connection *connection);
void connection_free(struct henge_messenger *messenger, struct connection *connection);
/* Returns NULL if the stream no longer exists. */
struct connection *connection_find(const struct henge_messenger *messenger, uint32_t stream);
void connection_connected(struct henge_messenger *messenger, struct connection *connection);
/* Called when the stream has reached end of file, or has failed. */
void connection_lost(struct henge_messenger *messenger, struct connection *connection);
/* Starts the retries that are due. */
void connections_retry(struct henge_messenger *messenger, uint64_t now_ns);
/* Returns TIME_NEVER if no retry is pending. */
uint64_t connections_retry_deadline(const struct henge_messenger *messenger);
/* Calls input_read, and closes the connection if that fails. */
void connection_read(struct henge_messenger *messenger, struct connection *connection);
void connection_written(struct henge_messenger *messenger, struct connection *connection,
                        uint32_t bytes);
void connection_received(struct henge_messenger *messenger, struct connection *connection,
                         uint32_t bytes);
/* Has closing.c close it by this time. A client's connection accepts no new messages meanwhile. */
void connection_close_by(struct henge_messenger *messenger, struct connection *connection,
                         uint64_t close_ns);
/* Updates its slot, and closes it if its member is gone: gracefully if it has left. */
void connection_check(struct henge_messenger *messenger, struct connection *connection,
                      const struct henge_view *view);

/* backpressure.c */
/* Called when one of the connection's queues is no longer full. */
void connection_drained(struct henge_messenger *messenger, struct connection *connection,
                        enum queue_kind kind);

/* handshake.c */
/* Builds this side's hello in connection.hello_out. */
void handshake_begin(struct henge_messenger *messenger, struct connection *connection);
/* Derives the session keys from the peer's hello. Returns false if it is unacceptable. */
bool handshake_finish(struct henge_messenger *messenger, struct connection *connection,
                      const struct hello *hello, uint8_t key_id);
enum handshake_result { HANDSHAKE_DONE, HANDSHAKE_INCOMPLETE, HANDSHAKE_FAILED };
/* Client: consumes the server's hello from the input, and finishes the handshake. */
enum handshake_result handshake_receive(struct henge_messenger *messenger,
                                        struct connection *connection);

/* input.c */
/* Starts the next read, once all complete records have been processed. This invalidates pointers
 * into the input. Returns false if out of memory. */
bool input_read(struct henge_messenger *messenger, struct connection *connection);
void input_free(struct henge_messenger *messenger, struct connection *connection);

/* sampler.c */
/* Samples or checks the connections, if that is due. */
void sampler_step(struct henge_messenger *messenger, uint64_t now_ns);
uint64_t sampler_deadline(const struct henge_messenger *messenger);
/* Called when the peer has closed, reset or refused the connection. */
void sampler_connection_failed(struct henge_messenger *messenger,
                               const struct connection *connection);

/* upkeep.c */
/* Closes the connection if it is idle or broken. `elapsed_ns` is the time since the last check. */
void upkeep_check(struct henge_messenger *messenger, struct connection *connection,
                  uint64_t elapsed_ns);
/* A handshake is as good as a ping. */
static inline bool connection_awaits_pong(const struct connection *connection) {
    return connection->ping_block != 0 || connection->state == CONNECTION_HANDSHAKING;
}
/* Pings the server of an open connection, unless a ping is outstanding or it is too old. */
void connection_ping(struct henge_messenger *messenger, struct connection *connection);
/* The server has answered a ping. */
void connection_ponged(struct henge_messenger *messenger, struct connection *connection);
/* Checks the connections against the view, if it is new. Call it inside a read-side critical
 * section. */
void messenger_check_view(struct henge_messenger *messenger, const struct henge_view *view);
/* Call it before request_begin when last_id has reached wrap_check_id. May close connections. */
void requests_check_wrap(struct henge_messenger *messenger);

/* blocks.c */
/* Returns the first block for a message of `bytes`, and reserves any others that it needs for
 * block_take. `queued_bytes` are ahead of it. Returns NULL if out of memory. */
struct block *block_for(struct henge_messenger *messenger, uint64_t queued_bytes, uint64_t bytes);
struct block *block_take(struct henge_messenger *messenger);
void block_give(struct henge_messenger *messenger, struct block *block);
void blocks_free(struct henge_messenger *messenger);

/* outbox.c */
/* A payload in two buffers. The length of the second follows from the message's payload_bytes. */
struct payload {
    const void *prefix;
    size_t prefix_bytes;
    const void *rest;
    struct shared_bytes *shared; /* contains `rest`, which then need not be copied; or NULL */
};
/* Adds a message. A large one may be written before the call returns. */
enum henge_status outbox_add_split(struct henge_messenger *messenger, struct connection *connection,
                                   enum queue_kind kind, const struct messenger_header *header,
                                   struct payload payload);
/* The same for the main queue, and a payload that consists of `name`, unless that is NULL, and
 * `payload`. */
static inline enum henge_status outbox_add(struct henge_messenger *messenger,
                                           struct connection *connection,
                                           const struct messenger_header *header,
                                           const char name[HENGE_NAME_BYTES], const void *payload) {
    return outbox_add_split(
        messenger, connection, QUEUE_MAIN, header,
        (struct payload){name, name != NULL ? HENGE_NAME_BYTES : 0, payload, NULL});
}
/* The queue for a small message that must arrive after all earlier ones. */
static inline enum queue_kind outbox_rear(const struct connection *connection) {
    return connection->queues[QUEUE_BULK].first != NULL ? QUEUE_BULK : QUEUE_MAIN;
}
/* Adds a ping or a pong. It overtakes nothing, because it acknowledges and times what is ahead. */
static inline bool outbox_add_control(struct henge_messenger *messenger,
                                      struct connection *connection, enum message_kind kind) {
    const struct messenger_header header = {.kind = (uint8_t)kind};
    return outbox_add_split(messenger, connection, outbox_rear(connection), &header,
                            (struct payload){0}) == HENGE_OK;
}
/* Fast path: appends the message if it fits in the main queue's last record, as most do. Returns
 * false otherwise. */
static inline bool outbox_append(struct connection *connection,
                                 const struct messenger_header *header, struct payload payload) {
    struct send_queue *queue = &connection->queues[QUEUE_MAIN];
    struct block *block = queue->last;
    const uint64_t bytes = message_bytes(header);
    if (!block_has_space(block, bytes) || payload.rest == NULL ||
        list_is_empty(&connection->sending)) {
        return false;
    }
    uint8_t *to = block->record + RECORD_HEADER_BYTES + block->text_bytes;
    block->text_bytes += (uint32_t)bytes;
    queue->unsent_bytes += bytes;
    store_u64(to + bytes - 8, 0); /* some of these may be padding */
    messenger_header_write(header, to);
    to += messenger_header_bytes(header);
    if (payload.prefix_bytes > 0) {
        memcpy(to, payload.prefix, payload.prefix_bytes);
    }
    memcpy(to + payload.prefix_bytes, payload.rest, header->payload_bytes - payload.prefix_bytes);
    return true;
}
/* Removes a request from the queue, so that it is never sent. Its block must not be sealed. */
void outbox_withdraw(struct henge_messenger *messenger, const struct request *request);
/* Starts writing the hello or the queued records, unless a write is in progress. */
void outbox_write(struct henge_messenger *messenger, struct connection *connection);
void outbox_written(struct henge_messenger *messenger, struct connection *connection,
                    uint32_t bytes);
/* Sets the deadline of the large reply, of `bytes`, that has just been added. */
void outbox_expire_at(struct connection *connection, uint64_t bytes, uint64_t deadline_ns);
/* Replaces the large replies that are past their deadline with empty ones. */
void outbox_expire(struct henge_messenger *messenger, struct connection *connection);
void outbox_free(struct henge_messenger *messenger, struct connection *connection);

/* requests.c */
/* This is below 2^32 by more than the number of IDs that one request_begin can skip. */
#define ABANDONED_AGE_MAX ((UINT64_C(1) << 32) - UINT64_C(4) * REQUESTS_MAX)
/* Schedules requests_check_wrap for when this request is ABANDONED_AGE_MAX ids old. */
void requests_wrap_check_schedule(struct henge_messenger *messenger, uint64_t abandoned_id);
bool requests_init(struct henge_messenger *messenger);
void requests_deinit(struct henge_messenger *messenger);
/* Returns NULL if requests_max are in flight. */
struct request *request_begin(struct henge_messenger *messenger, uint64_t deadline_ns,
                              void *context);
/* Call it right after adding the request's message, of `bytes`, to the connection. */
void request_attach(struct henge_messenger *messenger, struct request *request,
                    struct connection *connection, enum queue_kind kind, uint64_t bytes);
/* Returns true if the receiver may have seen the request, which must not have ended. */
static inline bool request_may_be_delivered(const struct request *request) {
    ASSERT(request->connection != NULL);
    return request->block <= request->connection->queues[request->queue].begun;
}
/* Returns the request whose ID has this low half, or NULL. */
struct request *request_find(const struct henge_messenger *messenger, uint32_t number);
/* Stops waiting for the reply to a request that has been sent, or will be. */
void request_abandon(struct henge_messenger *messenger, const struct request *request);
/* Called when the reply to an abandoned request arrives. */
void request_answered_late(struct connection *connection, uint32_t number);
/* Ends a request that has not been executed, unless it may be retried. */
void request_fail(struct henge_messenger *messenger, struct request *request,
                  enum henge_status status);
/* Sets the deadline of a request that has been taken from messenger.unexecuted. Unless it is
 * attached by then, it returns to that list. */
void request_schedule(struct henge_messenger *messenger, struct request *request,
                      uint64_t deadline_ns);
/* Queues the request's completion event. */
void request_end(struct henge_messenger *messenger, struct request *request,
                 enum henge_status status, bool in_doubt);
/* Frees the request once its event has been delivered, or is not wanted. */
void request_release(struct henge_messenger *messenger, struct request *request);
void requests_end_all(struct henge_messenger *messenger, struct connection *connection,
                      enum henge_status status);
void requests_expire(struct henge_messenger *messenger, uint64_t now_ns);
/* Call it once all complete records received on the connection have been processed. */
void requests_expire_overdue(struct henge_messenger *messenger, struct connection *connection);
/* Returns TIME_NEVER if no request is in flight. */
uint64_t requests_deadline(const struct henge_messenger *messenger);

/* redirects.c */
/* Forwards a message that `source` has returned to the owner that it named. `header` is the
 * original header. `request` is NULL for a one-way message. */
void message_redirect(struct henge_messenger *messenger, struct connection *source,
                      struct request *request, struct messenger_header header,
                      const char owner[HENGE_NAME_BYTES], const void *payload);

/* retries.c */
/* Resends, delays or ends each request in messenger.unexecuted. */
void retries_step(struct henge_messenger *messenger, uint64_t now_ns);

/* targets.c */
/* Finds the receiver of a message. Returns HENGE_GONE if its key has owners, but none that the
 * target accepts. */
enum henge_status target_slot(const struct henge_view *view, const struct henge_message *message,
                              uint32_t *slot_out);
static inline uint64_t target_generation(const struct henge_message *message) {
    return message->target == HENGE_TO_MEMBER ? message->generation : 0;
}
/* Finds the connection to a member, or opens one. Call it inside a read-side critical section. */
enum henge_status connection_to(struct henge_messenger *messenger, const struct henge_view *view,
                                uint32_t slot, uint64_t generation, uint16_t service,
                                struct connection **connection_out);
/* Does both for a valid message, in the current view. */
enum henge_status target_connection(struct henge_messenger *messenger,
                                    const struct henge_message *message, uint16_t service,
                                    struct connection **connection_out);
/* Backpressure: true from when the queue reaches its limit until connection_drained. */
static inline bool connection_is_full(struct connection *connection, enum queue_kind kind) {
    struct send_queue *queue = &connection->queues[kind];
    if (queue->unsent_bytes >= queue->limit_bytes) {
        queue->wants_writable = true;
    }
    return queue->wants_writable;
}

/* receiving.c: processes the input of messenger.unattended. */
void receive_unattended(struct henge_messenger *messenger);

/* polling.c */
struct transport_sink messenger_sink(struct henge_messenger *messenger);
/* Releases the payload of the last event. */
static inline void messenger_unlend(struct henge_messenger *messenger) {
    if (messenger->lent != NULL) {
        shared_bytes_release(messenger->memory, messenger->lent, HENGE_MEMORY_NET);
        messenger->lent = NULL;
    }
}

/* broadcasts.c */
/* Subscribes the messenger to broadcasts, unless waiting_max is 0. */
enum henge_status broadcasts_subscribe(struct henge_messenger *messenger, uint64_t waiting_max);
void broadcasts_free(struct henge_messenger *messenger);
bool broadcasts_are_waiting(const struct henge_messenger *messenger);
/* Requires messenger.broadcasts. Returns false if there is no broadcast event. */
bool broadcasts_next(struct henge_messenger *messenger, struct henge_message_event *event_out);

#endif
