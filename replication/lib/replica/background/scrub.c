/* scrub.c - finds what no other mechanism notices: records that a storage has lost or damaged.
 *
 * A pass walks the hashes that this shard owns, one piece at a time:
 *
 *     list      scan a page of local keys, which sets the end of the piece
 *     compare   copy what this shard lacks from each other owner
 *     verify    read each value, so that the engine checks it; engine.c handles its reports
 *
 * A large group is one piece, whose values are verified a slice at a time.
 *
 * A requested pass runs to its end. A periodic one also pauses for repair_interval_s after each
 * minute of work, so its share of the time does not grow with the data. Work is measured from the
 * start of a step to its completion. That includes the time that the engine and the other owner
 * spend on it, but not the wait for this shard's budget.
 *
 * A pass is charged 256 bytes for each key that it reads, which limits its use of the disk, and
 * reading values uses at most a tenth of stream_bytes_per_s on average. Each periodic pass starts
 * at a random hash, so frequent restarts leave no part of the data out. A pass skips the owners
 * that are not up. A comparison that fails is retried every 5 s, and raises repair_incomplete after
 * a minute.
 *
 * An unverified storage (continuity.h) is compared by a retry of all hashes. That includes the
 * owners that are catching up, and a piece fails unless it has been compared with some owner. That
 * one may have lost the same writes, so all of it is repeated when a skipped owner returns. */
#include "base/hash.h"
#include "base/min_max.h"
#include "replication/lib/replica/background/background.h"
#include "replication/lib/replica/network/relay.h"

#define WORK_NS (60 * NS_PER_S)
#define POSTPONE_NS NS_PER_S
#define RETRY_PAUSE_NS (5 * NS_PER_S) /* at least: see retry_due_ns */
/* Periodic passes read values with at most one part in this many of stream_bytes_per_s. */
enum { BUDGET_PARTS = 10 };
enum { RANGES_PER_STEP = 1024, ABSENTEES_MAX = 16 };

/* The hashes that remain to be visited. */
struct walk {
    struct hash_range now, next;
    uint64_t due_ns; /* when it may begin or continue */
};

/* The start of a walk's `now`: about a page of keys, which have the same owners. */
struct piece {
    struct walk *walk; /* NULL: there is no piece */
    uint64_t last;
    struct henge_route route;
    uint64_t rings_epoch;       /* of the route */
    struct byte_buffer listing; /* the keys whose values are to be read */
    struct bytes_reader unread;
    struct byte_buffer rest; /* if the listing is a slice, where the next one begins */
    uint32_t owner;          /* the next one to compare with */
    bool has_failed;
    bool has_compared, has_skipped; /* some other owner */
};

struct scrub {
    struct task task;
    struct walk pass;  /* `next` is the part before the hash at which it began */
    struct walk retry; /* `next` covers the pieces that have failed since it began */
    struct piece piece;
    struct copy *copy;
    uint64_t step_began_ns;
    uint64_t retry_began_ns, retry_rested_ns;
    uint64_t worked_ns, read_bytes; /* by the pass, since its last pause */
    uint64_t request;               /* replica->repair_requests when the pass began */

    /* The owners that a verification has skipped. Its repetition finds any others. */
    uint32_t absentees[ABSENTEES_MAX];
    uint32_t absentees_count;

    /* Any thread may read these. */
    counter served_request; /* `request` of the last pass that has ended */
    counter has_failed;     /* the last piece that was retried */
};

static bool is_empty(struct hash_range range) {
    return range.first > range.last;
}

static uint64_t rings_epoch(const struct henge_shard *shard) {
    return shard->view->topology->record.rings_epoch;
}

/* --- Scheduling --- */

static bool is_requested(const struct scrub *scrub) {
    return scrub->request != counter_get(&scrub->served_request);
}

/* Returns whether the piece belongs to a pass that nothing is waiting for. */
static bool is_periodic(const struct scrub *scrub) {
    return scrub->piece.walk == &scrub->pass && !is_requested(scrub);
}

static bool has_worked_enough(const struct henge_shard *shard) {
    const struct scrub *scrub = shard->scrub;
    return !is_requested(scrub) && (scrub->worked_ns >= WORK_NS ||
                                    BUDGET_PARTS * scrub->read_bytes / pacer_ceiling(shard) >=
                                        shard->replica->options.repair_interval_s);
}

static void pass_pause(struct henge_shard *shard, uint64_t pause_ns) {
    struct scrub *scrub = shard->scrub;
    const bool has_interval = shard->replica->options.repair_interval_s != UINT32_MAX;
    scrub->pass.due_ns = has_interval ? shard->now_ns + pause_ns : TIME_NEVER;
    scrub->worked_ns = scrub->read_bytes = 0;
}

static uint64_t interval_ns(const struct henge_shard *shard) {
    return shard->replica->options.repair_interval_s * NS_PER_S;
}

/* A pass can take longer than a process lives, so periodic ones start at a random hash. */
static uint64_t random_hash(const struct henge_shard *shard) {
    return hash64_pair(hash64_text(henge_node_name(shard->replica->node)), shard_steady_ns(shard));
}

static void pass_begin(struct henge_shard *shard, uint64_t origin) {
    shard->scrub->pass =
        (struct walk){.now = {origin, UINT64_MAX},
                      .next = origin == 0 ? NO_HASHES : (struct hash_range){0, origin - 1},
                      .due_ns = shard->now_ns};
}

static void pass_advanced(struct henge_shard *shard) {
    struct scrub *scrub = shard->scrub;
    if (is_empty(scrub->pass.now)) {
        scrub->pass.now = scrub->pass.next;
        scrub->pass.next = NO_HASHES;
    }
    if (is_empty(scrub->pass.now)) {
        COUNT(shard, repair_passes, 1);
        counter_set(&scrub->served_request, scrub->request);
    }
    if (is_empty(scrub->pass.now) || has_worked_enough(shard)) {
        pass_pause(shard, interval_ns(shard));
    }
}

void scrub_repair_soon(struct henge_shard *shard, uint64_t first, uint64_t last) {
    struct walk *retry = &shard->scrub->retry;
    if (is_empty(retry->next)) { /* wait, so that one retry covers the whole outage */
        retry->due_ns = time_later(retry->due_ns, shard->now_ns + POSTPONE_NS);
    }
    retry->next =
        (struct hash_range){min_of(retry->next.first, first), max_of(retry->next.last, last)};
}

/* A retry stops at its first failure, so a lasting fault costs one piece per pause. */
static void retry_advanced(struct henge_shard *shard, bool has_failed) {
    struct scrub *scrub = shard->scrub;
    struct walk *retry = &scrub->retry;
    counter_set(&scrub->has_failed, has_failed);
    if (has_failed && !is_empty(retry->now)) {
        scrub_repair_soon(shard, retry->now.first, retry->now.last);
        retry->now = NO_HASHES;
    }
    if (is_empty(retry->now)) {
        const uint64_t taken_ns = has_failed ? 0 : shard->now_ns - scrub->retry_began_ns;
        retry->due_ns = shard->now_ns + RETRY_PAUSE_NS;
        scrub->retry_rested_ns = shard->now_ns + taken_ns;
    }
}

/* After a successful retry, the shard rests for as long as that took. A verification does not wait
 * for this, because reads are slower until it ends. */
static uint64_t retry_due_ns(const struct henge_shard *shard) {
    const struct scrub *scrub = shard->scrub;
    if (is_empty(scrub->retry.next)) {
        return TIME_NEVER;
    }
    return continuity_is_verified(&shard->continuity)
               ? time_later(scrub->retry.due_ns, scrub->retry_rested_ns)
               : scrub->retry.due_ns;
}

/* Begins what has become due. Returns the walk that takes the next piece, or NULL. */
static struct walk *due_walk(struct henge_shard *shard) {
    struct scrub *scrub = shard->scrub;
    struct walk *pass = &scrub->pass, *retry = &scrub->retry;
    const uint64_t request = counter_get(&shard->replica->repair_requests);
    if (request != scrub->request && !is_requested(scrub)) { /* it replaces a periodic pass */
        scrub->request = request;
        pass_begin(shard, 0);
    } else if (is_empty(pass->now) && shard->now_ns >= pass->due_ns) {
        pass_begin(shard, random_hash(shard));
    }
    if (is_empty(retry->now) && shard->now_ns >= retry_due_ns(shard)) {
        retry->now = retry->next;
        retry->next = NO_HASHES;
        scrub->retry_began_ns = shard->now_ns;
    }
    return !is_empty(retry->now) ? retry : shard->now_ns >= pass->due_ns ? pass : NULL;
}

/* --- A piece --- */

static void piece_drop(struct henge_shard *shard) {
    byte_buffer_free(&shard->blocks, &shard->scrub->piece.listing);
    byte_buffer_free(&shard->blocks, &shard->scrub->piece.rest);
    shard->scrub->piece = (struct piece){.walk = NULL};
}

static void piece_end(struct henge_shard *shard) {
    struct scrub *scrub = shard->scrub;
    struct piece *piece = &scrub->piece;
    struct hash_range *left = &piece->walk->now;
    piece->has_failed |= piece->has_skipped && !piece->has_compared &&
                         !continuity_is_verified(&shard->continuity) &&
                         !MUTANT(VERIFIED_WITHOUT_SOURCE);
    shard->continuity.has_skipped_owner |=
        piece->has_skipped && !piece->has_failed && !continuity_is_verified(&shard->continuity);
    if (piece->has_failed) {
        scrub_repair_soon(shard, left->first, piece->last);
    }
    *left =
        piece->last == left->last ? NO_HASHES : (struct hash_range){piece->last + 1, left->last};
    if (piece->walk == &scrub->pass) {
        pass_advanced(shard);
    } else {
        retry_advanced(shard, piece->has_failed);
    }
    piece_drop(shard);
}

static void piece_fail(struct henge_shard *shard) {
    if (shard->scrub->piece.rings_epoch == rings_epoch(shard)) {
        COUNT(shard, repair_failures, 1);
        shard->scrub->piece.has_failed = true;
    }
}

/* The step has occupied a thread for `weight` times its duration. */
static void step_end(struct henge_shard *shard, uint32_t weight) {
    struct scrub *scrub = shard->scrub;
    if (scrub->piece.walk == &scrub->pass) {
        scrub->worked_ns += weight * (slice_begin(shard) - scrub->step_began_ns);
    }
    task_schedule_paced(shard, &scrub->task, is_periodic(scrub) ? TASK_SCRUB : TASK_RECOVERY, 0,
                        pacer_of(shard, PACER_RECEIVING), 0);
}

static void listed(struct henge_shard *shard, struct henge_storage_call *call) {
    struct piece *piece = call->owner;
    /* An engine without `discard` cannot report damage. */
    const bool verifies = piece->walk == &shard->scrub->pass &&
                          shard->storage.engine.discard != NULL && !MUTANT(VALUES_NOT_VERIFIED);
    byte_buffer_free(&shard->blocks, &piece->rest);
    if (call->status != HENGE_OK) {
        piece_fail(shard);
        piece->owner = piece->route.owners_count;
    } else {
        piece->last = call->listing->covered;
    }
    if (call->status == HENGE_OK && verifies) {
        byte_buffer_move(&shard->blocks, &piece->rest, &call->listing->rest);
        byte_buffer_move(&shard->blocks, &piece->listing, &call->output);
        piece->unread = bytes_reader_of(piece->listing.bytes, piece->listing.size);
    }
    step_end(shard, 1);
}

/* Returns false if out of memory. */
static bool list_piece(struct henge_shard *shard) {
    struct piece *piece = &shard->scrub->piece;
    const struct cursor cursor = {piece->walk->now.first, piece->rest};
    const struct scan scan = cursor_scan(&cursor, piece->last, page_records_paced(shard));
    return storage_scan(shard, &scan, 0, listed, piece) != NULL;
}

/* Skips the ranges of other members. Returns false if it has begun no scan. */
static bool list_next(struct henge_shard *shard) {
    struct piece *piece = &shard->scrub->piece;
    const struct pieces pieces = current_pieces(shard->view);
    struct walk *walk;
    for (uint32_t i = 0; i < RANGES_PER_STEP && (walk = due_walk(shard)) != NULL; i++) {
        const uint64_t first = walk->now.first;
        *piece = (struct piece){.walk = walk,
                                .last = min_of(pieces_last(pieces, first), walk->now.last),
                                .route = current_owners(shard->view, first),
                                .rings_epoch = rings_epoch(shard)};
        if (henge_route_has(&piece->route, shard->self)) {
            if (list_piece(shard)) {
                return true;
            }
            piece_drop(shard);
            return false;
        }
        piece_end(shard);
    }
    return false;
}

static void compared(struct henge_shard *shard, void *owner, bool is_complete) {
    struct piece *piece = owner;
    const uint32_t own = shard->replica->options.shards;
    const uint32_t other = peer_at(shard, piece->route.owners[piece->owner++].slot)->shards;
    piece->has_compared |= is_complete;
    if (!is_complete) {
        piece_fail(shard);
    }
    /* If the other owner has fewer shards, each of them serves several of this member's. A timeout
     * is not work, and counting it would let one failing link stop the whole pass. */
    step_end(shard, is_complete && other != 0 ? (own + other - 1) / other : 0);
}

static bool may_compare_with(struct henge_shard *shard, uint32_t slot) {
    if (continuity_is_verified(&shard->continuity)) {
        return roster_is_up(shard->view, slot);
    }
    /* Copies use no relay, so a failing link would hold up the rest of the verification. */
    const struct topology_member *owner = roster_at(shard->view, slot);
    return owner != NULL && owner->status != TOPOLOGY_DOWN && !member_is_empty(owner) &&
           henge_view_is_up(shard->view, slot) && !link_is_failing(shard, slot);
}

static void note_absentee(struct scrub *scrub, uint32_t slot) {
    for (uint32_t i = 0; i < scrub->absentees_count; i++) {
        if (scrub->absentees[i] == slot) {
            return;
        }
    }
    if (scrub->absentees_count < ABSENTEES_MAX && !MUTANT(SKIPPED_OWNER_FORGOTTEN)) {
        scrub->absentees[scrub->absentees_count++] = slot;
    }
}

/* The storage becomes unverified again, or a read could supersede what only that owner has. A
 * former member can only return empty. */
static void retry_absentees(struct henge_shard *shard) {
    struct scrub *scrub = shard->scrub;
    if (!continuity_is_verified(&shard->continuity)) {
        return;
    }
    for (uint32_t i = scrub->absentees_count; i-- > 0;) {
        const uint32_t slot = scrub->absentees[i];
        if (!shard->continuity.has_skipped_owner || roster_at(shard->view, slot) == NULL) {
            scrub->absentees[i] = scrub->absentees[--scrub->absentees_count];
        } else if (owner_is_available(shard, slot)) {
            scrub->absentees_count = 0;
            continuity_note_lost_deletions(&shard->continuity);
            shard_wake_at(shard, 0);
            return;
        }
    }
    shard->continuity.has_skipped_owner &= scrub->absentees_count > 0;
}

static bool compare_next(struct henge_shard *shard) {
    struct scrub *scrub = shard->scrub;
    struct piece *piece = &scrub->piece;
    for (; piece->owner < piece->route.owners_count; piece->owner++) {
        const uint32_t slot = piece->route.owners[piece->owner].slot;
        const struct copy_options options = {.source = slot,
                                             .first = piece->walk->now.first,
                                             .last = piece->last,
                                             .is_repair = true,
                                             .is_scrub = is_periodic(scrub),
                                             .ended = compared,
                                             .owner = piece};
        if (slot == shard->self) {
            continue;
        }
        if (!continuity_is_verified(&shard->continuity) && !may_compare_with(shard, slot)) {
            note_absentee(scrub, slot);
        }
        if (!may_compare_with(shard, slot)) {
            piece->has_skipped = true;
            COUNT(shard, repair_failures, 1);
        } else if ((scrub->copy = copy_create(shard, &options)) != NULL) {
            copy_run(shard, scrub->copy);
            return true;
        } else {
            piece_fail(shard);
        }
    }
    return false;
}

/* A page of large values may be more than a minute of work, so the piece can end after any hash. */
static void verified(struct henge_shard *shard, struct henge_storage_call *call) {
    struct piece *piece = call->owner;
    const uint64_t bytes = SCAN_COST_BYTES + call->output.size;
    COUNT(shard, records_verified, call->status == HENGE_OK);
    shard->scrub->read_bytes += bytes;
    pacer_charge(shard, pacer_of(shard, PACER_RECEIVING), bytes);
    step_end(shard, 1);
    piece->last = has_worked_enough(shard) ? call->key.hash : piece->last;
}

static bool list_next_slice(struct henge_shard *shard) {
    const bool has_rest = shard->scrub->piece.rest.size > 0;
    if (has_rest && !list_piece(shard)) {
        task_schedule(shard, &shard->scrub->task, shard->now_ns + BACKGROUND_RETRY_NS);
    }
    return has_rest;
}

static bool verify_next(struct henge_shard *shard) {
    struct piece *piece = &shard->scrub->piece;
    struct bytes_reader ahead = piece->unread;
    struct henge_record key;
    if (piece->listing.size == 0 || !listing_next(&ahead, &key) || key.hash > piece->last) {
        return false;
    }
    if (storage_get(shard, &key, 0, verified, piece) != NULL) {
        piece->unread = ahead;
    } else {
        task_schedule(shard, &shard->scrub->task, shard->now_ns + BACKGROUND_RETRY_NS);
    }
    return true;
}

/* Fetches are more urgent, and so is restoring what has been found already. A member that is not
 * up is about to catch up. */
static bool must_wait(struct henge_shard *shard) {
    return !list_is_empty(&shard->jobs) || fence_ready_epoch(shard) == 0 ||
           damage_count(&shard->storage.damage) >= DAMAGED_RANGES_MAX / 16 ||
           (roster_at(shard->view, shard->self) != NULL && !roster_is_up(shard->view, shard->self));
}

static void step(struct henge_shard *shard, struct task *task) {
    struct scrub *scrub = shard->scrub;
    copy_destroy(shard, scrub->copy);
    scrub->copy = NULL;
    scrub->step_began_ns = slice_begin(shard);
    if (must_wait(shard)) {
        scrub->retry_began_ns = shard->now_ns; /* waiting needs no rest */
        task_schedule(shard, task, shard->now_ns + POSTPONE_NS);
        return;
    }
    if (scrub->piece.rings_epoch != rings_epoch(shard)) { /* it may have other owners now */
        piece_drop(shard);
    }
    if (scrub->piece.walk != NULL) {
        if (compare_next(shard) || verify_next(shard) || list_next_slice(shard)) {
            return;
        }
        piece_end(shard);
    }
    if (!list_next(shard) && due_walk(shard) != NULL) {
        task_schedule(shard, task, shard->now_ns + BACKGROUND_RETRY_NS);
    }
}

/* --- The shard's entry points --- */

bool scrub_create(struct henge_shard *shard) {
    struct scrub *scrub = shard->scrub = blocks_alloc(&shard->blocks, sizeof(*scrub));
    if (scrub == NULL) {
        return false;
    }
    memset(scrub, 0, sizeof(*scrub));
    task_init(&scrub->task, step);
    scrub->pass = scrub->retry = (struct walk){.now = NO_HASHES, .next = NO_HASHES};
    return true;
}

static uint64_t oldest_call(const struct storage *storage) {
    return list_is_empty(&storage->running)
               ? UINT64_MAX
               : LIST_ITEM(storage->running.next, struct henge_storage_call, link)->number;
}

void scrub_step(struct henge_shard *shard) {
    struct scrub *scrub = shard->scrub;
    if (!continuity_is_verified(&shard->continuity) && is_empty(scrub->retry.now) &&
        is_empty(scrub->retry.next)) {
        continuity_note_compared(&shard->continuity, shard->storage.calls_begun,
                                 oldest_call(&shard->storage));
    }
    retry_absentees(shard);
    if (shard->epoch == 0 || scrub->piece.walk != NULL || task_is_scheduled(&scrub->task)) {
        return;
    }
    if (scrub->pass.due_ns == 0) { /* members that start together should not scrub together */
        const uint64_t spread = hash64_text(henge_node_name(shard->replica->node));
        pass_pause(shard, interval_ns(shard) / 2 + spread % (interval_ns(shard) / 2));
    }
    if (due_walk(shard) != NULL) {
        task_schedule(shard, &scrub->task, 0);
        return;
    }
    shard_wake_at(shard, scrub->pass.due_ns);
    shard_wake_at(shard, retry_due_ns(shard));
}

bool scrub_is_pending(const struct henge_shard *shard) {
    return counter_get(&shard->scrub->served_request) !=
           counter_get(&shard->replica->repair_requests);
}

bool scrub_is_failing(const struct henge_shard *shard) {
    return counter_get(&shard->scrub->has_failed) != 0;
}

void scrub_free(struct henge_shard *shard) {
    if (shard->scrub != NULL) {
        task_cancel(&shard->scrub->task);
        copy_destroy(shard, shard->scrub->copy);
        piece_drop(shard);
        blocks_release(&shard->blocks, shard->scrub, sizeof(*shard->scrub));
    }
}
