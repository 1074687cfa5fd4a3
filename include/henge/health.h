/* henge/health.h - gray failures: members that respond to probes but are degraded.
 *
 * An application that detects a problem reports it, and its node sheds keys until it recovers:
 *
 *     status = henge_node_set_health(node, disk_errors > 0 ? HENGE_FAILING : HENGE_HEALTHY);
 *
 * The operator configures the policy (henge/config.h). By default, a SLOW member keeps half of its
 * virtual nodes and a FAILING member keeps none. A member applies the policy only to the weight and
 * vnodes that it advertises for itself, so all members compute the same ring regardless of their
 * version and settings. An installed ring (henge/installed_ring.h) is not affected. Under
 * a managed topology (henge/topology.h) no keys move, but a FAILING member is marked down, and so
 * stops being a primary, if the other members are healthy enough to take over.
 *
 * When many members degrade together, the cause is usually shared, and moving keys would only add
 * load. Therefore at most health.members_percent of the members shed keys, FAILING ones first, with
 * a minimum allowance of one. A member sheds nothing while more than half of all members are at
 * least as unhealthy as it is. These limits apply to each role separately. A member with transfers
 * (henge/transfers.h) does not shed all of its keys if that would leave fewer owners than replicas.
 *
 * Members also measure each other. One that answers half of its probes later than health.slow_ms,
 * while others answer on time, is "found slow". This is informational and moves no keys.
 *
 * A member that is loading data, or is about to restart, should get no requests but keep its keys.
 * It says that it is not serving, which is independent of its health: see henge_node_set_serving.
 *
 * Every change raises HENGE_MEMBER_UPDATED on all nodes, with a cause that identifies it.
 *
 * Any application thread may set the health. The accessors read a view (henge/members.h). */
#ifndef HENGE_HEALTH_H
#define HENGE_HEALTH_H

#include <henge/members.h>
#include <henge/node.h>
#include <stdbool.h>

#ifdef __cplusplus
extern "C" {
#endif

enum henge_health {
    HENGE_HEALTHY = 0,
    HENGE_SLOW,   /* working, but should receive less load */
    HENGE_FAILING /* should receive no load, for example because its disk is failing */
};

/* Returns "healthy", "slow" or "failing". Any thread. [wait-free] */
HENGE_PUBLIC const char *henge_health_text(enum henge_health health);

/* Advertises this node's health to the cluster. The value stays in effect until the next call or
 * until the node is destroyed. Setting the same value again sends nothing. While the storage of a
 * replica (henge/replica.h) has errors, the node advertises HENGE_FAILING instead.
 *
 * The new health is visible in the next read-side critical section, but the ring follows after a
 * delay. Shedding starts after about a second with the LAN preset, during which the node learns
 * which other members are unhealthy. Keys return after ring.rejoin_hold_ms. Every change restarts
 * the delay, so flapping health moves no keys.
 *
 * Returns HENGE_INVALID if `health` is out of range. See henge/node.h for threading and for other
 * status codes. [may block, about a millisecond] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_node_set_health(struct henge_node *node,
                                                                      enum henge_health health);

/* Advertises whether this node accepts requests. While it does not, routes skip it on every kind of
 * ring, and no key moves: it loses HENGE_OWNER_UP, so henge_view_locate and henge_ring_pick choose
 * another owner. If none of a route's live owners is serving, they are all used as if they were.
 * Primaries and fencing (henge/primary.h) are not affected, and nor are messages to a key's owner.
 *
 * The initial value is the setting health.serving. With health.stall_ms, the node also stops
 * serving while a watchdog (henge/watchdog.h) is stalled. Local routes change before the call
 * returns. Other nodes follow by gossip, so requests may still arrive. Setting the same value
 * again sends nothing.
 *
 * See henge/node.h for threading and for status codes. [may block, about a millisecond] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_node_set_serving(struct henge_node *node,
                                                                       bool is_serving);

/* Reports the result of an external health check. The node is not serving while the last check has
 * failed, or once `ttl_ms` have passed without another report, so that a check that dies together
 * with its server does not leave the member serving. With a ttl_ms of 0, the result never expires.
 *
 * A passing check overrides the initial value, health.serving = no. It does not override
 * henge_node_set_serving(node, false), and that call with `true` does not override a failed check.
 *
 * See henge/node.h for threading and for status codes. [may block, about a millisecond] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_node_report_check(struct henge_node *node, bool has_passed, unsigned ttl_ms);

/* The following functions read a view (henge/members.h).
 * [wait-free] */

/* Returns the health that the member advertises. */
HENGE_PUBLIC enum henge_health henge_member_health(const struct henge_member *member);
/* Returns whether the member has reduced its weight or vnodes because of its health. */
HENGE_PUBLIC bool henge_member_is_reduced(const struct henge_member *member);
/* Returns whether the member is reachable but is reported as slow by many other members. */
HENGE_PUBLIC bool henge_member_is_found_slow(const struct henge_member *member);
/* Returns false if the member advertises that it is not serving, whatever its status. To route a
 * request, use henge_view_is_serving, which is more recent. */
HENGE_PUBLIC bool henge_member_is_serving(const struct henge_member *member);

#ifdef __cplusplus
}
#endif
#endif
