/* kept_tallies.h - remembers a few missed writes whose entries the list has evicted.
 *
 * The tally of such a write is kept until its owner confirms the key. Kept tallies await no calls,
 * and precede all others in the shard's list of tallies. A key is identified by the top half of its
 * entry ID. Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_RECOVERY_KEPT_TALLIES_H
#define REPLICATION_LIB_REPLICA_RECOVERY_KEPT_TALLIES_H

#include "replication/lib/replica/recovery/recovery.h"

enum { KEPT_TALLIES_MAX = 64 }; /* every write searches them */

struct kept_tally {
    struct tally tally; /* must be first; has the newest version that the owner may lack */
    struct henge_record_version oldest;
    uint64_t hash;
    struct missed_account *account; /* of that owner */
};

/* Returns the first if `previous` is NULL, and NULL after the last. */
static inline struct kept_tally *kept_tallies_next(const struct henge_shard *shard,
                                                   const struct kept_tally *previous) {
    const struct list_link *head = &shard->notices.tallies;
    struct list_link *link = (previous != NULL ? &previous->tally.link : head)->next;
    return link != head && LIST_ITEM(link, struct tally, link)->awaited == 0
               ? LIST_ITEM(link, struct kept_tally, tally.link)
               : NULL;
}

/* Returns false if there are too many, or if out of memory. */
bool kept_tallies_add(struct henge_shard *shard, const struct kept_tally *fields);
void kept_tallies_remove(struct henge_shard *shard, struct kept_tally *kept);
/* The owner has this version of the key. HENGE_NO_SLOT stands for all owners. */
void kept_tallies_confirm(struct henge_shard *shard, uint64_t id,
                          struct henge_record_version version, uint32_t slot);
void kept_tallies_free(struct henge_shard *shard);

#endif
