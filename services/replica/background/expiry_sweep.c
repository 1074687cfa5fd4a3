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

struct expiry_sweep {
    struct walker walker; /* must be first; idle between two passes */
    /* No record that was examined since the pass began is due earlier, by shard_steady_ns. */
    uint64_t due_ns;
    uint64_t rested_ns;     /* when the next page may be scanned */
    struct list_link turns; /* of the page in progress */
};

struct expiry_turn {
    struct turn turn; /* must be first */
    struct list_link link;
};

static void note_due(struct henge_shard *shard, uint64_t delay_ns) {
    struct expiry_sweep *sweep = shard->expiry_sweep;
    sweep->due_ns = time_earlier(sweep->due_ns, shard_steady_ns(shard) + delay_ns);
}

static void pass_if_done(struct henge_shard *shard) {
    if (list_is_empty(&shard->expiry_sweep->turns)) {
        walker_pass(shard, &shard->expiry_sweep->walker);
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
    pass_if_done(shard);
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
    list_insert_last(&shard->expiry_sweep->turns, &turn->link);
    return true;
}

static uint32_t prepare(struct henge_shard *shard, struct walker *walker) {
    if (fence_ready_epoch(shard) == 0 || shard->is_stopping) {
        walker_continue(shard, walker, shard->now_ns + PASS_PAUSE_NS);
        return 0;
    }
    return page_records_paced(shard);
}

static void visit(struct henge_shard *shard, struct walker *walker,
                  struct henge_storage_call *page) {
    struct expiry_sweep *sweep = (struct expiry_sweep *)walker;
    struct bytes_reader listing = bytes_reader_of(page->output.bytes, page->output.size);
    const uint64_t examined = page->listing->examined;
    struct henge_record record;
    uint64_t paid = 0;
    while (listing_next(&listing, &record)) {
        paid += version_has_expiry(record.version) && examine(shard, &record) ? DUE_WEIGHT : 0;
    }
    sweep->rested_ns =
        shard->now_ns + (examined - time_earlier(paid, examined)) * REST_NS_PER_RECORD;
    pass_if_done(shard);
}

static void passed(struct henge_shard *shard, struct walker *walker, bool has_more) {
    struct expiry_sweep *sweep = (struct expiry_sweep *)walker;
    if (has_more) {
        walker_continue(shard, walker, sweep->rested_ns);
    } else {
        sweep->rested_ns = time_later(sweep->rested_ns, shard->now_ns + PASS_PAUSE_NS);
    }
}

bool expiry_sweep_create(struct henge_shard *shard) {
    static const struct walker_policy policy = {.prepare = prepare,
                                                .visit = visit,
                                                .passed = passed,
                                                .is_paced = true,
                                                .is_housekeeping = true};
    struct expiry_sweep *sweep = shard->expiry_sweep = blocks_alloc(&shard->blocks, sizeof(*sweep));
    if (sweep == NULL) {
        return false;
    }
    *sweep = (struct expiry_sweep){.due_ns = 0}; /* any stored record may be due */
    walker_init(&sweep->walker, &policy, ALL_HASHES);
    list_init(&sweep->turns);
    return true;
}

void expiry_sweep_step(struct henge_shard *shard) {
    struct expiry_sweep *sweep = shard->expiry_sweep;
    if (!expiry_is_enabled(shard) || !walker_is_idle(&sweep->walker)) {
        return;
    }
    sweep->due_ns = time_earlier(sweep->due_ns, storage_take_due_ns(&shard->storage));
    if (sweep->due_ns == TIME_NEVER) {
        return;
    }
    const uint64_t now_ns = shard_steady_ns(shard);
    const uint64_t begin_ns =
        time_later(shard->now_ns + (time_later(sweep->due_ns, now_ns) - now_ns), sweep->rested_ns);
    if (begin_ns <= shard->now_ns) {
        sweep->due_ns = TIME_NEVER;
        walker_continue(shard, &sweep->walker, 0);
    } else {
        shard_wake_at(shard, begin_ns);
    }
}

void expiry_sweep_free(struct henge_shard *shard) {
    struct expiry_sweep *sweep = shard->expiry_sweep;
    if (sweep == NULL) {
        return;
    }
    walker_stop(shard, &sweep->walker);
    LIST_FOR_EACH(link, &sweep->turns) {
        turn_free(shard, LIST_ITEM(link, struct expiry_turn, link));
    }
    blocks_release(&shard->blocks, sweep, sizeof(*sweep));
}
