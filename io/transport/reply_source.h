/* io/transport/reply_source.h - chooses the source address of replies from a wildcard socket.
 *
 * A node that is bound to a wildcard address replies from the address on which it received the
 * request. On a host with several addresses on one link, routing might choose a different one, and
 * firewalls and NAT would drop the reply.
 *
 * The kernel reports each datagram's local address (IP_PKTINFO). A hash table stores it by sender,
 * and datagrams to that sender use it as their source. If a collision displaces a sender's entry,
 * routing chooses the address. I/O thread only. */
#ifndef IO_TRANSPORT_REPLY_SOURCE_H
#define IO_TRANSPORT_REPLY_SOURCE_H

#include "io/transport/buffers.h"

enum { REPLY_CONTROL_BYTES = 48, REPLY_SOURCES = 1024 };

struct reply_source {
    struct henge_address peer;
    uint32_t endpoint;
    uint8_t local[16];
};

/* Asks the kernel to report local addresses. Call it on a wildcard socket after bind. Best
 * effort. */
void reply_source_enable(int descriptor, uint8_t family);
/* Reads the local address from a datagram's control messages into buffer->local. */
void reply_source_read(struct buffer *buffer, void *control, size_t control_bytes);
/* Call once the datagram is authenticated. Replies to its sender then use its local address. */
void reply_source_remember(struct reply_source *table, const struct buffer *buffer);
/* Adds the source address to buffer->message, if one is known for buffer->peer. */
void reply_source_set(const struct reply_source *table, struct buffer *buffer);
/* Call when a send fails. If it specified a source address, this host may have lost that address,
 * so the function returns true and the send should be retried without one. */
bool reply_source_forget(struct reply_source *table, struct buffer *buffer);

#endif
