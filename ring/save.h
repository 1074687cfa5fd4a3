/* ring/save.h - saves a ring together with its slots, so that several loaded rings and a member
 * list can refer to the same members:
 *
 *     u16  the number of members, and for each rank a u16 slot
 *          the output of henge_ring_save
 *
 * Any thread. */
#ifndef RING_SAVE_H
#define RING_SAVE_H

#include "base/bytes.h"
#include "ring/ring.h"

/* Identifies the encoding without producing it. O(slots). */
uint64_t ring_fingerprint_with_slots(const struct henge_ring *ring);
size_t ring_saved_with_slots_bytes(const struct henge_ring *ring);
/* The writer also fails if out of memory. */
void ring_save_with_slots(struct memory *memory, const struct henge_ring *ring,
                          struct bytes_writer *writer);
/* Loads the rest of the reader's bytes, and fails as henge_ring_load does. Free the ring with
 * ring_destroy. */
enum henge_status ring_load_with_slots(struct memory *memory, struct bytes_reader *reader,
                                       struct henge_ring **ring_out);

#endif
