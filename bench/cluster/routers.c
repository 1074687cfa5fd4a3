/* bench/cluster/routers.c - two more members, which stand for applications that have their own
 * connections and give hints. Each has a dedicated runtime in this process. See cluster.h. */
#include "bench/cluster/cluster.h"
#include "bench/cluster/slowed_clock.h"
#include "base/clock.h"
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { ROUTERS = 2, JOIN_TIMEOUT_MS = 60000, LEAVE_TIMEOUT_MS = 5000, HINTS_PER_MS = 1000 };

static struct router {
    struct henge_node *node;
    int connection;
    char peer[HENGE_NAME_BYTES];
    pthread_t thread;
} routers[ROUTERS];

static uint32_t connected_count;

bool routers_open(void) {
    const struct henge_runtime_options options = {.size_bytes = sizeof(options),
                                                  .thread_hooks = &slowed_clock_hooks};
    char reason[HENGE_REASON_BYTES], seed[HENGE_ADDRESS_TEXT_BYTES];
    henge_address_format(&cluster.nodes[0].address, seed);
    for (uint32_t i = 0; i < ROUTERS; i++) {
        struct henge_config config = cluster.options.config;
        snprintf(config.name, sizeof(config.name), "router%u", i);
        (void)extra_member_bind(config.bind);
        enum henge_status status = henge_config_set(&config, "join", seed, reason, sizeof(reason));
        if (status == HENGE_OK) {
            status = henge_open(&config, &options, JOIN_TIMEOUT_MS, &routers[i].node, reason,
                                sizeof(reason));
        }
        if (status != HENGE_OK && status != HENGE_TIMEOUT) {
            fail(config.name, reason);
            return false;
        }
        cluster.up++;
    }
    return wait_agreed("join of the routers", RINGS);
}

void routers_close(void) {
    for (uint32_t i = 0; i < ROUTERS && routers[i].node != NULL; i++) {
        henge_close(routers[i].node, LEAVE_TIMEOUT_MS);
        routers[i].node = NULL;
        cluster.up--;
    }
    (void)wait_agreed("leave of the routers", RINGS);
}

static void *hint_when_closed(void *context) {
    const struct router *router = context;
    char bytes[256];
    ssize_t count;
    do {
        count = read(router->connection, bytes, sizeof(bytes));
    } while (count > 0 || (count < 0 && errno == EINTR));
    henge_node_hint_failure(router->node, router->peer);
    return NULL;
}

/* A member's own TCP port serves as the application's. It accepts a connection at the first
 * byte, and then waits 2 s for the rest of a frame. */
void routers_connect(uint32_t slot) {
    const struct henge_address *peer = &cluster.nodes[slot].address;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(peer->port)};
    memcpy(&address.sin_addr, peer->bytes, sizeof(address.sin_addr));
    for (; connected_count < ROUTERS; connected_count++) {
        struct router *router = &routers[connected_count];
        node_name(slot, router->peer);
        router->connection = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (router->connection < 0) {
            fail("cannot create a router's socket", strerror(errno));
            return;
        }
        const bool is_connected =
            connect(router->connection, (struct sockaddr *)&address, sizeof(address)) == 0 &&
            send(router->connection, "", 1, MSG_NOSIGNAL) == 1;
        const int error =
            is_connected ? pthread_create(&router->thread, NULL, hint_when_closed, router) : errno;
        if (error != 0) {
            fail("cannot connect a router", strerror(error));
            close(router->connection);
            return;
        }
    }
}

void routers_disconnect(void) {
    while (connected_count > 0) {
        const struct router *router = &routers[--connected_count];
        (void)shutdown(router->connection, SHUT_RDWR);
        pthread_join(router->thread, NULL);
        close(router->connection);
    }
}

uint64_t routers_flood(uint32_t members, uint32_t seconds) {
    static char names[NODES_MAX][HENGE_NAME_BYTES];
    for (uint32_t slot = 0; slot < members; slot++) {
        node_name(slot, names[slot]);
    }
    const uint64_t begin_ns = clock_monotonic_ns();
    uint64_t hints = 0;
    for (uint64_t elapsed_ns = 0; members > 0 && elapsed_ns < seconds * NS_PER_S;) {
        watch_without_sample(1);
        elapsed_ns = clock_monotonic_ns() - begin_ns;
        for (; hints < elapsed_ns * HINTS_PER_MS / NS_PER_MS; hints++) {
            henge_node_hint_failure(routers[0].node, names[hints % members]);
        }
    }
    return hints;
}

uint64_t routers_bytes_sent(void) {
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < ROUTERS; i++) {
        struct henge_stats stats = {.size_bytes = sizeof(stats)};
        bytes += henge_stats_get(routers[i].node, &stats) == HENGE_OK ? stats.bytes_sent : 0;
    }
    return bytes;
}
