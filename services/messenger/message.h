/* services/messenger/message.h - what members say to each other over a messenger's connection.
 *
 * A connection begins with a greeting each way: u16 bytes, then a packet as in io/crypto/seal.h
 * with the channel CHANNEL_MESSENGER, for the generation of the other member. Its payload:
 *
 *      0  u8   version: 1; 2 if the service is not 0, so that nodes without services refuse it
 *      1  u8   bytes of the name
 *      2  u16  service (henge/messenger.h)
 *      4  u8   features (FEATURE_*)
 *      5  u8   inbox. Server: the index of its messenger, plus 1. Client: 0, or the value that it
 *              got on its previous connection, if that one ended with messages unacknowledged.
 *              GREETING_ANY_INBOX: the same, but any messenger will do
 *      6  u16  identifies the sender among the messengers of its node
 *      8  u64  generation of the sender
 *     16  32   public key of this connection (io/crypto/seal_session.h)
 *     48  ...  name of the sender
 *
 * Older versions send zeros in bytes 4 to 7 and ignore them. A node that refuses the connection
 * answers with u16 0 instead of a greeting. Older versions close it without an answer.
 *
 * A client that names an inbox reaches the same messenger again, which closes the client's previous
 * connection. So messages that are still unread there cannot arrive after newer ones.
 *
 * Then come records (messenger_internal.h) with messages. All integers are little-endian, and all
 * messages begin at a multiple of 8 bytes:
 *
 *      0  u32  payload bytes
 *      4  u8   kind (enum message_kind)
 *      5  u8   flags (MESSAGE_*)
 *      6  u8   owner: which owner of the hash is meant, from 0
 *      7  u8   owners: so many first owners of the hash may take it; 0 = it is for this member
 *      8  u32  number of the request, the low half of its id; 0 = it is none
 *     12  u32  the sender waits so many milliseconds
 *     16  u64  hash, if `owners` is not 0
 *     ..  payload, and zeros up to the next multiple of 8 */
#ifndef SERVICES_MESSENGER_MESSAGE_H
#define SERVICES_MESSENGER_MESSAGE_H

#include "base/bytes.h"
#include "henge/config.h"
#include "henge/ring.h"
#include <endian.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

enum message_kind {
    MESSAGE_WITHDRAWN = 0, /* never sent: marks a request that has timed out in the send queue */
    MESSAGE_PLAIN,         /* a message or, with a number, a request */
    MESSAGE_REPLY,
    MESSAGE_REJECT,
    MESSAGE_RETURN, /* not delivered: the payload begins with the name of the owner (64 bytes) */
    MESSAGE_PING,   /* client to server, and only if the server has FEATURE_PING */
    MESSAGE_PONG    /* the answer: the application has taken everything before the ping */
};

/* A connection uses AES-256-GCM if both greetings have FEATURE_AES_GCM. */
enum { FEATURE_PING = 1, FEATURE_AES_GCM = 2, GREETING_ANY_INBOX = 255 };

enum {
    MESSAGE_IS_LAST_TRY = 1, /* PLAIN: it is not to be returned */
    MESSAGE_IS_STALE = 2,    /* REJECT: this member, too, does not own the key */
    /* PLAIN, RETURN: only the key's primary may take it. `owners` is HENGE_ROUTE_OWNERS_MAX, so
     * that a release which ignores this flag accepts it on any owner. */
    MESSAGE_IS_FOR_PRIMARY = 4
};

enum { MESSAGE_KIND_OFFSET = 4, MESSAGE_HEAD_BYTES = 16, MESSAGE_HEAD_BYTES_MAX = 24 };

struct messenger_header {
    uint64_t payload_bytes;
    uint8_t kind;
    uint8_t flags;
    uint8_t owner;
    uint8_t owners;
    uint32_t number;
    uint32_t timeout_ms;
    uint64_t hash;
};

static inline uint64_t message_padded(uint64_t bytes) {
    return (bytes + 7) & ~(uint64_t)7;
}
static inline uint32_t message_head_bytes(const struct messenger_header *head) {
    return head->owners > 0 ? MESSAGE_HEAD_BYTES_MAX : MESSAGE_HEAD_BYTES;
}
/* With header and padding. */
static inline uint64_t message_bytes(const struct messenger_header *head) {
    return message_head_bytes(head) + message_padded(head->payload_bytes);
}
static inline uint32_t load_u32(const uint8_t *from) {
    uint32_t word;
    memcpy(&word, from, sizeof(word));
    return le32toh(word);
}
static inline void store_u64(uint8_t *to, uint64_t value) {
    const uint64_t word = htole64(value);
    memcpy(to, &word, sizeof(word));
}

static inline void message_head_write(const struct messenger_header *head, uint8_t *to) {
    const uint32_t fields = head->kind | (uint32_t)head->flags << 8 | (uint32_t)head->owner << 16 |
                            (uint32_t)head->owners << 24;
    store_u64(to, (uint32_t)head->payload_bytes | (uint64_t)fields << 32);
    store_u64(to + 8, head->number | (uint64_t)head->timeout_ms << 32);
    if (head->owners > 0) {
        store_u64(to + 16, head->hash);
    }
}

/* False: `room` ends before the head does, or it makes no sense. Checks the room once and not for
 * each field, since this is done for each message. */
static inline bool message_head_read(const uint8_t *from, uint64_t room,
                                     struct messenger_header *head_out) {
    struct messenger_header *head = head_out;
    if (room < MESSAGE_HEAD_BYTES) {
        return false;
    }
    *head = (struct messenger_header){.payload_bytes = load_u32(from),
                                      .kind = from[MESSAGE_KIND_OFFSET],
                                      .flags = from[5],
                                      .owner = from[6],
                                      .owners = from[7],
                                      .number = load_u32(from + 8),
                                      .timeout_ms = load_u32(from + 12)};
    if (head->owners > 0) {
        if (room < MESSAGE_HEAD_BYTES_MAX) {
            return false;
        }
        head->hash = load_u32(from + 16) | (uint64_t)load_u32(from + 20) << 32;
    }
    return head->owners <= HENGE_ROUTE_OWNERS_MAX &&
           (head->owners == 0 || head->owner < head->owners) &&
           (head->kind != MESSAGE_RETURN || head->payload_bytes >= HENGE_NAME_BYTES);
}

/* Also what a greeting's payload says, in this order. */
struct greeting {
    uint16_t service;
    uint8_t features;
    uint8_t inbox;
    uint16_t messenger_id;
    uint64_t generation;
    uint8_t public_key[32];
    char name[HENGE_NAME_BYTES];
};

enum { GREETING_PAYLOAD_BYTES_MAX = 48 + HENGE_NAME_BYTES };

uint32_t greeting_write(const struct greeting *greeting, uint8_t *to);
bool greeting_read(const uint8_t *from, size_t bytes, struct greeting *greeting_out);

#endif
