/* source.c - serves pages of a range to a shard that is copying it (copy.c).
 *
 * Requests are queued until the budgets of bandwidth, memory and time allow them, and are admitted
 * only then. One whose sender has stopped waiting is dropped without a read. */
#include "base/min_max.h"
#include "replication/lib/replica/background/background.h"

enum { SOURCE_RECORDS = 4 * PAGE_RECORDS, SEGMENT_BYTES = 16, WAVE_GETS_MAX = 16 };

struct serving {
    struct task task;   /* must be first */
    struct task expiry; /* while it waits for the budgets */
    struct list_link link;
    struct respondent respondent;
    uint64_t epoch;
    bool wants_values, wants_floor, is_restore, splits_groups;
    bool is_incomplete; /* some of its reads were */
    uint32_t sender;    /* its slot */
    struct page page;
    struct key from, until;   /* within the page's first hash; they point into `rest` */
    uint64_t floor, failures; /* the lowest while it has read values, and the count before that */
    struct henge_record_version newest; /* of those values */
    uint64_t taken;             /* the bytes of requested keys that the answer covers; see is_cut */
    bool is_cut;                /* a value was left out, so `taken` ends before its key */
    struct byte_buffer rest;    /* the rest of the request: segments or keys */
    struct bytes_reader unread; /* the segments, or the keys that remain */
    struct byte_buffer body;    /* the body of the answer */
    enum task_class class;

    /* The wave of gets in flight, and where the key of each begins in `rest`. */
    struct henge_storage_call *gets[WAVE_GETS_MAX];
    uint64_t offsets[WAVE_GETS_MAX];
    uint32_t pending, values;
    enum answer_status status; /* of a get that has failed */
};

static void serving_free(struct henge_shard *shard, struct serving *serving) {
    task_cancel(&serving->task);
    task_cancel(&serving->expiry);
    pacer_release(pacer_of(shard, PACER_SENDING), &serving->task);
    shard->servings_bytes -= sizeof(*serving) + serving->rest.size;
    list_remove(&serving->link);
    byte_buffer_free(&shard->blocks, &serving->rest);
    byte_buffer_free(&shard->blocks, &serving->body);
    blocks_release(&shard->blocks, serving, sizeof(*serving));
}

static void finish(struct henge_shard *shard, struct serving *serving, enum answer_status status,
                   uint64_t next) {
    struct answer answer = {
        .status = status, .next = next, .body = serving->body.bytes, .is_repeatable = true};
    /* Other copies take a page as proof that they now have all of this shard's writes. */
    if (status == ANSWER_DONE && serving->is_incomplete && !MUTANT(DAMAGED_COPY_SERVED)) {
        answer.status = serving->is_restore ? ANSWER_INCOMPLETE : ANSWER_REJECTED;
    }
    if (answer.status == ANSWER_DONE || answer.status == ANSWER_INCOMPLETE) {
        answer.body_bytes = serving->body.size;
        answer.shared = byte_buffer_shared(&serving->body);
    }
    respond(shard, serving->respondent, &answer);
    pacer_settle(shard, pacer_of(shard, PACER_SENDING), &serving->task,
                 WIRE_HEADER_BYTES + answer.body_bytes);
    COUNT(shard, stream_bytes_sent, WIRE_HEADER_BYTES + answer.body_bytes);
    serving_free(shard, serving);
}

/* A sender that has timed out, or that is not reading its answers, has no use for a page. */
static bool is_awaited(struct henge_shard *shard, const struct serving *serving) {
    return shard->now_ns < serving->respondent.deadline_ns &&
           answers_admit(shard, sender_id(serving->respondent.id),
                         max_of(pacer_of(shard, PACER_SENDING)->largest_bytes, LARGE_BYTES));
}

/* A request for keys that another shard stores would get an incomplete answer. */
static bool is_admitted(struct henge_shard *shard, const struct serving *serving) {
    const struct page *page = &serving->page;
    return shard->is_open && shard_has(shard, page->lane.first) &&
           shard_has(shard, page->lane.last) &&
           (henge_view_admit_fetch(shard->view, page->first - 1, page->last, serving->epoch) ==
                HENGE_OK ||
            MUTANT(SOURCE_ADMITS_ALL)) &&
           may_reveal(shard, page->last);
}

/* --- Keys and versions --- */

/* Moves past the records up to `last`, and returns their digest. */
static uint64_t digest_through(struct bytes_reader *listing, uint64_t last, uint64_t seed) {
    struct henge_record record;
    uint64_t digest = 0;
    for (struct bytes_reader ahead = *listing; listing_next(&ahead, &record) && record.hash <= last;
         *listing = ahead) {
        digest += listing_digest(&record, seed);
    }
    return digest;
}

/* Adds a segment's records to the answer. Lowers *covered if the answer fills up first. */
static bool list_segment(struct henge_shard *shard, struct serving *serving,
                         struct bytes_reader listing, uint64_t last, uint64_t *covered) {
    struct henge_record record;
    bool has_listed = false;
    uint64_t listed = 0;
    while (listing_next(&listing, &record) && record.hash <= last) {
        if (serving->body.size >= serving->page.bytes_max &&
            (!has_listed || record.hash != listed)) {
            *covered = record.hash - 1;
            return true;
        }
        if (!wire_put_record(&shard->blocks, &serving->body, &record)) {
            return false;
        }
        has_listed = true;
        listed = record.hash;
    }
    return true;
}

/* Lists the segments whose digests differ. Beyond the last segment, everything is listed. */
static void scanned(struct henge_shard *shard, struct henge_storage_call *call) {
    struct serving *serving = call->owner;
    struct bytes_reader segments = serving->unread;
    struct bytes_reader listing = bytes_reader_of(call->output.bytes, call->output.size);
    enum answer_status status = answer_of(call->status);
    uint64_t covered = call->listing->covered;
    const uint64_t began_ns = slice_begin(shard);
    serving->is_incomplete = call->is_incomplete;
    if (serving->splits_groups &&
        !wire_put_key(&shard->blocks, &serving->body, key_in(&call->listing->rest))) {
        status = ANSWER_REJECTED;
    }
    serving->page.bytes_max += (uint32_t)serving->body.size;
    for (bool is_last = false; status == ANSWER_DONE && !is_last;) {
        const struct bytes_reader start = listing;
        uint64_t last = bytes_get_u64(&segments);
        const uint64_t digest = bytes_get_u64(&segments);
        last = segments.failed ? UINT64_MAX : last;
        if (digest_through(&listing, last, serving->page.seed) != digest || segments.failed) {
            status = serving->page.is_probe                                ? ANSWER_DIFFERENT
                     : list_segment(shard, serving, start, last, &covered) ? ANSWER_DONE
                                                                           : ANSWER_REJECTED;
        }
        is_last = last >= covered;
    }
    slice_end(shard, serving->class, began_ns);
    finish(shard, serving, status, covered);
}

/* --- Values --- */

static void get_next(struct henge_shard *shard, struct serving *serving);

static void wave_ended(struct henge_shard *shard, struct serving *serving) {
    const enum task_class class = serving->class;
    const uint64_t began_ns = slice_begin(shard);
    if (serving->status != ANSWER_DONE) {
        finish(shard, serving, serving->status, 0);
    } else if (slice_is_over(shard, class, began_ns)) {
        task_schedule_as(shard, &serving->task, class, 0);
    } else {
        get_next(shard, serving);
        slice_end(shard, class, began_ns);
    }
}

static uint64_t take_offset(struct serving *serving, const struct henge_storage_call *call) {
    uint32_t index = 0;
    while (serving->gets[index] != call) {
        index++;
    }
    serving->gets[index] = NULL;
    return serving->offsets[index];
}

/* The first value is alone in its wave. */
static void await_memory(struct henge_shard *shard, struct serving *serving, size_t bytes) {
    struct pacer *pacer = pacer_of(shard, PACER_SENDING);
    serving->unread = bytes_reader_of(serving->rest.bytes, serving->rest.size);
    serving->taken = serving->pending = 0;
    pacer_release(pacer, &serving->task);
    task_schedule_paced(shard, &serving->task, serving->class, 0, pacer, bytes);
}

/* Values may be much larger than the earlier ones. The first is kept whatever its size, so that the
 * copy advances. */
static void got(struct henge_shard *shard, struct henge_storage_call *call) {
    struct serving *serving = call->owner;
    const uint64_t offset = take_offset(serving, call);
    if (serving->values == 0 && call->status == HENGE_NO_MEMORY &&
        call->needed_bytes > call->get.reserved_bytes) {
        await_memory(shard, serving, call->needed_bytes);
        return;
    }
    serving->is_incomplete |= call->is_incomplete;
    serving->floor = min_of(serving->floor, shard->floor.value);
    serving->newest = version_newer(serving->newest, record_in(&call->output).version);
    if (serving->values > 0 &&
        (call->status == HENGE_NO_MEMORY || serving->body.size >= serving->page.bytes_max)) {
        serving->taken = min_of(serving->taken, offset);
        serving->is_cut = true;
    } else if (call->status != HENGE_OK) {
        serving->status = answer_of(call->status);
    } else if (byte_buffer_append(&shard->blocks, &serving->body, call->output.bytes,
                                  call->output.size)) {
        serving->values++;
    } else {
        serving->status = ANSWER_REJECTED;
    }
    if (--serving->pending == 0) {
        wave_ended(shard, serving);
    }
}

static void confirmed(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct serving *serving = owner;
    const uint64_t floor = htole64(serving->floor);
    const bool is_ok = answer->status == ANSWER_DONE &&
                       (!serving->wants_floor ||
                        byte_buffer_append(&shard->blocks, &serving->body, &floor, sizeof(floor)));
    finish(shard, serving, is_ok ? ANSWER_DONE : ANSWER_REJECTED, serving->taken);
}

/* A record that this shard could still lose must not spread: a check may find no trace of it. */
static void reveal(struct henge_shard *shard, struct serving *serving) {
    const bool has_failed = serving->failures != shard->commit.failures;
    if (serving->body.size == 0 || MUTANT(COPY_OF_UNSYNCED) ||
        (!has_failed && !floor_may_lose(&shard->floor, serving->newest))) {
        confirmed(shard, serving, &(struct answer){.status = ANSWER_DONE});
    } else if (has_failed ||
               commit_call(shard, commit_unsynced(shard), confirmed, serving) == NULL) {
        finish(shard, serving, ANSWER_REJECTED, 0);
    }
}

/* Returns about as many gets as it takes to fill the page. */
static uint64_t wave_gets(const struct serving *serving) {
    const uint64_t size = serving->body.size, left = serving->page.bytes_max - size;
    return min_of(left * serving->values / (size + 1) + 1, WAVE_GETS_MAX);
}

/* A disk serves its calls in turn, so a page gets its share of one by the number that it queues. */
static uint32_t queued_gets_max(const struct henge_shard *shard, const struct serving *serving) {
    const double share = shard->tasks.shares.guaranteed[serving->class].share;
    const double throttled = background_share(shard);
    const double loads = (double)shard->budgets.of[BUDGET_LOADS].used;
    return 1 + (uint32_t)((share > throttled ? share : throttled) * loads);
}

static void begin_wave(struct henge_shard *shard, struct serving *serving) {
    const uint64_t began_ns = slice_begin(shard), count = wave_gets(serving);
    const struct get get = {.reserved_bytes = serving->task.reserved_bytes / 2 / count};
    const uint32_t queued_max = queued_gets_max(shard, serving);
    struct henge_record key;
    for (uint32_t i = 0, queued = 0; i < count && queued < queued_max; i++) {
        if ((i > 0 && slice_is_over(shard, serving->class, began_ns)) ||
            !wire_get_record(&serving->unread, &key)) {
            return;
        }
        key.hash = key_hash(shard, &key);
        serving->gets[i] = storage_get_with(shard, &key, get, shard->epoch, got, serving);
        if (serving->gets[i] == NULL) {
            serving->status = ANSWER_REJECTED;
            return;
        }
        serving->offsets[i] = serving->taken;
        serving->taken = serving->rest.size - bytes_left(&serving->unread);
        serving->pending++;
        queued += !storage_was_immediate(shard, serving->gets[i]);
    }
}

static void get_next(struct henge_shard *shard, struct serving *serving) {
    if (serving->taken == 0) {
        serving->floor = shard->floor.value;
        serving->failures = shard->commit.failures;
    }
    if (!is_admitted(shard, serving)) {
        finish(shard, serving, ANSWER_REJECTED, 0);
        return;
    }
    if (!serving->is_cut && serving->body.size < serving->page.bytes_max) {
        begin_wave(shard, serving);
    }
    if (serving->pending == 0 && serving->status == ANSWER_DONE) {
        reveal(shard, serving);
    } else if (serving->pending == 0) {
        finish(shard, serving, serving->status, 0);
    }
}

/* --- Requests --- */

/* A member fetches over connections that it has opened, but must accept connections to serve. If a
 * firewall prevents that, completing its fetches would make a joiner an owner that no primary
 * reaches, and a returning member a primary that no request reaches. A refill does not wait,
 * because it restores a missing copy. */
static bool is_unreached(struct henge_shard *shard, uint32_t slot) {
    const struct topology_member *member = roster_at(shard->view, slot);
    if (member == NULL) {
        return false;
    }
    /* Each step of a join can have new sources. */
    const bool is_new =
        member->weight == 0 || (member_is_joining(member) && !member_is_empty(member));
    if (!is_new && (member->status != TOPOLOGY_CATCHING_UP || member_is_empty(member))) {
        return false;
    }
    const uint64_t epoch =
        max_of(is_new ? shard->view->topology->record.change_epoch : 0, member->status_epoch);
    /* Replication will need the connection to this shard anyway. */
    struct peer_link *link = link_for(shard, slot, shard_lane(shard).first);
    if (link != NULL && link->reached_epoch != epoch &&
        messenger_reaches(shard->messenger, slot,
                          (uint16_t)(peer_at(shard, slot)->service + link->index))) {
        link->reached_epoch = epoch;
    }
    return link == NULL || link->reached_epoch != epoch;
}

static void run(struct henge_shard *shard, struct task *task) {
    struct serving *serving = (struct serving *)task;
    const struct page *page = &serving->page;
    /* The sender's records limit the page, unless it has next to none. */
    const bool is_unlimited = !page->is_probe && bytes_left(&serving->unread) <= SEGMENT_BYTES;
    const struct scan scan = {.first = page->first,
                              .last = page->last,
                              .lane = page->lane,
                              .records_max = is_unlimited && background_share(shard) < 1
                                                 ? page_scaled(shard, PAGE_RECORDS)
                                                 : SOURCE_RECORDS,
                              .splits_groups = serving->splits_groups,
                              .from = serving->from,
                              .until = serving->until};
    task_cancel(&serving->expiry);
    const bool is_wanted = is_awaited(shard, serving);
    if (is_wanted &&
        !witness_has_heard(shard, link_for(shard, serving->sender, page->lane.first))) {
        task_schedule_as(shard, task, serving->class, shard->now_ns + TICK_NS);
    } else if (is_wanted && serving->wants_values) {
        get_next(shard, serving);
    } else if (!is_wanted || !is_admitted(shard, serving) || is_unreached(shard, serving->sender) ||
               storage_scan(shard, &scan, shard->epoch, scanned, serving) == NULL) {
        finish(shard, serving, ANSWER_REJECTED, 0);
    }
}

static void flushed(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct serving *serving = owner;
    if (answer->status == ANSWER_DONE) {
        serving->task.run = run;
        task_schedule_as(shard, &serving->task, serving->class, 0);
    } else {
        finish(shard, serving, ANSWER_REJECTED, 0);
    }
}

/* The sender may have acknowledged and lost a write that is still queued here. */
static void flush_and_run(struct henge_shard *shard, struct task *task) {
    task_cancel(&((struct serving *)task)->expiry);
    if (commit_call(shard, commit_open(shard, BATCH_WAIT, 0), flushed, task) == NULL) {
        finish(shard, (struct serving *)task, ANSWER_REJECTED, 0);
    }
}

static void expire(struct henge_shard *shard, struct task *task) {
    finish(shard, LIST_ITEM(task, struct serving, expiry), ANSWER_REJECTED, 0);
}

/* Returns false if the request is malformed, or if out of memory. */
static bool read_body(struct henge_shard *shard, struct serving *serving,
                      const struct request *request) {
    struct bytes_reader reader = bytes_reader_of(request->body, request->body_bytes);
    const struct page *page = &serving->page;
    serving->page = wire_get_page(&reader);
    if (reader.failed || page->first > page->last || page->bytes_max == 0 ||
        page->bytes_max > WIRE_PAGE_ANSWER_BYTES_MAX ||
        !byte_buffer_append(&shard->blocks, &serving->rest, reader.at, bytes_left(&reader))) {
        return false;
    }
    shard->servings_bytes += serving->rest.size;
    serving->unread = bytes_reader_of(serving->rest.bytes, serving->rest.size);
    if (serving->splits_groups) {
        serving->from = wire_get_key(&serving->unread);
        serving->until = wire_get_key(&serving->unread);
    }
    return !serving->unread.failed;
}

void source_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                    uint64_t id) {
    const bool fits = shard->servings_bytes == 0 ||
                      shard->servings_bytes + request->body_bytes <= background_bytes_max(shard);
    struct serving *serving = fits ? blocks_alloc(&shard->blocks, sizeof(*serving)) : NULL;
    if (serving == NULL) {
        respond_with(shard, (struct respondent){.id = id}, ANSWER_REJECTED);
        return;
    }
    *serving =
        (struct serving){.respondent = {.id = id, .deadline_ns = deadline_of(shard, request)},
                         .sender = sender,
                         .epoch = request->token,
                         .is_restore = (request->flags & REQUEST_RESTORES) != 0,
                         .wants_values = request->kind == REQUEST_COPY,
                         .splits_groups = request->kind == REQUEST_COMPARE_SLICE,
                         .wants_floor = (request->flags & REQUEST_WANTS_FLOOR) != 0};
    const bool flushes =
        serving->is_restore && !serving->wants_values && !MUTANT(RESTORE_OVERTAKES_WRITE);
    task_init(&serving->task, flushes ? flush_and_run : run);
    task_init(&serving->expiry, expire);
    list_insert_last(&shard->servings, &serving->link);
    shard->servings_bytes += sizeof(*serving);
    struct page *page = &serving->page;
    if (!read_body(shard, serving, request)) {
        finish(shard, serving, ANSWER_REJECTED, 0);
        return;
    }
    serving->class = pacer_classify(shard, page->first, serving->is_restore);
    if (serving->wants_values) { /* a shorter listing would not shorten the scan */
        page->bytes_max = page_bytes_paced(shard, page->bytes_max);
    }
    task_schedule_paced(shard, &serving->task, serving->class, 0, pacer_of(shard, PACER_SENDING),
                        page->bytes_max);
    task_schedule(shard, &serving->expiry, serving->respondent.deadline_ns);
}

void source_init(struct henge_shard *shard) {
    list_init(&shard->servings);
}

void source_free(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->servings) {
        serving_free(shard, LIST_ITEM(link, struct serving, link));
    }
}
