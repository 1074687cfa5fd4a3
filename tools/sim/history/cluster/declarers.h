/* tools/sim/history/cluster/declarers.h - which members of a quorum store declare their quorum to
 * the transfers. */
#ifndef TOOLS_SIM_HISTORY_CLUSTER_DECLARERS_H
#define TOOLS_SIM_HISTORY_CLUSTER_DECLARERS_H

enum declarers { NO_QUORUM_STORE, DECLARERS_NONE, DECLARERS_SOME, DECLARERS_ALL };

/* The argument of --quorum. */
static inline const char *declarers_name(enum declarers declarers) {
    static const char *const names[] = {"", "none", "some", "all"};
    return names[declarers];
}

#endif
