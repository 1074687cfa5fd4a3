/* tools/sim/history/judge/checks.h - compares the nodes with each other and with the truth, at one
 * moment. Unless noted otherwise, a check requires that no partition or suspension is in effect. */
#ifndef TOOLS_SIM_HISTORY_JUDGE_CHECKS_H
#define TOOLS_SIM_HISTORY_JUDGE_CHECKS_H

#include "tools/sim/history/cluster/cluster.h"

struct detail {
    char text[FINDING_DETAIL_BYTES];
};

/* Returns whether all is well, and otherwise describes one thing that is not. */
typedef bool check_function(struct cluster *cluster, struct detail *detail_out);

/* Each node considers exactly the members on its side alive. Also valid during a partition. */
check_function check_tables;
/* The nodes agree on whether each server counts, has a vote and is replaced. */
check_function check_lists;
check_function check_rings;
/* No such server counts on any node, or is in its ring. */
check_function check_no_departed, check_no_foreign, check_no_replaced;
/* No node has a condition, other than about the layout of zones or about the real host. */
check_function check_health;
/* Tables, lists and files hold only the live members and those that the node lists as down. */
check_function check_sizes;
/* At most one side of a partition has a majority. */
check_function check_one_majority;

/* Whether one of the node's conditions advises an eviction. */
bool advises_eviction(struct server *server);
/* Whether any node still holds the place of this dead owner open. */
bool is_awaited(const struct cluster *cluster, const struct server *server);

#endif
