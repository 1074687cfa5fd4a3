/* services/messenger/receiving.c - what comes in: records to messages, and messages to events.
 *
 * The input of a connection is looked at when the program asks for the next event, one message at a
 * time. The connection reads on when all of its input has been looked at. So a program that does
 * not keep up slows its senders down, and nothing piles up here. */
#include "base/assert.h"
#include "services/messenger/messenger_internal.h"
#include "services/messenger/primary_route.h"
#include "core/runtime/registry.h"
#include <string.h>

/* A message and its payload, until more input is read. */
struct incoming {
    struct messenger_header head;
    const uint8_t *payload;
};

enum input_result { INPUT_MESSAGE = 0, INPUT_END, INPUT_WRONG };

/* Follows a change of the other side's key. False: this node does not accept that key. */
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

/* Opens the record at in_start. INPUT_MESSAGE: there may be messages in it. */
NOW_AND_THEN static enum input_result
record_open(struct henge_messenger *messenger, struct connection *connection, uint32_t *part_out) {
    const uint8_t *record = connection->in + connection->in_start;
    const uint32_t there = connection->in_end - connection->in_start;
    const uint32_t tag_bytes = (uint32_t)seal_session_tag_bytes(&connection->session);
    if (there < RECORD_HEAD_BYTES) {
        return INPUT_END;
    }
    const uint32_t text_bytes = load_u32(record);
    *part_out = load_u32(record + 4) & ~UINT32_C(0xff00); /* without the key id */
    if (text_bytes == 0 || text_bytes > RECEIVED_RECORD_MAX - RECORD_HEAD_BYTES - tag_bytes ||
        text_bytes % 8 != 0 || *part_out > RECORD_LAST_PART) {
        return INPUT_WRONG;
    }
    if (there < RECORD_HEAD_BYTES + text_bytes + tag_bytes) {
        return INPUT_END;
    }
    connection->in_start += RECORD_HEAD_BYTES;
    connection->text_end = connection->in_start + text_bytes;
    if (!key_follow(messenger_keyring(messenger), connection, record[5]) ||
        !seal_session_open(&connection->session, record, RECORD_HEAD_BYTES,
                           connection->in + connection->in_start, text_bytes)) {
        return INPUT_WRONG;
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
                            const struct messenger_header *head) {
    const uint64_t limit = messenger->settings.message_bytes_max;
    return head->payload_bytes <= limit ||
           (head->kind == MESSAGE_RETURN && head->payload_bytes <= limit + HENGE_NAME_BYTES);
}

static enum input_result message_in_record(const struct henge_messenger *messenger,
                                           struct connection *connection,
                                           struct incoming *incoming_out) {
    const uint8_t *text = connection->in + connection->in_start;
    const uint64_t room = connection->text_end - connection->in_start;
    struct messenger_header *head = &incoming_out->head;
    if (!message_head_read(text, room, head) || !is_within_limit(messenger, head) ||
        message_padded(head->payload_bytes) > room - message_head_bytes(head)) {
        return INPUT_WRONG;
    }
    incoming_out->payload = text + message_head_bytes(head);
    connection->in_start +=
        message_head_bytes(head) + (uint32_t)message_padded(head->payload_bytes);
    return INPUT_MESSAGE;
}

/* Large messages. */

/* The memory grows with what has come, not with what was announced. */
static bool large_grow(struct henge_messenger *messenger, struct connection *connection,
                       uint64_t bytes) {
    if (bytes <= connection->large_room) {
        return true;
    }
    uint64_t room = connection->large_room * 2 > bytes ? connection->large_room * 2 : bytes;
    room = room < connection->large_wanted ? room : connection->large_wanted;
    uint8_t *large = memory_resize(messenger->memory, connection->large, connection->large_room,
                                   room, HENGE_MEMORY_NET);
    if (large != NULL) {
        connection->large = large;
        connection->large_room = room;
    }
    return large != NULL;
}

/* Takes the whole record. INPUT_END: further parts are to come. */
NOW_AND_THEN static enum input_result large_add(struct henge_messenger *messenger,
                                                struct connection *connection, uint32_t part,
                                                struct incoming *incoming_out) {
    const uint8_t *text = connection->in + connection->in_start;
    const uint64_t bytes = connection->text_end - connection->in_start;
    struct messenger_header *head = &incoming_out->head;
    if (connection->large_bytes == 0) {
        if (!message_head_read(text, bytes, head) || !is_within_limit(messenger, head)) {
            return INPUT_WRONG;
        }
        connection->large_wanted = message_bytes(head);
    }
    if (bytes > connection->large_wanted - connection->large_bytes ||
        !large_grow(messenger, connection, connection->large_bytes + bytes)) {
        return INPUT_WRONG;
    }
    memcpy(connection->large + connection->large_bytes, text, bytes);
    connection->large_bytes += bytes;
    record_end(connection);
    if (part != RECORD_LAST_PART) {
        return INPUT_END;
    }
    if (connection->large_bytes != connection->large_wanted ||
        !message_head_read(connection->large, connection->large_bytes, head)) {
        return INPUT_WRONG;
    }
    /* The messenger keeps it until the next call. */
    messenger->lent = connection->large;
    messenger->lent_room = connection->large_room;
    incoming_out->payload = connection->large + message_head_bytes(head);
    connection->large = NULL;
    connection->large_room = 0;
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

/* What messages mean. */

static bool owns(const struct henge_ring *ring, const struct messenger_header *head,
                 uint32_t self) {
    struct henge_route route;
    if (head->owners == 1) {
        return henge_ring_owner_hash(ring, head->hash) == self;
    }
    return henge_ring_owners(ring, head->hash, head->owners, &route) == HENGE_OK &&
           henge_route_has(&route, self);
}

/* Returns the slot of the intended receiver according to this node, or HENGE_NO_SLOT. */
static uint32_t receiver_of(const struct henge_view *view, const struct messenger_header *head) {
    struct henge_route route;
    if ((head->flags & MESSAGE_IS_FOR_PRIMARY) != 0) {
        return primary_route(view, head->hash);
    }
    return henge_ring_owners(henge_view_ring(view, HENGE_RING_CURRENT), head->hash,
                             (size_t)head->owner + 1, &route) == HENGE_OK &&
                   route.owners_count > head->owner
               ? route.owners[head->owner].slot
               : HENGE_NO_SLOT;
}

/* Writes the name of that receiver, or "" if there is none. */
static void owner_name(const struct henge_view *view, const struct messenger_header *head,
                       char name_out[HENGE_NAME_BYTES]) {
    struct henge_member member;
    memset(name_out, 0, HENGE_NAME_BYTES);
    if (henge_members_by_slot(view, receiver_of(view, head), &member) == HENGE_OK) {
        memcpy(name_out, member.name, strlen(member.name));
    }
}

/* True: this member owns the hash now or will soon. Else `name_out` is the owner's. */
static bool is_mine(struct henge_messenger *messenger, const struct messenger_header *head,
                    char name_out[HENGE_NAME_BYTES]) {
    const struct henge_view *view;
    henge_reader_begin(messenger->reader, &view);
    const uint32_t self = henge_view_self(view);
    const bool is_owner = (head->flags & MESSAGE_IS_FOR_PRIMARY) != 0
                              ? primary_route(view, head->hash) == self
                              : owns(henge_view_ring(view, HENGE_RING_CURRENT), head, self) ||
                                    owns(henge_view_ring(view, HENGE_RING_NEXT), head, self);
    if (!is_owner) {
        owner_name(view, head, name_out);
    }
    henge_reader_end(messenger->reader);
    return is_owner;
}

/* A message that was returned before is not returned again: a request is rejected then. */
static void give_back(struct henge_messenger *messenger, struct connection *connection,
                      const struct incoming *incoming, const char owner[HENGE_NAME_BYTES]) {
    struct messenger_header head = incoming->head;
    if ((head.flags & MESSAGE_IS_LAST_TRY) == 0) {
        head.kind = MESSAGE_RETURN;
        head.payload_bytes += HENGE_NAME_BYTES;
        (void)outbox_add(messenger, connection, &head, owner, incoming->payload);
    } else if (head.number != 0) {
        head = (struct messenger_header){
            .kind = MESSAGE_REJECT, .flags = MESSAGE_IS_STALE, .number = head.number};
        (void)outbox_add(messenger, connection, &head, NULL, NULL);
    }
}

/* False: it is for another member's key, and goes back. */
NOW_AND_THEN static bool keeps(struct henge_messenger *messenger, struct connection *connection,
                               struct incoming incoming) {
    char owner[HENGE_NAME_BYTES];
    const bool is_kept = is_mine(messenger, &incoming.head, owner);
    if (!is_kept) {
        give_back(messenger, connection, &incoming, owner);
    }
    return is_kept;
}

/* For a copy: that takes a fraction of the time in which GCC clears as many bytes. */
static const struct henge_message_event no_event;

static bool from_client(struct henge_messenger *messenger, struct connection *connection,
                        const struct incoming *incoming, struct henge_message_event *event_out) {
    const struct messenger_header *head = &incoming->head;
    if (head->owners > 0 && !keeps(messenger, connection, *incoming)) {
        return false;
    }
    *event_out = no_event;
    event_out->type = head->number != 0 ? HENGE_REQUEST_RECEIVED : HENGE_MESSAGE_RECEIVED;
    event_out->is_routed = head->owners > 0;
    event_out->slot = connection->slot;
    event_out->timeout_ms = head->timeout_ms;
    event_out->id = (uint64_t)connection->serial << 32 | head->number;
    event_out->hash = head->hash;
    event_out->payload = incoming->payload;
    event_out->payload_bytes = head->payload_bytes;
    return true;
}

static bool from_server(struct henge_messenger *messenger, struct connection *connection,
                        const struct incoming *incoming, struct henge_message_event *event_out) {
    const struct messenger_header *head = &incoming->head;
    struct request *request = head->number != 0 ? request_find(messenger, head->number) : NULL;
    if (head->number != 0 && (request == NULL || request->connection != connection)) {
        request_answered_late(connection, head->number);
        return false;
    }
    if (head->kind == MESSAGE_RETURN) {
        struct messenger_header original = *head;
        original.kind = MESSAGE_PLAIN;
        original.payload_bytes -= HENGE_NAME_BYTES;
        message_send_on(messenger, connection, request, original, (const char *)incoming->payload,
                        incoming->payload + HENGE_NAME_BYTES);
        return false;
    }
    if (request == NULL) {
        return false; /* an answer to nothing */
    }
    *event_out = no_event;
    event_out->type = HENGE_REQUEST_ENDED;
    event_out->slot = connection->slot;
    event_out->id = request->id;
    event_out->context = request->context;
    event_out->payload = incoming->payload;
    event_out->payload_bytes = head->payload_bytes;
    if (head->kind == MESSAGE_REJECT) {
        event_out->status = head->flags & MESSAGE_IS_STALE ? HENGE_STALE : HENGE_REFUSED;
    }
    request_release(messenger, request);
    return true;
}

/* Handles a message that is no event for this side. False: it is a protocol error. */
NOW_AND_THEN static bool handle_control(struct henge_messenger *messenger,
                                        struct connection *connection, uint8_t kind) {
    const struct messenger_header pong = {.kind = MESSAGE_PONG};
    if (connection->is_server) {
        return kind == MESSAGE_PING &&
               outbox_add(messenger, connection, &pong, NULL, NULL) == HENGE_OK;
    }
    if (kind == MESSAGE_PONG) {
        connection_ponged(messenger, connection);
    }
    return kind == MESSAGE_PONG;
}

/* A client that does not read its replies gets no further request delivered. So a request is only
 * delivered while its reply would be accepted. */
static bool is_held_up(const struct henge_messenger *messenger,
                       const struct connection *connection) {
    return connection->is_server &&
           (connection->unsent_bytes >= messenger->settings.queue_bytes_max ||
            connection->wants_room);
}

/* False: there is no event in its input, and it has left messenger.receiving. */
static bool receive_from(struct henge_messenger *messenger, struct connection *connection,
                         struct henge_message_event *event_out) {
    struct incoming incoming;
    enum input_result result = INPUT_MESSAGE;
    while (result == INPUT_MESSAGE && !is_held_up(messenger, connection)) {
        result = message_next(messenger, connection, &incoming);
        if (result != INPUT_MESSAGE) {
            break;
        }
        const uint8_t kind = incoming.head.kind;
        if (connection->is_server ? kind != MESSAGE_PLAIN
                                  : kind < MESSAGE_REPLY || kind > MESSAGE_RETURN) {
            result = handle_control(messenger, connection, kind) ? INPUT_MESSAGE : INPUT_WRONG;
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
    } else if (result == INPUT_WRONG || connection->cannot_write) {
        connection_close(messenger, connection, HENGE_GONE);
    } else {
        connection->is_held_up = true; /* until outbox_written */
    }
    return false;
}

/* Looks at the input of connections until there is an event. */
static bool receive_next(struct henge_messenger *messenger, struct henge_message_event *event_out) {
    while (!list_is_empty(&messenger->receiving)) {
        struct connection *connection =
            LIST_ITEM(messenger->receiving.next, struct connection, receiving);
        if (receive_from(messenger, connection, event_out)) {
            if (connection->in_start == connection->text_end) { /* the others have their turn */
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

NOW_AND_THEN static void take_ended(struct henge_messenger *messenger,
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

NOW_AND_THEN static void take_room(struct henge_messenger *messenger,
                                   struct henge_message_event *event_out) {
    struct connection *connection = LIST_ITEM(messenger->roomy.next, struct connection, roomy);
    *event_out = (struct henge_message_event){.type = HENGE_MESSAGE_ROOM, .slot = connection->slot};
    list_remove(&connection->roomy);
    if (connection->stream == TRANSPORT_NO_STREAM) { /* it has waited for this only */
        connection_free(messenger, connection);
    }
}

FOR_EACH_MESSAGE enum henge_status henge_messenger_next(struct henge_messenger *messenger,
                                                        struct henge_message_event *event_out) {
    if (messenger->forks != registry_forks()) {
        return HENGE_STOPPED;
    }
    messenger_unlend(messenger);
    if (!list_is_empty(&messenger->ended)) {
        take_ended(messenger, event_out);
    } else if (!list_is_empty(&messenger->roomy)) {
        take_room(messenger, event_out);
    } else if (messenger->broadcasts != NULL && broadcasts_next(messenger, event_out)) {
        return HENGE_OK;
    } else if (!receive_next(messenger, event_out)) {
        if (list_is_empty(&messenger->ended)) {
            return HENGE_EMPTY;
        }
        take_ended(messenger, event_out); /* processing the input has ended it */
    }
    return HENGE_OK;
}
