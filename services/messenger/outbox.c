/* services/messenger/outbox.c - packs messages into records, and writes records to the transport.
 *
 * Messages are copied into the connection's last block. A block is sealed just before it is
 * written: when the thread polls, or when the next message does not fit. A busy sender therefore
 * reuses the same few blocks, which stay in its cache. A messenger with FULL_BLOCKS_SHARED of them
 * in use switches to smaller ones, so that sending to thousands of members does not take a full
 * block for each.
 *
 * A message that fills a record skips that copy if nothing is queued ahead of it: it is encrypted
 * straight from the caller's buffers and written, for as long as the socket accepts its records.
 *
 * Until its block is sealed, a request can be withdrawn. That is what makes `in_doubt = false`
 * true for a request that times out in the queue. */
#include "base/assert.h"
#include "services/messenger/messenger_internal.h"
#include <endian.h>
#include <string.h>

enum { SMALL_TEXT_BYTES_MIN = 256 };

static uint8_t *text_of(struct block *block) {
    return block->record + RECORD_HEADER_BYTES;
}

/* Blocks. */

static size_t block_bytes(uint32_t text_capacity) {
    return sizeof(struct block) + RECORD_HEADER_BYTES + text_capacity + SEAL_RECORD_TAG_BYTES;
}

static struct block *block_make(struct henge_messenger *messenger, uint32_t text_capacity) {
    struct block *block =
        memory_alloc(messenger->memory, block_bytes(text_capacity), HENGE_MEMORY_NET);
    if (block != NULL) {
        block->text_capacity = text_capacity;
    }
    return block;
}

static void block_release(struct henge_messenger *messenger, struct block *block) {
    memory_release(messenger->memory, block, block_bytes(block->text_capacity), HENGE_MEMORY_NET);
}

static void block_keep(struct henge_messenger *messenger, struct block *block) {
    block->next = messenger->free_blocks;
    messenger->free_blocks = block;
    messenger->free_blocks_count++;
}

static bool blocks_reserve(struct henge_messenger *messenger, uint64_t count) {
    while (messenger->free_blocks_count < count) {
        struct block *block = block_make(messenger, RECORD_TEXT_MAX);
        if (block == NULL) {
            return false;
        }
        block_keep(messenger, block);
    }
    return true;
}

static struct block *block_take(struct henge_messenger *messenger) {
    struct block *block = messenger->free_blocks;
    ASSERT(block != NULL); /* reserved */
    messenger->free_blocks = block->next;
    messenger->free_blocks_count--;
    messenger->used_blocks_count++;
    return block;
}

static void block_give(struct henge_messenger *messenger, struct block *block) {
    const bool is_full_size = block->text_capacity == RECORD_TEXT_MAX;
    messenger->used_blocks_count -= is_full_size;
    if (is_full_size &&
        messenger->free_blocks_count * BLOCK_BYTES <= messenger->settings.queue_bytes_max) {
        block_keep(messenger, block);
    } else {
        block_release(messenger, block);
    }
}

void blocks_free(struct henge_messenger *messenger) {
    while (messenger->free_blocks != NULL) {
        block_release(messenger, block_take(messenger));
    }
}

/* Returns the first block for a message of this size, and reserves any others that it needs. Small
 * blocks double in size with the queue. Returns NULL if out of memory. */
static struct block *block_for(struct henge_messenger *messenger,
                               const struct connection *connection, uint64_t bytes) {
    uint64_t capacity = bytes > connection->unsent_bytes ? bytes : connection->unsent_bytes;
    capacity = capacity > SMALL_TEXT_BYTES_MIN ? capacity : SMALL_TEXT_BYTES_MIN;
    if (messenger->used_blocks_count >= FULL_BLOCKS_SHARED && capacity < RECORD_FULL_BYTES) {
        return block_make(messenger, (uint32_t)capacity);
    }
    return blocks_reserve(messenger, blocks_of(bytes)) ? block_take(messenger) : NULL;
}

static void block_append(struct connection *connection, struct block *block) {
    block->next = NULL;
    block->number = ++connection->blocks_made;
    block->text_bytes = 0;
    block->withdrawn_bytes = 0;
    block->part = RECORD_WHOLE;
    block->bytes = 0;
    block->written = 0;
    block->requests = 0;
    if (connection->out_last != NULL) {
        connection->out_last->next = block;
    } else {
        connection->out_first = block;
    }
    connection->out_last = block;
}

/* `previous` is NULL for the first block. */
static void block_remove(struct henge_messenger *messenger, struct connection *connection,
                         struct block *previous, struct block *block) {
    *(previous != NULL ? &previous->next : &connection->out_first) = block->next;
    if (block->next == NULL) {
        connection->out_last = previous;
    }
    connection->unsent_bytes -= block->text_bytes;
    block_give(messenger, block);
}

/* Ends backpressure once the queue is half empty. */
static void queue_shrunk(struct henge_messenger *messenger, struct connection *connection) {
    if (connection->unsent_bytes > messenger->settings.queue_bytes_max / 2) {
        return;
    }
    if (connection->wants_writable) {
        connection_drained(messenger, connection);
    }
    if (connection->is_input_paused) {
        connection->is_input_paused = false;
        list_insert_last(&messenger->receiving, &connection->receiving);
    }
}

/* Withdrawing. */

/* Returns the size of a message in an unsealed block. */
static uint64_t bytes_at(struct block *block, uint32_t offset) {
    struct messenger_header header;
    const bool is_valid =
        messenger_header_read(text_of(block) + offset, block->text_bytes - offset, &header);
    ASSERT(is_valid);
    return message_bytes(&header);
}

void outbox_withdraw(struct henge_messenger *messenger, const struct request *request) {
    struct connection *connection = request->connection;
    struct block *previous = NULL, *block = connection->out_first;
    while (block->number != request->block) {
        previous = block;
        block = block->next;
    }
    ASSERT(block->bytes == 0);
    const uint64_t bytes = bytes_at(block, request->offset);
    if (block->part == RECORD_WHOLE && block->withdrawn_bytes + bytes < block->text_bytes) {
        /* Other requests refer to their offsets, so the gap stays until the block is sealed. */
        text_of(block)[request->offset + MESSAGE_KIND_OFFSET] = MESSAGE_WITHDRAWN;
        block->withdrawn_bytes += (uint32_t)bytes;
        return;
    }
    for (uint64_t count = blocks_of(bytes); count > 0; count--) {
        struct block *next = block->next;
        block_remove(messenger, connection, previous, block);
        block = next;
    }
    queue_shrunk(messenger, connection);
}

/* Records. */

SLOW_PATH static void drop_withdrawn(struct connection *connection, struct block *block) {
    uint8_t *text = text_of(block);
    uint32_t kept = 0;
    for (uint32_t offset = 0; offset < block->text_bytes;) {
        const uint32_t bytes = (uint32_t)bytes_at(block, offset);
        if (text[offset + MESSAGE_KIND_OFFSET] != MESSAGE_WITHDRAWN) {
            memmove(text + kept, text + offset, bytes);
            kept += bytes;
        }
        offset += bytes;
    }
    connection->unsent_bytes -= block->text_bytes - kept;
    block->text_bytes = kept;
}

/* Writes the header of the record, and switches to the current cluster key. */
static void record_begin(struct henge_messenger *messenger, struct connection *connection,
                         struct block *block) {
    const struct seal_key *key = &messenger_keyring(messenger)->keys[0];
    uint32_t key_id = 0;
    if (key->fingerprint != connection->own_key) {
        seal_session_mix(connection->session.send_key, key->secret);
        connection->own_key = key->fingerprint;
        key_id = key->id;
    }
    const uint32_t header[2] = {htole32(block->text_bytes), htole32(block->part | key_id << 8)};
    memcpy(block->record, header, sizeof(header));
    block->bytes = RECORD_HEADER_BYTES + block->text_bytes +
                   (uint32_t)seal_session_tag_bytes(&connection->session);
    connection->blocks_begun = block->number;
}

static void seal(struct henge_messenger *messenger, struct connection *connection,
                 struct block *block) {
    if (block->withdrawn_bytes > 0) {
        drop_withdrawn(connection, block);
    }
    record_begin(messenger, connection, block);
    seal_session_close(&connection->session, block->record, RECORD_HEADER_BYTES, text_of(block),
                       block->text_bytes);
}

static void records_write(struct henge_messenger *messenger, struct connection *connection) {
    while (!connection->is_writing && connection->state == CONNECTION_OPEN &&
           connection->out_first != NULL) {
        struct block *block = connection->out_first;
        if (block->bytes == 0) {
            seal(messenger, connection, block);
        }
        const uint8_t *from = block->record + block->written;
        const uint32_t bytes = block->bytes - block->written;
        const uint32_t written =
            stream_write_now(messenger->transport, connection->stream, from, bytes);
        if (written < bytes) {
            connection->is_writing = true;
            stream_write(messenger->transport, connection->stream, from + written, bytes - written);
        }
        if (written > 0) {
            outbox_written(messenger, connection, written);
            yield_after_record(messenger, written);
        }
    }
}

/* The rest of the hello is written first. */
void outbox_write(struct henge_messenger *messenger, struct connection *connection) {
    const uint32_t left = connection->hello_bytes - connection->hello_written;
    if (left == 0) {
        records_write(messenger, connection);
    } else if (!connection->is_writing) {
        connection->is_writing = true;
        stream_write(messenger->transport, connection->stream,
                     connection->hello_out + connection->hello_written, left);
    }
}

void outbox_written(struct henge_messenger *messenger, struct connection *connection,
                    uint32_t bytes) {
    struct block *block = connection->out_first;
    block->written += bytes;
    if (block->written == block->bytes) {
        block_remove(messenger, connection, NULL, block);
    }
    queue_shrunk(messenger, connection);
}

void outbox_free(struct henge_messenger *messenger, struct connection *connection) {
    while (connection->out_first != NULL) {
        block_remove(messenger, connection, NULL, connection->out_first);
    }
}

/* Messages. */

/* The message header, the two buffers of the payload, and the padding. */
enum { MESSAGE_PIECES = 4 };

/* Moves the next `bytes` of a message to pieces_out. Returns the number of pieces. */
static size_t pieces_take(struct aead_piece message[MESSAGE_PIECES], size_t bytes,
                          struct aead_piece pieces_out[MESSAGE_PIECES]) {
    size_t count = 0;
    for (size_t i = 0; i < MESSAGE_PIECES; i++) {
        const size_t taken = bytes < message[i].bytes ? bytes : message[i].bytes;
        if (taken > 0) {
            pieces_out[count++] = (struct aead_piece){message[i].data, taken};
            message[i].data += taken;
            message[i].bytes -= taken;
            bytes -= taken;
        }
    }
    return count;
}

static bool can_write_now(const struct connection *connection, const struct block *block) {
    return connection->state == CONNECTION_OPEN && !connection->is_writing &&
           connection->hello_written == connection->hello_bytes && connection->out_first == block;
}

/* Appends the next `bytes` of a message to the last block, which may be written and released. */
static void block_fill(struct henge_messenger *messenger, struct connection *connection,
                       struct aead_piece message[MESSAGE_PIECES], uint32_t bytes) {
    struct block *block = connection->out_last;
    struct aead_piece pieces[MESSAGE_PIECES];
    const size_t count = pieces_take(message, bytes, pieces);
    const uint32_t offset = block->text_bytes;
    block->text_bytes += bytes;
    if (offset > 0 || bytes < RECORD_FULL_BYTES || !can_write_now(connection, block)) {
        aead_gather(text_of(block) + offset, pieces, count);
        return;
    }
    record_begin(messenger, connection, block);
    seal_session_close_from(&connection->session, block->record, RECORD_HEADER_BYTES,
                            text_of(block), bytes, pieces, count);
    records_write(messenger, connection);
}

enum henge_status outbox_add_split(struct henge_messenger *messenger, struct connection *connection,
                                   const struct messenger_header *header, struct payload payload) {
    static const uint8_t zeros[8];
    const uint64_t bytes = message_bytes(header);
    uint8_t encoded[MESSENGER_HEADER_BYTES_MAX];
    struct aead_piece message[MESSAGE_PIECES] = {
        {encoded, messenger_header_bytes(header)},
        {payload.prefix, payload.prefix_bytes},
        {payload.rest, header->payload_bytes - payload.prefix_bytes},
        {zeros, message_padded(header->payload_bytes) - header->payload_bytes}};
    if (!block_has_space(connection->out_last, bytes)) {
        if (connection->unsent_bytes + bytes >= RECORD_FULL_BYTES) {
            outbox_write(messenger, connection); /* while the full block is still in the cache */
        }
        struct block *block = block_for(messenger, connection, bytes);
        if (block == NULL) {
            return HENGE_NO_MEMORY;
        }
        block_append(connection, block);
        if (connection->is_writing) {
            yield_after_record(messenger, block->text_capacity);
        }
    }
    messenger_header_write(header, encoded);
    connection->unsent_bytes += bytes;
    uint64_t left = bytes;
    for (; left > RECORD_TEXT_MAX; left -= RECORD_TEXT_MAX) {
        connection->out_last->part = RECORD_PART;
        block_fill(messenger, connection, message, RECORD_TEXT_MAX);
        block_append(connection, block_take(messenger));
        connection->out_last->part = RECORD_LAST_PART;
    }
    block_fill(messenger, connection, message, (uint32_t)left);
    if (list_is_empty(&connection->sending)) {
        list_insert_last(&messenger->sending, &connection->sending);
    }
    return HENGE_OK;
}
