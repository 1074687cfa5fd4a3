/* reclaim.c - see reclaim.h.
 *
 * An expired key takes a turn in its queue, where it is deleted like one that a client has found
 * expired. That leaves a tombstone. The key waits if an absent owner may have a renewal that the
 * others have lost (primary.c).
 *
 * A tombstone's age is not enough to collect it, because an owner that missed the deletion would
 * bring the key back. And removing a tombstone exposes its deletion, so that must have committed.
 * The key's primary therefore asks the owners to remove only a tombstone that is settled. An owner
 * first saves the others' receipts (receipts.h), and refuses while it is copying the key (serve.c).
 *
 * A list that overflows, as it does on a full disk, cannot show that a tombstone is settled. The
 * primary then rewrites it, unless it has committed it itself, and sends it to all owners first. It
 * also does that while an owner is unverified, and may have lost it. */
#include "replication/lib/replica/background/reclaim.h"
#include "base/min_max.h"
#include "core/managed/record/fault_report.h"
#include "replication/lib/replica/dispatch/dispatch.h"

enum { ROUND_MS = 5000, FORGETS_MAX = 4 };
#define RETRY_NS NS_PER_S
/* A tombstone that cannot be collected yet waits for one part in this many of its age so far, but
 * is examined this many times per tombstone_age_s. */
enum { BACKOFF_DIVISOR = 6 };

struct reclaim {
    struct turn turn; /* must be first */
    struct list_link link;
    struct garbage_key *key;

    /* These are for a tombstone. */
    struct henge_quorum quorum;
    struct byte_buffer record; /* the body of its rounds */
    struct task resend;
    uint32_t forgets;
    bool is_rewritten;
    bool is_from_another_clock; /* when it began, so it is only rewritten */
};

static void reclaim_end(struct henge_shard *shard, struct reclaim *reclaim, uint64_t due_ns) {
    struct reclaims *reclaims = &shard->garbage.reclaims;
    reclaims->count--;
    reclaims->bytes -= reclaim_bytes(reclaim->key->key_bytes);
    list_remove(&reclaim->link);
    task_cancel(&reclaim->resend);
    garbage_index_return_key(&shard->garbage.index, reclaim->key, due_ns);
    byte_buffer_free(&shard->blocks, &reclaim->record);
    blocks_release(&shard->blocks, reclaim, sizeof(*reclaim));
}

static void reclaim_free(struct henge_shard *shard, struct reclaim *reclaim) {
    reclaim_end(shard, reclaim, TIME_NEVER);
}

static void retry_after(struct henge_shard *shard, struct reclaim *reclaim, uint64_t delay_ns) {
    reclaim_end(shard, reclaim, shard_steady_ns(shard) + delay_ns);
}

static bool take_turn(struct henge_shard *shard, struct reclaim *reclaim, enum duty duty,
                      turn_ended *ended) {
    const struct henge_record key = garbage_key_record(reclaim->key);
    return turn_take(shard, &reclaim->turn, &key, duty, ended);
}

static bool is_replaced(const struct reclaim *reclaim, const struct key_queue *queue) {
    const struct henge_record_version version = record_in(&queue->base).version;
    return version.high != reclaim->key->version.high || version.low != reclaim->key->version.low;
}

/* The stored version is usually newer, and has been noted by its write. But it is older if that
 * write was rolled back, and the index has then ignored it. */
static void follow_copy(struct henge_shard *shard, struct reclaim *reclaim,
                        const struct key_queue *queue) {
    struct henge_record copy = queue_copy(queue);
    copy.is_deleted = record_in(&queue->base).is_deleted;
    reclaim_free(shard, reclaim);
    const uint64_t due_ns = queue->base.size > 0 && record_is_garbage(&copy)
                                ? garbage_due_ns(shard, &copy)
                                : TIME_NEVER;
    if (due_ns != TIME_NEVER) {
        garbage_index_add(&shard->garbage.index, &copy, due_ns, shard_steady_ns(shard));
    }
}

/* --- An expired key --- */

/* Answers from earlier epochs are ignored, because only an attempt may bring a newer one. */
static bool awaits_absent_owner(struct henge_shard *shard, const struct henge_quorum *quorum,
                                const struct henge_record *record) {
    if (version_epoch(record->version) >= quorum->since_epoch ||
        MUTANT(BACKGROUND_TRUSTS_OUTDATED)) {
        return false;
    }
    const struct standing standing = standing_of(shard, quorum, record->hash, shard->epoch);
    const struct votes expected = {.needed = quorum->needed[HENGE_RING_CURRENT],
                                   .cast = standing.running,
                                   .unverified = standing.outdated};
    return !votes_are_conclusive(expected, standing.holders);
}

/* Deletions that can only fail would take the place of those that could succeed. */
static uint64_t expiry_ready_ns(struct henge_shard *shard, const struct henge_record *record) {
    struct henge_quorum quorum;
    bool has_quorum = false;
    if (henge_quorum_begin(shard->view, record->hash, &quorum) == HENGE_OK &&
        !awaits_absent_owner(shard, &quorum, record)) {
        for (uint32_t i = 0; i < quorum.count && !has_quorum; i++) {
            has_quorum = henge_view_is_up(shard->view, quorum.slots[i]) &&
                         henge_quorum_add(&quorum, quorum.slots[i]);
        }
    }
    return shard_steady_ns(shard) + (has_quorum ? 0 : RETRY_NS);
}

static void expired(struct henge_shard *shard, struct turn *turn, const struct key_queue *queue) {
    struct reclaim *reclaim = (struct reclaim *)turn;
    if (queue == NULL) {
        retry_after(shard, reclaim, RETRY_NS);
    } else if (queue->write.size > 0) {
        reclaim_free(shard, reclaim);
    } else if (is_replaced(reclaim, queue)) {
        follow_copy(shard, reclaim, queue);
    } else {
        /* The clocks disagree with its version. The limit lets it follow their correction. */
        const uint64_t now_ms = shard_wall_ms(shard);
        const uint64_t left_ms = time_later(value_in(&queue->base).expires_ms, now_ms) - now_ms;
        retry_after(shard, reclaim, (min_of(left_ms, CLOCK_SKEW_NS / NS_PER_MS) + 1) * NS_PER_MS);
    }
}

/* --- When a tombstone may be collected --- */

/* A full member stays set aside, or catching up, until tombstones are gone. It votes meanwhile. */
static bool is_full_voter(struct henge_shard *shard, uint32_t slot) {
    const struct topology_member *member = roster_at(shard->view, slot);
    return member != NULL && !member_is_empty(member) && henge_view_is_up(shard->view, slot) &&
           (peer_at(shard, slot)->faults & FAULT_SPACE_SHORT) != 0;
}

/* An owner that is not up may yet return with a disk that has an older version. */
static bool are_all_up(struct henge_shard *shard, const struct henge_quorum *quorum) {
    bool are_up = true;
    for (uint32_t i = 0; i < quorum->count; i++) {
        are_up &=
            roster_is_up(shard->view, quorum->slots[i]) || is_full_voter(shard, quorum->slots[i]);
    }
    return are_up || MUTANT(FORGETS_ON_QUORUM);
}

/* A member's status changes with each restart. */
static bool are_all_verified(struct henge_shard *shard, const struct henge_quorum *quorum,
                             uint64_t hash) {
    bool are_verified = true;
    for (uint32_t i = 0; i < quorum->count; i++) {
        const uint32_t slot = quorum->slots[i];
        if (slot != shard->self) {
            const struct peer_link *link = link_for(shard, slot, hash);
            const struct topology_member *owner = roster_at(shard->view, slot);
            are_verified &= link != NULL && owner != NULL &&
                            link->verified_epoch >= max_of(owner->status_epoch, 1);
        }
    }
    return are_verified || MUTANT(FORGETS_ON_UNVERIFIED);
}

/* A receipt from after a restart covers no copy from before it, and members may restart during a
 * backup. So even old tombstones stay for as long as a backup may take. */
static bool may_be_in_backup(const struct henge_shard *shard) {
    const uint64_t held_ns = shard->garbage.reclaims.held_ns;
    return shard->view->topology->record.is_held && !MUTANT(COLLECTS_DURING_HOLD) &&
           (held_ns == 0 || shard->now_ns - held_ns < garbage_age_ns(shard));
}

/* While its range is moving, a tombstone may be the only thing that hides a stale copy. Once the
 * range starts to move, its new token fences a FORGET that is still in flight. */
static bool may_collect(struct henge_shard *shard, const struct henge_quorum *quorum) {
    return quorum->voters[HENGE_RING_NEXT] == quorum->voters[HENGE_RING_CURRENT] &&
           are_all_up(shard, quorum) && !may_be_in_backup(shard);
}

/* Rule 11: every owner must refuse to run on a copy that lacks the tombstone. The members of a
 * backup are copied at different times, so the hold that it takes suspends this. */
static bool may_collect_early(struct henge_shard *shard, const struct henge_quorum *quorum,
                              const struct henge_record *tombstone) {
    return shard->replica->collects_early &&
           (!shard->view->topology->record.is_held || MUTANT(COLLECTS_DURING_HOLD)) &&
           (aged_floor_is_above(&shard->garbage.reclaims.floor, tombstone->version) ||
            MUTANT(COLLECTS_UNWITNESSED)) &&
           are_all_verified(shard, quorum, tombstone->hash);
}

static bool is_from_another_clock(const struct henge_shard *shard,
                                  struct henge_record_version version) {
    return tombstone_written_ns(version) > shard_steady_ns(shard);
}

static uint64_t age_of(const struct henge_shard *shard, struct henge_record_version version) {
    const uint64_t now_ns = shard_steady_ns(shard);
    return now_ns - time_earlier(tombstone_written_ns(version), now_ns);
}

static uint64_t backoff_ns(const struct henge_shard *shard, struct henge_record_version version) {
    const uint64_t age_ns = max_of(age_of(shard, version), BACKOFF_DIVISOR * RETRY_NS);
    return min_of(age_ns, garbage_age_ns(shard)) / BACKOFF_DIVISOR;
}

/* Returns when to try again, and shows the wait in tombstone_wait_ms until then. */
static uint64_t postpone(struct henge_shard *shard, struct henge_record_version version) {
    struct reclaims *reclaims = &shard->garbage.reclaims;
    const uint64_t written_ns = shard_steady_ns(shard) - age_of(shard, version);
    const uint64_t retry_ns = shard_steady_ns(shard) + backoff_ns(shard, version);
    if (reclaims->waiting_until_ns == 0 || written_ns <= reclaims->waiting_since_ns) {
        reclaims->waiting_since_ns = written_ns;
        reclaims->waiting_until_ns = retry_ns + RETRY_NS;
    }
    return retry_ns;
}

static uint64_t tombstone_ready_ns(struct henge_shard *shard, const struct henge_record *record) {
    const uint64_t now_ns = shard_steady_ns(shard), due_ns = garbage_due_ns(shard, record);
    struct henge_quorum quorum;
    if (due_ns > now_ns) { /* the disks have space again */
        return due_ns;
    }
    const bool is_ready = henge_quorum_begin(shard->view, record->hash, &quorum) == HENGE_OK &&
                          may_collect(shard, &quorum) &&
                          (age_of(shard, record->version) >= garbage_age_ns(shard) ||
                           is_from_another_clock(shard, record->version) ||
                           may_collect_early(shard, &quorum, record));
    return is_ready ? now_ns : postpone(shard, record->version);
}

/* --- Collecting it --- */

static void retry(struct henge_shard *shard, struct reclaim *reclaim) {
    reclaim_end(shard, reclaim, postpone(shard, reclaim->key->version));
}

static bool send_round(struct henge_shard *shard, struct reclaim *reclaim, enum request_kind kind,
                       void (*ended)(struct henge_shard *, void *, struct round_result *)) {
    const struct round_options options = {.kind = kind,
                                          .quorum = &reclaim->quorum,
                                          .hash = reclaim->key->hash,
                                          .record = &reclaim->record,
                                          .timeout_ms = ROUND_MS,
                                          .needs_all = !MUTANT(FORGETS_ON_QUORUM),
                                          .ended = ended,
                                          .owner = reclaim};
    return round_start(shard, &options) != NULL;
}

/* This shard may have removed its copy, so only a repair would find one that another has kept. */
static void forgotten(struct henge_shard *shard, void *owner, struct round_result *result) {
    struct reclaim *reclaim = owner;
    if (result->status == HENGE_OK) {
        COUNT(shard, tombstones_collected, 1);
        reclaim_free(shard, reclaim);
    } else if (++reclaim->forgets < FORGETS_MAX) {
        task_schedule(shard, &reclaim->resend, shard->now_ns + RETRY_NS / 4 * reclaim->forgets);
    } else {
        retry(shard, reclaim);
    }
}

/* Within one epoch, this is no different from a request that the network has delayed. */
static void forget_again(struct henge_shard *shard, struct task *task) {
    struct reclaim *reclaim = LIST_ITEM(task, struct reclaim, resend);
    if (shard->epoch != reclaim->quorum.epoch || shard->is_stopping ||
        !are_all_verified(shard, &reclaim->quorum, reclaim->key->hash) ||
        !are_all_up(shard, &reclaim->quorum) ||
        !send_round(shard, reclaim, REQUEST_FORGET, forgotten)) {
        retry(shard, reclaim);
    }
}

/* An operation in flight may have read an older version, which only the tombstone supersedes. */
static void written(struct henge_shard *shard, void *owner, struct round_result *result) {
    struct reclaim *reclaim = owner;
    const struct henge_record key = garbage_key_record(reclaim->key);
    if (result->status != HENGE_OK || queue_exists(shard, &key) ||
        !send_round(shard, reclaim, REQUEST_FORGET, forgotten)) {
        retry(shard, reclaim);
    }
}

static void loaded(struct henge_shard *shard, struct turn *turn, const struct key_queue *queue);

/* An old tombstone is not left to age again, because the token may change once more. */
static void rewritten(struct henge_shard *shard, struct turn *turn, const struct key_queue *queue) {
    struct reclaim *reclaim = (struct reclaim *)turn;
    reclaim->is_rewritten = true;
    if (queue == NULL) {
        retry(shard, reclaim);
    } else if (reclaim->is_from_another_clock ||
               age_of(shard, reclaim->key->version) < garbage_age_ns(shard) ||
               !take_turn(shard, reclaim, DUTY_LOAD, loaded)) {
        reclaim_free(shard, reclaim);
    }
}

/* Returns false if it has to be tried again later. */
static bool collect(struct henge_shard *shard, struct reclaim *reclaim,
                    const struct key_queue *queue) {
    const struct henge_record copy = queue_copy(queue);
    if (henge_quorum_begin(shard->view, copy.hash, &reclaim->quorum) != HENGE_OK ||
        !may_collect(shard, &reclaim->quorum)) {
        return false;
    }
    const enum trust trust = trust_of(shard, &queue->quorum, &copy);
    if ((trust == TRUST_NONE && !MUTANT(FORGETS_ORPHAN)) || reclaim->is_from_another_clock) {
        return !reclaim->is_rewritten && take_turn(shard, reclaim, DUTY_REWRITE, rewritten);
    }
    reclaim->quorum = queue->quorum;
    return wire_put_record(&shard->blocks, &reclaim->record, &copy) &&
           ((trust == TRUST_SETTLED &&
             are_all_verified(shard, &reclaim->quorum, reclaim->key->hash)) ||
                    MUTANT(COLLECTS_UNSETTLED)
                ? send_round(shard, reclaim, REQUEST_FORGET, forgotten)
                : send_round(shard, reclaim, REQUEST_WRITE, written));
}

static void loaded(struct henge_shard *shard, struct turn *turn, const struct key_queue *queue) {
    struct reclaim *reclaim = (struct reclaim *)turn;
    if (queue != NULL && (queue->base.size == 0 || !record_in(&queue->base).is_deleted ||
                          (is_replaced(reclaim, queue) && !reclaim->is_rewritten))) {
        follow_copy(shard, reclaim, queue);
    } else if (queue == NULL || !collect(shard, reclaim, queue)) {
        retry(shard, reclaim);
    }
}

/* --- The sweep's entry points --- */

uint64_t reclaim_ready_ns(struct henge_shard *shard, const struct henge_record *record) {
    if (!garbage_is_own(shard, record->hash)) {
        return TIME_NEVER;
    }
    return record->is_deleted ? tombstone_ready_ns(shard, record) : expiry_ready_ns(shard, record);
}

void reclaim_begin(struct henge_shard *shard, struct garbage_key *key) {
    struct reclaims *reclaims = &shard->garbage.reclaims;
    const struct henge_record record = garbage_key_record(key);
    const uint64_t now_ns = shard_steady_ns(shard), ready_ns = reclaim_ready_ns(shard, &record);
    struct reclaim *reclaim =
        ready_ns == now_ns ? blocks_alloc(&shard->blocks, sizeof(*reclaim)) : NULL;
    if (reclaim == NULL) {
        garbage_index_return_key(&shard->garbage.index, key,
                                 ready_ns == now_ns ? now_ns + RETRY_NS : ready_ns);
        return;
    }
    *reclaim = (struct reclaim){
        .key = key, .is_from_another_clock = is_from_another_clock(shard, key->version)};
    task_init(&reclaim->resend, forget_again);
    list_insert_last(&reclaims->running, &reclaim->link);
    reclaims->count++;
    reclaims->bytes += reclaim_bytes(key->key_bytes);
    if (key->is_deleted ? take_turn(shard, reclaim, DUTY_LOAD, loaded)
                        : take_turn(shard, reclaim, DUTY_EXPIRE, expired)) {
        dispatch_turn(shard, &reclaim->turn); /* so that its load counts as background work */
    } else {
        retry_after(shard, reclaim, RETRY_NS);
    }
}

void reclaims_step(struct henge_shard *shard) {
    struct reclaims *reclaims = &shard->garbage.reclaims;
    const uint64_t now_ns = shard_steady_ns(shard);
    aged_floor_note(&reclaims->floor, shard->now_ns, shard->floor.value);
    if (shard->view->topology == NULL || !shard->view->topology->record.is_held) {
        reclaims->held_ns = 0;
    } else if (reclaims->held_ns == 0) {
        reclaims->held_ns = shard->now_ns;
    }
    if (reclaims->waiting_until_ns != 0) {
        const bool is_waiting = now_ns < reclaims->waiting_until_ns;
        reclaims->waiting_until_ns = is_waiting ? reclaims->waiting_until_ns : 0;
        counter_set(STAT(shard, tombstone_wait_ms),
                    is_waiting ? (now_ns - reclaims->waiting_since_ns) / NS_PER_MS : 0);
    }
}

void reclaims_init(struct henge_shard *shard) {
    list_init(&shard->garbage.reclaims.running);
}

void reclaims_free(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->garbage.reclaims.running) {
        reclaim_free(shard, LIST_ITEM(link, struct reclaim, link));
    }
}
