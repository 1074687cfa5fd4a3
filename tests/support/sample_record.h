/* tests/support/sample_record.h - a topology record that a test can edit in place. */
#ifndef TESTS_SUPPORT_SAMPLE_RECORD_H
#define TESTS_SUPPORT_SAMPLE_RECORD_H

#include "base/random.h"
#include "core/managed/record/topology_record.h"

enum { SAMPLE_MEMBERS_MAX = 5000, SAMPLE_CLUSTER_ID = 77 };

/* Returns epoch 1 with three replicas and one fence. The members are "m0000", "m0001" and so on, in
 * three zones, all up with weight 1. Its arrays are static and have the largest capacity. */
struct topology_record sample_record(uint32_t members, uint16_t vnodes);
/* Replaces the fences with `count` random ones, which tend to cluster. */
void sample_record_fences(struct topology_record *record, uint32_t count, struct random *random);
/* Changes a member's status in a new epoch, as the coordinator does. */
void sample_record_set_status(struct topology_record *record, uint32_t index,
                              enum topology_status status, bool is_empty);

#endif
