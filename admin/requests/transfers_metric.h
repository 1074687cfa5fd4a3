/* transfers_metric.h - the gauge henge_transfers_waiting_for, whose label names a member. Any
 * thread. */
#ifndef ADMIN_REQUESTS_TRANSFERS_METRIC_H
#define ADMIN_REQUESTS_TRANSFERS_METRIC_H

#include <henge/node.h>
#include <stdio.h>

/* Prints nothing unless the transfers are waiting for a member. */
void transfers_metric_print(const struct henge_node *node, FILE *out);

#endif
