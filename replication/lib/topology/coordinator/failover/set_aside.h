/* replication/lib/topology/coordinator/failover/set_aside.h - decides when a live member should
 * hand over its primaries.
 *
 * A member that is set aside is marked down, so its keys fail over and no data moves. It still
 * votes, as far as it can. The same rules apply for as long as it is down, so it returns early if
 * it is needed after further failures.
 *
 * The rules are a table in set_aside.c. They look only at the member's own ranges and co-owners.
 * The draft's roster must still be that of its base. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_FAILOVER_SET_ASIDE_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_FAILOVER_SET_ASIDE_H

#include "replication/lib/topology/coordinator/draft/draft.h"

/* `peer` is alive, with the member's recorded run. Returns why the member should be down now, for
 * the history, or NULL. */
const char *aside_reason(const struct draft *draft, const struct topology_member *member,
                         const struct peer *peer, const struct watch *watch);

/* Returns whether a member should be marked down, or stay down, because its peers report it as
 * silent. This precedes a firm suspicion by about a probe period, and is skipped after a recent
 * wrong mark. */
bool aside_for_silence(const struct draft *draft, const struct topology_member *member,
                       const struct peer *peer, const struct watch *watch);

#endif
