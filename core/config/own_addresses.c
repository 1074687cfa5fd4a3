/* core/config/own_addresses.c - see own_addresses.h.
 *
 * If an interface or name has several addresses, henge prefers one within `networks`, then one of
 * the other setting's family (IPv4 by default), then one that is not link-local.
 *
 * With a link-local address, all members must be on that link. */
#include "core/config/own_addresses.h"
#include "base/address.h"
#include "base/networks.h"
#include "core/config/config.h"
#include "core/config/host_port.h"
#include "core/config/setting.h"
#include <ifaddrs.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>

enum { CANDIDATES_MAX = 32 };

struct candidates {
    struct henge_address list[CANDIDATES_MAX];
    size_t count;
};

static bool is_loopback(const struct henge_address *address) {
    static const uint8_t ipv6[16] = {[15] = 1};
    return address->family == 4 ? address->bytes[0] == 127
                                : memcmp(address->bytes, ipv6, sizeof(ipv6)) == 0;
}

static void list_interface(const struct host_port *name, struct candidates *out) {
    struct ifaddrs *all;
    if (getifaddrs(&all) != 0) {
        return;
    }
    for (const struct ifaddrs *at = all; at != NULL && out->count < CANDIDATES_MAX;
         at = at->ifa_next) {
        if (at->ifa_addr != NULL && strcmp(at->ifa_name, name->host) == 0) {
            out->count += host_port_from_sockaddr(at->ifa_addr, name->port, &out->list[out->count]);
        }
    }
    freeifaddrs(all);
}

/* In decreasing importance, prefers an address that is in `networks`, is of the given family, and
 * is not link-local. Ties go to the first, which for an interface is its primary address. */
static struct henge_address choose(const struct henge_config *config,
                                   const struct candidates *candidates, uint8_t family) {
    struct networks networks;
    struct henge_address best = {0};
    int best_rank = -1;
    (void)networks_parse(config->networks, &networks);
    for (size_t i = 0; i < candidates->count; i++) {
        const struct henge_address *address = &candidates->list[i];
        const int rank = 4 * networks_contain(&networks, address) +
                         2 * (address->family == family) + !address_is_link_local(address);
        if (rank > best_rank) {
            best = *address;
            best_rank = rank;
        }
    }
    return best;
}

/* The family of a numeric address; IPv4 for a name or an empty setting. */
static uint8_t family_of(const char *text) {
    struct host_port parsed;
    return host_port_parse(text, &parsed) == NULL && parsed.is_numeric ? parsed.address.family : 4;
}

/* Resolves one of the two settings. An interface takes precedence over a host of the same name.
 * *link is set if it is still 0 and the address is link-local. */
static bool resolve(const struct henge_config *config, const char *key, uint8_t family,
                    struct henge_address *address_out, uint32_t *link, struct report *report) {
    const char *text = strcmp(key, "bind") == 0 ? config->bind : config->advertise;
    struct host_port parsed;
    struct candidates candidates = {.count = 0};
    char canonical[HENGE_ENDPOINT_BYTES];
    const char *error = host_port_parse(text, &parsed);
    if (error != NULL) {
        report_add(report, "%s: \"%s\": %s", key, quote(text).text, error);
        return false;
    }
    uint32_t interface = parsed.is_numeric ? 0 : if_nametoindex(parsed.host);
    if (interface != 0) {
        list_interface(&parsed, &candidates);
    } else {
        candidates.count = host_port_resolve(&parsed, candidates.list, CANDIDATES_MAX, &error);
    }
    if (candidates.count == 0 && interface != 0) {
        report_add(report, "%s: interface %s has no IP address; assign one before starting henge",
                   key, parsed.host);
        return false;
    }
    if (candidates.count == 0) {
        report_add(report,
                   "%s: \"%s\" is neither an interface of this host (see 'ip address') nor a "
                   "resolvable host name: %s",
                   key, quote(parsed.host).text, error);
        return false;
    }
    host_port_format(&parsed, canonical);
    if (*link == 0 && parsed.is_numeric && !address_link(canonical, &interface)) {
        report_add(report, "%s: this host has no interface as in '%s'", key, text);
        return false;
    }
    *address_out = choose(config, &candidates, family);
    if (*link == 0 && address_is_link_local(address_out)) {
        *link = interface;
    }
    return true;
}

static bool resolve_advertised(const struct henge_config *config, struct own_addresses *own,
                               struct report *report) {
    struct host_port parsed;
    char text[HENGE_ADDRESS_TEXT_BYTES];
    if (!resolve(config, "advertise", own->bind.family, &own->advertised, &own->link, report)) {
        return false;
    }
    (void)host_port_parse(config->advertise, &parsed);
    if (!parsed.has_port) {
        own->advertised.port = own->bind.port;
    }
    /* Many systems map their own host name to 127.0.1.1, which no other member can reach. */
    if (!parsed.is_numeric && is_loopback(&own->advertised) && !is_loopback(&own->bind)) {
        report_add(report,
                   "advertise: \"%s\" resolves to the loopback address %s, which other hosts "
                   "cannot reach; give an IP address or an interface instead",
                   quote(parsed.host).text, henge_address_format(&own->advertised, text));
        return false;
    }
    /* A node's sockets serve one family, so a wildcard follows the advertised address. */
    if (address_is_wildcard(&own->bind)) {
        own->bind.family = own->advertised.family;
    }
    return true;
}

bool own_addresses_resolve(const struct henge_config *config, struct own_addresses *out,
                           char *reason_out, size_t reason_bytes) {
    struct report report;
    report_init(&report, reason_out, reason_bytes);
    *out = (struct own_addresses){.link = 0};
    if (!resolve(config, "bind", family_of(config->advertise), &out->bind, &out->link, &report)) {
        return false;
    }
    out->advertised = out->bind;
    if (config->advertise[0] != '\0' && !resolve_advertised(config, out, &report)) {
        return false;
    }
    addresses_check(config, &out->bind, &out->advertised, &report);
    return !report.has_any;
}

enum henge_status henge_config_address(const struct henge_config *config, uint16_t port,
                                       struct henge_address *address_out) {
    struct henge_config own;
    struct report unused;
    uint32_t link = UINT32_MAX; /* the result has no interface, so none is looked up */
    report_init(&unused, NULL, 0);
    if (!config_read(&own, config, &unused)) {
        return HENGE_INVALID;
    }
    explicit_bzero(own.key, sizeof(own.key));
    if (!resolve(&own, "bind", family_of(own.advertise), address_out, &link, &unused)) {
        return HENGE_INVALID;
    }
    address_out->port = port;
    return HENGE_OK;
}

bool own_address_is_assigned(const struct henge_address *address) {
    struct ifaddrs *all;
    bool is_assigned = false;
    if (address_is_wildcard(address) || is_loopback(address) || getifaddrs(&all) != 0) {
        return true;
    }
    for (const struct ifaddrs *at = all; at != NULL && !is_assigned; at = at->ifa_next) {
        struct henge_address own;
        is_assigned = at->ifa_addr != NULL &&
                      host_port_from_sockaddr(at->ifa_addr, address->port, &own) &&
                      memcmp(&own, address, sizeof(own)) == 0;
    }
    freeifaddrs(all);
    return is_assigned;
}
