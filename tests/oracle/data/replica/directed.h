/* tests/oracle/data/replica/directed.h - schedules that random faults hardly ever produce. */
#ifndef TESTS_ORACLE_DATA_REPLICA_DIRECTED_H
#define TESTS_ORACLE_DATA_REPLICA_DIRECTED_H

#include <stdint.h>

/* Runs on the stage of stage.h. The seed varies the ring, the shards and the timing, and the
 * usual checks apply. The table ends with an empty entry. */
struct directed {
    const char *name;
    uint32_t members, tombstone_age_s;
    void (*run)(void);
    uint32_t replicas;
};

extern const struct directed directed_scenarios[];

#endif
