/* bench/store/resp.c - GET and SET in the Redis protocol, optionally with Valkey's WAITAOF. */
#include "bench/store/load.h"

#include <stdio.h>
#include <string.h>

static const char acknowledgment[] = "+OK\r\n";

/* The line that precedes the value, in a SET and in the reply to a GET. */
static const struct bytes *length_line(const struct workload *workload) {
    static char text[32];
    static struct bytes line = {.data = text};
    if (line.size == 0) {
        line.size = (size_t)snprintf(text, sizeof(text), "$%zu\r\n", workload->value_bytes);
    }
    return &line;
}

static void encode(struct connection *connection, const struct workload *workload) {
    static const char get[] = "*2\r\n$3\r\nGET\r\n$16\r\n", set[] = "*3\r\n$3\r\nSET\r\n$16\r\n";
    const struct bytes *line = length_line(workload);
    struct bytes *out = &connection->out;
    while (connection->unsent.first != NULL) {
        struct client *client = clients_take(&connection->unsent, NULL);
        bytes_append(out, workload->is_read ? get : set, sizeof(get) - 1);
        bytes_append(out, client->key, KEY_BYTES);
        bytes_append(out, "\r\n", 2);
        if (!workload->is_read) {
            bytes_append(out, line->data, line->size);
            bytes_append(out, client->value, workload->value_bytes);
            bytes_append(out, "\r\n", 2);
        }
        clients_push(&connection->sent, client);
    }
}

/* Returns whether all of `expected` has arrived. Fails if anything else has. */
static bool expect(const char *data, size_t size, const char *expected, size_t expected_bytes) {
    if (memcmp(data, expected, size < expected_bytes ? size : expected_bytes) != 0) {
        load_fail("unexpected reply", data, size);
    }
    return size >= expected_bytes;
}

static size_t decode(struct connection *connection, const struct workload *workload,
                     const char *data, size_t size) {
    const struct bytes *line = length_line(workload);
    const size_t used =
        workload->is_read ? line->size + workload->value_bytes + 2 : strlen(acknowledgment);
    const bool has_start = workload->is_read ? expect(data, size, line->data, line->size)
                                             : expect(data, size, acknowledgment, used);
    if (!has_start || size < used) {
        return 0;
    }
    struct client *client = clients_take(&connection->sent, NULL);
    if (workload->is_read) {
        expect(data + line->size, size - line->size, client->value, workload->value_bytes);
    }
    client_complete(client);
    return used;
}

const struct protocol protocol_resp = {"resp", encode, decode};

/* WAITAOF blocks its connection, and covers all earlier writes on it. So the clients that share a
 * connection also share one WAITAOF, and those that arrive meanwhile share the next. */
static void encode_waitaof(struct connection *connection, const struct workload *workload) {
    static const char wait[] = "*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$1\r\n0\r\n";
    if (connection->sent.first == NULL && connection->unsent.first != NULL) {
        encode(connection, workload);
        bytes_append(&connection->out, wait, strlen(wait));
    }
}

static size_t decode_waitaof(struct connection *connection, const struct workload *workload,
                             const char *data, size_t size) {
    static const char one[] = "*2\r\n:1\r\n:1\r\n", both[] = "*2\r\n:1\r\n:2\r\n";
    (void)workload;
    if (data[0] != '*') {
        const size_t used = strlen(acknowledgment);
        return expect(data, size, acknowledgment, used) ? used : 0;
    }
    if (size < strlen(one)) {
        return 0;
    }
    expect(data, size, memcmp(data, one, strlen(one)) == 0 ? one : both, strlen(one));
    while (connection->sent.first != NULL) {
        client_complete(clients_take(&connection->sent, NULL));
    }
    return strlen(one);
}

const struct protocol protocol_waitaof = {"waitaof", encode_waitaof, decode_waitaof};
