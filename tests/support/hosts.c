/* tests/support/hosts.c - see hosts.h. An endpoint is the number of its host, a stream one end of a
 * socket pair. */
#include "tests/support/hosts.h"
#include "core/runtime/runtime_internal.h"
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { FIRST_PORT = 7000, WAITING_MAX = 128, STEP_MS = 10 };

struct host hosts[HOSTS_MAX];
bool (*hosts_tap)(struct host_datagram *datagram);
int (*hosts_stream_route)(int from, int to);
void (*hosts_stream_tap)(const void *bytes, size_t count);

static uint64_t now_ns;
static struct port {
    bool is_open;
    struct host_datagram datagrams[WAITING_MAX];
    size_t arrived, taken;
    int streams[WAITING_MAX], callers[WAITING_MAX];
    size_t streams_count;
} ports[HOSTS_MAX];

/* The network. */

struct henge_address host_address(int host) {
    return (struct henge_address){
        .family = 4, .bytes = {127, 0, 0, 1}, .port = (uint16_t)(FIRST_PORT + host)};
}

static bool has_link(int from, int to) {
    return to >= 0 && to < HOSTS_MAX && !hosts[from].is_cut_off && !hosts[to].is_cut_off;
}

static int port_open(void *context, const struct henge_address *bind,
                     struct henge_address *bound_out) {
    (void)context;
    *bound_out = *bind;
    ports[bind->port - FIRST_PORT].is_open = true;
    return bind->port - FIRST_PORT;
}

static void port_close(void *context, int host) {
    struct port *port = &ports[host];
    (void)context;
    port->is_open = false;
    port->taken = port->arrived;
    while (port->streams_count > 0) {
        close(port->streams[--port->streams_count]);
    }
}

void hosts_deliver(const struct host_datagram *datagram) {
    struct port *port = &ports[datagram->to];
    if (port->is_open && port->arrived - port->taken < WAITING_MAX) {
        port->datagrams[port->arrived++ % WAITING_MAX] = *datagram;
        hosts[datagram->to].runtime->loop.next_ns = 0; /* as a descriptor would tell it */
    }
}

static int port_send(void *context, int host, const struct henge_address *to, const void *bytes,
                     size_t count) {
    struct host_datagram datagram = {.from = host, .to = to->port - FIRST_PORT, .bytes = count};
    (void)context;
    memcpy(datagram.data, bytes, count);
    if (has_link(host, datagram.to) && (hosts_tap == NULL || hosts_tap(&datagram))) {
        hosts_deliver(&datagram);
    }
    return 0;
}

static int port_receive(void *context, int host, struct henge_address *from_out, void *room,
                        size_t room_bytes) {
    struct port *port = &ports[host];
    (void)context;
    if (port->taken == port->arrived) {
        return -EAGAIN;
    }
    const struct host_datagram *datagram = &port->datagrams[port->taken++ % WAITING_MAX];
    const size_t bytes = datagram->bytes < room_bytes ? datagram->bytes : room_bytes;
    *from_out = host_address(datagram->from);
    memcpy(room, datagram->data, bytes);
    return (int)bytes;
}

static int port_connect(void *context, const struct henge_address *from,
                        const struct henge_address *to) {
    const int caller = (int)((struct host *)context - hosts), dialed = to->port - FIRST_PORT;
    const int host = hosts_stream_route != NULL ? hosts_stream_route(caller, dialed) : dialed;
    int ends[2];
    (void)from;
    if (!has_link(caller, host) || !ports[host].is_open || hosts[host].has_no_streams ||
        hosts[caller].has_no_streams || ports[host].streams_count == WAITING_MAX ||
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0) {
        return -EHOSTUNREACH;
    }
    ports[host].callers[ports[host].streams_count] = caller;
    ports[host].streams[ports[host].streams_count++] = ends[1];
    return ends[0];
}

int hosts_connect(int from, int to) {
    const struct henge_address address = host_address(to);
    hosts[to].runtime->loop.next_ns = 0;
    return port_connect(&hosts[from], NULL, &address);
}

static int port_accept(void *context, int host, struct henge_address *from_out) {
    struct port *port = &ports[host];
    (void)context;
    if (port->streams_count == 0) {
        return -EAGAIN;
    }
    *from_out = host_address(port->callers[--port->streams_count]);
    return port->streams[port->streams_count];
}

static int end_connected(void *context, int end) {
    (void)context;
    (void)end;
    return 0;
}

static int end_read(void *context, int end, void *room, size_t room_bytes) {
    const ssize_t bytes = recv(end, room, room_bytes, 0);
    (void)context;
    return bytes >= 0 ? (int)bytes : -errno;
}

static int end_write(void *context, int end, const void *from, size_t count) {
    const ssize_t bytes = send(end, from, count, MSG_NOSIGNAL);
    (void)context;
    if (bytes > 0 && hosts_stream_tap != NULL) {
        hosts_stream_tap(from, (size_t)bytes);
    }
    return bytes >= 0 ? (int)bytes : -errno;
}

static void end_close(void *context, int end) {
    (void)context;
    close(end);
}

/* Time. */

uint64_t hosts_now_ms(void) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        if (hosts[i].runtime != NULL && runtime_now_ns(hosts[i].runtime) > now_ns) {
            now_ns = runtime_now_ns(hosts[i].runtime);
        }
    }
    return now_ns / NS_PER_MS;
}

static uint64_t wall_ms(void *context) {
    (void)context;
    return UINT64_C(1700000000000) + hosts_now_ms();
}

void hosts_run(uint64_t ms) {
    for (const uint64_t until_ms = hosts_now_ms() + ms; hosts_now_ms() < until_ms;) {
        app_loop_pause((ms < STEP_MS ? ms : STEP_MS) * NS_PER_MS);
    }
}

static bool is_in(int host) {
    return hosts[host].node != NULL && !hosts[host].is_cut_off;
}

bool hosts_settle(void) {
    for (const uint64_t until_ms = hosts_now_ms() + HOSTS_WAIT_MS; hosts_now_ms() < until_ms;
         hosts_run(100)) {
        uint64_t count = 0, agreeing = 0;
        for (int i = 0; i < HOSTS_MAX; i++) {
            count += is_in(i);
        }
        for (int i = 0; i < HOSTS_MAX; i++) {
            agreeing += is_in(i) && host_stats(i).members_alive == count &&
                        host_stats(i).members_suspect == 0;
        }
        if (agreeing == count) {
            return true;
        }
    }
    return false;
}

/* Hosts. */

void hosts_key(uint64_t number, uint8_t key_out[32]) {
    memset(key_out, 'k', 32);
    memcpy(key_out, &number, sizeof(number));
}

void hosts_begin(uint64_t seed) {
    now_ns = NS_PER_S;
    hosts_tap = NULL;
    hosts_stream_route = NULL;
    hosts_stream_tap = NULL;
    for (int i = 0; i < HOSTS_MAX; i++) {
        struct henge_config *config = &hosts[i].config;
        hosts[i] = (struct host){0};
        henge_config_init(config, HENGE_PRESET_LAN);
        snprintf(config->name, sizeof(config->name), "h%d", i);
        snprintf(config->bind, sizeof(config->bind), "127.0.0.1:%d", FIRST_PORT + i);
        hosts_key(1, config->key);
        config->has_key = 1;
        config->threads = 0;
        config->nodes_max = 1;
        config->members_max = 64;
        config->receive_buffers = 64;
        config->vnodes = 8;
        config->random_seed = seed;
    }
}

void hosts_end(void) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        host_stop(i);
    }
}

enum henge_status host_start(int number) {
    struct host *host = &hosts[number];
    const struct henge_transport_adapter adapter = {.size_bytes = sizeof(adapter),
                                                    .context = host,
                                                    .name = "hosts",
                                                    .open = port_open,
                                                    .close = port_close,
                                                    .send = port_send,
                                                    .receive = port_receive,
                                                    .accept = port_accept,
                                                    .connect = port_connect,
                                                    .connected = end_connected,
                                                    .read = end_read,
                                                    .write = end_write,
                                                    .close_stream = end_close};
    const struct henge_clock clock = {
        .size_bytes = sizeof(clock), .wall_ms = wall_ms, .is_simulated = true};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options),
                                                  .clock = &clock,
                                                  .log = host->log,
                                                  .transport = &adapter,
                                                  .allocator = host->allocator};
    uint64_t next_ns;
    (void)hosts_now_ms();
    enum henge_status status =
        henge_runtime_create(&host->config, &options, &host->runtime, NULL, 0);
    status = status == HENGE_OK ? henge_runtime_start(host->runtime) : status;
    status = status == HENGE_OK ? henge_runtime_poll(host->runtime, now_ns, &next_ns) : status;
    status = status == HENGE_OK
                 ? henge_node_create(host->runtime, &host->config, &host->node, NULL, 0)
                 : status;
    if (status != HENGE_OK) {
        host_stop(number);
    }
    return status;
}

enum henge_status host_join(int host, int seed, unsigned timeout_ms) {
    const char *seeds[] = {hosts[seed].config.bind};
    return henge_node_join(hosts[host].node, seeds, 1, timeout_ms);
}

void host_stop(int host) {
    struct henge_runtime *runtime = hosts[host].runtime;
    if (hosts[host].node != NULL) {
        henge_node_destroy(hosts[host].node);
    }
    hosts[host].node = NULL;
    hosts[host].runtime = NULL;
    if (runtime != NULL) {
        henge_runtime_destroy(runtime);
    }
}

struct henge_stats host_stats(int host) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    (void)!henge_stats_get(hosts[host].node, &stats);
    return stats;
}
