/* tools/sim/checkers/truth/findings.h - the invariants, and what the checkers report about them. */
#ifndef TOOLS_SIM_CHECKERS_TRUTH_FINDINGS_H
#define TOOLS_SIM_CHECKERS_TRUTH_FINDINGS_H

#include "tools/sim/engine/sim.h"

enum { CHECKERS_INVARIANTS = 34, CHECKERS_KEPT = 64, CHECKERS_TEXT_BYTES = 160 };

struct invariant {
    uint8_t number; /* from 1, as in the name of its checker's file */
    bool is_liveness;
    const char *name;        /* "I8 no-false-death" */
    const char *description; /* one line */
};
/* In order of their numbers. */
extern const struct invariant checkers_invariants[CHECKERS_INVARIANTS];

struct violation {
    uint64_t at_ns;
    uint32_t host;    /* where it was seen; SIM_NOBODY: in all together */
    uint32_t subject; /* the member concerned, or SIM_NOBODY */
    uint8_t invariant;
    char text[CHECKERS_TEXT_BYTES];
};

/* Which invariants are judged: bit 1 << number. */
#define CHECKERS_BIT(number) (UINT64_C(1) << (number))
#define CHECKERS_ALL (CHECKERS_BIT(CHECKERS_INVARIANTS + 1) - CHECKERS_BIT(1))

/* Events that are counted, but are not violations. `verdicts` counts the times that a node itself
 * declared a member dead, as opposed to learning of the death through gossip. */
struct checkers_counts {
    uint64_t verdicts;
    uint64_t false_positives;         /* FP: about a member that never was in the fault set */
    uint64_t false_positives_healthy; /* FP-: and by one that never was either */
    uint64_t verdicts_about_down;     /* about a host that is down: right */
    uint64_t verdicts_about_faulty;   /* about one that is up, but was in the fault set */
    uint64_t needless_absences; /* counted by a member that an incident has spared (incident.h) */
    /* All up hosts hold the same members, who are the up hosts, and equal rings: since when, and
     * how long after checkers_healed that first was so; UINT64_MAX = is not so, was never so. */
    uint64_t agreed_since_ns;
    uint64_t converged_after_ns;
    /* Since when all up hosts have a majority, and the traffic is near its idle level (I34). */
    uint64_t majority_since_ns, idle_since_ns;
    uint64_t uplink_calm_since_ns; /* since when every uplink is less than half full */
    uint64_t uplink_percent;       /* the recent load of the fullest uplink */
};

#endif
