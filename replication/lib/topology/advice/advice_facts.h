/* advice_facts.h - the state of a cluster from which advice.h chooses the next
 * step. assessment.c gathers it. Plain data; any thread. */
#ifndef REPLICATION_LIB_TOPOLOGY_ADVICE_ADVICE_FACTS_H
#define REPLICATION_LIB_TOPOLOGY_ADVICE_ADVICE_FACTS_H

#include "henge/topology.h"
#include "core/managed/record/topology_record.h"
#include "replication/lib/topology/coordinator/interface.h"

/* What is known about a member of the roster. All but MEMBER_REMOVED apply to ring members. */
enum member_mark {
    MEMBER_GONE = 1 << 0,         /* unreachable, and not declared lost */
    MEMBER_SUSPECT = 1 << 1,      /* suspected, and not marked down yet */
    MEMBER_LOST = 1 << 2,         /* declared lost, and down */
    MEMBER_EMPTY = 1 << 3,        /* has lost its disk */
    MEMBER_UNMOUNTED = 1 << 4,    /* running empty; its former disk would still count */
    MEMBER_NEEDED = 1 << 5,       /* a range cannot be read or copied without its data */
    MEMBER_IMPAIRED = 1 << 6,     /* running, but failing, silent or marked down */
    MEMBER_FETCHING = 1 << 7,     /* catching up, refilling or gaining ranges */
    MEMBER_JOINING = 1 << 8,      /* only in the next ring */
    MEMBER_LEAVING = 1 << 9,      /* not in the next ring, or its removal is queued */
    MEMBER_UNSTARTED = 1 << 10,   /* a replacement that has never run */
    MEMBER_MISPLACED = 1 << 11,   /* advertises a zone other than the recorded one */
    MEMBER_UNRECORDED = 1 << 12,  /* has restarted, and no epoch records that */
    MEMBER_UNANSWERED = 1 << 13,  /* reports a failing link */
    MEMBER_REMOVED = 1 << 14,     /* running, but drained or removed on request */
    MEMBER_ROLLED_BACK = 1 << 15, /* on a backup of its disk; not yet recorded */
    MEMBER_UNREACHED = 1 << 16,   /* at the other end of a failing link */
    MEMBER_FAULTY = 1 << 17,      /* impaired, and not merely marked down */
    MEMBER_UNSEEN = 1 << 18,  /* gone, but neither gossip nor the record says that it has failed */
    MEMBER_DAMAGED = 1 << 19, /* has damaged ranges that are not restored yet */
    MEMBER_UNRECOVERABLE = 1 << 20, /* no owner has an intact copy of some of those */
    MEMBER_FULL = 1 << 21           /* has too little disk space to copy ranges */
};

/* What declaring members lost would put at risk, as fractions of all keys. */
struct loss {
    double latest_writes; /* a majority of the owners is missing */
    double all_data;      /* every owner is missing; included in the above */
};

/* The new member of a queued replacement, which is not running in the zone that it needs. */
struct replacement {
    const char *name; /* NULL: there is none */
    const char *zone;
    bool is_running;
};

/* For how long this process has been in touch with its cluster. */
enum contact { CONTACT_ESTABLISHED = 0, CONTACT_RECENT, CONTACT_NONE };

struct advice_facts {
    const struct topology_record *record;
    const uint32_t *marks; /* enum member_mark, by roster index */
    enum henge_store_health store;
    enum contact contact;
    struct store_access access;
    const char *foreign;     /* a member that holds another cluster's record, or NULL */
    const char *last_copy;   /* a member whose old records would be used after a loss, or NULL */
    const char *only_holder; /* this member, if no member with a store has the record; or NULL */
    const char *unanswered_client;        /* owns no keys, and reports a failing link; or NULL */
    const char *common_end;               /* of all failing links, if there are several; or NULL */
    bool is_forked;                       /* the store is behind, because an epoch was reused */
    bool may_be_rolled_back;              /* as in struct henge_topology_plan */
    bool may_be_outdated;                 /* a missing disk may hold a later record */
    bool is_restoring;                    /* the hold dates from an imported backup */
    bool lacks_quorum, next_lacks_quorum; /* for some range of each ring */
    bool is_change_stalled;               /* the condition change_stalled */
    bool is_udp_blocked;                  /* the condition udp_blocked */
    struct replacement replacement;
    struct loss loss; /* if every MEMBER_NEEDED were declared lost */
};

#endif
