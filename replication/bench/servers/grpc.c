/* replication/bench/servers/grpc.c - etcd's Put and Range, over as much of HTTP/2 (RFC 9113) and
 * HPACK (RFC 7541) as that takes. A unary call that fails has no DATA frame, so the response
 * headers need no decoding. Its status is therefore unknown, and it counts as in doubt. */
#include "base/min_max.h"
#include "replication/bench/servers/load.h"

#include <endian.h>
#include <string.h>

enum frame { DATA = 0, HEADERS, RST_STREAM = 3, SETTINGS, PING = 6, GOAWAY, WINDOW_UPDATE };
enum { END_STREAM = 1, ACK = 1, END_HEADERS = 4, ERROR_CANCEL = 8 };
enum { FRAME_HEADER_BYTES = 9, FRAME_BYTES_MAX = 16384, GRANT_BYTES = 1 << 24 };
enum { INITIAL_WINDOW = 65535, SETTING_BYTES = 6, SETTINGS_INITIAL_WINDOW_SIZE = 4 };

static void put_u32(struct bytes *out, size_t number) {
    const uint32_t big = htobe32((uint32_t)number);
    bytes_append(out, &big, sizeof(big));
}

static uint32_t get_u32(const char *data) {
    uint32_t big;
    memcpy(&big, data, sizeof(big));
    return be32toh(big);
}

static void put_header(struct bytes *out, size_t size, enum frame type, uint8_t flags,
                       uint32_t stream) {
    put_u32(out, size << 8 | type);
    bytes_append(out, &flags, 1);
    put_u32(out, stream);
}

static void grant(struct bytes *out) {
    put_header(out, 4, WINDOW_UPDATE, 0, 0);
    put_u32(out, GRANT_BYTES);
}

/* The first request enters four fields in HPACK's dynamic table, and later ones refer to them. */
#define FIELDS(path)                                                                               \
    "\203\206" /* :method POST, :scheme http */                                                    \
    "\104" path "\101\011localhost\137\020application/grpc\100\002te\010trailers"
static void begin_stream(struct connection *connection, bool is_read) {
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    const char *literal =
        is_read ? FIELDS("\026/etcdserverpb.KV/Range") : FIELDS("\024/etcdserverpb.KV/Put");
    static const char indexed[] = "\203\206\301\300\277\276";
    const char *fields = connection->session.stream == 0 ? literal : indexed;
    if (connection->session.stream == 0) {
        bytes_append(&connection->out, preface, strlen(preface));
        put_header(&connection->out, 0, SETTINGS, 0, 0);
        grant(&connection->out);
    }
    connection->session.stream = (connection->session.stream + 1) | 1;
    put_header(&connection->out, strlen(fields), HEADERS, END_HEADERS, connection->session.stream);
    bytes_append(&connection->out, fields, strlen(fields));
}

/* PutRequest {1: key, 2: value} or RangeRequest {1: key}. A varint may have redundant bytes. */
static void put_message(struct bytes *out, const struct client *client,
                        const struct workload *workload) {
    const size_t value_bytes = workload->value_bytes;
    const uint8_t key_field[] = {1 << 3 | 2, KEY_BYTES};
    const uint8_t value_field[] = {
        2 << 3 | 2, (uint8_t)(value_bytes | 0x80), (uint8_t)(value_bytes >> 7 | 0x80),
        (uint8_t)(value_bytes >> 14 | 0x80), (uint8_t)(value_bytes >> 21)};
    bytes_append(out, "", 1); /* not compressed */
    put_u32(out, sizeof(key_field) + KEY_BYTES +
                     (workload->is_read ? 0 : sizeof(value_field) + value_bytes));
    bytes_append(out, key_field, sizeof(key_field));
    client_append_key(client, out);
    if (!workload->is_read) {
        bytes_append(out, value_field, sizeof(value_field));
        bytes_append(out, client_value(client), value_bytes);
    }
}

/* Sends as much of the message as flow control allows. Returns whether all of it is sent. */
static bool send_message(struct connection *connection) {
    while (connection->session.message_sent < connection->session.message.size) {
        const int64_t left =
            (int64_t)(connection->session.message.size - connection->session.message_sent);
        const int64_t window =
            INITIAL_WINDOW + min_of(connection->session.credit, connection->session.stream_credit);
        const int64_t size = min_of(left, min_of(window, FRAME_BYTES_MAX));
        if (size <= 0) {
            return false;
        }
        put_header(&connection->out, (size_t)size, DATA, size == left ? END_STREAM : 0,
                   connection->session.stream);
        bytes_append(&connection->out,
                     connection->session.message.data + connection->session.message_sent,
                     (size_t)size);
        connection->session.message_sent += (size_t)size;
        connection->session.credit -= size;
        connection->session.stream_credit -= size;
    }
    return true;
}

static void encode(struct connection *connection, const struct workload *workload) {
    for (struct client *client;
         send_message(connection) && (client = client_to_send(connection)) != NULL;) {
        begin_stream(connection, workload->is_read);
        client->stream = connection->session.stream;
        connection->session.stream_credit = connection->session.initial_stream_credit;
        connection->session.message.size = connection->session.message_sent = 0;
        put_message(&connection->session.message, client, workload);
    }
}

/* A new initial window also applies to the open stream (RFC 9113, section 6.9.2). */
static void apply_settings(struct connection *connection, const char *payload, size_t size) {
    for (size_t at = 0; at + SETTING_BYTES <= size; at += SETTING_BYTES) {
        if (get_u32(payload + at) >> 16 == SETTINGS_INITIAL_WINDOW_SIZE) {
            const int64_t credit = (int64_t)get_u32(payload + at + 2) - INITIAL_WINDOW;
            connection->session.stream_credit += credit - connection->session.initial_stream_credit;
            connection->session.initial_stream_credit = credit;
        }
    }
}

static void cancel(struct connection *connection, const struct client *client) {
    if (client->stream == 0) {
        return;
    }
    if (client->stream == connection->session.stream) {
        connection->session.message_sent = connection->session.message.size;
    }
    put_header(&connection->out, 4, RST_STREAM, 0, client->stream);
    put_u32(&connection->out, ERROR_CANCEL);
}

/* Returns NULL if no client awaits this stream. Drops the cancelled streams before it, which will
 * get no reply. */
static struct client *take_stream(struct connection *connection, uint32_t stream) {
    struct client *previous = NULL, *next;
    for (struct client *client = connection->sent.first; client != NULL && client->stream <= stream;
         client = next) {
        next = client->next;
        if (client->stream == stream) {
            return clients_take(&connection->sent, previous);
        }
        if (client->is_abandoned) {
            client_complete(clients_take(&connection->sent, previous), IN_DOUBT);
        } else {
            previous = client;
        }
    }
    return NULL;
}

static size_t decode(struct connection *connection, const struct workload *workload,
                     const char *data, size_t size) {
    if (size < FRAME_HEADER_BYTES || size < FRAME_HEADER_BYTES + (get_u32(data) >> 8)) {
        return 0;
    }
    const size_t payload_bytes = get_u32(data) >> 8;
    const char *payload = data + FRAME_HEADER_BYTES;
    const char type = data[3];
    const bool has_flag = (data[4] & 1) != 0; /* END_STREAM or ACK */
    const uint32_t stream = get_u32(data + 5);
    const bool ends = type == DATA || type == RST_STREAM || (type == HEADERS && has_flag);
    struct client *client = ends ? take_stream(connection, stream) : NULL;
    if (workload->interval_ms == 0 && (type == GOAWAY || (client != NULL && type != DATA))) {
        load_fail("a request failed", "see etcd's log", SIZE_MAX);
    } else if (client != NULL) {
        client_complete(client, type == DATA ? SUCCEEDED : IN_DOUBT);
    } else if (type == WINDOW_UPDATE && stream == 0) {
        connection->session.credit += get_u32(payload);
    } else if (type == WINDOW_UPDATE && stream == connection->session.stream) {
        connection->session.stream_credit += get_u32(payload);
    } else if ((type == SETTINGS || type == PING) && !has_flag && connection->session.stream != 0) {
        const size_t echoed = type == PING ? payload_bytes : 0;
        put_header(&connection->out, echoed, (enum frame)type, ACK, 0);
        bytes_append(&connection->out, payload, echoed);
    }
    if (type == SETTINGS) {
        apply_settings(connection, payload, payload_bytes);
    }
    connection->session.received += type == DATA ? payload_bytes : 0;
    if (connection->session.received >= GRANT_BYTES) {
        connection->session.received -= GRANT_BYTES;
        grant(&connection->out);
    }
    return FRAME_HEADER_BYTES + payload_bytes;
}

const struct protocol protocol_grpc = {"grpc", encode, decode, cancel};
