/* core/runtime/condition_state.h - the part of a node's state that its health model keeps: see
 * conditions.h, condition_inputs.h and down_members.h. Owned by the gossip thread, except for the
 * counters. */
#ifndef CORE_RUNTIME_CONDITION_STATE_H
#define CORE_RUNTIME_CONDITION_STATE_H

#include "base/map.h"
#include "core/node/counters.h"
#include "henge/conditions.h"
#include "core/runtime/replica_health.h"
#include "membership/membership.h"

/* Within a severity, conditions are reported in this order: causes before their symptoms. */
enum condition_id {
    CONDITION_NAME_CONFLICT = 0,
    CONDITION_EVICTED,
    CONDITION_LEFT,
    CONDITION_ADDRESS_LOST,
    CONDITION_ADDRESS_UNREACHABLE,
    CONDITION_UDP_BLOCKED,
    CONDITION_JOIN_INCOMPLETE,
    CONDITION_NOT_JOINED,
    CONDITION_FOREIGN_TOPOLOGY,
    CONDITION_PLACEMENT_MISMATCH,
    CONDITION_EPOCH_NOT_SYNCED,
    CONDITION_NO_MAJORITY,
    CONDITION_ISOLATED,
    CONDITION_MEMBER_TABLE_FULL,
    CONDITION_RING_TOO_LARGE,
    CONDITION_ZONE_DOWN,
    CONDITION_TOPOLOGY_CONFLICT,
    CONDITION_STORE_UNUSABLE,
    CONDITION_NOT_INITIALIZED,
    CONDITION_DISKS_FULL,
    CONDITION_KEYS_UNAVAILABLE,
    CONDITION_KEYS_UNRECOVERABLE,
    CONDITION_RINGS_DIFFER,
    CONDITION_STORE_UNREACHABLE,
    CONDITION_COORDINATORS_FAILING,
    CONDITION_SETTINGS_DIFFER,
    CONDITION_NAME_CONTESTED,
    CONDITION_NODE_SLOW,
    CONDITION_DISK_SPACE_LOW,
    CONDITION_STORAGE_FAILING,
    CONDITION_STORAGE_DAMAGED,
    CONDITION_DATA_DIR_MISSING,
    CONDITION_MEMBERS_STALLED,
    CONDITION_LINKS_FAILING,
    CONDITION_LINKS_LOSSY,
    CONDITION_DISKS_SLOW,
    CONDITION_MEMBERS_SUSPECT,
    CONDITION_MEMBERS_DOWN,
    CONDITION_ZONE_MISMATCH,
    CONDITION_MEMBERS_OUTDATED,
    CONDITION_PLACEMENT_IGNORED,
    CONDITION_TOPOLOGY_FULL,
    CONDITION_CHANGE_STALLED,
    CONDITION_HANDOFF_STALLED,
    CONDITION_FETCH_STALLED,
    CONDITION_REPAIR_INCOMPLETE,
    CONDITION_MEMBERS_FAILING,
    CONDITION_MEMBERS_DEGRADED,
    CONDITION_MEMBERS_SLOW,
    CONDITION_OPERATIONS_FAILING,
    CONDITION_VIEWS_DIFFER,
    CONDITION_RING_UNBALANCED,
    CONDITION_COUNT
};

/* The health marks of a live member (henge/health.h). */
enum member_trouble { TROUBLE_FAILING = 0, TROUBLE_DEGRADED, TROUBLE_SLOW, TROUBLE_COUNT };

/* A counter whose increments keep a condition active for a while. */
struct recent_count {
    uint64_t count, until_ns;
};

struct condition_inputs {
    struct membership_counters counters; /* as of the current evaluation */
    struct recent_count members_rejected, rings_rejected, name_challenges;
    uint32_t troubled[TROUBLE_COUNT];
    char seeds[128];         /* "a:7946, b:7946, ...", for messages */
    bool has_other_seeds;    /* the configuration names a seed other than this node */
    bool has_requested_join; /* the application has named seeds in a call */
    bool has_unscanned_changes;
    bool has_failing_links; /* a live member's fault report names a peer */
    uint32_t fault_flags;   /* of all those reports */
    uint32_t scanned_down;  /* down members at the last scan */
    uint32_t zones_down;    /* zones with several down members and no live one */
    uint32_t zone_members;  /* of the first such zone */
    char zone[HENGE_LABEL_BYTES];
    uint32_t zone_load_percent; /* see zone_balance.h */
    bool is_zone_load_stale;
    uint64_t zone_load_due_ns;
    char stalled_owners[HENGE_NAME_BYTES + 24]; /* whose handoffs from this node are stalled */
};

/* A value, and when it last changed. */
struct unchanged {
    uint64_t value, since_ns;
};

/* What is wrong with the owners of unavailable keys. */
enum outage_cause {
    OUTAGE_GONE = 1 << 0,
    OUTAGE_FAILING = 1 << 1,    /* reports HENGE_FAILING, but may still be serving */
    OUTAGE_UNRECORDED = 1 << 2, /* has restarted, and no epoch says so */
    OUTAGE_OTHER_DISK = 1 << 3, /* the same, with another disk */
    OUTAGE_EMPTY = 1 << 4,
    OUTAGE_MARKED_DOWN = 1 << 5,
    OUTAGE_SILENT = 1 << 6,      /* has withdrawn its report */
    OUTAGE_NO_SOURCES = 1 << 7,  /* so many are empty that they cannot refill */
    OUTAGE_NO_FAILOVER = 1 << 8, /* there is a quorum, but no usable primary */
    OUTAGE_LINKS = 1 << 9 /* the primary gets no answer from a quorum, or gives none to a member */
};

/* condition_advice.h */
struct advice_mailbox {
    counter posted[HENGE_CONDITION_TEXT_BYTES / sizeof(uint64_t)], checksum;
    uint64_t taken_checksum;
    char taken[HENGE_CONDITION_TEXT_BYTES];
};

/* condition_topology.h. All zero in gossip mode. Any thread may read the counters. */
struct topology_health {
    /* Written by the thread that polls the node's struct henge_topology. */
    counter is_polled;      /* there is one */
    counter store;          /* enum henge_store_health */
    counter is_forked;      /* the store is behind, because an epoch was reused */
    counter watches_change; /* it fills in the next two */
    counter progress_percent;
    counter is_blocked;     /* the change waits for a member that is down or in another zone */
    counter unsynced_epoch; /* the first epoch that is not on disk; 0: the node only observes */
    counter has_save_failed, is_foreign;
    counter lacks_data_dir;                 /* although it owns keys in a durable cluster */
    counter lacks_space;                    /* an automatic change would not fit on the disks */
    counter has_other_salt, other_replicas; /* services/topology/placement.c */
    counter unavailable_ppm, outage_causes; /* keys without a usable primary or quorum, and why */
    counter unrecorded;                     /* members whose failure or restart is in no epoch */
    counter misplaced, first_misplaced;     /* members in another zone; a roster index */
    /* The static name of the setting that keeps the record from growing, "" for the store's own
     * limit, or NULL. */
    _Atomic(const char *) exceeded_limit;
    struct advice_mailbox advice;
    struct advice_mailbox store_access; /* the cause of coordinators_failing, or "" */
    struct advice_mailbox outdated;     /* names of members that cannot follow partitions, or "" */
    counter lacks_partitions;  /* this member is set to have them, but the record has a ring */
    counter zone_load_percent; /* the replica load that the layout of the partitions forces */

    /* Written by the gossip thread, from its newest record. */
    counter members, down, catching_up, changes, is_held;
    uint64_t epoch, change_epoch;
    struct unchanged unsynced, progress;
};

/* health_report.h */
struct report_mailbox {
    _Atomic(struct report_list *) posted; /* not yet seen by a reader */
    struct report_list *taken;            /* under the registry's lock */
    bool is_current;
};

struct health_report {
    bool is_wanted;            /* an application has asked */
    _Atomic bool is_available; /* both lists have been published */
    struct report_mailbox conditions, down;
};

struct condition_status {
    _Atomic bool is_active; /* any thread */
    bool is_present;        /* the rule holds, possibly not yet for its hold_ms */
    bool is_logged;         /* the log says that it is active */
    uint64_t present_since_ns, raised_ms;
};

struct conditions {
    struct condition_status each[CONDITION_COUNT];
    uint32_t present_count, active_count;
    uint64_t tick_ns; /* when the periodic work is due */
    struct condition_inputs inputs;
    struct topology_health topology;
    struct replica_health replica;
    struct health_report report;
};

struct down_members {
    struct down_member **entries; /* oldest first, with NULL where one was removed */
    uint32_t first, used, capacity;
    struct map by_name;    /* name hash -> index in `entries` */
    uint32_t query_next;   /* index at which the next DEPARTURE_QUERY starts */
    uint64_t query_ns;     /* when that query is due */
    uint64_t updates_seen; /* of the membership, when departures were last looked for */
    uint32_t awaited;      /* entries in their grace period, which `count` excludes */
    uint64_t grace_end_ns;
    counter count; /* any thread */
};

#endif
