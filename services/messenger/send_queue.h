/* services/messenger/send_queue.h - the records that a connection has yet to send.
 *
 * A connection has two queues. The public calls use only the main queue. The extensions put each
 * message that spans records in the bulk queue, where it does not delay small ones, because a
 * receiver accepts whole records between the parts of a message.
 *
 * Blocks are numbered across both queues and sent in that order, with one exception: a block of
 * whole messages in the main queue may overtake the bulk queue. Therefore
 *
 *   - a message in the bulk queue arrives after every earlier message, so a small one that needs
 *     this order joins that queue whenever it is not empty, and
 *   - the parts of two messages never mix.
 *
 * While both queues have data, each gets half of the link. */
#ifndef SERVICES_MESSENGER_SEND_QUEUE_H
#define SERVICES_MESSENGER_SEND_QUEUE_H

#include "base/shared_bytes.h"
#include "io/crypto/seal_session.h"
#include <stdint.h>

enum {
    RECORD_HEADER_BYTES = 8,
    /* A record of small messages is sent when it reaches this size, because Linux handles up to 64
     * KiB of TCP data as one unit. A message of 64 KiB is still a single record. */
    RECORD_FULL_BYTES = 60 * 1024,
    BLOCK_BYTES = 66 * 1024,
    RECORD_TEXT_MAX = BLOCK_BYTES - RECORD_HEADER_BYTES - SEAL_RECORD_TAG_BYTES,
};

enum record_part { RECORD_WHOLE = 0, RECORD_PART, RECORD_LAST_PART };

/* The part of a message that is still in the sender's shared buffer. */
struct remainder {
    struct shared_bytes *shared; /* NULL: the block has none */
    const uint8_t *data;
    uint32_t data_bytes;
    uint32_t bytes; /* including the padding */
};

/* One outgoing record. A block with a remainder is reused for each part of its message. */
struct block {
    struct block *next;
    uint64_t number;          /* within its connection, from 1 */
    uint32_t text_capacity;   /* RECORD_TEXT_MAX in a full-size block */
    uint32_t text_bytes;      /* until it is sealed */
    uint32_t withdrawn_bytes; /* of the text: removed when it is sealed */
    uint32_t part;            /* enum record_part */
    uint32_t bytes;           /* of the sealed record */
    uint32_t written;
    uint64_t expires_ns; /* of the large reply that starts in it, or TIME_NEVER */
    uint64_t requests;   /* the number of requests that end in it */
    struct remainder remainder;
    uint8_t record[];
};

/* How many full-size blocks a message of this size fills. */
static inline uint64_t blocks_of(uint64_t bytes) {
    return (bytes + RECORD_TEXT_MAX - 1) / RECORD_TEXT_MAX;
}

/* Returns true if `block`, a queue's last block or NULL, can take `bytes` more of whole
 * messages. */
static inline bool block_has_space(const struct block *block, uint64_t bytes) {
    return block != NULL && block->bytes == 0 && block->part == RECORD_WHOLE &&
           block->text_bytes < RECORD_FULL_BYTES &&
           bytes <= block->text_capacity - block->text_bytes;
}

enum queue_kind { QUEUE_MAIN = 0, QUEUE_BULK, QUEUE_KINDS };

struct send_queue {
    struct block *first, *last;
    uint64_t begun; /* the bytes of its blocks up to this number may have been sent */
    /* Whole records count against the main queue, wherever they wait. So large messages cannot
     * use up the capacity for small ones. */
    uint64_t unsent_bytes;
    uint64_t limit_bytes; /* queue_bytes_max, or less: see limit_update in outbox.c */
    bool wants_writable;  /* a call has returned HENGE_FULL */
};

#endif
