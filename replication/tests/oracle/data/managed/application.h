/* replication/tests/oracle/data/managed/application.h - the store's event loop, and its clients. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_APPLICATION_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_APPLICATION_H

#include "replication/tests/oracle/data/managed/model.h"

extern const struct mode managed_mode;
extern const struct workload managed_workload;

/* What --replica shares. */
uint32_t managed_replicas_of(const struct member *member); /* in its configuration */
/* `is_late`: the member has stopped since the event, and its earlier request to join may have been
 * granted meanwhile. */
void managed_on_drained(struct member *member, bool is_late);
void managed_on_primary(const struct member *member, const struct henge_topology_event *event);
/* Checks the member's epoch after a poll. Returns its refill_epoch. */
uint64_t managed_observe(const struct member *member);

#endif
