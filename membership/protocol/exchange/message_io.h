/* message_io.h - reads received messages, and writes new ones to the outbox.
 *
 *     incoming_begin -> _check -> _next, once per update -> _trailing -> _end
 *
 * All updates are validated before the first is applied, so a malformed message changes nothing.
 * Stored records that validation finds are retained until incoming_end, because applying one update
 * may release a record that a later update refers to.
 *
 * All protocol modules send through the message_* functions. A full outbox is a normal condition:
 * either the caller retries, or anti-entropy repairs the loss. */
#ifndef MEMBERSHIP_PROTOCOL_EXCHANGE_MESSAGE_IO_H
#define MEMBERSHIP_PROTOCOL_EXCHANGE_MESSAGE_IO_H

#include "base/bytes.h"
#include "membership/rules/limits.h"
#include "membership/state/update.h"
#include "membership/wire/message.h"
#include "membership/wire/outbox.h"

struct node_state;

/* A received message that is being handled. */
struct incoming_message {
    struct message_header header;
    struct bytes_reader reader; /* starts at the body; incoming_check advances it past `checked` */
    const struct packet_source *source;
    uint8_t stores;       /* the second byte of the header */
    bool is_duplicate;    /* set by its handler: it only repeats what this node has */
    bool is_on_tree;      /* likewise: this node can pass its records on without gossip */
    uint32_t noted, next; /* the number of validated updates, and the next one to read */
    struct update checked[MESSAGE_UPDATES_MAX]; /* each with a reference to its known record */
};

/* Starts reading a message. Returns false if the header is truncated. */
bool incoming_begin(struct incoming_message *incoming, const uint8_t *message, size_t bytes,
                    const struct packet_source *source);
/* Validates `count` updates. If one is malformed, counts the message and returns false. */
bool incoming_check(struct node_state *state, struct incoming_message *incoming, uint32_t count);
/* Reads the next validated update, and decodes its record unless that is already in the pool. */
void incoming_next(const struct node_state *state, struct incoming_message *incoming,
                   struct update *update_out, struct record_fields *fields_out);
/* Counts trailing bytes after the known fields. They come from a later version, and are skipped. */
void incoming_trailing(struct node_state *state, const struct incoming_message *incoming);
/* For a message that was decoded in one piece: counts it as malformed if `is_valid` is false, and
 * otherwise counts trailing bytes. Returns is_valid. */
bool incoming_validate(struct node_state *state, const struct incoming_message *incoming,
                       bool is_valid);
/* Finishes the message and releases its records. */
void incoming_end(struct node_state *state, struct incoming_message *incoming);

/* The header for a message from this node. */
struct message_header message_own_header(const struct node_state *state, enum message_type type);
/* Starts a message and writes its header. If the outbox is full, the writer's `start` is NULL. */
struct bytes_writer message_begin(const struct node_state *state, enum message_type type);
/* Like message_begin, for replies. They share a rate limit, beyond which `start` is also NULL. */
struct bytes_writer message_begin_answer(struct node_state *state, enum message_type type);
/* Sends the message, or releases the buffer if it overflowed. Generation 0 addresses any
 * incarnation, which may be a stranger, so this node's stores are appended. */
bool message_commit(const struct node_state *state, struct bytes_writer *writer,
                    const struct henge_address *address, uint64_t generation);
/* Commits a reply to the sender of a received message. */
void message_answer(const struct node_state *state, const struct incoming_message *incoming,
                    struct bytes_writer *writer);
/* Sends a copy of a complete message. */
bool message_copy(const struct node_state *state, const uint8_t *message, size_t bytes,
                  const struct henge_address *address, uint64_t generation);
/* Sends one update as a GOSSIP_REPLY, which is never answered. Returns false if the outbox is
 * full. */
bool message_send_update(const struct node_state *state, const struct update *update,
                         const struct henge_address *address);
/* The same, for this generation of a member only. That saves the round trip of replay
 * protection. */
bool message_send_update_to(const struct node_state *state, const struct update *update,
                            const struct member *member);

#endif
