/* tests/unit/simulation/test_network.c - each fault of the simulated network has its effect. */
#include "base/clock.h"
#include "services/simulation/network.h"
#include <criterion/criterion.h>
#include <errno.h>

enum { HOSTS = 1000, WINDOW_BYTES = 4000 };

static struct simnet *network;
static struct henge_transport_adapter hosts[HOSTS];
static struct simnet_link from_0, from_others;
static uint8_t buffer[2 * WINDOW_BYTES];

static struct simnet_link link_between(void *context, uint32_t from, uint32_t to) {
    (void)context, (void)to;
    return from == 0 ? from_0 : from_others;
}

static bool is_gossip(const void *datagram, size_t bytes) {
    (void)datagram;
    return bytes == 2;
}

static void create(void) {
    network = simnet_create(&(struct simnet_options){.hosts = HOSTS,
                                                     .window_bytes = WINDOW_BYTES,
                                                     .link = link_between,
                                                     .is_gossip = is_gossip});
    for (uint32_t i = 0; i < HOSTS; i++) {
        struct henge_address address = simnet_address(i), bound;
        hosts[i] = simnet_adapter(network, i);
        hosts[i].open(hosts[i].context, &address, &bound);
    }
}

static void destroy(void) {
    simnet_destroy(network);
}

TestSuite(network, .init = create, .fini = destroy);

static void send_datagram(uint32_t from, uint32_t to, size_t size) {
    const struct henge_address address = simnet_address(to);
    hosts[from].send(hosts[from].context, 0, &address, buffer, size);
}

static int receive_datagram(uint32_t host) {
    struct henge_address from;
    return hosts[host].receive(hosts[host].context, 0, &from, buffer, sizeof(buffer));
}

static bool datagram_passes(uint32_t from, uint32_t to) {
    send_datagram(from, to, 1);
    return receive_datagram(to) == 1;
}

struct connection {
    uint32_t from, to;
    int client, server; /* `server` is negative unless it is established */
};

static struct connection connect_to(uint32_t from, uint32_t to) {
    struct henge_address own = simnet_address(from), peer = simnet_address(to);
    const int client = hosts[from].connect(hosts[from].context, &own, &peer);
    const int status = hosts[from].connected(hosts[from].context, client);
    return (struct connection){from, to, client,
                               status < 0 ? status : hosts[to].accept(hosts[to].context, 0, &own)};
}

static int client_write(struct connection connection, size_t size) {
    return hosts[0].write(hosts[connection.from].context, connection.client, buffer, size);
}

static int server_read(struct connection connection) {
    return hosts[0].read(hosts[connection.to].context, connection.server, buffer, sizeof(buffer));
}

Test(network, each_fault_stops_only_its_traffic) {
    static const struct {
        uint32_t faults;
        bool datagrams, connects, reverse_connects, bytes;
    } cases[] = {{0, true, true, true, true},
                 {SIMNET_DOWN, false, false, false, false},
                 {SIMNET_DROPS_DATAGRAMS, false, true, true, true},
                 {SIMNET_DROPS_CONNECTS, true, false, true, true},
                 {SIMNET_STALLS, true, false, true, false},
                 {SIMNET_TIMES_OUT, true, false, true, false},
                 {SIMNET_HOLDS_BYTES, true, true, true, false}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const struct connection established = connect_to(0, 1);
        from_0.faults = cases[i].faults;
        cr_assert(datagram_passes(0, 1) == cases[i].datagrams && datagram_passes(1, 0), "%zu", i);
        cr_assert_eq(connect_to(0, 1).server >= 0, cases[i].connects, "%zu", i);
        cr_assert_eq(connect_to(1, 0).server >= 0, cases[i].reverse_connects, "%zu", i);
        cr_assert_eq(client_write(established, 5), 5);
        cr_assert_eq(server_read(established), cases[i].bytes ? 5 : -EAGAIN, "%zu", i);
        cr_assert_eq(hosts[0].read(hosts[0].context, established.client, buffer, 1),
                     cases[i].faults == SIMNET_TIMES_OUT ? -ETIMEDOUT : -EAGAIN);
        from_0.faults = 0;
        cr_assert_eq(server_read(established), cases[i].bytes ? -EAGAIN : 5, "%zu", i);
    }
}

Test(network, datagrams_are_lost_delayed_and_reordered) {
    uint32_t passed = 0;
    from_0.loss_percent = 25;
    for (int i = 0; i < 1000; i++) {
        passed += datagram_passes(0, 1);
    }
    cr_assert(passed > 700 && passed < 800, "%u", passed);
    from_0 = (struct simnet_link){.datagram_delay_ns = NS_PER_S};
    send_datagram(0, 1, 7);
    cr_assert(datagram_passes(2, 1) && !simnet_has_input(network, 1));
    simnet_set_time(network, NS_PER_S);
    cr_assert(simnet_has_input(network, 1) && receive_datagram(1) == 7);
}

Test(network, a_stream_has_a_window_and_ends_by_close_or_reset) {
    const struct connection closed = connect_to(0, 1), reset = connect_to(2, 3);
    cr_assert_eq(client_write(closed, sizeof(buffer)), WINDOW_BYTES);
    cr_assert_eq(client_write(closed, 1), -EAGAIN);
    cr_assert_eq(client_write(reset, 1), 1);
    hosts[0].close_stream(hosts[0].context, closed.client);
    simnet_reset_streams(network, 3);
    cr_assert_eq(server_read(closed), WINDOW_BYTES);
    cr_assert_eq(server_read(closed), 0);
    cr_assert(server_read(reset) == -ECONNRESET && client_write(reset, 1) == -EPIPE);
    hosts[1].close(hosts[1].context, 0);
    cr_assert_eq(connect_to(0, 1).server, -ECONNREFUSED);
}

/* Host 0 and all others exchange 1,000 bytes each at 1 MB/s, so one transfer ends per ms. */
static void expect_shared_bandwidth(bool is_sending) {
    static struct connection connections[HOSTS];
    uint32_t punctual = 0;
    from_0.bytes_per_s = from_others.bytes_per_s = 1000000;
    for (uint32_t i = 1; i < HOSTS; i++) {
        connections[i] = is_sending ? connect_to(0, i) : connect_to(i, 0);
        client_write(connections[i], 1000);
    }
    for (uint32_t i = 1; i < HOSTS; i++) {
        const bool is_early = server_read(connections[i]) != -EAGAIN;
        simnet_set_time(network, i * NS_PER_MS);
        punctual += !is_early && simnet_has_input(network, connections[i].to) &&
                    server_read(connections[i]) == 1000;
    }
    cr_assert_eq(punctual, HOSTS - 1);
}

Test(network, a_senders_streams_share_its_bandwidth) {
    expect_shared_bandwidth(true);
}

Test(network, a_receivers_streams_share_its_bandwidth) {
    expect_shared_bandwidth(false);
}

Test(network, datagrams_wait_behind_streams_on_a_thin_link_until_its_queue_is_full) {
    from_0 = (struct simnet_link){.bytes_per_s = 1000, .queue_ns = NS_PER_S};
    cr_assert_eq(client_write(connect_to(0, 1), 900), 900);
    send_datagram(0, 2, 200);
    send_datagram(0, 2, 1);
    simnet_set_time(network, 1099 * NS_PER_MS);
    cr_assert_eq(receive_datagram(2), -EAGAIN);
    simnet_set_time(network, 2 * NS_PER_S);
    cr_assert_eq(receive_datagram(2), 200);
    cr_assert_eq(receive_datagram(2), -EAGAIN);
}

Test(network, other_datagrams_overtake_delayed_gossip) {
    from_0.gossip_delay_ns = NS_PER_S;
    send_datagram(0, 1, 2);
    cr_assert(datagram_passes(0, 1));
    cr_assert_eq(receive_datagram(1), -EAGAIN);
    simnet_set_time(network, NS_PER_S);
    cr_assert_eq(receive_datagram(1), 2);
}
