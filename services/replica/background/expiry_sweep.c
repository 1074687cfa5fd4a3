/* expiry_sweep.c - deletes the expired keys that nobody reads.
 *
 * A pass scans the storage without its values. A record's version says when it is due at the
 * earliest (expiry.h), and only a record that is due takes a turn in its key's queue, where it is
 * deleted like one that a client has found expired. There is no index by time, so the sweep needs
 * no memory per key. A pass begins only once some record is due, and it rests unless it finds many,
 * so its cost follows the rate at which keys expire rather than their number.
 *
 * A shard scans up to 40,000 records a second, so a pass over a hundred million takes about 40
 * minutes. */
#include "services/replica/background/background.h"

/* A page rests this long for each record, and one that is due pays for DUE_WEIGHT records. */
enum { REST_NS_PER_RECORD = 25000, DUE_WEIGHT = 32 };
#define PASS_PAUSE_NS NS_PER_S
/* A due record that stays, such as one of another primary, is examined again after this long. */
#define RECHECK_NS (10 * NS_PER_S)

struct expiry_turn {
    struct turn turn; /* must be first */
    struct list_link link;
};

static void note_due(struct henge_shard *shard, uint64_t delay_ns) {
    shard->expiry.due_ns = time_earlier(shard->expiry.due_ns, shard_steady_ns(shard) + delay_ns);
}

static void schedule_page(struct henge_shard *shard) {
    struct expiry_state *sweep = &shard->expiry;
    if (!list_is_empty(&sweep->turns)) {
        return;
    }
    sweep->is_sweeping = !cursor_is_at_start(&sweep->cursor);
    if (sweep->is_sweeping) {
        task_schedule_paced(shard, &sweep->task, sweep->rested_ns, &shard->receiving, 0);
    } else {
        sweep->rested_ns = time_later(sweep->rested_ns, shard->now_ns + PASS_PAUSE_NS);
    }
}

static void turn_free(struct henge_shard *shard, struct expiry_turn *turn) {
    list_remove(&turn->link);
    blocks_release(&shard->blocks, turn, sizeof(*turn));
}

static void turn_done(struct henge_shard *shard, struct turn *turn, const struct queue *queue) {
    if (queue == NULL) {
        note_due(shard, 0);
    } else if (queue->write.size == 0) {
        struct henge_record base = record_in(&queue->base);
        const uint64_t expires_ms = record_take_expiry(&base), now_ms = shard_wall_ms(shard);
        const uint64_t left_ms = time_later(expires_ms, now_ms) - now_ms;
        /* The limit lets the sweep follow a clock that is set forward. */
        if (expires_ms != 0) {
            note_due(shard, (time_earlier(left_ms, CLOCK_SKEW_NS / NS_PER_MS) + 1) * NS_PER_MS);
        }
    }
    turn_free(shard, (struct expiry_turn *)turn);
    schedule_page(shard);
}

/* Returns whether the record has taken a turn. */
static bool examine(struct henge_shard *shard, const struct henge_record *record) {
    const uint64_t now_ns = shard_steady_ns(shard);
    const uint64_t due_ns = version_due_ns(record->version, now_ns);
    if (due_ns > now_ns) {
        note_due(shard, due_ns - now_ns);
        return false;
    }
    struct expiry_turn *turn = henge_view_primary(shard->view, record->hash, NULL) == shard->self &&
                                       shard_has(shard, record->hash)
                                   ? blocks_alloc(&shard->blocks, sizeof(*turn))
                                   : NULL;
    if (turn == NULL || !turn_take(shard, &turn->turn, record, DUTY_EXPIRE, turn_done)) {
        blocks_release(&shard->blocks, turn, sizeof(*turn));
        note_due(shard, RECHECK_NS);
        return false;
    }
    list_insert_last(&shard->expiry.turns, &turn->link);
    return true;
}

static void scanned(struct henge_shard *shard, struct henge_storage_call *call) {
    struct expiry_state *sweep = &shard->expiry;
    struct bytes_reader listing = bytes_reader_of(call->output.bytes, call->output.size);
    struct henge_record record;
    uint64_t paid = 0;
    if (call->status != HENGE_OK) {
        task_schedule(shard, &sweep->task, shard->now_ns + RECHECK_NS);
        return;
    }
    while (listing_next(&listing, &record)) {
        paid += version_has_expiry(record.version) && examine(shard, &record) ? DUE_WEIGHT : 0;
    }
    pacer_charge(shard, &shard->receiving, (uint64_t)call->listing->examined * SCAN_COST_BYTES);
    sweep->rested_ns =
        shard->now_ns + (call->listing->examined - time_earlier(paid, call->listing->examined)) *
                            REST_NS_PER_RECORD;
    (void)cursor_pass(&shard->blocks, &sweep->cursor, call->listing);
    schedule_page(shard);
}

static void scan_page(struct henge_shard *shard, struct task *task) {
    const struct scan scan =
        cursor_scan(&shard->expiry.cursor, UINT64_MAX, page_records_paced(shard));
    if (fence_ready_epoch(shard) == 0 || shard->is_stopping ||
        storage_scan(shard, &scan, 0, scanned, &shard->expiry) == NULL) {
        task_schedule(shard, task, shard->now_ns + PASS_PAUSE_NS);
    }
}

void expiry_sweep_init(struct henge_shard *shard) {
    list_init(&shard->expiry.turns);
    task_init(&shard->expiry.task, scan_page);
}

void expiry_sweep_step(struct henge_shard *shard) {
    struct expiry_state *sweep = &shard->expiry;
    sweep->is_enabled = expiry_is_enabled(shard);
    if (!sweep->is_enabled || sweep->is_sweeping || sweep->due_ns == TIME_NEVER) {
        return;
    }
    const uint64_t now_ns = shard_steady_ns(shard);
    const uint64_t begin_ns =
        time_later(shard->now_ns + (time_later(sweep->due_ns, now_ns) - now_ns), sweep->rested_ns);
    if (begin_ns <= shard->now_ns) {
        sweep->is_sweeping = true;
        sweep->due_ns = TIME_NEVER;
        task_schedule_paced(shard, &sweep->task, 0, &shard->receiving, 0);
    } else {
        shard_wake_at(shard, begin_ns);
    }
}

void expiry_sweep_free(struct henge_shard *shard) {
    cursor_set(&shard->blocks, &shard->expiry.cursor, 0);
    LIST_FOR_EACH(link, &shard->expiry.turns) {
        turn_free(shard, LIST_ITEM(link, struct expiry_turn, link));
    }
}
