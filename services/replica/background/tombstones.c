/* services/replica/background/tombstones.c - collects old tombstones.
 *
 * Age alone is not enough, because an owner that missed the deletion would bring the key back. And
 * removing a tombstone exposes its deletion, so that must have committed. The key's primary
 * therefore asks the owners to remove only a tombstone that is settled. An owner refuses while it
 * is copying that key (serve.c). After any failure the tombstone remains on some owner, and a later
 * sweep tries again.
 *
 * A list that overflows, as it does next to an older release or on a full disk, cannot show that a
 * tombstone is settled. The primary then rewrites it, unless it has committed it itself, and sends
 * it to all owners first. */
#include "core/record/fault_report.h"
#include "services/replica/background/background.h"

enum { EXPIRY_MS = 5000, SWEEPS_PER_AGE = 6, SCARCE_AGE_S = 3 };
/* While the shard is fetching, a sweep takes at most one part in this many of its budget. */
enum { BUDGET_PARTS = 8 };

struct expiry {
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

static void schedule_next(struct henge_shard *shard) {
    struct sweep *sweep = &shard->sweep;
    if (list_is_empty(&sweep->expiries)) {
        /* Even a new sweep waits for the budget, since frequent sweeps would otherwise starve the
         * fetches. */
        const uint64_t pause_ns =
            sweep->is_running ? rest_ns(shard) : age_ns(shard) / SWEEPS_PER_AGE;
        task_schedule_paced(shard, &sweep->task, shard->now_ns + pause_ns, &shard->receiving, 0);
    }
}

/* --- One tombstone --- */

static void expiry_free(struct henge_shard *shard, struct expiry *expiry) {
    list_remove(&expiry->link);
    byte_buffer_free(&shard->blocks, &expiry->record);
    blocks_release(&shard->blocks, expiry, sizeof(*expiry));
}

static bool send_round(struct henge_shard *shard, struct expiry *expiry, enum request_kind kind,
                       void (*ended)(struct henge_shard *, void *, struct round_result *)) {
    const struct round_options options = {.kind = kind,
                                          .quorum = &expiry->quorum,
                                          .hash = expiry->hash,
                                          .record = &expiry->record,
                                          .timeout_ms = EXPIRY_MS,
                                          .needs_all = !MUTANT(FORGETS_ON_QUORUM),
                                          .ended = ended,
                                          .owner = expiry};
    return round_start(shard, &options) != NULL;
}

static void expiry_end(struct henge_shard *shard, struct expiry *expiry) {
    expiry_free(shard, expiry);
    schedule_next(shard);
}

static void forgotten(struct henge_shard *shard, void *owner, struct round_result *result) {
    COUNT(shard, tombstones_collected, result->status == HENGE_OK);
    expiry_end(shard, owner);
}

/* An operation in flight may have read an older version, which only the tombstone supersedes. */
static bool is_in_use(struct henge_shard *shard, const struct expiry *expiry) {
    struct henge_record key = record_in(&expiry->record);
    key.hash = expiry->hash;
    return queue_exists(shard, &key);
}

static void written(struct henge_shard *shard, void *owner, struct round_result *result) {
    const struct expiry *expiry = owner;
    if (result->status != HENGE_OK || is_in_use(shard, expiry) ||
        !send_round(shard, owner, REQUEST_FORGET, forgotten)) {
        expiry_end(shard, owner);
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

static bool take_turn(struct henge_shard *shard, struct expiry *expiry, enum duty duty,
                      turn_ended *ended) {
    struct henge_record key = record_in(&expiry->record);
    key.hash = expiry->hash;
    return turn_take(shard, &expiry->turn, &key, duty, ended);
}

static void loaded(struct henge_shard *shard, struct turn *turn, const struct queue *queue);

/* The rewritten tombstone is not left to age again, because the token may change once more. */
static void rewritten(struct henge_shard *shard, struct turn *turn, const struct queue *queue) {
    struct expiry *expiry = (struct expiry *)turn;
    expiry->is_rewritten = true;
    if (queue == NULL || !expiry->is_old || !take_turn(shard, expiry, DUTY_LOAD, loaded)) {
        expiry_end(shard, expiry);
    }
}

/* Returns false if the tombstone is left to a later sweep. */
static bool collect(struct henge_shard *shard, struct expiry *expiry, const struct queue *queue) {
    const struct henge_record copy = queue_copy(queue);
    const bool is_replaced =
        henge_record_version_is_newer(copy.version, record_in(&expiry->record).version);
    if (queue->base.size == 0 || !record_in(&queue->base).is_deleted ||
        (is_replaced && !expiry->is_rewritten) || !may_collect(shard, expiry->hash)) {
        return false;
    }
    const enum trust trust = trust_of(shard, &queue->quorum, &copy);
    if (trust == TRUST_NONE && !MUTANT(FORGETS_ORPHAN)) {
        return !expiry->is_rewritten && take_turn(shard, expiry, DUTY_REWRITE, rewritten);
    }
    expiry->quorum = queue->quorum;
    expiry->record.size = 0;
    return wire_put_record(&shard->blocks, &expiry->record, &copy) &&
           (trust == TRUST_SETTLED || MUTANT(COLLECTS_UNSETTLED)
                ? send_round(shard, expiry, REQUEST_FORGET, forgotten)
                : send_round(shard, expiry, REQUEST_WRITE, written));
}

static void loaded(struct henge_shard *shard, struct turn *turn, const struct queue *queue) {
    struct expiry *expiry = (struct expiry *)turn;
    if (queue == NULL || !collect(shard, expiry, queue)) {
        expiry_end(shard, expiry);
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
    struct expiry *expiry = is_old || version_epoch(version) < token
                                ? blocks_alloc(&shard->blocks, sizeof(*expiry))
                                : NULL;
    if (expiry == NULL) {
        return;
    }
    *expiry = (struct expiry){.hash = tombstone->hash, .is_old = is_old};
    list_insert_last(&shard->sweep.expiries, &expiry->link);
    if (!wire_put_record(&shard->blocks, &expiry->record, tombstone) ||
        !(is_old ? take_turn(shard, expiry, DUTY_LOAD, loaded)
                 : take_turn(shard, expiry, DUTY_REWRITE, rewritten))) {
        expiry_free(shard, expiry);
    }
}

/* --- The sweep --- */

static void scanned(struct henge_shard *shard, struct henge_storage_call *call) {
    struct sweep *sweep = &shard->sweep;
    struct bytes_reader listing = bytes_reader_of(call->output.bytes, call->output.size);
    struct henge_record record;
    const bool is_ok = call->status == HENGE_OK;
    while (is_ok && listing_next(&listing, &record)) {
        if (record.is_deleted) {
            shard->commit.may_have_tombstones = true;
            examine(shard, &record);
        }
    }
    pacer_charge(shard, &shard->receiving, (uint64_t)call->listing->examined * SCAN_COST_BYTES);
    shard->commit.may_have_tombstones |= !is_ok;
    sweep->is_running = is_ok && cursor_pass(&shard->blocks, &sweep->cursor, call->listing);
    schedule_next(shard);
}

static void scan_page(struct henge_shard *shard, struct task *task) {
    struct sweep *sweep = &shard->sweep;
    const struct scan scan = cursor_scan(&sweep->cursor, UINT64_MAX, page_records_paced(shard));
    (void)task;
    const bool is_first = cursor_is_at_start(&sweep->cursor);
    const bool is_needed = !is_first || shard->commit.may_have_tombstones;
    sweep->is_running = is_needed && fence_ready_epoch(shard) != 0 && !shard->is_stopping &&
                        shard->view->topology != NULL &&
                        storage_scan(shard, &scan, 0, scanned, sweep) != NULL;
    if (!sweep->is_running) {
        schedule_next(shard);
    } else if (is_first) {
        shard->commit.may_have_tombstones = false;
    }
}

void sweep_init(struct henge_shard *shard) {
    list_init(&shard->sweep.expiries);
    task_init(&shard->sweep.task, scan_page);
    shard->commit.may_have_tombstones = true;
    if (shard->replica->options.tombstone_age_s != UINT32_MAX) {
        task_schedule(shard, &shard->sweep.task, 0);
    }
}

void sweep_hurry(struct henge_shard *shard) {
    if (task_is_scheduled(&shard->sweep.task)) {
        schedule_next(shard);
    }
}

void sweep_free(struct henge_shard *shard) {
    cursor_set(&shard->blocks, &shard->sweep.cursor, 0);
    LIST_FOR_EACH(link, &shard->sweep.expiries) {
        expiry_free(shard, LIST_ITEM(link, struct expiry, link));
    }
}
