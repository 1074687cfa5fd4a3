/* core/messenger/connection.c - the life of a connection to another member.
 *
 *     client   CONNECTING -> GREETING -> OPEN -> CLOSING
 *     server   OPEN -> CLOSING
 *
 * The client greets first, and the io thread of the other member hands the connection to one of its
 * messengers (core/runtime/inbox.h). That messenger greets in return; then both have the keys of
 * the connection. */
#include "core/base/assert.h"
#include "core/base/clock.h"
#include "core/messenger/messenger_internal.h"
#include <endian.h>
#include <string.h>

enum { FRAME_HEAD_BYTES = 2, INPUT_ALIGNMENT = 64 };

struct connection *connection_find(const struct henge_messenger *messenger, uint32_t stream) {
    const uint32_t slot = stream_id_slot(stream);
    if (slot >= messenger->settings.connections_max) {
        return NULL;
    }
    struct connection *connection = messenger->connections[slot];
    return connection != NULL && connection->stream == stream ? connection : NULL;
}

static struct connection *make(struct henge_messenger *messenger) {
    struct memory *memory = messenger->memory;
    struct connection *connection =
        memory_alloc_zeroed(memory, sizeof(*connection), HENGE_MEMORY_NET);
    if (connection == NULL) {
        return NULL;
    }
    /* malloc begins a large block 16 bytes into a page. On AMD's Zen 3 the kernel copies to there
     * seven times as slowly. */
    connection->in = memory_alloc_aligned(memory, INPUT_BYTES, INPUT_ALIGNMENT, HENGE_MEMORY_NET);
    if (connection->in == NULL) {
        memory_release(memory, connection, sizeof(*connection), HENGE_MEMORY_NET);
        return NULL;
    }
    connection->slot = HENGE_NO_SLOT;
    connection->read_bytes = READ_FIRST;
    list_init(&connection->beginning);
    list_init(&connection->sending);
    list_init(&connection->receiving);
    list_init(&connection->roomy);
    list_init(&connection->requests);
    return connection;
}

static void buffers_free(struct henge_messenger *messenger, struct connection *connection) {
    struct memory *memory = messenger->memory;
    outbox_free(messenger, connection);
    memory_release(memory, connection->large, connection->large_room, HENGE_MEMORY_NET);
    memory_release(memory, connection->in, INPUT_BYTES, HENGE_MEMORY_NET);
    connection->large = connection->in = NULL;
}

void connection_free(struct henge_messenger *messenger, struct connection *connection) {
    buffers_free(messenger, connection);
    seal_session_wipe(&connection->session);
    memory_release(messenger->memory, connection, sizeof(*connection), HENGE_MEMORY_NET);
}

static void begin(struct henge_messenger *messenger, struct connection *connection,
                  uint32_t stream) {
    connection->stream = stream;
    messenger_claim(messenger, stream);
    messenger->connections[stream_id_slot(stream)] = connection;
    /* The messenger may not have been polled for long. */
    connection->begin_by_ns = runtime_now_ns(messenger->node->runtime) + BEGIN_MS * NS_PER_MS;
    list_insert_last(&messenger->beginning, &connection->beginning);
}

struct connection *connection_open(struct henge_messenger *messenger,
                                   const struct henge_member *member) {
    struct connection *connection = make(messenger);
    if (connection == NULL) {
        return NULL;
    }
    const uint32_t stream =
        stream_connect(messenger->transport, messenger->endpoint, &member->address);
    if (stream == TRANSPORT_NO_STREAM || !map_set(&messenger->by_member, member->slot, stream)) {
        stream_close(messenger->transport, stream);
        connection_free(messenger, connection);
        return NULL;
    }
    memcpy(connection->name, member->name, strlen(member->name));
    connection->generation = member->generation;
    connection->address_tag = seal_address_tag(&member->address);
    connection->run = seal_run_towards(&messenger->run, &member->address);
    connection->slot = member->slot;
    begin(messenger, connection, stream);
    return connection;
}

/* Writes u16 bytes and a sealed packet. */
static void greet(struct henge_messenger *messenger, struct connection *connection) {
    const struct seal_keyring *keyring = messenger_keyring(messenger);
    struct greeting greeting = {.service = (uint16_t)messenger->settings.service,
                                .generation = messenger->generation};
    uint8_t *packet = connection->greeting_out + FRAME_HEAD_BYTES;
    connection->own_key = keyring->keys[0].fingerprint;
    seal_offer_make(&connection->offer);
    memcpy(greeting.public_key, connection->offer.public_key, sizeof(greeting.public_key));
    memcpy(greeting.name, messenger->node->config.name, sizeof(greeting.name));
    const struct henge_runtime *runtime = messenger->node->runtime;
    const struct seal_envelope envelope = {.channel = CHANNEL_MESSENGER,
                                           .receiver = connection->address_tag,
                                           .generation = connection->generation,
                                           .run = connection->run};
    const size_t bytes =
        seal_close(keyring, runtime_sender(runtime, &messenger->sender, clock_monotonic_ns()),
                   &envelope, packet, greeting_write(&greeting, packet + SEAL_HEADER_BYTES));
    const uint16_t head = htole16((uint16_t)bytes);
    memcpy(connection->greeting_out, &head, sizeof(head));
    connection->greeting_bytes = FRAME_HEAD_BYTES + (uint32_t)bytes;
    connection_write(messenger, connection);
}

void connection_connected(struct henge_messenger *messenger, struct connection *connection) {
    if (connection->state == CONNECTION_CONNECTING) {
        connection->state = CONNECTION_GREETING;
        list_remove(&connection->beginning); /* the other side greets when its thread polls */
        greet(messenger, connection);
        connection_read(messenger, connection);
    }
}

static bool agree(struct henge_messenger *messenger, struct connection *connection,
                  const struct greeting *greeting, uint8_t key_id) {
    const struct seal_key *key = seal_key_find(messenger_keyring(messenger), key_id);
    const bool is_plain = key_id == 0;
    connection->peer_key = key != NULL ? key->fingerprint : 0;
    return key != NULL && greeting->service == messenger->settings.service &&
           seal_session_begin(&connection->session, &connection->offer, greeting->public_key,
                              connection->is_server, is_plain);
}

/* The client has proven with its greeting that it had the cluster's key at some time. It proves
 * with its first record that it has it now. */
static bool welcome(struct henge_messenger *messenger, struct connection *connection,
                    const struct inbox_connection *accepted) {
    struct greeting greeting;
    if (accepted->destination_generation != messenger->generation ||
        !greeting_read(accepted->greeting, accepted->greeting_bytes, &greeting)) {
        return false;
    }
    connection->is_server = true;
    connection->state = CONNECTION_OPEN;
    connection->generation = greeting.generation;
    memcpy(connection->name, greeting.name, sizeof(connection->name));
    greet(messenger, connection);
    return agree(messenger, connection, &greeting, accepted->key_id);
}

void connection_accept(struct henge_messenger *messenger, const struct inbox_connection *accepted) {
    struct connection *connection = make(messenger);
    uint32_t stream = TRANSPORT_NO_STREAM;
    if (connection != NULL && accepted->descriptor >= 0) {
        stream = stream_attach(messenger->transport, messenger->endpoint, &accepted->peer,
                               accepted->descriptor);
    } else if (connection != NULL) {
        stream = accepted->stream;
    }
    if (stream == TRANSPORT_NO_STREAM) {
        inbox_connection_discard(messenger->transport, accepted);
        if (connection != NULL) {
            connection_free(messenger, connection);
        }
        return;
    }
    connection->run = seal_run_towards(&messenger->run, &accepted->peer);
    begin(messenger, connection, stream);
    if (welcome(messenger, connection, accepted)) {
        connection_read(messenger, connection);
    } else {
        connection_close(messenger, connection, HENGE_REFUSED);
    }
}

/* What is left of the greeting goes first. */
void connection_write(struct henge_messenger *messenger, struct connection *connection) {
    const uint32_t left = connection->greeting_bytes - connection->greeting_written;
    if (left == 0) {
        outbox_write(messenger, connection);
    } else if (!connection->is_writing) {
        connection->is_writing = true;
        stream_write(messenger->transport, connection->stream,
                     connection->greeting_out + connection->greeting_written, left);
    }
}

void connection_written(struct henge_messenger *messenger, struct connection *connection,
                        uint32_t bytes) {
    connection->is_writing = false;
    if (connection->greeting_written < connection->greeting_bytes) {
        connection->greeting_written += bytes;
    } else {
        outbox_written(messenger, connection, bytes);
    }
    connection_write(messenger, connection);
}

/* Moves what is left to the front and asks for more. */
void connection_read(struct henge_messenger *messenger, struct connection *connection) {
    if (connection->is_reading || connection->state == CONNECTION_CLOSING) {
        return;
    }
    const uint32_t left = connection->in_end - connection->in_start;
    memmove(connection->in, connection->in + connection->in_start, left);
    connection->in_start = 0;
    connection->in_end = left;
    connection->read_asked =
        connection->read_bytes < INPUT_BYTES - left ? connection->read_bytes : INPUT_BYTES - left;
    connection->is_reading = true;
    stream_read(messenger->transport, connection->stream, connection->in + left,
                connection->read_asked);
}

enum greeting_result { GREETED, GREETED_IN_PART, GREETED_WRONGLY };

/* The answer to our greeting: u16 bytes, then a sealed packet. */
static enum greeting_result greeted(struct henge_messenger *messenger,
                                    struct connection *connection) {
    const struct seal_keyring *keyring = messenger_keyring(messenger);
    uint8_t *packet = connection->in + FRAME_HEAD_BYTES;
    struct seal_opened opened;
    struct greeting greeting;
    uint16_t head;
    if (connection->in_end < FRAME_HEAD_BYTES) {
        return GREETED_IN_PART;
    }
    memcpy(&head, connection->in, sizeof(head));
    const uint32_t bytes = le16toh(head);
    if (bytes > GREETING_FRAME_BYTES_MAX - FRAME_HEAD_BYTES) {
        return GREETED_WRONGLY;
    }
    if (connection->in_end < FRAME_HEAD_BYTES + bytes) {
        return GREETED_IN_PART;
    }
    if (!seal_open(keyring, packet, bytes, &opened) ||
        opened.envelope.channel != CHANNEL_MESSENGER ||
        opened.envelope.generation != messenger->generation ||
        !greeting_read(packet + SEAL_HEADER_BYTES, opened.payload_bytes, &greeting) ||
        greeting.generation != connection->generation ||
        !agree(messenger, connection, &greeting, opened.envelope.key_id)) {
        return GREETED_WRONGLY;
    }
    connection->in_start = FRAME_HEAD_BYTES + bytes;
    return GREETED;
}

static void receive_greeting(struct henge_messenger *messenger, struct connection *connection) {
    const enum greeting_result result = greeted(messenger, connection);
    if (result == GREETED_WRONGLY) {
        connection_close(messenger, connection, HENGE_REFUSED);
        return;
    }
    if (result == GREETED) {
        connection->state = CONNECTION_OPEN;
        connection_write(messenger, connection);
    }
    connection_read(messenger, connection);
}

void connection_received(struct henge_messenger *messenger, struct connection *connection,
                         uint32_t bytes) {
    connection->is_reading = false;
    connection->in_end += bytes;
    if (bytes == connection->read_asked && connection->read_bytes < INPUT_BYTES) {
        connection->read_bytes *= 4;
    }
    if (connection->state == CONNECTION_GREETING) {
        receive_greeting(messenger, connection);
    } else if (connection->state == CONNECTION_OPEN) {
        list_insert_last(&messenger->receiving, &connection->receiving);
    }
}

/* One event is enough, however often it was full before the program takes that. */
void connection_has_room(struct henge_messenger *messenger, struct connection *connection) {
    connection->wants_room = false;
    if (list_is_empty(&connection->roomy)) {
        list_insert_last(&messenger->roomy, &connection->roomy);
    }
}

/* It takes part in nothing any more, and its requests end. */
static void forget(struct henge_messenger *messenger, struct connection *connection,
                   enum henge_status status) {
    const uint32_t *stream = map_find(&messenger->by_member, connection->slot);
    if (stream != NULL && *stream == connection->stream) {
        (void)map_remove(&messenger->by_member, connection->slot);
    }
    if (messenger->last_target == connection) {
        messenger->last_target = NULL;
    }
    requests_end_all(messenger, connection, status);
    if (connection->wants_room) { /* the next call opens another connection */
        connection_has_room(messenger, connection);
    }
    list_remove(&connection->beginning);
    list_remove(&connection->sending);
    list_remove(&connection->receiving);
    connection->state = CONNECTION_CLOSING;
}

void connection_close(struct henge_messenger *messenger, struct connection *connection,
                      enum henge_status status) {
    if (connection->state != CONNECTION_CLOSING) {
        forget(messenger, connection, status);
        stream_close(messenger->transport, connection->stream);
    }
}

/* Its last event may still be due: henge_messenger_next frees it then. A program that only sends
 * never takes it. */
void connection_closed(struct henge_messenger *messenger, struct connection *connection) {
    forget(messenger, connection, HENGE_GONE);
    messenger->connections[stream_id_slot(connection->stream)] = NULL;
    connection->stream = TRANSPORT_NO_STREAM;
    if (list_is_empty(&connection->roomy)) {
        connection_free(messenger, connection);
    } else {
        buffers_free(messenger, connection);
    }
}

void connections_expire(struct henge_messenger *messenger, uint64_t now_ns) {
    while (!list_is_empty(&messenger->beginning)) {
        struct connection *oldest =
            LIST_ITEM(messenger->beginning.next, struct connection, beginning);
        if (oldest->begin_by_ns > now_ns) {
            return;
        }
        connection_close(messenger, oldest, HENGE_GONE);
    }
}

/* Members. */

/* False: the view does not have it. */
static bool look_up(const struct connection *connection, const struct henge_view *view,
                    struct henge_member *member_out) {
    return (henge_members_by_slot(view, connection->slot, member_out) == HENGE_OK &&
            strcmp(member_out->name, connection->name) == 0) ||
           henge_members_find(view, connection->name, member_out) == HENGE_OK;
}

/* A member that restarts may connect before this node's view shows its new generation. One that was
 * forgotten and has come back may have another slot: by_member has the old one, which may be
 * another member's by now. */
static bool is_over(struct connection *connection, const struct henge_view *view) {
    struct henge_member member;
    if (!look_up(connection, view, &member)) {
        return connection->slot != HENGE_NO_SLOT;
    }
    if (!connection->is_server && member.slot != connection->slot) {
        return true;
    }
    if (member.generation < connection->generation) {
        return false;
    }
    connection->slot = member.slot;
    return member.generation > connection->generation || member.status == HENGE_DEAD ||
           member.status == HENGE_LEFT;
}

void connections_check(struct henge_messenger *messenger, const struct henge_view *view) {
    for (uint32_t slot = 0; slot < messenger->settings.connections_max; slot++) {
        struct connection *connection = messenger->connections[slot];
        if (connection != NULL && connection->state != CONNECTION_CLOSING &&
            is_over(connection, view)) {
            connection_close(messenger, connection, HENGE_GONE);
        }
    }
}
