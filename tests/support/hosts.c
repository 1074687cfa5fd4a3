/* tests/support/hosts.c - see hosts.h. */
#include "tests/support/hosts.h"
#include "core/runtime/runtime_internal.h"
#include "services/simulation/network.h"
#include <errno.h>
#include <stdio.h>
#include <string.h>

enum { WINDOW_BYTES = 1 << 18, STEP_MS = 10 };

struct host hosts[HOSTS_MAX];
bool (*hosts_tap)(struct host_datagram *datagram);
int (*hosts_stream_route)(int from, int to);
void (*hosts_stream_tap)(const void *bytes, size_t count);
int hosts_last_stream;

static uint64_t now_ns;
static struct simnet *network;
static struct henge_transport_adapter ports[HOSTS_MAX]; /* without the taps */

/* The network. Its links are perfect, and the faults are injected in front of it. */

static struct simnet_link perfect_link(void *context, uint32_t from, uint32_t to) {
    (void)context, (void)from, (void)to;
    return (struct simnet_link){0};
}

struct henge_address host_address(int host) {
    return simnet_address((uint32_t)host);
}

static int host_of(const void *context) {
    int host = 0;
    while (ports[host].context != context) {
        host++;
    }
    return host;
}

static bool has_link(int from, int to) {
    return to >= 0 && to < HOSTS_MAX && !hosts[from].is_cut_off && !hosts[to].is_cut_off;
}

/* As a descriptor would. */
static void wake(int host) {
    if (hosts[host].runtime != NULL) {
        hosts[host].runtime->loop.next_ns = 0;
    }
}

void hosts_deliver(const struct host_datagram *datagram) {
    simnet_inject(network, (uint32_t)datagram->from, (uint32_t)datagram->to, datagram->data,
                  datagram->bytes);
    wake(datagram->to);
}

static int tapped_send(void *context, int endpoint, const struct henge_address *to,
                       const void *bytes, size_t count) {
    struct host_datagram datagram = {
        .from = host_of(context), .to = to->port - SIMNET_FIRST_PORT, .bytes = count};
    (void)endpoint;
    memcpy(datagram.data, bytes, count);
    if (has_link(datagram.from, datagram.to) && (hosts_tap == NULL || hosts_tap(&datagram))) {
        hosts_deliver(&datagram);
    }
    return 0;
}

/* A connection is established or fails immediately. */
static int routed_connect(void *context, const struct henge_address *from,
                          const struct henge_address *to) {
    const int caller = host_of(context), dialed = to->port - SIMNET_FIRST_PORT;
    const int host = hosts_stream_route != NULL ? hosts_stream_route(caller, dialed) : dialed;
    const struct henge_address address = host_address(host);
    if (!has_link(caller, host) || hosts[host].has_no_streams || hosts[caller].has_no_streams) {
        return -EHOSTUNREACH;
    }
    const int stream = ports[caller].connect(context, from, &address);
    if (ports[caller].connected(context, stream) != 0) {
        host_close(caller, stream);
        return -EHOSTUNREACH;
    }
    return hosts_last_stream = stream;
}

static int tapped_write(void *context, int stream, const void *from, size_t count) {
    const int bytes = host_write(host_of(context), stream, from, count);
    if (bytes > 0 && hosts_stream_tap != NULL) {
        hosts_stream_tap(from, (size_t)bytes);
    }
    return bytes;
}

int hosts_connect(int from, int to) {
    const struct henge_address address = host_address(to);
    wake(to);
    return routed_connect(ports[from].context, NULL, &address);
}

int host_read(int host, int stream, void *buffer, size_t capacity) {
    return ports[host].read(ports[host].context, stream, buffer, capacity);
}

int host_write(int host, int stream, const void *bytes, size_t count) {
    return ports[host].write(ports[host].context, stream, bytes, count);
}

void host_close(int host, int stream) {
    ports[host].close_stream(ports[host].context, stream);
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
    const struct host *host = context;
    return UINT64_C(1700000000000) + hosts_now_ms() + (uint64_t)host->clock_error_ms;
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
    if (network != NULL) {
        simnet_destroy(network);
    }
    network = simnet_create(&(struct simnet_options){
        .hosts = HOSTS_MAX, .window_bytes = WINDOW_BYTES, .link = perfect_link});
    for (int i = 0; i < HOSTS_MAX; i++) {
        struct henge_config *config = &hosts[i].config;
        hosts[i] = (struct host){0};
        ports[i] = simnet_adapter(network, (uint32_t)i);
        henge_config_init(config, HENGE_PRESET_LAN);
        snprintf(config->name, sizeof(config->name), "h%d", i);
        snprintf(config->bind, sizeof(config->bind), "127.0.0.1:%d", SIMNET_FIRST_PORT + i);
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
    struct henge_transport_adapter adapter = ports[number];
    adapter.send = tapped_send;
    adapter.connect = routed_connect;
    adapter.write = tapped_write;
    const struct henge_clock clock = {
        .size_bytes = sizeof(clock), .context = host, .wall_ms = wall_ms, .is_simulated = true};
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

void host_suspend(int host) {
    hosts[host].is_cut_off = true;
    app_loop_end(&hosts[host].runtime->loop);
}

void host_resume(int host) {
    struct app_loop *loop = &hosts[host].runtime->loop;
    hosts[host].is_cut_off = false;
    loop->next = app_loop_switch(loop);
    (void)app_loop_poll(loop, (hosts_now_ms() + 1) * NS_PER_MS);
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
