/* tests/model/disks/model.h - a model of which disk may speak for the data of a store with
 * has_quorum_writes. It does not use the library.
 *
 *     rules.c     the specification
 *     released.c  the rules of 0.8.0, which fail
 *     operator.c  a careless operator, and the two assumptions that limit it
 *     judges.c    the clients, and the properties
 *     search.c    a breadth-first search of all states
 *     main.c      the runs, with their bounds
 *
 * services/transfers follows the specification for successors (takeover.c), except that:
 *
 * - All voters are witnesses, not only co-owners. Half of them must record a successor, and a
 *   returning disk needs a majority's answers rather than a co-owner that agrees.
 * - Identities are ordered, and a new one exceeds those that the witnesses report.
 * - A successor that restarts is always emptied.
 * - A successor whose predecessor alone is given up takes over immediately, but stays incomplete,
 *   so it is no source for another one here either. The same goes for the substitute of an evicted
 *   member.
 * - A disk of another store is usually kept out by membership, before any witness is asked.
 *
 * The ring is fixed, and has up to five members, two or three replicas, and three ranges. One key
 * is overwritten with a tombstone, which is then dropped. Any member may crash after any step, and
 * a partition is a choice of the peers with which steps are taken. A step is atomic, including its
 * messages and syncs, so no answer or marker is ever outdated. Only one process has a name at a
 * time: one that loses it notices, and counts as restarted.
 *
 * The model omits ring changes (and with them lapses, handoffs and the timing of settled ranges),
 * more than three replicas, stores without the option, the creation of a store, the loss of all
 * copies of a range, and clusters that mix the two sets of rules. */
#ifndef TESTS_MODEL_DISKS_MODEL_H
#define TESTS_MODEL_DISKS_MODEL_H

#include <stddef.h>
#include <stdint.h>

enum { A, B, C, D, E, NAMES_MAX };
enum { RANGES = 3, SHELF_MAX = 7 };

/* The versions of the key, in the order in which they win a merge. */
enum value : uint8_t { ABSENT, OLD, TOMBSTONE, FOREIGN };
enum store : uint8_t { NO_STORE, OUR_STORE, OTHER_STORE };

enum kind : uint8_t {
    NO_DISK,
    SUCCESSOR, /* empty, or with only the copies that it has fetched */
    RESTORED,  /* a successor whose keys are to be merged */
    BARE,      /* a database without henge's files */
    HOLDER,    /* it has taken over its name, and may have acknowledged writes */
    REFUSED
};

/* What a disk really is. No rule reads this. */
enum truth : uint8_t {
    UNUSED,
    CURRENT,
    CONTESTED, /* current, but some co-owners have recorded a full successor */
    REPLACED,
    COPY,
    GIVEN_UP
};

/* All that a crash erases. Sets of names are bit masks. */
struct process {
    enum : uint8_t { WAITING, FETCHING, ADMITTED } standing;
    bool is_complete; /* it counts in the key's quorums */
    bool has_early_clock;
    bool is_named; /* the operator has given up its predecessor, but no other disk */
    uint8_t fetched_from, recorded_by;
};

struct disk {
    enum kind kind;
    enum truth truth;
    enum store store;
    enum value value;
    uint8_t id;      /* 0: none yet */
    bool counter;    /* one increment is enough to tell a disk from its copy */
    bool is_rewound; /* the engine's number is below the one in henge's files */
    bool has_claim;  /* only in released.c */

    /* What it has witnessed under each name. */
    uint8_t record[NAMES_MAX];
    uint8_t filling[NAMES_MAX]; /* the successor that has fetched since the name last served */
    uint8_t counters;           /* the names whose disk on record has reported its increment */
    uint8_t retired[NAMES_MAX]; /* sets of id_bit */

    struct process process;
};

enum violation : uint8_t {
    NO_VIOLATION,
    STALE_READ,
    STALE_IN_MINORITY,
    KEY_REVIVED,
    STORES_MIXED,
    HEALTHY_REFUSED,
    DATA_DELETED,
    UNRECOVERABLE
};

/* How much more may happen. Crashes, and starts of an empty or an existing disk, are unlimited. */
struct budget {
    uint8_t identities; /* one for each refill that begins without GIVE_UP */
    uint8_t faults;     /* the operations from EARLY_CLOCK to GIVE_UP_ONE */
    uint8_t words;      /* GIVE_UP and RESTORE */
};

struct world {
    struct disk members[NAMES_MAX]; /* the disk that runs under each name */
    struct disk shelf[SHELF_MAX];   /* the others */
    uint8_t identities[NAMES_MAX];  /* how many have been taken */
    struct budget budget;
    uint8_t script_at;
    uint8_t readable; /* the set of values that a read may return */
    bool may_revive;  /* the operator has restored a disk */
    enum violation violation;
};

static_assert(alignof(struct world) == 1, "without padding, worlds can be compared as bytes");

/* A step returns whether it applies, and changes nothing if it does not. */
struct step {
    const char *text; /* the first % stands for `self`, and the second for `peer` */
    bool (*take)(struct world *world, int self, int peer);
    bool is_local;
};

struct rules {
    const struct step *steps;
    size_t steps_count;
    bool (*start)(struct world *world, int self);
    bool (*serves_when_cut_off)();
    bool (*is_settled)(const struct world *world, int self); /* given that all are complete */
    bool (*give_up)(struct world *world, unsigned names);    /* null: there is no such command */
};

extern const struct rules specified_rules, released_rules;

enum operation : uint8_t {
    NO_OPERATION,
    RESTART,
    START_EMPTY,
    START_SHELVED,
    EARLY_CLOCK,
    START_FOREIGN,
    START_BARE,
    REWIND,
    BACK_UP,
    CUT_OFF,
    GIVE_UP_ONE,
    GIVE_UP,
    RESTORE,
    OPERATIONS
};

enum variant {
    AS_SPECIFIED,
    /* Mutants of rules.c. */
    REWIND_IGNORED,
    WAITS_FOR_POLL,
    EMPTY_VOUCHES,
    EMPTY_NOT_COUNTED,
    AGREEMENT_ONE_SIDED,
    COUNTER_IGNORED,
    COUNTS_BEFORE_ADMISSION,
    EMPTY_IS_RECORDED,
    EMPTY_IS_SOURCE,
    ONE_SOURCE_SUFFICES,
    PART_COUNTS,
    RECORDED_FIRST,
    MAJORITY_RECORDS,
    REFILL_RESUMED,
    RETIRED_KEYS_KEPT,
    FETCHED_KEYS_KEPT,
    ONE_OWNER_SETTLES,
    ONE_OWNER_RETIRES,
    WORD_COVERS_OTHERS,
    GIVEN_UP_IS_RETIRED,
    SURVIVOR_KEEPS_IDENTITY,
    BARE_ACCEPTED_IF_UNKNOWN,
    ORDERED_BY_CLOCK,
    STORES_MERGE,
    /* Identities make this check redundant. */
    NAME_UNCHECKED,
    /* Weaker assumptions, and a stronger property. */
    ONE_WITNESS_SUFFICES,
    ONLY_COPIES_LIMITED,
    CONTESTED_COUNTS
};

struct order {
    enum operation operation;
    int name;
};

struct run {
    const char *name;
    const struct rules *rules;
    enum variant variant;
    const uint8_t *ranges; /* the owners of each; the key is in the first */
    struct budget budget;
    unsigned faults;         /* a set of operations */
    struct order script[9];  /* if it has any orders, the operator gives only these */
    enum violation expected; /* any other is then ignored */
};

extern struct run run;

#define IS(wanted) (run.variant == (wanted))
#define FOR_EACH_NAME(name, set)                                                                   \
    for (int name = 0; (set) >> name != 0; name++)                                                 \
        if (has(set, name))

static inline bool has(unsigned set, int member) {
    return (set >> member & 1) != 0;
}

static inline unsigned all_names() {
    return run.ranges[0] | run.ranges[1] | run.ranges[2];
}

static inline bool is_majority(unsigned names) {
    return 2 * __builtin_popcount(names) > __builtin_popcount(all_names());
}

static inline bool owns_key(int name) {
    return has(run.ranges[0], name);
}

/* Returns the other members that share a range with this one. */
static inline unsigned co_owners(int name) {
    unsigned names = 0;
    for (int i = 0; i < RANGES; i++) {
        names |= has(run.ranges[i], name) ? run.ranges[i] : 0;
    }
    return names & ~(1U << name);
}

/* An identity is a name and a serial number, which grows with the clock. */
enum { SERIAL_FOREIGN, SERIAL_EARLY, SERIAL_FIRST, SERIALS = 8 };

static inline uint8_t id_of(int name, int serial) {
    return (uint8_t)((name + 1) * SERIALS + serial);
}

static inline int name_of(const struct disk *disk) {
    return disk->id / SERIALS - 1;
}

static inline uint8_t id_bit(uint8_t id) {
    return (uint8_t)(1U << id % SERIALS);
}

static inline bool is_admitted(const struct disk *disk) {
    return disk->process.standing == ADMITTED;
}

static inline bool is_running(const struct disk *disk) {
    return disk->kind != NO_DISK && disk->kind != REFUSED;
}

static inline bool is_current(const struct disk *disk) {
    return disk->truth == CURRENT || disk->truth == CONTESTED;
}

/* operator.c */
struct world first_world();
/* Returns false if the budget has no identity left. */
bool take_identity(struct world *world, int self);
/* The argument is a place on the shelf for START_SHELVED, and otherwise 0. The world is undefined
 * if the operation does not apply. */
bool operate(struct world *world, struct order order, int argument);
extern const char *const operation_texts[OPERATIONS];

/* judges.c: the rules report what they do. */
void merge(struct world *world, int self, int source);
void refuse(struct world *world, int self);
void erase(struct world *world, int self);
void note_contest(struct world *world, int name);
void note_takeover(struct world *world, int self);
void note_given_up(struct world *world, unsigned names);
const struct disk *current_disk(const struct world *world, int name);
void end_contests(struct world *world);
void judge_giving_up(struct world *world);
void judge(struct world *world);
extern const struct step client_steps[3];

/* search.c: returns the violation that it has found, and prints the way there if asked to. */
enum violation search(bool prints_trace, size_t *states_out);

#endif
