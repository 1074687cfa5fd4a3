/* services/messenger/outbox.c - packs messages into records, and writes records to the transport.
 *
 * Messages are copied into the last block of a queue (send_queue.h). A block is sealed just before
 * it is written: when the thread polls, or when the next message does not fit.
 *
 * A message that fills a record skips that copy if nothing is queued ahead of it: it is encrypted
 * straight from the caller's buffers and written, for as long as the socket accepts its records.
 *
 * The same goes for a bulk message in a shared buffer, however long it waits. Only its first record
 * is copied.
 *
 * Until its block is sealed, a request can be withdrawn. That is what makes `in_doubt = false`
 * true for a request that times out in the queue. */
#include "base/assert.h"
#include "base/min_max.h"
#include "services/messenger/messenger_internal.h"
#include "services/messenger/yielding.h"
#include <endian.h>
#include <string.h>

enum {
    /* A call writes at most this many bulk records, about 1 MiB, and leaves the rest to the next
     * poll. The thread would otherwise read nothing for as long as the receiver keeps up. */
    BULK_BURST_RECORDS = 16,
    /* Nothing overtakes what the kernel has accepted, so it gets only enough to stay busy. */
    KERNEL_UNSENT_BYTES = 2 * BLOCK_BYTES
};

static const uint8_t zeros[8]; /* padding */

static uint8_t *text_of(struct block *block) {
    return block->record + RECORD_HEADER_BYTES;
}

/* Queues. */

/* What the block adds to messenger.queued_bytes. */
static uint64_t counted_bytes(const struct connection *connection, const struct send_queue *queue,
                              const struct block *block) {
    return queue == &connection->queues[QUEUE_MAIN] ? block->text_capacity : 0;
}

static void block_append(struct henge_messenger *messenger, struct connection *connection,
                         struct send_queue *queue, struct block *block) {
    messenger->queued_bytes += counted_bytes(connection, queue, block);
    block->next = NULL;
    block->number = ++connection->blocks_made;
    block->text_bytes = 0;
    block->withdrawn_bytes = 0;
    block->part = RECORD_WHOLE;
    block->bytes = 0;
    block->written = 0;
    block->expires_ns = TIME_NEVER;
    block->requests = 0;
    block->remainder = (struct remainder){0};
    *(queue->last != NULL ? &queue->last->next : &queue->first) = block;
    queue->last = block;
}

/* `previous` is NULL for the first block. */
static void block_remove(struct henge_messenger *messenger, struct connection *connection,
                         struct send_queue *queue, struct block *previous) {
    struct block **link = previous != NULL ? &previous->next : &queue->first;
    struct block *block = *link;
    *link = block->next;
    messenger->queued_bytes -= counted_bytes(connection, queue, block);
    if (block->next == NULL) {
        queue->last = previous;
    }
    (block->part == RECORD_WHOLE ? &connection->queues[QUEUE_MAIN] : queue)->unsent_bytes -=
        block->text_bytes + block->remainder.bytes;
    shared_bytes_release(messenger->memory, block->remainder.shared, HENGE_MEMORY_NET);
    block_give(messenger, block);
}

/* While the queues together exceed their limit, each gets one block's worth. That keeps a
 * connection busy whose peer reads, so slow members cannot block the others.
 *
 * A queue's limit changes only when a message is added to it. So if it had space when a request was
 * delivered, it still has when the application replies. */
static void limit_update(const struct henge_messenger *messenger, struct send_queue *queue) {
    const struct messenger_settings *settings = &messenger->settings;
    queue->limit_bytes = messenger->queued_bytes > settings->total_bytes_max
                             ? min_of(settings->queue_bytes_max, BLOCK_BYTES)
                             : settings->queue_bytes_max;
}

static bool is_half_empty(const struct send_queue *queue) {
    return queue->unsent_bytes <= queue->limit_bytes / 2;
}

/* Ends the backpressure of each queue that is at least half empty. */
static void queues_shrunk(struct henge_messenger *messenger, struct connection *connection) {
    for (enum queue_kind kind = QUEUE_MAIN; kind < QUEUE_KINDS; kind++) {
        const struct send_queue *queue = &connection->queues[kind];
        if (queue->wants_writable && is_half_empty(queue)) {
            connection_drained(messenger, connection, kind);
        }
    }
    if (connection->is_input_paused && is_half_empty(&connection->queues[QUEUE_MAIN])) {
        connection->is_input_paused = false;
        list_insert_last(&messenger->receiving, &connection->receiving);
    }
}

static void write_in_next_poll(struct henge_messenger *messenger, struct connection *connection) {
    if (list_is_empty(&connection->sending)) {
        list_insert_last(&messenger->sending, &connection->sending);
    }
}

/* Withdrawing. */

/* Returns the header of a message in an unsealed block. */
static struct messenger_header header_at(struct block *block, uint32_t offset) {
    struct messenger_header header;
    const bool is_valid =
        messenger_header_read(text_of(block) + offset, block->text_bytes - offset, &header);
    ASSERT(is_valid);
    return header;
}

static uint64_t bytes_at(struct block *block, uint32_t offset) {
    const struct messenger_header header = header_at(block, offset);
    return message_bytes(&header);
}

/* Removes the blocks of the message that starts after `previous`. */
static void message_remove(struct henge_messenger *messenger, struct connection *connection,
                           struct send_queue *queue, struct block *previous) {
    for (bool has_more = true; has_more;) {
        const struct block *block = previous != NULL ? previous->next : queue->first;
        has_more = block->part == RECORD_PART && block->remainder.shared == NULL;
        block_remove(messenger, connection, queue, previous);
    }
    queues_shrunk(messenger, connection);
}

void outbox_withdraw(struct henge_messenger *messenger, const struct request *request) {
    struct send_queue *queue = &request->connection->queues[request->queue];
    struct block *previous = NULL, *block = queue->first;
    while (block->number != request->block) {
        previous = block;
        block = block->next;
    }
    ASSERT(block->bytes == 0);
    request->connection->requests_withdrawn += request->queue == QUEUE_MAIN;
    const uint64_t bytes = bytes_at(block, request->offset);
    if (block->part == RECORD_WHOLE && block->withdrawn_bytes + bytes < block->text_bytes) {
        /* Other requests refer to their offsets, so the gap stays until the block is sealed. */
        text_of(block)[request->offset + MESSAGE_KIND_OFFSET] = MESSAGE_WITHDRAWN;
        block->withdrawn_bytes += (uint32_t)bytes;
        return;
    }
    message_remove(messenger, request->connection, queue, previous);
}

void outbox_expire_at(struct connection *connection, uint64_t bytes, uint64_t deadline_ns) {
    const struct send_queue *queue = &connection->queues[QUEUE_BULK];
    const uint64_t number = connection->blocks_made - (blocks_of(bytes) - 1);
    if (number <= queue->begun) {
        return;
    }
    struct block *block = queue->first;
    while (block->number != number) {
        block = block->next;
    }
    block->expires_ns = deadline_ns;
    connection->expires_ns = time_earlier(connection->expires_ns, deadline_ns);
}

/* Removes the first reply that has expired, and returns its request's number, or 0. */
static uint32_t expired_remove(struct henge_messenger *messenger, struct connection *connection,
                               uint64_t now_ns) {
    struct send_queue *queue = &connection->queues[QUEUE_BULK];
    connection->expires_ns = TIME_NEVER;
    for (struct block *previous = NULL, *block = queue->first; block != NULL; block = block->next) {
        const uint64_t expires_ns = block->bytes == 0 ? block->expires_ns : TIME_NEVER;
        if (expires_ns <= now_ns) {
            const uint32_t number = header_at(block, 0).number;
            message_remove(messenger, connection, queue, previous);
            return number;
        }
        connection->expires_ns = time_earlier(connection->expires_ns, expires_ns);
        previous = block;
    }
    return 0;
}

/* The client still expects an answer (requests.c), and a rejection would tell it that the request
 * was not executed. */
void outbox_expire(struct henge_messenger *messenger, struct connection *connection) {
    if (connection->expires_ns == TIME_NEVER) {
        return;
    }
    const uint64_t now_ns = env_now_ns(messenger->env);
    struct messenger_header empty = {.kind = MESSAGE_REPLY};
    if (connection->expires_ns <= now_ns) {
        while ((empty.number = expired_remove(messenger, connection, now_ns)) != 0) {
            (void)outbox_add(messenger, connection, &empty, NULL, NULL);
        }
    }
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
    connection->queues[QUEUE_MAIN].unsent_bytes -= block->text_bytes - kept;
    block->text_bytes = kept;
}

/* Writes the header of a queue's first record, and switches to the current cluster key. */
static void record_begin(struct henge_messenger *messenger, struct connection *connection,
                         enum queue_kind kind) {
    struct block *block = connection->queues[kind].first;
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
    connection->queues[kind].begun = block->number;
    connection->writing = kind;
    const bool overtakes = kind == QUEUE_MAIN && connection->queues[QUEUE_BULK].first != NULL;
    connection->overtaking_bytes = overtakes ? connection->overtaking_bytes + block->bytes : 0;
}

/* Encrypts the next part of the message straight from the shared buffer. */
static void seal_remainder(struct henge_messenger *messenger, struct connection *connection,
                           struct block *block) {
    struct remainder *remainder = &block->remainder;
    const uint32_t bytes = remainder->bytes < RECORD_TEXT_MAX ? remainder->bytes : RECORD_TEXT_MAX;
    const uint32_t data_bytes = bytes < remainder->data_bytes ? bytes : remainder->data_bytes;
    const struct aead_piece pieces[] = {{remainder->data, data_bytes}, {zeros, bytes - data_bytes}};
    remainder->data += data_bytes;
    remainder->data_bytes -= data_bytes;
    remainder->bytes -= bytes;
    block->text_bytes = bytes;
    block->part = remainder->bytes > 0 ? RECORD_PART : RECORD_LAST_PART;
    record_begin(messenger, connection, QUEUE_BULK);
    seal_session_close_from(&connection->session, block->record, RECORD_HEADER_BYTES,
                            text_of(block), bytes, pieces, data_bytes < bytes ? 2 : 1);
}

static void seal(struct henge_messenger *messenger, struct connection *connection,
                 enum queue_kind kind) {
    struct block *block = connection->queues[kind].first;
    if (block->remainder.shared != NULL && block->text_bytes == 0) {
        seal_remainder(messenger, connection, block);
        return;
    }
    if (block->withdrawn_bytes > 0) {
        drop_withdrawn(connection, block);
    }
    record_begin(messenger, connection, kind);
    seal_session_close(&connection->session, block->record, RECORD_HEADER_BYTES, text_of(block),
                       block->text_bytes);
}

/* Selects the queue whose first block is written next. See send_queue.h. */
static enum queue_kind next_queue(const struct connection *connection) {
    const struct block *first = connection->queues[QUEUE_MAIN].first;
    const struct block *bulk = connection->queues[QUEUE_BULK].first;
    if (first == NULL || bulk == NULL) {
        return bulk == NULL ? QUEUE_MAIN : QUEUE_BULK;
    }
    if (first->bytes != 0 || bulk->bytes != 0) { /* partly written */
        return connection->writing;
    }
    const bool may_overtake =
        first->part == RECORD_WHOLE && connection->overtaking_bytes < RECORD_FULL_BYTES;
    return first->number < bulk->number || may_overtake ? QUEUE_MAIN : QUEUE_BULK;
}

static void records_write(struct henge_messenger *messenger, struct connection *connection) {
    uint32_t bulk_records = 0;
    while (!connection->is_writing && connection->state == CONNECTION_OPEN &&
           connection_has_unsent(connection)) {
        const enum queue_kind kind = next_queue(connection);
        struct block *block = connection->queues[kind].first;
        if (kind == QUEUE_BULK && ++bulk_records > BULK_BURST_RECORDS) {
            write_in_next_poll(messenger, connection);
            return;
        }
        if (kind == QUEUE_BULK && !connection->has_had_bulk) {
            connection->has_had_bulk = true;
            stream_limit_unsent(messenger->transport, connection->stream, KERNEL_UNSENT_BYTES);
        }
        if (block->bytes == 0) {
            seal(messenger, connection, kind);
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
    struct send_queue *queue = &connection->queues[connection->writing];
    struct block *block = queue->first;
    block->written += bytes;
    if (block->written == block->bytes && block->remainder.bytes == 0) {
        block_remove(messenger, connection, queue, NULL);
    } else if (block->written == block->bytes) {
        queue->unsent_bytes -= block->text_bytes;
        block->number++;
        block->text_bytes = block->bytes = block->written = 0;
        block->expires_ns = TIME_NEVER;
    }
    queues_shrunk(messenger, connection);
}

void outbox_free(struct henge_messenger *messenger, struct connection *connection) {
    for (enum queue_kind kind = QUEUE_MAIN; kind < QUEUE_KINDS; kind++) {
        while (connection->queues[kind].first != NULL) {
            block_remove(messenger, connection, &connection->queues[kind], NULL);
        }
    }
}

/* Messages. */

enum { PIECE_HEADER = 0, PIECE_PREFIX, PIECE_REST, PIECE_PADDING, MESSAGE_PIECES };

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

/* Returns true if the last block of the queue could be written immediately. */
static bool is_next(const struct connection *connection, enum queue_kind kind) {
    const struct send_queue *queue = &connection->queues[kind];
    return connection->state == CONNECTION_OPEN && !connection->is_writing &&
           connection->hello_written == connection->hello_bytes && queue->first == queue->last &&
           connection->queues[kind == QUEUE_MAIN ? QUEUE_BULK : QUEUE_MAIN].first == NULL;
}

/* Appends the next `bytes` of a message to the queue's last block. With `may_write`, that block
 * may be written and released. */
static void block_fill(struct henge_messenger *messenger, struct connection *connection,
                       enum queue_kind kind, struct aead_piece message[MESSAGE_PIECES],
                       uint32_t bytes, bool may_write) {
    struct block *block = connection->queues[kind].last;
    struct aead_piece pieces[MESSAGE_PIECES];
    const size_t count = pieces_take(message, bytes, pieces);
    const uint32_t offset = block->text_bytes;
    block->text_bytes += bytes;
    if (!may_write || offset > 0 || bytes < RECORD_FULL_BYTES || !is_next(connection, kind)) {
        aead_gather(text_of(block) + offset, pieces, count);
        return;
    }
    record_begin(messenger, connection, kind);
    seal_session_close_from(&connection->session, block->record, RECORD_HEADER_BYTES,
                            text_of(block), bytes, pieces, count);
    records_write(messenger, connection);
}

static void message_copy(struct henge_messenger *messenger, struct connection *connection,
                         enum queue_kind kind, struct aead_piece message[MESSAGE_PIECES],
                         uint64_t bytes) {
    struct send_queue *queue = &connection->queues[kind];
    const uint64_t burst_end =
        kind == QUEUE_BULK ? connection->blocks_made + BULK_BURST_RECORDS : UINT64_MAX;
    for (; bytes > RECORD_TEXT_MAX; bytes -= RECORD_TEXT_MAX) {
        queue->last->part = RECORD_PART;
        block_fill(messenger, connection, kind, message, RECORD_TEXT_MAX,
                   connection->blocks_made < burst_end);
        block_append(messenger, connection, queue, block_take(messenger));
        queue->last->part = RECORD_LAST_PART;
    }
    block_fill(messenger, connection, kind, message, (uint32_t)bytes, true);
}

/* Copies only the first record, which has the headers, and reserves numbers for the others. */
static void message_share(struct henge_messenger *messenger, struct connection *connection,
                          struct aead_piece message[MESSAGE_PIECES], uint64_t bytes,
                          struct shared_bytes *shared) {
    struct block *block = connection->queues[QUEUE_BULK].last;
    block->part = RECORD_PART;
    block_fill(messenger, connection, QUEUE_BULK, message, RECORD_TEXT_MAX, false);
    ASSERT(message[PIECE_PREFIX].bytes == 0);
    block->remainder =
        (struct remainder){.shared = shared_bytes_hold(messenger->memory, shared, HENGE_MEMORY_NET),
                           .data = message[PIECE_REST].data,
                           .data_bytes = (uint32_t)message[PIECE_REST].bytes,
                           .bytes = (uint32_t)(bytes - RECORD_TEXT_MAX)};
    connection->blocks_made += blocks_of(bytes) - 1;
}

/* Ensures that a message of `bytes` can start in the queue's last block. Returns false if out of
 * memory. */
static bool block_prepare(struct henge_messenger *messenger, struct connection *connection,
                          enum queue_kind kind, uint64_t bytes) {
    struct send_queue *queue = &connection->queues[kind];
    const uint64_t *queued_bytes = &connection->queues[QUEUE_MAIN].unsent_bytes;
    /* In an older block of the bulk queue, the message could overtake the main queue. */
    if (block_has_space(queue->last, bytes) &&
        (kind == QUEUE_MAIN || queue->last->number == connection->blocks_made)) {
        return true;
    }
    if (*queued_bytes + bytes >= RECORD_FULL_BYTES) {
        outbox_write(messenger, connection); /* while the full block is still in the cache */
    }
    /* Few messages join a small one in the bulk queue, so its block need not grow. */
    struct block *block = block_for(messenger, kind == QUEUE_MAIN ? *queued_bytes : 0, bytes);
    if (block == NULL) {
        return false;
    }
    block_append(messenger, connection, queue, block);
    if (connection->is_writing) {
        yield_after_record(messenger, block->text_capacity);
    }
    return true;
}

enum henge_status outbox_add_split(struct henge_messenger *messenger, struct connection *connection,
                                   enum queue_kind kind, const struct messenger_header *header,
                                   struct payload payload) {
    const uint64_t bytes = message_bytes(header);
    uint8_t encoded[MESSENGER_HEADER_BYTES_MAX];
    struct aead_piece message[MESSAGE_PIECES] = {
        {encoded, messenger_header_bytes(header)},
        {payload.prefix, payload.prefix_bytes},
        {payload.rest, header->payload_bytes - payload.prefix_bytes},
        {zeros, message_padded(header->payload_bytes) - header->payload_bytes}};
    const bool is_shared = kind == QUEUE_BULK && payload.shared != NULL &&
                           bytes > RECORD_TEXT_MAX && payload.prefix_bytes <= RECORD_FULL_BYTES;
    if (!block_prepare(messenger, connection, kind, is_shared ? RECORD_TEXT_MAX : bytes)) {
        return HENGE_NO_MEMORY;
    }
    messenger_header_write(header, encoded);
    connection->queues[bytes > RECORD_TEXT_MAX ? kind : QUEUE_MAIN].unsent_bytes += bytes;
    if (is_shared) {
        message_share(messenger, connection, message, bytes, payload.shared);
    } else {
        message_copy(messenger, connection, kind, message, bytes);
    }
    limit_update(messenger, &connection->queues[QUEUE_MAIN]);
    write_in_next_poll(messenger, connection);
    return HENGE_OK;
}
