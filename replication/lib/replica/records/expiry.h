/* expiry.h - how a record carries its expiry time. These functions have no state.
 *
 * Any bytes can be a value, so it is the version that says whether a record expires. From the epoch
 * that enables expiry on (topology_record.has_expiry), version.low is
 *
 *     1 bit     VERSION_MARKED, which no release has set before
 *     55 bits   the sequence, in steps of 256
 *     8 bits    0 if the record does not expire; otherwise a lower bound on its lifetime
 *
 * The value of a record that expires ends with a u64, its expiry time. Engines, replication and
 * repair treat all this as an ordinary version and value. The lifetime lets the sweep skip records
 * without reading their values, and never decides that one has expired.
 *
 * Invariant: either all versions of an epoch are marked, or none is. So the mark changes no
 * order. */
#ifndef REPLICATION_LIB_REPLICA_RECORDS_EXPIRY_H
#define REPLICATION_LIB_REPLICA_RECORDS_EXPIRY_H

#include "base/clock.h"
#include "replication/lib/replica/wire/wire.h"

enum { EXPIRY_BYTES = 8, LIFETIME_UNIT_MS = 16 };

static inline bool version_has_expiry(struct henge_record_version version) {
    return version_is_marked(version) && (version.low & LIFETIME_MASK) != 0;
}

/* An update function learns its version before it chooses an expiry time, so applications see
 * versions without the lifetime. */
static inline struct henge_record_version version_public(struct henge_record_version version) {
    version.low &= version_is_marked(version) ? ~LIFETIME_MASK : UINT64_MAX;
    return version;
}

/* A lifetime is a floating-point number with 3 bits of mantissa, so the bound is within an eighth
 * of any lifetime from a second to 15 years. */
static inline uint8_t lifetime_encode(uint64_t ms) {
    const uint64_t units = ms / LIFETIME_UNIT_MS + 8;
    const uint64_t exponent = (uint64_t)(60 - __builtin_clzll(units));
    const uint64_t code = 8 * exponent + (units >> exponent) - 7;
    return (uint8_t)(code < LIFETIME_MASK ? code : LIFETIME_MASK);
}

/* Returns the lowest lifetime that has this code, which must not be 0. */
static inline uint64_t lifetime_decode(uint64_t code) {
    return (((8 + (code - 1) % 8) << (code - 1) / 8) - 8) * LIFETIME_UNIT_MS;
}

/* A sequence that is further ahead than this says nothing about a record's age. */
#define CLOCK_SKEW_NS (60 * NS_PER_S)

struct expiry_span {
    uint64_t first_ns, last_ns;
};

/* Returns the times between which a record expires. They are those of shard_steady_ns, which the
 * sequences follow. The version must have an expiry. */
static inline struct expiry_span version_expiry_span(struct henge_record_version version,
                                                     uint64_t now_ns) {
    const uint64_t written_ns = version_sequence(version);
    if (written_ns > now_ns + CLOCK_SKEW_NS) {
        return (struct expiry_span){now_ns, now_ns};
    }
    const uint64_t code = version.low & LIFETIME_MASK;
    return (struct expiry_span){written_ns + lifetime_decode(code) * NS_PER_MS,
                                written_ns + (lifetime_decode(code + 1) + 1) * NS_PER_MS};
}

/* Shortens a stored value to the application's. Returns its expiry time, or 0 if it has none. */
static inline uint64_t record_take_expiry(struct henge_record *record) {
    if (!version_has_expiry(record->version) || record->is_deleted ||
        record->value_bytes < EXPIRY_BYTES) {
        return 0;
    }
    record->value_bytes -= EXPIRY_BYTES;
    struct bytes_reader reader =
        bytes_reader_of((const uint8_t *)record->value + record->value_bytes, EXPIRY_BYTES);
    return bytes_get_u64(&reader);
}

static inline bool is_expired(uint64_t expires_ms, uint64_t now_ms) {
    return expires_ms != 0 && now_ms > expires_ms;
}

#endif
