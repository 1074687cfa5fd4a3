/* replication/lib/topology/coordinator/draft/space_estimate.h - estimates how much data each member
 * can gain.
 *
 * Keys are spread evenly over the hashes, so a range's size follows from its share of them and from
 * what the owners report that they store. That is an estimate, and clients keep writing, so a
 * receiver also stops by itself when it runs short (replication/lib/replica/space/space.h).
 *
 * A change must leave each receiver two reserves. An automatic one must also leave a tenth of the
 * usable space above that, which is what the member stores plus what is free. If the estimate is
 * too low, the change is suspended and later tried again. Members with
 * full metadata, count as having unlimited space. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_DRAFT_SPACE_ESTIMATE_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_DRAFT_SPACE_ESTIMATE_H

#include "replication/lib/topology/coordinator/draft/draft.h"

/* Shares of all hashes are fixed-point numbers. */
#define SPACE_WHOLE (UINT32_C(1) << 31)

enum space_check {
    SPACE_REQUESTED, /* an operator's change is about to start */
    SPACE_AUTOMATIC, /* any other is, which must also leave a tenth of the space free */
    SPACE_RUNNING    /* only a member that has stopped copying counts */
};

/* Returns the size of one copy of all keys, or 0 if no owner reports any. */
double space_data_bytes(const struct draft *draft);
/* Returns the share of all hashes that a member can gain. */
uint32_t space_allowance(const struct draft *draft, const struct topology_member *member,
                         enum space_check check, double total_bytes);
/* Finds a member that would exceed its allowance between the current table and a target of the same
 * width, or NULL. Returns false if out of memory. */
bool space_find_overfilled(const struct draft *draft, const struct topology_table *target,
                           enum space_check check, const struct topology_member **member_out);

#endif
