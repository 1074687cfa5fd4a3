/* tools/sim/impact/impact_result.h - the results of impact.h. reach.h defines the terms. */
#ifndef TOOLS_SIM_IMPACT_IMPACT_RESULT_H
#define TOOLS_SIM_IMPACT_IMPACT_RESULT_H

#include "tools/sim/impact/reach.h"

/* What observers saw of the members that they were paired with in one scope at the time. */
struct impact_scope {
    uint32_t members; /* in the scope at the end */
    /* Different members that some observer newly flagged as down, considered dead, or removed from
     * its ring. */
    uint32_t flagged, dead, left_ring;
    uint64_t flagged_ns;      /* while any member was flagged */
    uint64_t rings;           /* different rings that were published */
    uint32_t rings_per_node;  /* the most that one observer published */
    uint64_t disagreement_ns; /* while any pair had different rings */
    /* Shares of all keys, as a mean over the observers at the end. `keys_moved` adds up every ring
     * change. `keys_necessary` allows one change for each change of the faults, which only removes
     * unreachable members and only adds reachable ones. */
    double keys_moved, keys_necessary;
    /* Lookups that found all three owners flagged, although one was in the scope: the highest share
     * of all observers' lookups, and the time during which there were any. */
    double ownerless_peak;
    uint64_t ownerless_ns;
};

/* Numbers of members. One is really absent if it is running but not healthy, and the majority
 * considers it dead. Without a majority, any other side with owners decides. */
struct impact_absences {
    uint32_t real;
    uint32_t counted;
    uint32_t false_all;      /* counted one without having been absent or down */
    uint32_t false_majority; /* counted one while healthy */
    uint32_t missed;         /* owners that were absent, are back, and have not counted it */
};

/* Shares of the requests of all working members. request_shares.h defines the two kinds. */
struct impact_requests {
    struct request_measure {
        double mean, peak;
        uint64_t until_ns; /* from the mark to the last such request, rounded up; 0: none */
    } failed, diverted;
    double failed_partitioned; /* the mean for members whose link to some owner was cut */
};

struct impact_result {
    struct impact_requests requests;
    struct impact_scope scopes[SCOPES];
    struct impact_absences absences;
    /* Working members whose final ring is not exactly the owners on their side. Impaired owners may
     * be in it or not. */
    uint32_t wrong_rings;
    /* Ring changes on working members outside the majority, summed over those members. */
    uint32_t minority_rings;
    /* From the last change of the faults to the last new ring; UINT64_MAX if a ring is wrong. */
    uint64_t settled_ns;
};

/* What the working members see at one moment. */
struct impact_snapshot {
    uint32_t observers;
    uint32_t flagged;           /* members that any observer flags as down */
    uint32_t flagged_reachable; /* those flagged by an observer on their own side */
    uint32_t rings;             /* different ones */
    uint32_t agreeing;          /* observers with the most common ring */
};

#endif
