/* export_request.h - answers "topology export": {"epoch","record","is_held"}. The record is in
 * hexadecimal. The server's thread only. */
#ifndef REPLICATION_ADMIN_TOPOLOGY_EXPORT_REQUEST_H
#define REPLICATION_ADMIN_TOPOLOGY_EXPORT_REQUEST_H

#include "replication/admin/topology/own_topology.h"

/* Returns the reply, or a control_error. */
json_t *export_request(const struct henge_view *view);
/* Adds "is_held", and a warning if the topology is not settled. Outside any section. */
void export_amend(struct own_topology *own, json_t *reply);

#endif
