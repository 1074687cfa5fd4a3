/* services/messenger/receiving.c - the receive path: records to messages, and messages to events.
 *
 * A connection's input is parsed one message at a time, when the application asks for the next
 * event. The next read starts only once all input has been processed. An application that falls
 * behind therefore slows its senders down, and nothing accumulates here. */
#include "base/assert.h"
#include "services/messenger/closing.h"
#include "services/messenger/messenger_internal.h"
#include "services/messenger/yielding.h"
#include "services/messenger/primary_route.h"
#include <string.h>

/* A message and its payload, valid until the next read. */
struct incoming {
    struct messenger_header header;
    const uint8_t *payload;
};

enum input_result { INPUT_MESSAGE = 0, INPUT_END, INPUT_INVALID };

/* Follows the peer's switch to another cluster key. Returns false if this node does not accept that
 * key. */
static bool key_follow(const struct seal_keyring *keyring, struct connection *connection,
                       uint8_t new_id) {
    if (connection->session.is_plain) {
        return new_id == 0;
    }
    const struct seal_key *key =
        seal_key_find(keyring, new_id != 0 ? new_id : seal_key_id(connection->peer_key));
    if (key != NULL && new_id != 0) {
        seal_session_mix(connection->session.receive_key, key->secret);
        connection->peer_key = key->fingerprint;
    }
    return key != NULL && key->fingerprint == connection->peer_key;
}

/* Decrypts the record at in_start. Returns INPUT_MESSAGE if it may contain messages. */
SLOW_PATH static enum input_result record_open(struct henge_messenger *messenger,
                                               struct connection *connection, uint32_t *part_out) {
    const uint8_t *record = connection->in + connection->in_start;
    const uint32_t available = connection->in_end - connection->in_start;
    const uint32_t tag_bytes = (uint32_t)seal_session_tag_bytes(&connection->session);
    if (available < RECORD_HEADER_BYTES) {
        return INPUT_END;
    }
    const uint32_t text_bytes = load_u32(record);
    *part_out = load_u32(record + 4) & ~UINT32_C(0xff00); /* without the key id */
    if (text_bytes == 0 || text_bytes > RECEIVED_RECORD_MAX - RECORD_HEADER_BYTES - tag_bytes ||
        text_bytes % 8 != 0 || *part_out > RECORD_LAST_PART) {
        return INPUT_INVALID;
    }
    if (available < RECORD_HEADER_BYTES + text_bytes + tag_bytes) {
        return INPUT_END;
    }
    connection->in_start += RECORD_HEADER_BYTES;
    connection->text_end = connection->in_start + text_bytes;
    if (!key_follow(messenger_keyring(messenger), connection, record[5]) ||
        !seal_session_open(&connection->session, record, RECORD_HEADER_BYTES,
                           connection->in + connection->in_start, text_bytes)) {
        return INPUT_INVALID;
    }
    connection->is_authenticated = true;
    yield_after_record(messenger, text_bytes);
    return INPUT_MESSAGE;
}

static void record_end(struct connection *connection) {
    connection->in_start =
        connection->text_end + (uint32_t)seal_session_tag_bytes(&connection->session);
    connection->text_end = 0;
}

/* A returned message has the owner's name in front of its payload. */
static bool is_within_limit(const struct henge_messenger *messenger,
                            const struct messenger_header *header) {
    const uint64_t limit = messenger->settings.message_bytes_max;
    return header->payload_bytes <= limit ||
           (header->kind == MESSAGE_RETURN && header->payload_bytes <= limit + HENGE_NAME_BYTES);
}

static enum input_result message_in_record(const struct henge_messenger *messenger,
                                           struct connection *connection,
                                           struct incoming *incoming_out) {
    const uint8_t *text = connection->in + connection->in_start;
    const uint64_t capacity = connection->text_end - connection->in_start;
    struct messenger_header *header = &incoming_out->header;
    if (!messenger_header_read(text, capacity, header) || !is_within_limit(messenger, header) ||
        message_padded(header->payload_bytes) > capacity - messenger_header_bytes(header)) {
        return INPUT_INVALID;
    }
    incoming_out->payload = text + messenger_header_bytes(header);
    connection->in_start +=
        messenger_header_bytes(header) + (uint32_t)message_padded(header->payload_bytes);
    return INPUT_MESSAGE;
}

/* Large messages. */

/* The buffer grows with the bytes received, not with the announced size. The factor is high, so
 * that little is copied. */
static bool large_grow(struct henge_messenger *messenger, struct connection *connection,
                       uint64_t bytes) {
    enum { GROWTH = 16 };
    if (connection->large != NULL && bytes <= connection->large->capacity) {
        return true;
    }
    const uint64_t capacity =
        bytes * GROWTH < connection->large_wanted ? bytes * GROWTH : connection->large_wanted;
    struct shared_bytes *large = shared_bytes_create(messenger->memory, capacity, HENGE_MEMORY_NET);
    if (large == NULL) {
        return false;
    }
    if (connection->large != NULL) {
        memcpy(large->bytes, connection->large->bytes, connection->large_bytes);
        shared_bytes_release(messenger->memory, connection->large, HENGE_MEMORY_NET);
    }
    connection->large = large;
    return true;
}

/* Consumes the whole record. Returns INPUT_END if more parts follow. */
SLOW_PATH static enum input_result large_add(struct henge_messenger *messenger,
                                             struct connection *connection, uint32_t part,
                                             struct incoming *incoming_out) {
    const uint8_t *text = connection->in + connection->in_start;
    const uint64_t bytes = connection->text_end - connection->in_start;
    struct messenger_header *header = &incoming_out->header;
    if (connection->large_bytes == 0) {
        if (!messenger_header_read(text, bytes, header) || !is_within_limit(messenger, header)) {
            return INPUT_INVALID;
        }
        connection->large_wanted = message_bytes(header);
    }
    if (bytes > connection->large_wanted - connection->large_bytes ||
        !large_grow(messenger, connection, connection->large_bytes + bytes)) {
        return INPUT_INVALID;
    }
    memcpy(connection->large->bytes + connection->large_bytes, text, bytes);
    connection->large_bytes += bytes;
    record_end(connection);
    if (part != RECORD_LAST_PART) {
        return INPUT_END;
    }
    if (connection->large_bytes != connection->large_wanted ||
        !messenger_header_read(connection->large->bytes, connection->large_bytes, header)) {
        return INPUT_INVALID;
    }
    /* The messenger keeps it until the next call. */
    messenger->lent = connection->large;
    incoming_out->payload = connection->large->bytes + messenger_header_bytes(header);
    connection->large = NULL;
    connection->large_bytes = 0;
    return INPUT_MESSAGE;
}

static enum input_result message_next(struct henge_messenger *messenger,
                                      struct connection *connection,
                                      struct incoming *incoming_out) {
    while (connection->text_end == 0 || connection->in_start == connection->text_end) {
        uint32_t part = RECORD_WHOLE;
        if (connection->text_end != 0) {
            record_end(connection);
        }
        enum input_result result = record_open(messenger, connection, &part);
        if (result == INPUT_MESSAGE && part != RECORD_WHOLE) {
            struct incoming large = {0}; /* so that *incoming_out can stay in registers */
            result = large_add(messenger, connection, part, &large);
            *incoming_out = large;
            if (result == INPUT_END) {
                continue;
            }
            return result;
        }
        if (result != INPUT_MESSAGE) {
            return result;
        }
    }
    return message_in_record(messenger, connection, incoming_out);
}

/* Message handling. */

static bool owns(const struct henge_ring *ring, const struct messenger_header *header,
                 uint32_t self) {
    struct henge_route route;
    if (header->owners == 1) {
        return henge_ring_owner_hash(ring, header->hash) == self;
    }
    return henge_ring_owners(ring, header->hash, header->owners, &route) == HENGE_OK &&
           henge_route_has(&route, self);
}

/* Returns the slot of the intended receiver according to this node, or HENGE_NO_SLOT. */
static uint32_t receiver_of(const struct henge_view *view, const struct messenger_header *header) {
    struct henge_route route;
    if ((header->flags & MESSAGE_IS_FOR_PRIMARY) != 0) {
        return primary_route(view, header->hash);
    }
    if ((header->flags & MESSAGE_IS_FOR_LIVE_OWNER) != 0) {
        struct henge_endpoint owner;
        return henge_view_locate(view, header->hash, header->owners, &owner) == HENGE_OK
                   ? owner.slot
                   : HENGE_NO_SLOT;
    }
    return henge_ring_owners(henge_view_ring(view, HENGE_RING_CURRENT), header->hash,
                             (size_t)header->owner + 1, &route) == HENGE_OK &&
                   route.owners_count > header->owner
               ? route.owners[header->owner].slot
               : HENGE_NO_SLOT;
}

/* Writes the name of that receiver, or "" if there is none. */
static void owner_name(const struct henge_view *view, const struct messenger_header *header,
                       char name_out[HENGE_NAME_BYTES]) {
    struct henge_member member;
    memset(name_out, 0, HENGE_NAME_BYTES);
    if (henge_members_by_slot(view, receiver_of(view, header), &member) == HENGE_OK) {
        memcpy(name_out, member.name, strlen(member.name));
    }
}

/* Returns true if this member owns the hash in the current or the next ring. Otherwise writes the
 * owner's name to `name_out`. */
static bool is_mine(struct henge_messenger *messenger, const struct messenger_header *header,
                    char name_out[HENGE_NAME_BYTES]) {
    const struct henge_view *view;
    henge_reader_begin(messenger->reader, &view);
    const uint32_t self = henge_view_self(view);
    const bool is_owner = (header->flags & MESSAGE_IS_FOR_PRIMARY) != 0
                              ? primary_route(view, header->hash) == self
                              : owns(henge_view_ring(view, HENGE_RING_CURRENT), header, self) ||
                                    owns(henge_view_ring(view, HENGE_RING_NEXT), header, self);
    if (!is_owner) {
        owner_name(view, header, name_out);
    }
    henge_reader_end(messenger->reader);
    return is_owner;
}

static void reject(struct henge_messenger *messenger, struct connection *connection,
                   uint32_t number, uint8_t flags) {
    const struct messenger_header header = {
        .kind = MESSAGE_REJECT, .flags = flags, .number = number};
    (void)outbox_add(messenger, connection, &header, NULL, NULL);
}

/* Returns a message to its sender, but only once: the second time, a request is rejected and a
 * one-way message is dropped. */
static void return_to_sender(struct henge_messenger *messenger, struct connection *connection,
                             const struct incoming *incoming, const char owner[HENGE_NAME_BYTES]) {
    struct messenger_header header = incoming->header;
    if ((header.flags & MESSAGE_IS_LAST_TRY) == 0) {
        header.kind = MESSAGE_RETURN;
        header.payload_bytes += HENGE_NAME_BYTES;
        (void)outbox_add(messenger, connection, &header, owner, incoming->payload);
    } else if (header.number != 0) {
        reject(messenger, connection, header.number, MESSAGE_IS_STALE);
    }
}

/* If another member owns the key, sends the message back and returns false. */
SLOW_PATH static bool accept_or_return(struct henge_messenger *messenger,
                                       struct connection *connection, struct incoming incoming) {
    char owner[HENGE_NAME_BYTES];
    const bool is_kept = is_mine(messenger, &incoming.header, owner);
    if (!is_kept) {
        return_to_sender(messenger, connection, &incoming, owner);
    }
    return is_kept;
}

/* Copying this is several times faster than the code that GCC emits to clear an event. */
static const struct henge_message_event no_event;

static bool from_client(struct henge_messenger *messenger, struct connection *connection,
                        const struct incoming *incoming, struct henge_message_event *event_out) {
    const struct messenger_header *header = &incoming->header;
    connection->requests_read += header->number != 0;
    if (header->owners > 0 && !accept_or_return(messenger, connection, *incoming)) {
        return false;
    }
    if (header->number != 0 && messenger->finish.state != FINISH_NOT_BEGUN) {
        reject(messenger, connection, header->number, 0);
        return false;
    }
    connection->requests_unanswered += header->number != 0;
    *event_out = no_event;
    event_out->type = header->number != 0 ? HENGE_REQUEST_RECEIVED : HENGE_MESSAGE_RECEIVED;
    event_out->is_routed = header->owners > 0;
    event_out->slot = connection->slot;
    event_out->timeout_ms = header->timeout_ms;
    event_out->id = (uint64_t)connection->serial << 32 | header->number;
    event_out->hash = header->hash;
    event_out->payload = incoming->payload;
    event_out->payload_bytes = header->payload_bytes;
    return true;
}

static enum henge_status status_of(const struct messenger_header *answer) {
    if (answer->kind != MESSAGE_REJECT) {
        return HENGE_OK;
    }
    return answer->flags & MESSAGE_IS_STALE ? HENGE_STALE : HENGE_REFUSED;
}

static bool from_server(struct henge_messenger *messenger, struct connection *connection,
                        const struct incoming *incoming, struct henge_message_event *event_out) {
    const struct messenger_header *header = &incoming->header;
    struct request *request = header->number != 0 ? request_find(messenger, header->number) : NULL;
    if (header->number != 0 && (request == NULL || request->connection != connection)) {
        request_answered_late(connection, header->number);
        return false;
    }
    if (header->kind == MESSAGE_RETURN) {
        struct messenger_header original = *header;
        original.kind = MESSAGE_PLAIN;
        original.payload_bytes -= HENGE_NAME_BYTES;
        message_redirect(messenger, connection, request, original, (const char *)incoming->payload,
                         incoming->payload + HENGE_NAME_BYTES);
        return false;
    }
    if (request == NULL) {
        return false; /* an unsolicited reply */
    }
    const enum henge_status status = status_of(header);
    if (status != HENGE_OK && request->retry != NULL) {
        request_fail(messenger, request, status);
        return false;
    }
    *event_out = no_event;
    event_out->type = HENGE_REQUEST_ENDED;
    event_out->status = status;
    event_out->slot = connection->slot;
    event_out->id = request->id;
    event_out->context = request->context;
    event_out->payload = incoming->payload;
    event_out->payload_bytes = header->payload_bytes;
    request_release(messenger, request);
    return true;
}

/* Handles a message that produces no event on this side. Returns false to close the connection. */
SLOW_PATH static bool handle_control(struct henge_messenger *messenger,
                                     struct connection *connection, struct incoming incoming) {
    const uint8_t kind = incoming.header.kind;
    if (connection->is_server) {
        return kind == MESSAGE_PING && outbox_add_control(messenger, connection, MESSAGE_PONG);
    }
    if (kind == MESSAGE_PONG) {
        connection_ponged(messenger, connection);
    } else if (kind == MESSAGE_GOODBYE && incoming.header.payload_bytes == sizeof(uint64_t)) {
        sampler_connection_failed(messenger, connection); /* its process may be about to exit */
        goodbye_received(messenger, connection, load_u64(incoming.payload));
    }
    return kind == MESSAGE_PONG;
}

/* Requests are delivered only while their replies would be accepted, so a client that does not read
 * its replies gets no further requests through. */
static bool is_input_paused(const struct connection *connection) {
    const struct send_queue *queue = &connection->queues[QUEUE_MAIN];
    return connection->is_server &&
           (queue->unsent_bytes >= queue->limit_bytes || queue->wants_writable);
}

/* Returns false, after removing the connection from messenger.receiving, if its input contains no
 * event. */
static bool receive_from(struct henge_messenger *messenger, struct connection *connection,
                         struct henge_message_event *event_out) {
    struct incoming incoming;
    enum input_result result = INPUT_MESSAGE;
    while (result == INPUT_MESSAGE && !is_input_paused(connection)) {
        result = message_next(messenger, connection, &incoming);
        if (result != INPUT_MESSAGE) {
            break;
        }
        const uint8_t kind = incoming.header.kind;
        if (connection->is_server ? kind != MESSAGE_PLAIN
                                  : kind < MESSAGE_REPLY || kind > MESSAGE_RETURN) {
            result =
                handle_control(messenger, connection, incoming) ? INPUT_MESSAGE : INPUT_INVALID;
        } else if (connection->is_server
                       ? from_client(messenger, connection, &incoming, event_out)
                       : from_server(messenger, connection, &incoming, event_out)) {
            return true;
        }
        messenger_unlend(messenger);
    }
    list_remove(&connection->receiving);
    if (result == INPUT_END) {
        requests_expire_overdue(messenger, connection);
        connection_read(messenger, connection);
    } else if (result == INPUT_INVALID || connection->cannot_write) {
        connection_close(messenger, connection, HENGE_GONE);
    } else {
        connection->is_input_paused = true; /* until outbox_written */
    }
    return false;
}

/* Processes the connections' input until it yields an event. */
static bool receive_next(struct henge_messenger *messenger, struct henge_message_event *event_out) {
    while (!list_is_empty(&messenger->receiving)) {
        struct connection *connection =
            LIST_ITEM(messenger->receiving.next, struct connection, receiving);
        if (receive_from(messenger, connection, event_out)) {
            if (connection->in_start == connection->text_end) { /* round robin, by record */
                list_remove(&connection->receiving);
                list_insert_last(&messenger->receiving, &connection->receiving);
            }
            return true;
        }
    }
    return false;
}

void receive_unattended(struct henge_messenger *messenger) {
    while (!list_is_empty(&messenger->unattended)) {
        struct connection *connection =
            LIST_ITEM(messenger->unattended.next, struct connection, receiving);
        struct henge_message_event none;
        if (list_is_empty(&connection->requests)) {
            const bool has_event = receive_from(messenger, connection, &none);
            ASSERT(!has_event);
        } else { /* The application has sent a request since the input arrived. */
            list_remove(&connection->receiving);
            list_insert_last(&messenger->receiving, &connection->receiving);
        }
    }
}

/* Events. */

SLOW_PATH static void take_ended(struct henge_messenger *messenger,
                                 struct henge_message_event *event_out) {
    struct request *request = LIST_ITEM(messenger->ended.next, struct request, link);
    *event_out = (struct henge_message_event){.type = HENGE_REQUEST_ENDED,
                                              .status = request->status,
                                              .in_doubt = request->in_doubt,
                                              .slot = request->slot,
                                              .id = request->id,
                                              .context = request->context};
    request_release(messenger, request);
}

SLOW_PATH static void take_writable(struct henge_messenger *messenger,
                                    struct henge_message_event *event_out) {
    struct connection *connection =
        LIST_ITEM(messenger->writable.next, struct connection, writable);
    *event_out =
        (struct henge_message_event){.type = HENGE_MESSAGE_WRITABLE, .slot = connection->slot};
    list_remove(&connection->writable);
    if (connection->stream == TRANSPORT_NO_STREAM) { /* it was kept only for this event */
        connection_free(messenger, connection);
    }
}

static enum henge_status take_finished(struct henge_messenger *messenger,
                                       struct henge_message_event *event_out) {
    if (messenger->finish.state != FINISH_EVENT_DUE) {
        return HENGE_EMPTY;
    }
    messenger->finish.state = FINISH_REPORTED;
    *event_out = (struct henge_message_event){.type = HENGE_MESSENGER_FINISHED,
                                              .status = messenger->finish.status,
                                              .slot = HENGE_NO_SLOT};
    return HENGE_OK;
}

struct shared_bytes *messenger_event_buffer(const struct henge_messenger *messenger) {
    return messenger->lent;
}

HOT_PATH enum henge_status henge_messenger_next(struct henge_messenger *messenger,
                                                struct henge_message_event *event_out) {
    if (messenger->forks != registry_forks()) {
        return HENGE_STOPPED;
    }
    messenger_unlend(messenger);
    if (!list_is_empty(&messenger->ended)) {
        take_ended(messenger, event_out);
    } else if (!list_is_empty(&messenger->writable)) {
        take_writable(messenger, event_out);
    } else if (messenger->broadcasts != NULL && broadcasts_next(messenger, event_out)) {
        return HENGE_OK;
    } else if (!receive_next(messenger, event_out)) {
        if (list_is_empty(&messenger->ended)) {
            return take_finished(messenger, event_out);
        }
        take_ended(messenger, event_out); /* processing the input has completed a request */
    }
    return HENGE_OK;
}
