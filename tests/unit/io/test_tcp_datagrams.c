/* tests/unit/io/test_tcp_datagrams.c - datagrams over connections: a node that has UDP meets one
 * that has not. What every transport does is in io/check/. */
#include "base/networks.h"
#include "io/transport/tcp_handshake.h"
#include "tests/unit/io/transport_cases.h"
#include <netinet/in.h>
#include <string.h>
#include <unistd.h>

int real_accept4(int listener, struct sockaddr *name, socklen_t *bytes,
                 int flags) __asm__("__real_accept4");
int gateway_accept4(int listener, struct sockaddr *name, socklen_t *bytes,
                    int flags) __asm__("__wrap_accept4");

static bool has_gateway; /* connections seem to come from 192.0.2.1, to which nothing is sent */

int gateway_accept4(int listener, struct sockaddr *name, socklen_t *bytes, int flags) {
    const int descriptor = real_accept4(listener, name, bytes, flags);
    if (descriptor >= 0 && has_gateway) {
        ((struct sockaddr_in *)(void *)name)->sin_addr.s_addr = htonl(0xc0000201);
    }
    return descriptor;
}

enum { RECEIVE_BUFFERS = 4, CONNECTIONS = 8 * RECEIVE_BUFFERS };

/* It reads what comes, and writes as soon as it is connected. */
struct side {
    struct transport *transport;
    struct memory memory;
    struct henge_log log;
    struct henge_address bound;
    uint32_t endpoint;
    uint32_t mismatches; /* logged */
    uint8_t in[64];
    uint32_t datagrams;
    struct henge_address source; /* of the last one */
};

static void on_log(void *context, enum henge_log_level level, const char *line) {
    (void)level;
    ((struct side *)context)->mismatches += strstr(line, "transport = tcp") != NULL;
}

static void on_datagram(void *context, struct buffer *buffer) {
    struct side *side = context;
    side->datagrams++;
    side->source = buffer->peer;
    transport_trust(side->transport, buffer);
    transport_recycle(side->transport, buffer);
}

static void on_sent(void *context, struct buffer *buffer, int error) {
    (void)context;
    (void)buffer;
    (void)error;
}

static void on_accepted(void *context, uint32_t endpoint, uint32_t stream,
                        const struct henge_address *peer) {
    struct side *side = context;
    (void)endpoint;
    (void)peer;
    stream_read(side->transport, stream, side->in, sizeof(side->in));
}

static void on_connected(void *context, uint32_t stream, int error) {
    static const uint8_t request[32] = {30}; /* the length of a frame */
    struct side *side = context;
    cr_assert_eq(error, 0);
    stream_read(side->transport, stream, side->in, sizeof(side->in));
    stream_write(side->transport, stream, request, sizeof(request));
}

static void on_moved(void *context, uint32_t stream, int32_t bytes) {
    (void)context;
    (void)stream;
    (void)bytes;
}

static void on_closed(void *context, uint32_t id) {
    (void)context;
    (void)id;
}

static void side_create(struct side *side, enum henge_transport kind) {
    const struct transport_sink sink = {.context = side,
                                        .on_datagram = on_datagram,
                                        .on_sent = on_sent,
                                        .on_accepted = on_accepted,
                                        .on_connected = on_connected,
                                        .on_read = on_moved,
                                        .on_written = on_moved,
                                        .on_closed = on_closed,
                                        .on_endpoint_closed = on_closed};
    struct transport_settings settings = world_settings(kind);
    const struct henge_address address = world_address(world_loopback());
    *side = (struct side){.log = {.size_bytes = sizeof(side->log),
                                  .context = side,
                                  .level = HENGE_LOG_WARN,
                                  .write = on_log}};
    memory_init(&side->memory, NULL);
    settings.log = &side->log;
    settings.receive_buffers = RECEIVE_BUFFERS;
    cr_assert_eq(transport_create(&settings, &side->memory, &side->transport, NULL, 0), HENGE_OK);
    cr_assert_eq(transport_adopt(side->transport, &sink), HENGE_OK);
    cr_assert_eq(
        endpoint_open(side->transport, &address, 0, &side->endpoint, &side->bound, NULL, 0),
        HENGE_OK);
    endpoint_attach(side->transport, side->endpoint);
}

/* The log of the node with UDP says what is wrong, whichever has connected. */
static void meet(enum henge_transport client_kind, enum henge_transport server_kind) {
    struct side client, server;
    side_create(&client, client_kind);
    side_create(&server, server_kind);
    const struct side *ordinary = client_kind == HENGE_TRANSPORT_TCP ? &server : &client;
    const uint64_t deadline_ns = clock_monotonic_ns() + WORLD_DEADLINE_S * NS_PER_S;
    cr_assert_neq(stream_connect(client.transport, client.endpoint, &server.bound),
                  TRANSPORT_NO_STREAM);
    while (ordinary->mismatches == 0 && clock_monotonic_ns() < deadline_ns) {
        (void)transport_poll(client.transport, clock_monotonic_ns(), NS_PER_MS);
        (void)transport_poll(server.transport, clock_monotonic_ns(), NS_PER_MS);
    }
    cr_expect_eq(ordinary->mismatches, 1);
    cr_expect_eq(server.mismatches, 1);
    transport_destroy(client.transport);
    transport_destroy(server.transport);
}

Test(tcp_datagrams, a_node_with_udp_says_that_the_other_has_none, .timeout = CASE_LIMIT_S) {
    meet(HENGE_TRANSPORT_EPOLL, HENGE_TRANSPORT_TCP);
    needs_io_uring();
    meet(HENGE_TRANSPORT_IO_URING, HENGE_TRANSPORT_TCP);
    meet(HENGE_TRANSPORT_TCP, HENGE_TRANSPORT_EPOLL);
}

/* Returns whether datagrams from this host arrive with the advertised source. A side without
 * networks has not called endpoint_advertise, and behaves like release 0.5.0. */
static bool has_advertised_source(const struct networks *of_client,
                                  const struct networks *of_server) {
    const struct henge_address advertised = {.bytes = {127, 9, 9, 9}, .port = 9, .family = 4};
    const uint64_t deadline_ns = clock_monotonic_ns() + WORLD_DEADLINE_S * NS_PER_S;
    struct side client, server;
    uint8_t packet[] = {0xff, 0xff, 4};
    struct buffer buffers[2];
    uint32_t matches = 0;
    side_create(&client, HENGE_TRANSPORT_TCP);
    side_create(&server, HENGE_TRANSPORT_TCP);
    endpoint_advertise(client.transport, client.endpoint, &advertised, of_client);
    endpoint_advertise(server.transport, server.endpoint, &server.bound, of_server);
    for (uint32_t i = 0; i < 2; i++) {
        buffers[i] = (struct buffer){.packet = packet,
                                     .packet_bytes = sizeof(packet),
                                     .peer = server.bound,
                                     .endpoint = client.endpoint};
        cr_assert(transport_send(client.transport, &buffers[i]));
        while (server.datagrams == i && clock_monotonic_ns() < deadline_ns) {
            (void)transport_poll(client.transport, clock_monotonic_ns(), NS_PER_MS);
            (void)transport_poll(server.transport, clock_monotonic_ns(), NS_PER_MS);
        }
        matches += memcmp(&server.source, &advertised, sizeof(advertised)) == 0;
    }
    cr_assert(server.datagrams == 2 && matches != 1);
    transport_destroy(client.transport);
    transport_destroy(server.transport);
    return matches == 2;
}

Test(tcp_datagrams, a_sidecar_does_not_hide_the_sender, .timeout = CASE_LIMIT_S) {
    struct networks all = {0}, others;
    cr_assert_null(networks_parse("127.9.9.9", &others));
    cr_assert(has_advertised_source(&all, &all));
    cr_assert_not(has_advertised_source(NULL, &all));
    cr_assert_not(has_advertised_source(&all, NULL));
    cr_assert_not(has_advertised_source(&all, &others));
}

Test(tcp_datagrams, a_gateway_does_not_hide_the_sender, .timeout = CASE_LIMIT_S) {
    struct networks all = {0}, members, with_gateway;
    cr_assert_null(networks_parse("127.0.0.0/8", &members));
    cr_assert_null(networks_parse("127.0.0.0/8, 192.0.2.1", &with_gateway));
    has_gateway = true;
    cr_assert(has_advertised_source(&all, &all));
    cr_assert(has_advertised_source(&all, &with_gateway));
    cr_assert_not(has_advertised_source(&all, &members));
    cr_assert_not(has_advertised_source(NULL, &all));
}

/* A receiver whose pool fills up, and a member that answers its request only when told to. */

static struct side receiver;
static const uint8_t datagram_frame[] = {1, 0, 'x'};
static const uint8_t address_frame[21] = {0xff, 0xff, 4, 127, 9, 9, 9};

static void receiver_create(void) {
    static const struct networks all;
    side_create(&receiver, HENGE_TRANSPORT_TCP);
    endpoint_advertise(receiver.transport, receiver.endpoint, &receiver.bound, &all);
}

static void send_all(int descriptor, const uint8_t *bytes, size_t size) {
    cr_assert_eq(send(descriptor, bytes, size, MSG_NOSIGNAL), (ssize_t)size);
}

/* Returns a connection on which the server has requested the address. */
static int connect_until_asked(bool has_datagram) {
    uint8_t handshake[TCP_HANDSHAKE_BYTES] = TCP_HANDSHAKE(PURPOSE_DATAGRAMS), request;
    struct sockaddr_in name = {.sin_family = AF_INET, .sin_port = htons(receiver.bound.port)};
    const int descriptor = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ssize_t count;
    memcpy(&name.sin_addr, receiver.bound.bytes, sizeof(name.sin_addr));
    cr_assert_eq(connect(descriptor, (struct sockaddr *)&name, sizeof(name)), 0);
    handshake[VERSION_AT] = TCP_HANDSHAKE_HAS_ADDRESS;
    send_all(descriptor, handshake, sizeof(handshake));
    send_all(descriptor, datagram_frame, has_datagram ? sizeof(datagram_frame) : 0);
    while ((count = recv(descriptor, &request, 1, MSG_DONTWAIT)) < 0) {
        (void)transport_poll(receiver.transport, clock_monotonic_ns(), NS_PER_MS);
    }
    cr_assert_eq(count, 1, "the server has closed the connection");
    return descriptor;
}

static void answer(int descriptor) {
    const uint32_t before = receiver.datagrams;
    send_all(descriptor, address_frame, sizeof(address_frame));
    while (receiver.datagrams == before) {
        (void)transport_poll(receiver.transport, clock_monotonic_ns(), NS_PER_MS);
    }
    cr_assert_arr_eq(receiver.source.bytes, address_frame + 3, 4);
}

Test(tcp_datagrams, a_full_pool_waits_for_the_address_of_a_new_member, .timeout = CASE_LIMIT_S) {
    receiver_create();
    for (int i = 0; i < 2 * CONNECTIONS; i++) {
        answer(connect_until_asked(true));
    }
    transport_destroy(receiver.transport);
}

Test(tcp_datagrams, a_flood_does_not_displace_a_member_that_is_being_asked,
     .timeout = CASE_LIMIT_S) {
    receiver_create();
    const int member = connect_until_asked(true);
    for (int i = 0; i < 2 * CONNECTIONS; i++) {
        (void)connect_until_asked(false);
    }
    cr_assert_eq(receiver.datagrams, 1);
    send_all(member, datagram_frame, sizeof(datagram_frame));
    answer(member);
    transport_destroy(receiver.transport);
}
