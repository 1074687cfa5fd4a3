/* services/replica/check/expiring.h - the rule for henge_storage.allows_expiry. */
#ifndef SERVICES_REPLICA_CHECK_EXPIRING_H
#define SERVICES_REPLICA_CHECK_EXPIRING_H

#include "services/replica/check/driver.h"

void stores_expiring(struct driver *driver);

#endif
