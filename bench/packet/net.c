/* bench/packet/net.c - what does a packet cost the network thread?
 *
 * Reading the results. Each row is one thread's CPU time per packet that it sends and receives over
 * loopback, by the number of its sockets. That includes the kernel's work, but not waiting. The
 * packets are pings of 64 to 200 bytes, with a hundred in flight, and each is answered on arrival
 * (bench/packet/net_bare.h). The implementations alternate within one run.
 *
 *   io_uring   henge's preferred transport. It is compared with "epoll", henge's fallback, and with
 *              "bare loop", which is plain liburing (net_bare.c) and thus the minimum for any
 *              io_uring transport
 *
 * Most of each result is the kernel's UDP stack, which is the same for all, and the ratios include
 * it. io_uring saves system calls: with many sockets, epoll makes two per packet, while io_uring
 * makes one for many packets. A separate row therefore shows the cost of a system call. With one
 * socket, epoll receives 64 packets per call, so there is nothing to save. Goal: within 10% of
 * either reference.
 *
 * Exit codes: 0 printed, 1 no io_uring, no sockets, or a packet was lost, 2 usage. */
#include "bench/packet/net_bare.h"
#include "bench/common/report.h"
#include "base/clock.h"
#include "io/transport/transport.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum {
    ROUNDS = 9,
    BATCHES = 100, /* of a round */
    SIZES = 3,
    SOCKETS_MAX = 1000,
    TURNS_MAX = 1000, /* of a batch: far more than it takes */
    CALLS = 20000,    /* of a round */
    ROWS_MAX = 2 * SIZES + 1
};

static const uint32_t sizes[SIZES] = {1, 100, SOCKETS_MAX};

/* One transport with its endpoints. */
struct net {
    struct memory memory;
    struct transport *transport;
    struct buffer_pool pool; /* to send from */
    uint32_t sockets;
    uint32_t endpoints[SOCKETS_MAX];
    struct henge_address names[SOCKETS_MAX];
    uint64_t pings;
    uint32_t answers, sent; /* of this batch */
    uint32_t failures;
};

static struct report_row rows[ROWS_MAX];
static size_t rows_count;

/* 127.x.y.z of this process's own, away from the clusters of tests (127.0 and 127.1). */
static struct in_addr own_address(void) {
    const uint32_t process = (uint32_t)getpid();
    return (struct in_addr){
        .s_addr = htonl(127u << 24 | (64 + (process >> 16 & 63)) << 16 | (process & 0xffff))};
}

static void net_send(struct net *net, uint32_t endpoint, const struct henge_address *to,
                     enum net_type type, uint32_t bytes) {
    struct buffer *buffer = buffer_take(&net->pool);
    if (buffer == NULL) {
        net->failures++;
        return;
    }
    buffer->endpoint = endpoint;
    buffer->peer = *to;
    buffer->packet[0] = (uint8_t)type;
    buffer->packet_bytes = bytes;
    if (!transport_send(net->transport, buffer)) {
        net->failures++;
        buffer_give(buffer);
    }
}

static void on_datagram(void *context, struct buffer *buffer) {
    struct net *net = context;
    if (buffer->packet[0] == NET_PING) {
        net_send(net, buffer->endpoint, &buffer->peer, NET_ACK, buffer->packet_bytes);
    } else {
        net->answers++;
    }
    transport_recycle(net->transport, buffer);
}

static void on_sent(void *context, struct buffer *buffer, int error) {
    struct net *net = context;
    net->sent++;
    net->failures += error != 0;
    buffer_give(buffer);
}

/* No stream is ever opened, and no endpoint closed before the end. */
static void on_accepted(void *context, uint32_t endpoint, uint32_t stream,
                        const struct henge_address *peer) {
    (void)endpoint, (void)stream, (void)peer;
    ((struct net *)context)->failures++;
}

static void on_stream(void *context, uint32_t stream, int32_t result) {
    (void)stream, (void)result;
    ((struct net *)context)->failures++;
}

static void on_closed(void *context, uint32_t id) {
    (void)id;
    ((struct net *)context)->failures++;
}

static bool net_batch(struct net *net) {
    net->answers = net->sent = 0;
    for (int i = 0; i < NET_PINGS; i++) {
        const struct net_ping ping = net_ping_of(net->pings++, net->sockets);
        net_send(net, net->endpoints[ping.from], &net->names[ping.to], NET_PING, ping.bytes);
    }
    for (int turn = 0; turn < TURNS_MAX && net->failures == 0; turn++) {
        if (net->answers == NET_PINGS && net->sent == 2 * NET_PINGS) {
            return true;
        }
        (void)transport_poll(net->transport, clock_monotonic_ns(), NET_WAIT_MS * NS_PER_MS);
    }
    return false;
}

static void net_destroy(struct net *net) {
    if (net->transport != NULL) {
        transport_destroy(net->transport);
    }
    buffer_pool_deinit(&net->pool, &net->memory);
    free(net);
}

static bool endpoints_open(struct net *net, char *reason, size_t reason_bytes) {
    struct henge_address address = {.family = 4};
    const struct in_addr own = own_address();
    memcpy(address.bytes, &own, sizeof(own));
    for (uint32_t i = 0; i < net->sockets; i++) {
        if (endpoint_open(net->transport, &address, 0, &net->endpoints[i], &net->names[i], reason,
                          reason_bytes) != HENGE_OK) {
            return false;
        }
        endpoint_attach(net->transport, net->endpoints[i]);
    }
    return true;
}

/* NULL, and the reason is printed. */
static struct net *net_create(enum henge_transport kind, uint32_t sockets) {
    char reason[256] = "";
    struct net *net = calloc(1, sizeof(*net));
    if (net == NULL) {
        return NULL;
    }
    memory_init(&net->memory, NULL);
    net->sockets = sockets;
    const struct transport_settings settings = {.kind = kind,
                                                .endpoints_max = sockets,
                                                .streams_max = 1,
                                                .receive_buffers = NET_BUFFERS,
                                                .sends_max = 2 * NET_PINGS};
    const struct transport_sink sink = {.context = net,
                                        .on_datagram = on_datagram,
                                        .on_sent = on_sent,
                                        .on_accepted = on_accepted,
                                        .on_connected = on_stream,
                                        .on_read = on_stream,
                                        .on_written = on_stream,
                                        .on_closed = on_closed,
                                        .on_endpoint_closed = on_closed};
    if (!buffer_pool_init(&net->pool, &net->memory, 2 * NET_PINGS, 0) ||
        transport_create(&settings, &net->memory, &net->transport, reason, sizeof(reason)) !=
            HENGE_OK ||
        transport_adopt(net->transport, &sink) != HENGE_OK ||
        !endpoints_open(net, reason, sizeof(reason))) {
        fprintf(stderr, "henge bench net: %s\n", reason);
        net_destroy(net);
        return NULL;
    }
    return net;
}

static void row_add(const char *reference, uint32_t sockets, double samples[ROUNDS],
                    double reference_samples[ROUNDS], double goal) {
    struct report_row other = {0};
    struct report_row *row = &rows[rows_count++];
    *row = (struct report_row){.name = "io_uring",
                               .n = sockets,
                               .unit = "ns",
                               .reference = reference,
                               .ratio = REPORT_TIMES_AS_LONG,
                               .goal = goal};
    report_set_samples(row, samples, ROUNDS);
    report_set_samples(&other, reference_samples, ROUNDS);
    row->reference_value = other.value;
}

enum way { URING, EPOLL, BARE, WAYS };

struct ways {
    struct net *uring, *epoll;
    struct net_bare *bare;
};

/* CPU time per packet; below 0: a packet was lost. */
static double round_of(const struct ways *ways, enum way way) {
    bool ok = true;
    const uint64_t begin_ns = clock_thread_cpu_ns();
    for (int i = 0; i < BATCHES && ok; i++) {
        ok = way == BARE ? net_bare_batch(ways->bare)
                         : net_batch(way == URING ? ways->uring : ways->epoll);
    }
    const uint64_t spent_ns = clock_thread_cpu_ns() - begin_ns;
    return ok ? (double)spent_ns / (2.0 * NET_PINGS * BATCHES) : -1;
}

/* The first round is for warming up. */
static bool compare(const struct ways *ways, uint32_t sockets) {
    double samples[WAYS][ROUNDS];
    for (int round = -1; round < ROUNDS; round++) {
        for (int way = 0; way < WAYS; way++) {
            const double spent = round_of(ways, (enum way)way);
            if (spent < 0) {
                fprintf(stderr, "henge bench net: a packet was lost between %u sockets\n", sockets);
                return false;
            }
            samples[way][round < 0 ? 0 : round] = spent;
        }
    }
    row_add("epoll", sockets, samples[URING], samples[EPOLL], 1.1);
    row_add("bare loop", sockets, samples[URING], samples[BARE], 1.1);
    return true;
}

static bool measure(uint32_t sockets) {
    struct ways ways = {.uring = net_create(HENGE_TRANSPORT_IO_URING, sockets),
                        .epoll = net_create(HENGE_TRANSPORT_EPOLL, sockets),
                        .bare = net_bare_create(own_address(), sockets)};
    if (ways.bare == NULL) {
        fprintf(stderr, "henge bench net: the bare loop: %s\n", strerrordesc_np(errno));
    }
    const bool ok =
        ways.uring != NULL && ways.epoll != NULL && ways.bare != NULL && compare(&ways, sockets);
    if (ways.uring != NULL) {
        net_destroy(ways.uring);
    }
    if (ways.epoll != NULL) {
        net_destroy(ways.epoll);
    }
    if (ways.bare != NULL) {
        net_bare_destroy(ways.bare);
    }
    return ok;
}

/* One that does next to nothing. */
static void measure_system_call(void) {
    double samples[ROUNDS];
    for (int round = 0; round < ROUNDS; round++) {
        const uint64_t begin_ns = clock_thread_cpu_ns();
        for (int i = 0; i < CALLS; i++) {
            (void)syscall(SYS_getppid);
        }
        samples[round] = (double)(clock_thread_cpu_ns() - begin_ns) / CALLS;
    }
    rows[rows_count] = (struct report_row){.name = "a system call", .unit = "ns"};
    report_set_samples(&rows[rows_count++], samples, ROUNDS);
}

static const char help[] =
    "usage: henge bench net [--json]\n\n"
    "Measures the per-packet cost in the I/O thread with io_uring and with epoll, compared with\n"
    "a bare io_uring loop. The results are explained at the top of bench/packet/net.c.\n\n"
    "  --json  print one JSON object instead of the table\n"
    "  --help  show this help\n";

int main(int argc, char **argv) {
    bool json = false;
    const int exit_code = report_options(argc, argv, "net", help, NULL, &json);
    if (exit_code != -1) {
        return exit_code;
    }
    net_descriptors_raise(); /* five per socket in all */
    report_pin();
    for (int at = 0; at < SIZES; at++) {
        if (!measure(sizes[at])) {
            return 1;
        }
    }
    measure_system_call();
    report_print("net", "sockets", rows, rows_count, json);
    return 0;
}
