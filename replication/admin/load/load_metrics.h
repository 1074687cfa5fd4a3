/* load_metrics.h - this member's henge/load.h in the Prometheus text format. No sample has a key's
 * name. Any thread. */
#ifndef REPLICATION_ADMIN_LOAD_LOAD_METRICS_H
#define REPLICATION_ADMIN_LOAD_LOAD_METRICS_H

#include <henge/node.h>
#include <stdio.h>

/* Prints only the descriptions if the node has no replica. */
void load_metrics_print(struct henge_node *node, FILE *out);

#endif
