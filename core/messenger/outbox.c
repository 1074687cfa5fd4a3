/* core/messenger/outbox.c - messages to records, and records to the transport.
 *
 * Messages are copied into the last block of the connection. A block is sealed when it is about to
 * be written: when the thread polls, or when the next message does not fit. So a thread that sends
 * much uses the same few blocks again and again, which stay in its cache. */
#include "core/base/assert.h"
#include "core/messenger/messenger_internal.h"
#include <endian.h>
#include <string.h>

static uint8_t *text_of(struct block *block) {
    return block->record + RECORD_HEAD_BYTES;
}

/* Blocks. */

static bool blocks_reserve(struct henge_messenger *messenger, uint64_t count) {
    while (messenger->free_blocks_count < count) {
        struct block *block = memory_alloc(messenger->memory, sizeof(*block), HENGE_MEMORY_NET);
        if (block == NULL) {
            return false;
        }
        block->next = messenger->free_blocks;
        messenger->free_blocks = block;
        messenger->free_blocks_count++;
    }
    return true;
}

static struct block *block_take(struct henge_messenger *messenger) {
    struct block *block = messenger->free_blocks;
    ASSERT(block != NULL); /* reserved */
    messenger->free_blocks = block->next;
    messenger->free_blocks_count--;
    return block;
}

static void block_give(struct henge_messenger *messenger, struct block *block) {
    if (messenger->free_blocks_count * BLOCK_BYTES > messenger->settings.queue_bytes_max) {
        memory_release(messenger->memory, block, sizeof(*block), HENGE_MEMORY_NET);
        return;
    }
    block->next = messenger->free_blocks;
    messenger->free_blocks = block;
    messenger->free_blocks_count++;
}

void blocks_free(struct henge_messenger *messenger) {
    while (messenger->free_blocks != NULL) {
        memory_release(messenger->memory, block_take(messenger), sizeof(struct block),
                       HENGE_MEMORY_NET);
    }
}

static struct block *block_add(struct henge_messenger *messenger, struct connection *connection) {
    struct block *block = block_take(messenger);
    block->next = NULL;
    block->number = ++connection->blocks_made;
    block->text_bytes = 0;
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
    return block;
}

/* Messages. */

static void put_head(struct block *block, const struct message_head *head,
                     const char name[HENGE_NAME_BYTES]) {
    uint8_t *to = text_of(block) + block->text_bytes;
    message_head_write(head, to);
    block->text_bytes += message_head_bytes(head);
    if (name != NULL) {
        memcpy(to + message_head_bytes(head), name, HENGE_NAME_BYTES);
        block->text_bytes += HENGE_NAME_BYTES;
    }
}

/* Returns how many bytes have found room. */
static uint64_t put_payload(struct block *block, const uint8_t *payload, uint64_t bytes) {
    uint8_t *to = text_of(block) + block->text_bytes;
    const uint64_t room = RECORD_TEXT_MAX - block->text_bytes;
    bytes = bytes < room ? bytes : room;
    if (bytes > 0) {
        memset(to + message_padded(bytes) - 8, 0, 8); /* some of these may be padding */
        memcpy(to, payload, bytes);
        block->text_bytes += (uint32_t)message_padded(bytes);
    }
    return bytes;
}

enum henge_status outbox_add(struct henge_messenger *messenger, struct connection *connection,
                             const struct message_head *head, const char name[HENGE_NAME_BYTES],
                             const void *payload) {
    const uint64_t bytes = message_head_bytes(head) + message_padded(head->payload_bytes);
    const uint64_t payload_bytes = head->payload_bytes - (name != NULL ? HENGE_NAME_BYTES : 0);
    const uint8_t *from = payload;
    struct block *block = connection->out_last;
    if (!block_has_room(block, bytes)) {
        connection_write(messenger, connection); /* what is full leaves the cache otherwise */
        if (!blocks_reserve(messenger, (bytes + RECORD_TEXT_MAX - 1) / RECORD_TEXT_MAX)) {
            return HENGE_NO_MEMORY;
        }
        block = block_add(messenger, connection);
    }
    put_head(block, head, name);
    uint64_t done = put_payload(block, from, payload_bytes);
    while (done < payload_bytes) {
        block->part = RECORD_PART;
        block = block_add(messenger, connection);
        block->part = RECORD_LAST_PART;
        done += put_payload(block, from + done, payload_bytes - done);
    }
    connection->unsent_bytes += bytes;
    if (list_is_empty(&connection->sending)) {
        list_insert_last(&messenger->sending, &connection->sending);
    }
    return HENGE_OK;
}

/* Records. */

static void seal(struct connection *connection, const struct seal_key *key, struct block *block) {
    uint32_t key_id = 0;
    if (key->fingerprint != connection->own_key) {
        seal_session_mix(connection->session.send_key, key->secret);
        connection->own_key = key->fingerprint;
        key_id = key->id;
    }
    const uint32_t head[2] = {htole32(block->text_bytes), htole32(block->part | key_id << 8)};
    memcpy(block->record, head, sizeof(head));
    seal_session_close(&connection->session, block->record, RECORD_HEAD_BYTES, text_of(block),
                       block->text_bytes);
    block->bytes = RECORD_HEAD_BYTES + block->text_bytes +
                   (uint32_t)seal_session_tag_bytes(&connection->session);
    connection->blocks_begun = block->number;
}

void outbox_write(struct henge_messenger *messenger, struct connection *connection) {
    while (!connection->is_writing && connection->state == CONNECTION_OPEN &&
           connection->out_first != NULL) {
        struct block *block = connection->out_first;
        if (block->bytes == 0) {
            seal(connection, &messenger_keyring(messenger)->keys[0], block);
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
        }
    }
}

void outbox_written(struct henge_messenger *messenger, struct connection *connection,
                    uint32_t bytes) {
    struct block *block = connection->out_first;
    block->written += bytes;
    if (block->written == block->bytes) {
        connection->out_first = block->next;
        connection->out_last = block->next != NULL ? connection->out_last : NULL;
        connection->unsent_bytes -= block->text_bytes;
        block_give(messenger, block);
    }
    if (connection->unsent_bytes > messenger->settings.queue_bytes_max / 2) {
        return;
    }
    if (connection->wants_room) {
        connection_has_room(messenger, connection);
    }
    if (connection->is_held_up) {
        connection->is_held_up = false;
        list_insert_last(&messenger->receiving, &connection->receiving);
    }
}

void outbox_free(struct henge_messenger *messenger, struct connection *connection) {
    while (connection->out_first != NULL) {
        struct block *block = connection->out_first;
        connection->out_first = block->next;
        block_give(messenger, block);
    }
}
