/* tools/sim/history/cluster/findings.h - the kinds of lasting wrong state of a history. */
#ifndef TOOLS_SIM_HISTORY_CLUSTER_FINDINGS_H
#define TOOLS_SIM_HISTORY_CLUSTER_FINDINGS_H

#include <stdint.h>

enum finding {
    FINDING_TABLES_DIFFER,
    FINDING_LISTS_DIFFER,
    FINDING_RINGS_DIFFER,
    FINDING_TWO_MAJORITIES,
    FINDING_DEPARTED_COUNTS,
    FINDING_FOREIGN_MEMBER,
    FINDING_OWNER_DROPPED,
    FINDING_REPLACED_KEPT,
    FINDING_NEEDS_REMEDY,
    FINDING_CACHE_STUCK,
    FINDING_REMEDY_FAILS,
    FINDING_GROWTH,
    /* Only with a store. */
    FINDING_WRITE_LOST,
    FINDING_STALE_READ,
    FINDING_QUORUM_LOST,
    FINDING_ROLLOUT_STUCK,
    FINDING_TRANSFERS_STUCK,
    FINDING_KEYS_MOVED,
    FINDING_EMPTY_OWNER,
    FINDING_WRONG_SURVIVOR,
    /* Only with a quorum store. */
    FINDING_KEY_REVIVED,
    FINDING_KEY_UNREADABLE,
    FINDING_MAJORITIES_DIFFER,
    FINDING_WRONG_REFUSAL,
    FINDING_KINDS
};

enum { FINDING_DETAIL_BYTES = 512 };

struct finding_kind {
    const char *name, *meaning;
};

extern const struct finding_kind finding_kinds[FINDING_KINDS];

struct findings {
    uint32_t mask;                                     /* of 1 << enum finding */
    enum finding first;                                /* the later ones may be its consequences */
    char details[FINDING_KINDS][FINDING_DETAIL_BYTES]; /* of each kind's first occurrence */
};

#endif
