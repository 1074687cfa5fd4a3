/* damage.h - finds the records of a table's corrupt data block, and removes the block.
 *
 * RocksDB can do neither: its error names a file and an offset but no keys, and every compaction of
 * that table fails, even after the keys have been deleted.
 *
 * A seek fails for every key within a corrupt block, so two seeks that succeed enclose it. A small
 * table's block spans many keys of other tables, which healing must keep. But it must also hide the
 * earlier versions of the block's own keys. So it first *covers* the block, in one of two ways:
 *
 * - If the block's keys are known (tables.h), it deletes those that have no later version.
 * - Otherwise it deletes the whole range, and writes back each record that can still be looked up.
 *   That leaves out the 1% of other keys which the table's filter cannot rule out.
 *
 * A split record survives the loss of its header. Once the cover is synced, healing makes the block
 * valid: it flips the bit back in the first case, and empties the block in the second. After a
 * crash in between, the block is found again.
 *
 * A block that the disk cannot read counts as corrupt too. Its unreadable pages are overwritten
 * with zeros first, so that the disk replaces them. The block then fails its checksum. */
#ifndef REPLICATION_SERVERS_ROCKS_DAMAGE_H
#define REPLICATION_SERVERS_ROCKS_DAMAGE_H

#include "replication/servers/rocks/names.h"

/* The hashes that a run of corrupt blocks may hold. Both are set if it crosses from the end of the
 * index to the start of the records. It is then reported as one range that has all hashes. */
struct extent {
    struct range index, records;
};

static inline bool is_extent_empty(struct extent extent) {
    return is_empty(extent.index) && is_empty(extent.records);
}

static inline struct range extent_hashes(struct extent extent) {
    return is_empty(extent.records) ? extent.index
           : is_empty(extent.index) ? extent.records
                                    : (struct range){0, UINT64_MAX};
}

/* What healing erases. */
struct loss {
    struct storage_totals change; /* of the totals */
    bool is_counted;              /* otherwise it erases more than that */
};

/* Finds the range to report after a read of `near`, or a compaction, has failed in `table`. It is
 * empty if the table is readable by now. Fails if the damage is not in a data block. */
enum henge_status damage_locate(rocksdb_t *db, uint64_t table, char space, struct range near,
                                struct range *range_out);

/* Finds an extent in `range` that can be healed without erasing records outside it. Both of its
 * ranges are empty if there is none. */
enum henge_status damage_find(rocksdb_t *db, struct range range, struct extent *extent_out);
/* Adds the writes that replace a part of the extent to `batch`, and removes that part from it. The
 * caller must also rewrite the entries that are no records, because they may share the block. */
enum henge_status damage_cover(rocksdb_t *db, const struct names *names, struct extent *extent,
                               rocksdb_writebatch_t *batch, struct loss *loss_out);
/* Likewise for the extent's first corrupt block. HENGE_NOT_FOUND: its keys are unknown. */
enum henge_status damage_cover_block(const struct database *database, struct extent extent,
                                     rocksdb_writebatch_t *batch, struct patch *patch_out);
/* Empties the extent's corrupt blocks. The batch must be synced, and earlier reads finished. */
enum henge_status damage_blank(const struct database *database, struct extent extent);
#endif
