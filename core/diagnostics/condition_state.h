/* core/diagnostics/condition_state.h - the part of a node's state that its health model keeps: see
 * conditions.h, condition_inputs.h and down_members.h. Owned by the gossip thread, except for the
 * counters and the mailboxes. */
#ifndef CORE_DIAGNOSTICS_CONDITION_STATE_H
#define CORE_DIAGNOSTICS_CONDITION_STATE_H

#include "base/map.h"
#include "core/node/counters.h"
#include "henge/conditions.h"
#include "henge/secrets.h"
#include "core/diagnostics/condition_list.h"
#include "membership/membership.h"

/* The health marks of a live member (henge/health.h). */
enum member_trouble {
    TROUBLE_FAILING = 0,
    TROUBLE_DEGRADED,
    TROUBLE_SLOW,
    TROUBLE_NOT_SERVING,
    TROUBLE_COUNT
};

/* A counter whose increments keep a condition active for a while. */
struct recent_count {
    uint64_t count, until_ns;
};

/* condition_keys.h */
struct key_inputs {
    double unavailable;        /* the share of the keys, in the store that has the most */
    char impaired[128];        /* the owners that cause that: "n1, n2" */
    uint32_t stalled;          /* live members with a store that has stopped polling */
    uint32_t owners, replicas; /* of a store that has too few owners; otherwise both are 0 */
};

/* condition_transfers.h */
struct transfer_inputs {
    bool has_seen_store;          /* in any member's record; otherwise nothing is sampled */
    uint64_t view_number, due_ns; /* of the last sample, and of the next one */
    /* The least complete of this node's stores, from core/roles/store_link.c. */
    bool has_own_store;
    uint8_t own_percent;
    char own_blocker[HENGE_NAME_BYTES];
    struct key_inputs keys;
    /* See the fields transfers_* of struct henge_stats. */
    counter members, members_incomplete, progress_percent, is_blocked;
    counter waiting_for[COUNTERS_OF(char[HENGE_NAME_BYTES])];
};

struct condition_inputs {
    struct membership_counters counters; /* as of the current evaluation */
    struct recent_count members_rejected, rings_rejected, name_challenges;
    uint32_t dead_warning_s;
    uint32_t troubled[TROUBLE_COUNT];
    uint32_t unsupported;                    /* live members whose release is too old */
    uint32_t without_ring_spec;              /* those that lack HENGE_FEATURE_RING_SPEC */
    counter members_not_serving, is_serving; /* for the metrics */
    char seeds[128];                         /* "a:7946, b:7946, ...", for messages */
    bool has_other_seeds;    /* the configuration names a seed other than this node */
    bool has_requested_join; /* the application has named seeds in a call */
    bool has_unscanned_changes;
    bool has_failing_links; /* a live member's fault report names a peer */
    uint32_t fault_flags;   /* of all those reports */
    uint32_t zones_down;    /* zones with several down members and no live one */
    uint32_t zone_members;  /* of the first such zone */
    char zone[HENGE_LABEL_BYTES];
    uint32_t zone_load_percent; /* see zone_balance.h */
    bool is_zone_load_stale;
    uint64_t zone_load_due_ns;
    double zone_risk; /* the highest among the stores of gossip mode: see ring/zone_risk.h */
    uint32_t zone_risk_replicas;                /* of that store */
    uint64_t epoch;                             /* of the newest record */
    uint64_t unsynced_epoch, unsynced_since_ns; /* the epoch that the topology service owes */
    struct transfer_inputs transfers;
};

struct condition_post {
    char cause[HENGE_CONDITION_TEXT_BYTES], remedy[HENGE_CONDITION_TEXT_BYTES];
};

/* condition_posts.h */
struct condition_mailbox {
    uint64_t posted_hash;                          /* the posting thread; 0: withdrawn */
    _Atomic(const struct condition_post *) posted; /* not yet seen by the gossip thread */
    const struct condition_post *taken;            /* NULL: there is none */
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

/* application_conditions.h */
struct application_conditions {
    _Atomic(struct application_condition *) first; /* any thread */
    uint32_t active_count;
    bool has_changed; /* one was raised or cleared, and the event is yet to be emitted */
};

/* core/background/secret_watch.h. A zeroed struct watches only the files in the node's config. */
struct secret_watch {
    _Atomic(struct watched_file *) files[HENGE_WATCHED_SECRETS_MAX]; /* each is set only once */
    bool has_reported; /* an exposed file; under the node's maintenance_lock */
};

/* Its last report. */
struct exposed_secret {
    const char *remedy; /* static; nullptr if no file is exposed */
    char cause[HENGE_CONDITION_TEXT_BYTES];
};

struct conditions {
    struct condition_status each[CONDITION_COUNT];
    uint32_t present_count, active_count;
    uint64_t tick_ns; /* when the periodic work is due */
    struct condition_inputs inputs;
    struct condition_mailbox mailboxes[CONDITION_COUNT], next_step;
    _Atomic bool has_posts; /* some mailbox has a post that is not taken yet */
    struct application_conditions application;
    struct health_report report;
    struct exposed_secret exposed_secret;
};

struct down_members {
    struct henge_event *removals; /* not emitted yet; NULL while there are none */
    uint32_t removals_count, removals_capacity;
    uint32_t changes_seen; /* of the list of owners */
    uint32_t expired;      /* members that no longer raise a warning */
    uint64_t expired_ms;   /* they have died before this time */
    uint64_t grace_end_ns;
    counter count; /* any thread */
};

#endif
