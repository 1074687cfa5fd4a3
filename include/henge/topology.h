/* henge/topology.h - a managed topology: one agreed ring, and one primary per key.
 *
 * By default, each node derives its ring from gossip. Under a managed topology, a few members, the
 * coordinators, record every change in a compare-and-swap store (henge/topology_store.h), and the
 * resulting epochs spread by gossip. A member that fails is marked down and keeps its ranges, so a
 * reboot moves no data. henge/primary.h has the request path, and docs/replication/topology.md is
 * the guide.
 *
 * Create a struct henge_topology on every member that stores data, and run this whenever its
 * descriptor is readable or next_ns has come:
 *
 *     struct henge_topology_event event;
 *     if (henge_topology_poll(topology, now_ns, &next_ns) != HENGE_OK) {
 *         return 1;
 *     }
 *     while (henge_topology_next(topology, &event) == HENGE_OK) {
 *         ... copy or delete a range ...
 *     }
 *
 * The cluster stays in gossip mode until it is initialized, by HENGE_CHANGE_INIT or `init_members`.
 * From then on, these events take the place of those of henge/transfers.h. A new member joins
 * automatically, and henge_node_set_weight and henge_node_set_ring_state request a change.
 *
 * A disk that is new to the topology must not contribute old records: their versions may be another
 * cluster's, and their keys may have been deleted since. henge cannot see the application's files,
 * so the application must do two things:
 *
 * - Save status.disk_id with its data, after henge_topology_create and whenever a poll changes it,
 *   and pass it back as options.disk_id. As long as it has saved none, it sets options.is_empty.
 * - When a poll yields a new status.refill_epoch, treat all records stored so far as old. Answer no
 *   request from them, and set them aside, or stop, before merging a FETCH. They may be the last
 *   copy: if refill_epoch returns to 0 without a FETCH, every other member with data was declared
 *   lost. The node admits no request, and yields no FETCH or DELETE, until the next poll or, with
 *   options.confirms_refill, until henge_topology_confirm_refill.
 *
 * A node has at most one struct henge_topology, which one application thread at a time may use. */
#ifndef HENGE_TOPOLOGY_H
#define HENGE_TOPOLOGY_H

#include <henge/node.h>
#include <henge/primary.h>
#include <henge/topology_store.h>

#ifdef __cplusplus
extern "C" {
#endif

struct henge_topology; /* opaque */

/* A field of 0 has its default. */
struct henge_topology_options {
    size_t size_bytes;
    /* Lets this member act as a coordinator and request changes. The struct is copied, and the
     * topology closes the store, even if henge_topology_create fails. May be NULL. */
    const struct henge_topology_store *store;
    /* Initialize the topology once this many members own keys, unless the cluster or the store has
     * one. 0: wait for HENGE_CHANGE_INIT. */
    uint32_t init_members;
    /* Owners per key: 1..HENGE_ROUTE_OWNERS_MAX (3). It is fixed at initialization, which is
     * refused unless it matches the owners' transfers or, without those, their own option. */
    uint32_t replicas;
    /* How long a member may be down before its ranges are re-replicated (600000). Keep it above the
     * duration of a reboot. UINT32_MAX: only on request. */
    uint32_t out_after_ms;
    uint32_t fetches_max; /* fetches in flight: 1..1024 (8) */
    uint32_t keep_ms;     /* how long a range stays stored after it has moved (60000) */
    /* The application's data is new or lost, or was restored from a backup. henge assumes this by
     * itself if there is no data_dir, or if data_dir is new. */
    bool is_empty;
    bool has_no_data;     /* the application stores nothing, so it gets no FETCH or DELETE */
    bool wants_primaries; /* deliver PRIMARY_GAINED and PRIMARY_LOST */
    /* Only read the status and make plans. The member never joins the roster, uses neither data_dir
     * nor a metadata pair, gets no events and cannot have a store. */
    bool is_observer;
    uint64_t disk_id; /* the status.disk_id that was saved with the application's data; 0: none */
    /* The application calls henge_topology_confirm_refill. Set it if old records cannot be set
     * aside before the next poll. A range that has lost all its copies then also gets a FETCH,
     * which has no sources and only drops the leftovers. Otherwise those are kept. */
    bool confirms_refill;
    uint8_t unused[7];
    /* The placement that this member chooses if it initializes the topology. Afterwards the record
     * decides, and a different value is only reported. */
    enum henge_placement placement;
    /* Limits the number of partitions, which otherwise grows with the cluster: a power of two, from
     * 2 to 65536 (65536). It is fixed when this member introduces partitions. */
    uint32_t partitions_max;
};

/* Resumes the epoch that data_dir has, if any. `options` and `reason_out` may be NULL. Uses one
 * reader, one subscription and one metadata pair of the node.
 *
 *   HENGE_INVALID   An option is out of range, or the node has a topology already.
 *   HENGE_CORRUPT   The topology file in data_dir is damaged.
 *   HENGE_CONFLICT  data_dir belongs to another cluster than the one that the node has joined. If
 *                   the node joins later, it logs that and admits no requests. Or data_dir does not
 *                   have options.disk_id, or was used with another ring_salt. Nothing was changed.
 *   HENGE_SYSTEM    data_dir cannot be read or written, or there are no descriptors left.
 *
 * May also return HENGE_FULL, HENGE_STOPPED or HENGE_NO_MEMORY. [may block, for the disk] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_topology_create(struct henge_node *node, const struct henge_topology_options *options,
                      struct henge_topology **topology_out, char *reason_out, size_t reason_bytes);

/* Call it before henge_node_destroy. The node admits no requests afterwards. [may block] */
HENGE_PUBLIC void henge_topology_destroy(struct henge_topology *topology);

/* Returns a descriptor that is readable when henge_topology_poll has work. Do not read from it or
 * close it. [wait-free] */
HENGE_PUBLIC int henge_topology_fd(const struct henge_topology *topology);

/* Syncs a new epoch to disk, reports this member's progress, and does a coordinator's work. Poll
 * promptly and outside any section: until then, this node rejects requests for the keys that a new
 * epoch has affected, and it may count as stalled (henge/watchdog.h). now_ns is the application's
 * monotonic clock. HENGE_STOPPED: the node has been destroyed. HENGE_NO_MEMORY: the next call tries
 * again. [may block, for disk writes] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_topology_poll(struct henge_topology *topology, uint64_t now_ns, uint64_t *next_ns_out);

/* Reports that no request can see the records from before status.refill_epoch any more, which lets
 * the node admit requests and fetch. Requests that were admitted earlier have all released their
 * views by the time the status shows that epoch. A process that restarts during a refill must
 * confirm it again, so save the epoch together with the act of setting the records aside. Poll
 * afterwards. HENGE_STALE: that is not the current refill_epoch. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_topology_confirm_refill(struct henge_topology *topology, uint64_t refill_epoch);

/* Lets another thread use the topology: makes the descriptor readable, and waits until the next
 * poll has run `function`, which may read the status, make plans and request changes. The result of
 * such a change is not delivered to the polling thread. A later call's function gets it from
 * henge_topology_next, which yields no other events there. Any thread but the polling one, as long
 * as the topology is not being destroyed.
 *
 *   HENGE_TIMEOUT  No poll began the function within timeout_ms, and none will.
 *   HENGE_BUSY     Another thread's call is waiting.
 *   HENGE_STOPPED  The node has been destroyed.
 *
 * [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_topology_call(struct henge_topology *topology,
                    void (*function)(void *context, struct henge_topology *topology), void *context,
                    uint32_t timeout_ms);

/* --- Events ---
 *
 * FETCH and DELETE remove versions by `drop_before`, so they can be carried out late and on any
 * thread. Every write that is admitted later has a version at or above that bound, and needs no
 * ordering against them. A fetched record keeps its old version, however, so there is one rule:
 *
 *     For each key, the drops and merges of events take effect in the order of the events, and a
 *     FETCH drops before it merges.
 *
 * So before a FETCH touches a range, wait for every DELETE and every cancelled FETCH that overlaps
 * it to finish, or abandon the rest of their work. A drop must compare and remove each version
 * atomically with respect to writes of that key. */

enum henge_topology_event_type {
    /* Merge the range from `sources_needed` of the sources, so that the higher version wins, and
     * call henge_topology_arrived. Each source must check henge_view_admit_fetch. If too few of
     * them answer, keep trying until the fetch is cancelled. If the member owns the range only in
     * the next ring, `drop_before` is not 0: first drop those versions. They are leftovers of an
     * earlier ownership, which no read may use, and which could bring back a deleted key. */
    HENGE_TOPOLOGY_FETCH = 0,
    HENGE_TOPOLOGY_CANCELLED, /* stop fetching; what is still needed comes in a later FETCH */
    /* Drop the versions below `drop_before`, if there are any. The member may own the range again
     * at any time, and the bound spares the writes that it admits then. */
    HENGE_TOPOLOGY_DELETE,
    /* This member advertises HENGE_RING_DRAINING, owns nothing any more, and may leave. A drain by
     * HENGE_CHANGE_DRAIN alone does not cause it, so the member keeps running and can rejoin. */
    HENGE_TOPOLOGY_DRAINED,
    /* This member has become the primary of the range, or has stopped being it. If the range's
     * fencing token changes, there is a LOST and then a GAINED. Use them to warm or drop caches;
     * they lag behind the view, so they are not a fence. */
    HENGE_TOPOLOGY_PRIMARY_GAINED,
    HENGE_TOPOLOGY_PRIMARY_LOST,
    HENGE_TOPOLOGY_CHANGE_ENDED, /* the result of henge_topology_change */
};

struct henge_topology_event {
    enum henge_topology_event_type type;
    /* CHANGE_ENDED: HENGE_OK if the changes were recorded, although their data may still be moving.
     * HENGE_STALE if `if_epoch` did not match, HENGE_REFUSED or HENGE_INVALID if they cannot be
     * made, and HENGE_TIMEOUT if the outcome is unknown. An ABORT that was recorded also ends
     * with HENGE_TIMEOUT, but with its `epoch`, if some keys still depend on its joiners. One that
     * succeeds has a `reason` if its joiners still hold data. */
    enum henge_status status;
    const char *reason;    /* CHANGE_ENDED; valid until the next call on the topology */
    uint64_t id;           /* FETCH, CANCELLED, CHANGE_ENDED */
    uint64_t after, until; /* the hashes in (after, until]; after == until is all of them */
    /* FETCH: to send to the sources. GAINED: the fencing token. CHANGE_ENDED: the new epoch. */
    uint64_t epoch;
    /* FETCH: this member has only missed the writes made in this epoch or later, so the sources may
     * skip older versions. 0: it needs everything. */
    uint64_t missed_since;
    uint32_t sources_count, sources_needed;
    /* Slots, best first. henge_members_by_slot fails for one that gossip does not list: treat it as
     * unreachable, and look it up again on each retry. */
    uint16_t sources[HENGE_ROUTE_OWNERS_MAX];
    /* FETCH, DELETE: drop the range's versions, including tombstones, whose epoch is below this.
     * Versions from gossip mode count as epoch 0. Only a FETCH can have 0, which drops nothing. */
    uint64_t drop_before;
    uint64_t unused[3];
};

/* Takes the next event. Carry out events in order. HENGE_EMPTY: there is none until the next poll.
 * [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_topology_next(struct henge_topology *topology, struct henge_topology_event *event_out);

/* Reports that a fetch's drop and merges are as durable as an acknowledged write. Poll afterwards.
 * HENGE_NOT_FOUND: the fetch was cancelled. HENGE_NO_MEMORY: call it again. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_topology_arrived(struct henge_topology *topology, uint64_t id);

/* --- Changes --- */

enum henge_change_kind {
    HENGE_CHANGE_INIT = 0, /* adopt the current ring; see also options.placement */
    HENGE_CHANGE_JOIN,     /* add `name`, even if it was taken out on request */
    HENGE_CHANGE_DRAIN,    /* move the ranges of `name` to the others */
    HENGE_CHANGE_WEIGHT,   /* give `name` the weight `weight` */
    HENGE_CHANGE_OUT,      /* like DRAIN, but preempts a change that has stalled */
    HENGE_CHANGE_REPLACE,  /* `new_name` takes over the tokens of `name`; also preempts */
    HENGE_CHANGE_ABORT,    /* undo the change in progress; its joiners may stop once it succeeds */
    HENGE_CHANGE_HOLD,     /* take no member out automatically, until RELEASE */
    HENGE_CHANGE_RELEASE,
    /* Rewrite a store that was wiped or restored from a backup, with an epoch far ahead. Every
     * member must answer, or be named by a LOST in the same call. It is refused if this member's
     * store is outdated or damaged while another coordinator reports a current one. */
    HENGE_CHANGE_RECOVER,
    /* `name` or its disk is gone for good: give up the writes that no other member has. Unless it
     * is running with an empty disk, it is also taken out as by OUT, once enough members remain.
     * Stop it first: members that are merely partitioned keep committing writes as a second
     * primary, and those writes are lost. */
    HENGE_CHANGE_LOST,
    /* Convert the placement from a ring to partitions, which moves most of the data. It can be
     * aborted while it is in progress, but not undone afterwards. */
    HENGE_CHANGE_PARTITION,
    /* Like HOLD, but also keeps a change of partitions that is in progress from taking further
     * steps, as a backup requires. That lasts until RELEASE, ABORT or RECOVER. */
    HENGE_CHANGE_PAUSE,
    /* Even out the partitions over the zones and members. It starts once every owner is up and no
     * hold is set. It is refused without partitions, and while a change is in progress. */
    HENGE_CHANGE_REBALANCE
};

/* As the `name` of HENGE_CHANGE_LOST: every member that is_empty. */
#define HENGE_EMPTY_MEMBERS "*"

struct henge_change {
    size_t size_bytes; /* set in every element */
    enum henge_change_kind kind;
    uint32_t weight;
    const char *name, *new_name;
};

/* Requests changes, which are recorded together or not at all. Those that move data run as one
 * batch, after any earlier ones. With partitions, the batch joins the change in progress at its
 * next step. A nonzero `if_epoch` must be the current epoch. After HENGE_OK, one CHANGE_ENDED with
 * this ID follows within timeout_ms (0: 10000). Poll afterwards.
 *
 *   HENGE_UNSUPPORTED  This member has no store.
 *   HENGE_BUSY         An earlier call has not ended.
 *   HENGE_INVALID      A change is malformed.
 *
 * [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_topology_change(struct henge_topology *topology, uint64_t if_epoch,
                      const struct henge_change *changes, size_t count, uint32_t timeout_ms,
                      uint64_t *id_out, char *reason_out, size_t reason_bytes);

/* What a set of changes would move. */
struct henge_topology_plan {
    size_t size_bytes;
    uint64_t epoch;     /* on which the plan is based */
    uint64_t ranges;    /* that get a new owner */
    double copies;      /* data to transfer, as a multiple of one full copy of all keys */
    uint32_t receivers; /* members that fetch */
    uint32_t unused;
    /* With HENGE_CHANGE_LOST, as fractions of all keys: those that lose a majority of their owners,
     * and with it perhaps their latest writes, and those among them that lose all owners.
     * HENGE_CHANGE_RECOVER may lose writes to all keys after a fork, or if a missing disk may hold
     * a later record. */
    double may_lose_writes, loses_all_data;
    /* With HENGE_CHANGE_RECOVER: the store has lost the record and every member has restarted, so
     * nothing shows whether their disks are backups. The fractions assume that they are not. */
    bool may_be_rolled_back;
    uint8_t padding[7];
};
typedef struct henge_topology_plan henge_topology_plan_t;

/* Checks changes against this node's epoch without making them, and needs no store. Fails and gives
 * a reason as their CHANGE_ENDED would, unless the store is at fault. O(virtual nodes). [may block:
 * allocates] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_topology_plan(struct henge_topology *topology, const struct henge_change *changes,
                    size_t count, struct henge_topology_plan *plan_out, char *reason_out,
                    size_t reason_bytes);

/* The same against a view of the topology's node, which the caller has pinned (henge_view_pin). A
 * plan for a large cluster takes a while, so use this to keep it off the polling thread. Any
 * thread, as long as the topology is not being destroyed. [may block: allocates] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_topology_plan_view(const struct henge_topology *topology, const struct henge_view *view,
                         const struct henge_change *changes, size_t count,
                         struct henge_topology_plan *plan_out, char *reason_out,
                         size_t reason_bytes);

/* --- Status, as of the last poll. Set size_bytes; strings are valid until the next poll. --- */

enum henge_store_health {
    HENGE_STORE_UNKNOWN = 0, /* no coordinator is reachable, or none has tried yet */
    HENGE_STORE_OK,
    HENGE_STORE_UNREACHABLE,
    HENGE_STORE_DENIED,       /* the credentials were rejected */
    HENGE_STORE_CORRUPT,      /* the record is damaged, oversized or in a newer format */
    HENGE_STORE_FOREIGN,      /* the record belongs to another cluster */
    HENGE_STORE_BEHIND,       /* wiped, restored or forked: see HENGE_CHANGE_RECOVER */
    HENGE_STORE_FULL,         /* a quota or a size limit prevents writes */
    HENGE_STORE_MISSING,      /* its ConfigMap does not exist and cannot be created */
    HENGE_STORE_UNSUPPORTED,  /* the server lacks the API, such as etcd's JSON gateway */
    HENGE_STORE_MISCONFIGURED /* the coordinators' credential files are unusable */
};

struct henge_topology_status {
    size_t size_bytes;
    uint64_t cluster_id, epoch;
    uint32_t replicas;
    uint32_t members, down, catching_up, empty;
    uint32_t queued;       /* changes that wait for the one in progress */
    uint64_t change_epoch; /* in which the change in progress began; 0: there is none */
    double progress;       /* of that change, 0..1 */
    uint32_t waiting_for;  /* members that keep it from switching */
    bool is_held;
    bool is_ready; /* this member has synced the epoch, and the epoch knows this process */
    /* All members are up, have caught up, have no lag_seconds and are HENGE_PRESENCE_RECORDED, none
     * reports a stall, a failing link or damaged ranges that it has yet to restore, no change is
     * pending, and the store is HENGE_STORE_OK. If a coordinator cannot use the store, two others
     * can. It is then safe to stop one member. */
    bool is_settled;
    enum henge_store_health store;
    const char *store_reason; /* "" if there is no problem, or only another member knows it */
    const char *coordinator;  /* "" if there is none */
    uint64_t disk_id;         /* identifies this member's data_dir; 0 for an observer */
    uint64_t refill_epoch;    /* in which this disk was recorded as empty; 0 once it is refilled */
    uint32_t unrecorded;      /* members whose failure or restart the epoch does not reflect */
    /* The safest next step that works in this state, for people; "" if there is none. */
    const char *advice;
    /* What the change in progress has copied. Only henge/replica.h counts bytes, so this is 0 if a
     * receiver has made progress without it. */
    uint64_t moved_bytes;
    /* An estimate of the time until that change switches, from its slowest receiver's average rate.
     * It assumes that the wall clocks agree. 0: it is too early, or the change is blocked. */
    uint64_t remaining_ms;
    /* As henge_ring_partitions, for the current and the next ring. 0: the placement is a ring. */
    uint32_t partitions, next_partitions;
    /* A coordinator has read the store, and found no topology. An epoch of 0 does not prove that:
     * the members may have started without their volumes. So an application that has no data must
     * wait for this before it serves in gossip mode. It can revert if the store was wiped, once
     * a member that still has the topology is found. */
    bool is_unmanaged;
    uint8_t unused[7];
};
typedef struct henge_topology_status henge_topology_status_t;

enum henge_roster_status { HENGE_ROSTER_UP = 0, HENGE_ROSTER_CATCHING_UP, HENGE_ROSTER_DOWN };

/* What gossip says about a member. It differs from the roster until an epoch records it, which
 * needs the store and enough live members. */
enum henge_presence {
    HENGE_PRESENCE_RECORDED = 0, /* alive, with the process and the disk that the epoch names */
    HENGE_PRESENCE_SUSPECT,      /* the same, but suspected */
    HENGE_PRESENCE_GONE,         /* dead, left or unknown */
    HENGE_PRESENCE_SILENT,       /* has no struct henge_topology, or cannot write to data_dir */
    HENGE_PRESENCE_RESTARTED,
    HENGE_PRESENCE_OTHER_DISK
};

struct henge_roster_member {
    size_t size_bytes;
    const char *name, *zone;
    const char *tokens_of; /* the name from which its tokens are derived */
    /* Before and after the change in progress; 0: not an owner. A joiner's weight is 0 until its
     * join has ended, although steps give it partitions earlier: see `owns_keys`. */
    uint32_t weight, next_weight;
    enum henge_roster_status status;
    uint64_t status_epoch;
    /* It has lost its disk, and has not fetched its ranges again. With HENGE_PRESENCE_OTHER_DISK,
     * the epoch may not record that yet. */
    bool is_empty;
    bool is_lost; /* HENGE_CHANGE_LOST */
    bool is_fetching;
    double progress; /* of its fetches, 0..1 */
    enum henge_presence presence;
    bool is_in_other_zone;  /* it advertises another zone than `zone` */
    uint64_t fetched_bytes; /* behind `progress`, while it is_fetching; 0: unknown */
    /* It is in the current ring, so keys depend on it. Unlike `weight`, this shows that a joiner
     * holds data from its first step on. */
    bool owns_keys;
    uint8_t unused[7];
    /* How far its copy is behind although it is up: the age of the oldest write that it lacks, and
     * a lower bound on the number of such keys. Both are 0 until that age is 10 s. Only
     * henge/replica.h measures them. */
    uint32_t lag_seconds, lag_keys;
};

struct henge_history_entry {
    size_t size_bytes;
    uint64_t epoch;
    uint64_t time_ms; /* on the proposer's wall clock */
    const char *proposer;
    const char *summary; /* such as "down: kv-2" */
};

/* [non-blocking] */
HENGE_PUBLIC void henge_topology_status(struct henge_topology *topology,
                                        struct henge_topology_status *status_out);
/* The roster, in name order. HENGE_NOT_FOUND: the index is past the end. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_topology_member_at(struct henge_topology *topology, size_t index,
                         struct henge_roster_member *member_out);
/* The live members that have a store, in name order. Any of them can request changes.
 * HENGE_NOT_FOUND: the index is past the end. O(members). [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_topology_store_member_at(struct henge_topology *topology, size_t index,
                               char name_out[HENGE_NAME_BYTES]);
/* The last 64 epochs, newest first. HENGE_NOT_FOUND: the index is past the end. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_topology_history_at(struct henge_topology *topology, size_t index,
                          struct henge_history_entry *entry_out);

/* Returns "ok", "unreachable" and so on. Any thread. [wait-free] */
HENGE_PUBLIC const char *henge_store_health_text(enum henge_store_health health);

#ifdef __cplusplus
}
#endif
#endif
