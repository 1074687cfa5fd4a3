/* ring/nearby_table.h - the owner that a caller in one zone prefers, precomputed for every hash.
 *
 * That is the first of a hash's three owners that is in the zone, or else its first owner. Finding
 * it in the ring takes two cache lines and the zones of three members. Here it takes one line, of a
 * table that is smaller than the ring's, because adjacent ranges with the same answer are merged:
 *
 *     points of the ring    a1  b1  c1  b2  a2  c2  b3  a3
 *     points for zone a     a1              a2          a3
 *
 * The cells are those of a wide ring (ring_internal.h), but their number need not be a power of
 * two. The table says nothing about liveness, so it stays valid when a member fails. It is
 * immutable, and any thread may read it. */
#ifndef RING_NEARBY_TABLE_H
#define RING_NEARBY_TABLE_H

#include "ring/ring_internal.h"

struct nearby_table {
    uint64_t cells_count;
    /* An owner is SLOT_SEARCH_POINTS in a gap, and if the view does not list the member. */
    struct ring_cell *cells; /* in the same block */
};

static inline struct cell_position nearby_position(const struct nearby_table *table,
                                                   uint64_t word) {
    return cell_position(table->cells_count, word);
}

/* The lookup must have entries, has_three_owners, and a ring of tokens. Takes time in proportion to
 * the ring's points. Returns NULL if out of memory. */
struct nearby_table *nearby_table_build(struct memory *memory,
                                        const struct endpoint_lookup *lookup);
void nearby_table_destroy(struct memory *memory, struct nearby_table *table);

/* A hash of all that the table depends on, other than the ring. O(slots). */
uint64_t nearby_table_digest(const struct endpoint_lookup *lookup);

#endif
