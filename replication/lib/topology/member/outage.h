/* replication/lib/topology/member/outage.h - the result of comparing the record with gossip
 * (availability.c). Plain data; any thread. */
#ifndef REPLICATION_LIB_TOPOLOGY_MEMBER_OUTAGE_H
#define REPLICATION_LIB_TOPOLOGY_MEMBER_OUTAGE_H

#include <stdint.h>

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

struct availability {
    uint32_t unavailable_ppm; /* of all keys, those without a usable primary or quorum */
    uint32_t causes;          /* enum outage_cause */
    uint32_t unrecorded;
    uint32_t misplaced, first_misplaced; /* members in another zone; a roster index */
};

#endif
