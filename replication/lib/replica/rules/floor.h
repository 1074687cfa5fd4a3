/* floor.h - the version below which a restarted shard needs no list, and the serial that shows
 * whether its storage is an old copy (rules 5 and 9 of replication/tests/model/recovery/README.md).
 * Only the shard's thread may call these functions.
 *
 * Invariant: every stored record below the floor is settled, also by any floor that the next start
 * could find. The `unused` words of henge_storage_state are
 *
 *     floor    u32 epoch, u32 sequence >> 30, from the top bit down; all ones are infinite
 *     serial   u32 stamp (member/stamp.c), u32 counter */
#ifndef REPLICATION_LIB_REPLICA_RULES_FLOOR_H
#define REPLICATION_LIB_REPLICA_RULES_FLOOR_H

#include "base/clock.h"
#include "base/min_max.h"
#include "replication/lib/replica/rules/record.h"

enum { WORD_FLOOR = 0, WORD_SERIAL };
enum { FLOOR_SHIFT = 30 }; /* a step of the floor is about a second */
#define FLOOR_INFINITE UINT64_MAX

/* Returns the highest finite floor that is not above the version. */
static inline uint64_t floor_of(struct henge_record_version version) {
    const uint64_t epoch = version_epoch(version);
    return epoch == 0 ? 0
                      : min_of(epoch, UINT32_MAX - 1) << 32 |
                            (epoch < UINT32_MAX
                                 ? min_of(version_sequence(version) >> FLOOR_SHIFT, UINT32_MAX)
                                 : 0);
}

static inline bool floor_is_above(uint64_t floor, struct henge_record_version version) {
    return floor > floor_of(version);
}

static inline uint32_t serial_stamp(uint64_t serial) {
    return (uint32_t)(serial >> 32);
}

/* Bounds on a stored state: its floor is no higher, and its serial no lower. */
struct stored_words {
    uint64_t floor, serial;
};

struct floor {
    uint64_t value, serial;

    struct stored_words saving;  /* the save in flight */
    struct stored_words visible; /* what a start would find after a crash of the process */
    struct stored_words syncing; /* ... after a power failure, once the sync in flight has ended */
    struct stored_words durable; /* ... and before that */
    /* The floors of the listed records: in the write in flight, in those that await a sync, in the
     * sync in flight, and since the last checkpoint. */
    uint64_t writing, unsynced, in_sync, merged;
    bool has_changes; /* since that checkpoint */
    uint64_t goal;    /* above the writes from before it */
};

void floor_load(struct floor *floor, uint64_t value, uint64_t serial);
void floor_verify(const struct floor *floor);

/* --- Calls to the storage engine --- */

enum floor_admission {
    FLOOR_ADMITS = 0,
    FLOOR_NEEDS_SYNC, /* a floor that is low enough has been saved */
    FLOOR_NEEDS_SAVE  /* and then a sync */
};

/* Lowers the floor for a write, and returns what must happen before it may begin. `lowest` is the
 * floor of its oldest listed record, or FLOOR_INFINITE. */
enum floor_admission floor_admit(struct floor *floor, uint64_t lowest);
/* A write is a merge or a removal. Only one write or save may be in flight, and one sync. Their
 * ends are reported only after a success. */
void floor_write_began(struct floor *floor, uint64_t lowest);
void floor_write_ended(struct floor *floor);
void floor_write_failed(struct floor *floor);
/* Fills in the state's words. */
void floor_save_began(struct floor *floor, struct henge_storage_state *state);
void floor_save_ended(struct floor *floor);
void floor_sync_began(struct floor *floor);
void floor_sync_ended(struct floor *floor);
/* Call this after any failure, which may have undone whatever was not synced. */
void floor_roll_back(struct floor *floor);
/* Returns false if a record that has been read with no failure since is durable, or settled. */
bool floor_may_lose(const struct floor *floor, struct henge_record_version version);

/* --- Checkpoints --- */

bool floor_may_rise(const struct floor *floor, bool has_gap);
/* `oldest` is the oldest version in the list. Returns whether the floor has risen. */
bool floor_raise(struct floor *floor, struct henge_record_version oldest);
/* Advances the serial if there were changes, and returns whether it has. */
bool floor_advance_serial(struct floor *floor);
/* `now` is the version that a write would get at present. */
void floor_checkpoint_ended(struct floor *floor, struct henge_record_version now);
/* The gap no longer holds the floor down, so a checkpoint is due even without writes. */
void floor_gap_closed(struct floor *floor);
/* Continues from a serial that the storage had lost. Ignores 0. */
void floor_restore_serial(struct floor *floor, uint64_t serial);
/* Takes a serial that no copy from before the last write can have. */
void floor_seal(struct floor *floor);
/* Everything that the shard stores is settled. A later write lowers the floor again. */
void floor_close(struct floor *floor);

#endif
