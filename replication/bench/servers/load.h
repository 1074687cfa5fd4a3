/* replication/bench/servers/load.h - the single-threaded load generator of the store benchmarks.
 *
 * In a closed loop, a fixed number of clients each have one request in flight. In an open loop, a
 * new client arrives on a fixed schedule for each request, however many are still waiting.
 *
 *   main.c          parses the command line
 *   resp.c, grpc.c  encode requests and decode replies
 *   load.c          schedules, routes, times out and retries requests
 *   connection.c    sockets and buffers
 *   tally.c         counts outcomes and latencies, and prints them as JSON
 *
 * A wrong or malformed reply always ends the process. */
#ifndef REPLICATION_BENCH_SERVERS_LOAD_H
#define REPLICATION_BENCH_SERVERS_LOAD_H

#include "replication/bench/servers/records.h"

#include <errno.h>
#include <netinet/in.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

enum { SERVERS_MAX = 16, TIMEOUTS_MAX = 8 };
enum { ROUTE_UNUSED = 255, NS_PER_MS = 1000000 };

/* The first five are the outcomes of an attempt. */
enum event {
    SUCCEEDED,
    REJECTED, /* the server replied that it did not execute the request */
    IN_DOUBT, /* the server replied that it may have, or the connection was lost */
    TIMED_OUT,
    UNSENT,  /* the connection was refused, or all dedicated connections were in use */
    LATE,    /* a success arrived for an attempt that had timed out */
    OFFERED, /* a new request */
    RETRIED,
    EVENTS
};

struct bytes {
    char *data;
    size_t size, capacity;
};

/* A circular list of the clients that wait for the same duration, so it is sorted. */
struct timer {
    struct timer *previous, *next;
    uint64_t due_ns;
};

struct client {
    struct timer timer; /* must be first */
    struct client *next;
    struct connection *connection;
    uint64_t began_ns; /* when the first attempt should have been sent */
    uint32_t index;
    uint32_t key;
    uint32_t stream; /* gRPC; 0 until the request is encoded */
    uint8_t attempts, timeout;
    bool is_abandoned; /* it has timed out, and only holds its place on a shared connection */
};

struct clients {
    struct client *first, *last;
};

/* The state of a protocol, which starts from zero with each socket. */
struct session {
    bool has_sent;
    size_t replies_due; /* WAITAOF */
    bool has_error;     /* WAITAOF */
    /* The rest is for gRPC. */
    uint32_t stream;      /* the last one */
    struct bytes message; /* its request, of which `message_sent` bytes are in frames */
    size_t message_sent;
    /* What the server has granted beyond HTTP/2's initial window, less what was sent. */
    int64_t credit, stream_credit;
    int64_t initial_stream_credit;
    size_t received; /* since the last grant to the server */
};

struct connection {
    int fd; /* -1 while it is closed */
    size_t server;
    struct bytes in, out;
    size_t out_sent;
    struct clients unsent, sent;
    struct connection *next_due, *next_idle;
    bool is_due, is_blocked;
    struct session session;
};

struct workload {
    const struct protocol *protocol;
    bool is_read, fills;
    bool misses; /* the keys that it reads must be absent */
    size_t value_bytes;
    size_t keys, first_key;
    size_t lifetime_ms; /* if not 0, each write is to a new key, which expires */
    size_t hot_percent; /* of the requests go to the first key */
    uint8_t *routes;    /* for each key, a server or ROUTE_UNUSED; or NULL */
    struct sockaddr_in servers[SERVERS_MAX];
    size_t servers_count;
    size_t pool;       /* connections per server, or in all if there are no routes */
    bool is_dedicated; /* a connection carries one request at a time */
    size_t clients;    /* of a closed loop */
    size_t rate;       /* of an open loop, per second; or 0 */
    size_t duration_ms, seed;
    size_t interval_ms; /* if 0, there is one summary, and any failure ends the process */
    size_t timeouts_ms[TIMEOUTS_MAX], timeouts_count;
    size_t retries;
};

struct protocol {
    const char *name;
    /* Appends the requests of the clients that client_to_send returns to `out`. */
    void (*encode)(struct connection *connection, const struct workload *workload);
    /* Handles one message. Returns its size, or 0 if it is incomplete. */
    size_t (*decode)(struct connection *connection, const struct workload *workload,
                     const char *data, size_t size);
    /* Tells the server that a client on a shared connection has given up. May be NULL. */
    void (*cancel)(struct connection *connection, const struct client *client);
};

extern const struct protocol protocol_resp, protocol_wait, protocol_waitaof, protocol_grpc;

/* --- load.c --- */
void load_run(const struct workload *workload);
/* Moves the next client from `unsent` to `sent`. Returns NULL if none should be encoded now. */
struct client *client_to_send(struct connection *connection);
void client_append_key(const struct client *client, struct bytes *out);
const char *client_value(const struct client *client); /* random bytes that depend on the key */
/* Ends the attempt of a client that is no longer in `sent`. */
void client_complete(struct client *client, enum event outcome);

/* --- connection.c --- */
[[noreturn]] void load_fail(const char *problem, const char *detail, size_t detail_bytes);
uint64_t load_clock_ns(void);
void bytes_append(struct bytes *bytes, const void *data, size_t size);
void clients_push(struct clients *clients, struct client *client);
/* Removes the client after `previous`, or the first one if that is NULL. */
struct client *clients_take(struct clients *clients, struct client *previous);
/* These three return false, with errno set, if the connection has failed. */
bool connection_open(struct connection *connection, const struct workload *workload, int epoll,
                     bool waits);
bool connection_send(struct connection *connection, const struct workload *workload);
/* Updates `now_ns` before it decodes each chunk. */
bool connection_receive(struct connection *connection, const struct workload *workload,
                        uint64_t *now_ns);
void connection_close(struct connection *connection); /* leaves the clients in its lists */

static inline void load_check(bool is_ok, const char *problem) {
    if (!is_ok) {
        load_fail(problem, strerror(errno), SIZE_MAX);
    }
}

/* --- tally.c --- */
void tally_count(enum event event);
/* A latency that is not `is_timely` counts only towards the maximum. */
void tally_latency(uint64_t ns, bool is_timely);
void tally_lag(uint64_t ns); /* how late the generator itself began a request */
void tally_print_summary(uint64_t duration_ns);
void tally_print_interval(uint64_t from_ns, uint64_t to_ns); /* and starts the next one */

#endif
