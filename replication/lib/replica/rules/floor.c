/* floor.c - tracks which floor, serial and records the next start could find. See floor.h.
 *
 * A power failure or a failure of the storage may keep any of the saves since the last sync. */
#include "replication/lib/replica/rules/floor.h"
#include "base/assert.h"
#include "base/min_max.h"
#include "replication/lib/mutant.h"

static void allow_for(struct stored_words *bounds, struct stored_words words) {
    bounds->floor = max_of(bounds->floor, words.floor);
    bounds->serial = min_of(bounds->serial, words.serial);
}

void floor_load(struct floor *floor, uint64_t value, uint64_t serial) {
    *floor = (struct floor){.value = value, .serial = serial};
    floor->writing = floor->in_sync = floor->merged = FLOOR_INFINITE;
    floor->visible = (struct stored_words){value, serial};
    /* An earlier process may have lowered the floor without a sync. */
    floor->durable.floor = MUTANT(BOUND_SURVIVES_RESTART) ? value : FLOOR_INFINITE;
}

void floor_verify(const struct floor *floor) {
    ASSERT(floor->visible.floor <= floor->durable.floor);
    ASSERT(floor->durable.serial <= floor->visible.serial);
    ASSERT(floor->visible.serial <= floor->serial);
}

/* --- Calls to the storage engine --- */

enum floor_admission floor_admit(struct floor *floor, uint64_t lowest) {
    if (lowest < floor->value) { /* other primaries may be a little behind this one */
        floor->value = lowest - ((uint32_t)lowest != 0);
    }
    if (lowest >= (MUTANT(LOWERED_WITHOUT_SYNC) ? floor->visible : floor->durable).floor) {
        return FLOOR_ADMITS;
    }
    return lowest >= floor->visible.floor ? FLOOR_NEEDS_SYNC : FLOOR_NEEDS_SAVE;
}

void floor_save_began(struct floor *floor, struct henge_storage_state *state) {
    floor->saving = (struct stored_words){floor->value, floor->serial};
    state->unused[WORD_FLOOR] = floor->value;
    state->unused[WORD_SERIAL] = floor->serial;
    allow_for(&floor->visible, floor->saving);
    allow_for(&floor->syncing, floor->saving);
    allow_for(&floor->durable, floor->saving);
}

void floor_save_ended(struct floor *floor) {
    floor->visible = floor->saving;
}

void floor_write_began(struct floor *floor, uint64_t lowest) {
    ASSERT(floor->writing == FLOOR_INFINITE);
    ASSERT(lowest >= floor->value && lowest >= floor->visible.floor);
    floor->writing = lowest;
}

void floor_write_failed(struct floor *floor) {
    floor->writing = FLOOR_INFINITE;
}

void floor_write_ended(struct floor *floor) {
    floor->unsynced = min_of(floor->unsynced, floor->writing);
    floor->merged = min_of(floor->merged, floor->writing);
    floor->writing = FLOOR_INFINITE;
    floor->has_changes = true;
}

void floor_sync_began(struct floor *floor) {
    floor->in_sync = floor->unsynced;
    floor->unsynced = FLOOR_INFINITE;
    floor->syncing = floor->visible;
}

void floor_sync_ended(struct floor *floor) {
    floor->in_sync = FLOOR_INFINITE;
    floor->durable = floor->syncing;
}

void floor_roll_back(struct floor *floor) {
    floor->unsynced = 0;
    if (!MUTANT(BOUND_SURVIVES_FAILURE)) {
        floor->visible = floor->syncing = floor->durable;
    }
}

bool floor_may_lose(const struct floor *floor, struct henge_record_version version) {
    return floor_of(version) >= min_of(floor->writing, min_of(floor->unsynced, floor->in_sync));
}

/* --- Checkpoints --- */

/* The unsettled records in a gap are in no list, so only the floor covers them. */
bool floor_may_rise(const struct floor *floor, bool has_gap) {
    return floor->value < floor->goal && (!has_gap || MUTANT(FLOOR_RISES_IN_GAP));
}

/* A primary's clock may be behind this shard's, and `merged` allows for that. */
bool floor_raise(struct floor *floor, struct henge_record_version oldest) {
    const uint64_t limit = min_of(floor->goal, min_of(floor->merged, floor_of(oldest)));
    if (limit <= floor->value) {
        return false;
    }
    floor->value = limit;
    return true;
}

bool floor_advance_serial(struct floor *floor) {
    if (!floor->has_changes || (uint32_t)floor->serial == UINT32_MAX) {
        return false;
    }
    floor->serial++;
    return true;
}

/* The floor stays a checkpoint behind, because a write below it has to wait for an extra sync. */
void floor_checkpoint_ended(struct floor *floor, struct henge_record_version now) {
    if (floor->has_changes) {
        floor->goal = floor_of(now) + 1;
    }
    floor->has_changes = false;
    floor->merged = FLOOR_INFINITE;
}

void floor_gap_closed(struct floor *floor) {
    floor->has_changes = true;
}

void floor_restore_serial(struct floor *floor, uint64_t serial) {
    floor->has_changes |= serial != 0;
    floor->serial = max_of(floor->serial, serial);
}

void floor_seal(struct floor *floor) {
    floor->serial += (uint32_t)floor->serial != UINT32_MAX && !MUTANT(SEAL_KEEPS_SERIAL);
}

void floor_close(struct floor *floor) {
    floor->value = FLOOR_INFINITE;
}
