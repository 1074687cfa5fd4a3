/* background_join.c - see background_join.h. */
#include "admin/support/background_join.h"
#include "admin/common/clock.h"
#include "admin/support/log.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

enum { TRY_MS = 1000, DEFAULT_PORT = 7946 };

static bool has_configured_seeds(const struct background_join *join) {
    return join->config != NULL && join->config->seeds_count > 0;
}

/* All nodes of a cluster may be started with the same settings; the first is then its own seed. */
static bool has_other_seeds(const struct background_join *join) {
    const struct henge_address own = henge_node_address(join->node);
    for (size_t i = 0; has_configured_seeds(join) && i < join->config->seeds_count; i++) {
        struct henge_address seed;
        if (henge_address_parse(join->config->seeds[i], &seed) != HENGE_OK ||
            memcmp(&seed, &own, sizeof(own)) != 0) {
            return true;
        }
    }
    return false;
}

void background_join_init(struct background_join *join, struct henge_node *node,
                          const struct henge_config *config) {
    *join = (struct background_join){.node = node, .config = config};
    if (has_configured_seeds(join)) {
        background_join_begin(join, NULL);
    }
}

void background_join_begin(struct background_join *join, json_t *requested) {
    json_decref(join->requested);
    join->requested = requested;
    join->tries = 0;
    join->begin_ms = clock_ms();
    join->is_failure_logged = false;
    join->is_active = true;
    join->is_alone = requested != NULL || has_other_seeds(join);
}

void background_join_end(struct background_join *join) {
    json_decref(join->requested);
    join->requested = NULL;
    join->is_active = false;
    join->is_alone = false;
}

/* Asks the configured seeds and the requested ones in turn. */
static enum henge_status seeds_ask(const struct background_join *join) {
    const char *seeds[HENGE_SEEDS_MAX];
    size_t count = json_array_size(join->requested);
    if (count == 0 || (has_configured_seeds(join) && join->tries % 2 == 1)) {
        return henge_node_join(join->node, NULL, 0, TRY_MS);
    }
    for (size_t i = 0; i < count; i++) {
        seeds[i] = json_string_value(json_array_get(join->requested, i));
    }
    return henge_node_join(join->node, seeds, count, TRY_MS);
}

/* Only the first failure is logged. The library logs what each seed has answered. */
static void failure_log(struct background_join *join) {
    const char *name = henge_node_name(join->node);
    if (join->is_failure_logged) {
        return;
    }
    join->is_failure_logged = true;
    if (join->is_alone) {
        admin_log(
            HENGE_LOG_WARN,
            "%s will keep retrying its seeds every second; until one answers, it is a single-node "
            "cluster",
            name);
    } else {
        admin_log(HENGE_LOG_INFO, "%s has no seed other than itself; waiting for other members",
                  name);
    }
}

void background_join_try(struct background_join *join, const atomic_bool *is_stopping) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    enum henge_status status = seeds_ask(join);
    join->tries++;
    /* Another member may have contacted this node meanwhile. */
    if (status != HENGE_OK &&
        (henge_stats_get(join->node, &stats) != HENGE_OK || stats.is_joined == 0)) {
        if (!atomic_load(is_stopping)) {
            failure_log(join);
        }
        return;
    }
    admin_log(HENGE_LOG_INFO, "joined the cluster after %u %s in %.1f s", join->tries,
              join->tries == 1 ? "try" : "tries", (double)(clock_ms() - join->begin_ms) / 1000.0);
    background_join_end(join);
}

/* ---- a node on loopback with seeds on other hosts ---- */

static bool is_loopback(const struct henge_address *address) {
    static const uint8_t ipv6[16] = {[15] = 1};
    return address->family == 4 ? address->bytes[0] == 127
                                : memcmp(address->bytes, ipv6, sizeof(ipv6)) == 0;
}

static bool is_loopback_socket(const struct sockaddr *address) {
    if (address->sa_family == AF_INET) {
        const struct sockaddr_in *ipv4 = (const void *)address;
        return ntohl(ipv4->sin_addr.s_addr) >> 24 == 127;
    }
    const struct sockaddr_in6 *ipv6 = (const void *)address;
    return address->sa_family == AF_INET6 && IN6_IS_ADDR_LOOPBACK(&ipv6->sin6_addr);
}

/* True if no address of the name is on loopback. A name that cannot be resolved is on another host:
 * names of this host need no name server. */
static bool is_name_elsewhere(const char *seed) {
    char host[HENGE_ENDPOINT_BYTES];
    snprintf(host, sizeof(host), "%s", seed);
    char *colon = strrchr(host, ':');
    if (colon == NULL || strspn(colon + 1, "0123456789") == 0) { /* srv:, file:, exec: */
        return false;
    }
    *colon = '\0';
    const struct addrinfo wanted = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_DGRAM};
    struct addrinfo *found = NULL;
    if (getaddrinfo(host, NULL, &wanted, &found) != 0) {
        return true;
    }
    bool is_elsewhere = true;
    for (const struct addrinfo *entry = found; entry != NULL; entry = entry->ai_next) {
        is_elsewhere &= !is_loopback_socket(entry->ai_addr);
    }
    freeaddrinfo(found);
    return is_elsewhere;
}

static bool is_elsewhere(const char *seed) {
    struct henge_address address;
    return henge_address_parse(seed, &address) == HENGE_OK ? !is_loopback(&address)
                                                           : is_name_elsewhere(seed);
}

bool loopback_check(const struct henge_config *config, char *text_out, size_t text_bytes) {
    struct henge_address bound;
    if (henge_address_parse(config->bind, &bound) != HENGE_OK || !is_loopback(&bound)) {
        return false;
    }
    unsigned port = bound.port != 0 ? bound.port : DEFAULT_PORT;
    for (size_t i = 0; i < config->seeds_count; i++) {
        if (is_elsewhere(config->seeds[i])) {
            snprintf(text_out, text_bytes,
                     "this node listens on %s, which only this host can reach, but its seed %s is "
                     "on another host; start it with --bind 0.0.0.0:%u --advertise ADDRESS:%u, "
                     "where ADDRESS is an address of this host",
                     config->bind, config->seeds[i], port, port);
            return true;
        }
    }
    return false;
}
