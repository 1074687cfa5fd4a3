/* bench/store/load.c - see load.h. Prints its result as JSON. */
#include "bench/store/load.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>

enum { SERVERS_MAX = 16, EVENTS_MAX = 256, READ_BYTES = 256 << 10 };
enum { SILENCE_MS = 60000, VALUE_BYTES_MAX = 16 << 20, VALUES = 1 << 17 };
enum { OCTAVE_BITS = 6, BUCKETS = 64 << OCTAVE_BITS }; /* latencies are within 1.6% */

static const char usage[] =
    "usage: bench_store_load resp|waitaof|grpc get|set|fill CLIENTS CONNECTIONS KEYS VALUE_BYTES\n"
    "                        MILLISECONDS SEED PORT... < ROUTES\n"
    "bench/store/run calls this program. CONNECTIONS is per server, on 127.0.0.1. ROUTES has the\n"
    "index of the server for each key, one byte each. If it is empty, CONNECTIONS is the total,\n"
    "and each client sends all keys over one of them. `fill` writes every key once, and ignores\n"
    "MILLISECONDS.\n";

static struct {
    const struct protocol *protocol;
    struct workload workload;
    bool fills, is_routed;
    size_t clients, pool, keys, servers;
    uint8_t *server_of;
    char values[VALUES + VALUE_BYTES_MAX]; /* a value is a slice of these bytes */
    struct connection *connections, *due;
    uint64_t random, now_ns, end_ns;
    uint64_t begun, completed, timely, max_ns;
    uint64_t histogram[BUCKETS];
} load;

void load_fail(const char *problem, const char *detail, size_t detail_bytes) {
    fprintf(stderr, "bench_store_load: %s: %.*s\n", problem,
            (int)(detail_bytes < 200 ? detail_bytes : 200), detail);
    exit(1);
}

static void check(bool is_ok, const char *problem) {
    if (!is_ok) {
        load_fail(problem, strerror(errno), SIZE_MAX);
    }
}

static uint64_t clock_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

/* --- Containers --- */

void bytes_append(struct bytes *bytes, const void *data, size_t size) {
    if (bytes->size + size >= bytes->capacity) {
        bytes->capacity = 2 * (bytes->size + size) + 1;
        bytes->data = realloc(bytes->data, bytes->capacity);
        check(bytes->data != NULL, "cannot allocate a buffer");
    }
    memcpy(bytes->data + bytes->size, data, size);
    bytes->size += size;
}

void clients_push(struct clients *clients, struct client *client) {
    client->next = NULL;
    *(clients->first == NULL ? &clients->first : &clients->last->next) = client;
    clients->last = client;
}

struct client *clients_take(struct clients *clients, struct client *previous) {
    struct client **link = previous == NULL ? &clients->first : &previous->next;
    struct client *client = *link;
    if (client == NULL) {
        load_fail("protocol error", "a reply has no request", SIZE_MAX);
    }
    *link = client->next;
    clients->last = client == clients->last ? previous : clients->last;
    return client;
}

/* --- Clients --- */

static void mark_due(struct connection *connection) {
    if (!connection->is_due) {
        connection->is_due = true;
        connection->next_due = load.due;
        load.due = connection;
    }
}

static void client_begin(struct client *client) {
    if (load.fills ? load.begun == load.keys : load.now_ns >= load.end_ns) {
        return;
    }
    load.random = load.random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    uint64_t number = load.fills ? load.begun : (load.random >> 32) * load.keys >> 32;
    client->value = &load.values[number * 7919 % VALUES];
    const size_t server = load.is_routed ? load.server_of[number] : 0;
    memcpy(client->key, "key:", 4);
    for (size_t i = KEY_BYTES; i > 4; i--, number /= 10) {
        client->key[i - 1] = (char)('0' + number % 10);
    }
    struct connection *connection =
        &load.connections[server * load.pool + client->index % load.pool];
    client->began_ns = load.now_ns;
    load.begun++;
    clients_push(&connection->unsent, client);
    mark_due(connection);
}

void client_complete(struct client *client) {
    const uint64_t ns = (load.now_ns - client->began_ns) | 1 << OCTAVE_BITS;
    const unsigned shift = (unsigned)(63 - OCTAVE_BITS - __builtin_clzll(ns));
    /* The load tapers off after the end, so those requests count only towards the maximum. */
    if (load.now_ns <= load.end_ns) {
        load.histogram[(shift << OCTAVE_BITS) + (ns >> shift) % (1 << OCTAVE_BITS)]++;
        load.timely++;
    }
    load.max_ns = ns > load.max_ns ? ns : load.max_ns;
    load.completed++;
    client_begin(client);
}

static double percentile_ms(double fraction) {
    size_t bucket = 0;
    for (uint64_t seen = load.histogram[0]; (double)seen < fraction * (double)load.timely;) {
        seen += load.histogram[++bucket];
    }
    const uint64_t mantissa = (1 << OCTAVE_BITS) + bucket % (1 << OCTAVE_BITS);
    return (double)(mantissa << (bucket >> OCTAVE_BITS)) / 1e6;
}

/* --- Connections --- */

static void connect_to(struct connection *connection, uint16_t port, int epoll) {
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLET, .data.ptr = connection};
    const int fd = connection->fd = socket(AF_INET, SOCK_STREAM, 0);
    /* Closing with a reset leaves no ports in TIME_WAIT for the next run. */
    check(fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0 &&
              setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) == 0 &&
              setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0},
                         sizeof(struct linger)) == 0 &&
              epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) == 0,
          "cannot connect");
}

static void bytes_drop(struct bytes *bytes, size_t size) {
    bytes->size -= size;
    memmove(bytes->data, bytes->data + size, bytes->size);
}

static void send_due(void) {
    for (; load.due != NULL; load.due = load.due->next_due) {
        struct connection *connection = load.due;
        connection->is_due = false;
        load.protocol->encode(connection, &load.workload);
        if (connection->out.size > 0) {
            const ssize_t sent = send(connection->fd, connection->out.data, connection->out.size,
                                      MSG_DONTWAIT | MSG_NOSIGNAL);
            check(sent >= 0 || errno == EAGAIN, "cannot send");
            bytes_drop(&connection->out, sent > 0 ? (size_t)sent : 0);
        }
    }
}

/* Returns the size of the complete messages. */
static size_t decode_all(struct connection *connection, const char *data, size_t size) {
    size_t at = 0;
    for (size_t used = 1; used > 0 && at < size; at += used) {
        used = load.protocol->decode(connection, &load.workload, data + at, size - at);
    }
    return at;
}

static void receive(struct connection *connection) {
    static char chunk[READ_BYTES];
    struct bytes *in = &connection->in;
    for (ssize_t got = READ_BYTES; got == READ_BYTES;) {
        got = recv(connection->fd, chunk, sizeof(chunk), MSG_DONTWAIT);
        errno = got == 0 ? ECONNRESET : errno;
        check(got > 0 || errno == EAGAIN, "cannot receive");
        const size_t size = got > 0 ? (size_t)got : 0;
        load.now_ns = clock_ns();
        if (in->size > 0) {
            bytes_append(in, chunk, size);
            bytes_drop(in, decode_all(connection, in->data, in->size));
        } else {
            const size_t used = decode_all(connection, chunk, size);
            bytes_append(in, chunk + used, size - used);
        }
    }
}

static void run(int epoll) {
    struct epoll_event events[EVENTS_MAX];
    while (load.completed < load.begun) {
        send_due();
        const int count = epoll_wait(epoll, events, EVENTS_MAX, SILENCE_MS);
        errno = count == 0 ? ETIMEDOUT : errno;
        check(count > 0 || errno == EINTR, "no reply");
        for (int i = 0; i < count; i++) {
            if (events[i].events != EPOLLOUT) {
                receive(events[i].data.ptr);
            }
            mark_due(events[i].data.ptr);
        }
    }
}

/* --- Starting --- */

static _Noreturn void exit_with_usage(void) {
    fputs(usage, stderr);
    exit(2);
}

static size_t number_of(const char *text, size_t max) {
    char *end;
    const size_t number = strtoul(text, &end, 10);
    if (*end != '\0' || number == 0 || number > max) {
        exit_with_usage();
    }
    return number;
}

static void configure(int argc, char **argv) {
    if (argc < 10 || argc > 9 + SERVERS_MAX) {
        exit_with_usage();
    }
    load.workload.is_read = strcmp(argv[2], "get") == 0;
    load.fills = strcmp(argv[2], "fill") == 0;
    load.clients = number_of(argv[3], 1 << 16);
    load.pool = number_of(argv[4], 1 << 16);
    load.keys = number_of(argv[5], UINT32_MAX);
    load.workload.value_bytes = number_of(argv[6], VALUE_BYTES_MAX);
    load.random = number_of(argv[8], UINT32_MAX);
    load.servers = (size_t)argc - 9;
    load.server_of = calloc(load.keys, 1);
    check(load.server_of != NULL, "cannot allocate the routes");
    const size_t routes = fread(load.server_of, 1, load.keys, stdin);
    load.is_routed = routes > 0;
    bool is_valid = load.protocol != NULL && (routes == 0 || routes == load.keys) &&
                    (load.workload.is_read ? strcmp(argv[1], "resp") == 0
                                           : load.fills || strcmp(argv[2], "set") == 0);
    for (size_t i = 0; i < routes; i++) {
        is_valid &= load.server_of[i] < load.servers;
    }
    if (!is_valid) {
        exit_with_usage();
    }
}

int load_run(const struct protocol *protocol, int argc, char **argv) {
    static struct client *clients;
    load.protocol = protocol;
    configure(argc, argv);
    for (size_t i = 0; i < VALUES + load.workload.value_bytes; i++) {
        load.values[i] = (char)random();
    }
    const int epoll = epoll_create1(0);
    clients = calloc(load.clients, sizeof(*clients));
    const size_t pools = load.is_routed ? load.servers : 1;
    load.connections = calloc(pools * load.pool, sizeof(*load.connections));
    check(epoll >= 0 && clients != NULL && load.connections != NULL, "cannot start");
    for (size_t i = 0; i < pools * load.pool; i++) {
        const size_t port = number_of(argv[9 + i % load.servers], UINT16_MAX);
        connect_to(&load.connections[i % pools * load.pool + i / pools], (uint16_t)port, epoll);
    }
    const uint64_t start_ns = load.now_ns = clock_ns();
    load.end_ns = load.fills ? UINT64_MAX : start_ns + number_of(argv[7], UINT32_MAX) * 1000000;
    for (uint32_t i = 0; i < load.clients; i++) {
        clients[i].index = i;
        client_begin(&clients[i]);
    }
    run(epoll);
    const uint64_t end_ns = load.fills ? load.now_ns : load.end_ns;
    printf("{\"operations\": %.0f, \"per_s\": %.0f, \"p50_ms\": %.3f, \"p99_ms\": %.3f, "
           "\"p999_ms\": %.3f, \"max_ms\": %.3f}\n",
           (double)load.completed, (double)load.timely * 1e9 / (double)(end_ns - start_ns),
           percentile_ms(0.5), percentile_ms(0.99), percentile_ms(0.999),
           (double)load.max_ns / 1e6);
    return 0;
}
