/* core/roles/store_link_types.h - the state of a link (store_link.h), and the calls that a store
 * makes through it. */
#ifndef CORE_ROLES_STORE_LINK_TYPES_H
#define CORE_ROLES_STORE_LINK_TYPES_H

#include "base/memory.h"
#include "core/node/counters.h"
#include "membership/state/store_marker.h"
#include "henge/conditions.h"
#include "henge/node.h"
#include <stdatomic.h>

enum {
    STORE_RINGS_MAX = 16,  /* ring changes that may wait for a poll */
    STORE_NOTES_MAX = 1024 /* deaths that may wait for a poll, and as many datagrams */
};

#define STORE_DEFAULT_NAME "transfers"

enum store_note_kind {
    STORE_DATAGRAM = 0,
    STORE_MEMBER_DOWN,
    STORE_MEMBER_EVICTED,
    STORE_DISK_GIVEN_UP
};

/* A datagram from or to another member, or a change of its status. In the runtime's memory. */
struct store_note {
    struct store_note *next;
    enum store_note_kind kind;
    uint64_t member; /* name hash */
    uint64_t generation;
    uint32_t size;   /* the size of the datagram's body */
    uint8_t bytes[]; /* the body; starts with the receiving store's instance (u32) */
};

struct store_notes {
    struct store_note *first, *last;
    uint32_t count;
};

struct store_rings {
    const struct henge_ring *ring[2]; /* by enum henge_ring_which */
    uint32_t number;                  /* counts the pairs of the link, from 1 */
    bool follows_gap;                 /* rings before these were dropped */
};

enum store_condition {
    STORE_HANDOFF_STALLED = 0,
    STORE_HOLDERS_MISSING,
    STORE_DISK_REFUSED,
    STORE_NOT_INITIALIZED,
    STORE_STORES_DIFFER,
    STORE_DISKS_MISSING,
    STORE_COPYING_PAUSED,
    STORE_REPLICAS_DIFFER,
    STORE_CONDITIONS
};

/* Counts what the node has noticed that outdates the store's answers. The store owns the memory,
 * and the gossip thread writes it, so that worker threads need not wait for a poll. */
struct store_alarms {
    /* The node has lost its majority, was absent, or was paused for long enough to be either. */
    _Atomic uint32_t doubts;
    /* The store has not watched the others, because the node was paused or it has not polled. */
    _Atomic uint32_t gaps;
};

/* See henge_node_move_progress. */
struct move_report {
    uint64_t percent;
    char text[256]; /* empty: the store is neither joining nor draining */
};

struct store_link {
    /* Set by STORE_ATTACH. */
    uint32_t instance; /* never repeats on this node; STORE_RENEW changes it */
    uint32_t replicas;
    uint32_t role_id;
    uint32_t name_id;    /* differs between the stores of one role, even if their names do not */
    bool has_name_clash; /* another store had the same role and name */
    _Atomic bool has_input;
    _Atomic bool is_settled;        /* written by the store: no data has to move; relaxed */
    _Atomic bool has_polled;        /* set by the store, and cleared by store_watch.c; relaxed */
    _Atomic bool may_shrink_ring;   /* see struct departure; relaxed, and followed by a wake */
    _Atomic uint64_t recorded_view; /* rings are recorded up to and including this view */
    counter move[COUNTERS_OF(struct move_report)]; /* written by the store */

    struct store_link *next;
    struct henge_events *events; /* its descriptor wakes the store */
    struct store_alarms *alarms;
    char role[HENGE_LABEL_BYTES];
    uint32_t index; /* in the key of its marker */
    struct {
        struct shared_ring *ring[2];
        uint32_t number;
        bool follows_gap;
    } rings[STORE_RINGS_MAX];
    uint32_t rings_count, rings_recorded;
    int tally; /* the store's descriptor of ring_tally.h; -1: none */
    struct store_notes changes, datagrams;
    bool has_lost_changes;
    uint64_t *absent; /* name hashes of the missing members that the store waits for */
    uint32_t absent_count;
    char marker[STORE_MARKER_BYTES]; /* empty: there is none */
    uint64_t arrived;
    bool awaits_data;
    bool is_empty; /* it was created empty, and has awaited its data ever since */
    bool has_majority, has_role_majority; /* the node's, when the store was last woken for them */
    bool has_lost_majority;               /* since the last TAKE */
    uint32_t absences, pauses, untolerated_pauses; /* the node's, as covered by the alarms */
    bool has_tentative_tokens;                     /* as of the last TAKE */
    double zone_risk;                              /* ring_zone_risk of the last current ring */
    struct henge_condition_state conditions[STORE_CONDITIONS];
    uint8_t percent; /* see STORE_PROGRESS */
    char blocker[HENGE_NAME_BYTES];
    bool must_initialize;          /* the store has yet to take that request */
    enum henge_status initialized; /* its answer; HENGE_TIMEOUT until then */
    struct {
        uint64_t sample_ns;
        uint32_t silent_samples;
        bool is_stalled;
    } watch; /* store_watch.c */
    struct {
        uint64_t short_ns; /* since when the next ring has had too few owners; 0: it has enough */
        bool has_let_go;   /* see STORE_LET_GO */
    } departure;           /* store_departure.c */
};

enum store_operation {
    STORE_ATTACH = 0,
    STORE_REFUSE, /* instead of ATTACH, so it has no link */
    STORE_DETACH,
    STORE_TAKE,
    STORE_GIVE,
    STORE_ANNOUNCE,
    STORE_RENEW, /* gives the link another instance */
    STORE_AWAIT_DATA,
    STORE_LET_GO,
    STORE_FORCE_DRAIN,   /* needs no link */
    STORE_GIVE_UP_DISKS, /* likewise */
    STORE_READ_MOVE,     /* likewise */
    STORE_CONDITION,
    STORE_PROGRESS,
    STORE_INITIALIZED,
    /* These have no link, and apply to all of them: see store_initialize.h. */
    STORE_INITIALIZE_BEGIN,
    STORE_INITIALIZE_CHECK,
    STORE_INITIALIZE_END
};

/* The argument of CONTROL_STORE. */
struct store_call {
    enum store_operation operation;
    struct store_link *link; /* ATTACH sets it */

    /* ATTACH */
    const char *role, *name;
    uint32_t replicas;
    struct henge_events *events;
    struct store_alarms *alarms;
    bool is_empty, is_restored;
    struct henge_condition_state *refusal; /* filled if the result is HENGE_FULL */

    bool skips_rings; /* TAKE: drop those between the pair that is in use and the newest */

    /* TAKE fills these. The rings stay valid until GIVE releases them, and TAKE repeats them. */
    struct store_rings rings[STORE_RINGS_MAX - 1];
    uint32_t rings_count;
    struct store_notes changes, datagrams;
    bool has_lost_changes, has_lost_majority, must_initialize;
    uint32_t doubts, gaps;     /* the alarms that this input accounts for */
    bool has_tentative_tokens; /* the node has yet to choose its ranges, so these rings lack them */

    /* GIVE */
    uint32_t rings_released;      /* the oldest ones */
    struct store_notes *outgoing; /* datagrams for which there is no buffer stay in the list */
    struct epoch_entry *retired;  /* a list of objects to release once no reader can see them */
    bool has_absent;              /* the link takes over `absent`, which may be NULL */
    uint64_t *absent;
    uint32_t absent_count;

    /* ANNOUNCE */
    int tally;          /* ring_tally.h; -1: none */
    const char *marker; /* also for DETACH, where NULL keeps the marker and "" removes it */
    uint64_t arrived;   /* the fingerprint of a ring for which the store has all data, or 0 */

    bool awaits_data; /* AWAIT_DATA */

    enum henge_status initialized; /* INITIALIZED */
    /* LET_GO: whether the store has finished a drain, or neither owns nor stores anything. The node
     * answers whether the member is to leave, rather than to stay without a weight. */
    bool has_let_go, is_leaving;

    /* CONDITION: the texts are empty if it does not hold. REFUSE has only the texts. */
    enum store_condition condition;
    const struct henge_condition_state *texts;

    /* GIVE_UP_DISKS: the names of the members. */
    const char *const *given_up;
    size_t given_up_count;
    struct move_report *move; /* READ_MOVE fills it */
    /* PROGRESS: as in struct marker, but exact, and with the blocker's name or "". */
    uint8_t percent;
    const char *blocker;
};

#endif
