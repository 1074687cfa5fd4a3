/* descriptors.h - divides the limit on open files between the clients and the member, which must
 * keep the descriptors that it needs to stay in the cluster. Only for the main thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_PROCESS_DESCRIPTORS_H
#define REPLICATION_SERVERS_FRONTEND_PROCESS_DESCRIPTORS_H

#include "replication/servers/frontend/connections/listeners.h"

long descriptors_raise_limit(void); /* to the hard limit; returns the new one */
/* Clients may use all but `reserved` descriptors. Warns if that is fewer than CLIENTS_MAX. */
struct client_limits descriptors_divide(long limit, long reserved);

#endif
