/* core/config/host_port.c - see host_port.h. */
#include "core/config/host_port.h"
#include "core/config/setting.h"
#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

enum { PORT_DIGITS_MAX = 5 };

static bool parse_port(const char *text, uint16_t *port_out) {
    const size_t digits = strspn(text, "0123456789");
    const unsigned long port = strtoul(text, NULL, 10);
    *port_out = (uint16_t)port;
    return digits > 0 && digits <= PORT_DIGITS_MAX && text[digits] == '\0' && port <= UINT16_MAX;
}

static bool parse_numeric(struct host_port *parsed) {
    char text[HENGE_ENDPOINT_BYTES];
    host_port_format(parsed, text);
    parsed->is_numeric = henge_address_parse(text, &parsed->address) == HENGE_OK;
    return parsed->is_numeric;
}

/* An IPv6 address without brackets cannot have a port. "fd00::1:7946" is a valid address, but its
 * author almost certainly meant one, so it is rejected instead of misread. */
static const char *parse_bare_ipv6(const char *text, struct host_port *out) {
    uint16_t port;
    const char *last_group = strrchr(text, ':');
    if (parse_port(last_group + 1, &port) && port == HENGE_DEFAULT_PORT) {
        snprintf(out->host, sizeof(out->host), "[%.*s]", (int)(last_group - text), text);
        if (parse_numeric(out)) {
            return "an IPv6 address with a port needs brackets, as in [fd00::1]:7946";
        }
    }
    snprintf(out->host, sizeof(out->host), "[%s]", text);
    return parse_numeric(out) ? NULL
                              : "not a valid IPv6 address; write it like fd00::1 or [fd00::1]:7946";
}

/* True for a mistyped IPv4 address, and for the octal, hexadecimal and short forms that the
 * resolver would accept: it reads "10.1.0.010" as 10.1.0.8 and "10.1.2" as 10.1.0.2. */
static bool resembles_ipv4(const char *host) {
    struct in_addr unused;
    return inet_aton(host, &unused) != 0 ||
           (strchr(host, '.') != NULL && host[strspn(host, "0123456789.")] == '\0');
}

static const char *check_host_name(const struct host_port *parsed) {
    const char *host = parsed->host;
    if (host[0] == '\0') {
        return "the host is missing; write it like 10.0.0.1 or 10.0.0.1:7946";
    }
    if (host[strspn(host, NAME_CHARACTERS)] != '\0') {
        return "a host name may contain only letters, digits, '.', '_' and '-'";
    }
    /* Without a port, a stray word such as "7946" or "-" must not pass for a host name. */
    if (!parsed->has_port && (host[strspn(host, "0123456789.")] == '\0' || host[0] == '-')) {
        return "neither an IP address nor a host name";
    }
    if (resembles_ipv4(host)) {
        return "not a valid IPv4 address; write four numbers from 0 to 255 without leading zeros";
    }
    return NULL;
}

const char *host_port_parse(const char *text, struct host_port *out) {
    *out = (struct host_port){.port = HENGE_DEFAULT_PORT};
    const char *bracket = text[0] == '[' ? strchr(text, ']') : NULL;
    const char *colon = strchr(bracket != NULL ? bracket : text, ':');
    const size_t host_bytes = colon != NULL ? (size_t)(colon - text) : strlen(text);
    if (strlen(text) + (colon == NULL ? strlen(":7946") : 0) >= HENGE_ENDPOINT_BYTES) {
        return "the address is too long";
    }
    if (strstr(text, "://") != NULL) {
        return "expected HOST or HOST:PORT, not a URL";
    }
    if (text[0] != '[' && colon != NULL && strchr(colon + 1, ':') != NULL) {
        return parse_bare_ipv6(text, out);
    }
    memcpy(out->host, text, host_bytes);
    out->has_port = colon != NULL;
    if (out->has_port && !parse_port(colon + 1, &out->port)) {
        return "the port must be a number from 1 to 65535";
    }
    if (parse_numeric(out)) {
        return NULL;
    }
    return text[0] == '[' ? "brackets must enclose an IPv6 address, as in [fd00::1]:7946"
                          : check_host_name(out);
}

void host_port_format(const struct host_port *parsed, char text_out[HENGE_ENDPOINT_BYTES]) {
    if (snprintf(text_out, HENGE_ENDPOINT_BYTES, "%s:%u", parsed->host, parsed->port) >=
        HENGE_ENDPOINT_BYTES) {
        text_out[0] = '\0'; /* only while host_port_parse is about to reject the text */
    }
}

bool host_port_from_sockaddr(const struct sockaddr *socket_address, uint16_t port,
                             struct henge_address *address_out) {
    *address_out = (struct henge_address){.port = port};
    if (socket_address->sa_family == AF_INET) {
        const struct sockaddr_in *v4 = (const void *)socket_address;
        memcpy(address_out->bytes, &v4->sin_addr, sizeof(v4->sin_addr));
        address_out->family = 4;
    } else if (socket_address->sa_family == AF_INET6) {
        const struct sockaddr_in6 *v6 = (const void *)socket_address;
        memcpy(address_out->bytes, &v6->sin6_addr, sizeof(v6->sin6_addr));
        address_out->family = 6;
    }
    return address_out->family != 0;
}

static void add_address(const struct henge_address *address, struct henge_address *addresses,
                        size_t *count, size_t capacity) {
    if (*count < capacity) {
        addresses[(*count)++] = *address;
        return;
    }
    size_t others = 0;
    for (size_t i = 0; i < capacity; i++) {
        if (addresses[i].family != address->family && ++others > (capacity + 1) / 2) {
            addresses[i] = *address;
            return;
        }
    }
}

bool host_port_resolve_more(const struct host_port *parsed, struct henge_address *addresses,
                            size_t *count, size_t capacity, const char **error_out) {
    const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICSERV};
    struct addrinfo *found = NULL;
    char service[PORT_DIGITS_MAX + 1];
    bool has_any = false;
    *error_out = "it has no IP address";
    if (parsed->is_numeric) {
        add_address(&parsed->address, addresses, count, capacity);
        return true;
    }
    snprintf(service, sizeof(service), "%u", parsed->port);
    const int error = getaddrinfo(parsed->host, service, &hints, &found);
    if (error != 0) {
        *error_out = error == EAI_SYSTEM ? strerror(errno) : gai_strerror(error);
        return false;
    }
    for (const struct addrinfo *at = found; at != NULL; at = at->ai_next) {
        struct henge_address address;
        if (host_port_from_sockaddr(at->ai_addr, parsed->port, &address)) {
            add_address(&address, addresses, count, capacity);
            has_any = true;
        }
    }
    freeaddrinfo(found);
    return has_any;
}

size_t host_port_resolve(const struct host_port *parsed, struct henge_address *addresses_out,
                         size_t capacity, const char **error_out) {
    size_t count = 0;
    (void)host_port_resolve_more(parsed, addresses_out, &count, capacity, error_out);
    return count;
}
