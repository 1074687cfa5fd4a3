/* gather.c - see gather.h.
 *
 * A page is assembled in steps. Each asks the primary at the cursor for one part (read_part.c) from
 * each of its shards, because every range of hashes is spread over all of them. The parts are
 * merged up to the lowest position that one of them has reached, which becomes the cursor:
 *
 *     shard 0   a . . d . f |
 *     shard 1   . b c . e . . g h |      the step adds a to f, and the next one reads g again
 *
 * Steps follow each other until the page is full, so that small ranges do not make small pages. */
#include "replication/lib/replica/scans/gather.h"
#include "base/min_max.h"
#include "replication/lib/replica/load/load.h"
#include "replication/lib/replica/requests/requests.h"
#include "replication/lib/replica/scans/part_wire.h"

enum { MEMORY_DIVISOR = 16, PART_BYTES_MIN = 16 << 10 };
/* The parts that a step keeps take this fraction of the memory, unless a single one is larger. */
enum { SHARES_DIVISOR = 8 };
/* What an entry is expected to take. A step that needs more is followed by a larger one. */
enum { GUESSED_KEY_BYTES = 128, GUESSED_VALUE_BYTES = 512 };
/* A page that has advanced the cursor takes no further step after this long. */
#define STEPS_NS (50 * NS_PER_MS)
#define RETRY_NS (20 * NS_PER_MS)
/* A step that waits for the budget notices a new rate within this time. */
#define BUDGET_WAIT_NS_MAX (250 * NS_PER_MS)

struct gather;

struct share {
    struct gather *gather;
    struct byte_buffer bytes;
    struct part_answer answer;
    struct henge_entry head; /* the next entry to be merged */
    bool has_head;
};

struct gather {
    struct task task; /* must be first */
    struct list_link link;
    struct henge_shard *shard;
    struct henge_scan scan; /* its bounds are those that remain, and its keys are in the buffers */
    struct byte_buffer from, until;
    uint64_t began_ns, deadline_ns;
    size_t charged_bytes;
    bool has_advanced, is_at_end;

    struct byte_buffer entries; /* in the form of part_put_entry */
    uint32_t count;

    /* The current step. */
    uint64_t last;
    uint32_t shards; /* if not 0, the primary has this many, whatever the view says */
    struct share *shares;
    size_t shares_bytes;
    uint32_t shares_count, shares_capacity, pending;
    enum henge_status status;
};

static bool is_group(const struct gather *gather) {
    return gather->scan.kind == HENGE_SCAN_GROUP;
}

static uint64_t last_hash(const struct gather *gather) {
    return is_group(gather) ? gather->scan.hash : gather->scan.until_hash - 1;
}

static void shares_free(struct henge_shard *shard, struct gather *gather) {
    for (uint32_t i = 0; gather->shares != NULL && i < gather->shares_count; i++) {
        byte_buffer_free(&shard->blocks, &gather->shares[i].bytes);
    }
    blocks_release(&shard->blocks, gather->shares, gather->shares_capacity * sizeof(struct share));
    gather->shares = NULL;
    gather->shares_count = 0;
    gather->shares_bytes = 0;
}

static void gather_free(struct henge_shard *shard, struct gather *gather) {
    task_cancel(&gather->task);
    list_remove(&gather->link);
    shard->scans.requested_bytes -= gather->charged_bytes;
    shares_free(shard, gather);
    byte_buffer_free(&shard->blocks, &gather->from);
    byte_buffer_free(&shard->blocks, &gather->until);
    byte_buffer_free(&shard->blocks, &gather->entries);
    blocks_release(&shard->blocks, gather, sizeof(*gather));
}

/* --- Completing --- */

/* A failure is reported only if it has kept the cursor from advancing. The entries fit, because
 * `merge` has reserved the space for them behind the bytes. */
static void finish(struct henge_shard *shard, struct gather *gather, enum henge_status status) {
    struct bytes_reader reader = bytes_reader_of(gather->entries.bytes, gather->entries.size);
    struct henge_page page = {.status = gather->has_advanced ? HENGE_OK : status,
                              .count = gather->count,
                              .next = gather->is_at_end ? NULL : &gather->scan};
    if (gather->count > 0) {
        const size_t at = (gather->entries.size + 7) & ~(size_t)7;
        struct henge_entry *entries = (void *)(gather->entries.bytes + at);
        for (uint32_t i = 0; i < gather->count; i++) {
            (void)part_get_entry(&reader, &entries[i]);
            entries[i].value = gather->scan.wants_values ? entries[i].value : NULL;
        }
        page.entries = entries;
    }
    latency_note(shard,
                 HENGE_LOAD_SCAN | LOAD_SUBMITTED | (page.status != HENGE_OK ? LOAD_FAILED : 0),
                 gather->began_ns);
    /* The callback may request the next page. */
    shard->scans.requested_bytes -= gather->charged_bytes;
    gather->charged_bytes = 0;
    gather->scan.done(gather->scan.context, &page);
    gather_free(shard, gather);
}

/* --- Merging --- */

/* Replaces a bound. Returns false, with no effect, if out of memory. */
static bool set_bound(struct henge_shard *shard, struct gather *gather, bool is_upper,
                      struct key key) {
    struct byte_buffer copy = {0};
    if (key.size > 0 && !byte_buffer_append(&shard->blocks, &copy, key.bytes, key.size)) {
        return false;
    }
    byte_buffer_move(&shard->blocks, is_upper ? &gather->until : &gather->from, &copy);
    gather->scan.from = gather->from.bytes;
    gather->scan.from_bytes = gather->from.size;
    gather->scan.until = gather->until.bytes;
    gather->scan.until_bytes = gather->until.size;
    return true;
}

static void pass_hash(struct henge_shard *shard, struct gather *gather, uint64_t hash) {
    gather->is_at_end = hash == last_hash(gather);
    gather->scan.hash = hash + 1;
    gather->has_advanced = true;
    (void)set_bound(shard, gather, false, (struct key){0});
}

/* Returns the share with the first entry, or NULL. */
static struct share *first_share(const struct gather *gather) {
    struct share *first = NULL;
    for (struct share *share = gather->shares; share < gather->shares + gather->shares_count;
         share++) {
        if (share->has_head && (first == NULL || share->head.hash < first->head.hash)) {
            first = share;
        }
    }
    return first;
}

/* Takes the entries before *next, unless the page fills up first, which lowers *next. Returns
 * whether anything remains of the step's range. */
static bool take_entries(struct gather *gather, struct bytes_writer *writer, bool has_next,
                         struct position *next) {
    struct position previous = {.hash = 0};
    for (struct share *share; (share = first_share(gather)) != NULL; gather->count++) {
        const struct position position = position_of(&share->head);
        if (has_next && !is_group(gather) && position_compare(position, *next) >= 0 &&
            !MUTANT(PAGE_PASSES_SLOW_LANE)) {
            break;
        }
        if (gather->count >= gather->scan.keys_max &&
            !(gather->scan.keeps_groups_whole && position.hash == previous.hash)) {
            *next = position_between(previous, position, gather->scan.is_reverse);
            return true;
        }
        part_put_entry(writer, &share->head);
        previous = position;
        share->has_head = part_get_entry(&share->answer.entries, &share->head);
    }
    return has_next;
}

/* Returns false, with no effect, if out of memory. */
static bool merge(struct henge_shard *shard, struct gather *gather) {
    const size_t size = gather->entries.size;
    const uint32_t count = gather->count;
    struct position next = {.hash = 0};
    bool has_next = false;
    size_t bytes = 0;
    for (struct share *share = gather->shares; share < gather->shares + gather->shares_count;
         share++) {
        if (share->answer.end == PART_CONTINUES &&
            (!has_next || position_compare(share->answer.next, next) < 0)) {
            next = share->answer.next;
            has_next = true;
        }
        bytes += share->has_head ? share->bytes.size : 0;
    }
    const size_t array_bytes = (count + bytes / PART_ENTRY_BYTES + 1) * sizeof(struct henge_entry);
    uint8_t *space = byte_buffer_extend(&shard->blocks, &gather->entries, bytes + array_bytes);
    if (space == NULL) {
        return false;
    }
    struct bytes_writer writer = bytes_writer_of(space, bytes);
    has_next = take_entries(gather, &writer, has_next, &next);
    if (has_next && !set_bound(shard, gather, gather->scan.is_reverse, next.key)) {
        gather->entries.size = size;
        gather->count = count;
        return false;
    }
    gather->entries.size = size + bytes_written(&writer);
    gather->has_advanced = true;
    if (has_next) {
        gather->scan.hash = next.hash;
    } else {
        pass_hash(shard, gather, gather->last);
    }
    return true;
}

/* --- Steps --- */

static void step(struct henge_shard *shard, struct task *task);

/* The last few keys of a page are not worth a step with a part for each shard. */
static bool is_complete(const struct henge_shard *shard, const struct gather *gather) {
    const uint32_t keys_max = gather->scan.keys_max;
    return gather->is_at_end || gather->count >= keys_max - (is_group(gather) ? 0 : keys_max / 4) ||
           gather->entries.size >= LISTING_BYTES_MAX ||
           (gather->has_advanced && shard->now_ns >= gather->began_ns + STEPS_NS);
}

static void step_ended(struct henge_shard *shard, struct gather *gather) {
    gather->shards = 0;
    for (uint32_t i = 0; gather->status == HENGE_OK && i < gather->shares_count; i++) {
        const struct part_answer *answer = &gather->shares[i].answer;
        gather->shards = answer->end == PART_OTHER_LANES ? answer->shards : gather->shards;
    }
    if (gather->status == HENGE_OK && gather->shards == 0 && !merge(shard, gather)) {
        gather->status = HENGE_FULL;
    }
    shares_free(shard, gather);
    if (gather->status != HENGE_OK) {
        finish(shard, gather, gather->status);
    } else {
        step(shard, &gather->task);
    }
}

/* Each part may have a large entry, however little was requested. So the parts that begin last are
 * given up, as if they had ended before their first entry, and a later step reads them again. */
static void shed_shares(struct henge_shard *shard, struct gather *gather) {
    while (gather->shares_bytes > shard->blocks.bytes_max / SHARES_DIVISOR) {
        struct share *const first = first_share(gather), *last = first;
        for (uint32_t i = 0; first != NULL && i < gather->shares_count; i++) {
            struct share *share = &gather->shares[i];
            last = share->has_head && share->head.hash > last->head.hash ? share : last;
        }
        if (last == first) {
            return;
        }
        gather->shares_bytes -= last->bytes.size;
        byte_buffer_free(&shard->blocks, &last->bytes);
        last->answer = (struct part_answer){.end = PART_CONTINUES, .next.hash = last->head.hash};
        last->has_head = false;
    }
}

/* Returns the size of the keys and the values. */
static uint64_t data_bytes(struct bytes_reader entries) {
    uint64_t bytes = 0;
    for (struct henge_entry entry; part_get_entry(&entries, &entry);) {
        bytes += entry.key_bytes + entry.value_bytes;
    }
    return bytes;
}

static void part_ended(void *context, const struct henge_result *result) {
    struct share *share = context;
    struct gather *gather = share->gather;
    struct henge_shard *shard = gather->shard;
    if (result->outcome != HENGE_DONE) {
        gather->status = result->status;
    } else if (!byte_buffer_append(&shard->blocks, &share->bytes, result->value,
                                   result->value_bytes)) {
        gather->status = HENGE_FULL;
    } else if (!part_get_answer(&share->bytes, &share->answer)) {
        gather->status = HENGE_CORRUPT;
    } else {
        if (!is_group(gather)) {
            scan_budget_charge(&shard->replica->scan_budget, data_bytes(share->answer.entries));
        }
        share->has_head = part_get_entry(&share->answer.entries, &share->head);
        gather->shares_bytes += share->bytes.size;
        shed_shares(shard, gather);
    }
    if (--gather->pending == 0) {
        step_ended(shard, gather);
    }
}

static size_t step_bytes(const struct gather *gather) {
    const size_t guessed =
        GUESSED_KEY_BYTES + (gather->scan.wants_values ? GUESSED_VALUE_BYTES : 0);
    const size_t entry_bytes = gather->count > 0 ? gather->entries.size / gather->count : 0;
    return min_of((gather->scan.keys_max - gather->count) *
                      max_of(guessed, entry_bytes + entry_bytes / 4),
                  LISTING_BYTES_MAX - gather->entries.size);
}

static void request_part(struct henge_shard *shard, struct gather *gather, struct lane lane) {
    const struct henge_scan *scan = &gather->scan;
    const uint32_t parts = gather->shares_capacity;
    struct part_request request = {.last = gather->last,
                                   .lane = lane,
                                   .keys_max = (scan->keys_max - gather->count + parts - 1) / parts,
                                   .bytes_max =
                                       (uint32_t)max_of(step_bytes(gather) / parts, PART_BYTES_MIN),
                                   .flags = (is_group(gather) ? PART_IS_GROUP : 0u) |
                                            (scan->is_reverse ? PART_IS_REVERSE : 0u) |
                                            (scan->wants_values ? PART_WANTS_VALUES : 0u) |
                                            (scan->keeps_groups_whole ? PART_KEEPS_GROUPS : 0u),
                                   .until = key_in(&gather->until)};
    if (!first_in_lane(lane, scan->hash, gather->last, &request.hash)) {
        return;
    }
    request.from = request.hash == scan->hash ? key_in(&gather->from) : (struct key){0};
    struct share *share = &gather->shares[gather->shares_count];
    struct byte_buffer key = {0};
    const bool is_built = part_put_request(&shard->blocks, &key, &request);
    const struct henge_operation read = {.kind = OP_PART,
                                         .key = key.bytes,
                                         .key_bytes = key.size,
                                         .done = part_ended,
                                         .context = share};
    if (is_built && queue_add(shard, request.hash, &read, gather->deadline_ns) != NULL) {
        *share = (struct share){.gather = gather};
        gather->shares_count++;
        gather->pending++;
    } else {
        gather->status = HENGE_FULL;
    }
    byte_buffer_free(&shard->blocks, &key);
}

/* Returns false if no part is in flight. The view must have a topology. */
static bool request_parts(struct henge_shard *shard, struct gather *gather) {
    const uint64_t hash = gather->scan.hash;
    const uint32_t primary = henge_view_primary(shard->view, hash, NULL);
    uint32_t shards = gather->shards;
    if (shards == 0 && primary != HENGE_NO_SLOT) {
        shards = peer_at(shard, primary)->shards;
    }
    /* A bound applies to one hash. The rest of that hash is read first, on its own. */
    const bool is_one_hash = is_group(gather) || gather->from.size > 0;
    gather->last = is_one_hash
                       ? hash
                       : min_of(last_hash(gather), pieces_last(fenced_pieces(shard->view), hash));
    if (MUTANT(PAGE_CROSSES_RANGES) && !is_one_hash) {
        gather->last = last_hash(gather);
    }
    gather->shares_capacity = is_one_hash || shards == 0 ? 1 : shards;
    gather->shares = blocks_alloc(&shard->blocks, gather->shares_capacity * sizeof(struct share));
    gather->status = HENGE_OK;
    for (uint32_t i = 0; gather->shares != NULL && i < gather->shares_capacity; i++) {
        request_part(shard, gather,
                     is_one_hash ? (struct lane){(uint32_t)hash, (uint32_t)hash}
                                 : lane_of(i, gather->shares_capacity));
    }
    if (gather->pending == 0) {
        shares_free(shard, gather);
    }
    return gather->pending > 0;
}

static bool has_topology(const struct henge_shard *shard) {
    return shard->view != NULL && shard->view->topology != NULL;
}

/* Returns how long the next step has to wait. */
static uint64_t wait_ns(struct henge_shard *shard, const struct gather *gather, uint64_t now_ns) {
    struct henge_replica *replica = shard->replica;
    if (!has_topology(shard)) {
        return RETRY_NS;
    }
    if (is_group(gather)) {
        return 0;
    }
    const uint64_t rate = min_of(pacer_rate(shard), UINT32_MAX) * replica->options.shards;
    return min_of(scan_budget_wait_ns(&replica->scan_budget, now_ns, rate), BUDGET_WAIT_NS_MAX);
}

static void skip_other_primaries(struct henge_shard *shard, struct gather *gather) {
    while (gather->scan.is_local && has_topology(shard) && !gather->is_at_end &&
           henge_view_primary(shard->view, gather->scan.hash, NULL) != shard->self) {
        const struct pieces pieces = current_pieces(shard->view);
        pass_hash(shard, gather, min_of(pieces_last(pieces, gather->scan.hash), last_hash(gather)));
    }
}

static void step(struct henge_shard *shard, struct task *task) {
    struct gather *gather = (struct gather *)task;
    if (shard->is_stopping && !replica_is_stop_held(shard->replica)) {
        finish(shard, gather, HENGE_STOPPED);
        return;
    }
    skip_other_primaries(shard, gather);
    if (is_complete(shard, gather) || shard->now_ns >= gather->deadline_ns) {
        finish(shard, gather, HENGE_TIMEOUT);
        return;
    }
    const uint64_t pause_ns = wait_ns(shard, gather, shard->now_ns);
    if (pause_ns > 0) {
        throttle_note_work(&shard->throttle, shard->now_ns);
        task_schedule(shard, task, time_earlier(shard->now_ns + pause_ns, gather->deadline_ns));
    } else if (!request_parts(shard, gather)) {
        finish(shard, gather, HENGE_FULL);
    }
}

/* --- The shard's entry points --- */

static bool is_empty(const struct henge_scan *scan) {
    const struct key from = {scan->from, scan->from_bytes};
    return (scan->until_hash != 0 && scan->hash >= scan->until_hash) ||
           !key_is_between(from, from, (struct key){scan->until, scan->until_bytes});
}

bool gather_begin(struct henge_shard *shard, const struct henge_scan *scan, uint64_t now_ns) {
    struct gather *gather = blocks_alloc(&shard->blocks, sizeof(*gather));
    if (gather == NULL) {
        return false;
    }
    const uint32_t timeout_ms =
        scan->timeout_ms != 0 ? scan->timeout_ms : shard->replica->options.timeout_ms;
    *gather = (struct gather){.shard = shard,
                              .scan = *scan,
                              .began_ns = now_ns,
                              .deadline_ns = now_ns + timeout_ms * NS_PER_MS,
                              .has_advanced = is_empty(scan),
                              .is_at_end = is_empty(scan)};
    task_init(&gather->task, step);
    list_insert_last(&shard->scans.requested, &gather->link);
    const bool is_first = shard->scans.requested_bytes == 0;
    gather->charged_bytes =
        sizeof(*gather) + step_bytes(gather) + 2 * (scan->from_bytes + scan->until_bytes);
    shard->scans.requested_bytes += gather->charged_bytes;
    if ((!is_first && shard->scans.requested_bytes > shard->blocks.bytes_max / MEMORY_DIVISOR) ||
        !set_bound(shard, gather, false, (struct key){scan->from, scan->from_bytes}) ||
        !set_bound(shard, gather, true, (struct key){scan->until, scan->until_bytes})) {
        gather_free(shard, gather);
        return false;
    }
    /* Only a poll may complete the page. */
    skip_other_primaries(shard, gather);
    if (gather->is_at_end || wait_ns(shard, gather, now_ns) > 0 || !request_parts(shard, gather)) {
        task_schedule(shard, &gather->task, 0);
    }
    return true;
}

void gathers_init(struct henge_shard *shard) {
    list_init(&shard->scans.requested);
}

void gathers_end_all(struct henge_shard *shard, enum henge_status status) {
    LIST_FOR_EACH(link, &shard->scans.requested) {
        struct gather *gather = LIST_ITEM(link, struct gather, link);
        if (status == HENGE_OK) {
            gather_free(shard, gather);
        } else {
            finish(shard, gather, status);
        }
    }
}
