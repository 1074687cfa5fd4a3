/* state.h - the state behind henge/replica.h. docs/replication/README.md has the design.
 *
 * A shard belongs to the thread that polls it. Shards communicate only through struct
 * henge_replica and struct handoff, and share no lock on the request path. Each file calls only
 * those listed before it:
 *
 *   memory/       blocks.c            the shard's memory pool
 *   rules/        *.c                 objects that decide, and never see the shard
 *   wire/         wire.h              the messages between shards
 *   records/      damage.c            the ranges in which records may have been lost
 *                 listing.c           bounds the results of scans
 *   state/        fence.c             pinned views, and admission
 *   tasks/        pacer.c             the bandwidth and memory of background work
 *                 tasks.c             timers, and the time of background work
 *   network/      peers.c             other shards, and the requests sent to them
 *                 parcels.c           requests to the other shards of this member
 *                 answers.c           the answers to their requests
 *                 relay.c             detours around a failing link
 *                 routes.c            which connection a forwarded request uses
 *   storage/      garbage.c           notes tombstones, and keys that expire
 *                 engine.c            calls to the engine
 *                 batch.c             the queue of writes
 *                 commit.c            the group commit
 *                 walker.c            pages through a range, for background work
 *   space/        *.c                 disk space
 *   load/         *.c                 measures latency, and finds hot keys and the number of keys
 *   recovery/     trust.c             when a primary may rely on its own copy
 *                 outage.c            which writes may need an owner that is marked down
 *                 watch.c             which keys are listed during a scan
 *                 missed.c            how far each owner is behind
 *                 track.c             lists the versions that may be unsettled
 *                 notices.c           settles acknowledged writes, and notifies the other owners
 *                 list_file.c         keeps the list across a graceful stop
 *                 checkpoint.c        raises the floor, and advances the serial
 *                 receipt_file.c      keeps the disk's history, and the co-owners' receipts
 *                 issuer.c            gives receipts for tombstones
 *                 removals.c          obtains them before a tombstone is removed
 *                 witness.c           checks them after a restart
 *                 collect.c           a new primary collects the owners' lists
 *                 catch_up.c          a returning member collects the primaries' lists
 *   requests/     serve.c             an owner's side of a round
 *                 findings.c          what the owners have answered to a READ
 *                 round.c             one request to all owners of a key
 *                 lag.c               notices an owner that is much slower than the others
 *                 handover.c          lets a former primary finish its writes
 *                 lease.c             lets a primary read without a round
 *                 clocks.c            compares the wall clock with those of other owners
 *                 operation_terms.c   conditions and expiry times of operations
 *                 absences.c          versions for absent keys
 *                 queue.c             the operations on one key
 *                 waiting.c           keys that wait for memory or for a retry
 *                 background_turns.c  lets background work use a key's queue
 *                 apply.c             applies operations to a value
 *                 primary.c           executes them: the linearizability protocol
 *   scans/        candidates.c        the keys that a page of a scan may return
 *                 survey.c            asks the other owners for theirs
 *                 read_part.c         reads them on their primary
 *                 gather.c            assembles a page from such parts
 *   dispatch/     forward.c           sends operations to another primary
 *                 dispatch.c          chooses where they execute, and enforces deadlines
 *                 parcel_handler.c    handles the parcels that arrive
 *   background/   source.c            serves pages of a range
 *                 copy.c              copies what this shard lacks in a range
 *                 purge.c             removes the old versions in a range
 *                 digest.c            sums up the records from before replication
 *                 jobs.c              carries out this shard's part of an order
 *                 rescan.c            lists the records that the list has lost
 *                 shortfall.c         finds the listed versions that are not stored
 *                 restore.c           restores the damaged ranges
 *                 scrub.c             periodic and requested repair passes
 *                 settle.c            settles the other entries, which repairs missed writes
 *                 reclaim.c           deletes an expired key, or collects a tombstone
 *                 sweep.c             finds the garbage that is due, and paces that
 *   member/       orders.c            work that shard 0 hands to all shards
 *                 epoch_file.c        an epoch that all storages have saved
 *                 lease_file.c        keeps the promises of leases across a restart
 *                 stamp.c             voids the floors after a downgrade
 *                 identity.c          ties the storages to the member's disk
 *                 stop.c              the graceful stop
 *                 behind.c            advertises the owners that are behind
 *                 monitor.c           statistics, metrics and conditions
 *                 member.c            drives the topology
 *   Simulations   verify.c            checks the shard after each poll
 *   Public        scan.c, submit.c, intake.c, shard.c, replica.c
 *
 * Running out of memory is a normal result everywhere: the work is rejected or retried. */
#ifndef REPLICATION_LIB_REPLICA_STATE_STATE_H
#define REPLICATION_LIB_REPLICA_STATE_STATE_H

#include "base/assert.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/list.h"
#include "base/log.h"
#include "base/log_pace.h"
#include "base/mailbox.h"
#include "base/map.h"
#include "core/node/counters.h"
#include "core/node/views/view.h"
#include "core/managed/record/copy_report.h"
#include "core/service/service.h"
#include "henge/health.h"
#include "henge/members.h"
#include "henge/replica.h"
#include "henge/watchdog.h"
#include "replication/lib/mutant.h"
#include "services/messenger/extensions.h"
#include "replication/lib/replica/memory/lists.h"
#include "replication/lib/replica/records/damage.h"
#include "replication/lib/replica/records/expiry.h"
#include "replication/lib/replica/records/listing.h"
#include "replication/lib/replica/records/newest.h"
#include "replication/lib/replica/rules/budgets.h"
#include "replication/lib/replica/rules/continuity.h"
#include "replication/lib/replica/rules/floor.h"
#include "replication/lib/replica/rules/flows.h"
#include "replication/lib/replica/rules/gap.h"
#include "replication/lib/replica/rules/retry_budget.h"
#include "replication/lib/replica/rules/scan_budget.h"
#include "replication/lib/replica/rules/sync_limit.h"
#include "replication/lib/replica/rules/throttle.h"
#include "replication/lib/replica/rules/unsettled.h"
#include "replication/lib/replica/rules/votes.h"
#include "replication/lib/replica/state/barrier_state.h"
#include "replication/lib/replica/state/clock_state.h"
#include "replication/lib/replica/state/garbage_state.h"
#include "replication/lib/replica/state/mail_state.h"
#include "replication/lib/replica/state/lag_state.h"
#include "replication/lib/replica/state/leases.h"
#include "replication/lib/replica/state/list_state.h"
#include "replication/lib/replica/state/load_state.h"
#include "replication/lib/replica/state/missed_state.h"
#include "replication/lib/replica/state/receipt_state.h"
#include "replication/lib/replica/state/recovery_state.h"
#include "replication/lib/replica/state/scan_state.h"
#include "replication/lib/replica/state/space_state.h"
#include "replication/lib/replica/state/task_state.h"
#include "replication/lib/replica/wire/wire.h"
#include "replication/lib/topology/member/extensions.h"

enum { CACHE_LINE_BYTES = 128, QUEUE_BUCKETS = 1 << 13 };
enum { STREAM_BYTES_PER_S = 32 << 20, OPERATIONS_MAX = 1 << 16, MESSENGER_REQUESTS_MAX = 1 << 17 };

struct fence {
    /* shard->view stays pinned. So does this view, until its holds have been released. */
    const struct henge_view *previous;
    uint64_t holds, previous_holds;
    uint64_t switched_ns; /* when `previous` was replaced */
    bool is_lenient;      /* a handover is in progress: writes are also admitted under `previous` */
};

struct peers {
    struct peer *by_slot;
    uint32_t slots_capacity;
    struct map link_index; /* slot and shard -> index in `links` */
    struct peer_link **links;
    uint32_t links_count, links_capacity;
    struct list_link calls;     /* all but the writes of the links */
    struct list_link unblocked; /* the links on which blocked ballots should be tried again */
    struct list_link unsent;    /* answers that await HENGE_MESSAGE_WRITABLE */
    uint64_t unsent_expiry_ns;  /* a lower bound on their deadlines */
    bool has_unflushed;
};

struct relaying {
    struct list_link calls;
    uint64_t write_epoch; /* in which this shard last sent a write through a relay */
    /* The newest tombstone that it was asked to remove, by the sender's slot modulo the size. */
    struct henge_record_version forgotten[BUDGET_IDS];
};

struct storage {
    struct henge_storage engine;
    struct list_link running, completed; /* `running` is in the order in which they began */
    struct mailbox completed_elsewhere;  /* on other threads */
    _Atomic uint64_t unreserved_bytes;   /* relaxed: results of gets that no budget covers yet */
    uint64_t calls_begun, watched_call;
    uint64_t gets_running;
    uint32_t listed_records_max;        /* by one scan; only tests lower it */
    uint64_t load_period, gets_done[2]; /* in this period, and in the one before it */
    struct henge_watchdog *watchdog;    /* times the oldest call other than a sync */
    struct log_pace error_log, damage_log;
    struct byte_buffer unreadable; /* the key of a failed get, which is retried until it succeeds */
    struct task probe;
    struct task write_probe;

    /* Damage is discarded one range at a time, while the calls that have found some are parked. */
    enum { DISCARD_NONE = 0, DISCARD_SAVING, DISCARD_DUE, DISCARD_RUNNING } discard;
    struct hash_range discarded; /* the last range */
    uint64_t discard_steps;      /* advances when a discard begins, and when it ends */
    struct list_link parked;
    bool is_writing;             /* the engine has a write in flight */
    struct hash_range restoring; /* see storage_begin_restore */
    uint64_t damage_sequence;    /* shard->sequence at the last report */
    struct damage damage;
    struct damage given_up; /* by the operator; discarded before the first write */
    struct damage_file damage_file;
    struct newest newest;
};

struct commit {
    struct list_link queued, applied, syncing, spare; /* batches, in the order of their states */
    struct batch *applying;
    struct batch *lowering; /* makes a lower floor durable; nothing else is applied meanwhile */
    enum henge_status lowering_status; /* of the last such batch */
    uint32_t spare_count;
    bool is_syncing, is_dirty;
    uint64_t sync_began_ns;
    struct sync_limit limit;
    uint64_t failures; /* each may have lost the unsynced writes */
};

struct handover {
    uint64_t hold;              /* 0: none is in progress */
    uint32_t awaited;           /* answers */
    struct list_link questions; /* other shards' queries about this one's writes */
};

#define TICK_NS (5 * NS_PER_MS)
enum { WHEEL_TICKS = 16 };

struct queues {
    /* Each queue is in one of these: a timing wheel for its next review, or due for one now. */
    struct list_link wheel[WHEEL_TICKS], due;
    uint64_t tick;    /* the last whose reviews have been made due */
    uint64_t held_ns; /* when a new operation was last held */
    uint32_t count;
    bool has_blocked; /* may be true although none is */
    struct list_link scheduled;
    struct list_link blocked[BUDGETS_AWAITED * BUDGET_USERS]; /* each in order of arrival */
    uint32_t blocked_cursor;                                  /* the list that is served first */
    struct key_queue *buckets[QUEUE_BUCKETS];
    struct absences *absences; /* NULL until one is tracked */
};

/* A walk over the damaged ranges. */
struct restore {
    struct task task;   /* must be first */
    uint64_t rested_ns; /* when the next one may begin */
    uint64_t cursor;
    uint32_t unrecoverable; /* pieces */
    bool is_running, is_at_end, has_restored;

    /* The current piece. */
    struct hash_range piece;
    struct henge_route route;
    uint32_t owner; /* the one that is being copied */
    uint64_t rings_epoch, failures;
    uint32_t down; /* a bit for each owner that was marked down before the first copy */
    /* These describe the other owners so far. Only one in `down` can be skipped. */
    uint32_t intact;
    bool has_loss, has_current, has_skipped;
    struct copy *copy;
    struct shortfall *shortfall; /* NULL unless the list makes up for those that are down */
};

/* operation_terms.c: whether all members allow expiry, as of this view. */
struct expiry_support {
    uint64_t view_number;
    bool is_possible;
};

struct henge_shard {
    struct henge_replica *replica;
    uint32_t index;
    int fd; /* of shard 0, which owns it; otherwise -1 */
    struct henge_messenger *messenger;
    struct henge_reader *reader;
    struct henge_watchdog *watchdog;
    struct blocks blocks;

    uint64_t now_ns, next_ns;      /* of the current poll */
    uint64_t polled_ns;            /* when it began by the runtime's clock, to notice pauses */
    uint64_t wall_offset_ns;       /* see shard_steady_ns */
    const struct henge_view *view; /* the latest as of that poll */
    uint64_t epoch;                /* of the view */
    uint32_t self;                 /* this member's slot */
    bool is_open;                  /* the storages have saved the disk's identity */
    bool has_down_member;          /* in that epoch */

    struct tasks tasks;
    struct throttle throttle;
    struct fence fence;
    struct peers peers;
    struct parcels parcels;
    struct relaying relaying;
    struct storage storage;
    struct commit commit;
    uint64_t withheld_ns; /* until when nothing is applied after a pause; 0: there was none */
    struct shard_space space;

    struct floor floor;
    struct gap gap;
    struct continuity continuity;
    struct unsettled unsettled;
    struct readiness readiness;
    struct checkpoint checkpoint;
    struct notices notices;
    struct collection collection;
    struct catch_up catch_up;
    struct settling settling;
    struct retry_budget retry_budget;

    struct checks checks;
    struct list_link reads;                /* serve.c */
    struct list_link rounds, ended_rounds; /* round.c; oldest first */
    struct barriers barriers;
    struct lag lag;
    struct handover handover;
    struct leases leases;
    struct expiry_support expiry_support;
    struct scans scans;
    struct list_link origins; /* forward.c */
    uint64_t forwarded_ns;    /* when the last FORWARD arrived */
    uint64_t submitted_ns;    /* the time of the operations submitted since the last poll, or 0 */
    counter overdue_ns;       /* when an attempt last took a second or more */
    uint64_t sequence;        /* of the last version */

    struct list_link servings; /* source.c */
    uint64_t servings_bytes;   /* of their requests */
    struct list_link pulls;    /* struct pull_window */
    uint32_t stripes_running;  /* stripes.c */
    uint32_t page_bytes;       /* copy.c adapts it to the network */
    counter operations_failed; /* not executed, for a cause other than their condition */
    counter pages_done;        /* shows that copies and purges make progress */
    struct list_link jobs;
    uint64_t orders_seen, last_order; /* replica->orders_version, and the last order taken */
    bool has_job_changes;
    struct rescan *rescan;
    struct restore restore;
    struct scrub *scrub;
    struct clocks clocks;

    bool is_stopping, is_closed;
    uint64_t handed_over_ns;    /* since when it has had no primaries; 0: it still has some */
    _Atomic uint32_t stop_step; /* enum stop_step; relaxed, and followed by a wake-up */

    uint64_t walks_to_skip; /* verify.c */

    counter stats[COUNTERS_OF(struct henge_replica_stats)];
    struct budgets budgets;
    struct flows flows;
    struct queues queues;
    struct shard_load load;
    struct garbage garbage;
    struct missed missed;
    struct removals removals;
    struct receipt_file receipt_file;
    struct announcements announcements;
    struct issuer issuer;

    alignas(CACHE_LINE_BYTES) struct handoff handoff;
};

struct last_change {
    uint64_t value, ns; /* 0: it has never changed */
};

struct monitor {
    uint64_t sample_ns;
    struct last_change pages, storage_errors, in_doubt, not_executed, rejected;
    uint64_t damage_reports;
    bool is_failing;           /* as reported to the node */
    struct copy_report behind; /* as last advertised */
    uint64_t behind_refresh_ns;
};

/* Writes one of the member's small files in data_dir. */
struct file_job {
    struct offload offload;
    const struct henge_config *config;
    uint64_t disk_id, epoch; /* epoch_file.c */
    int error;
};

/* What only shard 0 uses. */
struct local_member {
    struct henge_topology *topology;
    uint64_t topology_ns, polled_ns;
    uint64_t counted_ns;  /* when the topology last got the fetches' byte counts */
    uint64_t view_number; /* of which the other shards have been notified */
    struct henge_storage_state saved;
    struct order *identity_order;
    uint64_t inspected_refill, confirmed_refill;
    uint64_t attempted_epoch; /* the last that the storages were asked to save */
    uint64_t unwritten_epoch; /* that they have saved, and NAME.storage lacks; or 0 */
    struct file_job epoch_job, lease_job;
    uint64_t epoch_retry_ns;
    bool is_epoch_failing;
    bool has_old_records;
    uint64_t lease_wait_ns;  /* when the previous process's promises end; 0: they have */
    uint32_t saved_lease_ms; /* as found in data_dir */
    struct monitor monitor;
    uint64_t stop_began_ns; /* 0: it is not stopping */
    bool has_withdrawn;
    bool has_requested_expiry;
    bool has_deferred_event; /* there was no memory for its order */
    struct henge_topology_event deferred_event;
};

/* The atomics are read by every poll, and written rarely. Each write is followed by waking the
 * shards, which orders it (messenger_wake), so they are relaxed unless noted. */
struct henge_replica {
    struct henge_node *node;
    struct service_env *env;
    struct henge_replica_options options; /* with defaults, and without the arrays */
    struct henge_shard *shards[HENGE_SHARDS_MAX];
    bool is_advertised;
    bool allows_expiry;  /* all storages do */
    bool collects_early; /* the application has not set tombstone_age_s */
    /* routes.c. With more other members than this, forwarding to each shares a connection. */
    uint32_t direct_members_max;
    uint32_t
        first_gateway; /* differs between members, which spreads them over a primary's shards */

    _Atomic uint32_t status; /* enum henge_status; release and acquire, for `reason` */
    _Atomic bool is_open, has_no_successor;
    _Atomic bool is_outdated;  /* a storage is a copy that may lack a collected deletion */
    _Atomic bool is_released;  /* the stop no longer waits for options.may_stop */
    _Atomic bool is_closing;   /* a graceful stop is about to end */
    _Atomic bool wants_expiry; /* a write is waiting for it */
    counter stop_timeout_ms;   /* plus 1; 0: no stop was requested */
    counter stream_bytes_per_s;
    counter repair_requests;
    counter orders_version;
    counter storage_status; /* of a recent failure of a storage, or 0 */
    _Atomic bool has_finished_orders;
    char reason[HENGE_REASON_BYTES];
    struct member_space space;

    pthread_mutex_t lock; /* of the list */
    struct list_link orders;
    uint64_t orders_issued;

    alignas(CACHE_LINE_BYTES) struct scan_budget scan_budget;
    alignas(CACHE_LINE_BYTES) struct memory memory;
    struct local_member member;
};

#define STAT(shard, field)                                                                         \
    (&(shard)->stats[offsetof(struct henge_replica_stats, field) / sizeof(uint64_t)])
#define COUNT(shard, field, more) counter_add(STAT(shard, field), more)

/* Call this only during a poll. */
static inline void shard_wake_at(struct henge_shard *shard, uint64_t ns) {
    shard->next_ns = time_earlier(shard->next_ns, ns);
}

/* The wall clock as of the shard's first poll, plus the time that has elapsed since. Versions never
 * go back, so they would follow a wall clock that is briefly ahead into the future for good. */
static inline uint64_t shard_steady_ns(const struct henge_shard *shard) {
    return shard->now_ns + shard->wall_offset_ns;
}

/* Any thread. Call this after posting to one of the shard's mailboxes. A shard that is being polled
 * needs no wake-up, because it looks at them once more after it has cleared the flag. Both sides
 * use a read-modify-write, so whichever comes second sees what the other has done. */
static inline void shard_notify(struct henge_shard *shard) {
    if (atomic_fetch_or_explicit(&shard->handoff.is_polling, 0, memory_order_acq_rel) == 0) {
        messenger_wake(shard->messenger);
    }
}

/* Any thread. */
static inline void replica_wake_all(const struct henge_replica *replica) {
    for (uint32_t i = 0; i < replica->options.shards; i++) {
        messenger_wake(replica->shards[i]->messenger);
    }
}

/* Any shard. Has shard 0 end the replica. */
static inline void replica_refuse_disk(struct henge_replica *replica) {
    atomic_store_explicit(&replica->is_outdated, true, memory_order_relaxed);
    replica_wake_all(replica);
}

/* Shard 0. Ends the replica, unless it has ended already. */
static inline void replica_end(struct henge_replica *replica, enum henge_status status) {
    uint32_t running = HENGE_OK;
    /* Release: pairs with replica_status. */
    atomic_compare_exchange_strong_explicit(&replica->status, &running, status,
                                            memory_order_release, memory_order_relaxed);
    replica_wake_all(replica);
}

/* Acquire: pairs with replica_end. */
static inline enum henge_status replica_status(const struct henge_replica *replica) {
    return (enum henge_status)atomic_load_explicit(&replica->status, memory_order_acquire);
}

static inline uint64_t key_hash(const struct henge_shard *shard,
                                const struct henge_record *record) {
    return shard->replica->options.hash(record->key, record->key_bytes);
}

static inline bool shard_has_groups(const struct henge_shard *shard) {
    return shard->replica->options.hash_id != 0 && shard->storage.engine.scan_group != NULL;
}

/* Tables are indexed by this, because any number of keys may share the hash of a group. It does not
 * mix in the application's hash, which may have been derived from the same function. */
static inline uint64_t key_spread(const struct henge_shard *shard, uint64_t hash, const void *key,
                                  size_t key_bytes) {
    return shard_has_groups(shard) ? hash64(key, key_bytes) : hash;
}

static inline struct lane shard_lane(const struct henge_shard *shard) {
    return lane_of(shard->index, shard->replica->options.shards);
}

static inline bool shard_has(const struct henge_shard *shard, uint64_t hash) {
    return lane_index(hash, shard->replica->options.shards) == shard->index;
}

/* Returns NULL in gossip mode, or if the roster has no member in this slot. */
static inline const struct topology_member *roster_at(const struct henge_view *view,
                                                      uint32_t slot) {
    const uint32_t index = view->topology == NULL || slot == HENGE_NO_SLOT
                               ? HENGE_NO_SLOT
                               : view_topology_index(view->topology, slot);
    return index == HENGE_NO_SLOT ? NULL : &view->topology->record.members[index];
}

static inline bool roster_is_up(const struct henge_view *view, uint32_t slot) {
    const struct topology_member *member = roster_at(view, slot);
    return member != NULL && member->status == TOPOLOGY_UP && henge_view_is_up(view, slot);
}

static inline bool roster_is_down(const struct henge_view *view, uint32_t slot) {
    const struct topology_member *member = roster_at(view, slot);
    return member != NULL && member->status == TOPOLOGY_DOWN;
}

/* The hashes of such a piece have the same current owners. */
static inline struct pieces current_pieces(const struct henge_view *view) {
    return (struct pieces){.ring = henge_view_ring(view, HENGE_RING_CURRENT)};
}

/* They also have the same next owners. */
static inline struct pieces joint_pieces(const struct henge_view *view) {
    struct pieces pieces = current_pieces(view);
    pieces.next_ring = henge_view_ring(view, HENGE_RING_NEXT);
    return pieces;
}

/* They also have the same token. The view must have a topology. */
static inline struct pieces fenced_pieces(const struct henge_view *view) {
    struct pieces pieces = joint_pieces(view);
    pieces.record = &view->topology->record;
    return pieces;
}

/* The view must have a topology. */
static inline bool ring_has_owner(const struct henge_view *view, enum henge_ring_which which,
                                  uint64_t hash, uint32_t slot) {
    struct henge_route route;
    return henge_ring_owners(henge_view_ring(view, which), hash, view->topology->record.replicas,
                             &route) == HENGE_OK &&
           henge_route_has(&route, slot);
}

/* The owners in the current ring; none in gossip mode. */
static inline struct henge_route current_owners(const struct henge_view *view, uint64_t hash) {
    struct henge_route route;
    if (view->topology == NULL ||
        henge_ring_owners(henge_view_ring(view, HENGE_RING_CURRENT), hash,
                          view->topology->record.replicas, &route) != HENGE_OK) {
        route.owners_count = route.pending_count = 0;
    }
    return route;
}

/* Any thread. While this is true, a member that is stopping still accepts operations. */
static inline bool replica_is_stop_held(const struct henge_replica *replica) {
    return replica->options.may_stop != NULL &&
           !atomic_load_explicit(&replica->is_released, memory_order_relaxed);
}

#endif
