/* henge/replica.h - a linearizable, replicated key-value store on top of your storage engine.
 *
 * The engine supplies local storage (henge/storage.h). This layer does the rest: it forwards each
 * operation to the key's primary, replicates it to a quorum, retries it through failovers, moves
 * data when the topology changes, repairs replicas and collects tombstones.
 * docs/replication/README.md is the guide, and replication/examples/replica.c is a complete store.
 *
 * Each member has one replica, with one shard per worker thread. henge/server.h creates both. In an
 * engine that has its own threads, a worker runs this whenever its shard's descriptor is readable,
 * after submitting operations, and at next_ns:
 *
 *     if (henge_shard_poll(shard, now_ns, &next_ns) != HENGE_OK) {
 *         ... the replica has stopped; henge_replica_reason says why ...
 *     }
 *
 * All callbacks run inside that call. One thread at a time may use a shard, and shards share no
 * lock on the request path. Other threads use henge_replica_submit. Shard 0 also runs the managed
 * topology (henge/topology.h), but leaves planning and disk writes to other threads. With
 * `threads = 0`, its poll does that work itself, and occasionally blocks to sync an epoch.
 *
 * Guarantees:
 *
 *   Linearizability  Each key behaves like a single register, regardless of crashes, pauses,
 *                    partitions and clocks. A result exposes only what is durable on a quorum.
 *                    With read leases (topology.lease_ms), a frozen clock can cause a stale read,
 *                    but never a lost write. The writes that HENGE_CHANGE_LOST puts at risk are
 *                    in doubt from then on: they may be gone, or reappear until overwritten.
 *   Damage           A record that a storage reports as damaged is never served or copied, and is
 *                    restored from the other owners. No write is lost unless two of its copies are.
 *   Expiry           An expired key never returns. The co-owners outvote one wrong wall clock, so
 *                    it makes no key expire more than 5 s early (docs/replication/expiry.md). Wrong
 *                    clocks break no other guarantee.
 *   Exact outcomes   An operation completes exactly once, within its timeout, as done, not executed
 *                    or in doubt. It is applied at most once.
 *   Order            Operations on one key that are submitted to one shard take effect in that
 *                    order, except that one in doubt may take effect at any later time.
 *   Availability     A key is available while a majority of its owners are healthy and connected,
 *                    directly or through a relay (docs/replication/README.md), and include its
 *                    primary. A primary that is much slower than its co-owners is replaced too,
 *                    unless its own load is the cause. Replacing one needs the topology store and
 *                    half of all owners. If all owners of some range are faulty, a faulty one may
 *                    have to remain a primary. So may one with a pinned view while another owner is
 *                    down or faulty. The condition keys_unavailable then reports it.
 *   Bounded memory   A shard holds at most memory_bytes_max, plus its queues to other members and
 *                    threads. A peer that is blocked or slow can hold only a part of that.
 *   Overload         An operation that would exceed its delay_ms_max is rejected before it costs
 *                    anything. Once operations time out, new ones are held back or rejected too, so
 *                    that those which start complete in time. */
#ifndef HENGE_REPLICA_H
#define HENGE_REPLICA_H

#include <henge/messenger.h>
#include <henge/storage.h>
#include <henge/topology.h>

#ifdef __cplusplus
extern "C" {
#endif

struct henge_replica; /* opaque: one per member */
struct henge_shard;   /* opaque: one per worker thread */
struct henge_ticket;  /* opaque: an operation that can be cancelled */

enum {
    HENGE_SHARDS_MAX = 128,
    HENGE_SERVICE_SHARDS = 65280 /* shard i uses this messenger service plus i */
};

/* The state of a key, according to its primary. */
struct henge_key_info {
    /* Zero if the key is absent. Each change gives it a newer version than it has ever had, even
     * before a deletion and whatever the clocks do, so a version can serve as a fencing token.
     * Recovery from a fault may also give an unchanged key a newer version. */
    struct henge_record_version version;
    uint64_t expires_ms; /* the key is deleted once now_ms exceeds this; 0: never */
    /* The primary's wall clock, or the time of the co-owners that outvote it, in milliseconds since
     * 1970. An operation waits until the clocks have been compared before it shows this. If only
     * two clocks are known and they disagree, a read gets the earlier one and a write the later
     * one. A key that has expired by that one alone appears to a write to have no time left. */
    uint64_t now_ms;
};

/* --- Read-modify-write --- */

/* The input of the application's update function. The bytes are valid during that call. */
struct henge_update {
    uint32_t command; /* as in the operation */
    const void *argument;
    size_t argument_bytes;
    const void *key;
    size_t key_bytes;
    const void *value; /* the current one; NULL if the key is absent */
    size_t value_bytes;
};

/* The update function calls these. Each copies its bytes, and replaces an earlier call's effect.
 * Without `set` or `delete`, the key is left unchanged. If the bytes exceed value_bytes_max, the
 * operation is not executed, and fails with HENGE_INVALID. [non-blocking] */
HENGE_PUBLIC void henge_update_set(struct henge_update *update, const void *value,
                                   size_t value_bytes);
/* See henge_update_set. [non-blocking] */
HENGE_PUBLIC void henge_update_delete(struct henge_update *update);
/* Sets the `value` of the operation's result. See henge_update_set. [non-blocking] */
HENGE_PUBLIC void henge_update_reply(struct henge_update *update, const void *reply,
                                     size_t reply_bytes);

/* Cancels the effects of all these calls, also of later ones. The operation is not executed, and
 * fails with HENGE_INVALID. [non-blocking] */
HENGE_PUBLIC void henge_update_reject(struct henge_update *update);

/* Likewise cancels the effects, but the function is called again a few milliseconds later, unless
 * the operation has timed out. Later operations on the key wait for it, and other keys do not. Use
 * it to spread slow updates over several polls. Earlier operations that share its round of
 * replication wait too, for up to a quarter of their timeout, and now_ms does not advance
 * meanwhile. [non-blocking] */
HENGE_PUBLIC void henge_update_postpone(struct henge_update *update);

/* Sets the key's expiry time, or clears it with 0. Without this call the key keeps the one that it
 * has, also after henge_update_set. A time that has passed deletes the key, and an absent key is
 * unaffected. See henge_terms for what the cluster needs. [non-blocking] */
HENGE_PUBLIC void henge_update_expire(struct henge_update *update, uint64_t expires_ms);
/* Returns the key's state before the update. An expired key is absent. [non-blocking] */
HENGE_PUBLIC struct henge_key_info henge_update_info(struct henge_update *update);
/* Returns whether a key with this expiry time would be deleted. Prefer it to a comparison with
 * now_ms, which is the later time while two clocks disagree. [non-blocking] */
HENGE_PUBLIC bool henge_update_has_passed(struct henge_update *update, uint64_t expires_ms);
/* Returns the version that the key gets if the update changes it. [non-blocking] */
HENGE_PUBLIC struct henge_record_version henge_update_next_version(struct henge_update *update);

/* --- The replica --- */

/* The disk space of a member. If its shards are on several disks, the capacity and the free space
 * are those of the disk that will fill up first, divided by its share of the shards. */
struct henge_space {
    uint64_t capacity_bytes;
    uint64_t free_bytes;   /* that new records can use */
    uint64_t stored_bytes; /* that the records of all shards occupy */
    /* If not 0, puts of larger values fail with HENGE_FULL. Set it if only small values can use all
     * of free_bytes, for example because they pass through a log that has less space. */
    uint64_t value_bytes_max;
};

/* A field of 0 has its default. */
struct henge_replica_options {
    size_t size_bytes;
    /* One storage per shard, which is copied. Set size_bytes in each. Members may have different
     * numbers of shards, but a member keeps its number for as long as it keeps its data. */
    const struct henge_storage *storages;
    uint32_t shards; /* 1..HENGE_SHARDS_MAX (1) */
    /* Usually from henge_topology_configure. The replica creates the topology, and sets the fields
     * that describe the disk. The store is closed even if henge_replica_create fails. May be NULL
     * on a member that has no topology store. */
    const struct henge_topology_options *topology;

    void *context; /* the first argument of the callbacks below */
    /* Executes HENGE_OP_UPDATE on the key's primary, which may be any shard of any member, and
     * returns the result's `code`. It may run several times for one operation, of which at most one
     * counts, so it must have no side effects. Without it, updates fail with HENGE_UNSUPPORTED. */
    uint32_t (*update)(void *context, struct henge_update *update);

    /* These limits should be the same on all members. While they differ, a storage may be given
     * records up to the highest ones. The update function only sees sizes within this member's. */
    uint32_t key_bytes_max;   /* at most 16 MiB (64 KiB) */
    uint32_t value_bytes_max; /* also of an argument and a reply; at most 64 MiB (1 MiB) */
    uint32_t timeout_ms;      /* of an operation that sets none (10000) */
    /* Per shard (256 MiB). It is raised if it would not hold a few of the largest operations. */
    uint64_t memory_bytes_max;

    /* What this member may receive, and separately send, for moving ranges, catching up and repair
     * (32 MiB, and at least 1 KiB per shard). It uses as little as a sixteenth while that work
     * slows requests down. Raise it to rebalance faster, at the cost of the requests' latency. */
    uint64_t stream_bytes_per_s;
    /* The pause between two repair passes (3600), each of which reads all of this member's keys,
     * and also its values if the storage can report damage. A pass also pauses for this long after
     * each minute of work, so by default it takes at most 2% of the time. Lower it to find damage
     * sooner. Missed writes do not wait for a pass. UINT32_MAX: only on request. */
    uint32_t repair_interval_s;
    /* The minimum age of a tombstone that is collected. By default that is an hour, or about 20
     * seconds if they pile up (docs/replication/README.md). Any value is safe. Set it so that a
     * disk which is rolled back by less than this can be repaired instead of refilled. While an
     * owner is short of disk space, a few seconds are enough. UINT32_MAX: never collect them. */
    uint32_t tombstone_age_s;

    /* Optional. Receives the topology's CHANGE_ENDED, PRIMARY_GAINED and PRIMARY_LOST events, on
     * shard 0. */
    void (*topology_event)(void *context, const struct henge_topology_event *event);

    /* Optional, for an application with one shard that converts from gossip mode while it runs.
     * The shard polls this messenger, of service 0, instead of creating one, and passes on the
     * events that are not its own: everything that arrives before the first epoch, and the ends of
     * the application's requests, whose contexts must be aligned pointers. Leave message_event NULL
     * in a process that will not serve in gossip mode, so that it reports not_initialized. */
    struct henge_messenger *messenger;
    void (*message_event)(void *context, const struct henge_message_event *event);

    /* Optional. Returns the time in nanoseconds on the clock that measures read leases
     * (topology.lease_ms), which is CLOCK_BOOTTIME by default. It must never go back, and must keep
     * running while the process or the machine is paused. Called on every shard's thread. */
    uint64_t (*lease_clock_ns)(void *context);

    /* Optional. Replaces henge_ring_hash, for example to give related keys the same owners. The top
     * bits select the partition and the low 32 bits the shard, so both must be spread evenly, and
     * few keys may share a whole hash unless the storage has scan_group. Called on every shard's
     * thread.
     *
     * A topology that is initialized by such members has partitions, and records `hash_id`. From
     * then on, a member with another ID, or without one, fails with HENGE_CONFLICT. */
    uint64_t (*hash)(const void *key, size_t key_bytes);
    uint32_t hash_id; /* with `hash`: any number but 0 that identifies the function */
    /* With `hash`: a power of two, 2^k, that limits the number of partitions, so that hashes with
     * the same top k bits have the same owners once the topology has first settled. It is recorded
     * too, and a later value is ignored. */
    uint32_t partitions_max;

    /* Optional. Corrects henge's measurement of the member's files and disks, which it finds in
     * `space`. For example, add the free pages inside the engine's files, and subtract what its log
     * and its compactions need. Without a data_dir or with a simulated clock, `space` is all zeros,
     * and a capacity of 0 turns the limits off. Called up to ten times a second on shard 0's
     * thread, so it must not block. */
    void (*measure_space)(void *context, struct henge_space *space);
    /* Optional. One per shard: the directory of its storage, or NULL if that is data_dir. Set it if
     * a shard may be on another disk, so that henge measures that one. The paths are copied. */
    const char *const *directories;

    /* Optional. Gives the application time to send its clients elsewhere when the member stops or
     * has drained. The member then keeps accepting operations, and forwards them once it has handed
     * over its primaries. When the other members have had time to learn that, this is called every
     * few milliseconds on shard 0's thread, until it returns true. Each call restarts the timeout
     * of the stop, so bound the wait. It is not called if the primaries cannot be handed over. */
    bool (*may_stop)(void *context);
};

/* Creates the replica, its shards and its topology. Each shard uses one messenger and two readers.
 * `reason_out` may be NULL.
 *
 *   HENGE_INVALID   An option is out of range, or a storage lacks a callback.
 *   HENGE_CONFLICT  The storages do not belong together or with data_dir, one is an old copy, or
 *                   the number of shards or the key hash has changed. Nothing was modified.
 *
 * Also fails like henge_topology_create and henge_messenger_create. [may block, for the disk] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_replica_create(struct henge_node *node, const struct henge_replica_options *options,
                     struct henge_replica **replica_out, char *reason_out, size_t reason_bytes);

/* Begins a graceful stop, which moves no ranges. The member finishes its operations, accepts no new
 * ones, and hands over its primaries, so that no operation on another member fails or is left in
 * doubt. Keep polling every shard until it returns HENGE_STOPPED, which takes at most timeout_ms.
 * See may_stop in the options for a more gradual stop. Any thread, including a signal handler.
 *
 * To remove the member instead, pass HENGE_RING_DRAINING to henge_node_set_ring_state. It stops by
 * itself once its ranges have moved, which needs more members than replicas. [non-blocking] */
HENGE_PUBLIC void henge_replica_stop(struct henge_replica *replica, uint32_t timeout_ms);

/* Frees the replica and its shards, which no thread may be polling. Unfinished operations get no
 * callback, and are in doubt. The engine must first complete or abandon all storage calls. Call it
 * before henge_node_destroy. [may block] */
HENGE_PUBLIC void henge_replica_destroy(struct henge_replica *replica);

/* Like henge_replica_destroy, but first completes the unfinished operations and scans with
 * HENGE_STOPPED. Their callbacks run on the calling thread, and cannot submit any more.
 * [may block] */
HENGE_PUBLIC void henge_replica_close(struct henge_replica *replica);

/* Explains why henge_shard_poll has failed, and what to do. Returns "" while the replica is running
 * and after a graceful stop. Any thread. [wait-free] */
HENGE_PUBLIC const char *henge_replica_reason(const struct henge_replica *replica);

/* Returns the topology, for its status and for requesting changes. Use it only on shard 0's thread,
 * and leave polling it and taking its events to the shard. [wait-free] */
HENGE_PUBLIC struct henge_topology *henge_replica_topology(struct henge_replica *replica);

/* Changes stream_bytes_per_s. 0 restores the default. Any thread. [non-blocking] */
HENGE_PUBLIC void henge_replica_set_stream_rate(struct henge_replica *replica,
                                                uint64_t bytes_per_s);

/* Starts a repair pass, in which this member copies whatever it lacks from the other owners. It has
 * ended once repairs_pending in the stats is 0. Any thread. [non-blocking] */
HENGE_PUBLIC void henge_replica_repair(struct henge_replica *replica);

/* --- Shards --- */

/* Returns NULL if the index is out of range. Any thread. [wait-free] */
HENGE_PUBLIC struct henge_shard *henge_replica_shard(struct henge_replica *replica, uint32_t index);

/* Returns the index of the shard that stores a key's hash (see options.hash) on a member with
 * this many shards. Any shard accepts any key, but this one saves a hop if its member is the key's
 * primary. Any thread. [wait-free] */
HENGE_PUBLIC uint32_t henge_shard_of(uint64_t hash, uint32_t shards);

/* Returns a descriptor that is readable when henge_shard_poll has work. Do not read from it or
 * close it. [wait-free] */
HENGE_PUBLIC int henge_shard_fd(const struct henge_shard *shard);

/* Does the shard's pending work. Times are CLOCK_MONOTONIC, and *next_ns_out is now_ns if work
 * remains. Poll promptly: a shard that stalls keeps its whole member from adopting an epoch. With
 * `threads = 0`, call henge_runtime_poll afterwards.
 *
 * Any status but HENGE_OK is final. This shard's operations have completed by then. Keep polling
 * the other shards until each has returned the same status, which completes theirs.
 *
 *   HENGE_STOPPED   After henge_replica_stop or a drain, or because the node has stopped.
 *   HENGE_CONFLICT  The member has to be refilled, but its storage has records from before it was
 *                   replaced or restored, or it joins with records that the cluster lacks. They
 *                   are left untouched. Or another process has taken the node's name
 *                   (henge/node.h), or the topology has another key hash.
 *   HENGE_SYSTEM    A storage could not save the member's identity.
 *
 * [non-blocking, except for the callbacks, the last poll of a stop, and with `threads = 0`] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_shard_poll(struct henge_shard *shard, uint64_t now_ns, uint64_t *next_ns_out);

/* --- Operations --- */

enum henge_operation_kind {
    HENGE_OP_GET = 0,
    HENGE_OP_EXISTS, /* a get that does not return the value */
    HENGE_OP_PUT,
    HENGE_OP_DELETE,
    HENGE_OP_UPDATE /* runs the update function */
};

enum henge_outcome {
    HENGE_DONE = 0,
    HENGE_NOT_EXECUTED, /* it has had no effect and never will, so it is safe to retry */
    HENGE_IN_DOUBT      /* it may have taken effect, or may do so later; never a get */
};

struct henge_result {
    enum henge_outcome outcome;
    /* HENGE_OK if it is done. Otherwise the cause:
     *   HENGE_TIMEOUT      No primary or no quorum could be reached in time, or it was cancelled.
     *   HENGE_GONE         The primary failed or was replaced while the operation was in flight.
     *   HENGE_FULL         The primary or too many other owners are down to their reserve of
     *                      disk space, or the primary has no memory for the result.
     *   HENGE_SYSTEM       Their storage has failed, or their copies of the key are damaged.
     *   HENGE_INVALID      A key, value or reply exceeds the primary's limits, or the update
     *                      function has rejected the operation.
     *   HENGE_UNSUPPORTED  The primary has no update function, its release lacks this kind, or
     *                      some member does not support expiry.
     *   HENGE_STALE        The key's version is not the if_version of henge_terms.
     *   HENGE_STOPPED      This replica has stopped. */
    enum henge_status status;
    bool existed;  /* the key had a value before the operation; not set for a put */
    uint32_t code; /* what the update function returned */
    /* A get's value, or an update's reply; NULL if there is none. Valid during the callback. */
    const void *value;
    size_t value_bytes;
};

struct henge_operation {
    size_t size_bytes;
    enum henge_operation_kind kind;
    uint32_t command; /* UPDATE: any number that the update function understands */
    const void *key;
    size_t key_bytes;
    const void *value; /* PUT: the value. UPDATE: the argument */
    size_t value_bytes;
    uint32_t timeout_ms; /* 0: that of the options */
    /* Called exactly once, from henge_shard_poll. It may submit further operations. */
    void (*done)(void *context, const struct henge_result *result);
    void *context;
    /* Optional. If the operation is expected to take longer than this because of those ahead of it,
     * it is rejected with HENGE_BUSY. Set it well above the latency of an idle cluster. Waiting for
     * a failover does not count. */
    uint32_t delay_ms_max;
    /* Optional. Receives a ticket for henge_shard_cancel, which is valid until `done` is called. */
    struct henge_ticket **ticket_out;
};

/* Starts an operation on any key, and copies its bytes. Poll afterwards; the operations submitted
 * before one poll share system calls and syncs. While there is no topology or no primary yet, they
 * wait. After any status but HENGE_OK, nothing was executed and `done` is not called.
 *
 *   HENGE_FULL     Backpressure: retry after an earlier operation of this shard has completed.
 *                  There is one, unless the allocator has failed. Operations for other primaries
 *                  may still be accepted.
 *   HENGE_BUSY     Overload: it would exceed delay_ms_max, or most of its timeout. Pass that on to
 *                  the client. Without delay_ms_max, the operation is accepted and waits instead.
 *   HENGE_INVALID  The key or the value is too large, or the operation is malformed.
 *   HENGE_STOPPED  The replica is stopping.
 *
 * [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_shard_submit(struct henge_shard *shard, const struct henge_operation *operation);

/* Additions to an operation. A field of 0 adds nothing. */
struct henge_terms {
    size_t size_bytes;
    /* The operation is executed only if the key has this version, which is zero for an absent key.
     * Otherwise it fails with HENGE_STALE. */
    bool is_conditional;
    struct henge_record_version if_version;
    /* PUT: the key expires this long after the primary's time, or else at this time. A put with
     * neither clears the expiry time.
     *
     * The first key with an expiry time waits for an epoch that enables expiry for good. That needs
     * henge_storage.allows_expiry on all members; until then, it fails with HENGE_UNSUPPORTED.
     * Afterwards, a member that lacks it cannot serve. */
    uint64_t ttl_ms, expires_ms;
    /* Receives the key's state after the operation, just before `done` is called. It is all zeros
     * if the operation has failed with another status than HENGE_STALE. */
    struct henge_key_info *info_out;
    /* If the key is absent, info_out receives a version for this absence instead of zero. A
     * condition on it fails if the key has existed since, even if it is absent again. The primary
     * keeps only a few thousand of these per shard, in memory, so the condition also fails after an
     * eviction, a failover or a move. Such a version is not a fencing token. */
    bool tracks_absence;
};

/* Like henge_shard_submit, and copies the terms too. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_shard_submit_with(struct henge_shard *shard, const struct henge_operation *operation,
                        const struct henge_terms *terms);

/* Like henge_shard_submit, but for any thread. The operation passes through a lock-free queue to
 * the shard that henge_shard_of names, and wakes it. `done` runs on that shard's thread, possibly
 * before this call returns. One thread's operations on one key take effect in order.
 *
 * An operation that the shard rejects completes as not executed, with HENGE_BUSY for both overload
 * and backpressure. After any status but HENGE_OK, `done` is not called.
 *
 *   HENGE_FULL     The shard has yet to take a sixteenth of memory_bytes_max from its queue, or the
 *                  allocator has failed. Retry later.
 *   HENGE_INVALID  As for henge_shard_submit, or ticket_out is set.
 *   HENGE_STOPPED  The replica is stopping, or has stopped.
 *
 * All calls must have returned before henge_replica_destroy. If the runtime has `threads = 0`, only
 * its thread may call this. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_replica_submit(struct henge_replica *replica, const struct henge_operation *operation);

/* Like henge_shard_submit_with, but for any thread. See henge_replica_submit. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_replica_submit_with(struct henge_replica *replica, const struct henge_operation *operation,
                          const struct henge_terms *terms);

/* Executes an operation, and waits for its result. Leave `done` NULL. `terms` may be NULL too. The
 * result's `value` is a copy, followed by a zero byte, which henge_result_release frees.
 *
 * A rejected operation is not executed, and has the status of henge_replica_submit, with HENGE_BUSY
 * for HENGE_FULL. If there is no memory for the copy, the status is HENGE_NO_MEMORY, and an update
 * is in doubt.
 *
 * A thread that polls a shard must not call this, because it would wait for itself. Inside a poll,
 * and with `threads = 0`, it fails with HENGE_INVALID. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK struct henge_result
henge_replica_execute(struct henge_replica *replica, const struct henge_operation *operation,
                      const struct henge_terms *terms);

/* Frees the value of a result of henge_replica_execute, if it has one. Any thread. [may block] */
HENGE_PUBLIC void henge_result_release(struct henge_result *result);

/* Says that nobody waits for the operation any longer. A read, or a write that has not been sent,
 * completes in the next poll, normally as not executed. A write that is in flight reports its real
 * outcome, so cancelling leaves nothing in doubt. If most callers give up, later operations are
 * rejected rather than made to wait that long. Poll afterwards. `ticket` may be NULL.
 * [non-blocking] */
HENGE_PUBLIC void henge_shard_cancel(struct henge_shard *shard, struct henge_ticket *ticket);

/* Returns the now_ms of henge_key_info that a write would get if this shard were its primary. It
 * needs no quorum. Returns 0 until the clock has been compared after a start or a step, which
 * happens only on a member that owns keys. [non-blocking] */
HENGE_PUBLIC uint64_t henge_shard_now_ms(struct henge_shard *shard);

/* --- Statistics --- */

/* Totals over all shards since the replica was created, unless a field describes the present. */
struct henge_replica_stats {
    size_t size_bytes;
    uint64_t operations_done, operations_not_executed, operations_in_doubt; /* submitted here */
    uint64_t operations_rejected;                                           /* when submitted */
    uint64_t operations_forwarded; /* to another member or shard, counting each attempt */
    uint64_t write_rounds;         /* that this member began as a primary */
    uint64_t read_rounds;          /* in which the other owners had to look up a key */
    uint64_t barrier_rounds;       /* in which they only confirmed the epoch */
    uint64_t rounds_failed;
    uint64_t writes_missed; /* that another owner did not confirm */
    uint64_t syncs, sync_ns;
    uint64_t storage_errors;
    uint64_t fetches_full, fetches_catching_up; /* ranges begun */
    uint64_t fetches_running;                   /* at present */
    uint64_t records_fetched;
    uint64_t records_dropped; /* because their range has moved */
    uint64_t ranges_dropped;  /* that had such records, counted by each shard */
    uint64_t stream_bytes_sent, stream_bytes_received; /* for fetches and repair */
    uint64_t stream_bytes_per_s;                       /* the budget at present */
    uint64_t repair_passes;                            /* completed by every shard */
    uint64_t repairs_pending;      /* at present: shards with a pass that is running or requested */
    uint64_t repair_failures;      /* comparisons with an owner that a pass had to skip */
    uint64_t records_repaired;     /* that this member lacked */
    uint64_t tombstones_collected; /* as their primary */
    uint64_t memory_bytes;         /* at present */
    uint64_t leased_reads;         /* that needed no round; reads of a key may share one */
    uint64_t damage_reports;       /* ranges that a storage has reported as damaged */
    uint64_t ranges_damaged;       /* at present: those that have not been restored yet */
    uint64_t ranges_unrecoverable; /* at present: those of them that no owner has intact */
    uint64_t records_verified;     /* whose values a repair pass has read */
    uint64_t keys_unsettled;       /* at present: those that some owner may lack, or in doubt */
    uint64_t rescans_pending;      /* at present: shards that have lost track of some such keys */
    uint64_t storages_unverified;  /* at present: those still being compared after a crash */
    uint64_t clock_offset_ms;      /* at present: from the co-owners' wall clocks, either way */
    uint64_t drops_pending;        /* at present: ranges that have moved away, for each shard */
    uint64_t scans_pending;        /* at present: parts of pages that it is reading as a primary */
    /* At present: for how long some shard has always had expired keys or tombstones to reclaim. */
    uint64_t garbage_lag_ms;
    uint64_t shards_limiting_writes; /* at present: because that garbage is accumulating */
    uint64_t tombstone_wait_ms; /* at present: the age of the oldest that cannot be collected yet */
    /* At present, as a primary: the age of the oldest write that a running owner lacks. */
    uint64_t peer_lag_seconds;
};
typedef struct henge_replica_stats henge_replica_stats_t;

/* Set size_bytes first. Any thread. [wait-free] */
HENGE_PUBLIC void henge_replica_stats(const struct henge_replica *replica,
                                      struct henge_replica_stats *stats_out);

#ifdef __cplusplus
}
#endif
#endif
