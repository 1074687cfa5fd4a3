/* henge/health.h - gray failures: members that answer probes, but serve badly.
 *
 * A program that notices trouble says so, and its node gives up keys until the trouble is over:
 *
 *     status = henge_node_set_health(node, disk_errors > 0 ? HENGE_FAILING : HENGE_HEALTHY);
 *
 * The operator sets the rule (henge/config.h). By default a SLOW member keeps half of its virtual
 * nodes, and a FAILING one none. The member applies the rule to the weight and the vnodes of its
 * own record, so all members compute the same ring, whatever their version and settings. An
 * installed ring (henge/installed_ring.h) does not change.
 *
 * Trouble of many members has a common cause, and moving keys would add to it. So at most
 * health.members_percent of the members give up keys, FAILING ones first. A member gives up none
 * while more than half of all are at least as ill as it is. Members of each role are counted apart.
 *
 * Members also judge each other. One that answers half of its probes later than health.slow_ms,
 * while others answer in time, is "found slow". That is a report only, and moves no keys.
 *
 * Each change is an event HENGE_MEMBER_UPDATED on all nodes, with a cause that names it. */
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
    HENGE_SLOW,   /* it works, but should get less load */
    HENGE_FAILING /* it should get none, for example because its disk fails */
};

/* Returns "healthy", "slow" or "failing". Any thread. [wait-free] */
HENGE_PUBLIC const char *henge_health_text(enum henge_health health);

/* Tells all members how this node is. It lasts until the next call or until the node is destroyed.
 * Repeating a call sends nothing.
 *
 * The next reader section shows the new health. The ring follows later: for worse after about a
 * second with the LAN preset, in which the node learns who else is ill; for better after
 * ring.rejoin_hold_ms. Each change begins the wait anew, so a health that flaps moves no keys.
 *
 * HENGE_INVALID: `health` is none of the three. Threads and other results: henge/node.h.
 * [may block, about a millisecond] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_node_set_health(struct henge_node *node,
                                                                      enum henge_health health);

/* These read a view: see henge/members.h. A member without HENGE_FEATURE_HEALTH (henge/versions.h)
 * is always HEALTHY, and is never found slow. [wait-free] */

/* Returns what the member says of itself. */
HENGE_PUBLIC enum henge_health henge_member_health(const struct henge_member *member);
/* Returns whether its weight or its vnodes are lowered because of its health. */
HENGE_PUBLIC bool henge_member_is_reduced(const struct henge_member *member);
/* Returns whether it is reachable, but slow for many other members. */
HENGE_PUBLIC bool henge_member_is_found_slow(const struct henge_member *member);

#ifdef __cplusplus
}
#endif
#endif
