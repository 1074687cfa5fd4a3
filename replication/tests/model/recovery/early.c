/* early.c - tombstones that are collected within seconds, and a disk that is rolled back past that.
 *
 * --- Rule 11: Collect early only what a rollback could not undo unnoticed ---
 *
 * A comparison cannot restore a deletion whose tombstone is gone. So after the primary has found a
 * tombstone settled, it waits until every owner has advertised a later serial to the others. A copy
 * that lacks the tombstone is then detected by rule 9, and is refilled. Until its serial has been
 * compared, a member is neither a primary nor a source, and a record that only it has is ignored.
 *
 * The library waits for a fixed time instead, in which that normally happens (aged_floor.h). The
 * model assumes that the other owners are verified and keep running from the snapshot on, since
 * they remember serials only in memory. The rule applies only in runs that have drawn it.
 *
 * Tier: long. */
#include "replication/tests/model/recovery/model.h"

static bool is_witnessed(int member, int key, int serial) {
    const struct shard *shard = shard_for(member, key);
    bool is_remembered = !world.members[member].is_legacy;
    for (int other = 0; other < members_count(); other++) {
        is_remembered &= other == member || !has(latest()->owners, other) ||
                         link_to(shard_for(other, key), shard)->serial > serial;
    }
    return is_remembered;
}

bool has_aged(struct shard *shard, int key, int version) {
    struct aging *aging = &shard->keys[key].aging;
    bool is_old = true;
    for (int m = 0; m < members_count(); m++) {
        aging->serials[m] =
            aging->version == version ? aging->serials[m] : shard_for(m, key)->serial;
        is_old &= !has(view_of(shard)->owners, m) || is_witnessed(m, key, aging->serials[m]);
    }
    aging->version = version;
    return is_old || WEAKENED(COLLECTS_UNWITNESSED);
}

bool may_lose_collection(int member) {
    const struct member *victim = &world.members[member];
    bool is_possible = world.collects_early;
    for (int i = 0; i < victim->shards_count; i++) {
        is_possible &= victim->backup[i].state.is_stamped;
    }
    for (int m = 0; m < members_count(); m++) {
        is_possible &= world.members[m].born <= victim->backup_epoch &&
                       latest()->gained[m] <= victim->backup_epoch;
    }
    for (int key = 0; key < KEYS; key++) {
        is_possible &= !has_unverified_owner(latest(), key);
    }
    return is_possible;
}

bool awaits_detection(int member) {
    return has(world.restored & world.rolled_back, member) &&
           !(shard_for(member, 0)->is_serial_checked && shard_for(member, 1)->is_serial_checked);
}
