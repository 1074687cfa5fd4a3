/* model.h - the state of the recovery model. README.md has the rules that it checks.
 *
 *   cluster.c   epochs, fencing, leases and the network, as in the library
 *   storage.c   the commit queue, syncs and failures, and the stored floor
 *   lists.c     lists, evictions, rescans, readiness and catching up
 *   primary.c   operations and settling
 *   owner.c     the requests that an owner serves, and copying
 *   restarts.c  crashes, stops, downgrades and restored copies
 *   rollbacks.c disks that were rolled back, and unverified storages
 *   early.c     the early collection of tombstones
 *   events.c    random schedules
 *   scripts.c   fixed schedules
 *   safety.c    invariants and linearizability
 *   progress.c  what must hold once the faults have ended
 *
 * All state is in `world`, and a run is a function of its seed. It is single-threaded. */
#ifndef REPLICATION_TESTS_MODEL_RECOVERY_MODEL_H
#define REPLICATION_TESTS_MODEL_RECOVERY_MODEL_H

#include "replication/tests/model/recovery/variants.h"
#include <limits.h>
#include <stdint.h>
#include <stdio.h>

/* A member has one shard for both keys, or one for each. */
enum { KEYS = 2, MEMBERS_MAX = 6, SHARDS_MAX = MEMBERS_MAX * KEYS };
enum { STEPS = 200, EPOCHS_MAX = 128, MESSAGES_MAX = 128, CALLS_MAX = 60, WRITES_MAX = 256 };
enum { QUEUE_MAX = 8, TALLIES = 4, LEASE_STEPS = 12 };
/* A version is epoch * EPOCH + sequence. */
enum { EPOCH = 10000, INFINITE = INT_MAX };

struct record {
    int version;    /* 0: there is none */
    uint32_t value; /* 0: absent, or a tombstone */
    int write;      /* index in history.writes; only the checks use it */
};

struct epoch {
    unsigned owners, next, empty; /* sets of members */
    int primary[KEYS], token[KEYS];
    int gained[MEMBERS_MAX]; /* the epoch in which each member last began to fetch */
};

enum message_type {
    NO_MESSAGE,
    BARRIER,
    READ,
    CHECK,
    WRITE,
    FORGET,
    ANSWER,
    WRITTEN,
    SETTLED,
    REPORT,
    SERIAL,
    LIST,
    LIST_PAGE,
    PULL,
    COPY,
    LEASE,
    PROMISE,
    /* Completions of storage calls, which a shard sends to itself. */
    LOADED,
    COPY_MERGED,
    FLUSHED,
    MESSAGE_TYPES
};

struct message {
    enum message_type type;
    struct shard *from, *to;
    int key, id;
    int token;  /* or the epoch, if the message is not fenced by a token */
    int number; /* COPY: the floor. SERIAL, LIST_PAGE: a serial. LEASE, PROMISE: a step. */
    struct record record;
    bool is_complete, is_authoritative; /* LIST_PAGE */
    bool is_relayed;
    bool is_unverified; /* its sender was */
    bool is_quiet;      /* COPY: no write of the key was on its way to the source */
    int due;            /* the step in which it arrives */
};

/* --- Storage --- */

struct stored_state {
    int floor, serial;
    bool is_stamped;
};

struct disk {
    struct record records[KEYS];
    struct stored_state state;
};

struct job {
    enum job_kind { MERGE, REMOVE, FLUSH } kind;
    struct record record;
    bool is_listed;
    int hold;             /* the epoch under which it was admitted, or 0 */
    struct message reply; /* sent once it is durable; has the key */
};

struct storage {
    struct disk visible, durable;
    struct job queue[QUEUE_MAX];
    struct message unsynced[QUEUE_MAX]; /* replies that wait for the next sync */
    int queue_count, unsynced_count, failures;
    enum stall { RUNS, SYNCS_STALL, WRITES_STALL } stall;
    bool is_dirty;
    int last_saved; /* the floor in the last save; INFINITE if that may have been lost */
    int bound;      /* no floor above this can be found at the next start */
};

/* --- Shards --- */

struct entry {
    int oldest, newest; /* the versions that may be unsettled; 0: the key is not listed */
    int uncommitted;    /* the first version that this shard has sent since its last commit */
};

/* The first five are client operations. */
enum kind { GET, PUT, UPDATE, DELETE, PAGE, SETTLE, REWRITE, COLLECT };

struct operation {
    enum kind kind;
    enum phase { IDLE, LOADING, OPENED, SCANNED, IN_ROUND } phase;
    enum message_type request;
    int id, epoch, call, failures;
    int listed; /* CHECK: the entry's newest version when it began */
    unsigned votes, unverified;
    struct record record;
    bool is_same, was_listed;
    bool is_unverified; /* the shard was, when it began */
};

/* The acknowledgments of a write, which are counted beyond the end of its round. */
struct tally {
    int id, version;
    unsigned missing;
    bool is_committed;
};

struct link {
    int listed_epoch;   /* in which the peer last sent a complete list */
    int verified_epoch; /* the same, from a verified storage */
    int transfer;       /* the ID of the LIST in progress */
    bool is_complete, is_authoritative, is_verified; /* all of its pages so far */
    int serial;                                      /* the highest that the peer has advertised */
    int lease_end;                                   /* of the peer's promise */
};

/* The owners' serials when the primary first found this tombstone settled. */
struct aging {
    int version;
    int serials[MEMBERS_MAX];
};

struct key_state {
    struct entry entry;
    struct operation queue, page, check;
    struct tally tallies[TALLIES];
    struct aging aging;
    int writes;
    bool has_primary_list;
    int pull, pull_deadline;      /* the ID of the PULL in flight */
    unsigned fetched, unverified; /* sources */
    unsigned compared;            /* owners, since the start */
};

struct shard {
    int member, index, epoch;
    int previous_epoch, handover_end; /* until that step, writes of that epoch are admitted too */
    int promised_epoch, promise_end;
    int sequence, forgotten;

    int floor;
    int gap;   /* versions from the floor up to this one may be missing from the list; 0: none */
    int doubt; /* the newest evicted version that may be an uncommitted write of this shard */
    bool is_complete;
    int rescan, rescan_step; /* the ID of its current attempt, and its progress */
    int serial, synced_serial;
    bool has_saved_list;    /* it has stopped with a list, but without a gap */
    bool is_serial_checked; /* a peer has compared its serial since the start */
    bool is_unverified, is_sealed;

    struct key_state keys[KEYS];
    struct link links[SHARDS_MAX];
    struct storage storage;
};

struct member {
    int born;       /* the epoch that records its last start */
    bool is_legacy; /* it runs a release without lists */
    int shards_count;
    struct shard shards[KEYS];
    struct disk backup[KEYS];
    int collected[KEYS]; /* as in the histories, when the backup was taken */
    int backup_epoch;
    bool has_backup;
};

/* --- The run --- */

struct history {
    int calls_count, writes_count;
    int newest_committed; /* index in `writes` */
    int collected;        /* the newest tombstone that a primary has asked to remove */
    struct call {
        enum kind kind;
        int began, ended; /* `ended` is 0 if it is in doubt */
        uint32_t argument, result;
    } calls[CALLS_MAX];
    struct write {
        struct record record;
        int base; /* the write that it was computed from; 0: an absent key; -1: none */
        bool is_committed;
    } writes[WRITES_MAX]; /* from index 1 */
};

struct network {
    int loss_percent, delay_percent, relay_percent;
    int slow_type;
    unsigned partitioned; /* members whose messages are lost */
    unsigned reached;     /* members that accept the writes sent in this step */
    /* For scripts: messages of this type to these members wait for release_messages. */
    enum message_type held_type;
    unsigned held_for;
};

struct world {
    uint64_t random;
    int step, ticks, ids, last_epoch, messages_count;
    struct network network;
    bool has_leases;
    unsigned restored; /* the member that runs on a restored copy, until that is detected */
    bool is_restore_detected;
    bool has_rollbacks, collects_early;
    unsigned rolled_back; /* the member whose disk was, until it is verified */
    unsigned ever_rolled_back;
    const char *violation;
    struct member members[MEMBERS_MAX];
    struct history histories[KEYS];
    struct epoch epochs[EPOCHS_MAX];
    struct message messages[MESSAGES_MAX];
};

/* How often the runs have reached the cases that the design exists for. */
struct coverage {
    uint64_t old_reads, absent_reads, leased_reads, page_reads, checks, collections, catch_ups,
        restores, rollbacks, lost_collections, progress_checks;
};

struct settings {
    enum variant variant;
    int owners;
    bool is_tracing;
    bool ignores_invariants; /* only what a client could observe is a violation */
};

extern struct world world;
extern struct coverage coverage;
extern struct settings settings;

#define WEAKENED(name) (settings.variant == (name))
#define TRACE(...) (void)(settings.is_tracing && printf(__VA_ARGS__))
/* The arguments for "%c%d". */
#define NAME(shard) 'A' + (shard)->member, (shard)->index

static inline int max_of(int one, int other) {
    return one > other ? one : other;
}

static inline int min_of(int one, int other) {
    return one < other ? one : other;
}

static inline unsigned bit(int index) {
    return 1U << index;
}

static inline bool has(unsigned set, int index) {
    return (set & bit(index)) != 0;
}

/* The owners and one spare. */
static inline int members_count(void) {
    return settings.owners + 1;
}

static inline int majority(void) {
    return settings.owners / 2 + 1;
}

static inline struct member *member_of(const struct shard *shard) {
    return &world.members[shard->member];
}

static inline struct shard *shard_for(int member, int key) {
    return &world.members[member].shards[world.members[member].shards_count > 1 ? key : 0];
}

static inline bool shard_has(const struct shard *shard, int key) {
    return shard_for(shard->member, key) == shard;
}

static inline struct link *link_to(struct shard *shard, const struct shard *peer) {
    return &shard->links[peer->member * KEYS + peer->index];
}

static inline const struct epoch *view_of(const struct shard *shard) {
    return &world.epochs[shard->epoch];
}

static inline const struct epoch *latest(void) {
    return &world.epochs[world.last_epoch];
}

/* The owners in both rings. */
static inline unsigned all_owners(const struct epoch *epoch) {
    return epoch->owners | epoch->next;
}

static inline bool is_owner(const struct shard *shard) {
    return has(all_owners(view_of(shard)), shard->member);
}

/* --- cluster.c --- */

uint64_t mix(uint64_t bits);
int pick(int limit);
int pick_member(unsigned set);
void for_each_shard(unsigned members, void (*visit)(struct shard *shard));
bool is_quorum(const struct epoch *epoch, int primary, unsigned votes);
bool has_spare_epochs(void);
struct epoch *new_epoch(void);
void elect(struct epoch *epoch, int key, unsigned candidates);
void adopt(struct shard *shard);
/* Like adopt, but the shard goes on admitting the writes of its old epoch for a while. */
void adopt_with_handover(struct shard *shard);
/* The member answers in no later epoch than this. */
int ready_epoch(int member);
bool is_primary(const struct shard *shard, int key);
/* Returns the epoch under which a fenced request is admitted, or 0. */
int admit(const struct message *request);
void request_leases(struct shard *shard);
void receive_lease(const struct message *message);
bool leases_cover(struct shard *shard, int key);
void post(struct message message);
struct message reply_to(const struct message *request, enum message_type type);
void broadcast(struct message message, unsigned members);
void drop_message(int index);
void release_messages(void);
/* Runs the storages, and delivers the messages that are due, until nothing is left to do. */
void deliver(void);

/* --- storage.c --- */

bool storage_enqueue(struct shard *shard, struct job job);
void storage_merge(struct shard *shard, struct job job);
/* Sends the reply once everything that is visible now is durable. */
void storage_confirm(struct shard *shard, struct message reply);
void storage_save(struct shard *shard);
void storage_sync(struct shard *shard);
void storage_run(struct shard *shard);
void storage_drop_job(struct storage *storage, int index);
void storage_lose_unsynced(struct storage *storage);
void storage_fail(struct shard *shard);
void storage_erase(struct storage *storage, int key);

/* --- lists.c --- */

void enlist(struct shard *shard, int key, int version);
void delist(struct shard *shard, int key, int version);
bool is_in_gap(const struct shard *shard, int version);
bool is_own_version(const struct shard *shard, int key, int version);
bool is_committed_here(const struct shard *shard, int key, int version);
bool is_settled(struct shard *shard, int key, int version);
void open_gap(struct shard *shard, int version);
void evict(struct shard *shard, int key);
void restart_rescan(struct shard *shard);
void rescan(struct shard *shard);
void rescan_flushed(const struct message *message);
void raise_floor(struct shard *shard);
void send_reports(struct shard *shard);
void request_lists(struct shard *shard);
void serve_list(const struct message *request);
void receive_list_page(const struct message *page);

/* --- primary.c --- */

uint32_t updated(uint32_t value, uint32_t argument);
bool is_trusted(struct shard *shard, int key, int version);
void begin(struct shard *shard, int key, enum kind kind);
void continue_page(struct shard *shard, int key);
void receive_load(const struct message *load);
void receive_answer(const struct message *answer);

/* --- owner.c --- */

void receive(const struct message *message);
void pull(struct shard *shard, int key, int source);
/* Advances the join or the refill that is in progress. */
void fetch(void);

/* --- restarts.c --- */

enum ending { KILLED, POWER_FAILS, STOPPED };

bool may_restart(void);
bool may_move_data(void);
void create_world(uint64_t seed, unsigned legacy_members, unsigned sharded_members);
void restart(int member, enum ending ending, bool is_legacy);
void replace_disk(int member);
void back_up(int member);
void restore_backup(int member);
void compare_serial(struct shard *shard, int remembered);

/* --- rollbacks.c --- */

/* The votes must form a quorum by the other rules. `needed` owners overlap every majority. */
bool votes_suffice(const struct epoch *epoch, unsigned votes, unsigned unverified, int needed);
bool has_unverified_owner(const struct epoch *epoch, int key);
void roll_back_disk(int member);
bool has_writes_in_flight(const struct shard *source, int key);
void compare_keys(struct shard *shard);

/* --- early.c --- */

/* Returns whether a settled tombstone may be collected now. */
bool has_aged(struct shard *shard, int key, int version);
/* Returns whether the member's disk may be rolled back to before a collection. */
bool may_lose_collection(int member);
bool awaits_detection(int member);

/* --- events.c, scripts.c, progress.c --- */

/* A script is named after the variant that it refutes, but runs under the current one. */
bool has_script(enum variant variant);
void play_script(enum variant variant, void (*between_actions)(void));
void run_script(enum variant script);
/* If there is such a script, the run begins with it. No events means a random choice of them. */
void run_random(uint64_t seed, const char *events, enum variant script,
                const bool is_skipped[STEPS]);
void resume_storage(struct shard *shard);
void work_in_background(struct shard *shard);
void check_progress(void);

/* --- safety.c --- */

void violate(const char *violation);
void note_committed(int key, struct record record);
void expect_committed(int key, struct record record);
void check_invariants(void);
void check_histories(void);

#endif
