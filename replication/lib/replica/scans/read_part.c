/* read_part.c - reads one part of a page (part_wire.h), on the primary of its hashes.
 *
 *     wait      for memory, and for the scans' share of the time, unless it is a group's
 *     scan      list the local records, and watch which keys are unsettled meanwhile
 *     confirm   a barrier or a lease shows that this shard was still the primary
 *     or survey the other owners instead (survey.h), if this shard may lack keys
 *     get       read the keys for which the scan cannot vouch, or whose values it lacks
 *
 * Each key is thus read as by a get (primary.c), but all that are settled share one round. A part
 * has a queue of its own, which retries it and enforces its deadline. */
#include "replication/lib/replica/scans/read_part.h"
#include "base/min_max.h"
#include "replication/lib/replica/scans/candidates.h"
#include "replication/lib/replica/scans/survey.h"

/* A new primary normally has its lists by then, and a survey makes it rewrite the keys. */
#define LISTS_NS (500 * NS_PER_MS)
/* Gets are sent in waves, whose size follows that of the values. */
enum { FIRST_WAVE_GETS = 8, WAVE_GETS_MAX = 256 };
enum { PART_BYTES = 1024 }; /* charged in addition to the records */

struct part {
    struct part_handle handle; /* must be first */
    struct list_link link;
    struct task task;
    struct henge_shard *shard;
    struct key_queue *queue;     /* NULL once the attempt has ended, while gets are in flight */
    struct part_request request; /* points into the queue */
    uint64_t failures, resets, epoch; /* when the scan began */
    bool is_ready;
    struct watch watch;
    struct survey *survey;
    struct candidates candidates;

    size_t wave_first, wave_end; /* indexes of candidates */
    uint64_t wave_began_ns;
    uint32_t pending, gets;
    size_t bytes;                 /* of the values that gets have returned */
    enum henge_status get_status; /* of one that has failed */
};

static bool has_flag(const struct part *part, enum part_flag flag) {
    return (part->request.flags & flag) != 0;
}

static void part_free(struct henge_shard *shard, struct part *part) {
    list_remove(&part->link);
    counter_set(STAT(shard, scans_pending), counter_get(STAT(shard, scans_pending)) - 1);
    watch_free(shard, &part->watch);
    candidates_free(shard, &part->candidates);
    blocks_release(&shard->blocks, part, sizeof(*part));
}

static void release(struct henge_shard *shard, struct part_handle *handle) {
    struct part *part = (struct part *)handle;
    part->queue = NULL;
    survey_free(shard, part->survey);
    task_cancel(&part->task);
    pacer_release(pacer_of(shard, PACER_SCANNING), &part->task);
    if (part->pending == 0) {
        part_free(shard, part);
    }
}

/* Frees the answer, and ends the attempt. */
static void complete(struct henge_shard *shard, struct key_queue *queue, struct byte_buffer *answer,
                     bool is_built) {
    const struct henge_result result = {.value = answer->bytes, .value_bytes = answer->size};
    if (is_built) {
        BATCH_FOR_EACH(operation, queue) {
            operation_complete(shard, operation, &result);
        }
        queue_advance(shard, queue);
    } else {
        queue_fail_batch(shard, queue, HENGE_FULL);
    }
    byte_buffer_free(&shard->blocks, answer);
}

/* What has been read is worth returning even if it is somewhat more than was requested. An answer
 * exceeds this by one entry at most, or by one group if they are kept whole. */
static size_t answer_bytes_max(const struct part *part) {
    return 2 * (size_t)part->request.bytes_max;
}

static void finish(struct henge_shard *shard, struct part *part) {
    struct byte_buffer answer = {0};
    candidates_limit(shard, &part->candidates, answer_bytes_max(part));
    const bool is_built = candidates_answer(shard, &part->candidates, &answer);
    if (!has_flag(part, PART_IS_GROUP)) {
        pacer_settle(shard, pacer_of(shard, PACER_SCANNING), &part->task, answer.size);
    }
    complete(shard, part->queue, &answer, is_built);
}

/* --- Gets --- */

static void get_next(struct henge_shard *shard, struct part *part);

/* Values may be much larger than the earlier ones. Those up to the first place at which the part
 * may end are kept regardless, so that the scan advances. */
static bool is_wanted(const struct part *part, const struct candidate *candidate) {
    const struct candidates *candidates = &part->candidates;
    return part->bytes < answer_bytes_max(part) ||
           candidate < &candidates->items[candidates_boundary(candidates, part->wave_first + 1)];
}

static void take(struct part *part, struct candidate *candidate,
                 const struct henge_result *result) {
    if (result->outcome != HENGE_DONE) {
        part->get_status = result->status;
    } else if (!result->existed) {
        candidate->state = CANDIDATE_ABSENT;
    } else if (result->value_bytes > 0 && !is_wanted(part, candidate)) {
        return;
    } else if (result->value_bytes > 0 &&
               !byte_buffer_append(&part->shard->blocks, &candidate->value, result->value,
                                   result->value_bytes)) {
        part->get_status = HENGE_NO_MEMORY;
    } else {
        candidate->state = CANDIDATE_PRESENT;
        candidate->entry.value = candidate->value.bytes;
        candidate->entry.value_bytes = candidate->value.size;
        candidate->entry.version = candidate->info.version;
        candidate->entry.expires_ms = candidate->info.expires_ms;
        part->bytes += candidate->value.size;
    }
}

/* Gets run among the requests, on the thread and on the disk. So a wave is charged for as long as
 * it has taken, to the extent that the requests mind. */
static void charge_wave(struct henge_shard *shard, const struct part *part) {
    const double elapsed_ns = (double)(slice_begin(shard) - part->wave_began_ns);
    if (!has_flag(part, PART_IS_GROUP)) {
        slice_charge(shard, TASK_SCANS, (uint64_t)(elapsed_ns * (1 - background_share(shard))));
    }
}

static void wave_ended(struct henge_shard *shard, struct part *part) {
    struct candidates *candidates = &part->candidates;
    size_t known = part->wave_first;
    charge_wave(shard, part);
    if (part->get_status == HENGE_SYSTEM || part->get_status == HENGE_FULL) {
        queue_fail_batch(shard, part->queue, part->get_status);
        return;
    }
    if (part->get_status != HENGE_OK) {
        queue_retry(shard, part->queue);
        return;
    }
    while (known < part->wave_end && candidates->items[known].state != CANDIDATE_UNKNOWN) {
        known++;
    }
    if (known < part->wave_end || part->bytes >= part->request.bytes_max) {
        candidates_cut(shard, candidates, known);
    }
    get_next(shard, part);
}

static void got(void *context, const struct henge_result *result) {
    struct candidate *candidate = context;
    struct part *part = candidate->part;
    if (part->queue != NULL) {
        take(part, candidate, result);
    }
    if (--part->pending == 0) {
        (part->queue != NULL ? wave_ended : part_free)(part->shard, part);
    }
}

static bool get(struct henge_shard *shard, struct part *part, struct candidate *candidate) {
    const struct henge_operation read = {
        .kind = has_flag(part, PART_WANTS_VALUES) ? HENGE_OP_GET : HENGE_OP_EXISTS,
        .key = candidate->entry.key,
        .key_bytes = candidate->entry.key_bytes,
        .done = got,
        .context = candidate};
    const struct henge_terms terms = {.info_out = &candidate->info};
    struct operation *operation = shard->is_stopping
                                      ? NULL
                                      : queue_add_with(shard, candidate->entry.hash, &read, &terms,
                                                       part->queue->batch_last->deadline_ns);
    if (operation == NULL) {
        return false;
    }
    operation->is_forwarded = true; /* so it is not sent to another primary */
    operation->duty = DUTY_READ;
    candidate->part = part;
    part->pending++;
    part->gets++;
    return true;
}

static size_t wave_gets(const struct part *part) {
    if (!has_flag(part, PART_WANTS_VALUES) || (part->gets > 0 && part->bytes == 0)) {
        return WAVE_GETS_MAX;
    }
    return part->gets == 0
               ? FIRST_WAVE_GETS
               : min_of((part->request.bytes_max - part->bytes) * part->gets / part->bytes + 1,
                        WAVE_GETS_MAX);
}

static void get_next(struct henge_shard *shard, struct part *part) {
    struct candidates *candidates = &part->candidates;
    size_t index = part->wave_end;
    while (index < candidates->count && candidates->items[index].state != CANDIDATE_UNKNOWN) {
        index++;
    }
    if (index >= candidates->count) {
        finish(shard, part);
        return;
    }
    part->wave_first = index;
    part->wave_began_ns = slice_begin(shard);
    for (size_t left = wave_gets(part); index < candidates->count && left > 0; index++) {
        left -= candidates->items[index].state == CANDIDATE_UNKNOWN;
    }
    part->wave_end = candidates_boundary(candidates, index);
    for (index = part->wave_first; index < part->wave_end; index++) {
        struct candidate *candidate = &candidates->items[index];
        if (candidate->state == CANDIDATE_UNKNOWN && !get(shard, part, candidate)) {
            queue_retry(shard, part->queue);
            return;
        }
    }
}

/* --- Scanning --- */

static void confirmed(struct henge_shard *shard, void *owner, struct round_result *result) {
    struct part *part = owner;
    part->queue->round = NULL;
    if (result->status == HENGE_OK) {
        get_next(shard, part);
    } else {
        queue_retry(shard, part->queue);
    }
}

static void confirm(struct henge_shard *shard, struct part *part) {
    struct key_queue *queue = part->queue;
    const struct round_options options = {.kind = REQUEST_BARRIER,
                                          .quorum = &queue->quorum,
                                          .hash = queue->hash,
                                          .timeout_ms = queue_remaining_ms(shard, queue, false),
                                          .has_own_vote = true,
                                          .ended = confirmed,
                                          .owner = part};
    queue->state = QUEUE_READING;
    if (!candidates_choose(shard, &part->candidates, &part->request, &queue->quorum)) {
        queue_retry(shard, queue);
    } else if (leases_cover(shard, &queue->quorum, queue->hash) || MUTANT(PAGE_UNCONFIRMED)) {
        get_next(shard, part);
    } else {
        queue->round = round_start(shard, &options);
        if (queue->round == NULL) {
            queue_retry(shard, queue);
        }
    }
}

static void surveyed(struct henge_shard *shard, void *owner, bool is_complete) {
    struct part *part = owner;
    if (is_complete && candidates_choose(shard, &part->candidates, &part->request, NULL)) {
        get_next(shard, part);
    } else {
        queue_retry(shard, part->queue);
    }
}

static void survey(struct henge_shard *shard, struct part *part, bool has_own_vote) {
    struct key_queue *queue = part->queue;
    const struct survey_options options = {.request = part->request,
                                           .quorum = &queue->quorum,
                                           .has_own_vote = has_own_vote,
                                           .listing = &part->candidates.listing,
                                           .keys = &part->candidates.unknown,
                                           .ended = surveyed,
                                           .owner = part};
    queue->state = QUEUE_READING;
    part->survey = survey_begin(shard, &options);
    if (part->survey == NULL) {
        queue_retry(shard, queue);
    }
}

/* Rule 2: a failure of the storage may have rolled records back, and an eviction may have cost the
 * shard its readiness. */
static bool is_void(const struct henge_shard *shard, const struct part *part) {
    return part->failures != shard->commit.failures || part->epoch != shard->epoch ||
           (part->is_ready && part->resets != shard->readiness.resets) || part->watch.has_failed;
}

static void scanned(struct henge_shard *shard, struct henge_storage_call *call) {
    struct part *part = call->owner;
    struct key_queue *queue = part->queue;
    queue->load = NULL;
    watch_end(shard, &part->watch, call->listing);
    candidates_take(shard, &part->candidates, &part->request, call, &part->watch);
    if (call->status != HENGE_OK && call->status != HENGE_NO_MEMORY) {
        queue_fail_batch(shard, queue, HENGE_SYSTEM);
    } else if (call->status != HENGE_OK || is_void(shard, part)) {
        queue_retry(shard, queue);
    } else if (!part->is_ready || (call->is_incomplete && !MUTANT(PAGE_IGNORES_DAMAGE))) {
        survey(shard, part, !call->is_incomplete);
    } else {
        confirm(shard, part);
    }
}

/* Readiness is kept for each link, and another owner may spread the lane over several shards. */
static bool is_ready(struct henge_shard *shard, const struct key_queue *queue, struct lane lane) {
    const uint64_t high = queue->hash & ~(uint64_t)UINT32_MAX;
    bool is_ready = is_ready_for(shard, &queue->quorum, high | lane.first);
    for (uint32_t i = 0; i < queue->quorum.count; i++) {
        const uint32_t shards = peer_at(shard, queue->quorum.slots[i])->shards;
        const struct shard_span span = lane_span(lane, shards);
        for (uint32_t index = span.first + 1; is_ready && index <= span.last; index++) {
            is_ready = is_ready_for(shard, &queue->quorum, high | lane_of(index, shards).first);
        }
    }
    return (is_ready && !may_have_lost_writes(shard, &queue->quorum)) || MUTANT(PAGE_WITHOUT_LISTS);
}

/* The quorum is taken again, because it must be from the same view as the end of the scan. */
static void scan(struct henge_shard *shard, struct task *task) {
    struct part *part = LIST_ITEM(task, struct part, task);
    /* NOLINTNEXTLINE(*ArrayBound): the task is embedded in the part */
    struct key_queue *queue = part->queue;
    if (henge_quorum_begin(shard->view, queue->hash, &queue->quorum) != HENGE_OK) {
        queue_retry(shard, queue);
        return;
    }
    part->is_ready = is_ready(shard, queue, part->request.lane);
    if (part->is_ready || shard->now_ns >= shard->collection.began_ns + LISTS_NS) {
        struct scan scan =
            part_scan(&part->request, MUTANT(PAGE_CROSSES_RANGES)
                                          ? UINT64_MAX
                                          : pieces_last(fenced_pieces(shard->view), queue->hash));
        if (!has_flag(part, PART_IS_GROUP)) {
            scan.records_max = page_scaled(shard, scan.records_max);
        }
        part->failures = shard->commit.failures;
        part->resets = shard->readiness.resets;
        part->epoch = shard->epoch;
        watch_begin(shard, &part->watch, (struct hash_range){scan.first, scan.last});
        queue->load = storage_scan(shard, &scan, shard->epoch, scanned, part);
    }
    if (queue->load == NULL) {
        queue_retry(shard, queue);
    }
}

/* --- Beginning an attempt --- */

/* Returns false if it has ended the attempt. */
static bool admit(struct henge_shard *shard, struct key_queue *queue,
                  struct part_request *request) {
    const struct part_answer other_lanes = {.shards = shard->replica->options.shards,
                                            .end = PART_OTHER_LANES};
    struct byte_buffer answer = {0};
    if (!part_get_request((struct key){queue->key, queue->key_bytes}, request) ||
        max_of(request->from.size, request->until.size) > shard->replica->options.key_bytes_max) {
        queue_fail_batch(shard, queue, HENGE_INVALID);
        return false;
    }
    const bool is_group = (request->flags & PART_IS_GROUP) != 0;
    if (request->flags > PART_FLAGS || (is_group && shard->storage.engine.scan_group == NULL)) {
        queue_fail_batch(shard, queue, HENGE_UNSUPPORTED);
        return false;
    }
    if (!shard_has(shard, request->lane.first) || !shard_has(shard, request->lane.last)) {
        complete(shard, queue, &answer, part_put_answer(&shard->blocks, &answer, &other_lanes));
        return false;
    }
    /* The pacer reserves the memory for the other kind. */
    return queue_reserve(shard, queue,
                         charge_of(BUDGET_ATTEMPTS, shard->self,
                                   PART_BYTES + (is_group ? (size_t)request->bytes_max : 0)));
}

void part_begin(struct henge_shard *shard, struct key_queue *queue) {
    struct part_request request;
    if (!admit(shard, queue, &request)) {
        return;
    }
    struct part *part = blocks_alloc(&shard->blocks, sizeof(*part));
    if (part == NULL) {
        queue_retry(shard, queue);
        return;
    }
    *part = (struct part){
        .handle.release = release, .shard = shard, .queue = queue, .request = request};
    list_insert_last(&shard->scans.parts, &part->link);
    COUNT(shard, scans_pending, 1);
    task_init(&part->task, scan);
    queue->part = &part->handle;
    queue->state = QUEUE_LOADING;
    if (has_flag(part, PART_IS_GROUP)) {
        scan(shard, &part->task);
    } else {
        task_schedule_paced(shard, &part->task, TASK_SCANS, 0, pacer_of(shard, PACER_SCANNING),
                            request.bytes_max);
    }
}

void parts_init(struct henge_shard *shard) {
    list_init(&shard->scans.parts);
}

void parts_free(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->scans.parts) {
        part_free(shard, LIST_ITEM(link, struct part, link));
    }
}
