/* stray.h - keeps the saved list of one store's server away from another store.
 *
 * A machine of a destroyed cluster may boot next to a new one with the same key and label. Its list
 * is senior, so the new cluster would take over its dead servers, and lose its majority. The lists
 * cannot tell that from a cluster whose other nodes were wiped, but the markers can, since wiped
 * nodes belong to no store. A *rival* is a live member that serves a store with another origin than
 * the one in the saved records.
 *
 * Until its saved list has had a majority, a node shows it to no rival. If it meets several, it
 * gives the list up, and continues as if it had started without one. Only that node acts, so all
 * releases count the same votes. The rivals had a majority before, so no side gains one.
 * Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_STRAY_H
#define MEMBERSHIP_OWNERS_STRAY_H

#include "membership/owners/owners_internal.h"

/* Call this for the record of each restored owner. */
void stray_restored(struct owners *owners, const struct record *record);
void stray_follow(struct owners *owners, const struct member_change *change);
/* Call this before the list is compared with any other. */
void stray_step(struct owners *owners);
/* Returns whether the member is a rival, or may be one. */
bool stray_hides_list(const struct owners *owners, uint64_t name_hash);
/* Changes with the origins in the record, which a saved copy must have. */
uint64_t stray_origins_digest(const struct record *record);

#endif
