/* bench/store/load.h - the load generator of bench/store/run: one thread, and a closed loop of
 * clients that each have one request in flight. load.c drives the connections, and a protocol
 * encodes the requests and decodes the replies. Any error ends the process. */
#ifndef BENCH_STORE_LOAD_H
#define BENCH_STORE_LOAD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { KEY_BYTES = 16 };

struct bytes {
    char *data;
    size_t size, capacity;
};

struct client {
    struct client *next;
    uint64_t began_ns;
    uint32_t index;
    uint32_t stream; /* gRPC */
    char key[KEY_BYTES];
    const char *value; /* random bytes that depend only on the key */
};

struct clients {
    struct client *first, *last;
};

struct connection {
    int fd;
    struct bytes in, out;
    struct clients unsent, sent;
    struct connection *next_due;
    bool is_due;
    /* The rest is for gRPC. */
    uint32_t stream;      /* the last one */
    struct bytes message; /* its request, of which `message_sent` bytes are in frames */
    size_t message_sent;
    /* What the server has granted beyond HTTP/2's initial window, less what was sent. */
    int64_t credit, stream_credit;
    int64_t initial_stream_credit;
    size_t received; /* since the last grant to the server */
};

struct workload {
    bool is_read;
    size_t value_bytes;
};

struct protocol {
    const char *name;
    /* Moves clients from `unsent` to `sent`, and appends their requests to `out`. */
    void (*encode)(struct connection *connection, const struct workload *workload);
    /* Handles one message. Returns its size, or 0 if it is incomplete. */
    size_t (*decode)(struct connection *connection, const struct workload *workload,
                     const char *data, size_t size);
};

extern const struct protocol protocol_resp, protocol_waitaof, protocol_grpc;

/* Takes main's arguments and returns its result. Prints the usage if `protocol` is NULL. */
int load_run(const struct protocol *protocol, int argc, char **argv);

void bytes_append(struct bytes *bytes, const void *data, size_t size);
void clients_push(struct clients *clients, struct client *client);
/* Removes the client after `previous`, or the first one if that is NULL. */
struct client *clients_take(struct clients *clients, struct client *previous);
/* Records the latency of the client's request, and begins its next one. */
void client_complete(struct client *client);
_Noreturn void load_fail(const char *problem, const char *detail, size_t detail_bytes);

#endif
