/* tombstone_sweep.c - collects old tombstones.
 *
 * Age alone is not enough, because an owner that missed the deletion would bring the key back. And
 * removing a tombstone exposes its deletion, so that must have committed. The key's primary
 * therefore asks the owners to remove only a tombstone that is settled. An owner refuses while it
 * is copying that key (serve.c). After any failure the tombstone remains on some owner, and a later
 * sweep tries again.
 *
 * A list that overflows, as it does next to an older release or on a full disk, cannot show that a
 * tombstone is settled. The primary then rewrites it, unless it has committed it itself, and sends
 * it to all owners first. It also does that while an owner is unverified, and may have lost it. */
#include "core/record/fault_report.h"
#include "services/replica/background/background.h"

enum { ROUND_MS = 5000, SWEEPS_PER_AGE = 6, SCARCE_AGE_S = 3 };
/* While the shard is fetching, a sweep takes at most one part in this many of its budget. */
enum { BUDGET_PARTS = 8 };

struct tombstone_sweep {
    struct walker walker;      /* must be first */
    struct list_link removals; /* of the page in progress */
    bool is_running;
    bool has_found;           /* the current or the last pass has seen a tombstone */
    uint64_t tombstone_marks; /* commit.tombstone_marks when it began */
};

struct removal {
    struct turn turn; /* must be first */
    struct list_link link;
    struct henge_quorum quorum;
    uint64_t hash;
    struct byte_buffer record;
    bool is_old; /* otherwise it is only rewritten, because its time is implausible */
    bool is_rewritten;
};

static uint64_t age_ns(const struct henge_shard *shard) {
    const uint64_t age_s = shard->replica->options.tombstone_age_s;
    return (shard->space.is_scarce ? time_earlier(age_s, SCARCE_AGE_S) : age_s) * NS_PER_S;
}

/* Fetches are more urgent, unless they are waiting for the space that the sweep frees. */
static uint64_t rest_ns(const struct henge_shard *shard) {
    const uint64_t bytes = (uint64_t)page_records_paced(shard) * SCAN_COST_BYTES;
    return counter_get(STAT(shard, fetches_running)) == 0 || shard->space.is_scarce
               ? 0
               : (BUDGET_PARTS - 1) * bytes * NS_PER_S / pacer_rate(shard);
}

static uint64_t pause_ns(const struct henge_shard *shard) {
    return age_ns(shard) / SWEEPS_PER_AGE;
}

static void schedule_next(struct henge_shard *shard) {
    struct tombstone_sweep *sweep = shard->tombstone_sweep;
    walker_continue(shard, &sweep->walker,
                    shard->now_ns + (sweep->is_running ? rest_ns(shard) : pause_ns(shard)));
}

static void pass_if_done(struct henge_shard *shard) {
    if (list_is_empty(&shard->tombstone_sweep->removals)) {
        walker_pass(shard, &shard->tombstone_sweep->walker);
    }
}

/* --- One tombstone --- */

static void removal_free(struct henge_shard *shard, struct removal *removal) {
    list_remove(&removal->link);
    byte_buffer_free(&shard->blocks, &removal->record);
    blocks_release(&shard->blocks, removal, sizeof(*removal));
}

static bool send_round(struct henge_shard *shard, struct removal *removal, enum request_kind kind,
                       void (*ended)(struct henge_shard *, void *, struct round_result *)) {
    const struct round_options options = {.kind = kind,
                                          .quorum = &removal->quorum,
                                          .hash = removal->hash,
                                          .record = &removal->record,
                                          .timeout_ms = ROUND_MS,
                                          .needs_all = !MUTANT(FORGETS_ON_QUORUM),
                                          .ended = ended,
                                          .owner = removal};
    return round_start(shard, &options) != NULL;
}

static void removal_end(struct henge_shard *shard, struct removal *removal) {
    removal_free(shard, removal);
    pass_if_done(shard);
}

static void forgotten(struct henge_shard *shard, void *owner, struct round_result *result) {
    COUNT(shard, tombstones_collected, result->status == HENGE_OK);
    removal_end(shard, owner);
}

/* An operation in flight may have read an older version, which only the tombstone supersedes. */
static bool is_in_use(struct henge_shard *shard, const struct removal *removal) {
    struct henge_record key = record_in(&removal->record);
    key.hash = removal->hash;
    return queue_exists(shard, &key);
}

static void written(struct henge_shard *shard, void *owner, struct round_result *result) {
    const struct removal *removal = owner;
    if (result->status != HENGE_OK || is_in_use(shard, removal) ||
        !send_round(shard, owner, REQUEST_FORGET, forgotten)) {
        removal_end(shard, owner);
    }
}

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
static bool are_all_verified(struct henge_shard *shard, const struct removal *removal) {
    bool are_verified = true;
    for (uint32_t i = 0; i < removal->quorum.count; i++) {
        const uint32_t slot = removal->quorum.slots[i];
        if (slot != shard->self) {
            const struct peer_link *link = link_for(shard, slot, removal->hash);
            const struct topology_member *owner = roster_at(shard->view, slot);
            are_verified &= link != NULL && owner != NULL &&
                            link->verified_epoch >= time_later(owner->status_epoch, 1);
        }
    }
    return are_verified || MUTANT(FORGETS_ON_UNVERIFIED);
}

static bool is_moving(const struct henge_quorum *quorum) {
    return quorum->voters[HENGE_RING_NEXT] != quorum->voters[HENGE_RING_CURRENT];
}

/* While its range is moving, a tombstone may be the only thing that hides a stale copy. Once the
 * range starts to move, its new token fences a FORGET that is still in flight. */
static bool may_collect(struct henge_shard *shard, uint64_t hash) {
    struct henge_quorum quorum;
    return shard_has(shard, hash) && henge_quorum_begin(shard->view, hash, &quorum) == HENGE_OK &&
           !is_moving(&quorum) && are_all_up(shard, &quorum);
}

static bool take_turn(struct henge_shard *shard, struct removal *removal, enum duty duty,
                      turn_ended *ended) {
    struct henge_record key = record_in(&removal->record);
    key.hash = removal->hash;
    return turn_take(shard, &removal->turn, &key, duty, ended);
}

static void loaded(struct henge_shard *shard, struct turn *turn, const struct queue *queue);

/* The rewritten tombstone is not left to age again, because the token may change once more. */
static void rewritten(struct henge_shard *shard, struct turn *turn, const struct queue *queue) {
    struct removal *removal = (struct removal *)turn;
    removal->is_rewritten = true;
    if (queue == NULL || !removal->is_old || !take_turn(shard, removal, DUTY_LOAD, loaded)) {
        removal_end(shard, removal);
    }
}

/* Returns false if the tombstone is left to a later sweep. */
static bool collect(struct henge_shard *shard, struct removal *removal, const struct queue *queue) {
    const struct henge_record copy = queue_copy(queue);
    const bool is_replaced =
        henge_record_version_is_newer(copy.version, record_in(&removal->record).version);
    if (queue->base.size == 0 || !record_in(&queue->base).is_deleted ||
        (is_replaced && !removal->is_rewritten) || !may_collect(shard, removal->hash)) {
        return false;
    }
    const enum trust trust = trust_of(shard, &queue->quorum, &copy);
    if (trust == TRUST_NONE && !MUTANT(FORGETS_ORPHAN)) {
        return !removal->is_rewritten && take_turn(shard, removal, DUTY_REWRITE, rewritten);
    }
    removal->quorum = queue->quorum;
    removal->record.size = 0;
    return wire_put_record(&shard->blocks, &removal->record, &copy) &&
           ((trust == TRUST_SETTLED && are_all_verified(shard, removal)) ||
                    MUTANT(COLLECTS_UNSETTLED)
                ? send_round(shard, removal, REQUEST_FORGET, forgotten)
                : send_round(shard, removal, REQUEST_WRITE, written));
}

static void loaded(struct henge_shard *shard, struct turn *turn, const struct queue *queue) {
    struct removal *removal = (struct removal *)turn;
    if (queue == NULL || !collect(shard, removal, queue)) {
        removal_end(shard, removal);
    }
}

static void examine(struct henge_shard *shard, const struct henge_record *tombstone) {
    const struct henge_record_version version = tombstone->version;
    const uint64_t written_ns =
        version.high >= VERSION_MANAGED ? version_sequence(version) : version.high;
    const uint64_t now_ns = shard_steady_ns(shard);
    const bool is_old = written_ns <= now_ns && now_ns - written_ns >= age_ns(shard);
    uint64_t token = 0;
    if ((!is_old && written_ns <= now_ns) || !may_collect(shard, tombstone->hash)) {
        return;
    }
    /* A time in the future is from another process's clock, so a rewrite starts its age. */
    (void)henge_view_primary(shard->view, tombstone->hash, &token);
    struct removal *removal = is_old || version_epoch(version) < token
                                  ? blocks_alloc(&shard->blocks, sizeof(*removal))
                                  : NULL;
    if (removal == NULL) {
        return;
    }
    *removal = (struct removal){.hash = tombstone->hash, .is_old = is_old};
    list_insert_last(&shard->tombstone_sweep->removals, &removal->link);
    if (!wire_put_record(&shard->blocks, &removal->record, tombstone) ||
        !(is_old ? take_turn(shard, removal, DUTY_LOAD, loaded)
                 : take_turn(shard, removal, DUTY_REWRITE, rewritten))) {
        removal_free(shard, removal);
    }
}

/* --- The sweep --- */

static uint32_t prepare(struct henge_shard *shard, struct walker *walker) {
    struct tombstone_sweep *sweep = (struct tombstone_sweep *)walker;
    const bool is_needed = sweep->is_running || sweep->has_found ||
                           sweep->tombstone_marks != shard->commit.tombstone_marks;
    if (!is_needed || fence_ready_epoch(shard) == 0 || shard->is_stopping ||
        shard->view->topology == NULL) {
        walker_continue(shard, walker, shard->now_ns + pause_ns(shard));
        return 0;
    }
    if (!sweep->is_running) {
        sweep->is_running = true;
        sweep->has_found = false;
        sweep->tombstone_marks = shard->commit.tombstone_marks;
    }
    return page_records_paced(shard);
}

static void visit(struct henge_shard *shard, struct walker *walker,
                  struct henge_storage_call *page) {
    struct bytes_reader listing = bytes_reader_of(page->output.bytes, page->output.size);
    struct henge_record record;
    while (listing_next(&listing, &record)) {
        if (record.is_deleted) {
            ((struct tombstone_sweep *)walker)->has_found = true;
            examine(shard, &record);
        }
    }
    pass_if_done(shard);
}

static void passed(struct henge_shard *shard, struct walker *walker, bool has_more) {
    ((struct tombstone_sweep *)walker)->is_running = has_more;
    schedule_next(shard);
}

bool tombstone_sweep_create(struct henge_shard *shard) {
    static const struct walker_policy policy = {.prepare = prepare,
                                                .visit = visit,
                                                .passed = passed,
                                                .is_paced = true,
                                                .is_housekeeping = true};
    struct tombstone_sweep *sweep = shard->tombstone_sweep =
        blocks_alloc(&shard->blocks, sizeof(*sweep));
    if (sweep == NULL) {
        return false;
    }
    *sweep =
        (struct tombstone_sweep){.has_found = true}; /* an earlier process may have left some */
    walker_init(&sweep->walker, &policy, ALL_HASHES);
    list_init(&sweep->removals);
    if (shard->replica->options.tombstone_age_s != UINT32_MAX) {
        walker_continue(shard, &sweep->walker, 0);
    }
    return true;
}

void tombstone_sweep_hurry(struct henge_shard *shard) {
    if (walker_is_waiting(&shard->tombstone_sweep->walker)) {
        schedule_next(shard);
    }
}

void tombstone_sweep_free(struct henge_shard *shard) {
    struct tombstone_sweep *sweep = shard->tombstone_sweep;
    if (sweep == NULL) {
        return;
    }
    walker_stop(shard, &sweep->walker);
    LIST_FOR_EACH(link, &sweep->removals) {
        removal_free(shard, LIST_ITEM(link, struct removal, link));
    }
    blocks_release(&shard->blocks, sweep, sizeof(*sweep));
}
