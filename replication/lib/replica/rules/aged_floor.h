/* aged_floor.h - tells which versions have been settled for several seconds.
 *
 * Only those are collected early. By then every owner has a receipt ready for them, and a disk that
 * loses its last few seconds is repaired. Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_RULES_AGED_FLOOR_H
#define REPLICATION_LIB_REPLICA_RULES_AGED_FLOOR_H

#include "base/min_max.h"
#include "replication/lib/replica/rules/floor.h"

#define FLOOR_AGE_NS (6 * NS_PER_S)

/* A zeroed struct has aged nothing. */
struct aged_floor {
    uint64_t aged;      /* the lowest floor since at least FLOOR_AGE_NS ago */
    uint64_t candidate; /* the lowest since began_ns */
    uint64_t began_ns;
};

/* Call this whenever the floor may have changed, and about once a second. */
static inline void aged_floor_note(struct aged_floor *floor, uint64_t now_ns, uint64_t value) {
    floor->aged = min_of(floor->aged, value);
    floor->candidate = min_of(floor->candidate, value);
    if (now_ns >= floor->began_ns + FLOOR_AGE_NS) {
        *floor = (struct aged_floor){floor->candidate, value, now_ns};
    }
}

static inline bool aged_floor_is_above(const struct aged_floor *floor,
                                       struct henge_record_version version) {
    return floor_is_above(floor->aged, version);
}

#endif
