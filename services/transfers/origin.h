/* services/transfers/origin.h - the identity of the store to which a member belongs. It belongs to
 * the thread of the store.
 *
 * Finding nobody with data proves nothing, since the members that have it may be out of reach. So
 * a store begins on purpose, on one member, which chooses its *origin*. The others adopt that from
 * its marker. Invariant: a member without an origin has no complete range.
 *
 * Members with different origins are *foreign* to each other: their copies say nothing about each
 * other's writes, and merging their keys would overwrite one store's values with the other's.
 *
 * A member with a data_dir is *established* once it has a majority and all live members have its
 * origin, once it meets an established member of that origin, or if it starts with a saved one. It
 * never changes its origin again, unless it is started with is_restored. Membership keeps
 * established stores out of each other's clusters (store_check.h).
 *
 * Foreign members can still share a ring: after simultaneous inits, in memory, or through a member
 * of 0.8.0. Those of the store that ranks lower then stop serving if they are established. If not,
 * they give up their complete ranges and adopt the other origin, whose owners merge their keys. */
#ifndef SERVICES_TRANSFERS_ORIGIN_H
#define SERVICES_TRANSFERS_ORIGIN_H

#include "membership/state/store_marker.h"

/* The live members of one store whose disks have been accepted. */
struct origin_tally {
    uint64_t origin;
    uint32_t members;
    uint32_t running; /* those that have had all of their data since they started */
    bool is_established;
};

/* Returns a new origin. A later one is higher, and ORIGIN_UNNAMED is the oldest. */
uint64_t origin_of(uint64_t wall_ms, uint64_t member, uint64_t generation);
/* Counts the marker, if it is one of this store's. */
void origin_tally_add(struct origin_tally *tally, const struct marker *marker);
/* Returns whether the members of `other` must adopt the origin of `one`. */
bool origin_prevails(const struct origin_tally *one, const struct origin_tally *other);

static inline bool origin_is_foreign(uint64_t own, const struct marker *marker) {
    return own != ORIGIN_NONE && marker->origin != ORIGIN_NONE && marker->origin != own;
}

#endif
