/* services/copier/pulls.c - see pulls.h. */
#include "services/copier/pulls.h"
#include "base/hash.h"
#include "base/min_max.h"
#include <string.h>

enum { PAGES_IN_FLIGHT_MAX = 4 };

/* The fetches of one ring change come in bursts, a round trip apart. */
constexpr uint64_t GATHER_NS = 100 * NS_PER_MS;
constexpr uint64_t GATHER_MAX_NS = 1000 * NS_PER_MS;
/* A pull that fails loses its cursor, so a source that has answered before gets time to recover. */
constexpr uint64_t PATIENCE_NS = 30 * NS_PER_S;
constexpr uint64_t RETRY_NS = 250 * NS_PER_MS;
constexpr uint64_t LOG_NS = 60 * NS_PER_S;

/* Returns the pull that follows the link, or nullptr. */
static struct pull *after(const struct pulls *pulls, const struct list_link *link) {
    return link->next == &pulls->all ? nullptr : LIST_ITEM(link->next, struct pull, link);
}

#define FOR_EACH_PULL(name, pulls)                                                                 \
    for (struct pull *name = after(pulls, &(pulls)->all); name != nullptr;                         \
         name = after(pulls, &name->link))

void pulls_open(struct pulls *pulls, struct copy_context *context) {
    pulls->context = context;
    list_init(&pulls->all);
}

void pulls_free(struct pulls *pulls, struct pull *pull) {
    struct memory *memory = pulls->context->env->memory;
    list_remove(&pull->link);
    memory_release(memory, pull->parts, pull->parts_capacity * sizeof(*pull->parts),
                   HENGE_MEMORY_CORE);
    memory_release(memory, pull, sizeof(*pull), HENGE_MEMORY_CORE);
}

static void release_page(struct pulls *pulls) {
    memory_release(pulls->context->env->memory, pulls->page, pulls->page_capacity,
                   HENGE_MEMORY_CORE);
    pulls->page = nullptr;
    pulls->page_capacity = 0;
}

void pulls_close(struct pulls *pulls) {
    while (!list_is_empty(&pulls->all)) {
        pulls_free(pulls, LIST_ITEM(pulls->all.next, struct pull, link));
    }
    release_page(pulls);
}

/* --- Parts --- */

static bool has_source(const struct pull *pull, struct pull_source source) {
    return pull->source.slot == source.slot && pull->source.generation == source.generation;
}

static struct pull *find_gathering(struct pulls *pulls, struct pull_source source) {
    FOR_EACH_PULL(pull, pulls) {
        if (pull->stage == PULL_GATHERING && has_source(pull, source)) {
            return pull;
        }
    }
    const struct copy_context *context = pulls->context;
    struct pull *pull = memory_alloc_zeroed(context->env->memory, sizeof(*pull), HENGE_MEMORY_CORE);
    if (pull != nullptr) {
        pull->source = source;
        pull->created_ns = context->now_ns;
        list_insert_last(&pulls->all, &pull->link);
    }
    return pull;
}

bool pulls_add(struct pulls *pulls, struct pull_source source, struct part part) {
    const struct copy_context *context = pulls->context;
    struct pull *pull = find_gathering(pulls, source);
    if (pull == nullptr) {
        return false;
    }
    if (!memory_grow_array(context->env->memory, &pull->parts, &pull->parts_capacity,
                           pull->parts_count, PAGE_RANGES_MAX, sizeof(part), HENGE_MEMORY_CORE)) {
        pull->stage = PULL_FAILED;
        return false;
    }
    part.is_complete = true;
    pull->parts[pull->parts_count++] = part;
    if (!context->is_ordered) {
        pull->due_ns = time_earlier(context->now_ns + GATHER_NS, pull->created_ns + GATHER_MAX_NS);
    }
    return true;
}

/* The reply then matches no pull, even if it has already arrived. */
static void abandon_request(struct pulls *pulls, struct pull *pull) {
    if (pull->stage == PULL_AWAITING) {
        (void)!henge_cancel(pulls->context->messenger, pull->request_id);
        pull->stage = PULL_ASKING;
    }
}

void pulls_cancel(struct pulls *pulls, uint32_t job) {
    FOR_EACH_PULL(pull, pulls) {
        for (uint32_t i = 0; i < pull->parts_count; i++) {
            if (pull->parts[i].job == job) {
                pull->parts[i] = pull->parts[--pull->parts_count];
                abandon_request(pulls, pull); /* its page could land after a DELETE */
                pull->stage = pull->parts_count == 0 ? PULL_FAILED : pull->stage;
                break;
            }
        }
    }
}

struct pull *pulls_take_ended(struct pulls *pulls) {
    FOR_EACH_PULL(pull, pulls) {
        if (pull->stage == PULL_READ || pull->stage == PULL_FAILED) {
            return pull;
        }
    }
    if (list_is_empty(&pulls->all)) {
        release_page(pulls);
    }
    return nullptr;
}

/* --- Requests --- */

/* Failures are routine while members start and stop, so only a minute of them is logged. */
static void note_failure(struct pulls *pulls, const struct pull *pull, enum henge_status status) {
    const struct copy_context *context = pulls->context;
    const struct henge_view *view;
    struct henge_member member;
    if (context->now_ns - pulls->failed_ns >= LOG_NS || pulls->log_ns == 0) {
        pulls->log_ns = context->now_ns + LOG_NS;
    }
    pulls->failed_ns = context->now_ns;
    if (context->now_ns < pulls->log_ns) {
        return;
    }
    pulls->log_ns += LOG_NS;
    henge_reader_begin(context->reader, &view);
    if (henge_members_by_slot(view, pull->source.slot, &member) == HENGE_OK) {
        log_write(context->env->log, HENGE_LOG_WARN,
                  "%s: copying has kept failing for a minute, most recently from %s (%s). Check "
                  "that it runs a copier, and can deliver a page within ten seconds",
                  context->env->config->name, member.name, henge_status_text(status));
    }
    henge_reader_end(context->reader);
}

static void retry_or_fail(struct pulls *pulls, struct pull *pull, enum henge_status status) {
    const uint64_t now_ns = pulls->context->now_ns;
    note_failure(pulls, pull, status);
    const bool has_hope = pull->answered_ns != 0 && now_ns - pull->answered_ns < PATIENCE_NS;
    pull->stage = has_hope ? PULL_ASKING : PULL_FAILED;
    pull->due_ns = now_ns + RETRY_NS;
}

static void prepare_request(struct pulls *pulls, const struct pull *pull) {
    struct page_request *request = &pulls->request;
    request->store = pulls->context->store;
    request->has_digest = false;
    request->digest = 0;
    memcpy(request->cursor, pull->cursor, sizeof(pull->cursor));
    request->ranges_count = pull->parts_count;
    for (uint32_t i = 0; i < pull->parts_count; i++) {
        request->ranges[i] = pull->parts[i].range;
    }
}

static void send_request(struct pulls *pulls, struct pull *pull) {
    uint8_t bytes[PAGE_REQUEST_BYTES_MAX];
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = pull->source.slot,
                                          .generation = pull->source.generation,
                                          .timeout_ms = HENGE_PAGE_DEADLINE_MS,
                                          .payload = bytes,
                                          .payload_bytes =
                                              page_request_encode(&pulls->request, bytes)};
    const enum henge_status status =
        henge_request(pulls->context->messenger, &message, &pull->request_id);
    if (status == HENGE_OK) {
        pull->stage = PULL_AWAITING;
        pull->asked_ns = pulls->context->now_ns;
    } else if (status == HENGE_GONE || status == HENGE_NOT_FOUND) {
        pull->stage = PULL_FAILED; /* the source has died, left or restarted */
    } else {
        retry_or_fail(pulls, pull, status);
    }
}

/* A source is read by one pull at a time, so that the next one gathers more ranges meanwhile. */
static bool is_queued(const struct pulls *pulls, const struct pull *pull) {
    FOR_EACH_PULL(earlier, pulls) {
        if (earlier == pull || has_source(earlier, pull->source)) {
            return earlier != pull;
        }
    }
    return false;
}

static uint32_t count_in_flight(const struct pulls *pulls) {
    uint32_t count = 0;
    FOR_EACH_PULL(pull, pulls) {
        count += pull->stage == PULL_AWAITING;
    }
    return count;
}

bool pulls_ask(struct pulls *pulls, uint64_t *due_ns, struct henge_task *task_out) {
    const struct copy_context *context = pulls->context;
    const uint64_t allowed_ns = context->now_ns + meter_wait_ns(&context->meter, INCOMING);
    uint32_t in_flight = count_in_flight(pulls);
    FOR_EACH_PULL(pull, pulls) {
        if (in_flight == PAGES_IN_FLIGHT_MAX) {
            break;
        }
        if (pull->stage > PULL_ASKING ||
            (pull->stage == PULL_GATHERING && is_queued(pulls, pull))) {
            continue;
        }
        const uint64_t ready_ns = time_later(pull->due_ns, allowed_ns);
        if (ready_ns > context->now_ns) {
            *due_ns = time_earlier(*due_ns, ready_ns);
            continue;
        }
        pull->stage = PULL_ASKING;
        prepare_request(pulls, pull);
        if (context->is_ordered) {
            pulls->current = pull;
            range_set_assign(&pulls->set, &pulls->request);
            range_set_begin_task(&pulls->set, HENGE_TASK_SCAN, pull->cursor, task_out);
            return true;
        }
        send_request(pulls, pull);
        if (pull->stage == PULL_AWAITING) {
            in_flight++;
        } else {
            *due_ns = context->now_ns;
        }
    }
    return false;
}

/* --- Replies --- */

static struct pull *find_awaiting(const struct pulls *pulls, uint64_t request_id) {
    FOR_EACH_PULL(pull, pulls) {
        if (pull->stage == PULL_AWAITING && pull->request_id == request_id) {
            return pull;
        }
    }
    return nullptr;
}

/* The messenger's copy does not survive the request for the next page. */
static bool keep_page(struct pulls *pulls, const struct henge_message_event *event, size_t bytes) {
    if (bytes > pulls->page_capacity) {
        const size_t capacity = max_of(bytes, (size_t)2 * PAGE_BYTES);
        release_page(pulls);
        pulls->page = memory_alloc(pulls->context->env->memory, capacity, HENGE_MEMORY_CORE);
        if (pulls->page == nullptr) {
            return false;
        }
        pulls->page_capacity = capacity;
    }
    memcpy(pulls->page, (const char *)event->payload + PAGE_REPLY_HEADER_BYTES, bytes);
    return true;
}

static void advance(struct pulls *pulls, struct pull *pull, const struct page_reply *reply) {
    meter_count(&pulls->context->meter, INCOMING, reply->page_bytes, reply->kind == PAGE_FOLLOWS);
    for (uint32_t i = 0; i < pull->parts_count; i++) {
        pull->parts[i].is_complete &= page_is_complete(reply, i);
    }
    memcpy(pull->cursor, reply->cursor, sizeof(pull->cursor));
    pull->stage = reply->is_finished ? PULL_READ : PULL_ASKING;
}

static void begin_merge(struct pulls *pulls, const struct pull *pull,
                        const struct page_reply *reply, struct henge_task *task_out) {
    pulls->set.count = 0;
    for (uint32_t i = 0; i < pull->parts_count; i++) {
        if (page_is_complete(reply, i)) {
            pulls->set.all[pulls->set.count++] = pull->parts[i].range;
        }
    }
    range_set_begin_task(&pulls->set, HENGE_TASK_MERGE, pull->cursor, task_out);
    task_out->page = pulls->page;
    task_out->page_bytes = reply->page_bytes;
}

bool pulls_receive(struct pulls *pulls, const struct henge_message_event *event,
                   struct henge_task *task_out) {
    const uint64_t now_ns = env_now_ns(pulls->context->env);
    struct pull *pull = find_awaiting(pulls, event->id);
    struct page_reply reply;
    if (pull == nullptr) {
        return false;
    }
    if (event->status != HENGE_OK ||
        !page_reply_decode(event->payload, event->payload_bytes, &reply)) {
        retry_or_fail(pulls, pull, event->status != HENGE_OK ? event->status : HENGE_UNSUPPORTED);
        return false;
    }
    pull->answered_ns = now_ns;
    pull->is_paused = reply.kind == PAGE_PAUSED;
    pull->stage = PULL_ASKING;
    if (reply.kind == PAGE_LIMITED || reply.kind == PAGE_PAUSED) {
        pull->due_ns = now_ns + reply.wait_ms * NS_PER_MS;
        return false;
    }
    /* The engine may have dropped a tombstone for one of the records of an old page. */
    if (now_ns - pull->asked_ns >= HENGE_PAGE_DEADLINE_MS * NS_PER_MS) {
        note_failure(pulls, pull, HENGE_TIMEOUT);
        return false;
    }
    const bool has_records = reply.kind == PAGE_FOLLOWS && reply.page_bytes > 0;
    if (has_records && !keep_page(pulls, event, reply.page_bytes)) {
        retry_or_fail(pulls, pull, HENGE_NO_MEMORY);
        return false;
    }
    advance(pulls, pull, &reply);
    if (has_records) {
        pulls->current = pull;
        begin_merge(pulls, pull, &reply, task_out);
    }
    return has_records;
}

void pulls_end_task(struct pulls *pulls, const struct henge_task *task) {
    struct pull *pull = pulls->current;
    pulls->current = nullptr;
    if (task->type == HENGE_TASK_SCAN) {
        pulls->request.has_digest = !task->has_failed && task->page != nullptr;
        pulls->request.digest =
            pulls->request.has_digest ? hash64(task->page, task->page_bytes) : 0;
        send_request(pulls, pull);
    } else if (task->has_failed) {
        abandon_request(pulls, pull);
        pull->stage = PULL_FAILED;
    }
}

static bool is_urgent(const struct pull *pull) {
    for (uint32_t i = 0; i < pull->parts_count; i++) {
        if (pull->parts[i].is_urgent) {
            return true;
        }
    }
    return false;
}

uint32_t pulls_find_pause(const struct pulls *pulls, uint32_t self) {
    const bool is_paused = meter_is_paused(&pulls->context->meter);
    FOR_EACH_PULL(pull, pulls) {
        if (is_paused && is_urgent(pull)) {
            return self;
        }
        for (const struct pull *queued = pull; !is_paused && pull->is_paused && queued != nullptr;
             queued = after(pulls, &queued->link)) {
            if (has_source(queued, pull->source) && is_urgent(queued)) {
                return pull->source.slot;
            }
        }
    }
    return HENGE_NO_SLOT;
}
