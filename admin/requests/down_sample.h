/* down_sample.h - chooses the down members that a node names in its metrics.
 *
 * If each of 5,000 nodes exported a series for each of 2,000 dead members, Prometheus would store
 * ten million series during an outage. Each node exports at most DOWN_SAMPLE_MAX instead, chosen by
 * rendezvous hashing (Thaler and Ravishankar, 1998). Nodes choose independently, so together they
 * name nearly every member, and a death or a return changes at most one of a node's series. */
#ifndef ADMIN_REQUESTS_DOWN_SAMPLE_H
#define ADMIN_REQUESTS_DOWN_SAMPLE_H

#include <henge/conditions.h>

enum { DOWN_SAMPLE_MAX = 10 };

/* Stores the indexes of the members that the node `self` names, and returns their number. */
size_t down_sample(const char *self, const struct henge_down_member *members, size_t count,
                   size_t indexes_out[DOWN_SAMPLE_MAX]);

#endif
