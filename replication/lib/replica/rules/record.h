/* record.h - the versions and keys of records. These functions have no state. */
#ifndef REPLICATION_LIB_REPLICA_RULES_RECORD_H
#define REPLICATION_LIB_REPLICA_RULES_RECORD_H

#include "henge/storage.h"
#include <string.h>

/* A version is (epoch, sequence). The flag puts it above the versions of unreplicated data. */
#define VERSION_MANAGED (UINT64_C(1) << 63)

static inline uint64_t version_epoch(struct henge_record_version version) {
    return version.high >= VERSION_MANAGED ? version.high - VERSION_MANAGED : 0;
}

/* See records/expiry.h for the layout of a marked version. */
#define VERSION_MARKED (UINT64_C(1) << 63)
#define LIFETIME_MASK UINT64_C(0xff)

static inline bool version_is_marked(struct henge_record_version version) {
    return version.high >= VERSION_MANAGED && version.low >= VERSION_MARKED;
}

static inline uint64_t version_sequence(struct henge_record_version version) {
    return version_is_marked(version) ? version.low & ~(VERSION_MARKED | LIFETIME_MASK)
                                      : version.low;
}

#define VERSION_INFINITE ((struct henge_record_version){UINT64_MAX, UINT64_MAX})

static inline struct henge_record_version version_newer(struct henge_record_version one,
                                                        struct henge_record_version other) {
    return henge_record_version_is_newer(one, other) ? one : other;
}

static inline struct henge_record_version version_older(struct henge_record_version one,
                                                        struct henge_record_version other) {
    return henge_record_version_is_newer(one, other) ? other : one;
}

static inline bool record_has_key(const struct henge_record *record, const void *key,
                                  size_t key_bytes) {
    return record->key_bytes == key_bytes &&
           (key_bytes == 0 || memcmp(record->key, key, key_bytes) == 0);
}

#endif
