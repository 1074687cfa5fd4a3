/* floor.h - the encoding of floors and serials. */
#ifndef SERVICES_REPLICA_RULES_FLOOR_H
#define SERVICES_REPLICA_RULES_FLOOR_H

#include "base/clock.h"
#include "services/replica/rules/record.h"

enum { WORD_FLOOR = 0, WORD_SERIAL };
enum { FLOOR_SHIFT = 30 }; /* a step of the floor is about a second */
#define FLOOR_INFINITE UINT64_MAX

/* Returns the highest finite floor that is not above the version. */
static inline uint64_t floor_of(struct henge_record_version version) {
    const uint64_t epoch = version_epoch(version);
    return epoch == 0
               ? 0
               : time_earlier(epoch, UINT32_MAX - 1) << 32 |
                     (epoch < UINT32_MAX
                          ? time_earlier(version_sequence(version) >> FLOOR_SHIFT, UINT32_MAX)
                          : 0);
}

static inline bool floor_is_above(uint64_t floor, struct henge_record_version version) {
    return floor > floor_of(version);
}

static inline uint32_t serial_stamp(uint64_t serial) {
    return (uint32_t)(serial >> 32);
}

#endif
