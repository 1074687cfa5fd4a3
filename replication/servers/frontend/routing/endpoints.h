/* endpoints.h - where clients reach each member, which members publish in their metadata.
 *
 * A client uses the same options for every member. So a member names another to its clients only if
 * both or neither require a password, and likewise TLS. Otherwise it forwards their commands, which
 * lets a running cluster enable either one member at a time. Any thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_ROUTING_ENDPOINTS_H
#define REPLICATION_SERVERS_FRONTEND_ROUTING_ENDPOINTS_H

#include <henge/henge.h>

enum { ENDPOINT_HOST_BYTES = 256 };

struct endpoint {
    const char *name; /* belongs to the view */
    char host[ENDPOINT_HOST_BYTES];
    uint16_t plain_port, cluster_port;
};

/* The settings of this member's client ports. They are empty or 0 if they are not set. */
struct endpoint_options {
    const char *bind, *announce_host;
    uint16_t announce_port, announce_cluster_port;
};

/* These may resolve a host name. `reason` has HENGE_REASON_BYTES. */
bool endpoint_check(const struct endpoint_options *options, char *reason);
/* Returns the address to listen on, without a port. */
bool endpoint_resolve(const struct endpoint_options *options, const struct henge_config *config,
                      struct henge_address *address_out, char *reason);
/* Adds the endpoint of a member that listens at `address` on these ports to its metadata. */
bool endpoint_publish(const struct endpoint_options *options, struct henge_address address,
                      uint16_t plain_port, uint16_t cluster_port, struct henge_config *config,
                      char *reason);
/* Returns false if the member is unknown, or has no endpoint that this member's clients can use. */
bool endpoint_find(const struct henge_view *view, uint32_t member, struct endpoint *out);
#endif
