/* tools/sim/history/judge/judge.h - finds lasting wrong states, and adds them to the cluster's
 * findings.
 *
 * The judge ignores whatever heals by itself. It lets time pass until a check holds, and reports a
 * finding only if the check has failed for far longer than any timer runs. So no earlier fault,
 * such as a pause or packet loss, is ever a reason not to judge. */
#ifndef TOOLS_SIM_HISTORY_JUDGE_JUDGE_H
#define TOOLS_SIM_HISTORY_JUDGE_JUDGE_H

#include "tools/sim/history/cluster/cluster.h"
#include "tools/sim/history/judge/checks.h"

void judge_report(struct cluster *cluster, enum finding kind, const struct detail *detail);
/* Lets time pass until the check holds, and reports a finding after `patience` periods. */
bool judge_require(struct cluster *cluster, check_function *check, uint32_t patience,
                   enum finding kind);

/* Judges a cluster whose faults have ended, except that servers may be dead. The operator does
 * nothing meanwhile. */
void judge_review(struct cluster *cluster);
/* Judges a partition that began at this time. */
void judge_partition(struct cluster *cluster, uint64_t begun_ns);
/* After a review in which no server was away: runs the evictions that the conditions advise, and
 * requires a healthy cluster. */
void judge_repair(struct cluster *cluster);
/* After a repair: requires that the nodes have let go of the past. */
void judge_growth(struct cluster *cluster);

#endif
