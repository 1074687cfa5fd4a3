/* core/background/view_publisher.h - publishes a node's views to its view_file.
 *
 *     gossip thread --offer: a pinned view--> publisher's thread --> file --> followers
 *
 * The gossip thread offers its view after every change, and for each heartbeat, so the file also
 * goes stale if gossip stalls. A new offer replaces one that has not been taken, and a view is
 * unpinned before the file is touched. A hung disk therefore blocks only the publisher's thread,
 * and retains no outdated view. That thread exists even with `threads = 0`, and calls none of the
 * application's callbacks.
 *
 * All functions do nothing for a node without a view_file. */
#ifndef CORE_BACKGROUND_VIEW_PUBLISHER_H
#define CORE_BACKGROUND_VIEW_PUBLISHER_H

#include "core/view_file/writer.h"

/* Call it before the gossip thread knows the node. */
enum henge_status view_publisher_start(struct henge_node *node, char *reason, size_t capacity);
/* Writes the last offer, marks the file as stopped, and waits for the thread. Call it before
 * waiting for the node's views to be released. It may be repeated, but not concurrently. */
void view_publisher_stop(struct henge_node *node);
/* Also stops it. The gossip thread no longer knows the node. */
void view_publisher_free(struct henge_node *node);

/* The rest is for the gossip thread. */

void view_publisher_member_changed(struct henge_node *node);
/* `fault` is from conditions_routing_fault. Returns when to call it again at the latest. */
uint64_t view_publisher_step(struct henge_node *node, const char *fault, uint64_t now_ns);

struct view_publisher_report {
    bool is_stale;   /* nothing was written for HENGE_VIEW_FILE_STALE_MS */
    bool is_waiting; /* for the node's first complete view */
    int result;      /* of the last update that has returned: VIEW_WRITE_* or an errno value */
};

struct view_publisher_report view_publisher_report(const struct henge_node *node, uint64_t now_ns);

#endif
