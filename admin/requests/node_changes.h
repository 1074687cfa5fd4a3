/* node_changes.h - the requests that change the node or its membership, one function per verb of
 * the control protocol. They run in the worker's thread, since each may block. */
#ifndef ADMIN_REQUESTS_NODE_CHANGES_H
#define ADMIN_REQUESTS_NODE_CHANGES_H

#include "admin/support/worker.h"

worker_function change_join, change_leave, change_set_meta, change_set_weight, change_evict,
    change_set_health, change_set_serving, change_report_check, change_drain, change_activate;

/* The reply of all of them on success: {"ok","name","generation","version","members_alive"} of this
 * node, and "epoch" under a managed topology. Any thread. */
json_t *change_done(const struct henge_node *node);

#endif
