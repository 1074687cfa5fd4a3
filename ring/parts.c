/* ring/parts.c - see parts.h. */
#include "ring/parts.h"
#include "ring/ring_internal.h"
#include <string.h>

static_assert(RING_TOKEN_BYTES * 8 == TOKEN_BITS, "a part has whole tokens");

/* A counting sort by slot, which leaves each member's tokens in ascending order. */
bool ring_parts_of(struct memory *memory, const struct henge_ring *ring,
                   struct ring_parts *parts_out) {
    const size_t block_bytes = (ring->slots_count + 1) * sizeof(struct ring_part) +
                               (size_t)ring->points_count * RING_TOKEN_BYTES;
    struct ring_part *all = memory_alloc(memory, block_bytes, HENGE_MEMORY_RING);
    if (all == NULL) {
        return false;
    }
    memset(all, 0, ring->slots_count * sizeof(*all));
    for (uint32_t i = 0; i < ring->points_count; i++) {
        all[point_slot(ring->points[i])].tokens_count++;
    }
    const uint8_t *end = (const uint8_t *)(all + ring->slots_count);
    for (uint32_t slot = 0; slot < ring->slots_count; slot++) {
        end += (size_t)all[slot].tokens_count * RING_TOKEN_BYTES;
        all[slot].tokens = end;
        all[slot].name = henge_ring_name(ring, slot);
        all[slot].zone = (uint16_t)henge_ring_zone_number(ring, slot);
    }
    uint8_t *block = (uint8_t *)all;
    for (uint32_t i = ring->points_count; i-- > 0;) {
        struct ring_part *part = &all[point_slot(ring->points[i])];
        const uint64_t token = htole64(point_token(ring->points[i]));
        part->tokens -= RING_TOKEN_BYTES;
        memcpy(block + (part->tokens - block), &token, RING_TOKEN_BYTES);
    }
    *parts_out = (struct ring_parts){.fingerprint = ring->fingerprint,
                                     .has_even_zones = ring->has_even_zones,
                                     .count = ring->slots_count,
                                     .all = all,
                                     .block_bytes = block_bytes};
    return true;
}

void ring_parts_release(struct memory *memory, const struct ring_parts *parts) {
    memory_release(memory, parts->all, parts->block_bytes, HENGE_MEMORY_RING);
}

/* Fills in only what henge_ring_save reads. Returns false if the parts are invalid. */
static bool fill(struct henge_ring *ring, const struct ring_parts *parts, uint64_t *scratch) {
    uint64_t *point = ring->points;
    for (uint32_t slot = 0; slot < parts->count; slot++) {
        const struct ring_part *part = &parts->all[slot];
        if (part->name == NULL) {
            continue;
        }
        if (part->name[0] == '\0' || !member_name_fits(part->name)) {
            return false;
        }
        memcpy(ring_name(ring, slot), part->name, strlen(part->name));
        ring->zone_of_slot[slot] = part->zone;
        struct bytes_reader tokens =
            bytes_reader_of(part->tokens, (size_t)part->tokens_count * RING_TOKEN_BYTES);
        while (bytes_left(&tokens) > 0) {
            *point++ = bytes_get_integer(&tokens, RING_TOKEN_BYTES) << POINT_SLOT_BITS | slot;
        }
    }
    ring->fingerprint = parts->fingerprint;
    ring->has_even_zones = parts->has_even_zones;
    points_sort(ring->points, scratch, ring->points_count);
    return points_order_ties(ring, ring->points, ring->points_count);
}

enum henge_status ring_parts_save(struct memory *memory, const struct ring_parts *parts,
                                  struct bytes_writer *writer) {
    size_t points_count = 0;
    for (uint32_t slot = 0; slot < parts->count; slot++) {
        points_count += parts->all[slot].name != NULL ? parts->all[slot].tokens_count : 0;
    }
    if (parts->count > SLOTS_MAX || points_count > RING_POINTS_MAX) {
        return HENGE_CORRUPT;
    }
    const size_t scratch_bytes = (points_count + 1) * sizeof(uint64_t);
    uint64_t *scratch = memory_alloc(memory, scratch_bytes, HENGE_MEMORY_RING);
    struct henge_ring *ring =
        ring_allocate(memory, parts->count, points_count, HENGE_NAME_BYTES, true);
    enum henge_status status = HENGE_NO_MEMORY;
    if (scratch != NULL && ring != NULL) {
        status = fill(ring, parts, scratch) ? henge_ring_save(ring, &memory->allocator, writer->at,
                                                              bytes_available(writer))
                                            : HENGE_CORRUPT;
    }
    if (status == HENGE_OK) {
        writer->at += henge_ring_saved_bytes(ring);
    }
    ring_destroy(memory, ring);
    memory_release(memory, scratch, scratch_bytes, HENGE_MEMORY_RING);
    return status == HENGE_FULL ? HENGE_CORRUPT : status;
}
