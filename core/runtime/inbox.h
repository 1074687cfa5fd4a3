/* core/runtime/inbox.h - what the runtime's threads leave for the messengers of a node: connections
 * from other members, and news that members have changed.
 *
 * The io thread accepts a connection and reads its first frame. If that is an authentic hello to
 * a messenger, the io thread puts the connection into an inbox and wakes its owner. From then on
 * the io thread has nothing to do with it.
 *
 * An inbox belongs to its node and outlives its messengers, so the runtime's threads may write to
 * it at any time. Pending connections are on a lock-free stack, and the thread that exchanges the
 * stack for NULL owns all of them. So nothing is left behind when a messenger is destroyed in the
 * middle of a hand-over, and no thread waits. */
#ifndef CORE_RUNTIME_INBOX_H
#define CORE_RUNTIME_INBOX_H

#include "base/memory.h"
#include "henge/address.h"
#include "io/transport/transport.h"
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum { INBOXES_MAX = 192, INBOX_OWNER_STRIDE = 256, HELLO_BYTES_MAX = 128 };

/* A connection whose hello has been received, and nothing else. */
struct inbox_connection {
    struct inbox_connection *next;
    /* The socket, for a transport of the messenger's own. -1: the messenger uses the runtime's
     * transport, where the connection is this stream. */
    int descriptor;
    uint32_t stream;
    struct henge_address peer;
    uint64_t destination_generation; /* the hello is for this generation */
    uint8_t key_id;                  /* under which it came */
    uint32_t hello_bytes;
    uint8_t hello[HELLO_BYTES_MAX]; /* its payload: services/messenger/message.h */
};

/* CHANGING: its owner opens or closes it. */
enum inbox_state { INBOX_FREE = 0, INBOX_CHANGING, INBOX_CLIENT, INBOX_SERVER };

struct inbox {
    _Atomic uint32_t state; /* enum inbox_state; only a SERVER gets connections */
    /* Of a SERVER; stored before its state. */
    _Atomic uint32_t service;
    _Atomic uint32_t pending_max;
    _Atomic(struct inbox_connection *) pending; /* newest first */
    _Atomic uint32_t pending_count;
    _Atomic uint32_t open_count; /* the owner's connections, which also count against pending_max */
    uint64_t last_given;         /* io thread: the number of its last connection */
    /* Members may have gone. Set by the gossip thread, reset by the owner. */
    _Atomic uint32_t has_news;
    /* Identifies the owner among the node's messengers: index + the stride * earlier owners. */
    uint16_t owner_id;
    struct inboxes *all; /* NULL: the inbox was never open, and its memory never written */
    int wake_descriptor; /* an eventfd; -1 with `threads = 0` */
};

/* Of one node; NULL until its first messenger. */
struct inboxes {
    struct inbox all[INBOXES_MAX];
    uint64_t given; /* io thread: counts connections */
    struct memory *memory;
    bool *wake_flag; /* with `threads = 0`: set instead of writing to a descriptor */
};

/* Closes a connection, which makes the client try again. The transport is the runtime's. */
void inbox_connection_discard(struct transport *transport,
                              const struct inbox_connection *connection);
/* The same, but first tells the client that it is refused (services/messenger/message.h). */
void inbox_connection_refuse(struct transport *transport,
                             const struct inbox_connection *connection);

/* `wake_flag` is NULL unless the runtime has `threads = 0`. */
struct inboxes *inboxes_create(struct memory *memory, bool *wake_flag);
/* Closes what is left in them. The runtime's threads have forgotten the node. */
void inboxes_destroy(struct inboxes *inboxes, struct transport *transport, struct memory *memory);

/* Does a messenger use one of them? */
bool inboxes_are_open(const struct inboxes *inboxes);

/* Application threads. NULL: all are in use, or there is no descriptor. */
struct inbox *inbox_open(struct inboxes *inboxes);
/* The owner. From now on the inbox gets the connections for this service. */
void inbox_serve(struct inbox *inbox, uint16_t service, uint32_t pending_max);
/* The owner, whenever it opens or closes a connection. */
void inbox_set_open_count(struct inbox *inbox, uint32_t count);
/* Connections that have not been taken are closed. */
void inbox_close(struct inbox *inbox, struct transport *transport);
/* The owner, before it looks at the view: later news wake it again. */
void inbox_read_news(struct inbox *inbox);
/* The owner. Returns the pending connections as a list, oldest first, or NULL. */
struct inbox_connection *inbox_take_all(struct inbox *inbox);
/* Frees the first element of such a list and returns the rest. */
struct inbox_connection *inbox_release(struct inbox *inbox, struct inbox_connection *connection);

/* Io thread. False: no messenger takes it, and it stays the caller's. */
bool inboxes_give(struct inboxes *inboxes, struct transport *transport,
                  const struct inbox_connection *connection);
/* Gossip thread. Wakes all owners, or one, unless it has been told and has not looked yet. */
void inboxes_tell(struct inboxes *inboxes);
void inbox_tell(struct inbox *inbox);
/* The owner. True if connections are pending, or news have come since inbox_read_news. The wake-up
 * is edge-triggered and any turn of the transport consumes it, so check this after the turn. */
bool inbox_has_work(const struct inbox *inbox);

#endif
