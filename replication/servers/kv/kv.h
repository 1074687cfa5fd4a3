/* kv.h - the modules of kv, from the bottom up. See README.md for the design and its guarantees.
 * frontend.h has the Redis front end, and replicated.h connects it to henge's replica layer.
 *
 * A single thread owns all of these structures. Allocation failure can terminate the process, so
 * everything that clients can grow has an explicit limit. */
#ifndef REPLICATION_SERVERS_KV_KV_H
#define REPLICATION_SERVERS_KV_KV_H

#include "replication/servers/frontend/commands/replicated.h"
#include "replication/servers/frontend/process/settings.h"
#include "replication/servers/frontend/routing/routing.h"
#include "replication/servers/frontend/support/clock.h"
#include "replication/servers/frontend/support/sizes.h"

#include <henge/henge.h>
#include <henge/messenger.h>
#include <henge/topology.h>
#include <henge/transfers.h>
#include <sys/queue.h>
#include <sys/types.h>

/* --- record.c, store.c: the local copy, on disk (disk.c), or for tests in memory (table.c) --- */
enum { STORE_SHIFT = 44, STORE_BUCKETS = 1 << (64 - STORE_SHIFT), STORE_STRIPES = 1 << 16 };
enum { STORE_PREFETCHES = 8 };
enum { LARGE_RECORD_BYTES = 256 * 1024 }; /* copying more would delay the event loop */
#define NO_VALUE UINT32_MAX

/* One version of a key, in both its stored and its wire format. The higher version wins, regardless
 * of arrival order. All processes must have the same byte order. LMDB does not align its values. */
struct __attribute__((packed)) record {
    /* The version. In gossip mode, a timestamp from cluster_next_time, and the ID of the writing
     * process to break ties. Under a managed topology, a struct henge_record_version. */
    uint64_t time, writer;
    uint32_t key_size;
    uint32_t value_size; /* NO_VALUE marks a tombstone */
    char bytes[];        /* the key, the value, and up to 7 bytes of padding */
};

static inline struct slice record_key(const struct record *record) {
    return (struct slice){record->bytes, record->key_size};
}
/* The slice has no `bytes` if the record is NULL or a tombstone. */
static inline struct slice record_value(const struct record *record) {
    if (record == NULL || record->value_size == NO_VALUE) {
        return (struct slice){0};
    }
    return (struct slice){record->bytes + record->key_size, record->value_size};
}
static inline uint64_t record_hash(const struct record *record) { /* unless the store uses slots */
    return henge_ring_hash(record->bytes, record->key_size);
}
static inline const struct record *record_in_buffer(const struct buffer *buffer) {
    return buffer_size(buffer) == 0 ? NULL : (const struct record *)buffer_bytes(buffer);
}
size_t record_size(const struct record *record);
static inline bool record_is_large(const struct record *record) {
    return record_size(record) >= LARGE_RECORD_BYTES;
}
bool record_is_newer(const struct record *record, const struct record *other);
bool record_has_key(const struct record *record, struct slice key);
/* Returns the record at the start of a received buffer, or NULL if it is truncated. */
const struct record *record_read(const void *bytes, size_t size);
void record_append(struct buffer *out, uint64_t time, uint64_t writer, struct slice key,
                   struct slice value);

struct store_identity {
    /* As in struct henge_storage_state. The files have no space for another field, so until the
     * first refill, refill_epoch may instead hold the data ID of gossip mode: see data_id_of. */
    uint64_t disk_id, refill_epoch;
    bool is_managed;         /* the data belongs to a managed topology */
    bool uses_slots;         /* it is indexed by slot_hash; fixed when the files are created */
    uint8_t data_version[6]; /* little-endian; 0 until data_version.c has set it */
    /* The `unused` words of struct henge_storage_state. The files keep them apart from the other
     * fields, where earlier versions of kv ignore them. */
    uint64_t words[2];
};

/* Every data ID has this bit, which no epoch reaches. */
static constexpr uint64_t DATA_ID_BIT = UINT64_C(1) << 63;

/* Returns 0 if the files have none. */
static inline uint64_t data_id_of(const struct store_identity *identity) {
    return (identity->refill_epoch & DATA_ID_BIT) != 0 ? identity->refill_epoch : 0;
}

/* Committed together with the records. */
struct store_state {
    uint64_t keys;     /* number of records, excluding tombstones */
    uint64_t bytes;    /* total size of all records */
    uint64_t log_seed; /* in kv.lmdb: identifies the segment of the log that follows this state */
    struct store_identity identity;
};

static inline void store_count(struct store_state *state, const struct record *record,
                               int64_t sign) {
    if (record != NULL) {
        state->keys += (uint64_t)(record->value_size == NO_VALUE ? 0 : sign);
        state->bytes += (uint64_t)(sign * (int64_t)record_size(record));
    }
}

/* The header that precedes each record of a table. Entries are chained in hash order. */
struct entry {
    struct entry *next;
    uint64_t hash;
};

static inline const struct record *entry_record(const struct entry *entry) {
    return (const struct record *)(entry + 1);
}

/* Takes the arguments of record_append. Returns NULL if there is no memory. Any thread. */
struct entry *entry_create(uint64_t hash, uint64_t time, uint64_t writer, struct slice key,
                           struct slice value);

struct table {
    struct entry *buckets[STORE_BUCKETS]; /* indexed by hash >> STORE_SHIFT */
};

/* The records with first <= hash <= last are corrupt, or may be missing. */
struct damage {
    bool is_found;
    uint64_t first, last;
};

struct store {
    struct store_state state;
    /* slot_hash, or NULL for henge_ring_hash. Set it before disk_open. */
    uint64_t (*slot_hash)(const void *key, size_t key_bytes);
    struct disk *disk;  /* NULL: the records are in tables[0] */
    struct sizes sizes; /* only on disk */
    /* A call that finds damage sets this and stops, so its result is void. If it is NULL, the
     * process exits instead: only a managed topology can restore a part of the store. */
    struct damage *damage;
    /* On disk, changes become durable in numbered batches. In memory, these remain 0. */
    uint64_t open_batch, durable_batch;
    uint64_t changed_in[STORE_STRIPES]; /* by hash: the last batch that may have changed the key */
    bool is_dirty;                      /* the open batch has changes */
    uint64_t rollbacks;                 /* how often the undurable batches were discarded */
    uint64_t prefetched[STORE_PREFETCHES], prefetches; /* the latest hashes, and their total */
    struct table tables[2];                            /* on disk, the memtables */
};

enum visit { KEEP, STOP };
typedef enum visit (*store_visitor)(void *context, uint64_t hash, const struct record *record);

/* Returns the key's record, or NULL. Valid until the store is modified or polled. */
const struct record *store_find(struct store *store, uint64_t hash, struct slice key);
/* Like store_find, but the caller must not use the value, which may not be verified. */
const struct record *store_find_key(struct store *store, uint64_t hash, struct slice key);
static inline uint64_t store_hash(const struct store *store, struct slice key) {
    return (store->slot_hash != NULL ? store->slot_hash : henge_ring_hash)(key.bytes, key.size);
}
/* Announces a lookup, so that its cache misses overlap those of others. It first loads the hash's
 * bucket, and STORE_PREFETCHES calls later the bucket's first entry. */
void store_prefetch(struct store *store, uint64_t hash);
/* Copies the record into the store, unless a newer version is already there. Returns false if the
 * store is full or its disk has failed. */
bool store_put(struct store *store, uint64_t hash, const struct record *record);
/* Erases the key's record, if any, without a tombstone. Returns false if the store is full. */
bool store_remove(struct store *store, uint64_t hash, struct slice key);
/* Visits the records whose hashes are in (after, until] in ring order; after == until is all of
 * them. The visitor must not use the store. */
void store_scan(struct store *store, uint64_t after, uint64_t until, store_visitor visit,
                void *context);
/* Like store_scan, but the visitor must not use the values, which are not verified. */
void store_scan_keys(struct store *store, uint64_t after, uint64_t until, store_visitor visit,
                     void *context);
typedef bool (*store_filter)(void *context, uint64_t hash, const struct record *record);
/* Erases the records in (after, until]: all, or those that `selects` accepts. It must use neither
 * the store nor the values. */
void store_delete(struct store *store, uint64_t after, uint64_t until, store_filter selects,
                  void *context);
bool store_save(struct store *store, const struct store_identity *identity); /* false: it is full */
/* Returns whether writing a record of this size would block until a checkpoint has made space. */
bool store_must_wait(struct store *store, size_t bytes);
/* Returns false if a checkpoint or a replay has found damage, and treats it like any other. */
bool store_is_intact(struct store *store);
void store_poll(struct store *store); /* continues the background work */
/* Ends the sync of one batch and starts that of the next. With `waits`, all changes are durable
 * afterwards, unless store->rollbacks has increased. */
void store_commit(struct store *store, bool waits);
/* Like store_commit without `waits`, but starts no sync beyond that of `batch`. */
void store_commit_until(struct store *store, uint64_t batch);
static inline uint64_t store_last_batch(const struct store *store) { /* that has changes */
    return store->disk == NULL ? 0 : store->open_batch - !store->is_dirty;
}

/* --- table.c: records in memory, by hash. A scan covers first..last; false: it was stopped. --- */
const struct record *table_find(struct table *table, uint64_t hash, struct slice key);
/* Replaces the key's record, whatever its version. Returns false if there is no memory. */
bool table_put(struct table *table, uint64_t hash, const struct record *record);
void table_link(struct table *table, struct entry *entry); /* the same, but it takes the entry */
/* Unlinks the key's entry, if any, and leaves it to the caller to free it. */
struct entry *table_take(struct table *table, uint64_t hash, struct slice key);
void table_remove(struct table *table, uint64_t hash, struct slice key);
void table_clear(struct table *table);
void table_prefetch(const struct table *table, uint64_t hash); /* the bucket's first entry */
/* Call it for each bucket of a walk over the table, whose entries are scattered in memory. */
void table_prefetch_ahead(const struct table *table, size_t bucket);
/* These return the first entry at or after a hash, and the next one, within one bucket. */
const struct entry *table_seek(struct table *table, uint64_t hash);
const struct entry *table_next(struct table *table, const struct entry *entry);
/* Includes the records of `older`, which may be NULL, for the keys that `table` lacks. */
bool table_scan(struct table *table, struct table *older, uint64_t first, uint64_t last,
                store_visitor visit, void *context);

/* --- disk.c: the functions of the store, for a process with a data directory --- */
/* Returns a descriptor that is written to when store_poll has work. Exits on failure. */
int disk_open(struct store *store, const char *directory, size_t map_bytes);
void disk_close(struct store *store); /* leaves files that every version of kv can open */
struct table *disk_memtable(const struct disk *disk); /* the one that takes the writes */
int disk_wake_fd(const struct disk *disk);            /* as returned by disk_open */
const struct record *disk_find(struct store *store, uint64_t hash, struct slice key,
                               bool needs_value);
bool disk_scan(struct store *store, uint64_t first, uint64_t last, bool needs_values,
               store_visitor visit, void *context);
bool disk_is_intact(struct store *store);
bool disk_discard(struct store *store, uint64_t first, uint64_t last); /* the damage in a range */
void disk_measure(const struct store *store, struct henge_space *space);
bool disk_write(struct store *store, uint64_t hash, const struct record *record);
/* Like disk_write, without a lookup. `old` has the sizes of the key's record, and no version. */
bool disk_replace(struct store *store, uint64_t hash, const struct record *record,
                  const struct record *old);
/* Like disk_write, but takes over a large entry instead of copying its record. */
bool disk_adopt(struct store *store, struct entry *entry);
bool disk_remove(struct store *store, uint64_t hash, struct slice key);
bool disk_save(struct store *store, const struct store_identity *identity);
bool disk_must_wait(struct store *store, size_t bytes);
bool disk_has_io_error(const struct disk *disk); /* the last failure was not for lack of space */
void disk_poll(struct store *store);
bool disk_finish_sync(struct store *store, bool waits); /* false: it is still in progress */
void disk_start_sync(struct store *store);              /* of the open batch */

/* --- storage.c: the store as a struct henge_storage --- */
struct storage {
    struct store *store;
    struct henge_storage_call *sync; /* in flight, or NULL */
    uint64_t sync_batch;             /* the batch for which it waits */
    uint64_t rollbacks;              /* store->rollbacks as far as henge knows */
    bool has_unsynced;               /* henge has written since its last sync began */
    struct storage_write {
        struct henge_storage_call *call; /* in flight, or NULL */
        const struct henge_record *next, *end;
        const struct henge_storage_state *state; /* to save, or NULL */
        uint64_t rollbacks;                      /* store->rollbacks when it began */
        bool removes;
        uint64_t paused_ns; /* when its last slice of time ended, or 0 if it awaits an event */
        struct entry *copy; /* of `next`, from the copier */
    } write;
    struct worker *copier; /* NULL in memory */
    struct damage damage;  /* that the current call has found */
    struct buffer scratch;
};

struct henge_storage storage_open(struct storage *storage, struct store *store);
void storage_poll(struct storage *storage); /* continues the write, and completes the sync */
bool storage_is_due(const struct storage *storage); /* storage_poll has work to do now */

/* --- messages.c: gossip mode's requests between processes, and its group commit --- */
struct cluster;

/* The request header. */
struct request {
    /* The sender's fingerprint. While members join or drain, there is both a current and a next
     * ring. A member whose rings differ from the sender's rejects the request, and the sender
     * retries, so all participants agree on the owners. */
    uint64_t rings;
    enum request_kind {
        READ = 0, /* quorum.c */
        WRITE,
        COMPARE /* handoff.c; the higher numbers belong to henge's replica layer */
    } kind;
};

/* The reply header, optionally followed by records. */
struct answer {
    enum {
        DONE = 0,
        DONE_INCOMPLETE, /* done, but this member may lack earlier writes */
        REJECTED,        /* not executed: the rings differ, or this member has no majority */
        STORE_FULL, /* the store is full or its commit has failed; READ: no memory for the value */
        NO_SOURCE   /* COMPARE: henge has not accepted this member's disk, so do without it */
    } status;
    /* COMPARE: where to continue. WRITE: the timestamp of a newer version from another writer, or
     * 0. READ with STORE_FULL: the size of the value. */
    uint64_t next;
};

/* A request in flight, embedded as the first field of a larger struct. `ended` is called exactly
 * once, with the reply or, on failure, with NULL and whether the member may have executed it. */
struct call {
    void (*ended)(struct call *call, const struct answer *answer, size_t size, bool in_doubt);
};

/* Sends a request to any member, even this one. `ended` is called by a later messages_turn. */
void messages_ask(struct cluster *cluster, uint32_t slot, const void *request, size_t size,
                  uint32_t timeout_ms, struct call *call);
void messages_take(struct cluster *cluster, const struct henge_message_event *event);
/* Polls the messenger, unless the replica does. Returns the time at which to call it again. */
uint64_t messages_poll(struct cluster *cluster, uint64_t now);
/* Commits the store and releases the replies that awaited it. Returns true if it has sent any. */
bool messages_turn(struct cluster *cluster);

/* --- cluster.c: the henge node, and the switch from gossip mode to a managed topology --- */
enum { COPIES_MAX = 3, RETRY_NS = 10 * 1000000, TRANSFERS_MAX = 1024 };
enum { ANSWER_MS = 20000 }; /* gossip mode's request timeout; requests to the dead fail sooner */

#define REPAIR_NS (600 * (uint64_t)1000000000) /* interval of anti-entropy and tombstone sweeps */

struct handoff {                       /* handoff.c */
    struct call call;                  /* must be first: the request in flight */
    uint64_t transfers[TRANSFERS_MAX]; /* IDs of the fetches that this pass completes */
    size_t transfers_count;
    uint64_t rings;              /* the rings for which this pass runs */
    uint64_t compared_ns;        /* wall_ns at the end of the previous pass */
    uint64_t rollbacks;          /* store.rollbacks when this pass began */
    uint32_t slot;               /* the current peer; all lower slots are done */
    uint64_t from;               /* next bucket to compare with that peer */
    size_t asked, yes;           /* peers done; those of them that had complete data */
    bool is_asking, is_outdated; /* a request is in flight; the pass has since restarted */
    bool is_waiting;             /* handoff_continue has work to do */
    bool is_optional;            /* the peer has weight 0, so it may not be a kv process */

    uint8_t done[HENGE_NO_SLOT / 8 + 1]; /* a bit for the slot of each peer that is done */
};

/* The oldest timestamp of a tombstone whose key still had a value somewhere (tombstones.c). */
struct tombstones {
    uint64_t needed_from, previously_needed_from; /* during this pass, and the one before */
};

enum { OPERATION_BUCKETS = 4096 };

/* --- data_version.c: lets henge refuse older or foreign files, in gossip mode --- */
struct data_version {
    uint64_t batch;     /* of the store: the current version covers it, and is durable with it */
    uint64_t rollbacks; /* store.rollbacks at the last turn */
    uint64_t due_ns;    /* when it may be raised again */
};

/* Durably gives the files a random ID, unless they have one. Returns false if that fails. */
bool data_id_assign(struct data_version *version, struct store *store);
uint64_t data_version_of(const struct store *store);
/* A version distinguishes a member that happens to have no keys from one that has lost them. */
bool store_is_new(const struct store *store);
/* Raises the version if the store has changed, and reports it once it is durable. */
void data_version_turn(struct data_version *version, struct store *store,
                       struct henge_transfers *transfers, uint64_t now);
/* The same for a clean stop. It waits for the disk. */
void data_version_close(struct store *store, struct henge_transfers *transfers);

struct cluster {
    struct handoff handoff; /* must be first */
    struct henge_node *node;
    struct henge_reader *reader;
    struct henge_events *events;
    struct henge_messenger *messenger;
    uint32_t self;             /* this member's slot */
    bool is_managed;           /* never returns to false */
    bool has_drained;          /* in gossip mode */
    bool is_over, has_failed;  /* the process must exit; with an error */
    enum henge_status failure; /* what henge returned, if that is the reason */
    /* Gossip mode: */
    const char *data_dir;
    struct tombstones tombstones;
    struct data_version data_version;
    struct buffer held[2];       /* replies that await a batch of the store, by its parity */
    struct buffer ready, unsent; /* replies to this process; those that await the send queue */
    uint64_t rollbacks;          /* store.rollbacks when held replies were last released */
    uint64_t retry_ns;           /* time of the next retry */
    uint64_t time, writer;       /* highest timestamp seen; this process's writer ID */
    struct henge_transfers *transfers; /* NULL if this process does not serve in gossip mode */
    uint64_t transfers_ns;             /* when to poll the transfers; 0 means now */
    TAILQ_HEAD(operation_list, operation) operations; /* unfinished, oldest first (quorum.c) */
    struct operation_list by_key[OPERATION_BUCKETS];  /* the same, by the hash of their keys */
    struct operation_list due; /* those whose predecessors on their key have finished */
    size_t waiting_count;      /* those that await a retry */
    size_t members_wanted;     /* configured cluster size; 0 unless it starts in gossip mode */
    size_t copies, quorum;     /* replicas per key; replies needed for a quorum */
    /* Managed topology: */
    struct henge_replica *replica; /* NULL without topology.store */
    struct henge_shard *shard;
    struct storage storage;
    uint64_t stream_bytes_per_s; /* initially */
    uint32_t tombstone_age_s;
    struct store store;
};

/* The placement of a key in gossip mode, according to the latest view. */
struct place {
    uint64_t rings;
    enum henge_ring_state state; /* this member's ring state */
    size_t members_count;        /* number of members that own keys, including dead ones */
    bool has_majority;           /* this member may take part in reads and writes */
    bool is_complete;            /* this member has fetched the key */
    struct henge_route route;
};

/* Opens the node and joins the cluster. On failure, logs the reason and returns false. */
bool cluster_open(struct cluster *cluster, const struct henge_config *config);
/* Call this when the descriptor of `events` is readable. */
void cluster_changed(struct cluster *cluster);
/* Does all pending work, and returns the time at which to call it again. */
uint64_t cluster_turn(struct cluster *cluster, uint64_t now);
/* Starts an operation, which any process accepts. See struct engine. */
enum admission cluster_execute(struct cluster *cluster, struct submission *submission,
                               struct slice key, struct slice value, struct time_limits limits);
bool cluster_is_settled(struct cluster *cluster); /* every member has all the keys that it owns */
/* In gossip mode: */
bool cluster_may_serve(struct cluster *cluster);
bool cluster_may_drain(struct cluster *cluster);
bool cluster_stays_in_ring(struct cluster *cluster);
/* Leaves gossip mode if there is a topology. Call it before any work of gossip mode. */
void cluster_follow_mode(struct cluster *cluster);
bool cluster_is_disk_accepted(const struct cluster *cluster); /* only in gossip mode */
struct place cluster_find(struct cluster *cluster, uint64_t hash);
/* Returns whether the member owns the hash in the current or the next ring. */
bool cluster_is_owner(const struct henge_view *view, uint64_t hash, size_t copies, uint32_t slot);
/* Returns a timestamp for a new version, higher than any that this process has seen. */
uint64_t cluster_next_time(struct cluster *cluster);
void cluster_saw_time(struct cluster *cluster, uint64_t time);

/* --- mode.c: decides whether a member starts in gossip mode, and with how many copies --- */
/* After a failure, these have an explanation in `reason`, which has HENGE_REASON_BYTES. */
bool mode_check(const struct server_settings *settings, char *reason);
/* Call it once the disk is open. It completes the node's settings for gossip mode. */
bool mode_choose(struct cluster *cluster, struct server_settings *settings, char *reason);
/* Fails if a live member keeps another number of copies. Call it until the member serves. */
bool mode_check_peers(struct cluster *cluster, char *reason);
bool mode_save(const struct cluster *cluster, char *reason); /* before it serves in gossip mode */
bool mode_end_gossip(struct cluster *cluster);               /* false: the node has stopped */

/* --- tombstones.c: drops gossip mode's tombstones once no older version can return --- */
/* Call it for every record that arrives. `stored` is the key's local record, or NULL. */
void tombstones_note(struct cluster *cluster, const struct record *stored,
                     const struct record *arrived);
void tombstones_collect(struct cluster *cluster); /* at the end of a pass of handoff.c */

/* --- handoff.c: range transfers and anti-entropy in gossip mode --- */
void handoff_turn(struct cluster *cluster);     /* call after henge_transfers_poll */
void handoff_continue(struct cluster *cluster); /* sends the next request, if one is due */
void handoff_answer(struct cluster *cluster, uint32_t slot, const struct request *request,
                    size_t size, struct buffer *reply);

/* Returns whether the current pass has compared all records with that member. */
static inline bool handoff_has_read(const struct handoff *handoff, uint32_t slot) {
    return (handoff->done[slot / 8] >> slot % 8 & 1) != 0;
}

/* --- quorum.c: quorum reads and writes in gossip mode --- */
void quorum_open(struct cluster *cluster);
void quorum_begin(struct cluster *cluster, struct submission *submission, struct slice key,
                  struct slice value, uint32_t timeout_ms);
bool quorum_turn(struct cluster *cluster);  /* starts operations that are due; false if none is */
void quorum_retry(struct cluster *cluster); /* retries operations that missed their quorum */
/* Passes unfinished operations, in order, to the managed topology, for as long as it admits them.
 * Returns whether it has passed on any. */
bool quorum_convert(struct cluster *cluster);
/* Replica side: reads or writes the local copy. */
void quorum_answer(struct cluster *cluster, const struct request *request, size_t size,
                   struct buffer *reply);

/* --- placement.c: rejects records that were stored under another ring salt --- */
/* Call it after henge_replica_create. Fails like managed_open. */
bool placement_check(struct cluster *cluster, uint32_t replicas, char *reason);

/* --- managed.c: the replica of a managed topology --- */
/* On failure, returns false with an explanation in `reason`, which has HENGE_REASON_BYTES. */
bool managed_open(struct cluster *cluster, const struct henge_config *config, char *reason);
uint64_t managed_turn(struct cluster *cluster, uint64_t now); /* returns when it is due again */
struct henge_topology_status managed_status(struct cluster *cluster); /* zero without a replica */

/* --- engine.c: executes the front end's commands on a struct cluster --- */
struct engine engine_of(struct cluster *cluster);

/* --- export.c: the salvage command --- */
struct exporter;
void export_store(struct exporter *exporter, const char *data_dir);
#endif
