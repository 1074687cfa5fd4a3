/* endpoints.c - see endpoints.h.
 *
 * Released versions know only PORTS_KEY, which they combine with the address that henge advertises,
 * and name to clients that have neither a password nor TLS. A member omits it if that would not
 * work. They then forward the commands for its slots, but leave those out of a cluster SCAN. */
#include "replication/servers/frontend/routing/endpoints.h"

#include "replication/servers/frontend/access/credentials.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PORTS_KEY "kv.ports"       /* "PLAIN CLUSTER" */
#define ENDPOINT_KEY "kv.endpoint" /* "PLAIN CLUSTER REQUIREMENTS[ HOST]"; takes precedence */

enum { REQUIRES_PASSWORD = 1, REQUIRES_TLS = 2 };

static unsigned requirements(void) {
    return (credentials_require_password() ? REQUIRES_PASSWORD : 0u) |
           (credentials_require_tls() ? REQUIRES_TLS : 0u);
}

/* Redis writes an IPv6 address without brackets, even in front of a port. */
static void strip_brackets(const char *text, char host[ENDPOINT_HOST_BYTES]) {
    const size_t size = strlen(text);
    const size_t skipped = size > 2 && text[0] == '[' && text[size - 1] == ']';
    snprintf(host, ENDPOINT_HOST_BYTES, "%.*s", (int)(size - 2 * skipped), text + skipped);
}

static void format_host(const struct henge_address *address, char host[ENDPOINT_HOST_BYTES]) {
    inet_ntop(address->family == 6 ? AF_INET6 : AF_INET, address->bytes, host, ENDPOINT_HOST_BYTES);
}

static bool is_wildcard(const uint8_t bytes[16]) {
    return memcmp(bytes, (uint8_t[16]){0}, 16) == 0;
}

static bool can_announce(const char *text) {
    static const char letters[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._";
    char host[ENDPOINT_HOST_BYTES];
    uint8_t bytes[16] = {0};
    strip_brackets(text, host);
    return inet_pton(AF_INET, host, bytes) == 1 || inet_pton(AF_INET6, host, bytes) == 1
               ? !is_wildcard(bytes)
               : strlen(text) < ENDPOINT_HOST_BYTES && text[strspn(text, letters)] == '\0';
}

static bool resolve(const char *text, struct henge_address *address_out, char *reason) {
    char host[ENDPOINT_HOST_BYTES];
    struct addrinfo *found;
    strip_brackets(text, host);
    const int error =
        getaddrinfo(host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found);
    if (error != 0) {
        snprintf(
            reason, HENGE_REASON_BYTES,
            "cannot resolve client_bind %s: %s; give an IP address or a host name, without a port",
            host, gai_strerror(error));
        return false;
    }
    const struct addrinfo *chosen = found; /* IPv4, if the name has both kinds of address */
    for (const struct addrinfo *each = found->ai_next; each != NULL; each = each->ai_next) {
        chosen = chosen->ai_family != AF_INET && each->ai_family == AF_INET ? each : chosen;
    }
    const bool is_ok = henge_address_from_sockaddr(chosen->ai_addr, address_out) == HENGE_OK;
    freeaddrinfo(found);
    if (!is_ok) {
        snprintf(reason, HENGE_REASON_BYTES, "client_bind %s has no IP address", host);
    }
    return is_ok;
}

bool endpoint_resolve(const struct endpoint_options *options, const struct henge_config *config,
                      struct henge_address *address_out, char *reason) {
    if (options->bind[0] != '\0') {
        return resolve(options->bind, address_out, reason);
    }
    if (henge_config_address(config, 0, address_out) != HENGE_OK) {
        snprintf(reason, HENGE_REASON_BYTES, "cannot listen on %.100s: it is not a valid address",
                 config->bind);
        return false;
    }
    return true;
}

bool endpoint_check(const struct endpoint_options *options, char *reason) {
    struct henge_address unused;
    if (!can_announce(options->announce_host)) {
        snprintf(reason, HENGE_REASON_BYTES,
                 "announce_host must be a host name or a specific IP address, without a port");
        return false;
    }
    return options->bind[0] == '\0' || resolve(options->bind, &unused, reason);
}

bool endpoint_publish(const struct endpoint_options *options, struct henge_address address,
                      uint16_t plain_port, uint16_t cluster_port, struct henge_config *config,
                      char *reason) {
    char host[ENDPOINT_HOST_BYTES], pair[ENDPOINT_HOST_BYTES + 64];
    struct henge_address shared;
    address.port = 0;
    const bool is_separate = options->bind[0] != '\0' && !is_wildcard(address.bytes) &&
                             (henge_config_address(config, 0, &shared) != HENGE_OK ||
                              memcmp(&shared, &address, sizeof(address)) != 0);
    strip_brackets(options->announce_host, host);
    if (host[0] == '\0' && is_separate) {
        format_host(&address, host);
    }
    snprintf(pair, sizeof(pair), PORTS_KEY "=%u %u", plain_port, cluster_port);
    if (!is_separate && requirements() == 0 &&
        henge_config_set(config, "meta", pair, reason, HENGE_REASON_BYTES) != HENGE_OK) {
        return false;
    }
    if (host[0] == '\0' && options->announce_port == 0 && options->announce_cluster_port == 0 &&
        requirements() == 0) {
        return true;
    }
    snprintf(pair, sizeof(pair), ENDPOINT_KEY "=%d %d %u%s%s",
             options->announce_port != 0 ? options->announce_port : plain_port,
             options->announce_cluster_port != 0 ? options->announce_cluster_port : cluster_port,
             requirements(), host[0] != '\0' ? " " : "", host);
    return henge_config_set(config, "meta", pair, reason, HENGE_REASON_BYTES) == HENGE_OK;
}

bool endpoint_find(const struct henge_view *view, uint32_t member, struct endpoint *out) {
    struct henge_member found;
    if (henge_members_by_slot(view, member, &found) != HENGE_OK) {
        return false;
    }
    const char *text = henge_member_metadata_get(&found, ENDPOINT_KEY);
    text = text != NULL ? text : henge_member_metadata_get(&found, PORTS_KEY);
    if (text == NULL) {
        return false;
    }
    char *end;
    out->name = found.name;
    out->plain_port = (uint16_t)strtoul(text, &end, 10);
    out->cluster_port = (uint16_t)strtoul(end, &end, 10);
    const unsigned long required = strtoul(end, &end, 10);
    if (*end == ' ') {
        snprintf(out->host, sizeof(out->host), "%.*s", (int)strcspn(end + 1, " \r\n"), end + 1);
    } else {
        format_host(&found.address, out->host);
    }
    return out->cluster_port != 0 && required == requirements();
}
