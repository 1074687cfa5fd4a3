/* tests/unit/io/test_transport.c - what others do to real sockets: foreign datagrams, errors,
 * floods. Each case runs on io_uring and epoll. What every transport does is in io/check/. */
#include "io/transport/socket.h"
#include "tests/unit/io/transport_cases.h"
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/ip.h>
#include <netinet/ip_icmp.h>
#include <netinet/udp.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

/* Anyone can send an empty datagram, and io_uring ends a receive after one. */
SOCKET_CASE(empty_datagrams_do_not_stop_receiving) {
    struct transport_settings settings = world_settings(kind);
    struct world *world = world_create(&settings);
    struct henge_address bound;
    (void)world_endpoint(world, world_loopback(), &bound);
    const int outside = foreign_socket(&bound);
    for (uint32_t round = 1; round <= 5; round++) {
        for (int i = 0; i < 3; i++) {
            cr_assert(send(outside, "", 0, 0) == 0);
        }
        cr_assert(send(outside, "abc", 3, 0) == 3);
        WORLD_UNTIL(world, world->arrivals_count == 4 * round);
        cr_assert(world->arrivals[4 * round - 2].bytes == 0);
        cr_assert(world->arrivals[4 * round - 1].bytes == 3);
    }
    (void)close(outside);
    world_destroy(world);
}

/* A verdict may follow such a turn: what had come before must be out. The empty datagram makes a
 * receive start anew, with others behind it. */
SOCKET_CASE(a_turn_that_is_not_behind_has_delivered_everything) {
    enum { ENDPOINTS = 40, EACH = 100, TURNS_MAX = 100000 };
    struct transport_settings settings = world_settings(kind);
    settings.endpoints_max = ENDPOINTS;
    struct world *world = world_create(&settings);
    struct henge_address bound[ENDPOINTS];
    for (uint32_t i = 0; i < ENDPOINTS; i++) {
        (void)world_endpoint(world, world_loopback(), &bound[i]);
    }
    world_settle(world);
    for (uint32_t i = 0; i < ENDPOINTS; i++) {
        const int outside = foreign_socket(&bound[i]);
        for (uint32_t j = 0; j < EACH; j++) {
            cr_assert(send(outside, "abc", j == EACH / 2 ? 0 : 3, 0) >= 0);
        }
        (void)close(outside);
    }
    uint32_t turns = 0;
    do {
        (void)world_poll(world, 0);
    } while (transport_is_behind(world->transport) && ++turns < TURNS_MAX);
    cr_assert_lt(turns, TURNS_MAX);
    cr_assert_eq(world->arrivals_count, ENDPOINTS * EACH, "%u", world->arrivals_count);
    world_destroy(world);
}

/* The address of a port that was open and is no more. */
static struct henge_address closed_port(const char *address) {
    struct henge_address bound;
    int udp, tcp;
    char reason[128];
    struct henge_address wanted = world_address(address);
    cr_assert_eq(sockets_open(&wanted, 0, &udp, &tcp, &bound, reason, sizeof(reason)), HENGE_OK);
    (void)close(udp);
    (void)close(tcp);
    return bound;
}

/* A datagram to a closed port is reported with its address, and no other datagram is lost. */
SOCKET_CASE(refusals_are_reported_and_lose_no_datagram) {
    const char *const addresses[] = {world_loopback(), "[::1]:0"};
    for (size_t i = 0; i < 2; i++) {
        struct transport_settings settings = world_settings(kind);
        struct world *world = world_create(&settings);
        struct henge_address bound, ignored;
        const struct henge_address nobody = closed_port(addresses[i]);
        const uint32_t a = world_endpoint(world, addresses[i], &ignored);
        const uint32_t b = world_endpoint(world, addresses[i], &bound);
        for (uint32_t round = 1; round <= 200; round++) {
            const uint32_t refusals = world->refusals;
            cr_assert(world_send(world, a, &nobody, 50, 1));
            cr_assert(world_send(world, a, &nobody, 50, 1));
            cr_assert(world_send(world, a, &bound, 50, round));
            cr_assert(world_send(world, b, &ignored, 50, round));
            WORLD_UNTIL(world, world->arrivals_count == 2 * round && world->refusals > refusals &&
                                   world->sends_done == 4 * round);
        }
        cr_expect_eq(world->sends_failed, 0);
        cr_expect_eq(world->last_refused_endpoint, a);
        cr_expect_eq(memcmp(&world->last_refused, &nobody, sizeof(nobody)), 0);
        world_settle(world);
        cr_expect_eq(world_poll(world, 0), 0, "nothing is left to be told");
        world_destroy(world);
    }
}

/* Their queue counts against the receive queue: left full, it would stop receiving. */
SOCKET_CASE(a_storm_of_refusals_does_not_stop_receiving) {
    struct transport_settings settings = world_settings(kind);
    struct world *world = world_create(&settings);
    struct henge_address bound;
    const struct henge_address nobody = closed_port(world_loopback());
    const uint32_t a = world_endpoint(world, world_loopback(), &bound);
    const int outside = foreign_socket(&bound);
    uint32_t sent = 0;
    for (uint32_t round = 1; round <= 300; round++) {
        for (int i = 0; i < 32; i++) {
            sent += world_send(world, a, &nobody, 1000, 1);
        }
        cr_assert(send(outside, "abc", 3, 0) == 3);
        WORLD_UNTIL(world, world->arrivals_count == round && world->sends_done == sent);
    }
    world_settle(world);
    const uint64_t cpu = (uint64_t)clock();
    (void)world_poll(world, 300 * NS_PER_MS);
    cr_expect_lt((uint64_t)clock() - cpu, CLOCKS_PER_SEC / 10, "it does not spin");
    (void)close(outside);
    world_destroy(world);
}

/* "Destination unreachable", for a datagram that the endpoint is said to have sent. Anybody on the
 * way can say so; here it takes the right to a raw socket. */
static bool forged_icmp(int raw, const struct henge_address *from, uint8_t code) {
    struct {
        struct icmphdr icmp;
        struct iphdr ip;
        struct udphdr udp;
    } packet = {.icmp = {.type = ICMP_DEST_UNREACH, .code = code},
                .ip = {.version = 4, .ihl = 5, .ttl = 64, .protocol = IPPROTO_UDP},
                .udp = {.source = htons(from->port), .dest = htons(9), .len = htons(8)}};
    struct sockaddr_storage name;
    struct henge_address host = *from;
    host.port = 0;
    socklen_t name_bytes = sockaddr_of_address(&host, 0, &name);
    memcpy(&packet.ip.saddr, &((struct sockaddr_in *)&name)->sin_addr, 4);
    packet.ip.daddr = packet.ip.saddr;
    packet.ip.tot_len = htons(sizeof(packet.ip) + sizeof(packet.udp));
    const uint8_t *bytes = (const uint8_t *)&packet;
    uint32_t sum = 0;
    for (size_t i = 0; i < sizeof(packet); i += 2) {
        sum += (uint32_t)bytes[i] << 8 | bytes[i + 1];
    }
    sum = (sum & 0xffff) + (sum >> 16);
    packet.icmp.checksum = htons((uint16_t) ~(sum + (sum >> 16)));
    return sendto(raw, &packet, sizeof(packet), 0, (struct sockaddr *)&name, name_bytes) ==
           sizeof(packet);
}

SOCKET_CASE(forged_icmp_errors_do_not_stop_receiving) {
    static const uint8_t codes[] = {ICMP_HOST_ISOLATED, ICMP_FRAG_NEEDED, ICMP_SR_FAILED};
    const int raw = socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_ICMP);
    if (raw < 0) {
        cr_skip_test("needs CAP_NET_RAW");
    }
    struct transport_settings settings = world_settings(kind);
    struct world *world = world_create(&settings);
    struct henge_address bound;
    (void)world_endpoint(world, world_loopback(), &bound);
    const int outside = foreign_socket(&bound);
    for (uint32_t round = 1; round <= 300; round++) {
        const uint64_t deadline_ns = clock_monotonic_ns() + WORLD_DEADLINE_S * NS_PER_S;
        cr_assert(send(outside, "abc", 3, 0) == 3);
        while (world->arrivals_count < round && clock_monotonic_ns() < deadline_ns) {
            for (int i = 0; i < 8; i++) {
                cr_assert(forged_icmp(raw, &bound, codes[round % 3]));
            }
            (void)world_poll(world, NS_PER_MS);
        }
        cr_assert_eq(world->arrivals_count, round);
    }
    (void)close(raw);
    (void)close(outside);
    world_destroy(world);
}

SOCKET_CASE(datagrams_dropped_by_the_kernel_are_counted) {
    struct transport_settings settings = world_settings(kind);
    struct world *world = world_create(&settings);
    struct henge_address bound;
    static uint8_t datagram[1400];
    const uint32_t a = world_endpoint(world, world_loopback(), &bound);
    cr_assert_eq(endpoint_drops(world->transport, a), 0);
    const int outside = foreign_socket(&bound);
    socklen_t bytes = sizeof(datagram);
    if (getsockopt(outside, SOL_SOCKET, SO_MEMINFO, datagram, &bytes) != 0 ||
        bytes <= sizeof(int)) {
        cr_skip_test("needs SO_MEMINFO"); /* which qemu-user lacks */
    }
    for (int i = 0; i < 100000 && endpoint_drops(world->transport, a) < 10; i++) {
        (void)!send(outside, datagram, sizeof(datagram), MSG_DONTWAIT);
    }
    cr_assert_geq(endpoint_drops(world->transport, a), 10);
    (void)close(outside);
    world_destroy(world);
}

SOCKET_CASE(an_oversized_datagram_is_cut) {
    struct transport_settings settings = world_settings(kind);
    struct world *world = world_create(&settings);
    struct henge_address bound;
    (void)world_endpoint(world, world_loopback(), &bound);
    const int outside = foreign_socket(&bound);
    static uint8_t large[60000]; /* tag 0 and not the pattern, so it is made to fit */
    for (uint32_t i = 4; i < sizeof(large); i++) {
        large[i] = (uint8_t)(i * 7);
    }
    cr_assert(send(outside, large, sizeof(large), 0) == sizeof(large));
    cr_assert(send(outside, large, PACKET_BYTES_MAX + 1, 0) == PACKET_BYTES_MAX + 1);
    cr_assert(send(outside, large, 20, 0) == 20);
    WORLD_UNTIL(world, world->arrivals_count == 3);
    cr_assert(world->arrivals[0].bytes == PACKET_BYTES_MAX);
    cr_assert(world->arrivals[1].bytes == PACKET_BYTES_MAX);
    cr_assert(world->arrivals[2].bytes == 20);
    (void)close(outside);
    world_destroy(world);
}

/* All endpoints wait for one buffer; each time it is given back, it serves the next. */
SOCKET_CASE(one_buffer_serves_all_endpoints_in_turn) {
    enum { ENDPOINTS = 32 };
    struct transport_settings settings = world_settings(kind);
    settings.endpoints_max = ENDPOINTS;
    settings.receive_buffers = 1;
    struct world *world = world_create(&settings);
    struct henge_address bound[ENDPOINTS];
    for (uint32_t i = 0; i < ENDPOINTS; i++) {
        (void)world_endpoint(world, world_loopback(), &bound[i]);
    }
    world_settle(world);
    world->holds = true;
    for (uint32_t i = 0; i < ENDPOINTS; i++) {
        cr_assert(world_send(world, i, &bound[(i + 1) % ENDPOINTS], 10, i));
    }
    for (uint32_t i = 1; i <= ENDPOINTS; i++) {
        WORLD_UNTIL(world, world->arrivals_count == i);
        world_recycle_held(world);
    }
    for (uint32_t i = 0; i < ENDPOINTS; i++) {
        cr_assert(world_arrivals_of(world, i) == 1);
    }
    world_destroy(world);
}

/* What foreign_socket's owner is answered from, having asked at `asked`. */
static void check_reply_source(struct world *world, uint32_t endpoint, uint16_t port,
                               const char *asked, const char *pretended) {
    struct henge_address to = world_address(asked);
    to.port = port;
    struct sockaddr_storage name;
    socklen_t name_bytes = sockaddr_of_address(&to, 0, &name);
    const int descriptor = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    world->holds = true;
    cr_assert_eq(sendto(descriptor, "ask", 3, 0, (struct sockaddr *)&name, name_bytes), 3);
    WORLD_UNTIL(world, world->held_count == 1);
    if (pretended != NULL) {
        const struct henge_address gone = world_address(pretended);
        memcpy(world->held->local, gone.bytes, sizeof(world->held->local));
    }
    transport_trust(world->transport, world->held);
    const struct henge_address asker = world->held->peer;
    world_recycle_held(world);
    const uint32_t done = world->sends_done;
    cr_assert(world_send(world, endpoint, &asker, 50, 1));
    WORLD_UNTIL(world, world->sends_done == done + 1);
    cr_assert_eq(world->sends_failed, 0);
    uint8_t answer[64];
    struct henge_address from;
    cr_assert_eq(
        recvfrom(descriptor, answer, sizeof(answer), 0, (struct sockaddr *)&name, &name_bytes), 50);
    cr_assert(address_of_sockaddr(&name, &from));
    cr_assert(pretended != NULL || memcmp(&from, &to, sizeof(to)) == 0, "answered from elsewhere");
    (void)close(descriptor);
}

SOCKET_CASE(a_wildcard_endpoint_replies_from_the_address_that_was_asked) {
    struct transport_settings settings = world_settings(kind);
    struct world *world = world_create(&settings);
    struct henge_address bound;
    const uint32_t endpoint = world_endpoint(world, "0.0.0.0:0", &bound);
    check_reply_source(world, endpoint, bound.port, "127.0.0.1:0", NULL);
    check_reply_source(world, endpoint, bound.port, "127.0.0.77:0", NULL);
    /* An address that the host has lost since: 192.0.2.0/24 is nobody's. */
    check_reply_source(world, endpoint, bound.port, "127.0.0.77:0", "192.0.2.1:0");
    world_destroy(world);
}
