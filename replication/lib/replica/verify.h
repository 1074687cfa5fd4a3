/* verify.h - asserts that the parts of a shard agree with each other. Simulated clusters call it
 * after each poll, on the shard's thread. */
#ifndef REPLICATION_LIB_REPLICA_VERIFY_H
#define REPLICATION_LIB_REPLICA_VERIFY_H

#include "henge/replica.h"

/* Takes constant amortized time: the more work a shard has, the fewer calls walk over all of it. */
void replica_verify(struct henge_shard *shard);

#endif
