/* ring/parts.h - takes a ring of tokens apart by member, so that a change can be saved without the
 * members that it does not affect. Any thread. */
#ifndef RING_PARTS_H
#define RING_PARTS_H

#include "base/bytes.h"
#include "ring/ring.h"

struct ring_part {
    const char *name; /* NULL: the slot owns nothing */
    uint16_t zone;    /* equal for the members of one zone */
    uint32_t tokens_count;
    const uint8_t *tokens; /* little-endian */
};

struct ring_parts {
    uint64_t fingerprint;
    bool has_even_zones;
    uint32_t count;
    struct ring_part *all; /* by slot */
    size_t block_bytes;    /* allocated at `all` by ring_parts_of */
};

/* The ring must have no partitions, and must outlive the parts. Returns false if out of memory.
 * O(points). */
bool ring_parts_of(struct memory *memory, const struct henge_ring *ring,
                   struct ring_parts *parts_out);
void ring_parts_release(struct memory *memory, const struct ring_parts *parts);
/* Writes what henge_ring_save would for the ring with these parts. They may be untrusted, since
 * henge_ring_load validates the result. Fails with HENGE_CORRUPT or HENGE_NO_MEMORY. */
enum henge_status ring_parts_save(struct memory *memory, const struct ring_parts *parts,
                                  struct bytes_writer *writer);

#endif
