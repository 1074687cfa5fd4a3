/* core/queues/inbox.h - what the runtime's threads hand to a node's messengers: incoming
 * connections, and notifications that members have changed.
 *
 * The I/O thread accepts a connection and reads its first frame. If that is an authentic hello for
 * a messenger, the I/O thread puts the connection in an inbox and wakes its owner. It does not
 * touch the connection again.
 *
 * An inbox belongs to its node and outlives its messengers, so the runtime's threads may write to
 * it at any time. Pending connections are on a lock-free stack, and the thread that exchanges the
 * stack for NULL owns all of them. Nothing leaks if a messenger is destroyed during a handover, and
 * no thread waits. */
#ifndef CORE_QUEUES_INBOX_H
#define CORE_QUEUES_INBOX_H

#include "base/memory.h"
#include "henge/address.h"
#include "henge/reader.h"
#include "io/transport/transport.h"
#include <stdatomic.h>
#include <stdint.h>

enum { INBOXES_MAX = 192, INBOX_OWNER_STRIDE = 256, HELLO_BYTES_MAX = 128 };

/* A connection whose hello has been received, and nothing else. */
struct inbox_connection {
    struct inbox_connection *next;
    /* The socket, for the messenger's dedicated transport. If it is -1, the messenger shares the
     * runtime's transport, and the connection is `stream`. */
    int descriptor;
    uint32_t stream;
    struct henge_address peer;
    uint64_t destination_generation; /* the hello is for this generation */
    uint8_t key_id;                  /* the key that encrypted it */
    uint32_t hello_bytes;
    uint8_t hello[HELLO_BYTES_MAX]; /* its payload: services/messenger/message.h */
};

/* CHANGING: its owner is opening or closing it. */
enum inbox_state { INBOX_FREE = 0, INBOX_CHANGING, INBOX_CLIENT, INBOX_SERVER };

struct inbox {
    _Atomic uint32_t state; /* enum inbox_state; only a SERVER gets connections */
    /* Valid for a SERVER, and stored before its state. */
    _Atomic uint32_t service;
    _Atomic uint32_t pending_max;
    _Atomic(struct inbox_connection *) pending; /* newest first */
    _Atomic uint32_t pending_count;
    _Atomic uint32_t open_count; /* the owner's connections, which also count against pending_max */
    _Atomic uint32_t incoming_count; /* those of them that other messengers have opened */
    _Atomic(const struct henge_reader *) reader; /* the owner's, which has its name */
    /* How often inbox_is_neglected has found connections since the owner last polled. */
    _Atomic uint32_t unpolled_checks;
    uint64_t last_given; /* I/O thread: the sequence number of its last connection */
    /* Members may have left or failed. Set by the gossip thread, and cleared by the owner. */
    _Atomic uint32_t is_notified;
    /* Identifies the owner among the node's messengers. It is the inbox's index, plus the stride
     * times the number of earlier owners. */
    uint16_t owner_id;
    struct inboxes *all; /* NULL: the inbox has never been opened, so its memory is untouched */
    int wake_descriptor; /* an eventfd; -1 with `threads = 0` */
};

/* A node's inboxes, created with its first messenger. */
struct inboxes {
    struct inbox all[INBOXES_MAX];
    uint64_t given; /* I/O thread: counts connections */
    struct memory *memory;
    bool *wake_flag; /* with `threads = 0`: set instead of writing to a descriptor */
};

/* Closes a connection, which makes the client retry. The transport is the runtime's. */
void inbox_connection_discard(struct transport *transport,
                              const struct inbox_connection *connection);
/* The same, but first sends the client a refusal (services/messenger/message.h). */
void inbox_connection_refuse(struct transport *transport,
                             const struct inbox_connection *connection);

/* `wake_flag` is NULL unless the runtime has `threads = 0`. */
struct inboxes *inboxes_create(struct memory *memory, bool *wake_flag);
/* Closes any pending connections. The runtime's threads must no longer reference the node. */
void inboxes_destroy(struct inboxes *inboxes, struct transport *transport, struct memory *memory);

/* Returns whether a messenger is using any of them. */
bool inboxes_are_open(const struct inboxes *inboxes);

/* Application threads. Returns HENGE_FULL if all are in use, and HENGE_SYSTEM, with errno set, if
 * no descriptor is available. */
enum henge_status inbox_open(struct inboxes *inboxes, struct inbox **inbox_out);
/* Owner only. Starts receiving the connections for this service. */
void inbox_serve(struct inbox *inbox, uint16_t service, uint32_t pending_max,
                 const struct henge_reader *reader);
/* The owner calls this whenever it opens or closes a connection. */
void inbox_set_open_count(struct inbox *inbox, uint32_t count, uint32_t incoming_count);
/* Closes any pending connections. */
void inbox_close(struct inbox *inbox, struct transport *transport);
/* The owner calls this in each poll, before reading the view, so that later notifications wake it
 * again. */
void inbox_acknowledge(struct inbox *inbox);
/* Owner only. Returns the pending connections as a list, oldest first, or NULL. */
struct inbox_connection *inbox_take_all(struct inbox *inbox);
/* Frees the first element of such a list and returns the rest. */
struct inbox_connection *inbox_release(struct inbox *inbox, struct inbox_connection *connection);

/* I/O thread. Returns false if no messenger accepts the connection, which the caller then still
 * owns. */
bool inboxes_give(struct inboxes *inboxes, struct transport *transport,
                  const struct inbox_connection *connection);
/* I/O thread, periodically. Returns true, once, when `checks` consecutive calls have found incoming
 * connections and the owner has not polled in between. */
bool inbox_is_neglected(struct inbox *inbox, uint32_t checks);
/* Gossip thread. Wakes all owners, or one, unless a notification is already pending. */
void inboxes_notify(struct inboxes *inboxes);
void inbox_notify(struct inbox *inbox);
/* Owner only. Returns true if connections are pending, or there has been a notification since
 * inbox_acknowledge. The wake-up is edge-triggered and any poll of the transport consumes
 * it, so check this after polling. */
bool inbox_has_work(const struct inbox *inbox);

#endif
