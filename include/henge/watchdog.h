/* henge/watchdog.h - evidence from the data path, for detecting gray failures.
 *
 * A member can answer every probe and still serve nothing, because its disk or a thread has hung,
 * or because its connections are blocked. Under a managed topology (henge/topology.h), the node
 * then reports the fault, a coordinator moves its primaries to other owners, and a condition names
 * the member or the link. docs/replication/managed-failover.md has the rules.
 *
 * henge watches henge_topology_poll, pinned views and the messenger by itself. A watchdog adds what
 * only the application can see. Create one for each thread that serves requests or syncs data:
 *
 *     henge_watchdog_sync_begin(watchdog);
 *     fdatasync(fd);
 *     henge_watchdog_sync_end(watchdog);
 *
 * With the setting health.stall_ms, a node in any mode also stops serving (henge/health.h) while a
 * thread has made no progress, or a sync has been running, for that long. Otherwise watchdogs have
 * no effect in gossip mode, or if topology.stall_ms is 0.
 *
 * Any thread may use a watchdog, but only one at a time. Watchdogs share no cache line that is
 * written while all is well. All functions that take a watchdog ignore NULL. */
#ifndef HENGE_WATCHDOG_H
#define HENGE_WATCHDOG_H

#include <henge/node.h>
#include <stdbool.h>

#ifdef __cplusplus
extern "C" {
#endif

struct henge_watchdog; /* opaque */

/* Creates an idle watchdog. With one, the application also promises to call henge_topology_poll
 * on time; without, a late poll counts only if the polls before it were punctual. May return
 * HENGE_NO_MEMORY or HENGE_STOPPED. [may block: allocates] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_watchdog_create(struct henge_node *node, struct henge_watchdog **watchdog_out);

/* Optional, because henge_node_destroy frees the node's watchdogs. Do not call it, or use a
 * watchdog, after that. [wait-free] */
HENGE_PUBLIC void henge_watchdog_destroy(struct henge_watchdog *watchdog);

/* Reports that the thread is working. The member counts as stalled unless another call, or
 * henge_watchdog_idle, follows within topology.stall_ms. [wait-free] */
HENGE_PUBLIC void henge_watchdog_progress(struct henge_watchdog *watchdog);
/* Reports that the thread has nothing to do, so it may sleep indefinitely. [wait-free] */
HENGE_PUBLIC void henge_watchdog_idle(struct henge_watchdog *watchdog);

/* Bracket a sync that requests wait for. The disk counts as hung while one has taken longer than
 * topology.stall_ms, and as slow after three in a row have taken a sixth of that. A watchdog times
 * one sync, so if they overlap, end and begin again whenever the oldest completes. An end without
 * a begin is ignored, and so is a second begin.
 *
 * After starting an asynchronous sync, call henge_watchdog_progress. If the thread then hangs
 * before it can report the end, henge blames the thread instead of the disk. [wait-free] */
HENGE_PUBLIC void henge_watchdog_sync_begin(struct henge_watchdog *watchdog);
/* See henge_watchdog_sync_begin. [wait-free] */
HENGE_PUBLIC void henge_watchdog_sync_end(struct henge_watchdog *watchdog);

/* Reports the outcome of a request to the member in `slot`, for applications that have their own
 * transport. Any reply is an answer, even a rejection. Report a failure when a connection cannot be
 * made or a request has been unanswered for about a second, even if it keeps waiting.
 *
 * The link counts as failing once failures have continued for two thirds of topology.stall_ms
 * without an answer, and until an answer arrives or there has been no failure for 10 s. So after a
 * failure, keep sending that member a request every second until it answers. Send one to two other
 * members as well, which shows on which side the fault is. [wait-free] */
HENGE_PUBLIC void henge_watchdog_request(struct henge_watchdog *watchdog, uint32_t slot,
                                         bool is_answered);

#ifdef __cplusplus
}
#endif
#endif
