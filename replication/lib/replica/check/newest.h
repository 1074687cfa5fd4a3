/* replication/lib/replica/check/newest.h - a rule of henge_storage_check. See rules.c. */
#ifndef REPLICATION_LIB_REPLICA_CHECK_NEWEST_H
#define REPLICATION_LIB_REPLICA_CHECK_NEWEST_H

#include "replication/lib/replica/check/driver.h"

void merges_newest(struct driver *driver);

#endif
