/* services/replica/check/newest.h - a rule of henge_storage_check. See rules.c. */
#ifndef SERVICES_REPLICA_CHECK_NEWEST_H
#define SERVICES_REPLICA_CHECK_NEWEST_H

#include "services/replica/check/driver.h"

void merges_newest(struct driver *driver);

#endif
