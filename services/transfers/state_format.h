/* services/transfers/state_format.h - decodes the *image* of a store's state. It does no I/O.
 *
 * The state file of a store that has stopped is its image. That of a running store is a log
 * (state_log.h), whose rows make up the image (state_rows.h).
 *
 * Integers are little-endian. A set is a u32 count followed by that many pairs of u64, the first
 * and last hash of each range.
 *
 *     4    "HSTO"
 *     u32  format: 1 if the origin is ORIGIN_UNNAMED, so that a release without origins can start
 *          again after a refused upgrade (state_file.c); otherwise 2
 *     u64  origin (origin.h), in format 2 only
 *     u32  replicas
 *     u64  generation of this member
 *     u32  size, then the current ring as written by henge_ring_save
 *     u32  size, then the next ring; 0 if it is the same
 *     set  ranges that may be stored
 *     set  ranges whose DELETE may not have been carried out yet
 *     u32  number of other members, then for each:
 *          u8 length, name
 *          u64 generation, u32 instance of its store
 *          u8   bit 0: evicted; bit 1: has had a store; bit 2: is owed all shared ranges;
 *               bit 3: has handed off everything; bit 4: has only been a newcomer
 *          set  ranges that it may hold
 *          set  debts to it
 *     only with has_quorum_writes (disk.h), or for a newcomer, whose disk is then 0:
 *          u64 disk, u64 generation in which it was last trusted, u8 enum standing
 *          u8   bit 0: covered; bit 1: new; bit 2: superseded; bit 3: has never been an owner;
 *               bit 4: restored; bit 5: newcomer; bit 6: knows of a loss
 *          set  ranges that are complete or claimed
 *          u32  number of other members, then for each:
 *               u64 name hash, u64 disk, u64 generation, u8 checks, u8 enum disk_fate
 *               u8  bit 0: uncovered; bit 1: has missed lapses; bit 2: removed; bit 3: restored;
 *                   bit 4: has retired its predecessor
 *               u64 that predecessor, with bit 4 only
 *               set lapses
 *     u64  XXH3 (64 bits, seed 0) of all preceding bytes */
#ifndef SERVICES_TRANSFERS_STATE_FORMAT_H
#define SERVICES_TRANSFERS_STATE_FORMAT_H

#include "services/transfers/transfers_internal.h"

enum { FORMAT_UNNAMED = 1, FORMAT_WITH_ORIGIN = 2 };
enum {
    PEER_OUT = 1 << 0,
    PEER_HAD_STORE = 1 << 1,
    PEER_OWED_ALL = 1 << 2,
    PEER_CLEAR = 1 << 3,
    PEER_NEW_NAME = 1 << 4
};
enum {
    DISK_COVERED = 1 << 0,
    DISK_NEW = 1 << 1,
    DISK_SUPERSEDED = 1 << 2,
    DISK_PENDING = 1 << 3,
    DISK_RESTORED = 1 << 4,
    DISK_NEWCOMER = 1 << 5,
    DISK_KNOWS_LOSS = 1 << 6
};
enum {
    OTHER_UNCOVERED = 1 << 0,
    OTHER_MISSED_LAPSES = 1 << 1,
    OTHER_REMOVED = 1 << 2,
    OTHER_RESTORED = 1 << 3,
    OTHER_HAS_RETIRED = 1 << 4
};

/* What the file says about the previous run. */
struct previous_run {
    bool has_same_replicas;
    bool is_last;       /* no later run has left the file as it was */
    bool has_all_rings; /* it saved every ring that it used */
};

/* Returns false unless the magic is valid. The reader is then ready for the next two. */
bool state_format_open(struct bytes_reader *reader);
/* Restores the store, and sets all of the run but has_all_rings. Fails with HENGE_CORRUPT or
 * HENGE_NO_MEMORY. */
enum henge_status state_format_decode(struct henge_transfers *transfers, struct bytes_reader reader,
                                      bool has_quorum_writes, struct previous_run *run_out);
/* Reads only the current ring and the number of replicas. */
enum henge_status state_format_ring(struct memory *memory, struct bytes_reader reader,
                                    struct henge_ring **ring_out, uint32_t *replicas_out);

#endif
