/* membership/metadata_space.c - see metadata_space.h. */
#include "membership/metadata_space.h"
#include "base/min_max.h"
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/state/store_marker.h"
#include <string.h>

static_assert(STORE_LINKS_MAX <= 32, "reserved_markers has a bit for each index");

static uint32_t bytes_of(const struct record_pair *pair) {
    return (uint32_t)pair->key_bytes + pair->value_bytes + PAIR_OVERHEAD_BYTES;
}

/* What the stores take at most, and how much of that the record does not use yet. */
struct reservation {
    uint32_t bytes;
    struct metadata_size unused;
};

static void reserve_pair(struct reservation *reservation, const struct record_fields *fields,
                         const char *key, uint32_t value_bytes) {
    const size_t key_bytes = strlen(key);
    const uint32_t bytes = (uint32_t)key_bytes + value_bytes + PAIR_OVERHEAD_BYTES;
    uint32_t used = 0;
    for (uint32_t i = 0; i < fields->metadata_count; i++) {
        const struct record_pair *pair = &fields->metadata[i];
        if (pair->key_bytes == key_bytes && memcmp(pair->key, key, key_bytes) == 0) {
            used = min_of(bytes_of(pair), bytes);
        }
    }
    reservation->bytes += bytes;
    reservation->unused.bytes += bytes - used;
    reservation->unused.pairs += used == 0;
}

static struct reservation reservation_of(uint32_t markers, const struct record_fields *fields) {
    struct reservation reservation = {};
    char key[STORE_MARKER_KEY_BYTES];
    if (markers == 0) {
        return reservation;
    }
    reserve_pair(&reservation, fields, STORE_ARRIVED_KEY, STORE_ARRIVED_BYTES - 1);
    for (uint32_t index = 0; index < STORE_LINKS_MAX; index++) {
        if ((markers >> index & 1) != 0) {
            marker_write_key(index, key);
            reserve_pair(&reservation, fields, key, STORE_MARKER_BYTES - 1);
        }
    }
    return reservation;
}

static uint32_t excess_over(size_t amount, size_t limit) {
    return amount > limit ? (uint32_t)(amount - limit) : 0;
}

struct metadata_excess membership_metadata_excess(const struct membership *membership,
                                                  const struct record_fields *fields,
                                                  struct metadata_size added) {
    const struct reservation reservation = reservation_of(membership->reserved_markers, fields);
    const size_t pairs = (size_t)added.pairs + reservation.unused.pairs;
    const size_t bytes = (size_t)added.bytes + reservation.unused.bytes;
    size_t present = 0;
    for (uint32_t i = 0; i < fields->metadata_count; i++) {
        present += bytes_of(&fields->metadata[i]);
    }
    /* A record larger than a datagram could not be gossiped, and its node could not join. */
    const size_t encoded = record_encoding_bytes(fields) + bytes +
                           pairs * (PAIR_ENCODED_OVERHEAD_BYTES - PAIR_OVERHEAD_BYTES);
    const uint32_t of_datagram = max_of(
        excess_over(encoded, RECORD_ENCODED_BYTES_MAX),
        excess_over(encoded + RECORD_MESSAGE_BYTES, membership->state.settings.payload_bytes_max));
    const uint32_t of_metadata = excess_over(present + bytes, HENGE_METADATA_BYTES);
    return (struct metadata_excess){
        .size = {.pairs = excess_over(fields->metadata_count + pairs, HENGE_METADATA_PAIRS_MAX),
                 .bytes = max_of(of_datagram, of_metadata)},
        .is_of_datagram = of_datagram > of_metadata,
        .reserved_bytes = reservation.bytes};
}

void membership_release_marker(struct membership *membership, uint32_t index) {
    membership->reserved_markers &= ~(1U << index);
}
