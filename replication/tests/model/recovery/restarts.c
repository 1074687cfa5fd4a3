/* restarts.c - how a process ends, and what its successor finds.
 *
 * --- Rule 9: Notice downgrades and restored copies ---
 *
 * An older release keeps the stored floor without obeying it. So the floor has a stamp, which such
 * a release must erase, durably, before it admits a request. Without the stamp, the floor and the
 * serial are zero. A stamp that merely repeats the stored epoch is not enough, because epochs are
 * saved in the background. The library's stamp is valid only if the previous process has vouched
 * for it, since every release durably records a new run before it admits a request.
 *
 * A storage that was restored from a copy has a valid floor, but lacks settled writes. Shards
 * therefore advertise their last synced serial, and peers remember the highest and return it with
 * each page of a list. A shard whose serial is lower, and not zero, must be refilled. The serial
 * advances only after one such comparison, and only once the start has been recorded. It is the
 * pair (epoch, counter), so it keeps increasing after a downgrade or a new disk. The library
 * instead compares only serials with the same stamp.
 *
 * This detection is best effort. It misses a copy that is newer than the last advertised serial, or
 * whose peers have restarted too. The model restores only copies that it can detect, and leaves the
 * others to rule 10.
 *
 * Tier: long. */
#include "replication/tests/model/recovery/model.h"
#include <string.h>

/* While a restored copy is undetected or unverified, its peers have to keep running. */
bool may_restart(void) {
    return has_spare_epochs() && world.restored == 0 && world.rolled_back == 0;
}

bool may_move_data(void) {
    return may_restart() && latest()->next == 0 && latest()->empty == 0;
}

static void open_shard(struct shard *shard, int epoch) {
    const struct member *member = member_of(shard);
    const struct shard old = *shard;
    struct storage *storage = &shard->storage;
    /* The lease file makes a process keep the promises of its predecessor. */
    *shard = (struct shard){.member = old.member,
                            .index = old.index,
                            .epoch = old.epoch,
                            .promised_epoch = old.promised_epoch,
                            .promise_end = old.promise_end,
                            .sequence = pick(4) * 100,
                            .is_serial_checked = settings.owners == 1,
                            .storage = {.visible = old.storage.visible,
                                        .durable = old.storage.durable,
                                        .stall = old.storage.stall,
                                        .is_dirty = true,
                                        .last_saved = INFINITE,
                                        .bound = INFINITE}};
    if (shard->epoch < epoch) {
        adopt(shard);
    }
    /* Rule 9: an older release saves its state, without the stamp, before it admits a request. */
    if (member->is_legacy && storage->visible.state.is_stamped && !WEAKENED(STAMP_CLEARED_LATE)) {
        storage->visible.state.is_stamped = false;
        storage_sync(shard);
    }
    if (!member->is_legacy && storage->visible.state.is_stamped) {
        shard->floor = storage->visible.state.floor;
        shard->serial = storage->visible.state.serial;
    }
    if (WEAKENED(BOUND_SURVIVES_RESTART)) {
        storage->last_saved = storage->bound = shard->floor;
    }
    TRACE("%c%d starts with floor %d\n", NAME(shard), shard->floor);
    shard->is_unverified =
        world.has_rollbacks && !member->is_legacy && (old.is_unverified || !old.is_sealed);
    shard->is_complete = true;
    if (old.has_saved_list && shard->serial != 0) {
        for (int key = 0; key < KEYS; key++) {
            enlist(shard, key, old.keys[key].entry.newest != 0 ? old.keys[key].entry.oldest : 0);
            enlist(shard, key, old.keys[key].entry.newest);
        }
    } else if (shard->floor != INFINITE) {
        open_gap(shard, member->born * EPOCH);
    }
}

void create_world(uint64_t seed, unsigned legacy_members, unsigned sharded_members) {
    memset(&world, 0, sizeof(world));
    world.random = mix(seed);
    world.network.reached = ~0U;
    world.last_epoch = 1;
    world.epochs[1].owners = bit(settings.owners) - 1;
    for (int key = 0; key < KEYS; key++) {
        elect(&world.epochs[1], key, ~0U);
    }
    for (int m = 0; m < members_count(); m++) {
        struct member *member = &world.members[m];
        member->is_legacy = has(legacy_members, m);
        member->shards_count = has(sharded_members, m) ? KEYS : 1;
        for (int i = 0; i < KEYS; i++) {
            struct shard *shard = &member->shards[i];
            shard->member = m;
            shard->index = i;
            shard->epoch = 1;
            shard->sequence = pick(4) * 100;
            shard->is_complete = shard->is_serial_checked = true;
        }
    }
}

static void cut_power(struct shard *shard) {
    storage_lose_unsynced(&shard->storage);
    shard->storage.durable = shard->storage.visible;
}

/* Rule 5: with nothing listed and no gap, every record is settled, so the floor is infinite. */
static void stop_shard(struct shard *shard) {
    bool is_clean = shard->gap == 0 && shard->serial != 0;
    for (int key = 0; key < KEYS; key++) {
        is_clean &= shard->keys[key].entry.newest == 0 || WEAKENED(STOP_IGNORES_LIST);
    }
    shard->is_sealed = shard->gap == 0 && shard->serial != 0;
    if (is_clean) {
        shard->floor = INFINITE;
        storage_save(shard);
        storage_sync(shard);
    } else if (shard->gap == 0 && !member_of(shard)->is_legacy) {
        shard->has_saved_list = pick(4) != 0; /* the file is not synced */
        if (pick(2) == 0) {
            cut_power(shard);
        }
    }
}

static struct epoch *start_process(int m, bool is_legacy) {
    struct member *member = &world.members[m];
    const int epoch = max_of(shard_for(m, 0)->epoch, shard_for(m, 1)->epoch);
    for (int i = world.messages_count - 1; i >= 0; i--) {
        if (world.messages[i].to->member == m && !world.messages[i].is_relayed) {
            drop_message(i);
        }
    }
    member->is_legacy = is_legacy;
    member->born = world.last_epoch + 1;
    for (int i = 0; i < member->shards_count; i++) {
        open_shard(&member->shards[i], epoch);
    }
    return new_epoch();
}

void restart(int member, enum ending ending, bool is_legacy) {
    static const char *const endings[] = {"is killed", "loses power", "stops"};
    TRACE("%c %s%s\n", 'A' + member, endings[ending], is_legacy ? ", and runs an old release" : "");
    if (ending != KILLED) {
        for_each_shard(bit(member), ending == STOPPED ? stop_shard : cut_power);
    }
    struct epoch *epoch = start_process(member, is_legacy);
    for (int key = 0; key < KEYS; key++) {
        if (epoch->primary[key] == member) {
            elect(epoch, key, ~0U);
        }
    }
}

void replace_disk(int m) {
    struct member *member = &world.members[m];
    const int promise_end = max_of(member->shards[0].promise_end, member->shards[1].promise_end);
    const int promised_epoch = ready_epoch(m);
    TRACE("%c gets an empty disk\n", 'A' + m);
    member->shards_count = 1 + pick(KEYS);
    member->has_backup = false;
    for (int i = 0; i < KEYS; i++) {
        member->shards[i] = (struct shard){.member = m,
                                           .index = i,
                                           .epoch = world.last_epoch,
                                           .promised_epoch = promised_epoch,
                                           .promise_end = promise_end};
    }
    struct epoch *epoch = start_process(m, member->is_legacy);
    epoch->empty = bit(m);
    epoch->gained[m] = world.last_epoch;
    for (int key = 0; key < KEYS; key++) {
        elect(epoch, key, ~0U);
    }
    for_each_shard(bit(m), adopt);
}

/* --- Restored copies --- */

void back_up(int m) {
    struct member *member = &world.members[m];
    member->has_backup = true;
    member->backup_epoch = world.last_epoch;
    for (int key = 0; key < KEYS; key++) {
        member->collected[key] = world.histories[key].collected;
    }
    for (int i = 0; i < member->shards_count; i++) {
        member->backup[i] = member->shards[i].storage.durable;
    }
}

/* Rule 9 promises detection only if the peers remember a later serial. A write that no longer has a
 * quorum is lost in any design, so the other owners must have all of the member's writes. */
static bool is_restore_survivable(int m, int key) {
    const struct shard *shard = shard_for(m, key);
    const struct disk *backup = &world.members[m].backup[shard->index];
    bool is_survivable = backup->state.is_stamped && world.histories[key].collected == 0;
    for (int other = 0; other < members_count(); other++) {
        struct shard *peer = shard_for(other, key);
        is_survivable &= !world.members[other].is_legacy;
        if (other != m && has(latest()->owners, other)) {
            is_survivable &= link_to(peer, shard)->serial > backup->state.serial &&
                             peer->storage.durable.records[key].version >=
                                 shard->storage.visible.records[key].version;
        }
    }
    return is_survivable;
}

void restore_backup(int m) {
    struct member *member = &world.members[m];
    if (!member->has_backup || !is_restore_survivable(m, 0) || !is_restore_survivable(m, 1)) {
        return;
    }
    TRACE("%c is restored from its backup\n", 'A' + m);
    for (int i = 0; i < member->shards_count; i++) {
        member->shards[i].storage.visible = member->shards[i].storage.durable = member->backup[i];
    }
    world.restored = bit(m);
    coverage.restores++;
    restart(m, KILLED, false);
}

void compare_serial(struct shard *shard, int remembered) {
    /* A rollback is never detected, so that rule 10 has to cope on its own. */
    const bool is_ignored = has(world.ever_rolled_back & ~world.restored, shard->member);
    if (shard->serial == 0 || remembered <= shard->serial || is_ignored ||
        WEAKENED(RESTORE_UNDETECTED)) {
        shard->is_serial_checked = true;
    } else if (has(world.restored, shard->member)) {
        world.is_restore_detected = true;
    } else {
        violate("an intact storage was taken for a restored copy");
    }
}
