/* key_count.c - estimates the number of a shard's keys. See load.h.
 *
 * A merge does not say whether it has added a key, so no running total can be kept. Instead, a pass
 * lists one page of each range. Hashes are uniform, so the density of that page holds for the rest
 * of the range, which is skipped:
 *
 *     |###.........|            |##|#|#.........|       # listed  . extrapolated
 *      a large range  not owned  small ones
 *
 * A pass therefore costs the same for a million keys as for a billion. Each page has an error of
 * 1/sqrt(SAMPLE_RECORDS), or 9%, which falls to 1% over 80 ranges. A small storage is listed
 * completely. So is one with an application's hash, which need not be uniform, up to a limit.
 *
 * Only the ranges of the current ring count, so ranges that are moving in or out do no harm. */
#include "services/replica/load/load.h"

enum { SAMPLE_RECORDS = 128, FULL_PAGE_RECORDS = 512, FULL_RECORDS_MAX = 1 << 18 };
enum { RESULT_SHIFT = 2, RESTS_PER_PASS = 4 };
/* No page stands for more than 1/64 of all hashes. */
#define PIECE_MASK (UINT64_MAX >> 6)
#define PAGE_PAUSE_NS (20 * NS_PER_MS)
#define REST_MIN_NS (5 * NS_PER_S)
#define REST_MAX_NS (45 * NS_PER_S)
#define TOO_MANY_REST_NS (600 * NS_PER_S)
#define ERROR_REST_NS (3600 * NS_PER_S)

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
    return time_earlier(ring_range_last(henge_view_ring(shard->view, HENGE_RING_CURRENT), hash),
                        hash | PIECE_MASK);
}

/* Returns how many of the hashes in (after, last] belong to this shard. The low 32 bits select it,
 * so its keys come in bursts, and in a large storage a page spans only a few of those. */
static double hashes_between(const struct henge_shard *shard, uint64_t after, uint64_t last) {
    const struct lane lane = lane_of(shard->index, shard->replica->options.shards);
    const uint64_t from = time_earlier(time_later((uint32_t)after, lane.first), lane.last);
    const uint64_t until = time_earlier(time_later((uint32_t)last, lane.first), lane.last);
    return (double)((last >> 32) - (after >> 32)) * ((double)(lane.last - lane.first) + 1) +
           ((double)until - (double)from);
}

/* --- A pass --- */

static void pass_end(struct henge_shard *shard, enum henge_key_count count) {
    struct key_counter *keys = &shard->load.keys;
    const uint64_t total = keys->counted + (uint64_t)(keys->extrapolated + 0.5);
    const uint64_t rest_ns = RESTS_PER_PASS * (shard->now_ns - keys->began_ns);
    counter_set(&keys->result, count != HENGE_KEYS_UNKNOWN ? total << RESULT_SHIFT | count : 0);
    keys->is_running = false;
    keys->rested_ns = shard->now_ns + time_earlier(time_later(rest_ns, REST_MIN_NS), REST_MAX_NS);
}

/* Ends the pass without a result. The next one does not wait for a write. */
static void pass_fail(struct henge_shard *shard) {
    pass_end(shard, HENGE_KEYS_UNKNOWN);
    shard->load.keys.ring = 0;
}

/* The records of a page that are in its last piece. */
struct tail {
    uint64_t first, last, piece_last;
    uint32_t records, keys;
    bool is_owned;
};

static struct tail count_page(struct henge_shard *shard, const struct byte_buffer *page) {
    struct bytes_reader listing = bytes_reader_of(page->bytes, page->size);
    struct henge_record record;
    struct tail tail = {0};
    while (listing_next(&listing, &record)) {
        if (tail.records == 0 || record.hash > tail.piece_last) {
            tail = (struct tail){.first = record.hash,
                                 .piece_last = piece_last(shard, record.hash),
                                 .is_owned = ring_has_owner(shard->view, HENGE_RING_CURRENT,
                                                            record.hash, shard->self)};
        }
        tail.last = record.hash;
        tail.records++;
        tail.keys += !record.is_deleted;
        shard->load.keys.counted += tail.is_owned && !record.is_deleted;
    }
    return tail;
}

/* Returns false if the rest of the piece has to be listed. */
static bool skip_piece(struct henge_shard *shard, const struct tail *tail, uint32_t page_records) {
    struct key_counter *keys = &shard->load.keys;
    if (tail->records == 0 || !tail->is_owned) {
        return tail->records > 0;
    }
    const double spanned = hashes_between(shard, tail->first, tail->last);
    if (!can_extrapolate(shard) || tail->records < page_records || tail->records < 3 ||
        spanned <= 0) {
        return false;
    }
    /* For n points of a Poisson process, (n - 2) / span is the unbiased estimate of its rate. */
    const double density = (tail->records - 2) / spanned * tail->keys / tail->records;
    keys->extrapolated += density * hashes_between(shard, tail->last, tail->piece_last);
    keys->is_estimate = true;
    return true;
}

static void scanned(struct henge_shard *shard, struct henge_storage_call *call) {
    struct key_counter *keys = &shard->load.keys;
    if (call->status != HENGE_OK || call->is_incomplete || keys->ring != ring_of(shard)) {
        pass_fail(shard);
        /* Each error sets the member aside for a while, so a bad block must not be read often. */
        if (call->status != HENGE_OK && call->status != HENGE_NO_MEMORY) {
            keys->rested_ns = shard->now_ns + ERROR_REST_NS;
        }
        return;
    }
    const struct tail tail = count_page(shard, &call->output);
    bool has_more = cursor_pass(&shard->blocks, &keys->cursor, call->listing);
    keys->examined += call->listing->examined;
    if (has_more && tail.piece_last >= keys->cursor.hash &&
        skip_piece(shard, &tail, call->listing->examined)) {
        cursor_set(&shard->blocks, &keys->cursor, tail.piece_last + 1);
        has_more = tail.piece_last != UINT64_MAX;
    }
    if (!has_more) {
        pass_end(shard, keys->is_estimate ? HENGE_KEYS_ESTIMATED : HENGE_KEYS_COUNTED);
    } else if (!can_extrapolate(shard) && keys->examined > FULL_RECORDS_MAX) {
        pass_end(shard, HENGE_KEYS_UNKNOWN);
        keys->rested_ns = shard->now_ns + TOO_MANY_REST_NS;
    } else {
        task_schedule(shard, &keys->task, shard->now_ns + PAGE_PAUSE_NS);
    }
}

static void scan_page(struct henge_shard *shard, struct task *task) {
    struct key_counter *keys = &shard->load.keys;
    const struct scan scan = cursor_scan(
        &keys->cursor, UINT64_MAX, can_extrapolate(shard) ? SAMPLE_RECORDS : FULL_PAGE_RECORDS);
    (void)task;
    if (shard->is_stopping || storage_scan(shard, &scan, 0, scanned, keys) == NULL) {
        pass_fail(shard);
    }
}

/* --- Starting one --- */

void key_count_init(struct henge_shard *shard) {
    task_init(&shard->load.keys.task, scan_page);
}

void key_count_step(struct henge_shard *shard) {
    struct key_counter *keys = &shard->load.keys;
    if (counter_get(&keys->is_wanted) == 0 || keys->is_running) {
        return;
    }
    if (keys->view_number != shard->view->number) {
        keys->view_number = shard->view->number;
        keys->view_ring = ring_of(shard);
    }
    const uint64_t syncs = counter_get(STAT(shard, syncs));
    if (keys->ring != keys->view_ring) {
        counter_set(&keys->result, 0);
        keys->ring = 0;
    }
    /* Every write is followed by a sync, so an idle shard scans nothing. */
    if (keys->view_ring == 0 || (keys->ring == keys->view_ring && keys->syncs == syncs)) {
        return;
    }
    if (shard->now_ns < keys->rested_ns) {
        shard_wake_at(shard, keys->rested_ns);
        return;
    }
    keys->is_running = true;
    keys->is_estimate = false;
    keys->began_ns = shard->now_ns;
    keys->syncs = syncs;
    keys->ring = keys->view_ring;
    keys->examined = keys->counted = 0;
    keys->extrapolated = 0;
    cursor_set(&shard->blocks, &keys->cursor, 0);
    task_schedule(shard, &keys->task, 0);
}

void key_count_free(struct henge_shard *shard) {
    cursor_set(&shard->blocks, &shard->load.keys.cursor, 0);
}

void key_count_collect(struct henge_shard *shard, struct henge_load *load) {
    struct key_counter *keys = &shard->load.keys;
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
