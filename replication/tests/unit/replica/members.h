/* replication/tests/unit/replica/members.h - calls into the members of
 * replication/tests/support/replicas.h, by index. */
#ifndef REPLICATION_TESTS_UNIT_REPLICA_MEMBERS_H
#define REPLICATION_TESTS_UNIT_REPLICA_MEMBERS_H

#include "replication/tests/support/replicas.h"
#include <criterion/criterion.h>
#include <stdio.h>

static inline struct henge_topology *topology_of(uint32_t index) {
    return henge_replica_topology(replicas.members[index].replica);
}

static inline struct henge_topology_status status_of(uint32_t index) {
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    henge_topology_status(topology_of(index), &status);
    return status;
}

/* Submits to the member's first shard, which must accept the operation. Sets size_bytes. */
static inline void submit_to(uint32_t index, struct henge_operation operation) {
    struct henge_shard *shard = henge_replica_shard(replicas.members[index].replica, 0);
    operation.size_bytes = sizeof(operation);
    cr_assert_eq(henge_shard_submit(shard, &operation), HENGE_OK);
}

/* Makes a shard's disk look like one of release 0.4, which is judged without receipts. */
static inline void remove_history(uint32_t index, uint32_t shard) {
    char path[HENGE_PATH_BYTES];
    const char *name = henge_node_name(replicas.members[index].node);
    (void)snprintf(path, sizeof(path), "%s/%s/%s.receipts-%u", replicas_directory(), name, name,
                   shard);
    cr_assert_eq(remove(path), 0);
}

#endif
