/* ranking.c - see ranking.h. It is a hash table with linear probing. */
#include "replication/servers/frontend/salvage/ranking.h"

#include <henge/henge.h>
#include <stdlib.h>
#include <string.h>

enum { CAPACITY_MIN = 1024 };

static struct ranked entry_of(struct ranking *ranking, struct slice key,
                              struct henge_record_version rank) {
    struct buffer *salted = &ranking->scratch;
    buffer_take(salted, buffer_size(salted));
    buffer_append(salted, "#", 1);
    buffer_append(salted, key.bytes, key.size);
    return (struct ranked){{henge_ring_hash(key.bytes, key.size) | 1,
                            henge_ring_hash(buffer_bytes(salted), buffer_size(salted))},
                           rank,
                           false};
}

static struct ranked *slot_of(const struct ranking *ranking, const struct ranked *entry) {
    for (uint64_t i = entry->fingerprint[1];; i++) { /* the table is never full */
        struct ranked *slot = &ranking->slots[i & (ranking->capacity - 1)];
        if (slot->fingerprint[0] == 0 ||
            memcmp(slot->fingerprint, entry->fingerprint, sizeof(slot->fingerprint)) == 0) {
            return slot;
        }
    }
}

static void grow(struct ranking *ranking) {
    const struct ranking old = *ranking;
    ranking->capacity = old.capacity > 0 ? 2 * old.capacity : CAPACITY_MIN;
    ranking->slots = allocate(ranking->capacity * sizeof(*ranking->slots));
    for (size_t i = 0; i < old.capacity; i++) {
        if (old.slots[i].fingerprint[0] != 0) {
            *slot_of(ranking, &old.slots[i]) = old.slots[i];
        }
    }
    free(old.slots);
}

void ranking_note(struct ranking *ranking, struct slice key, struct henge_record_version rank) {
    const struct ranked entry = entry_of(ranking, key, rank);
    if (ranking->count >= ranking->capacity / 8 * 7) {
        grow(ranking);
    }
    struct ranked *slot = slot_of(ranking, &entry);
    ranking->count += slot->fingerprint[0] == 0;
    if (slot->fingerprint[0] == 0 || henge_record_version_is_newer(rank, slot->rank)) {
        *slot = entry;
    }
}

struct ranked *ranking_find(struct ranking *ranking, struct slice key,
                            struct henge_record_version rank) {
    const struct ranked entry = entry_of(ranking, key, rank);
    struct ranked *slot = ranking->count > 0 ? slot_of(ranking, &entry) : NULL;
    return slot != NULL && slot->fingerprint[0] != 0 &&
                   !henge_record_version_is_newer(slot->rank, rank)
               ? slot
               : NULL;
}

bool ranking_has_higher(struct ranking *ranking, struct slice key,
                        struct henge_record_version rank) {
    const struct ranked entry = entry_of(ranking, key, rank);
    return ranking->count > 0 &&
           henge_record_version_is_newer(slot_of(ranking, &entry)->rank, rank);
}

void ranking_free(struct ranking *ranking) {
    free(ranking->slots);
    buffer_free(&ranking->scratch);
    *ranking = (struct ranking){0};
}
