/* replication/lib/topology/coordinator/gossip/blame.h - decides which members the fault reports
 * point to.
 *
 * A member is the authority on its own threads and disk. A failing link has two ends, and either
 * may be the cause, so it is blamed on the end that has more failing links. If they have equally
 * many, it is blamed on the member that does not answer, provided that the reporter gets answers
 * from others. A faulty member therefore cannot pass the blame to a healthy one. If two zones
 * have lost each other and relays can bridge them, no member is blamed for those links. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_GOSSIP_BLAME_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_GOSSIP_BLAME_H

#include "replication/lib/topology/coordinator/gossip/survey.h"

/* Like survey_take, but also sets each peer's faults and blame. Takes
 * O(members + reported links) time. */
bool blame_take_survey(struct memory *memory, const struct coordinator_cluster *cluster,
                       struct survey *survey_out);

#endif
