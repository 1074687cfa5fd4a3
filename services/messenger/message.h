/* services/messenger/message.h - the wire format of a messenger's connection.
 *
 * A connection starts with a handshake, in which each side sends a hello: a u16 length, then a
 * packet as in io/crypto/seal.h on CHANNEL_MESSENGER, addressed to the peer's generation. Its
 * payload is:
 *
 *      0  u8   version: 1; 2 if the service is not 0, so that nodes without services refuse it
 *      1  u8   length of the name
 *      2  u16  service (henge/messenger.h)
 *      4  u8   features (FEATURE_*)
 *      5  u8   inbox. Server: the index of its messenger, plus 1. Client: 0, or the value that it
 *              got on its previous connection, if that one ended with messages unacknowledged.
 *              HELLO_ANY_INBOX: the same, but any messenger will do
 *      6  u16  identifies the sender among the messengers of its node
 *      8  u64  generation of the sender
 *     16  32   public key of this connection (io/crypto/seal_session.h)
 *     48  ...  name of the sender
 *
 * A node that refuses the connection answers with u16 0 instead of a hello.
 *
 * A client that names an inbox reaches the same messenger again, which closes the client's previous
 * connection. Messages that are still unread there therefore cannot arrive after newer ones.
 *
 * The handshake is followed by records (messenger_internal.h), which contain messages. All integers
 * are little-endian, and every message starts at a multiple of 8 bytes:
 *
 *      0  u32  payload length
 *      4  u8   kind (enum message_kind)
 *      5  u8   flags (MESSAGE_*)
 *      6  u8   owner: the 0-based index of the addressed owner of the hash
 *      7  u8   owners: how many of the first owners may accept it; 0 = addressed to this member
 *      8  u32  request number, the low half of its ID; 0 = not a request
 *     12  u32  the sender's timeout in milliseconds
 *     16  u64  hash, if `owners` is not 0
 *     ..  payload, padded with zeros to a multiple of 8 */
#ifndef SERVICES_MESSENGER_MESSAGE_H
#define SERVICES_MESSENGER_MESSAGE_H

#include "base/bytes.h"
#include "henge/config.h"
#include "henge/ring.h"
#include <endian.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

enum message_kind {
    MESSAGE_WITHDRAWN = 0, /* never sent: marks a request that has timed out in the send queue */
    MESSAGE_PLAIN,         /* a message or, with a number, a request */
    MESSAGE_REPLY,
    MESSAGE_REJECT,
    MESSAGE_RETURN, /* not delivered; the payload starts with the owner's name (64 bytes) */
    MESSAGE_PING,   /* client to server */
    MESSAGE_PONG,   /* the application has dequeued everything that preceded the ping */
    /* Server to client, if that has FEATURE_GOODBYE. The payload is a u64: the number of requests
     * that the server has read on this connection. It will deliver no others. */
    MESSAGE_GOODBYE
};

/* A connection uses AES-256-GCM if both hellos have FEATURE_AES_GCM. Bit 0 is ignored, and
 * cannot be reused while 0.8.0, which sets it, is supported. */
enum { FEATURE_AES_GCM = 2, FEATURE_GOODBYE = 4, HELLO_ANY_INBOX = 255 };

enum {
    MESSAGE_IS_LAST_TRY = 1, /* PLAIN: must not be returned */
    MESSAGE_IS_STALE = 2,    /* REJECT: this member does not own the key either */
    /* PLAIN, RETURN: only the key's primary may take it. `owners` is HENGE_ROUTE_OWNERS_MAX, so
     * that a release which ignores this flag accepts it on any owner. */
    MESSAGE_IS_FOR_PRIMARY = 4,
    /* PLAIN, RETURN: a member that returns it names the first live owner. A release that ignores
     * this flag names the first owner. */
    MESSAGE_IS_FOR_LIVE_OWNER = 8
};

enum { MESSAGE_KIND_OFFSET = 4, MESSENGER_HEADER_BYTES = 16, MESSENGER_HEADER_BYTES_MAX = 24 };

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
static inline uint32_t messenger_header_bytes(const struct messenger_header *header) {
    return header->owners > 0 ? MESSENGER_HEADER_BYTES_MAX : MESSENGER_HEADER_BYTES;
}
/* The total size, including header and padding. */
static inline uint64_t message_bytes(const struct messenger_header *header) {
    return messenger_header_bytes(header) + message_padded(header->payload_bytes);
}
static inline uint32_t load_u32(const uint8_t *from) {
    uint32_t word;
    memcpy(&word, from, sizeof(word));
    return le32toh(word);
}
static inline uint64_t load_u64(const uint8_t *from) {
    return load_u32(from) | (uint64_t)load_u32(from + 4) << 32;
}
static inline void store_u64(uint8_t *to, uint64_t value) {
    const uint64_t word = htole64(value);
    memcpy(to, &word, sizeof(word));
}

static inline void messenger_header_write(const struct messenger_header *header, uint8_t *to) {
    const uint32_t fields = header->kind | (uint32_t)header->flags << 8 |
                            (uint32_t)header->owner << 16 | (uint32_t)header->owners << 24;
    store_u64(to, (uint32_t)header->payload_bytes | (uint64_t)fields << 32);
    store_u64(to + 8, header->number | (uint64_t)header->timeout_ms << 32);
    if (header->owners > 0) {
        store_u64(to + 16, header->hash);
    }
}

/* Returns false if the header is truncated or invalid. This runs for every message, so the bounds
 * are checked once instead of per field. */
static inline bool messenger_header_read(const uint8_t *from, uint64_t capacity,
                                         struct messenger_header *header_out) {
    struct messenger_header *header = header_out;
    if (capacity < MESSENGER_HEADER_BYTES) {
        return false;
    }
    *header = (struct messenger_header){.payload_bytes = load_u32(from),
                                        .kind = from[MESSAGE_KIND_OFFSET],
                                        .flags = from[5],
                                        .owner = from[6],
                                        .owners = from[7],
                                        .number = load_u32(from + 8),
                                        .timeout_ms = load_u32(from + 12)};
    if (header->owners > 0) {
        if (capacity < MESSENGER_HEADER_BYTES_MAX) {
            return false;
        }
        header->hash = load_u64(from + 16);
    }
    return header->owners <= HENGE_ROUTE_OWNERS_MAX &&
           (header->owners == 0 || header->owner < header->owners) &&
           (header->kind != MESSAGE_RETURN || header->payload_bytes >= HENGE_NAME_BYTES);
}

/* The fields of a hello's payload, in wire order. */
struct hello {
    uint16_t service;
    uint8_t features;
    uint8_t inbox;
    uint16_t messenger_id;
    uint64_t generation;
    uint8_t public_key[32];
    char name[HENGE_NAME_BYTES];
};

enum { HELLO_PAYLOAD_BYTES_MAX = 48 + HENGE_NAME_BYTES };

uint32_t hello_write(const struct hello *hello, uint8_t *to);
bool hello_read(const uint8_t *from, size_t bytes, struct hello *hello_out);

#endif
