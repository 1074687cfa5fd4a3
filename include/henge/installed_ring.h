/* henge/installed_ring.h - an application-defined ring, distributed to every node.
 *
 * By default the ring is derived from gossip membership, so two nodes can briefly have different
 * rings. A storage engine with a consensus log can instead agree on the ring in its log and install
 * it on any node. henge distributes it to all members, persists it across restarts, and continues
 * to report which members are up.
 *
 *     struct henge_ring_member members[] = {
 *         {.size_bytes = sizeof(members[0]), .name = "a", .vnodes = 128, .weight = 2,
 *          .ring_state = HENGE_RING_ACTIVE},
 *         {.size_bytes = sizeof(members[0]), .name = "b", .vnodes = 128, .weight = 1,
 *          .ring_state = HENGE_RING_ACTIVE},
 *     };
 *     char reason[HENGE_REASON_BYTES];
 *     if (henge_node_install_ring(node, 17, members, 2, reason, sizeof(reason)) != HENGE_OK) {
 *         puts(reason);
 *     }
 *
 * Any application thread may make this call (henge/node.h). It can be made on every node as the log
 * entry is applied, or on just one.
 *
 * - Versions increase monotonically: a running node never returns to a lower one. With a data_dir,
 *   a restarted node starts with the last version that it had. Each node saves a ring on arrival;
 *   with `threads = 0`, henge_node_maintain does so.
 * - A version identifies one ring, with the same fingerprint on every node. If the application
 *   installs different rings under one version, the conflict is logged and all nodes converge on
 *   one of them.
 * - The ring contains exactly the listed members. A listed member that is DEAD or has left keeps
 *   its keys and is reported as down. An unlisted member owns nothing. A listed name that has not
 *   joined yet also owns its keys, and is up as soon as a member with that name joins.
 * - The weights and ring states that members advertise for themselves are ignored.
 * - A joining node uses the membership-derived ring, with version 0, until it receives the
 *   installed one. This usually takes a few milliseconds.
 *
 * henge/ring_spec.h installs explicit tokens or a table of partitions. See docs/installed-rings.md
 * for details. */
#ifndef HENGE_INSTALLED_RING_H
#define HENGE_INSTALLED_RING_H

#include <henge/node.h>
#include <henge/reader.h>
#include <henge/ring.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Installs a ring for the whole cluster. `members` has the same format as for henge_ring_build, and
 * its order does not matter. JOINING members appear only in HENGE_RING_NEXT and DRAINING members
 * only in HENGE_RING_CURRENT, so one version can describe both current and future ownership. Use
 * henge_ring_member_of to include a member of a view with the tokens that it has chosen.
 *
 * A `count` of 0 returns all nodes to membership-derived rings. This change also needs a version.
 *
 * After HENGE_OK, the ring is visible in this node's next read-side critical section or, if the
 * memory for views is used up, as soon as old ones are released. With a data_dir, it has also
 * been written to disk; a write failure is logged, and the write is retried later.
 *
 *   HENGE_OK       The ring was installed, or this version already had the same members.
 *   HENGE_STALE    A higher version is installed.
 *   HENGE_REFUSED  This version is installed with different members, or the cluster has a managed
 *                  topology (henge/topology.h). Nothing was changed.
 *   HENGE_FULL     The ring exceeds ring.installed_bytes_max.
 *   HENGE_INVALID  The version is 0, henge_ring_build would reject the members, or a zone, region
 *                  or role is longer than 63 bytes.
 *
 * May also return HENGE_NO_MEMORY, HENGE_STOPPED or HENGE_CONFLICT. reason_out, which may be NULL,
 * explains the failure. [may block, for disk writes] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_node_install_ring(struct henge_node *node, uint64_t version,
                        const struct henge_ring_member *members, size_t count, char *reason_out,
                        size_t reason_bytes);

/* Returns the installed version of the view's rings, or 0 if they are derived from membership.
 * Include it in requests so that the receiver can tell which side is behind. Under a managed
 * topology, it is the epoch in which the rings last changed. [wait-free] */
HENGE_PUBLIC uint64_t henge_view_installed_version(const struct henge_view *view);

#ifdef __cplusplus
}
#endif
#endif
