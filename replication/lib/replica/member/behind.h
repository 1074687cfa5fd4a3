/* behind.h - advertises the owners that this member's shards have found to be behind
 * (core/managed/record/copy_report.h). Shard 0. */
#ifndef REPLICATION_LIB_REPLICA_MEMBER_BEHIND_H
#define REPLICATION_LIB_REPLICA_MEMBER_BEHIND_H

#include "replication/lib/replica/state/state.h"

/* Call it about once a second. */
void behind_advertise(struct henge_shard *shard);
void behind_withdraw(struct henge_replica *replica);

#endif
