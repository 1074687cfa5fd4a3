/* services/transfers/outgoing.h - builds the datagrams of store_wire.h, and queues them for the
 * gossip thread. One is dropped if memory runs out or the queue is full. The store's thread. */
#ifndef SERVICES_TRANSFERS_OUTGOING_H
#define SERVICES_TRANSFERS_OUTGOING_H

#include "services/transfers/transfers_internal.h"

/* Senders pause at this many queued datagrams. Replies may fill the queue to twice that. */
enum { OUTGOING_MAX = 256 };

/* Collects entries for one peer, in as many datagrams as they need. */
struct message {
    struct henge_transfers *transfers;
    const struct store_peer *peer;
    struct store_header header;
    struct bytes_writer writer;
    uint8_t bytes[STORE_MESSAGE_BYTES_MAX];
};

/* The caller then sets the fields that this kind has in the header. */
void message_start(struct message *message, struct henge_transfers *transfers,
                   const struct store_peer *peer, enum store_message_kind kind);
void message_add(struct message *message, const struct store_entry *entry);
void message_add_range(struct message *message, struct range range);
/* Queues the entries that have been added, if any. */
void message_flush(struct message *message);

#endif
