/* core/config/host_port.h - member addresses as people write them, with or without a port:
 *
 *     10.0.0.1    10.0.0.1:7946    fd00::1    [fd00::1]    [fe80::1%eth0]:7946    seed.example
 *
 * Any thread may call these functions. Only those that resolve block. */
#ifndef CORE_CONFIG_HOST_PORT_H
#define CORE_CONFIG_HOST_PORT_H

#include "henge/address.h"
#include "henge/config.h"

struct host_port {
    char host[HENGE_ENDPOINT_BYTES]; /* an IPv6 address is in brackets */
    uint16_t port;                   /* HENGE_DEFAULT_PORT unless has_port */
    bool has_port;
    bool is_numeric;
    struct henge_address address; /* if is_numeric */
};

/* Returns NULL, or a static description of the error and how to fix it. Accepts port 0. */
const char *host_port_parse(const char *text, struct host_port *out);
/* Writes "host:port", which always fits. */
void host_port_format(const struct host_port *parsed, char text_out[HENGE_ENDPOINT_BYTES]);

/* Writes up to `capacity` addresses and returns their number. If there is none, *error_out is a
 * static description of the cause. Blocks in the resolver unless the host is numeric. */
size_t host_port_resolve(const struct host_port *parsed, struct henge_address *addresses_out,
                         size_t capacity, const char **error_out);

/* The same, but adds to a list that already has *count addresses, and returns whether the host has
 * any. A resolver lists one family first, so in a full list each family is entitled to half. */
bool host_port_resolve_more(const struct host_port *parsed, struct henge_address *addresses,
                            size_t *count, size_t capacity, const char **error_out);

/* Converts an IPv4 or IPv6 socket address. Returns false for any other family. */
bool host_port_from_sockaddr(const struct sockaddr *socket_address, uint16_t port,
                             struct henge_address *address_out);

#endif
