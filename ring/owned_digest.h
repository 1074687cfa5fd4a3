/* ring/owned_digest.h - a hash of the set of ranges that a member owns. Any thread.
 *
 * Members advertise it for the ranges whose data they have (services/transfers/marker.h), so it is
 * part of the wire protocol. It depends on the ring and on the number of replicas. */
#ifndef RING_OWNED_DIGEST_H
#define RING_OWNED_DIGEST_H

#include "henge/ring.h"

/* Computes the digests of `count` slots, starting at `first_slot`. A digest is never 0. Takes time
 * linear in the number of virtual nodes. */
void owned_digests_compute(const struct henge_ring *ring, uint32_t replicas, uint32_t first_slot,
                           uint32_t count, uint32_t *digests_out);
/* Returns `expected` if that number of replicas gives the slot this digest. Otherwise it returns
 * the lowest number that does, or 0 if the digest belongs to another ring. */
uint32_t owned_digest_replicas(const struct henge_ring *ring, uint32_t slot, uint32_t digest,
                               uint32_t expected);

#endif
