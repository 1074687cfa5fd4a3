/* versions.h - versions and floors for the tests of the rules. */
#ifndef REPLICATION_TESTS_UNIT_REPLICA_RULES_VERSIONS_H
#define REPLICATION_TESTS_UNIT_REPLICA_RULES_VERSIONS_H

#include "replication/lib/replica/rules/floor.h"

enum { EPOCH = 5 };

/* Returns the version that is written at this step of the floor, in EPOCH. */
static inline struct henge_record_version version_at(uint64_t step) {
    return (struct henge_record_version){VERSION_MANAGED | EPOCH, step << FLOOR_SHIFT};
}

static inline uint64_t floor_at(uint64_t step) {
    return floor_of(version_at(step));
}

#endif
