/* core/health/health_report.h - publishes a node's active conditions and down members for
 * application threads, so that a health check is answered even while the gossip thread is stalled.
 *
 * The gossip thread puts each new immutable list into a mailbox and never waits. Readers, which
 * exclude only each other, take it from there and keep it until the next one. Nothing is published
 * before the first query, because most nodes of a large process are never asked. */
#ifndef CORE_HEALTH_HEALTH_REPORT_H
#define CORE_HEALTH_HEALTH_REPORT_H

#include "core/diagnostics/condition_state.h"
#include "henge/conditions.h"

/* Gossip thread. Publishes the lists that are not current; a failed allocation is retried.
 * A long list of down members waits for a call with `is_thorough`. */
void health_report_publish(struct henge_node *node, bool is_thorough);

/* Application threads, once the node has published. Copies up to `capacity` elements of the latest
 * list into an array of the caller's version, and returns the length of the list. */
size_t health_report_copy(struct henge_node *node, struct report_mailbox *mailbox, void *array_out,
                          size_t capacity, size_t first_bytes);

/* When no other thread uses the node. */
void health_report_free(struct henge_node *node);

#endif
