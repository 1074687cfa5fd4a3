/* tests/oracle/data/world.h - the state of one run of the data oracle.
 *
 * The oracle runs a replicated store on real runtimes in simulated time, through the public API
 * only. Its members are machines of a fleet, and in gossip mode they run its model engine
 * (tools/sim/fleet).
 *
 * With --quorum, it also reads and deletes, and loses disks: see quorum/requests.h.
 *
 * The replication layer runs other stores on the same hosts and network: see optional_modes.h.
 *
 * A run is a function of its seed. It is single-threaded, and a process makes only one. */
#ifndef TESTS_ORACLE_DATA_WORLD_H
#define TESTS_ORACLE_DATA_WORLD_H

#include "tests/oracle/data/older.h"
#include "tools/sim/fleet/engine.h"

enum {
    STORES_MAX = 16, /* over a whole run; a drained member's name is not reused */
    STORES_AT_ONCE_MAX = 12,
    MEMBERS_MAX = STORES_MAX + 2, /* the last ones are weight-0 clients without transfers */
    KEYS = 256,                   /* in gossip mode */
    KEYS_MAX = 2048,
    WRITES_PER_KEY = ROW_RECORDS_MAX,
    FETCHES_MAX = ENGINE_FETCHES_MAX,
    WEIGHT_MAX = 2,
    TICK_MS = 50,
    PATH_BYTES = 256,
    TEXT_BYTES = 512
};
#define NEVER UINT64_MAX

typedef uint32_t member_set; /* bit i: world.members[i] */
typedef uint64_t write_set;  /* bit i: the i-th write to a key */

static inline member_set set_of(uint32_t index) {
    return UINT32_C(1) << index;
}

static inline bool set_has(member_set set, uint32_t index) {
    return (set & set_of(index)) != 0;
}

static inline uint32_t set_count(member_set set) {
    return (uint32_t)__builtin_popcount(set);
}

/* Which members declare their quorum to the transfers. */
enum declarers { NO_QUORUM_STORE, DECLARERS_NONE, DECLARERS_SOME, DECLARERS_ALL };

/* What a seed chooses for the whole run. */
struct parameters {
    uint32_t stores, clients, replicas, zones, vnodes, token_choices;
    uint32_t removal_delay_ms, dead_shown_s;
    bool has_storage_policy;
    uint32_t tolerance_ms; /* with that policy */
    uint32_t fetches_max, settle_ms, keep_ms, copy_ms;
    uint32_t data_dir_percent; /* of the members keep their data_dir across restarts */
    uint32_t wipe_percent;     /* of the restarts find it empty */
    bool awaits_data;
    bool opens_early;     /* the application does not wait for the join */
    bool uses_quorums;    /* else every owner that the coordinator considers alive must accept */
    bool is_fenced;       /* requests are rejected unless both sides have the same rings */
    bool has_lone_writes; /* some writes are acknowledged by one owner, and reach no other */
    bool is_naive;        /* the application ignores sources_down */
    enum declarers declarers;
    bool is_careless; /* a quorum store has the settings and the operator of any other */
    bool is_tuned;    /* it draws the options of its transfers, like any other store */
};

enum member_state {
    MEMBER_UNUSED = 0,
    MEMBER_DOWN,
    MEMBER_STARTING, /* the node is joining, and the store does not serve yet */
    MEMBER_SERVING,
    MEMBER_LEAVING
};

struct member {
    struct machine machine;
    uint32_t index, zone;
    char name[8];
    enum member_state state;
    uint32_t weight; /* in its configuration */
    uint32_t starts;
    uint32_t lease_ms;          /* in its configuration */
    bool is_older, wants_older; /* it runs the release of older.h, now or from its next start */
    bool keeps_data_dir;
    bool is_open;        /* its application is running */
    bool is_powered_off; /* connections to it time out instead of being refused */
    bool has_other_salt; /* while it is misconfigured */
    bool should_drain;
    bool may_drain;  /* it has been told to drain once, and may have withdrawn that */
    bool is_retired; /* it was drained, and its disk is gone, or it was given up */
    /* With --quorum. */
    bool declares_quorum;       /* in this process */
    bool is_empty, is_restored; /* what its next store is told about its disk */
    bool has_old_disk;          /* it was given up, and may boot again */
    bool has_lent_disk;         /* unless that disk has booted under another name */
    bool may_be_refused;        /* it has done so, and henge has not accepted its disk yet */
    /* Mistakes in its configuration, which last until henge has refused them. */
    bool has_renamed_disk, omits_data_dir;
    const struct member *lender; /* the member whose data_dir it uses, or NULL */

    /* On the model's clock. */
    uint64_t start_ms;   /* DOWN: the next start */
    uint64_t timeout_ms; /* STARTING, LEAVING: when it stops waiting */
    uint64_t paused_until_ms, stalled_until_ms, maintain_ms, copy_due_ms;
    uint64_t misconfigured_until_ms; /* a process that starts before then has other settings */
    /* On henge's clock. */
    uint64_t runtime_due_ns, poll_due_ns;

    struct engine engine; /* in gossip mode, like its disk */
    struct row rows[KEYS];

    /* What the member can know about the last settled point: see safety.c. */
    bool is_witness, is_informed;
    bool has_deleted[KEYS], is_excused[KEYS];
    uint64_t traced_view;
};

/* The application that the members run: one for gossip mode, and one for a managed topology. */
struct mode {
    void (*prepare)(struct member *member); /* its disk, before the process starts */
    bool (*open)(struct member *member);    /* false: the process exits and is restarted */
    void (*close)(struct member *member);
    int (*fd)(const struct member *member);
    void (*run)(struct member *member); /* at poll_due_ns or copy_due_ms, unless it is stalled */
    void (*tick)(void);                 /* after all members have run */
    bool has_messengers;                /* so it has to run whenever its runtime has */
};

struct key {
    uint64_t hash;
    uint32_t writes;
    write_set acknowledged;
    write_set
        lone; /* must never be lost, but henge has no reason to copy them to the other owners */
    write_set settled; /* was on all owners at the last settled point */
    member_set settled_owners;
    write_set deleted;   /* must never be read again */
    write_set revivable; /* except these: see losses_opened */
    write_set collected; /* deleted, and their tombstones have been dropped */
    member_set kept;     /* see quorum/copies.h */
};

/* Independent random streams, so that a change in henge disturbs a seed's schedule little. */
enum dice {
    DICE_SCHEDULE,
    DICE_NETWORK,
    DICE_WRITES,
    DICE_APPLICATION,
    DICE_CLOCKS,
    DICE_SCANS,
    DICE_EXPIRY,
    DICE_COUNT
};

struct world {
    uint64_t seed;
    uint64_t draws[DICE_COUNT];
    struct parameters parameters;
    struct fleet fleet;
    const struct mode *mode;
    const char *directory; /* holds the data directories */

    uint64_t now_ms;     /* the model's clock */
    uint64_t skipped_ms; /* henge's clock is ahead by the time that all hosts were suspended */

    member_set blocked[MEMBERS_MAX]; /* destinations that a member's packets do not reach */
    member_set firewalled;           /* their streams stall, but their datagrams arrive */
    member_set severed[MEMBERS_MAX]; /* the same, for the streams that a member opens to these */
    member_set deaf;                 /* they receive no datagrams */
    member_set mute;                 /* they send no datagrams */
    member_set cannot_accept, cannot_connect; /* their established streams keep working */
    member_set delayed[MEMBERS_MAX]; /* destinations for which a member's streams are held up */
    uint32_t stream_delay_ms[MEMBERS_MAX]; /* of the bytes from and to a member */
    uint32_t slow_streams_percent;         /* of the writes to an idle stream are delayed */
    uint64_t link_bytes_per_s;    /* of each host's streams, in each direction; 0: unlimited */
    uint32_t stream_window_bytes; /* 0: 16 KiB. Fixed once time has begun to pass */
    uint64_t network_heals_ms;

    struct member members[MEMBERS_MAX];
    uint32_t stores_used;
    uint64_t installed_version;
    uint64_t last_lifecycle_ms; /* when a process last started or exited */

    struct key keys[KEYS_MAX];
    struct keyspace keyspace; /* the same keys, for the engines */
    bool takes_writes;
    uint64_t acknowledged, fetches, deleted;
    uint64_t last_fetch_ms;
};

extern struct world world;

/* Returns 0..limit - 1. */
uint32_t draw(enum dice dice, uint32_t limit);
uint32_t draw_between(enum dice dice, uint32_t low, uint32_t high);
uint64_t draw_u64(enum dice dice);
bool draw_chance(enum dice dice, uint32_t percent);

uint64_t world_now_ns(void); /* henge's clock */
uint64_t world_wall_ms(void);
void world_run(uint64_t ms);

static inline void world_run_ticks(uint64_t count) {
    world_run(count * TICK_MS);
}

/* The storage members that have been started and have not been drained. */
member_set world_roster(void);

static inline struct member *member_on(const struct machine *machine) {
    return &world.members[machine->host];
}

/* Whether the store follows the rules for quorums, so that its reads can be judged. */
static inline bool world_keeps_quorums(void) {
    return world.parameters.declarers != NO_QUORUM_STORE && !world.parameters.is_careless;
}

static inline bool key_is_in(uint32_t key, uint64_t after, uint64_t until) {
    return after == until || world.keys[key].hash - after - 1 < until - after;
}

#endif
