/* replication/tests/oracle/data/managed/model.h - the state of a run under a managed topology.
 *
 * The members run a linearizable store that follows henge/primary.h and henge/topology.h. Every
 * write appends to its key's value, so a value identifies all the writes that led to it. There is
 * no anti-entropy. history.h, epochs.h and liveness.h describe the checks. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_MODEL_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_MODEL_H

#include "henge/storage.h"
#include "henge/topology.h"
#include "replication/tests/oracle/data/managed/key_set.h"
#include "tests/oracle/data/trace.h"

/* The first of world.keys. With --replica there may be more, but only these are probed for their
 * tokens and their availability. */
enum { MANAGED_KEYS = 32 };
enum { SHARDS_MAX = 16 };

/* Rules of henge/primary.h that the application can be made to break. */
enum application_mutant {
    APPLICATION_CORRECT = 0,
    APPLICATION_NO_FENCING,
    APPLICATION_NO_REWRITE,
    APPLICATION_READ_NOT_CONFIRMED,
    APPLICATION_WRITE_NOT_PINNED,
    APPLICATION_SOURCE_NOT_FENCED,
    APPLICATION_RECOVERY_SPANS_TOKENS,
    APPLICATION_MUTANTS
};

/* See replica/damage.h. A scan does not notice a damaged value. */
enum copy_damage { DAMAGE_NONE = 0, DAMAGE_VALUE, DAMAGE_VERSION, DAMAGE_RANGE };

struct copy_flaw {
    enum copy_damage kind;
    uint16_t first, last; /* the keys whose hashes the engine reports */
};

/* A key on a disk. `value` is an index into the history, and 0 is the initial value. */
struct copy {
    uint64_t epoch, counter;
    uint32_t value;
    struct copy_flaw damage;
    uint64_t expires_ms;
};

static inline bool copy_is_newer(struct copy one, struct copy other) {
    return one.epoch != other.epoch ? one.epoch > other.epoch : one.counter > other.counter;
}

static inline void copy_merge(struct copy *stored, struct copy other) {
    *stored = copy_is_newer(other, *stored) ? other : *stored;
}

/* What the managed mode adds to a struct member. */
struct host {
    struct henge_topology *topology;
    struct copy disk[KEYS_MAX];
    struct henge_storage_state states[SHARDS_MAX]; /* on that disk, with --replica */
    uint32_t disk_changes;                         /* counts the wipes and swaps */
    struct key_set hurt_keys;       /* were damaged, and not all of them have been restored */
    uint64_t gained[MANAGED_KEYS];  /* the token of the last GAINED; 0 after a LOST */
    uint64_t fetched[MANAGED_KEYS]; /* the epoch of the last full fetch that has arrived */
    uint64_t dropped[MANAGED_KEYS]; /* this process's last drop_before */

    bool has_lost_data;     /* but not its data_dir, so the next start passes is_empty */
    bool is_foreign;        /* it runs on the data_dir of another cluster */
    bool has_other_storage; /* than belongs with its data_dir */
    uint64_t disk_epoch;    /* in which it became ready with this disk; NEVER: not yet */

    uint64_t refill_epoch; /* whose old records it has set aside */
    /* From this epoch on, the disk is not the one that primaries count on. NEVER: it is. */
    uint64_t stale_epoch;
    uint64_t delays_refill_ms; /* it sets no old records aside before then */
    uint64_t confirmed_epoch;  /* the last refill that this process has confirmed */

    bool is_leaving;   /* the operator wants it out of the ring */
    bool is_overruled; /* an operator's change may have overridden what it advertises */
    uint32_t full_fetches, deletes;
};

static inline void host_drop(struct host *host, uint32_t key, uint64_t drop_before) {
    host->disk[key] = host->disk[key].epoch < drop_before ? (struct copy){0} : host->disk[key];
    host->dropped[key] = drop_before;
}

/* What the scenarios and checks need from the store that the members run. */
struct workload {
    /* Returns a key's copy from before the conversion, which counts as acknowledged. */
    struct copy (*preload)(uint32_t key);
    uint32_t (*fetches_count)(const struct member *member);
    /* How many ranges of all members await their restore. NULL: the store has no damage. */
    uint64_t (*damaged_count)(void);
    /* Begins an operation that succeeded_ms will report, unless enough are in flight. */
    void (*submit)(uint32_t key, bool is_write);
    /* When the last successful operation of that kind began. */
    uint64_t (*succeeded_ms)(uint32_t key, bool is_write);
    /* Checks that every majority of the owners that consists of voters has the latest result. */
    void (*audit)(uint32_t key, member_set owners, member_set voters);
    /* Hangs the member's disk, or else a thread, until then; 0 ends the hang. NULL: the store has
     * no threads, storage calls or connections, so gray.c models the effects on its requests. */
    void (*hang)(struct member *member, bool is_disk, uint64_t until_ms);
    /* Checks a cluster that has settled. NULL: the store has no such check. */
    void (*check_throughput)(void);
    bool reports_fetches; /* in host->fetched */
};

struct model {
    const struct workload *workload;
    enum application_mutant mutant;
    uint32_t keys;
    uint32_t init_members, out_after_ms;
    uint32_t slow_percent; /* of the messages and disk writes take seconds */
    bool has_members_without_store;
    bool wants_partitions;          /* --partitions */
    enum henge_placement placement; /* of the first epoch; a ring is then converted */
    uint32_t partitions_max;
    /* If the workload forwards operations, `submit` and `succeeded_ms` use only this member. NULL:
     * any. */
    struct member *gateway;

    struct host hosts[STORES_MAX];
    member_set damaged; /* have lost their data at some time */
};

extern struct model model;

/* Returns false if the application has no mutant of this name, such as NO_FENCING. */
bool model_enable_mutant(const char *name);

static inline struct host *host_of(const struct member *member) {
    return &model.hosts[member->index];
}

/* Whether it can request changes and act as a coordinator. */
bool model_has_store(const struct member *member);
/* Whether it is responsive and runs on a data_dir of this cluster. */
bool model_is_serving(const struct member *member);
struct henge_topology_status model_status(const struct member *member);
/* Finds `member` in the roster of `observer`. One that is not listed has no weight and no name. */
struct henge_roster_member model_roster_entry(const struct member *observer,
                                              const struct member *member);
/* Returns the index of the owner that has this slot in either ring. */
uint32_t model_owner_at(const struct henge_view *view, uint32_t slot);
/* Returns the member's slot in either ring, or HENGE_NO_SLOT. */
uint32_t model_slot_of(const struct henge_view *view, const struct member *member);
/* Returns the key's primary in the observer's view, or NULL. */
struct member *model_primary(const struct member *observer, uint32_t key);
/* Returns how long a message or a slow disk write takes. */
uint64_t model_delay_ms(void);

#endif
