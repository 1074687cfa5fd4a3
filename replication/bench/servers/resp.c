/* replication/bench/servers/resp.c - GET and SET in the Redis protocol, optionally with WAITAOF or
 * WAIT. */
#include "replication/bench/servers/load.h"

#include <stdio.h>
#include <string.h>

static const char acknowledgment[] = "+OK\r\n", absence[] = "$-1\r\n";

/* The line that precedes the value, in a SET and in the reply to a GET. */
static const struct bytes *length_line(const struct workload *workload) {
    static char text[32];
    static struct bytes line = {.data = text};
    if (line.size == 0) {
        line.size = (size_t)snprintf(text, sizeof(text), "$%zu\r\n", workload->value_bytes);
    }
    return &line;
}

/* The numbered key is the hash tag of the new one, so its route applies. */
static void encode_expiring(struct connection *connection, const struct workload *workload) {
    static const char set[] = "*5\r\n$3\r\nSET\r\n$34\r\n{";
    static uint64_t serial;
    const struct bytes *line = length_line(workload);
    struct bytes *out = &connection->out;
    char suffix[KEY_BYTES], lifetime[48];
    const int lifetime_bytes =
        snprintf(lifetime, sizeof(lifetime), "\r\n$2\r\nPX\r\n$%d\r\n%zu\r\n",
                 snprintf(NULL, 0, "%zu", workload->lifetime_ms), workload->lifetime_ms);
    for (const struct client *client; (client = client_to_send(connection)) != NULL;) {
        key_of_number(serial++, suffix);
        bytes_append(out, set, sizeof(set) - 1);
        client_append_key(client, out);
        bytes_append(out, "}", 1);
        bytes_append(out, suffix, KEY_BYTES);
        bytes_append(out, "\r\n", 2);
        bytes_append(out, line->data, line->size);
        bytes_append(out, client_value(client), workload->value_bytes);
        bytes_append(out, lifetime, (size_t)lifetime_bytes);
    }
}

static void encode(struct connection *connection, const struct workload *workload) {
    if (workload->lifetime_ms > 0) {
        encode_expiring(connection, workload);
        return;
    }
    static const char get[] = "*2\r\n$3\r\nGET\r\n$16\r\n", set[] = "*3\r\n$3\r\nSET\r\n$16\r\n";
    const struct bytes *line = length_line(workload);
    struct bytes *out = &connection->out;
    for (const struct client *client; (client = client_to_send(connection)) != NULL;) {
        bytes_append(out, workload->is_read ? get : set, sizeof(get) - 1);
        client_append_key(client, out);
        bytes_append(out, "\r\n", 2);
        if (!workload->is_read) {
            bytes_append(out, line->data, line->size);
            bytes_append(out, client_value(client), workload->value_bytes);
            bytes_append(out, "\r\n", 2);
        }
    }
}

/* Returns whether all of `expected` has arrived. Fails if anything else has. */
static bool expect(const char *data, size_t size, const char *expected, size_t expected_bytes) {
    if (memcmp(data, expected, size < expected_bytes ? size : expected_bytes) != 0) {
        load_fail("unexpected reply", data, size);
    }
    return size >= expected_bytes;
}

/* Returns the size of the error reply at `data`, or 0 if it is incomplete. */
static size_t error_bytes(const struct workload *workload, const char *data, size_t size) {
    const char *end = memchr(data, '\n', size);
    if (end != NULL && workload->interval_ms == 0) {
        load_fail("unexpected reply", data, size);
    }
    return end != NULL ? (size_t)(end + 1 - data) : 0;
}

static size_t decode_error(struct connection *connection, const struct workload *workload,
                           const char *data, size_t size) {
    static const char doubt[] = "may have happened\r\n";
    const size_t used = error_bytes(workload, data, size), tail = strlen(doubt);
    if (used > 0) {
        const bool is_in_doubt = used > tail && memcmp(data + used - tail, doubt, tail) == 0;
        client_complete(clients_take(&connection->sent, NULL), is_in_doubt ? IN_DOUBT : REJECTED);
    }
    return used;
}

static size_t decode(struct connection *connection, const struct workload *workload,
                     const char *data, size_t size) {
    if (data[0] == '-') {
        return decode_error(connection, workload, data, size);
    }
    const struct bytes *line = length_line(workload);
    const bool has_value = workload->is_read && !workload->misses;
    const char *status = workload->misses ? absence : acknowledgment;
    const size_t used = has_value ? line->size + workload->value_bytes + 2 : strlen(status);
    const bool has_start =
        has_value ? expect(data, size, line->data, line->size) : expect(data, size, status, used);
    if (!has_start || size < used) {
        return 0;
    }
    struct client *client = clients_take(&connection->sent, NULL);
    if (has_value) {
        expect(data + line->size, size - line->size, client_value(client), workload->value_bytes);
    }
    client_complete(client, SUCCEEDED);
    return used;
}

const struct protocol protocol_resp = {"resp", encode, decode, NULL};

/* A command that waits for a replica, and its replies if one or both have answered. */
struct wait {
    const char *command, *one, *both;
};

static const struct wait *wait_of(const struct workload *workload) {
    static const struct wait waitaof = {"*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$1\r\n0\r\n",
                                        "*2\r\n:1\r\n:1\r\n", "*2\r\n:1\r\n:2\r\n"};
    static const struct wait wait = {"*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n", ":1\r\n",
                                     ":2\r\n"};
    return workload->protocol == &protocol_waitaof ? &waitaof : &wait;
}

/* A wait blocks its connection, and covers all earlier writes on it. So the clients that share a
 * connection also share one wait, and those that arrive meanwhile share the next. */
static void encode_waiting(struct connection *connection, const struct workload *workload) {
    const char *wait = wait_of(workload)->command;
    struct session *session = &connection->session;
    if (connection->sent.first != NULL) {
        return;
    }
    encode(connection, workload);
    for (const struct client *client = connection->sent.first; client != NULL;
         client = client->next) {
        session->replies_due++;
    }
    if (session->replies_due > 0) {
        bytes_append(&connection->out, wait, strlen(wait));
        session->replies_due++;
        session->has_error = false;
    }
}

/* An error leaves all the writes that share a wait in doubt. */
static size_t decode_waiting(struct connection *connection, const struct workload *workload,
                             const char *data, size_t size) {
    const char *one = wait_of(workload)->one, *both = wait_of(workload)->both;
    struct session *session = &connection->session;
    size_t used = 0;
    if (data[0] == '-') {
        used = error_bytes(workload, data, size);
        session->has_error = true;
    } else if (session->replies_due > 1) {
        used =
            expect(data, size, acknowledgment, strlen(acknowledgment)) ? strlen(acknowledgment) : 0;
    } else if (size >= strlen(one)) {
        used = strlen(one);
        expect(data, size, memcmp(data, one, used) == 0 ? one : both, used);
    }
    if (used > 0 && --session->replies_due == 0) {
        while (connection->sent.first != NULL) {
            client_complete(clients_take(&connection->sent, NULL),
                            session->has_error ? IN_DOUBT : SUCCEEDED);
        }
    }
    return used;
}

const struct protocol protocol_waitaof = {"waitaof", encode_waiting, decode_waiting, NULL};
const struct protocol protocol_wait = {"wait", encode_waiting, decode_waiting, NULL};
