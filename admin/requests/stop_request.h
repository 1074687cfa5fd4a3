/* stop_request.h - answers the request "topology ok-to-stop" with henge/maintenance.h.
 *
 *     [members ["n1",..]], [zones ["a",..]], [batch_max], [is_local], [ranges_max], [ticket]
 *
 * While the members are being asked, the reply is {"is_pending":true,"ticket"}, and the client
 * repeats the request with that ticket. The final reply is
 *
 *     {"is_safe","result","reason","epoch","stopping":[name],
 *      "impaired":[{"name","zone","problem"}],
 *      "without_quorum","already_without_quorum","failing_over","ranges_count",
 *      "ranges":[{"after","until","ring","owners":[name]}]}
 *
 * "ranges" has the first ranges_max of the ranges that would lack a quorum. */
#ifndef ADMIN_REQUESTS_STOP_REQUEST_H
#define ADMIN_REQUESTS_STOP_REQUEST_H

#include "replication/admin/topology/own_topology.h"

topology_function stop_request;
/* The same in gossip mode, where "epoch" is 0, and the reply also has "reaches_majority". The
 * server's thread, outside any section. */
json_t *gossip_stop_request(struct own_topology *own, const json_t *request);

#endif
