/* membership/state/record_marks.h - extensions to a record: version, features and health.
 *
 * A record allows no extra bytes, so these marks use spare bits in two of its fields:
 *
 *     boot ID           7    random
 *                       3    major, minor and patch version
 *                       u16  features: enum henge_feature
 *                       u32  the low half of hash64 of the 12 bytes before
 *     payload version   its low 5 bits: enum health_mark
 *
 * A boot ID without a version is entirely random, and passes the checksum once in 2^32 starts. A
 * boot ID must not change during the lifetime of its process, whereas a payload version only has to
 * increase. Any thread. */
#ifndef MEMBERSHIP_STATE_RECORD_MARKS_H
#define MEMBERSHIP_STATE_RECORD_MARKS_H

#include "henge/health.h"
#include "henge/versions.h"
#include "membership/state/record.h"

/* The metadata key that every member with a store (henge/transfers.h) has. */
#define RECORD_STORE_KEY "henge.arrived"

enum health_mark {
    MARK_HEALTH = 0x3,     /* enum henge_health; 3 counts as FAILING */
    MARK_REDUCED = 0x4,    /* weight or vnodes are lowered because of it */
    MARK_FOUND_SLOW = 0x8, /* slow_reports.h */
    MARK_NOT_SERVING = 0x10,
    MARKS_ALL = 0x1f
};

/* Embeds the version in a random boot ID. */
void boot_id_mark(uint8_t boot_id[RECORD_BOOT_BYTES], const struct henge_version *version);
/* Returns false if the boot ID has no version. */
bool boot_id_version(const uint8_t boot_id[RECORD_BOOT_BYTES], struct henge_version *version_out);

/* The oldest release that may run in one cluster with this one, and the step for an older one. */
#define OLDEST_SUPPORTED_RELEASE "0.8.0"
#define UPGRADE_STEP                                                                               \
    "upgrade to " OLDEST_SUPPORTED_RELEASE " first, or stop the whole cluster and "                \
    "upgrade all members together"

enum { OLDEST_SUPPORTED_MINOR = 8, RELEASE_TEXT_BYTES = 24 };

bool boot_id_is_supported(const uint8_t boot_id[RECORD_BOOT_BYTES]);
/* Writes what such a process runs, such as "henge 0.7.0". */
void boot_id_release_text(const uint8_t boot_id[RECORD_BOOT_BYTES],
                          char text_out[RELEASE_TEXT_BYTES]);

static inline bool record_is_supported(const struct record *record) {
    return boot_id_is_supported(record_boot_id(record));
}

/* Returns 0 for a member that advertises none. */
uint32_t record_features(const struct record *record);
enum henge_health marks_health(uint32_t marks);

static inline uint32_t record_health_marks(const struct record *record) {
    return record->payload_version & MARKS_ALL;
}

static inline bool record_is_serving(const struct record *record) {
    return (record_health_marks(record) & MARK_NOT_SERVING) == 0;
}

/* The lowest payload version, at or above `least`, that has these marks. */
static inline uint32_t payload_version_marked(uint32_t least, uint32_t marks) {
    return least + ((marks + MARKS_ALL + 1 - (least & MARKS_ALL)) & MARKS_ALL);
}

#endif
