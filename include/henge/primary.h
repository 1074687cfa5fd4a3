/* henge/primary.h - the request path of a managed topology: primaries, fencing and quorums.
 *
 * Under a managed topology (henge/topology.h), all nodes follow one sequence of numbered epochs,
 * and each epoch names one primary per key. At most one primary can commit for a key, regardless of
 * partitions, pauses and clocks, if the application follows this pattern.
 *
 * On the primary:
 *
 *     struct henge_quorum quorum;
 *     if (henge_quorum_begin(view, hash, &quorum) == HENGE_OK) {
 *         ... send the request and quorum.since_epoch to each of quorum.slots ...
 *     }
 *     ... and for each replica that has carried it out ...
 *     if (henge_quorum_add(&quorum, slot)) {
 *         ... acknowledge ...
 *     }
 *
 * On each replica, including the primary itself:
 *
 *     if (henge_view_admit(view, hash, sender, since_epoch) == HENGE_OK) {
 *         ... apply the request before leaving the section, and reply once it is durable ...
 *     }
 *
 * The application's part, which docs/replication/topology.md explains:
 *
 * - Version each write with (quorum.epoch, a counter), and let the higher version win.
 * - Before a primary uses a value whose version is older than quorum.since_epoch, it reads a quorum
 *   and writes the newest value back to a quorum under a new version.
 * - Both rounds of such a recovery use one token. Copy the struct henge_quorum before counting the
 *   first round's replies, or begin again and start over if since_epoch differs. Another member
 *   may have been the primary in between, and the write-back would replace its writes.
 * - A write that did not reach a quorum that includes the primary (henge_quorum_require) is in
 *   doubt. Before using that key again, read a quorum and write back in the same way.
 * - Confirm every read with a quorum, including that of a conditional write that fails.
 *
 * Any thread may call these functions. Those that take a view need a read-side critical section or
 * a pin (henge/reader.h). */
#ifndef HENGE_PRIMARY_H
#define HENGE_PRIMARY_H

#include <henge/reader.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Returns the view's epoch, or 0 if the cluster is in gossip mode or this node has not received the
 * topology yet. An epoch means the same on every node. [wait-free] */
HENGE_PUBLIC uint64_t henge_view_epoch(const struct henge_view *view);

/* Returns the slot of the key's primary: its first owner that is up and has caught up or, if there
 * is none, the first one that is catching up. Returns HENGE_NO_SLOT if there is no such owner or
 * the epoch is 0.
 *
 * *since_epoch_out, unless NULL, receives the key's fencing token: the epoch in which its primary
 * or its owners last changed, the primary restarted, or an owner lost its disk. It never decreases,
 * and does not depend on which epochs this node has seen. [wait-free] */
HENGE_PUBLIC uint32_t henge_view_primary(const struct henge_view *view, uint64_t hash,
                                         uint64_t *since_epoch_out);

/* The fencing check, which a replica makes before it reads or writes on behalf of a primary.
 * `sender` is the slot of that primary, and `epoch` is the fencing token from its request.
 *
 *   HENGE_OK     Carry out the request. Apply a write before the section ends, or keep the view
 *                pinned until then: this node answers no later primary while the view is held.
 *   HENGE_STALE  The sender is not the primary, or its token is out of date.
 *   HENGE_BUSY   This node is behind: it has not received that epoch or synced it to disk, or its
 *                disk is not in the topology yet. The sender may retry shortly.
 *
 * [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_view_admit(const struct henge_view *view, uint64_t hash, uint32_t sender, uint64_t epoch);

/* The check that a source makes before it serves each part of a fetch (HENGE_TOPOLOGY_FETCH), with
 * the range and the `epoch` of that event. Read the keys in the same section.
 *
 *   HENGE_OK     Serve it.
 *   HENGE_STALE  This node does not own the whole range, or has yet to restore its lost disk.
 *   HENGE_BUSY   This node is behind, as for henge_view_admit.
 *
 * O(virtual nodes in the range). [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_view_admit_fetch(const struct henge_view *view, uint64_t after, uint64_t until,
                       uint64_t epoch);

enum { HENGE_QUORUM_SLOTS_MAX = 2 * HENGE_ROUTE_OWNERS_MAX };

/* Counts the replies to one round of requests. A plain value that may be kept after the section. */
struct henge_quorum {
    uint64_t epoch;       /* the view's epoch: the first part of a new version */
    uint64_t since_epoch; /* the fencing token to send */
    uint32_t count;
    /* The owners in the current ring, then pending ones. henge_members_by_slot fails for an owner
     * that gossip does not list; treat it as unreachable. */
    uint16_t slots[HENGE_QUORUM_SLOTS_MAX];
    /* Private. Bit i refers to slots[i], and the index is an enum henge_ring_which. */
    uint16_t voters[2], needed[2], required, added, failed;
};

/* Starts a round for a key whose primary is this node.
 *
 *   HENGE_STALE  Another member is the primary, or there is none.
 *   HENGE_BUSY   This node is named as the primary but cannot act yet, because it has restarted and
 *                needs a new epoch, or is behind as for henge_view_admit.
 *
 * [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_quorum_begin(const struct henge_view *view, uint64_t hash, struct henge_quorum *quorum_out);

/* Makes the round depend on this member's reply, in addition to the majorities. Require the primary
 * itself if it uses its local copy later, or each of quorum.slots to reach all owners. Call it
 * before counting replies. Returns false, and changes nothing, if the slot is not one of
 * quorum.slots. [wait-free] */
HENGE_PUBLIC bool henge_quorum_require(struct henge_quorum *quorum, uint32_t slot);

/* Counts a successful reply. Returns true once a majority of the current owners and a majority of
 * the next owners have replied, as well as any required members. Owners that are down count toward
 * the total. A member that is restoring a lost disk has no vote, and repeated or unknown slots are
 * ignored. [wait-free] */
HENGE_PUBLIC bool henge_quorum_add(struct henge_quorum *quorum, uint32_t slot);

/* Counts a rejection or a failure. Returns true if the round can no longer succeed. A retry that
 * succeeds may still be passed to henge_quorum_add. [wait-free] */
HENGE_PUBLIC bool henge_quorum_fail(struct henge_quorum *quorum, uint32_t slot);

#ifdef __cplusplus
}
#endif
#endif
