/* services/messenger/input.c - receive buffers.
 *
 * A connection always has a read pending, so it needs a buffer even while it is idle. The buffer
 * starts at INPUT_BYTES_MIN and grows whenever a read fills it. All connections of a messenger
 * share INPUT_SHARED_BYTES for that growth. Once those are used up, a buffer is only as large as
 * the record that is arriving, and shrinks afterwards. */
#include "services/messenger/messenger_internal.h"
#include <string.h>

/* malloc places a large block 16 bytes into a page. On AMD Zen 3, the kernel copies to such an
 * address seven times more slowly. */
enum { INPUT_ALIGNMENT = 64, GROWTH = 4 };

static uint32_t shared_part(uint32_t capacity) {
    return capacity > INPUT_BYTES_MIN ? capacity : 0;
}

/* The size of the incomplete record at in_start, as far as it is known. */
static uint32_t record_bytes(const struct connection *connection) {
    const uint32_t left = connection->in_end - connection->in_start;
    if (connection->state != CONNECTION_OPEN || left < RECORD_HEADER_BYTES) {
        return left + 1;
    }
    const uint32_t text_bytes = load_u32(connection->in + connection->in_start);
    const uint32_t bytes = text_bytes < RECEIVED_RECORD_MAX
                               ? RECORD_HEADER_BYTES + text_bytes + SEAL_RECORD_TAG_BYTES
                               : 0;
    return bytes > left ? bytes : left + 1;
}

static uint32_t capacity_wanted(const struct henge_messenger *messenger,
                                const struct connection *connection) {
    const uint32_t needed = record_bytes(connection), capacity = connection->in_capacity;
    if (capacity == 0) {
        return INPUT_BYTES_MIN;
    }
    uint32_t wanted = connection->in_end == capacity ? capacity * GROWTH : capacity;
    while (wanted < needed) {
        wanted *= GROWTH;
    }
    wanted = wanted < INPUT_BYTES ? wanted : INPUT_BYTES;
    if (messenger->input_bytes - shared_part(capacity) + wanted <= INPUT_SHARED_BYTES) {
        return wanted;
    }
    if (needed <= INPUT_BYTES_MIN) {
        return INPUT_BYTES_MIN;
    }
    /* The extra bytes let the same read fetch the header of the next record. */
    return needed <= capacity && capacity <= 2 * needed ? capacity : needed + INPUT_BYTES_MIN;
}

void input_free(struct henge_messenger *messenger, struct connection *connection) {
    memory_release(messenger->memory, connection->in, connection->in_capacity, HENGE_MEMORY_NET);
    messenger->input_bytes -= shared_part(connection->in_capacity);
    connection->in = NULL;
    connection->in_capacity = 0;
}

/* Moves the unprocessed bytes to the front of a buffer of this size. Returns false if out of
 * memory. */
static bool move_to_front(struct henge_messenger *messenger, struct connection *connection,
                          uint32_t capacity) {
    const uint32_t left = connection->in_end - connection->in_start;
    uint8_t *in =
        capacity == connection->in_capacity
            ? connection->in
            : memory_alloc_aligned(messenger->memory, capacity, INPUT_ALIGNMENT, HENGE_MEMORY_NET);
    if (in == NULL) {
        return false;
    }
    if (left > 0) {
        memmove(in, connection->in + connection->in_start, left);
    }
    if (in != connection->in) {
        input_free(messenger, connection);
        messenger->input_bytes += shared_part(capacity);
        connection->in = in;
        connection->in_capacity = capacity;
    }
    connection->in_start = 0;
    connection->in_end = left;
    return true;
}

/* Within a large message, a read ends with a record, so that no part of one has to be moved.
 * Returns the offset of that end, or 0 if even the first record does not fit. */
static uint32_t end_of_whole_records(const struct connection *connection) {
    const uint32_t full_bytes = RECORD_HEADER_BYTES + RECORD_TEXT_MAX +
                                (uint32_t)seal_session_tag_bytes(&connection->session);
    const uint32_t records = (connection->in_capacity - connection->in_start) / full_bytes;
    const uint32_t end = connection->in_start + records * full_bytes;
    return connection->large != NULL && end > connection->in_end ? end : 0;
}

bool input_read(struct henge_messenger *messenger, struct connection *connection) {
    if (connection->is_reading || connection->state == CONNECTION_CLOSING) {
        return true;
    }
    const uint32_t capacity = capacity_wanted(messenger, connection);
    const bool may_stay = capacity == connection->in_capacity &&
                          connection->in_start < connection->in_end &&
                          end_of_whole_records(connection) != 0;
    if (!may_stay && !move_to_front(messenger, connection, capacity)) {
        return false;
    }
    const uint32_t end = capacity == INPUT_BYTES ? end_of_whole_records(connection) : 0;
    connection->is_reading = true;
    stream_read(messenger->transport, connection->stream, connection->in + connection->in_end,
                (end != 0 ? end : capacity) - connection->in_end);
    return true;
}
