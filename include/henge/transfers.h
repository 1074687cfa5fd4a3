/* henge/transfers.h - tells a storage engine which ranges to fetch and which it may delete.
 *
 * The ring says who owns a key, but it moves no data. With a struct henge_transfers on every member
 * that stores data, henge coordinates the movement and guarantees two things:
 *
 * - It never tells the application to delete the last copy of a write. DELETE comes only after
 *   every owner has fetched the range from this member.
 * - It never reports a range as complete while all of its holders are unreachable.
 *
 * docs/storage-engines.md is the guide, and examples/quorum is a complete engine. Most engines let
 * a copier (henge/copier.h) run the loop below and do the copying.
 *
 * Create the transfers before the node accepts writes and, without has_quorum_writes, after it has
 * joined. A new store must also be initialized, once, on one of its members: see
 * henge_transfers_initialize. Then run this whenever henge_transfers_fd is readable, a fetch has
 * arrived, or next_ns has come:
 *
 *     struct henge_transfer_event event;
 *     uint64_t next_ns;
 *     if (henge_transfers_poll(transfers, now_ns, &next_ns) != HENGE_OK) {
 *         return 1;
 *     }
 *     while (henge_transfers_next(transfers, &event) == HENGE_OK) {
 *         switch (event.type) {
 *         case HENGE_TRANSFER_FETCH: // copy the keys, then call henge_transfers_arrived
 *             fetch_begin(&event);
 *             break;
 *         case HENGE_TRANSFER_CANCELLED:
 *             fetch_end(event.id);
 *             break;
 *         case HENGE_TRANSFER_DELETE:
 *             delete_keys(event.after, event.until);
 *             break;
 *         case HENGE_TRANSFER_DRAINED: // henge_node_leave or henge_close
 *             is_running = false;
 *         }
 *     }
 *
 * The application's part:
 *
 * - Accept a write only while this member is an owner or a pending owner of the key, and send it
 *   to all of them (henge_view_locate_all). Keep that view, with henge_view_pin if necessary, until
 *   the write is stored: that is how henge knows when a member has stopped accepting a ring's
 *   writes.
 * - For a FETCH, merge the sources' keys into the local ones, so that the newer version wins.
 *   Read until `sources_needed` sources that have the range (henge_transfers_has) have been read;
 *   if there are fewer, read all sources and wait until none is down. henge/fetch.h keeps that
 *   count. A FETCH can be for a range that this member already has, so compare before copying.
 * - As a source, serve everything that is stored in the range, whether or not it is complete or
 *   still owned.
 * - Return a value only where henge_transfers_has. Elsewhere a missing key is unknown, not absent,
 *   so reply that the copy is incomplete. A quorum of the next owners needs that reply.
 *
 * With ring.await_data = yes, a new member is JOINING until it has its data, and one whose weight
 * drops to 0, by a call or by its health, is DRAINING until it has handed off. To remove a member,
 * make it DRAINING (henge_node_set_ring_state) and wait for DRAINED. A member that dies or leaves
 * without a drain counts as a holder until it returns or is evicted (henge_node_evict). All this
 * survives a restart in data_dir, which belongs to one member. An engine that writes with quorums
 * should also set has_quorum_writes. A cache sets is_expendable, which waives both guarantees.
 *
 * If drains, weights or health would leave fewer owners than replicas, enough members withdraw
 * those changes by themselves, and none gives up its data meanwhile. docs/transfers.md and
 * docs/quorums.md have the details.
 *
 * One application thread at a time may use a struct henge_transfers, except where a function says
 * "Any thread". */
#ifndef HENGE_TRANSFERS_H
#define HENGE_TRANSFERS_H

#include <henge/node.h>
#include <henge/ring.h>
#include <henge/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

struct henge_transfers; /* opaque */

/* A field of 0 has its default. */
struct henge_transfers_options {
    size_t size_bytes;
    /* Identifies the store ("transfers"), and names its reader in stats. Use the same name on
     * every member. If a node has several stores, give each its own name. */
    const char *name;
    uint32_t replicas; /* owners per key, the same on all members: 1..HENGE_ROUTE_OWNERS_MAX (3) */
    /* 1..1024 (8). How many fetches may be in flight. More put more load on the sources. */
    uint32_t fetches_max;
    /* 1..600000 (1000). How long the owners must be unchanged before anything is fetched. A higher
     * value moves less data when members restart, but delays re-replication after a crash. */
    uint32_t settle_ms;
    /* 1..86400000 (60000). How long a range stays stored after its owners have fetched it. Raise it
     * if ranges often move back after a longer time, so that there is little to copy then. With
     * has_quorum_writes, it must exceed the time that gossip takes to reach all members. */
    uint32_t keep_ms;
    const char *role; /* only members of this role store data: one of ring.roles. NULL: all do */
    /* This member's database holds no keys at this moment, so it needs no data_dir. Otherwise,
     * unless data_dir has the state of the previous run, henge must assume that it holds keys
     * anywhere, and every owner fetches all of its ranges from it once. Set this for a new or
     * in-memory database, especially in a large cluster. If it is not true, the existing keys are
     * neither handed off nor deleted. It counts as the loss of a disk, so do not set it merely
     * because a database that has been in use has no keys. */
    bool is_empty;
    bool omits_arrived; /* ignored: see maintains_arrived */
    uint8_t padding[6]; /* ignored */
    /* Every acknowledged write is durable on a majority of the key's owners, in the current and in
     * the next ring, and members serve only while henge_transfers_sees_majority. It takes effect
     * once all members have set it, and needs ring.policy = storage and a data_dir:
     *
     * - A copy stays complete across a restart or an absence, if a majority of the members confirms
     *   that this disk has owned the range throughout. FETCH events still follow, as repair.
     * - A removed member stops being a holder once its ranges have been refilled from a quorum.
     * - If that member returns, it gets a DELETE for all keys before its first FETCH. Make the
     *   deletion durable before you report an arrival; a crash until then repeats it. A disk that
     *   was evicted before the refill, given up or forgotten is HENGE_TRANSFERS_REFUSED instead.
     * - A disk that replaces another needs is_empty, and is CHECKING until it has all its ranges.
     *   If it restarts before then, it gets that DELETE too.
     * - So is a disk that has gone back in time, such as a snapshot that is 30 s old.
     * - henge_transfers_view_is_settled says when tombstones may be dropped. */
    bool has_quorum_writes;
    /* The operator vouches for the data on this disk, which was restored from a snapshot or has
     * been refused. No range is complete, and the owners merge everything that it stores, which
     * brings back deleted keys whose tombstones have been dropped. Set it for one start only.
     * Without has_quorum_writes, or with is_empty, the data is treated as without this option.
     * In any case the member takes over another's data_dir, ignores its saved addresses, and joins
     * another store than its own if all of its seeds are in that one. */
    bool is_restored;
    /* Keep the metadata pair henge.arrived at the fingerprint of the last next ring for which this
     * member has had all of its ranges. Set this only if your own code reads that value, because
     * every member then gossips after every ring change. Otherwise the value may be 0. */
    bool maintains_arrived;
    uint8_t unused[5]; /* 0 */
    /* With has_quorum_writes: the current value of the number that the engine reports with
     * henge_transfers_committed. If that has been higher in an earlier run, the data has gone back
     * in time, and is refused unless is_empty or is_restored is set. 0: the engine has no such
     * number, and henge forgets the one that it has saved. */
    uint64_t data_version;
    /* Identifies the database, and is 0 exactly if data_version is. Choose it at random whenever
     * the database is created or cleared, or has none yet, and sync it there before you pass it.
     * A database that this data_dir has not been used with is refused, unless is_empty or
     * is_restored is set. One that returns after a start with is_empty counts as the disk that it
     * was before. */
    uint64_t data_id;
    /* A missing key does no harm, as in a cache, so losing keys is better than waiting for an
     * operator. It takes effect once all members have set it, and excludes has_quorum_writes:
     *
     * - A member that is dead or has left is forgotten when it leaves the ring. Keys without
     *   another complete copy become misses, and members get a DELETE for their outdated copies of
     *   those ranges, even if they own them now. So does a member that regains a range.
     * - A forgotten member that returns with its keys is emptied: its fetches are cancelled, and it
     *   gets a DELETE for all keys before the next FETCH. If it has had a majority throughout, and
     *   the member that forgot it has not, that one is emptied instead. So an even split empties
     *   both sides, and a crash empties no survivor.
     *
     * The application's part:
     *
     * - While the state is HENGE_TRANSFERS_CHECKING, reject reads, writes and other members'
     *   fetches. It stays so until the DELETE for all keys has been taken.
     * - A DELETE applies to every key of its range that is stored when the event is taken, and to
     *   what cancelled fetches still deliver. It may finish in the background. Until it has, serve
     *   no fetch, begin no later FETCH, and let none of those keys reach a client.
     * - If keys survive a restart, make sure that a crash cannot undo the DELETE before you call
     *   henge_transfers_poll again.
     * - Former owners that stay up still hand off their keys, and keep them for keep_ms. So
     *   either keep tombstones until then, or add keys only from complete copies.
     *
     * A copier (henge/copier.h) sees to the first two, and henge_transfers_view_has is false for
     * all keys concerned. docs/caches.md is the guide. */
    bool is_expendable;
    /* The engine places its keys by its own hash instead of henge_ring_hash. The store refuses an
     * installed ring that says otherwise (henge/ring_spec.h), or whose table has fewer owners than
     * `replicas`. Until another ring is installed, it then has no complete range, no majority and
     * no events, and raises the condition transfers_refused. data_dir remembers this option, so
     * changing it fails with HENGE_CONFLICT unless is_empty is set. */
    bool has_own_hash;
    uint8_t reserved[6]; /* 0 */
};

enum henge_transfer_event_type {
    HENGE_TRANSFER_FETCH = 0, /* fetch the keys, then call henge_transfers_arrived */
    HENGE_TRANSFER_CANCELLED, /* stop fetching; what is still needed comes in a later FETCH */
    /* Delete the keys, if there are any. Every owner has fetched them from this member, and no
     * reader of this process uses a view in which it owned them. This also covers keys that were
     * stored before the process started. The member may own the range again at any time, so spare
     * the writes that are accepted after the event has been taken. With is_expendable, it also
     * comes for outdated keys that no owner has fetched, and in ranges that the member owns. */
    HENGE_TRANSFER_DELETE,
    /* This member is DRAINING, and the next owners have all of its keys. Stop accepting writes and
     * leave promptly: after a further ring change, the others would wait for it again. A member
     * that is DRAINING only because its weight has dropped to 0 does not get this event. */
    HENGE_TRANSFER_DRAINED
};

struct henge_transfer_event {
    enum henge_transfer_event_type type;
    /* FETCH: the member already owns the range in the current ring, but does not have all of it.
     * Until it arrives, these keys are one replica short. */
    bool is_owned;
    /* FETCH: how many of the first `sources` have reported a complete copy. A source can lose its
     * copy at any time, so let it confirm that with henge_transfers_view_has when it is read. */
    uint8_t sources_complete;
    /* FETCH: how many complete sources are enough. That is usually 2. It is more if a pending
     * owner is among them. With has_quorum_writes, it is also more with over four replicas, and
     * UINT8_MAX if all sources must be read. */
    uint8_t sources_needed;
    uint64_t id;           /* FETCH, CANCELLED */
    uint64_t after, until; /* the hashes in (after, until]; after == until is all of them */
    /* FETCH: the slots of the live members to read from, best first: complete copies before
     * incomplete ones, owners before former owners, and this member's zone before others. */
    uint32_t sources_count;
    /* FETCH: how many other members may hold writes that this fetch is for, but are suspected, dead
     * or gone. If both counts are 0, no other holder is known. */
    uint32_t sources_down;
    uint16_t sources[HENGE_ROUTE_OWNERS_MAX];
};

enum henge_transfers_state {
    /* With has_quorum_writes: a majority has yet to accept the disk, since the member
     * started, was absent or lost its majority; or its old keys have yet to be deleted; or it
     * replaces another disk, and lacks some of its ranges. Reject all requests for this copy,
     * including other members' fetches, but carry out the events. With is_expendable: the member
     * is finding out whether it has to be emptied, or has yet to take that DELETE. */
    HENGE_TRANSFERS_CHECKING = 0,
    /* Only with has_quorum_writes: the disk may have keys that have since been deleted, and writes
     * that no other member has. It is neither read nor deleted. Reject all requests, call
     * henge_close and exit. The node has left, or will not leave if its name belongs to another
     * disk. The log and the condition disk_refused give the reason. The operator then chooses
     * between an empty disk and is_restored. */
    HENGE_TRANSFERS_REFUSED,
    HENGE_TRANSFERS_INCOMPLETE, /* it owns nothing in the current ring, or lacks some of that */
    HENGE_TRANSFERS_COMPLETE    /* it has all of its ranges in the current ring */
};

/* Creates the transfers for one store; `options` may be NULL. No range is complete at first, since
 * the store has missed the writes made while it was down; but see has_quorum_writes. Uses one
 * reader and one subscription. Until it is destroyed, it reserves 123 bytes of the node's metadata
 * in one pair, and all transfers share another of 31 bytes. So one leaves 870 bytes in 62 pairs.
 *
 * HENGE_INVALID: an option is out of range, there is no data_dir although the store is not empty,
 * has_quorum_writes lacks a setting or is combined with is_expendable, or only one of data_id and
 * data_version is set. Without ring.await_data it succeeds, and raises await_data_missing.
 * HENGE_CONFLICT: another node has transfers in data_dir, that has only another member's state and
 * is_restored is not set, data_id or data_version is refused, or an earlier run was
 * HENGE_TRANSFERS_REFUSED; exit as for that. The call may first wait up to 5 s for the join, to
 * find out whether the node has to leave. HENGE_SYSTEM: data_dir cannot be read or locked, or
 * cannot be written to record a change of the database. The log explains any problem with a
 * setting or the directory. HENGE_FULL: the node has no capacity for another reader or
 * subscription, or its metadata lacks that space, and the log says how much. HENGE_UNSUPPORTED: the
 * state in data_dir is from a later release. HENGE_STOPPED, HENGE_NO_MEMORY.
 * [may block, for disk I/O, and for the join and the leave before HENGE_CONFLICT] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_transfers_create(struct henge_node *node, const struct henge_transfers_options *options,
                       struct henge_transfers **transfers_out);

/* Declares that the store is new. Empty members cannot tell a new cluster from a partition, so no
 * range becomes complete until one of them is initialized, or meets a member that belongs to a
 * store. The others follow by gossip, and data_dir remembers it. Keys that the members already
 * store are kept. Call it on an operator's request, never at every start: a replaced machine would
 * begin a second store. `henge init` and topology.init_members do the same, and members without a
 * data_dir need none of the three.
 *
 * It takes effect with the next henge_transfers_poll. HENGE_REFUSED: this member, or one that it
 * knows, belongs to a store, and nothing has changed. HENGE_BUSY: that is not known yet; poll, and
 * call it again. O(members). [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_transfers_initialize(struct henge_transfers *transfers);

/* Has all of the node's transfers call henge_transfers_initialize in their next poll, and waits for
 * that. This is what `henge init` does. It succeeds if any of them does, and otherwise fails as
 * they do. HENGE_NOT_FOUND: the node has no transfers. HENGE_TIMEOUT: some were not polled in time.
 * HENGE_STOPPED. Any thread that does not poll them. [may block, for up to timeout_ms] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_node_initialize_transfers(struct henge_node *node, unsigned timeout_ms);

/* Saves the state and frees the transfers. Stop accepting writes first, and call it before
 * henge_node_destroy. [may block, for disk writes] */
HENGE_PUBLIC void henge_transfers_destroy(struct henge_transfers *transfers);

/* Returns a descriptor for poll, epoll or io_uring. It is readable when henge_transfers_poll has
 * work. Do not read from it or close it. [wait-free] */
HENGE_PUBLIC int henge_transfers_fd(const struct henge_transfers *transfers);

/* Processes membership changes and messages from other members, and reports this member's progress
 * to them. Afterwards, take the events with henge_transfers_next. An early call does no harm. Other
 * members wait for this one's answers, so keep polling even when nothing is being fetched. After
 * about five seconds without a call, this copy stops counting for health and for stop checks.
 *
 * now_ns is the application's monotonic clock. After a ring change, a call syncs one file in
 * data_dir, and takes time in proportion to the change: with 1000 members, a few milliseconds for
 * one join, but tens or more for the first ring or the loss of a zone. With has_quorum_writes, it
 * also syncs a small file every ten seconds. HENGE_STOPPED: the node has
 * been destroyed, or this is a forked child. HENGE_NO_MEMORY: the next call tries again.
 * [may block, for disk writes] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_transfers_poll(struct henge_transfers *transfers, uint64_t now_ns, uint64_t *next_ns_out);

/* Takes the next event. Carry out events in order, because a range may be deleted and then fetched
 * again. HENGE_EMPTY: there is none until the next henge_transfers_poll, or fetches_max fetches are
 * in flight. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_transfers_next(struct henge_transfers *transfers, struct henge_transfer_event *event_out);

/* Repeats the FETCH event with the current sources, for example after one has failed.
 * HENGE_NOT_FOUND: the fetch has arrived or was cancelled. O(members). [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_transfers_find(struct henge_transfers *transfers, uint64_t id,
                     struct henge_transfer_event *event_out);

/* Reports that the keys of a fetch are stored as durably as an acknowledged write: a source may now
 * be told to delete them. If the sources that were up could not have supplied the range, the
 * arrival has no effect and the range is fetched again.
 *
 * HENGE_NOT_FOUND: the fetch was cancelled. HENGE_NO_MEMORY: call it again. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_transfers_arrived(struct henge_transfers *transfers, uint64_t id);

/* Reports that the engine's data is durable up to this version, which is any number that grows with
 * its commits. henge saves the highest every ten seconds and in henge_transfers_destroy, and
 * compares it with data_version at the next start. So it notices a database that was restored
 * without the rest of data_dir.
 *
 * Keep the number in the data, and report it only once it has been synced: no crash, compaction or
 * DELETE may lower it. Has no effect without has_quorum_writes. Any thread, until
 * henge_transfers_destroy. [non-blocking] */
HENGE_PUBLIC void henge_transfers_committed(struct henge_transfers *transfers,
                                            uint64_t data_version);

/* Returns whether this member owns and has all keys whose hashes are in (after, until], as of the
 * last henge_transfers_poll or henge_transfers_arrived. If the node has since seen changes that may
 * have outdated them, the answer errs towards false until the next poll. For one key, pass its
 * hash - 1 and its hash. [wait-free] */
HENGE_PUBLIC bool henge_transfers_has(const struct henge_transfers *transfers, uint64_t after,
                                      uint64_t until);

/* henge_transfers_has for worker threads. Call it between henge_reader_begin and henge_reader_end,
 * with the view of that read-side critical section; a pinned view is not enough. An arrival shows
 * after a later henge_transfers_poll. If the view is ahead of the last poll, the answer for a key
 * errs towards false. Any thread, until henge_transfers_destroy. To make this safe, an open section
 * retains each list of ranges that is replaced during it, in addition to its view. [wait-free] */
HENGE_PUBLIC bool henge_transfers_view_has(const struct henge_transfers *transfers,
                                           const struct henge_view *view, uint64_t after,
                                           uint64_t until);

/* Returns whether no old version of a key in (after, until] can come back: this member and all
 * other owners are up and complete, none has a fetch in flight, no other disk that may be read
 * again has data there, and all that has been so for keep_ms. Time during which the process was
 * paused, or did not poll for several seconds, starts that wait again. The answer is false for a
 * view that no poll has seen yet, and always without has_quorum_writes.
 *
 * To drop a tombstone, first confirm that every owner stores it durably, and then call this. If it
 * returns true, all owners may drop it. Call it as you would henge_transfers_view_has. Any thread,
 * until henge_transfers_destroy. [wait-free] */
HENGE_PUBLIC bool henge_transfers_view_is_settled(const struct henge_transfers *transfers,
                                                  const struct henge_view *view, uint64_t after,
                                                  uint64_t until);

/* Returns the state of this member's store as of the last henge_transfers_poll. Other members that
 * are down, and fetches of ranges that are already complete, do not affect it. With
 * has_quorum_writes or is_expendable, it becomes CHECKING without a poll as soon as the node
 * notices that it has lost its majority, was absent, or was paused for longer than the others
 * tolerate. No range is complete then. Any thread, until henge_transfers_destroy. [wait-free] */
HENGE_PUBLIC enum henge_transfers_state
henge_transfers_get_state(const struct henge_transfers *transfers);

/* Returns whether more than half of the known owners and holders are ALIVE, as of the last
 * henge_transfers_poll, and this node reaches a majority of the owners in the store's ring (see
 * henge_node_has_majority). A member that is down stays known until it is evicted or has handed off
 * its data, and across restarts if there is a data_dir. A node that knows of no other member is its
 * own majority, but one that is still fetching the member list has none, nor has one that waits for
 * henge_transfers_initialize or, with has_quorum_writes, for a new store's ring. Use it to refuse
 * requests on the minority side of a partition. It is not a fence: it follows failure detection,
 * and the majority may change its ring first. With has_quorum_writes on all members, only the
 * owners count, as for henge_node_has_majority. Once the node notices that it has lost its
 * majority, was absent or was paused for long, the answer is false at least until the next poll.
 * Any thread, until henge_transfers_destroy. [wait-free] */
HENGE_PUBLIC bool henge_transfers_sees_majority(const struct henge_transfers *transfers);

/* Returns how many members of the next ring are waited for, and writes the slots of the first
 * `room` of them. A member is waited for while it is down, lacks some of its ranges, or has yet to
 * fetch from this member. A JOINING member waits only for itself and others that are JOINING, and a
 * DRAINING one only for the owners of the ranges that it stores.
 *
 * If it returns 0 on every ACTIVE member, every key has all its replicas. After a minute of
 * waiting, the log names the members. O(members). [wait-free] */
HENGE_PUBLIC size_t henge_transfers_waits_for(struct henge_transfers *transfers,
                                              uint16_t *slots_out, size_t room);

/* Reports how far this node's own join or drain is, for display. Other nodes cannot know that,
 * because it is not gossiped. The percentage is a share of hash ranges, not of bytes. The text says
 * what the member is doing or waiting for, as in "waiting for n2 (down) to take over its data", and
 * fits in HENGE_REASON_BYTES. The report is renewed once a second, and can be garbled at that
 * moment. Of several stores, the least advanced one counts.
 *
 *   HENGE_NOT_FOUND  No store of this node is joining or draining, as of its last poll.
 *
 * HENGE_STOPPED. Any thread. [may block, about a millisecond] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_node_move_progress(struct henge_node *node,
                                                                         uint32_t *percent_out,
                                                                         char *text_out,
                                                                         size_t text_bytes);

/* Makes the node DRAINING, like henge_node_set_ring_state, but lets the drain finish even if fewer
 * owners than replicas remain, as long as one does. Every key then has fewer copies, and the
 * condition too_few_owners says so. That holds until the ring state is set again or the node
 * restarts. Any thread. See henge/node.h for status codes. [may block, about a millisecond] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_node_force_drain(struct henge_node *node);

/* Gives up the disks that the named members had before their present, empty ones, and no others. In
 * a store with a data_dir, a range that has lost too many of its disks stays unavailable, and the
 * condition disks_missing names their members. Call this only on an operator's request, once the
 * disks are gone for good: the writes that only they have are lost, so reads may return older
 * values, and deleted keys may return. With has_quorum_writes, a given-up disk is refused if it
 * comes back.
 *
 * It takes effect once this node's transfers have passed it on, so repeat it if this node stops
 * right afterwards. A call that fails gives up nothing:
 *
 *   HENGE_NOT_FOUND    A name is not that of a live member that is refilling an empty disk.
 *   HENGE_UNSUPPORTED  This node has no transfers.
 *
 * HENGE_STOPPED. Any thread. [may block, about a millisecond] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_node_give_up_disks(struct henge_node *node, const char *const *names, size_t count);

#ifdef __cplusplus
}
#endif
#endif
