/* restore.c - restores the ranges that this shard has lost to damage (damage.h).
 *
 * A committed write that this shard has lost is still on some other owner, but not necessarily on
 * any given one. So each piece of a range that has the same owners is copied from all of them:
 *
 *     flush     wait until the discard is durable
 *     copy      from each other owner, which first waits for the writes that it has queued, since
 *               this shard may have acknowledged one of those
 *     flush     make durable what the copies found already present
 *
 * Another owner may have lost the piece too, to damage or with its disk. Its remaining records are
 * then all that there will ever be, but they are accepted only if some owner is intact and up. One
 * that has yet to catch up could be arbitrarily old, so the piece is reported as unrecoverable.
 *
 * An owner that is marked down may never answer, and replacing it needs this shard as a source. It
 * can be skipped if the intact owners overlap every majority, as with five replicas. Otherwise the
 * list of unsettled keys has to account for the lost writes (outage.h), each of which is
 *
 *     settled   every owner has it
 *     later     than the outage floor, so one of the remaining owners has it
 *     listed    with its version, which shows whether the copies have brought it back
 *
 * The piece is then restored except for the listed keys that still lack their version. Those may
 * have a committed write on the skipped owner alone, so they wait for it or for a newer write. */
#include "base/min_max.h"
#include "replication/lib/replica/background/background.h"
#include "replication/lib/replica/background/shortfall.h"
#include "replication/lib/replica/recovery/outage.h"
#include <inttypes.h>

#define PAUSE_NS NS_PER_S /* after a walk over the ranges that has restored none */

static void walk(struct henge_shard *shard, struct task *task);

static uint64_t rings_epoch_of(const struct henge_shard *shard) {
    return shard->view->topology->record.rings_epoch;
}

void restore_free(struct henge_shard *shard) {
    struct restore *restore = &shard->restore;
    copy_destroy(shard, restore->copy);
    shortfall_destroy(shard, restore->shortfall);
    restore->copy = NULL;
    restore->shortfall = NULL;
}

static void piece_end(struct henge_shard *shard) {
    struct restore *restore = &shard->restore;
    restore_free(shard);
    restore->cursor = restore->piece.last + 1;
    restore->is_at_end = restore->cursor == 0;
    restore->task.run = walk;
    task_schedule(shard, &restore->task, 0);
}

static void mark_restored(struct henge_shard *shard, struct hash_range range) {
    shard->restore.has_restored |= damage_remove(&shard->blocks, &shard->storage.damage, range);
}

static void mark_restored_around(struct henge_shard *shard, struct hash_range rest,
                                 const struct shortfall *shortfall) {
    for (const struct hash_range *lacking;
         (lacking = shortfall_next(shortfall, rest.first)) != NULL && !MUTANT(RESTORE_IGNORES_LIST);
         rest.first = lacking->last + 1) {
        if (MUTANT(SHORTFALL_KEEPS_PIECE)) {
            return;
        }
        if (lacking->first > rest.first) {
            mark_restored(shard, (struct hash_range){rest.first, lacking->first - 1});
        }
        if (lacking->last == rest.last) {
            return;
        }
    }
    mark_restored(shard, rest);
}

static bool flush(struct henge_shard *shard,
                  void (*ended)(struct henge_shard *, void *, const struct answer *)) {
    return commit_call(shard, commit_open(shard, BATCH_WAIT, 0), ended, &shard->restore) != NULL;
}

/* --- One piece --- */

/* Returns whether this many intact owners include one of every majority. */
static bool overlap_majorities(const struct henge_route *route, uint32_t intact) {
    return 2 * intact >= route->owners_count;
}

static bool needs_list(const struct restore *restore) {
    return restore->has_skipped && !overlap_majorities(&restore->route, restore->intact);
}

static void conclude(struct henge_shard *shard, const struct restore *restore) {
    if (needs_list(restore)) {
        mark_restored_around(shard, restore->piece, restore->shortfall);
        return;
    }
    mark_restored(shard, restore->piece);
    if (restore->has_loss && !restore->has_skipped) {
        log_write(shard->replica->env->log, HENGE_LOG_WARN,
                  "%s: restored hashes %016" PRIx64 " to %016" PRIx64
                  ", which another owner had lost too. A write that only those two owners had "
                  "is gone",
                  henge_node_name(shard->replica->node), restore->piece.first, restore->piece.last);
    }
}

static void last_flushed(struct henge_shard *shard, void *owner, const struct answer *answer) {
    const struct restore *restore = owner;
    if (answer->status == ANSWER_DONE && restore->failures == shard->commit.failures &&
        restore->rings_epoch == rings_epoch_of(shard) &&
        ranges_overlap(shard->storage.restoring, restore->piece)) {
        conclude(shard, restore);
    }
    piece_end(shard);
}

static void shortfall_found(struct henge_shard *shard, void *owner, bool is_complete) {
    (void)owner;
    if (!is_complete || !flush(shard, last_flushed)) {
        piece_end(shard);
    }
}

/* Returns false if the piece has to wait for a later walk. */
static bool copies_end(struct henge_shard *shard, struct restore *restore) {
    if (needs_list(restore)) {
        const bool has_sources = restore->has_current && !restore->has_loss;
        if (restore->shortfall == NULL || !(has_sources || MUTANT(RESTORE_WITHOUT_SOURCE))) {
            return false;
        }
        shortfall_check(shard, restore->shortfall, shortfall_found, restore);
        return true;
    }
    const bool is_recovered = restore->has_current || (restore->intact > 0 && !restore->has_loss);
    restore->unrecoverable += !is_recovered && !restore->has_skipped;
    return is_recovered && flush(shard, last_flushed);
}

/* An owner that is marked down is tried too, because it may only have been set aside. */
static void copy_ended(struct henge_shard *shard, void *owner, bool is_complete) {
    struct restore *restore = owner;
    if (!is_complete && (restore->down >> restore->owner & 1) == 0) {
        piece_end(shard);
        return;
    }
    if (!is_complete) {
        restore->has_skipped = true;
    } else if (copy_had_intact_source(restore->copy)) {
        restore->intact++;
        restore->has_current |=
            roster_is_up(shard->view, restore->route.owners[restore->owner].slot);
    } else {
        restore->has_loss = true;
    }
    restore->owner = MUTANT(RESTORES_FROM_ONE) ? restore->route.owners_count : restore->owner + 1;
    task_schedule(shard, &restore->task, 0);
}

static bool has_lost_disk(const struct henge_shard *shard, uint32_t slot) {
    const struct topology_member *member = roster_at(shard->view, slot);
    return member != NULL && member->disk != TOPOLOGY_DISK_INTACT;
}

static void copy_next(struct henge_shard *shard, struct task *task) {
    struct restore *restore = (struct restore *)task;
    copy_destroy(shard, restore->copy);
    restore->copy = NULL;
    for (; restore->owner < restore->route.owners_count; restore->owner++) {
        const struct copy_options options = {.source = restore->route.owners[restore->owner].slot,
                                             .first = restore->piece.first,
                                             .last = restore->piece.last,
                                             .is_repair = true,
                                             .is_restore = true,
                                             .ended = copy_ended,
                                             .owner = restore};
        if (options.source == shard->self) {
            continue;
        }
        if (has_lost_disk(shard, options.source)) {
            restore->has_loss = true;
        } else if (restore->rings_epoch == rings_epoch_of(shard) &&
                   (restore->copy = copy_create(shard, &options)) != NULL) {
            copy_run(shard, restore->copy);
            return;
        } else {
            piece_end(shard);
            return;
        }
    }
    if (!copies_end(shard, restore)) {
        piece_end(shard);
    }
}

/* Returns a bit for each other owner that is marked down, if the piece can do without them. */
static uint32_t dispensable_owners(struct henge_shard *shard, const struct henge_route *route) {
    uint32_t down = 0, remaining = 0;
    for (uint32_t i = 0; i < route->owners_count; i++) {
        const uint32_t slot = route->owners[i].slot;
        if (slot != shard->self && roster_is_down(shard->view, slot)) {
            down |= 1U << i;
        } else {
            remaining += slot != shard->self;
        }
    }
    const bool is_possible =
        overlap_majorities(route, remaining) || outage_is_listed(shard, outage_floor(shard, route));
    return is_possible && !MUTANT(RESTORE_NEEDS_DOWN_OWNER) ? down : 0;
}

static void first_flushed(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct restore *restore = owner;
    if (answer->status != ANSWER_DONE) {
        piece_end(shard);
        return;
    }
    /* A round in flight may count on a copy that this shard has lost, and its request may reach the
     * other owners only after the piece has been copied from them. */
    if (!MUTANT(DAMAGE_KEEPS_VOTE)) {
        rounds_fail(shard, restore->piece);
    }
    const uint64_t floor = outage_floor(shard, &restore->route);
    restore->down = dispensable_owners(shard, &restore->route);
    const uint32_t remaining =
        restore->route.owners_count - 1 - (uint32_t)__builtin_popcount(restore->down);
    if (restore->down != 0 && !overlap_majorities(&restore->route, remaining) &&
        outage_is_listed(shard, floor)) {
        restore->shortfall = shortfall_create(shard, restore->piece, floor);
    }
    restore->failures = shard->commit.failures;
    restore->task.run = copy_next;
    task_schedule(shard, &restore->task, 0);
}

/* Returns whether this member owns the piece in that ring, and ends it where its owners change. */
static bool fit_piece(const struct henge_shard *shard, enum henge_ring_which which,
                      struct hash_range *piece) {
    const struct pieces pieces = {.ring = henge_view_ring(shard->view, which)};
    piece->last = min_of(piece->last, pieces_last(pieces, piece->first));
    return ring_has_owner(shard->view, which, piece->first, shard->self);
}

static bool are_all_reachable(struct henge_shard *shard, const struct henge_route *route) {
    const uint32_t dispensable = dispensable_owners(shard, route);
    bool are_reachable = true;
    for (uint32_t i = 0; i < route->owners_count; i++) {
        const uint32_t slot = route->owners[i].slot;
        are_reachable &= slot == shard->self || has_lost_disk(shard, slot) ||
                         peer_at(shard, slot)->shards > 0 || (dispensable >> i & 1) != 0;
    }
    return are_reachable || MUTANT(RESTORES_FROM_ONE);
}

static void piece_begin(struct henge_shard *shard, struct hash_range piece) {
    struct restore *restore = &shard->restore;
    const bool is_current_owner = fit_piece(shard, HENGE_RING_CURRENT, &piece);
    const bool is_next_owner = fit_piece(shard, HENGE_RING_NEXT, &piece);
    restore->piece = piece;
    restore->route = current_owners(shard->view, piece.first);
    restore->rings_epoch = rings_epoch_of(shard);
    restore->owner = restore->intact = 0;
    restore->has_loss = restore->has_current = restore->has_skipped = false;
    storage_begin_restore(&shard->storage, piece);
    if (!is_current_owner && !is_next_owner) {
        mark_restored(shard, piece); /* a member that gains a range fetches all of it */
        piece_end(shard);
    } else if (!are_all_reachable(shard, &restore->route) || !flush(shard, first_flushed)) {
        piece_end(shard);
    }
}

/* --- The walk --- */

static void walk_end(struct henge_shard *shard) {
    struct restore *restore = &shard->restore;
    const struct henge_replica *replica = shard->replica;
    const struct damage *damage = &shard->storage.damage;
    /* After a failure the file lists too much, which is safe. */
    shard->storage.damage_file.is_outdated |= restore->has_restored;
    if (restore->has_restored && damage_count(damage) == 0) {
        log_write(replica->env->log, HENGE_LOG_INFO, "%s: shard %u has restored all damaged ranges",
                  henge_node_name(replica->node), shard->index);
    }
    counter_set(STAT(shard, ranges_unrecoverable),
                damage_count(damage) > 0 ? restore->unrecoverable : 0);
    *restore = (struct restore){.rested_ns = restore->has_restored ? 0 : shard->now_ns + PAUSE_NS};
}

/* Records that were copied before a refill has begun would be mistaken for old ones. */
static bool may_restore(const struct henge_shard *shard) {
    const struct topology_member *self = roster_at(shard->view, shard->self);
    return shard->view->topology != NULL && fence_ready_epoch(shard) != 0 &&
           (self == NULL || !member_is_empty(self)) && !shard->is_stopping;
}

static void walk(struct henge_shard *shard, struct task *task) {
    const struct restore *restore = (struct restore *)task;
    const struct hash_range *next = damage_next(&shard->storage.damage, restore->cursor);
    if (next == NULL || restore->is_at_end || !may_restore(shard)) {
        walk_end(shard);
    } else {
        piece_begin(shard, (struct hash_range){max_of(next->first, restore->cursor), next->last});
    }
}

void restore_step(struct henge_shard *shard) {
    struct restore *restore = &shard->restore;
    counter_set(STAT(shard, ranges_damaged), damage_count(&shard->storage.damage));
    if (damage_count(&shard->storage.damage) == 0) {
        gap_note_intact(&shard->gap);
        return;
    }
    if (restore->is_running) {
        return;
    }
    restore->is_running = true;
    task_init(&restore->task, walk);
    task_schedule(shard, &restore->task, restore->rested_ns);
}
