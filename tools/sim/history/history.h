/* tools/sim/history/history.h - simulates an operator who maintains a cluster for hours or days,
 * and judges whether it ends up healthy. Each folder uses those below it:
 *
 *     store/      a kind of history in which the members store data, and clients use it
 *     operator/   draws episodes of maintenance and faults
 *     judge/      compares the nodes with the truth, after each episode
 *     cluster/    acts on single servers, and records the truth about them
 *
 * The servers are machines of a fleet (tools/sim/fleet). A history is a function of its options.
 * One thread. */
#ifndef TOOLS_SIM_HISTORY_HISTORY_H
#define TOOLS_SIM_HISTORY_HISTORY_H

#include "tools/sim/history/script.h"
#include "tools/sim/history/store/store.h"

struct history_options {
    uint64_t seed;
    const struct script *script; /* NULL: the history is drawn from the seed */
    bool has_store;              /* of a drawn history */
    enum declarers declarers;    /* of that store, or of a script's quorum store */
    uint32_t members;            /* of a drawn history; 0: drawn too */
    uint64_t duration_ns;        /* likewise */
    const char *const *settings; /* "KEY=VALUE" for every node, after the history's own */
    size_t settings_count;
    FILE *story, *log;       /* for what happens, and for the nodes' logs; may be NULL */
    int (*is_stopped)(void); /* asked between episodes; may be NULL */
};

struct history_result {
    struct findings findings;
    uint64_t duration_ns, starts, trace_hash;
    struct store_counts store;
    char problem[HENGE_REASON_BYTES];
};

/* Returns false if a setting is invalid, and describes the problem. */
bool history_run(const struct history_options *options, struct history_result *result_out);

#endif
