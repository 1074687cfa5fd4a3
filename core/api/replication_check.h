/* core/api/replication_check.h - checks a configuration against the build option HENGE_REPLICATION,
 * which selects replication_present.c or replication_absent.c. Called by application threads.
 *
 * The runtime is otherwise the same in both builds. It follows a managed topology by itself, which
 * is all that HENGE_FEATURE_TOPOLOGY, _PARTITIONS and _EXPIRY claim, so both advertise them. Taking
 * part in a topology is advertised separately, by the report that replication/lib/topology
 * publishes. */
#ifndef CORE_API_REPLICATION_CHECK_H
#define CORE_API_REPLICATION_CHECK_H

#include "base/log.h"
#include "henge/config.h"

/* Returns false, with a reason, if the node is configured to take part in a managed topology and
 * this build cannot. Logs a warning for each setting that has no effect in this build. */
bool replication_check(const struct henge_log *log, const struct henge_config *config, char *reason,
                       size_t reason_bytes);

#endif
