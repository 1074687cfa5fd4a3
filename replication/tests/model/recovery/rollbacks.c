/* rollbacks.c - a disk that has silently lost its latest writes.
 *
 * --- Rule 10: Do not rely on an unverified storage alone ---
 *
 * Nothing in a storage shows that it was rolled back. So unless its last process was verified and
 * has stopped gracefully, a shard is *unverified* until it has copied all of its keys from all
 * other owners. It serves meanwhile, and marks its answers.
 *
 * - As a primary, it reads a quorum before it uses a copy from an earlier token, present or absent.
 * - The votes in a READ, the lists that make a primary ready and the sources of a fetch suffice if
 *   enough of them are verified, or else once all owners are among them.
 * - While an owner is unverified, a tombstone is sent to all owners again before it is collected.
 *
 * The library does not wait for an owner that is down or unreachable, nor for the list of one that
 * has just crashed too. That leaves the first nine rules. The model rolls back one disk at a time,
 * by any amount, and assumes that:
 *
 * - The other owners do not restart until it is verified.
 * - No tombstone has been collected since the snapshot, unless rule 11 applies.
 * - The writes that were in flight at the crash have ended before the comparison begins.
 *
 * The rule would mask the weakened forms of others, so it applies only in runs with rollbacks.
 *
 * Tier: long. */
#include "replication/tests/model/recovery/model.h"

/* Returns the owners that have a vote. */
static unsigned voters_of(const struct epoch *epoch) {
    return epoch->owners & ~epoch->empty;
}

bool votes_suffice(const struct epoch *epoch, unsigned votes, unsigned unverified, int needed) {
    return __builtin_popcount(votes & ~unverified & voters_of(epoch)) >= needed ||
           (voters_of(epoch) & ~votes) == 0;
}

bool has_unverified_owner(const struct epoch *epoch, int key) {
    bool has_any = false;
    for (int m = 0; m < members_count(); m++) {
        has_any |= has(all_owners(epoch), m) && shard_for(m, key)->is_unverified;
    }
    return has_any;
}

/* --- The fault --- */

void roll_back_disk(int m) {
    struct member *member = &world.members[m];
    bool is_possible = member->has_backup && may_move_data() && settings.owners > 1 &&
                       has(latest()->owners, m) && world.has_rollbacks;
    bool loses_collection = false;
    for (int key = 0; key < KEYS; key++) {
        const int collected = world.histories[key].collected;
        loses_collection |=
            collected != member->collected[key] &&
            member->backup[shard_for(m, key)->index].records[key].version < collected;
        is_possible &= collected == member->collected[key] || may_lose_collection(m);
    }
    for (int other = 0; other < members_count(); other++) {
        is_possible &= !world.members[other].is_legacy;
    }
    if (!is_possible) {
        return;
    }
    TRACE("%c's disk is rolled back\n", 'A' + m);
    for (int i = 0; i < member->shards_count; i++) {
        member->shards[i].storage.visible = member->shards[i].storage.durable = member->backup[i];
    }
    world.rolled_back = bit(m);
    world.ever_rolled_back |= bit(m);
    world.restored |= loses_collection ? bit(m) : 0;
    coverage.rollbacks++;
    coverage.lost_collections += loses_collection;
    restart(m, KILLED, false);
}

/* --- Verification --- */

bool has_writes_in_flight(const struct shard *source, int key) {
    bool has_any = false;
    for (int i = 0; i < world.messages_count; i++) {
        const struct message *message = &world.messages[i];
        has_any |= message->type == WRITE && message->to == source && message->key == key;
    }
    for (int i = 0; i < source->storage.queue_count; i++) {
        const struct message *reply = &source->storage.queue[i].reply;
        has_any |= reply->type == WRITTEN && reply->key == key;
    }
    return has_any;
}

static void note_verified(struct shard *shard) {
    const struct member *member = member_of(shard);
    TRACE("%c%d is verified\n", NAME(shard));
    shard->is_unverified = false;
    if (!member->shards[0].is_unverified && !member->shards[1].is_unverified) {
        world.rolled_back &= ~bit(shard->member);
    }
}

void compare_keys(struct shard *shard) {
    const unsigned others = voters_of(view_of(shard)) & ~bit(shard->member);
    bool is_done = shard->is_unverified && shard->epoch >= member_of(shard)->born;
    for (int key = 0; key < KEYS && shard->is_unverified; key++) {
        const unsigned compared = shard->keys[key].compared, left = others & ~compared;
        if (shard_has(shard, key) && is_owner(shard) && left != 0 &&
            !(WEAKENED(COMPARED_WITH_ONE) && compared != 0)) {
            pull(shard, key, pick_member(left));
            is_done = false;
        }
    }
    if (is_done) {
        note_verified(shard);
    }
}
