/* storage.c - a shard's commit queue, and an engine that does the worst that henge/storage.h
 * allows: each unsynced record, and the unsynced state, is lost or kept independently.
 *
 * --- Rule 5: The floor stands in for a lost list ---
 *
 * - While there is no gap, periodically raise the floor to at most the `oldest` of all entries, and
 *   save it. That needs no sync.
 * - Admitting a listed record below the floor lowers the floor. The record is merged only once no
 *   higher floor can be found at the next start, which takes a save and a sync.
 * - After a start or a failure of the storage, the durable floor is unknown, so the next listed
 *   record also waits for a save and a sync.
 * - A shard that stops with an empty list and no gap saves an infinite floor. It then starts with a
 *   complete list and no gap, and the first write lowers the floor.
 * - A shard that stops with entries but no gap saves its list instead. Only the next process may
 *   load it, and then has no gap either.
 * - Any other start opens a gap up to the epoch that records the start.
 *
 * Tier: long. */
#include "replication/tests/model/recovery/model.h"
#include <string.h>

bool storage_enqueue(struct shard *shard, struct job job) {
    struct storage *storage = &shard->storage;
    if (storage->queue_count == QUEUE_MAX) {
        return false;
    }
    storage->queue[storage->queue_count++] = job;
    return true;
}

void storage_merge(struct shard *shard, struct job job) {
    /* Rule 1: a record is listed before the storage can have it. */
    if (job.is_listed) {
        enlist(shard, job.reply.key, job.record.version);
        if (!WEAKENED(FLOOR_NOT_LOWERED)) {
            shard->floor = min_of(shard->floor, job.record.version);
        }
    }
    (void)storage_enqueue(shard, job);
}

void storage_confirm(struct shard *shard, struct message reply) {
    struct storage *storage = &shard->storage;
    if (!storage->is_dirty) {
        post(reply);
    } else if (storage->unsynced_count < QUEUE_MAX) {
        storage->unsynced[storage->unsynced_count++] = reply;
    }
}

void storage_save(struct shard *shard) {
    struct storage *storage = &shard->storage;
    if (shard->floor != storage->visible.state.floor) {
        TRACE("  %c%d saves floor %d\n", NAME(shard), shard->floor);
    }
    storage->visible.state = (struct stored_state){shard->floor, shard->serial, shard->serial != 0};
    storage->last_saved = shard->floor;
    storage->bound = max_of(storage->bound, shard->floor);
    storage->is_dirty = true;
}

void storage_sync(struct shard *shard) {
    struct storage *storage = &shard->storage;
    storage->durable = storage->visible;
    storage->is_dirty = false;
    storage->bound = storage->last_saved;
    shard->synced_serial = storage->durable.state.is_stamped ? storage->durable.state.serial : 0;
    for (int i = 0; i < storage->unsynced_count; i++) {
        post(storage->unsynced[i]);
    }
    storage->unsynced_count = 0;
}

void storage_drop_job(struct storage *storage, int index) {
    storage->queue_count--;
    memmove(&storage->queue[index], &storage->queue[index + 1],
            (size_t)(storage->queue_count - index) * sizeof(struct job));
}

/* Rule 5: a listed record waits until no floor above it can be found at the next start. */
static bool make_floor_safe(struct shard *shard, const struct job *job) {
    struct storage *storage = &shard->storage;
    if (!job->is_listed || job->record.version >= storage->bound || member_of(shard)->is_legacy ||
        WEAKENED(FLOOR_NOT_LOWERED)) {
        return true;
    }
    if (storage->last_saved > shard->floor) {
        storage_save(shard);
    }
    if (storage->stall == RUNS) {
        storage_sync(shard);
    }
    return storage->stall == RUNS || WEAKENED(LOWERED_WITHOUT_SYNC);
}

static void apply(struct shard *shard, const struct job *job) {
    struct storage *storage = &shard->storage;
    struct record *stored = &storage->visible.records[job->reply.key];
    if (job->kind == MERGE && job->record.version > stored->version) {
        TRACE("  %c%d stores k%d = %u @%d\n", NAME(shard), job->reply.key, job->record.value,
              job->record.version);
        *stored = job->record;
        storage->is_dirty = true;
    } else if (job->kind == REMOVE && job->record.version >= stored->version) {
        TRACE("  %c%d removes k%d @%d\n", NAME(shard), job->reply.key, job->record.version);
        *stored = (struct record){0};
        storage->is_dirty = true;
    }
    if (job->reply.type != NO_MESSAGE) {
        storage_confirm(shard, job->reply);
    }
}

void storage_run(struct shard *shard) {
    struct storage *storage = &shard->storage;
    while (storage->queue_count > 0 && storage->stall != WRITES_STALL &&
           make_floor_safe(shard, &storage->queue[0])) {
        const struct job job = storage->queue[0];
        storage_drop_job(storage, 0);
        apply(shard, &job);
    }
    if (storage->is_dirty && storage->stall == RUNS) {
        storage_sync(shard);
    }
}

void storage_lose_unsynced(struct storage *storage) {
    for (int key = 0; key < KEYS; key++) {
        if (pick(4) != 0) {
            storage->visible.records[key] = storage->durable.records[key];
        }
    }
    if (pick(2) == 0) {
        storage->visible.state = storage->durable.state;
    }
}

/* A write or a sync has failed. The process goes on, and its queued writes remain. */
void storage_fail(struct shard *shard) {
    struct storage *storage = &shard->storage;
    TRACE("%c%d's storage fails\n", NAME(shard));
    storage_lose_unsynced(storage);
    storage->unsynced_count = 0;
    storage->failures++;
    if (!WEAKENED(BOUND_SURVIVES_FAILURE)) {
        storage->last_saved = storage->bound = INFINITE;
    }
    if (!WEAKENED(RESCAN_IGNORES_FAILURE)) {
        restart_rescan(shard);
    }
}

/* Drops the leftovers of an earlier ownership. */
void storage_erase(struct storage *storage, int key) {
    storage->visible.records[key] = storage->durable.records[key] = (struct record){0};
    for (int i = storage->queue_count - 1; i >= 0; i--) {
        if (storage->queue[i].kind != FLUSH && storage->queue[i].reply.key == key) {
            storage_drop_job(storage, i);
        }
    }
}
