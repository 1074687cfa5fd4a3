/* core/messenger/messenger_internal.h - the parts of a messenger.
 *
 *   messenger.c    create, destroy
 *   polling.c      poll, wait; the callbacks of the transport
 *   sending.c      the public calls that send: who is meant, and which connection goes there
 *   receiving.c    the next event: what a message from another member means
 *   connection.c   the life of a connection: connect, greet, read, write, end
 *   outbox.c       messages to records, and records to the transport
 *   message.c      the head of a message, the greeting
 *   requests.c     the requests under way, their deadlines and ends
 *   broadcasts.c   messages to all members, which go by gossip
 *
 * The bytes of a connection, after a greeting each way (message.h):
 *
 *     record:  u32 text bytes, u8 part (enum record_part), u8 key id, u16 0, text, tag
 *     text:    whole messages, or one part of a message that is larger than a record
 *
 * The key id is 0, except in the first record after its sender has begun to use another key of the
 * cluster. That key then goes into the key of this direction (seal_session_mix). So a connection
 * outlasts a change of the keys, but not for somebody who has the old key only.
 *
 * Everything belongs to the thread that has created the messenger. */
#ifndef CORE_MESSENGER_MESSENGER_INTERNAL_H
#define CORE_MESSENGER_MESSENGER_INTERNAL_H

#include "core/base/caller_struct.h"
#include "core/base/heap.h"
#include "core/base/list.h"
#include "core/base/map.h"
#include "core/messenger/message.h"
#include "core/runtime/inbox.h"
#include "core/runtime/runtime_internal.h"
#include "henge/messenger.h"
#include "io/seal.h"
#include "io/seal_session.h"
#include "io/transport.h"
#include "membership/wire/outbox.h"

enum {
    CONNECTIONS_MAX = 32768,
    REQUESTS_MAX = 1 << 20,
    MESSAGE_BYTES_MAX = 1 << 30,
    RECORD_HEAD_BYTES = 8,
    /* A record is sent when it has this much of small messages: Linux carries up to 64 KiB over TCP
     * in one piece. A message of 64 KiB is still one record. */
    RECORD_FULL_BYTES = 60 * 1024,
    BLOCK_BYTES = 66 * 1024,
    RECORD_TEXT_MAX = BLOCK_BYTES - RECORD_HEAD_BYTES - SEAL_RECORD_TAG_BYTES,
    RECEIVED_RECORD_MAX = 128 * 1024, /* other versions send larger ones */
    INPUT_BYTES = 2 * RECEIVED_RECORD_MAX,
    GREETING_FRAME_BYTES_MAX = 2 + SEAL_OVERHEAD_BYTES + GREETING_PAYLOAD_BYTES_MAX,
    BEGIN_MS = 2000,      /* for a client to connect, and for a server's client to send a record */
    READ_FIRST = 4 * 1024 /* a read that fills its bytes is followed by one of four times as many */
};

/* A small message costs some 20 ns, of which calls would be half. So what is done for each one is
 * compiled as one function, which calls what is done now and then. */
#define FOR_EACH_MESSAGE __attribute__((flatten))
#define NOW_AND_THEN __attribute__((noinline))

enum record_part { RECORD_WHOLE = 0, RECORD_PART, RECORD_LAST_PART };

/* One record on its way out. */
struct block {
    struct block *next;
    uint64_t number;     /* of its connection, from 1 */
    uint32_t text_bytes; /* until it is sealed */
    uint32_t part;       /* enum record_part */
    uint32_t bytes;      /* of the sealed record */
    uint32_t written;
    uint64_t requests; /* that end in it */
    uint8_t record[BLOCK_BYTES];
};

/* Of a connection's last block, or NULL: does it take so many bytes of whole messages? */
static inline bool block_has_room(const struct block *block, uint64_t bytes) {
    return block != NULL && block->bytes == 0 && block->part == RECORD_WHOLE &&
           block->text_bytes < RECORD_FULL_BYTES && bytes <= RECORD_TEXT_MAX - block->text_bytes;
}

enum connection_state {
    CONNECTION_CONNECTING = 0,
    CONNECTION_GREETING, /* client: the other's greeting has not come */
    CONNECTION_OPEN,
    CONNECTION_CLOSING
};

struct connection {
    uint32_t stream; /* its slot is the connection's index */
    enum connection_state state;
    bool is_server;

    /* The other member. */
    char name[HENGE_NAME_BYTES];
    uint64_t generation;
    uint64_t run;         /* in its greeting */
    uint32_t address_tag; /* the client's: names the receiver of its greeting */
    uint32_t slot; /* in the view of messenger.view_number; HENGE_NO_SLOT: it was not in it */

    struct seal_offer offer; /* until the greeting */
    struct seal_session session;
    uint64_t own_key,
        peer_key; /* fingerprints of the cluster's keys that each side has shown last */
    uint8_t greeting_out[GREETING_FRAME_BYTES_MAX];
    uint32_t greeting_bytes, greeting_written;

    struct block *out_first; /* the transport writes this one, if is_writing */
    struct block *out_last;
    uint64_t blocks_made;
    uint64_t blocks_begun; /* their bytes may have left */
    uint64_t unsent_bytes;
    bool is_writing;
    bool cannot_write; /* the other side takes nothing more; what it has sent is still read */
    bool wants_room;   /* a call has returned HENGE_FULL */
    bool is_held_up;   /* its input waits until there is room for answers */

    uint8_t *in; /* INPUT_BYTES */
    uint32_t in_start;
    uint32_t in_end;
    uint32_t text_end; /* of the open record, which begins at in_start; 0 = none */
    uint32_t read_bytes;
    uint32_t read_asked;
    bool is_reading;
    uint8_t *large; /* a message that comes in parts */
    uint64_t large_bytes;
    uint64_t large_room;
    uint64_t large_wanted;

    uint64_t begin_by_ns;
    struct list_link beginning; /* messenger.beginning, oldest first */
    struct list_link sending;   /* messenger.sending: has something to write */
    struct list_link receiving; /* messenger.receiving: has input that was not looked at */
    struct list_link roomy;     /* messenger.roomy: HENGE_MESSAGE_ROOM is due */
    struct list_link requests;  /* its requests: request.link */
};

struct request {
    uint32_t number; /* see requests.c */
    bool is_used;
    bool in_doubt;            /* once ended */
    uint32_t slot;            /* of the member */
    enum henge_status status; /* once ended */
    struct connection *connection;
    struct list_link link; /* connection.requests, messenger.ended or messenger.free_requests */
    uint64_t block;        /* of the connection: the last with bytes of it */
    void *context;
    uint64_t deadline_ns;
    struct list_link due; /* messenger.due; not in it: messenger.deadlines has the deadline */
};

struct messenger_settings {
    uint32_t connections_max;
    uint32_t requests_max;
    uint64_t message_bytes_max;
    uint64_t queue_bytes_max;
    uint64_t service;
    bool is_client;
};

struct henge_messenger {
    struct henge_node *node;
    struct memory *memory;
    struct messenger_settings settings;
    uint32_t forks; /* registry_forks of its process */
    struct henge_reader *reader;
    struct inbox *inbox;
    /* Its own; with `threads = 0` the runtime's, whose turns are those of henge_runtime_poll. */
    struct transport *transport;
    bool is_guest;
    struct transport_sink sink;
    int descriptor; /* the transport's */
    uint32_t endpoint;
    struct seal_sender sender; /* nonces of greetings */
    struct seal_run run;       /* in greetings: io/seal.h */
    uint64_t generation;       /* of the node */
    uint64_t slice_checked_ns; /* core/runtime/priority.h */
    uint64_t view_number;      /* the connections were compared with this view */

    struct connection **connections; /* by slot of the stream */
    struct map by_member;            /* slot of a member -> stream that was opened to it */
    struct connection *last_target;  /* the last that was found in by_member, or NULL */
    struct list_link beginning, sending, receiving, roomy;

    /* As many as a full queue needs: new pages for each block cost more than its copy. */
    struct block *free_blocks;
    uint64_t free_blocks_count;

    struct request *requests;
    struct list_link free_requests, ended;
    struct list_link due;  /* requests, earliest deadline first */
    struct heap deadlines; /* of the other requests, by index */

    struct messenger_broadcasts *broadcasts; /* broadcasts.c; NULL: not used yet */

    /* Of the last event: released by the next call. */
    uint8_t *lent;
    uint64_t lent_room;

    struct keys_copy keys;
};

static inline const struct seal_keyring *messenger_keyring(struct henge_messenger *messenger) {
    return &shared_keys_get(&messenger->node->runtime->keys, &messenger->keys)->keyring;
}

/* connection.c */
/* Connects to a member. NULL: connections_max are open, or there is no memory. */
struct connection *connection_open(struct henge_messenger *messenger,
                                   const struct henge_member *member);
/* Another member has connected. Takes the descriptor. */
void connection_accept(struct henge_messenger *messenger, const struct inbox_connection *accepted);
/* Ends its requests with the status; the transport lets go of the stream later. */
void connection_close(struct henge_messenger *messenger, struct connection *connection,
                      enum henge_status status);
/* The transport has let go of it. */
void connection_closed(struct henge_messenger *messenger, struct connection *connection);
void connection_free(struct henge_messenger *messenger, struct connection *connection);
/* NULL: there is no such stream any more. */
struct connection *connection_find(const struct henge_messenger *messenger, uint32_t stream);
void connection_connected(struct henge_messenger *messenger, struct connection *connection);
/* Begins to write what there is. */
void connection_write(struct henge_messenger *messenger, struct connection *connection);
void connection_written(struct henge_messenger *messenger, struct connection *connection,
                        uint32_t bytes);
/* Begins to read, when all whole records of the input have been looked at. */
void connection_read(struct henge_messenger *messenger, struct connection *connection);
void connection_received(struct henge_messenger *messenger, struct connection *connection,
                         uint32_t bytes);
/* HENGE_MESSAGE_ROOM is due. */
void connection_has_room(struct henge_messenger *messenger, struct connection *connection);
/* Closes those that could not connect, and those that were accepted and have said nothing. */
void connections_expire(struct henge_messenger *messenger, uint64_t now_ns);
/* Closes those to members that have died, left or restarted. */
void connections_check(struct henge_messenger *messenger, const struct henge_view *view);

/* outbox.c */
/* Adds a message. Its payload is `name`, unless that is NULL, and what stands in `payload`. */
enum henge_status outbox_add(struct henge_messenger *messenger, struct connection *connection,
                             const struct message_head *head, const char name[HENGE_NAME_BYTES],
                             const void *payload);
/* The same if the last record has room for it, as it has for most. False: nothing was added. */
static inline bool outbox_append(struct connection *connection, const struct message_head *head,
                                 const void *payload) {
    struct block *block = connection->out_last;
    const uint64_t bytes = message_head_bytes(head) + message_padded(head->payload_bytes);
    if (!block_has_room(block, bytes) || payload == NULL || list_is_empty(&connection->sending)) {
        return false;
    }
    uint8_t *to = block->record + RECORD_HEAD_BYTES + block->text_bytes;
    block->text_bytes += (uint32_t)bytes;
    connection->unsent_bytes += bytes;
    store_u64(to + bytes - 8, 0); /* some of these may be padding */
    message_head_write(head, to);
    memcpy(to + message_head_bytes(head), payload, head->payload_bytes);
    return true;
}
/* Begins to write, unless a write is under way. */
void outbox_write(struct henge_messenger *messenger, struct connection *connection);
void outbox_written(struct henge_messenger *messenger, struct connection *connection,
                    uint32_t bytes);
void outbox_free(struct henge_messenger *messenger, struct connection *connection);
void blocks_free(struct henge_messenger *messenger);

/* requests.c */
bool requests_init(struct henge_messenger *messenger);
void requests_deinit(struct henge_messenger *messenger);
/* NULL: requests_max are under way. */
struct request *request_begin(struct henge_messenger *messenger, uint64_t deadline_ns,
                              void *context);
/* Its message has been added to the connection. */
void request_attach(struct request *request, struct connection *connection);
/* NULL: it has ended. */
struct request *request_find(const struct henge_messenger *messenger, uint64_t number);
/* Its event is due. */
void request_end(struct henge_messenger *messenger, struct request *request,
                 enum henge_status status, bool in_doubt);
/* Its event has been given, or is not wanted. */
void request_release(struct henge_messenger *messenger, struct request *request);
void requests_end_all(struct henge_messenger *messenger, struct connection *connection,
                      enum henge_status status);
void requests_expire(struct henge_messenger *messenger, uint64_t now_ns);
/* TIME_NEVER: there are none. */
uint64_t requests_deadline(const struct henge_messenger *messenger);

/* sending.c: a message was returned; sends it to the member that is said to own the key. `head` is
 * the original one. `request` is NULL for a message that needs no answer. */
void message_send_on(struct henge_messenger *messenger, struct request *request,
                     struct message_head head, const char owner[HENGE_NAME_BYTES],
                     const void *payload);
/* Compares the connections with a view that was not seen before. Inside a section. */
void messenger_look(struct henge_messenger *messenger, const struct henge_view *view);

/* messenger.c */
/* Events of the stream are to come to this messenger. */
void messenger_claim(struct henge_messenger *messenger, uint32_t stream);

/* polling.c */
struct transport_sink messenger_sink(struct henge_messenger *messenger);
/* The payload of the last event is not used any more. */
static inline void messenger_unlend(struct henge_messenger *messenger) {
    if (messenger->lent != NULL) {
        memory_release(messenger->memory, messenger->lent, messenger->lent_room, HENGE_MEMORY_NET);
        messenger->lent = NULL;
    }
}

/* broadcasts.c */
/* This messenger gets broadcasts from now on, unless waiting_max is 0. */
enum henge_status broadcasts_subscribe(struct henge_messenger *messenger, uint64_t waiting_max);
void broadcasts_free(struct henge_messenger *messenger);
bool broadcasts_are_waiting(const struct henge_messenger *messenger);
/* Once there are messenger.broadcasts. False: there is no event of them. */
bool broadcasts_next(struct henge_messenger *messenger, struct henge_message_event *event_out);

#endif
