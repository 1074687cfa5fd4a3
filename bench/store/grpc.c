/* bench/store/grpc.c - etcd's Put, over as much of HTTP/2 (RFC 9113) and HPACK (RFC 7541) as that
 * takes. A unary call that fails has no DATA frame, so the response headers need no decoding. */
#include "bench/store/load.h"

#include <endian.h>
#include <string.h>

enum frame { DATA = 0, HEADERS, RST_STREAM = 3, SETTINGS, PING = 6, GOAWAY, WINDOW_UPDATE };
enum { END_STREAM = 1, ACK = 1, END_HEADERS = 4 };
enum { FRAME_HEADER_BYTES = 9, INITIAL_WINDOW = 65535, GRANT_BYTES = 1 << 24 };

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
static void begin_stream(struct connection *connection) {
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    static const char literal[] = "\203\206" /* :method POST, :scheme http */
                                  "\104\024/etcdserverpb.KV/Put"
                                  "\101\011localhost"
                                  "\137\020application/grpc"
                                  "\100\002te\010trailers";
    static const char indexed[] = "\203\206\301\300\277\276";
    const char *fields = connection->stream == 0 ? literal : indexed;
    if (connection->stream == 0) {
        bytes_append(&connection->out, preface, strlen(preface));
        put_header(&connection->out, 0, SETTINGS, 0, 0);
        grant(&connection->out);
    }
    connection->stream = (connection->stream + 1) | 1;
    put_header(&connection->out, strlen(fields), HEADERS, END_HEADERS, connection->stream);
    bytes_append(&connection->out, fields, strlen(fields));
}

static void encode(struct connection *connection, const struct workload *workload) {
    /* PutRequest {1: key, 2: value}. A varint may have a redundant second byte. */
    const uint8_t key_field[] = {1 << 3 | 2, KEY_BYTES};
    const uint8_t value_field[] = {2 << 3 | 2, (uint8_t)(workload->value_bytes | 0x80),
                                   (uint8_t)(workload->value_bytes >> 7)};
    const size_t message_bytes =
        sizeof(key_field) + KEY_BYTES + sizeof(value_field) + workload->value_bytes;
    const size_t frame_bytes = 5 + message_bytes;
    struct bytes *out = &connection->out;
    connection->window = connection->stream == 0 ? INITIAL_WINDOW : connection->window;
    while (connection->unsent.first != NULL && connection->window >= frame_bytes) {
        struct client *client = clients_take(&connection->unsent, NULL);
        begin_stream(connection);
        client->stream = connection->stream;
        connection->window -= frame_bytes;
        put_header(out, frame_bytes, DATA, END_STREAM, client->stream);
        bytes_append(out, "", 1); /* not compressed */
        put_u32(out, message_bytes);
        bytes_append(out, key_field, sizeof(key_field));
        bytes_append(out, client->key, KEY_BYTES);
        bytes_append(out, value_field, sizeof(value_field));
        bytes_append(out, client->value, workload->value_bytes);
        clients_push(&connection->sent, client);
    }
}

/* Returns NULL if no client awaits this stream. */
static struct client *take_stream(struct connection *connection, uint32_t stream) {
    struct client *previous = NULL;
    for (struct client *client = connection->sent.first; client != NULL && client->stream <= stream;
         client = client->next) {
        if (client->stream == stream) {
            return clients_take(&connection->sent, previous);
        }
        previous = client;
    }
    return NULL;
}

static size_t decode(struct connection *connection, const struct workload *workload,
                     const char *data, size_t size) {
    (void)workload;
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
    if (type == GOAWAY || (client != NULL && type != DATA)) {
        load_fail("a Put failed", "see etcd's log", SIZE_MAX);
    } else if (client != NULL) {
        client_complete(client);
    } else if (type == WINDOW_UPDATE && stream == 0) {
        connection->window += get_u32(payload);
    } else if ((type == SETTINGS || type == PING) && !has_flag && connection->stream != 0) {
        const size_t echoed = type == PING ? payload_bytes : 0;
        put_header(&connection->out, echoed, (enum frame)type, ACK, 0);
        bytes_append(&connection->out, payload, echoed);
    }
    connection->received += type == DATA ? payload_bytes : 0;
    if (connection->received >= GRANT_BYTES) {
        connection->received -= GRANT_BYTES;
        grant(&connection->out);
    }
    return FRAME_HEADER_BYTES + payload_bytes;
}

const struct protocol protocol_grpc = {"grpc", encode, decode};
