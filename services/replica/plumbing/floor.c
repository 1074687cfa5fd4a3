/* floor.c - tracks which floor, serial and records the next start could find. See floor_state.h.
 *
 * A power failure or a failure of the storage may keep any of the saves since the last sync. */
#include "services/replica/plumbing/plumbing.h"

static void allow_for(struct stored_words *bounds, struct stored_words words) {
    bounds->floor = time_later(bounds->floor, words.floor);
    bounds->serial = time_earlier(bounds->serial, words.serial);
}

void floor_load(struct floor *floor, uint64_t value, uint64_t serial) {
    floor->value = value;
    floor->serial = serial;
    floor->writing = floor->in_sync = floor->merged = FLOOR_INFINITE;
    floor->visible = (struct stored_words){value, serial};
    /* An earlier process may have lowered the floor without a sync. */
    floor->durable.floor = MUTANT(BOUND_SURVIVES_RESTART) ? value : FLOOR_INFINITE;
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

void floor_write_ended(struct floor *floor) {
    floor->unsynced = time_earlier(floor->unsynced, floor->writing);
    floor->merged = time_earlier(floor->merged, floor->writing);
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
    return floor_of(version) >=
           time_earlier(floor->writing, time_earlier(floor->unsynced, floor->in_sync));
}
