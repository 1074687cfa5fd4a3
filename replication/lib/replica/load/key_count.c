/* key_count.c - estimates the number of a shard's keys. See load.h.
 *
 * A merge does not say whether it has added a key, so no running total can be kept. Instead, a pass
 * lists the first keys of each range. Hashes are uniform, so their density holds for the rest of
 * the range, which is skipped:
 *
 *     |###.........|            |##|#|#.........|       # listed  . extrapolated
 *      a large range  not owned  small ones
 *
 * A pass therefore costs the same for a million keys as for a billion. Tombstones are not part of
 * a sample. If the standard error exceeds 1%, the pass is repeated with larger samples.
 *
 * A range with too few keys for a sample is listed completely. So is every range with an
 * application's hash, which need not be uniform. That can be any number of records, so a pass slows
 * down after QUICK_RECORDS.
 *
 * Only the ranges of the current ring count, so ranges that are moving in or out do no harm. */
#include "base/min_max.h"
#include "replication/lib/replica/load/load.h"
#include "replication/lib/replica/storage/walker.h"

enum { SAMPLE_KEYS_MIN = 32, PAGE_RECORDS_MIN = 128, PAGE_RECORDS_MAX = 512 };
enum { QUICK_RECORDS = 1 << 18 };
enum { RESULT_SHIFT = 2, RESTS_PER_PASS = 4, MOVING_DIVISOR = 20 };
#define STANDARD_ERROR_MAX 0.01
/* No sample stands for more than 1/64 of all hashes. */
#define PIECE_MASK (UINT64_MAX >> 6)
#define PAGE_PAUSE_NS (20 * NS_PER_MS)
#define SLOW_PAGE_PAUSE_NS (200 * NS_PER_MS)
#define REST_MIN_NS (5 * NS_PER_S)
#define REST_MAX_NS (45 * NS_PER_S)

/* What has been listed of a range, or of a part of a large one. */
struct key_piece {
    uint64_t last;
    uint64_t records, keys;
    uint64_t sample_first, sample_last; /* the hashes of its first key, and of key `sample_keys` */
    bool is_owned;
};

struct key_counter {
    struct walker walker;            /* must be first */
    counter is_wanted;               /* any thread sets it */
    counter result;                  /* keys << 2 | enum henge_key_count */
    uint64_t view_number, view_ring; /* caches ring_of */
    uint64_t rested_ns;              /* when the next pass may begin */

    uint32_t sample_keys; /* of each piece */
    bool was_slow;        /* the last pass that has ended */
    uint64_t total;       /* that it has found */

    /* The current or the last pass, and what had happened when it began. */
    uint64_t began_ns, syncs, ring;
    uint64_t examined, counted;
    double extrapolated, variance;
    struct key_piece piece;
};

static bool can_extrapolate(const struct henge_shard *shard) {
    return shard->replica->options.hash_id == 0;
}

/* Identifies what the member owns. Returns 0 while it may lack much of that. */
static uint64_t ring_of(const struct henge_shard *shard) {
    const struct topology_member *self = roster_at(shard->view, shard->self);
    return self == NULL || member_is_empty(self)
               ? 0
               : henge_ring_fingerprint(henge_view_ring(shard->view, HENGE_RING_CURRENT)) | 1;
}

static uint64_t piece_last(const struct henge_shard *shard, uint64_t hash) {
    return min_of(pieces_last(current_pieces(shard->view), hash), hash | PIECE_MASK);
}

/* Returns how many of the hashes in (after, last] belong to this shard. The low 32 bits select it,
 * so its keys come in bursts, and in a large storage a page spans only a few of those. */
static double hashes_between(const struct henge_shard *shard, uint64_t after, uint64_t last) {
    const struct lane lane = shard_lane(shard);
    const uint64_t from = min_of(max_of((uint32_t)after, lane.first), lane.last);
    const uint64_t until = min_of(max_of((uint32_t)last, lane.first), lane.last);
    return (double)((last >> 32) - (after >> 32)) * ((double)(lane.last - lane.first) + 1) +
           ((double)until - (double)from);
}

/* --- A pass --- */

static void pass_begin(struct henge_shard *shard) {
    struct key_counter *keys = shard->load.keys;
    keys->syncs = counter_get(STAT(shard, syncs));
    keys->ring = keys->view_ring;
    keys->examined = keys->counted = 0;
    keys->extrapolated = keys->variance = 0;
    keys->piece = (struct key_piece){0};
    walker_seek(shard, &keys->walker, 0);
    walker_continue(shard, &keys->walker, 0);
}

/* Every write is followed by a sync. */
static bool has_written(struct henge_shard *shard) {
    return shard->load.keys->syncs != counter_get(STAT(shard, syncs));
}

static void pass_end(struct henge_shard *shard, enum henge_key_count count) {
    struct key_counter *keys = shard->load.keys;
    const uint64_t total = keys->counted + (uint64_t)(keys->extrapolated + 0.5);
    /* A number that moves quickly is soon outdated. It takes many writes to move it so far, so the
     * extra pass is cheap in comparison. */
    const uint64_t change = total > keys->total ? total - keys->total : keys->total - total;
    const bool is_moving = change > max_of(total, keys->examined) / MOVING_DIVISOR;
    const uint64_t rest_ns = is_moving ? 0 : RESTS_PER_PASS * (shard->now_ns - keys->began_ns);
    keys->total = total;
    counter_set(&keys->result, count != HENGE_KEYS_UNKNOWN ? total << RESULT_SHIFT | count : 0);
    keys->was_slow = keys->examined > QUICK_RECORDS;
    keys->rested_ns = shard->now_ns + min_of(max_of(rest_ns, REST_MIN_NS), REST_MAX_NS);
}

/* Ends the pass without a result. The next one does not wait for a write. */
static void pass_fail(struct henge_shard *shard) {
    walker_stop(shard, &shard->load.keys->walker);
    pass_end(shard, HENGE_KEYS_UNKNOWN);
    shard->load.keys->ring = 0;
}

static void pass_finish(struct henge_shard *shard) {
    struct key_counter *keys = shard->load.keys;
    const double error_max = STANDARD_ERROR_MAX * ((double)keys->counted + keys->extrapolated);
    if (keys->variance > error_max * error_max) {
        /* The variance is inversely proportional to the sample. The margin saves a third pass. */
        keys->sample_keys =
            (uint32_t)(1.25 * keys->sample_keys * keys->variance / (error_max * error_max));
        pass_begin(shard);
    } else {
        pass_end(shard, keys->extrapolated > 0 || has_written(shard) ? HENGE_KEYS_ESTIMATED
                                                                     : HENGE_KEYS_COUNTED);
    }
}

static void count_page(struct henge_shard *shard, const struct byte_buffer *page) {
    struct key_counter *keys = shard->load.keys;
    struct key_piece *piece = &keys->piece;
    struct bytes_reader listing = bytes_reader_of(page->bytes, page->size);
    struct henge_record record;
    while (listing_next(&listing, &record)) {
        if (piece->records == 0 || record.hash > piece->last) {
            *piece = (struct key_piece){.last = piece_last(shard, record.hash),
                                        .is_owned = ring_has_owner(shard->view, HENGE_RING_CURRENT,
                                                                   record.hash, shard->self)};
        }
        piece->records++;
        if (piece->is_owned && !record.is_deleted) {
            keys->counted++;
            piece->keys++;
            piece->sample_first = piece->keys == 1 ? record.hash : piece->sample_first;
            piece->sample_last =
                piece->keys <= keys->sample_keys ? record.hash : piece->sample_last;
        }
    }
}

/* Returns false if more of the piece has to be listed. */
static bool skip_piece(struct henge_shard *shard) {
    struct key_counter *keys = shard->load.keys;
    const struct key_piece *piece = &keys->piece;
    if (piece->records == 0 || !piece->is_owned) {
        return piece->records > 0;
    }
    const double sample = keys->sample_keys;
    const double spanned = hashes_between(shard, piece->sample_first, piece->sample_last);
    if (!can_extrapolate(shard) || piece->keys < keys->sample_keys || spanned <= 0) {
        return false;
    }
    /* For n points of a Poisson process, (n - 2) / span is the unbiased estimate of its rate, with
     * a relative variance of 1 / (n - 3). It replaces the keys that were counted in the piece. */
    const double estimate =
        1 + (sample - 2) / spanned * hashes_between(shard, piece->sample_first, piece->last);
    keys->counted -= piece->keys;
    keys->extrapolated += estimate;
    keys->variance += estimate * estimate / (sample - 3);
    return true;
}

/* A count is not worth a second error, so it goes straight to the longest backoff. */
static void failed(struct henge_shard *shard, struct walker *walker, enum henge_status status) {
    pass_fail(shard);
    if (status != HENGE_NO_MEMORY) {
        ((struct key_counter *)walker)->rested_ns =
            shard->now_ns + WALKER_HOUSEKEEPING_BACKOFF_MAX_NS;
    }
}

static void visit(struct henge_shard *shard, struct walker *walker,
                  struct henge_storage_call *page) {
    struct key_counter *keys = (struct key_counter *)walker;
    if (page->is_incomplete || keys->ring != ring_of(shard)) {
        pass_fail(shard);
        return;
    }
    count_page(shard, &page->output);
    keys->examined += page->listing->examined;
    walker_pass(shard, walker);
}

static void passed(struct henge_shard *shard, struct walker *walker, bool has_more) {
    struct key_counter *keys = (struct key_counter *)walker;
    if (has_more && keys->piece.last >= walker->cursor.hash && skip_piece(shard)) {
        walker_seek(shard, walker, keys->piece.last + 1);
        has_more = keys->piece.last != UINT64_MAX;
        keys->piece = (struct key_piece){0};
    }
    if (!has_more) {
        pass_finish(shard);
        return;
    }
    const bool is_slow = keys->examined > QUICK_RECORDS;
    /* If the last pass was quick, much has changed since, and its result must not linger. */
    if (is_slow && !keys->was_slow) {
        counter_set(&keys->result, 0);
    }
    walker_continue(shard, walker, shard->now_ns + (is_slow ? SLOW_PAGE_PAUSE_NS : PAGE_PAUSE_NS));
}

/* Returns about as many records as it takes to complete the sample. */
static uint32_t page_records(const struct henge_shard *shard) {
    const struct key_counter *keys = shard->load.keys;
    const struct key_piece *piece = &keys->piece;
    if (!can_extrapolate(shard) || piece->keys >= keys->sample_keys) {
        return PAGE_RECORDS_MAX;
    }
    const uint64_t records =
        (keys->sample_keys - piece->keys) * (piece->records + 1) / (piece->keys + 1);
    return (uint32_t)min_of(max_of(records, PAGE_RECORDS_MIN), PAGE_RECORDS_MAX);
}

static uint32_t prepare(struct henge_shard *shard, struct walker *walker) {
    (void)walker;
    if (shard->is_stopping) {
        pass_fail(shard);
        return 0;
    }
    return page_records(shard);
}

/* --- Starting one --- */

bool key_count_create(struct henge_shard *shard) {
    static const struct walker_policy policy = {.prepare = prepare,
                                                .visit = visit,
                                                .passed = passed,
                                                .failed = failed,
                                                .class = TASK_SCRUB};
    struct key_counter *keys = shard->load.keys = blocks_alloc(&shard->blocks, sizeof(*keys));
    if (keys == NULL) {
        return false;
    }
    memset(keys, 0, sizeof(*keys));
    walker_init(&keys->walker, &policy, ALL_HASHES);
    return true;
}

void key_count_step(struct henge_shard *shard) {
    struct key_counter *keys = shard->load.keys;
    if (counter_get(&keys->is_wanted) == 0 || !walker_is_idle(&keys->walker)) {
        return;
    }
    if (keys->view_number != shard->view->number) {
        keys->view_number = shard->view->number;
        keys->view_ring = ring_of(shard);
    }
    const uint64_t result = counter_get(&keys->result);
    if (keys->ring != keys->view_ring) {
        counter_set(&keys->result, 0);
        keys->ring = 0;
    } else if (result % (1 << RESULT_SHIFT) == HENGE_KEYS_COUNTED && has_written(shard)) {
        counter_set(&keys->result, result - HENGE_KEYS_COUNTED + HENGE_KEYS_ESTIMATED);
    }
    /* An idle shard scans nothing. */
    if (keys->view_ring == 0 || (keys->ring == keys->view_ring && !has_written(shard))) {
        return;
    }
    if (shard->now_ns < keys->rested_ns) {
        shard_wake_at(shard, keys->rested_ns);
        return;
    }
    keys->began_ns = shard->now_ns;
    keys->sample_keys = SAMPLE_KEYS_MIN;
    pass_begin(shard);
}

void key_count_free(struct henge_shard *shard) {
    if (shard->load.keys != NULL) {
        walker_stop(shard, &shard->load.keys->walker);
        blocks_release(&shard->blocks, shard->load.keys, sizeof(*shard->load.keys));
    }
}

void key_count_collect(struct henge_shard *shard, struct henge_load *load) {
    struct key_counter *keys = shard->load.keys;
    const uint64_t result = counter_get(&keys->result);
    const enum henge_key_count count = (enum henge_key_count)(result % (1 << RESULT_SHIFT));
    /* A sum is only as good as its worst part. */
    load->key_count = count < load->key_count ? count : load->key_count;
    load->keys = load->key_count != HENGE_KEYS_UNKNOWN ? load->keys + (result >> RESULT_SHIFT) : 0;
    if (counter_get(&keys->is_wanted) == 0) {
        counter_set(&keys->is_wanted, true);
        messenger_wake(shard->messenger);
    }
}
