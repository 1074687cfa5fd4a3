/* tests/unit/replica/members.h - calls into the members of tests/support/replicas.h, by index. */
#ifndef TESTS_UNIT_REPLICA_MEMBERS_H
#define TESTS_UNIT_REPLICA_MEMBERS_H

#include "tests/support/replicas.h"
#include <criterion/criterion.h>

/* Makes all members appear to run release 0.2. See test_operations.c. */
extern bool runs_0_2;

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

#endif
