/* ports.h - opens the client ports that the settings ask for. Only for the main thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_PROCESS_PORTS_H
#define REPLICATION_SERVERS_FRONTEND_PROCESS_PORTS_H

#include "replication/servers/frontend/connections/listeners.h"
#include "replication/servers/frontend/process/settings.h"

/* A port of 0 is replaced by the one that the kernel assigns. */
struct ports {
    struct henge_address address; /* set by ports_listen */
    uint16_t plain, cluster;
    bool has_cluster; /* cluster_port is set: see routing.h */
};

/* Checks the addresses and the credentials. `reason` has HENGE_REASON_BYTES. */
bool ports_check(const struct server_settings *settings, char *reason);
struct ports ports_of(const struct server_settings *settings);
/* The first call also loads the credentials, and adds a cluster port to the member's metadata. */
bool ports_listen(struct server_settings *settings, struct ports *ports, enum listener_kind kind,
                  struct listeners *listeners_out, char *reason);
void ports_announce(const struct ports *ports); /* prints the line that scripts wait for */

#endif
