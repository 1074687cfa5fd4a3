/* listen_check.c - see listen_check.h. */
#include "tools/henged/listen_check.h"
#include "admin/support/log.h"
#include "admin/support/listen.h"

#include <ifaddrs.h>
#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static unsigned long sysctl_read(const char *path, unsigned long fallback) {
    char text[32];
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return fallback;
    }
    const bool has_text = fgets(text, sizeof(text), file) != NULL;
    (void)fclose(file);
    return has_text ? strtoul(text, NULL, 10) : fallback;
}

static bool is_wildcard(const struct henge_address *address) {
    static const uint8_t zeros[sizeof(address->bytes)];
    return memcmp(address->bytes, zeros, sizeof(zeros)) == 0;
}

static bool is_same_host(const struct henge_address *a, const struct henge_address *b) {
    return a->family == b->family && memcmp(a->bytes, b->bytes, sizeof(a->bytes)) == 0;
}

/* 0 if the kernel chooses the port, or if the node opens no socket. */
static uint16_t bind_port(const struct henge_config *config) {
    const char *colon = strrchr(config->bind, ':');
    return colon != NULL && config->transport != HENGE_TRANSPORT_MEMORY
               ? (uint16_t)strtoul(colon + 1, NULL, 10)
               : 0;
}

/* A wildcard `bind` listens only on the family of the advertised address. */
static bool bind_resolve(const struct henge_config *config, struct henge_address *address_out) {
    struct henge_address advertised;
    if (henge_config_address(config, 0, address_out) != HENGE_OK) {
        return false;
    }
    if (is_wildcard(address_out)) {
        struct henge_config swapped = *config;
        memcpy(swapped.bind, config->advertise, sizeof(swapped.bind));
        memcpy(swapped.advertise, config->bind, sizeof(swapped.advertise));
        if (henge_config_address(&swapped, 0, &advertised) == HENGE_OK) {
            address_out->family = advertised.family;
        }
        explicit_bzero(swapped.key, sizeof(swapped.key));
    }
    return true;
}

static bool overlaps(const struct henge_address *http, const struct henge_address *bound) {
    if (http->family == bound->family) {
        return is_wildcard(http) || is_wildcard(bound) || is_same_host(http, bound);
    }
    /* Unlike the node's sockets, http on [::] also accepts IPv4 by default. */
    return http->family == 6 && is_wildcard(http) &&
           sysctl_read("/proc/sys/net/ipv6/bindv6only", 0) == 0;
}

bool listen_check_overlap(const struct admin_options *options, struct reason *reason) {
    struct henge_address http;
    struct henge_address bound;
    if (http_address_parse(options->http, &http) && http.port != 0 &&
        http.port == bind_port(&options->config) && bind_resolve(&options->config, &bound) &&
        overlaps(&http, &bound)) {
        return reason_set(reason, "TCP port %u is already used by bind = %s; choose another port",
                          http.port, options->config.bind);
    }
    return true;
}

static bool is_available(const struct henge_address *address) {
    struct ifaddrs *interfaces;
    bool is_found = is_wildcard(address) || (address->family == 4 && address->bytes[0] == 127);
    if (is_found || getifaddrs(&interfaces) != 0) {
        return true;
    }
    for (const struct ifaddrs *at = interfaces; at != NULL; at = at->ifa_next) {
        struct henge_address assigned;
        is_found |= at->ifa_addr != NULL &&
                    henge_address_from_sockaddr(at->ifa_addr, &assigned) == HENGE_OK &&
                    is_same_host(&assigned, address);
    }
    freeifaddrs(interfaces);
    return is_found;
}

static void privilege_warn(const char *key, uint16_t port) {
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {{0}};
    const unsigned long first = sysctl_read("/proc/sys/net/ipv4/ip_unprivileged_port_start", 1024);
    if (port != 0 && port < first && syscall(SYS_capget, &header, sets) == 0 &&
        (sets[0].effective & 1u << CAP_NET_BIND_SERVICE) == 0) {
        admin_log(HENGE_LOG_WARN,
                  "%s: port %u requires CAP_NET_BIND_SERVICE, which this process lacks; grant it "
                  "or use a port from %lu up",
                  key, port, first);
    }
}

void listen_check_warn(const struct admin_options *options) {
    struct henge_address http;
    privilege_warn("bind", bind_port(&options->config));
    if (!http_address_parse(options->http, &http)) {
        return;
    }
    privilege_warn("http", http.port);
    if (!is_available(&http)) {
        admin_log(HENGE_LOG_WARN,
                  "http: no interface of this host has the address %s; henged will not start "
                  "until one does",
                  options->http);
    }
}
