/* replication/lib/replica/check/expiring.h - the rule for henge_storage.allows_expiry. */
#ifndef REPLICATION_LIB_REPLICA_CHECK_EXPIRING_H
#define REPLICATION_LIB_REPLICA_CHECK_EXPIRING_H

#include "replication/lib/replica/check/driver.h"

void stores_expiring(struct driver *driver);

#endif
