/* copy.c - copies what this shard lacks in a range from one other owner.
 *
 * Fetches, repair and restore.c use it. For each of the source's shards that shares keys with this
 * one, it works through the range a page at a time:
 *
 *     scan      list the local keys and versions
 *     probe     send one digest of them; if the source has the same, the page is done
 *     compare   send a digest of every 16; the source lists its keys where they differ
 *     pull      request the records that are newer there, and merge them
 *
 * The bytes sent are thus proportional to the difference between the two copies, and no digests are
 * stored. A member that is catching up compares only until its list has the keys that it has missed
 * (catch_up.c), and then pulls those.
 *
 * Either side may end a page within a large group (listing.h). The rest of that group is then
 * compared in slices. */
#include "base/hash.h"
#include "base/min_max.h"
#include "replication/lib/replica/background/background.h"
#include "replication/lib/replica/rules/pull_size.h"

enum { SEGMENT_RECORDS = 16, DENSE_RECORDS = 4, STEP_BUCKETS = 4096 };
enum { FIRST_PAGE_BYTES = 16 << 10 };
enum { TIMEOUT_MS_MIN = 10000, TIMEOUT_MS_MAX = 320000 };
/* Pages shrink when answers take longer than this, so that requests do not queue behind them. */
#define SLOW_ANSWER_NS (600 * NS_PER_MS)
#define SKIPPED_PAUSE_NS (2 * NS_PER_S)

struct copy {
    struct task task; /* must be first */
    struct copy_options options;
    uint64_t rings_epoch;
    uint32_t timeout_ms;
    uint64_t round_trip_ns; /* the shortest so far */
    struct pull_size pull_size;
    bool skips_probe; /* the last page lacked so many records that the next will differ too */

    /* Progress, which survives a failure. */
    uint32_t source_shards, source_shard;
    struct cursor cursor;
    bool has_damaged_source, has_unverified_source, has_compared;
    /* The page is a range whose listed keys are pulled, a part of the list's table at a time. */
    bool is_listed;
    uint64_t bucket, next_bucket;
    struct gap_mark mark;
    /* A value did not fit on the disk. The rest of the run copies only tombstones, and fails. */
    bool has_skipped;

    /* The current page. */
    struct page page;
    struct byte_buffer until;   /* if it is not empty, the page ends before this key of its hash */
    struct byte_buffer local;   /* a listing */
    bool is_ordered;            /* that listing is a slice */
    struct byte_buffer lacking; /* records without values, of which `pulled` bytes are done */
    size_t pulled, requested_bytes;
    uint64_t sent_ns;
    struct pull_window window;
    struct henge_storage_call *scan;
    struct call *call;
};

static void page_begin(struct henge_shard *shard, struct task *task);
static void pull(struct henge_shard *shard, struct task *task);

static struct pacer *receiving(struct henge_shard *shard) {
    return pacer_of(shard, PACER_RECEIVING);
}

static enum task_class class_of(struct henge_shard *shard, const struct copy *copy) {
    const uint64_t hash = max_of(copy->cursor.hash, copy->options.first);
    const enum task_class class = pacer_classify(shard, hash, copy->options.is_restore);
    return copy->options.is_scrub ? TASK_SCRUB : copy->options.is_repair ? TASK_RECOVERY : class;
}

static void page_end(struct henge_shard *shard, struct copy *copy) {
    task_cancel(&copy->task);
    storage_abandon(&copy->scan);
    call_abandon(&copy->call);
    list_remove(&copy->window.link);
    byte_buffer_free(&shard->blocks, &copy->until);
    byte_buffer_free(&shard->blocks, &copy->local);
    byte_buffer_free(&shard->blocks, &copy->lacking);
    pacer_release(receiving(shard), &copy->task);
    copy->pulled = 0;
}

static void end(struct henge_shard *shard, struct copy *copy, bool is_complete) {
    page_end(shard, copy);
    copy->options.ended(shard, copy->options.owner, is_complete);
}

static void schedule(struct henge_shard *shard, struct copy *copy, uint64_t estimate,
                     void (*run)(struct henge_shard *shard, struct task *task)) {
    pacer_release(receiving(shard), &copy->task);
    copy->task.run = run;
    task_schedule_paced(shard, &copy->task, class_of(shard, copy), 0, receiving(shard), estimate);
}

/* A run that has skipped a value must repeat its whole range, so it cannot give a part away. */
static void report_advance(struct henge_shard *shard, struct copy *copy) {
    const uint64_t width = copy->page.last - copy->page.first;
    if (copy->options.advanced != NULL && width > 0 && !copy->has_skipped) {
        const uint64_t pages_left = (copy->options.last - copy->cursor.hash) / width;
        copy->options.advanced(shard, copy->options.owner, pages_left, copy->round_trip_ns);
    }
}

static void next_page(struct henge_shard *shard, struct copy *copy) {
    const uint64_t last = copy->page.last;
    /* Only a comparison shows which keys are tombstones, which is all that a full disk takes. */
    copy->options.is_catch_up &= !copy->has_skipped;
    const bool is_void =
        copy->is_listed && (gap_has_grown(&shard->gap, copy->mark) || copy->has_skipped);
    byte_buffer_move(&shard->blocks, &copy->cursor.key, &copy->until);
    page_end(shard, copy);
    copy->bucket = copy->next_bucket;
    copy->is_listed &= copy->bucket != 0 && !is_void;
    if (copy->is_listed || is_void || copy->cursor.key.size > 0) {
        copy->cursor.hash = copy->page.first; /* the range or the group continues, or starts over */
    } else if (last != copy->options.last) {
        copy->cursor.hash = last + 1;
        report_advance(shard, copy);
    } else if (copy->source_shard < lane_span(shard_lane(shard), copy->source_shards).last) {
        copy->source_shard++;
        copy->cursor.hash = copy->options.first;
    } else {
        copy->source_shards = 0; /* another run starts over */
        end(shard, copy, !copy->has_skipped);
        return;
    }
    schedule(shard, copy, 0, page_begin);
}

/* --- Requests --- */

static uint32_t page_bytes(const struct henge_shard *shard) {
    return page_bytes_paced(shard, shard->page_bytes);
}

static bool splits_groups(const struct henge_shard *shard) {
    return shard->storage.engine.scan_group != NULL;
}

/* A source that lags behind this shard's epoch may no longer be an owner, and have versions whose
 * tombstones are gone. */
static void ask(struct henge_shard *shard, struct copy *copy, enum request_kind kind,
                struct byte_buffer *body, bool is_built,
                void (*ended)(struct henge_shard *, void *, const struct answer *)) {
    const struct request request = {.kind = kind,
                                    .token = max_of(copy->options.epoch, shard->epoch),
                                    .flags = (copy->options.is_restore ? REQUEST_RESTORES : 0) |
                                             (kind == REQUEST_COPY ? REQUEST_WANTS_FLOOR : 0),
                                    .body = body->bytes,
                                    .body_bytes = body->size,
                                    .timeout_ms = copy->timeout_ms};
    if (is_built && peer_at(shard, copy->options.source)->shards == copy->source_shards) {
        copy->call = call_send(shard, link_at(shard, copy->options.source, copy->source_shard),
                               &request, ended, copy);
    }
    copy->sent_ns = shard->now_ns;
    COUNT(shard, stream_bytes_sent, copy->call != NULL ? copy->call->bytes : 0);
    byte_buffer_free(&shard->blocks, body);
    if (copy->call == NULL) {
        end(shard, copy, false);
    }
}

/* Returns whether the answer has a page. */
static bool account(struct henge_shard *shard, struct copy *copy, const struct answer *answer) {
    const uint64_t elapsed_ns = shard->now_ns - copy->sent_ns;
    const uint64_t bytes = WIRE_HEADER_BYTES + answer->body_bytes;
    const bool is_incomplete = answer->status == ANSWER_INCOMPLETE && copy->options.is_restore;
    copy->has_damaged_source |= is_incomplete;
    copy->has_unverified_source |= answer->is_unverified && answer->status == ANSWER_DONE;
    copy->call = NULL;
    if (answer->status == ANSWER_DONE || answer->status == ANSWER_DIFFERENT) {
        copy->round_trip_ns = min_of(copy->round_trip_ns, elapsed_ns);
    }
    pacer_settle(shard, receiving(shard), &copy->task, bytes);
    counter_add(&shard->pages_done, answer->status == ANSWER_DONE);
    COUNT(shard, stream_bytes_received, answer->status != ANSWER_NONE ? bytes : 0);
    if (answer->status == ANSWER_DONE && copy->options.received_bytes != NULL) {
        atomic_fetch_add_explicit(copy->options.received_bytes, bytes, memory_order_relaxed);
    }
    if (answer->status == ANSWER_NONE) { /* one value may need longer than that */
        const bool has_timed_out = 2 * elapsed_ns >= copy->timeout_ms * NS_PER_MS;
        copy->timeout_ms <<= has_timed_out && copy->timeout_ms < TIMEOUT_MS_MAX;
    } else if (elapsed_ns > SLOW_ANSWER_NS) {
        shard->page_bytes = (uint32_t)max_of((uint64_t)shard->page_bytes / 4 * 3, PAGE_BYTES_MIN);
    } else if (elapsed_ns < SLOW_ANSWER_NS / 2) {
        shard->page_bytes = (uint32_t)min_of((uint64_t)shard->page_bytes / 4 * 5, PAGE_BYTES_MAX);
    }
    return answer->status == ANSWER_DONE || is_incomplete;
}

static bool is_in_page(const struct copy *copy, uint64_t hash) {
    return hash >= copy->page.first && hash <= copy->page.last && lane_has(copy->page.lane, hash);
}

/* --- Pulling --- */

static bool has_space(struct henge_shard *shard, struct copy *copy,
                      const struct henge_record *record) {
    copy->has_skipped = copy->has_skipped || !space_accept_copy(shard, record);
    return record->is_deleted || !copy->has_skipped;
}

static uint32_t pull_bytes(const struct henge_shard *shard, const struct copy *copy) {
    const uint64_t bytes = pull_answer_bytes(copy->pull_size, copy->lacking.size - copy->pulled);
    return (uint32_t)min_of(bytes, page_bytes(shard));
}

static void pull_or_advance(struct henge_shard *shard, struct copy *copy) {
    if (copy->pulled < copy->lacking.size && !(copy->is_listed && copy->has_skipped)) {
        schedule(shard, copy, pull_bytes(shard, copy), pull);
    } else {
        next_page(shard, copy);
    }
}

static void merged(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct copy *copy = owner;
    copy->call = NULL;
    if (answer->status == ANSWER_DONE) {
        pull_or_advance(shard, copy);
    } else {
        end(shard, copy, false);
    }
}

/* If the member has lost the range, the records would be written after the range has been
 * dropped. */
static bool has_lost_range(const struct henge_shard *shard, const struct copy *copy) {
    return copy->options.is_repair && !MUTANT(REPAIRS_LOST_RANGE) &&
           shard->view->topology->record.rings_epoch != copy->rings_epoch;
}

/* The floor follows the records. */
static uint64_t floor_in(const struct answer *answer) {
    struct bytes_reader reader = bytes_reader_of(answer->body, answer->body_bytes);
    struct henge_record record;
    for (struct bytes_reader ahead = reader; wire_get_record(&ahead, &record);) {
        reader = ahead;
    }
    return bytes_left(&reader) == sizeof(uint64_t) ? bytes_get_u64(&reader) : 0;
}

/* A copy may be an orphan, unless it is below its source's floor. */
static bool merge(struct henge_shard *shard, struct batch *batch, const struct henge_record *record,
                  uint64_t floor) {
    if (!floor_is_above(floor, record->version) && !MUTANT(COPIES_NOT_LISTED)) {
        (void)track_version(shard, record, LINE_DUE);
        commit_note_listed(batch, record->version);
    }
    return commit_add(shard, batch, record);
}

static void pulled(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct copy *copy = owner;
    struct bytes_reader reader = bytes_reader_of(answer->body, answer->body_bytes);
    struct henge_record record;
    struct batch *batch = NULL;
    const uint64_t began_ns = slice_begin(shard);
    const bool has_page = account(shard, copy, answer);
    const uint64_t floor = floor_in(answer);
    list_remove(&copy->window.link);
    if (has_page && answer->next > 0 && answer->next <= copy->lacking.size - copy->pulled &&
        !has_lost_range(shard, copy)) {
        batch = commit_open_as(shard, BATCH_MERGE, copy->task.class);
        copy->pulled += answer->next;
        copy->pull_size = pull_size_of(copy->requested_bytes, answer->next, answer->body_bytes);
    }
    while (batch != NULL && wire_get_record(&reader, &record)) {
        record.hash = key_hash(shard, &record);
        if (!has_space(shard, copy, &record)) {
            continue;
        }
        if (is_in_page(copy, record.hash) && !merge(shard, batch, &record, floor)) {
            batch = NULL;
        }
        counter_add(copy->options.is_repair ? STAT(shard, records_repaired)
                                            : STAT(shard, records_fetched),
                    1);
    }
    slice_end(shard, copy->task.class, began_ns);
    copy->call = commit_call(shard, batch, merged, copy);
    if (copy->call == NULL) {
        end(shard, copy, false);
    }
}

static void pull(struct henge_shard *shard, struct task *task) {
    struct copy *copy = (struct copy *)task;
    const uint8_t *keys = copy->lacking.bytes + copy->pulled;
    struct bytes_reader reader = bytes_reader_of(keys, copy->lacking.size - copy->pulled);
    struct henge_record key;
    struct byte_buffer body = {0};
    const uint64_t wanted = pull_keys_bytes(copy->pull_size, page_bytes(shard));
    size_t size = 0;
    while (size < wanted && wire_get_record(&reader, &key)) {
        size = (size_t)(reader.at - keys);
    }
    copy->requested_bytes = size;
    copy->page.bytes_max = pull_bytes(shard, copy);
    copy->window.first = copy->page.first;
    copy->window.last = copy->page.last;
    list_insert_last(&shard->pulls, &copy->window.link);
    const bool is_built = wire_put_page(&shard->blocks, &body, &copy->page) &&
                          byte_buffer_append(&shard->blocks, &body, keys, size);
    ask(shard, copy, REQUEST_COPY, &body, is_built, pulled);
}

/* --- Comparing --- */

/* Moves the listing up to the record's hash, or in a slice up to its key, and looks for its version
 * or a newer one there. If the source's keys are in no order, some are pulled in vain. */
static bool has_version(struct bytes_reader *listing, bool is_ordered,
                        const struct henge_record *wanted) {
    struct henge_record own;
    struct bytes_reader ahead = *listing;
    while (listing_next(&ahead, &own) && own.hash <= wanted->hash) {
        const int order = is_ordered ? key_compare(key_of_record(&own), key_of_record(wanted)) : 0;
        if (own.hash < wanted->hash || order < 0) {
            *listing = ahead;
        } else if (order > 0) {
            break;
        } else if (record_has_key(&own, wanted->key, wanted->key_bytes)) {
            return !henge_record_version_is_newer(wanted->version, own.version);
        }
    }
    return false;
}

static void compare(struct henge_shard *shard, struct copy *copy, bool is_probe);

/* Ends the page where the source's listing has ended, if that is within a group. */
static bool take_rest(struct henge_shard *shard, struct copy *copy, struct bytes_reader *answer) {
    const struct key rest = splits_groups(shard) ? wire_get_key(answer) : (struct key){0};
    if (rest.size == 0 || MUTANT(COPY_SKIPS_REST)) {
        return !answer->failed;
    }
    copy->until.size = 0;
    return copy->page.last == copy->page.first &&
           key_compare(rest, key_in(&copy->cursor.key)) > 0 &&
           byte_buffer_append(&shard->blocks, &copy->until, rest.bytes, rest.size);
}

static void compared(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct copy *copy = owner;
    struct bytes_reader reader = bytes_reader_of(answer->body, answer->body_bytes);
    struct bytes_reader local = bytes_reader_of(copy->local.bytes, copy->local.size);
    struct henge_record record;
    const bool has_page = account(shard, copy, answer);
    if (answer->status == ANSWER_DIFFERENT && copy->page.is_probe) {
        compare(shard, copy, false);
        return;
    }
    bool is_ok = has_page && answer->next >= copy->page.first && answer->next <= copy->page.last;
    copy->page.last = answer->next;
    is_ok = is_ok && take_rest(shard, copy, &reader);
    copy->has_compared |= is_ok;
    uint32_t lacking = 0;
    while (is_ok && wire_get_record(&reader, &record)) {
        record.hash = key_hash(shard, &record);
        if (is_in_page(copy, record.hash) && !has_version(&local, copy->is_ordered, &record) &&
            has_space(shard, copy, &record) &&
            !(record.is_deleted && MUTANT(TOMBSTONES_NOT_COPIED))) {
            is_ok = wire_put_record(&shard->blocks, &copy->lacking, &record);
            lacking++;
        }
    }
    copy->skips_probe = lacking >= DENSE_RECORDS;
    if (is_ok) {
        pull_or_advance(shard, copy);
    } else {
        end(shard, copy, false);
    }
}

static bool put_segments(struct henge_shard *shard, const struct copy *copy,
                         struct byte_buffer *body) {
    struct bytes_reader listing = bytes_reader_of(copy->local.bytes, copy->local.size);
    struct henge_record record;
    uint64_t digest = 0;
    uint64_t last = 0;
    for (uint32_t count = 0;; count++) {
        const bool has_record = listing_next(&listing, &record);
        if (!has_record ||
            (!copy->page.is_probe && count >= SEGMENT_RECORDS && record.hash != last)) {
            const uint64_t segment[] = {htole64(has_record ? last : copy->page.last),
                                        htole64(digest)};
            const bool has_memory =
                byte_buffer_append(&shard->blocks, body, segment, sizeof(segment));
            if (!has_record || !has_memory) {
                return has_memory;
            }
            digest = count = 0;
        }
        digest += listing_digest(&record, copy->page.seed);
        last = record.hash;
    }
}

static void compare(struct henge_shard *shard, struct copy *copy, bool is_probe) {
    struct byte_buffer body = {0};
    copy->page.is_probe = is_probe;
    copy->page.bytes_max = page_bytes(shard);
    const bool is_built =
        wire_put_page(&shard->blocks, &body, &copy->page) &&
        (!splits_groups(shard) || (wire_put_key(&shard->blocks, &body, key_in(&copy->cursor.key)) &&
                                   wire_put_key(&shard->blocks, &body, key_in(&copy->until)))) &&
        put_segments(shard, copy, &body);
    ask(shard, copy, splits_groups(shard) ? REQUEST_COMPARE_SLICE : REQUEST_COMPARE, &body,
        is_built, compared);
}

static void scanned(struct henge_shard *shard, struct henge_storage_call *call) {
    struct copy *copy = call->owner;
    copy->scan = NULL;
    if (call->status != HENGE_OK) {
        end(shard, copy, false);
        return;
    }
    if (copy->options.is_repair) {
        pacer_charge(shard, receiving(shard), (uint64_t)call->listing->examined * SCAN_COST_BYTES);
    }
    copy->page.last = call->listing->covered;
    copy->is_ordered = call->listing->scan.is_slice;
    byte_buffer_move(&shard->blocks, &copy->until, &call->listing->rest);
    byte_buffer_move(&shard->blocks, &copy->local, &call->output);
    compare(shard, copy, call->listing->examined > SEGMENT_RECORDS && !copy->skips_probe);
}

/* --- Beginning a page --- */

/* The range may have few of the list's keys, and a page is worth its round trips only with many. */
static void gather_listed(struct henge_shard *shard, struct task *task) {
    struct copy *copy = (struct copy *)task;
    bool is_ok = true, is_complete = false;
    for (uint32_t buckets = 0; buckets < STEP_BUCKETS && !is_complete; buckets++) {
        for (const struct entry *entry =
                 unsettled_next_bucket(&shard->unsettled, &copy->next_bucket);
             entry != NULL && is_ok; entry = entry->next_in_bucket) {
            const struct henge_record key = entry_record(entry);
            is_ok = !is_in_page(copy, key.hash) ||
                    wire_put_record(&shard->blocks, &copy->lacking, &key);
        }
        is_complete = copy->next_bucket == 0 || copy->lacking.size >= PAGE_BYTES_MAX;
    }
    if (!is_ok) {
        end(shard, copy, false);
    } else if (is_complete) {
        pull_or_advance(shard, copy);
    } else {
        copy->task.run = gather_listed;
        task_schedule_as(shard, &copy->task, TASK_RECOVERY, 0);
    }
}

static void pull_listed(struct henge_shard *shard, struct copy *copy) {
    copy->next_bucket = copy->bucket;
    gather_listed(shard, &copy->task);
}

static void scan_page(struct henge_shard *shard, struct copy *copy) {
    const uint32_t shards = copy->source_shards, own_shards = shard->replica->options.shards;
    const uint32_t records = page_scaled(shard, PAGE_RECORDS);
    /* A source with fewer shards has to examine more records for the same page. */
    struct scan scan = cursor_scan(&copy->cursor, copy->page.last,
                                   shards < own_shards ? records * shards / own_shards : records);
    scan.lane = copy->page.lane;
    scan.splits_groups = splits_groups(shard);
    copy->scan = storage_scan(shard, &scan, 0, scanned, copy);
    if (copy->scan == NULL) {
        end(shard, copy, false);
    }
}

static void page_begin(struct henge_shard *shard, struct task *task) {
    struct copy *copy = (struct copy *)task;
    const uint32_t shards = peer_at(shard, copy->options.source)->shards;
    const struct lane own = shard_lane(shard);
    if (shards == 0 || has_lost_range(shard, copy)) {
        end(shard, copy, false);
        return;
    }
    if (shards != copy->source_shards) {
        copy->source_shards = shards;
        copy->source_shard = lane_span(own, shards).first;
        cursor_set(&shard->blocks, &copy->cursor, copy->options.first);
        copy->is_listed = false;
    }
    if (copy->is_listed) {
        pull_listed(shard, copy);
        return;
    }
    copy->page = (struct page){.first = copy->cursor.hash,
                               .last = copy->options.last,
                               .lane = lane_part(own, copy->source_shard, shards),
                               .seed = hash64_pair(shard->wall_offset_ns, shard->now_ns)};
    const bool is_covered =
        copy->options.is_catch_up && catch_up_covers(shard, copy->cursor.hash, &copy->page.last);
    if (is_covered && copy->has_compared) {
        copy->is_listed = true;
        copy->bucket = 0;
        copy->mark = gap_mark(&shard->gap);
        pull_listed(shard, copy);
        return;
    }
    /* A source answers a comparison only if it reaches this member, so one is needed anyway. */
    copy->page.last = is_covered ? copy->cursor.hash : copy->page.last;
    scan_page(shard, copy);
}

/* --- The object --- */

void copies_init(struct henge_shard *shard) {
    shard->page_bytes = FIRST_PAGE_BYTES;
    list_init(&shard->pulls);
}

struct copy *copy_create(struct henge_shard *shard, const struct copy_options *options) {
    struct copy *copy = blocks_alloc(&shard->blocks, sizeof(*copy));
    if (copy != NULL) {
        *copy = (struct copy){.options = *options,
                              .rings_epoch = shard->view->topology->record.rings_epoch,
                              .timeout_ms = TIMEOUT_MS_MIN,
                              .round_trip_ns = TIME_NEVER};
        task_init(&copy->task, page_begin);
        list_init(&copy->window.link);
    }
    return copy;
}

void copy_run(struct henge_shard *shard, struct copy *copy) {
    schedule(shard, copy, 0, page_begin);
    if (copy->has_skipped && copy->source_shards == 0) {
        copy->has_skipped = false;
        task_schedule_paced(shard, &copy->task, copy->task.class, shard->now_ns + SKIPPED_PAUSE_NS,
                            receiving(shard), 0);
    }
}

/* The source's earlier shards are done for the whole range, and each copy does the later ones for
 * its own part. */
struct copy *copy_split(struct henge_shard *shard, struct copy *copy, uint64_t parts, void *owner) {
    struct copy_options options = copy->options;
    options.first = options.last - (options.last - copy->cursor.hash) / parts + 1;
    options.owner = owner;
    ASSERT(copy->cursor.hash < options.first && options.first <= options.last);
    struct copy *part = copy_create(shard, &options);
    if (part != NULL) {
        part->rings_epoch = copy->rings_epoch;
        part->timeout_ms = copy->timeout_ms;
        part->pull_size = copy->pull_size;
        part->skips_probe = copy->skips_probe;
        part->source_shards = copy->source_shards;
        part->source_shard = copy->source_shard;
        part->cursor.hash = options.first;
        copy->options.last = options.first - 1;
    }
    return part;
}

bool copy_had_intact_source(const struct copy *copy) {
    return !copy->has_damaged_source;
}

bool copy_had_verified_source(const struct copy *copy) {
    return !copy->has_unverified_source;
}

void copy_destroy(struct henge_shard *shard, struct copy *copy) {
    if (copy != NULL) {
        page_end(shard, copy);
        cursor_set(&shard->blocks, &copy->cursor, 0);
        blocks_release(&shard->blocks, copy, sizeof(*copy));
    }
}
