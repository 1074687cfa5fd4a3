/* replication/lib/replica/space/space.h - keeps a member's disk from filling up.
 *
 * The thresholds follow Ceph's, which are 85%, 90% and 95% of a disk. Here they are multiples of a
 * reserve R, which is 5% of the disk but at most 512 MiB:
 *
 *     free space below    level           effect
 *     3 R, or 15%         nearly full     a warning; the percentage ignores other files
 *     2 R                                 a change that would get here does not start
 *     1.5 R               short           moved ranges are not copied; tombstones go early
 *     R                   full            puts are rejected
 *     R / 2                               only values that a quorum needs are stored
 *     R / 4               exhausted       not even those, if they have used up the reserve
 *
 * A large put is rejected earlier, unless four times its size is free above R / 2.
 *
 * A member leaves the first three levels once it has R / 2 more than their thresholds. Tombstones
 * are always stored. None of this matters to safety: a member that skips a write has missed it.
 *
 * Shards on several disks count as one disk (volumes.h).
 *
 * Shard 0 measures (space_meter.c) and announces the result (space_level.c). Each shard decides
 * from its own copy (space.c), which changes only in space_step. */
#ifndef REPLICATION_LIB_REPLICA_SPACE_SPACE_H
#define REPLICATION_LIB_REPLICA_SPACE_SPACE_H

#include "replication/lib/replica/network/peers.h"

/* --- space.c --- */

/* Call it in every poll, but not during an attempt at a batch. Returns true if the space has just
 * become scarce. */
bool space_step(struct henge_shard *shard);
/* Returns whether the primary of this quorum's key must reject a value that needs more space. */
bool space_rejects_put(struct henge_shard *shard, const struct henge_quorum *quorum, uint64_t hash,
                       size_t value_bytes);
/* Returns whether a primary must await the next measurement before it writes this record. */
bool space_delays_write(struct henge_shard *shard, const struct henge_record *record);
/* Returns whether an owner stores the record of a WRITE, and if so accounts for it. If not, the
 * primary either has a quorum without this owner, or tries again. */
bool space_accept_write(struct henge_shard *shard, uint32_t sender,
                        const struct henge_record *record);
/* The same for a copied record, whose value may be omitted. */
bool space_accept_copy(struct henge_shard *shard, const struct henge_record *record);

/* --- space_level.c; shard 0 only --- */

/* The options have their arrays, and the application's size_bytes. May return HENGE_NO_MEMORY. */
enum henge_status space_open(struct henge_replica *replica,
                             const struct henge_replica_options *options);
void space_level_step(struct henge_shard *shard);
/* Call it before destroying the shards, whether or not space_open has succeeded. */
void space_close(struct henge_replica *replica);

#endif
