/* services/replica/tombstones.c - collects old tombstones.
 *
 * Age alone is not enough, because an owner that missed the deletion would bring the key back. So
 * the key's primary first writes the tombstone to every owner, and only then, under the same token,
 * asks them to purge it. An owner refuses while it is copying that key (serve.c). After any failure
 * the tombstone remains on some owner, and a later sweep tries again. */
#include "services/replica/background.h"

enum { EXPIRY_MS = 5000, SWEEPS_PER_AGE = 6 };

struct expiry {
    struct list_link link;
    struct henge_quorum quorum;
    uint64_t hash;
    struct byte_buffer record;
};

static uint64_t age_ns(const struct henge_shard *shard) {
    return shard->replica->options.tombstone_age_s * NS_PER_S;
}

static void schedule_next(struct henge_shard *shard) {
    struct sweep *sweep = &shard->sweep;
    if (list_is_empty(&sweep->expiries)) {
        /* Even a new sweep waits for the budget, since frequent sweeps would otherwise starve the
         * fetches. */
        const uint64_t pause_ns = sweep->is_running ? 0 : age_ns(shard) / SWEEPS_PER_AGE;
        task_schedule(
            shard, &sweep->task,
            time_later(pacer_charge(shard, &shard->receiving, 0), shard->now_ns + pause_ns));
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

static void forgotten(struct henge_shard *shard, void *owner, struct round_result *result) {
    COUNT(shard, tombstones_collected, result->status == HENGE_OK);
    expiry_free(shard, owner);
    schedule_next(shard);
}

/* An operation in flight may have read an older version, which only the tombstone supersedes. */
static bool is_in_use(struct henge_shard *shard, uint64_t hash) {
    return queue_exists(shard, hash) && !MUTANT(FORGETS_DURING_READ);
}

static void written(struct henge_shard *shard, void *owner, struct round_result *result) {
    const struct expiry *expiry = owner;
    if (result->status != HENGE_OK || is_in_use(shard, expiry->hash) ||
        !send_round(shard, owner, REQUEST_FORGET, forgotten)) {
        expiry_free(shard, owner);
        schedule_next(shard);
    }
}

/* An owner that is not up may yet return with a disk that has an older version. */
static bool are_all_up(const struct henge_shard *shard, const struct henge_quorum *quorum) {
    bool are_up = true;
    for (uint32_t i = 0; i < quorum->count; i++) {
        are_up &= roster_is_up(shard->view, quorum->slots[i]);
    }
    return are_up || MUTANT(FORGETS_ON_QUORUM);
}

static void examine(struct henge_shard *shard, const struct henge_record *tombstone) {
    const struct henge_record_version version = tombstone->version;
    const uint64_t written_ns = version.high >= VERSION_MANAGED ? version.low : version.high;
    struct henge_quorum quorum;
    if (written_ns > shard->wall_ns || shard->wall_ns - written_ns < age_ns(shard) ||
        !shard_has(shard, tombstone->hash) ||
        henge_quorum_begin(shard->view, tombstone->hash, &quorum) != HENGE_OK ||
        version_epoch(version) > quorum.epoch || !are_all_up(shard, &quorum)) {
        return;
    }
    struct expiry *expiry = blocks_alloc(&shard->blocks, sizeof(*expiry));
    if (expiry == NULL) {
        return;
    }
    *expiry = (struct expiry){.quorum = quorum, .hash = tombstone->hash};
    list_insert_last(&shard->sweep.expiries, &expiry->link);
    if (!wire_put_record(&shard->blocks, &expiry->record, tombstone) ||
        !send_round(shard, expiry, REQUEST_WRITE, written)) {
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
    (void)pacer_charge(shard, &shard->receiving, (uint64_t)call->examined * SCAN_COST_BYTES);
    shard->commit.may_have_tombstones |= !is_ok;
    sweep->is_running = is_ok && call->covered != UINT64_MAX;
    sweep->cursor = is_ok ? call->covered + 1 : sweep->cursor;
    schedule_next(shard);
}

static void scan_page(struct henge_shard *shard, struct task *task) {
    struct sweep *sweep = &shard->sweep;
    const struct scan scan = {sweep->cursor, UINT64_MAX, LANE_ALL, PAGE_RECORDS};
    (void)task;
    const bool is_needed = sweep->cursor != 0 || shard->commit.may_have_tombstones;
    /* While ranges are moving, a tombstone may be the only thing that hides a stale copy. */
    sweep->is_running = is_needed && fence_ready_epoch(shard) != 0 && !shard->is_stopping &&
                        shard->view->topology != NULL &&
                        shard->view->topology->record.change_epoch == 0 &&
                        storage_scan(shard, &scan, 0, scanned, sweep) != NULL;
    if (!sweep->is_running) {
        schedule_next(shard);
    } else if (sweep->cursor == 0) {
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

void sweep_free(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->sweep.expiries) {
        expiry_free(shard, LIST_ITEM(link, struct expiry, link));
    }
}
