/* replication/lib/replica/background/jobs.c - executes this shard's part of each order.
 *
 *     FETCH     flush, drop the leftovers, copy from each source that is needed, flush
 *     DELETE    flush, drop
 *     INSPECT   flush, scan
 *     DIGEST    sum up the records that predate replication
 *
 * A fetched record keeps its old version, so a drop that ran late would remove it. A job therefore
 * waits for the earlier ones that overlap it, and its first flush waits for what they have queued.
 * The last flush also makes durable the records that the copies found already present. */
#include "replication/lib/replica/background/stripes.h"

/* A source rejects requests until it has adopted the change's epoch and reached the receiver. The
 * first one is the nearest, and the one that the step was planned for, so it gets this long. */
#define FIRST_SOURCE_NS NS_PER_S

struct job {
    struct task task; /* must be first */
    struct list_link link;
    struct order *order;
    uint64_t first, last;
    bool is_begun;
    uint64_t failures; /* the storage's failure count when the job started */
    struct call *call;
    struct henge_storage_call *scan;
    struct purge *purge;
    struct digest *digest;
    uint32_t source;      /* the one that is being copied */
    uint32_t complete;    /* a bit for each source */
    uint64_t failover_ns; /* until then, the first source is retried */
    struct stripes *copies[HENGE_ROUTE_OWNERS_MAX];
};

/* --- Ending --- */

static void job_reset(struct henge_shard *shard, struct job *job) {
    task_cancel(&job->task);
    call_abandon(&job->call);
    storage_abandon(&job->scan);
    purge_destroy(shard, job->purge);
    job->purge = NULL;
    digest_destroy(shard, job->digest);
    job->digest = NULL;
    for (uint32_t i = 0; i < HENGE_ROUTE_OWNERS_MAX; i++) {
        stripes_destroy(shard, job->copies[i]);
        job->copies[i] = NULL;
    }
    job->source = job->complete = 0;
}

static void job_free(struct henge_shard *shard, struct job *job) {
    job_reset(shard, job);
    list_remove(&job->link);
    blocks_release(&shard->blocks, job, sizeof(*job));
}

static void job_finish(struct henge_shard *shard, struct job *job) {
    struct henge_replica *replica = shard->replica;
    struct order *order = job->order;
    job_free(shard, job);
    shard->has_job_changes = true;
    /* Release: pairs with order_is_finished, after which shard 0 frees the order. */
    if (atomic_fetch_sub_explicit(&order->unfinished, 1, memory_order_acq_rel) == 1) {
        /* Release: pairs with orders_collect. */
        atomic_store_explicit(&replica->has_finished_orders, true, memory_order_release);
        messenger_wake(replica->shards[0]->messenger);
    }
}

static void begin(struct henge_shard *shard, struct task *task);

static void start_over(struct henge_shard *shard, struct job *job) {
    job_reset(shard, job);
    job->task.run = begin;
    task_schedule(shard, &job->task, shard->now_ns + BACKGROUND_RETRY_NS);
}

static void flush(struct henge_shard *shard, struct job *job,
                  void (*ended)(struct henge_shard *, void *, const struct answer *)) {
    job->call = commit_call(shard, commit_open(shard, BATCH_WAIT, 0), ended, job);
    if (job->call == NULL) {
        start_over(shard, job);
    }
}

/* --- Fetching --- */

static void fetch_flushed(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct job *job = owner;
    job->call = NULL;
    if (answer->status == ANSWER_DONE &&
        (job->failures == shard->commit.failures || MUTANT(FETCH_IGNORES_ROLLBACK))) {
        job_finish(shard, job);
    } else {
        start_over(shard, job);
    }
}

static void copy_ended(struct henge_shard *shard, void *owner, bool is_complete);

/* A catch-up may miss a write, because that stays in the list of an owner which has it. */
static bool has_enough_sources(struct henge_shard *shard, const struct job *job) {
    const struct henge_topology_event *event = &job->order->event;
    struct votes votes = {.needed = event->sources_needed, .cast = job->complete};
    for (uint32_t i = 0; i < event->sources_count && event->missed_since == 0; i++) {
        if ((job->complete >> i & 1) != 0 && !stripes_had_verified_source(job->copies[i]) &&
            !MUTANT(UNVERIFIED_SOURCE_COUNTS)) {
            votes.unverified |= 1U << i;
        }
        if (owner_is_available(shard, event->sources[i])) {
            votes.available |= 1U << i;
        }
    }
    return votes_suffice(votes);
}

static void fetch_continue(struct henge_shard *shard, struct task *task) {
    struct job *job = (struct job *)task;
    const struct henge_topology_event *event = &job->order->event;
    if (has_enough_sources(shard, job)) {
        flush(shard, job, fetch_flushed);
        return;
    }
    while ((job->complete >> job->source & 1) != 0) {
        job->source = (job->source + 1) % event->sources_count;
    }
    const struct copy_options options = {.source = event->sources[job->source],
                                         .first = job->first,
                                         .last = job->last,
                                         .epoch = event->epoch,
                                         .is_catch_up = event->missed_since != 0,
                                         .received_bytes = &job->order->received_bytes,
                                         .ended = copy_ended,
                                         .owner = job};
    struct stripes **copy = &job->copies[job->source];
    if (*copy != NULL || (*copy = stripes_create(shard, &options)) != NULL) {
        stripes_run(shard, *copy);
    } else {
        task_schedule(shard, &job->task, shard->now_ns + BACKGROUND_RETRY_NS);
    }
}

static void copy_ended(struct henge_shard *shard, void *owner, bool is_complete) {
    struct job *job = owner;
    job->complete |= (uint32_t)is_complete << job->source;
    if (job->complete != 0 || shard->now_ns >= job->failover_ns) {
        job->source = (job->source + 1) % job->order->event.sources_count;
    }
    task_schedule(shard, &job->task, is_complete ? 0 : shard->now_ns + BACKGROUND_RETRY_NS / 4);
}

/* --- Beginning --- */

static void dropped(struct henge_shard *shard, void *owner, uint64_t removed) {
    struct job *job = owner;
    if (job->order->kind == ORDER_DELETE) {
        COUNT(shard, records_dropped, removed);
        COUNT(shard, ranges_dropped, removed > 0);
        job_finish(shard, job);
    } else {
        const bool is_for_change = job->order->event.drop_before != 0;
        job->failover_ns = is_for_change ? shard->now_ns + FIRST_SOURCE_NS : 0;
        job->task.run = fetch_continue;
        task_schedule(shard, &job->task, 0);
    }
}

static void digested(struct henge_shard *shard, void *owner) {
    job_finish(shard, owner);
}

static void inspected(struct henge_shard *shard, struct henge_storage_call *call) {
    struct job *job = call->owner;
    job->scan = NULL;
    if (call->status != HENGE_OK) {
        start_over(shard, job);
        return;
    }
    if (call->listing->examined > 0) {
        atomic_store_explicit(&job->order->has_records, true, memory_order_relaxed);
    }
    job_finish(shard, job);
}

static void begin_flushed(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct job *job = owner;
    const struct order *order = job->order;
    job->call = NULL;
    job->failures = shard->commit.failures;
    /* Even a failed flush has waited for the queued writes, and the drop may be what frees disk
     * space. */
    (void)answer;
    if (order->kind == ORDER_INSPECT) {
        job->scan = storage_scan(shard, &(struct scan){0, UINT64_MAX, LANE_ALL, .records_max = 1},
                                 0, inspected, job);
        if (job->scan == NULL) {
            start_over(shard, job);
        }
    } else if (order->event.drop_before == 0 ||
               (order->kind == ORDER_FETCH && MUTANT(LEFTOVERS_KEPT))) {
        dropped(shard, job, 0);
    } else {
        const struct purge_options options = {.range = {job->first, job->last},
                                              .drop_before = order->event.drop_before,
                                              .ended = dropped,
                                              .owner = job};
        if ((job->purge = purge_begin(shard, &options)) == NULL) {
            start_over(shard, job);
        }
    }
}

static void saved(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct job *job = owner;
    job->call = NULL;
    if (answer->status != ANSWER_DONE) {
        atomic_store_explicit(&job->order->has_failed, true, memory_order_relaxed);
    }
    job_finish(shard, job);
}

static void begin(struct henge_shard *shard, struct task *task) {
    struct job *job = (struct job *)task;
    if (job->order->kind == ORDER_DIGEST) {
        if ((job->digest = digest_begin(shard, job->order, digested, job)) == NULL) {
            start_over(shard, job);
        }
        return;
    }
    if (job->order->kind != ORDER_SAVE) {
        flush(shard, job, begin_flushed);
        return;
    }
    struct henge_storage_state state = job->order->state;
    state.shard = shard->index;
    struct batch *batch = commit_open(shard, BATCH_SAVE, 0);
    if (batch == NULL || !commit_add_state(shard, batch, &state) ||
        (job->call = commit_call(shard, batch, saved, job)) == NULL) {
        start_over(shard, job);
    }
}

/* --- Orders --- */

static bool job_create(struct henge_shard *shard, struct order *order) {
    struct job *job = blocks_alloc(&shard->blocks, sizeof(*job));
    if (job == NULL) {
        return false;
    }
    /* The topology's ranges never wrap around, but the range of a zeroed event would. */
    const bool has_range = order->kind == ORDER_FETCH || order->kind == ORDER_DELETE;
    *job = (struct job){.order = order,
                        .first = has_range ? order->event.after + 1 : 0,
                        .last = has_range ? order->event.until : UINT64_MAX};
    ASSERT(job->first <= job->last);
    task_init(&job->task, begin);
    list_insert_last(&shard->jobs, &job->link);
    shard->last_order = order->number;
    return true;
}

static bool take_orders(struct henge_shard *shard) {
    struct henge_replica *replica = shard->replica;
    bool has_memory = true;
    pthread_mutex_lock(&replica->lock);
    LIST_FOR_EACH(link, &replica->orders) {
        struct order *order = LIST_ITEM(link, struct order, link);
        /* A FETCH needs a view that is at least as new as its event. */
        has_memory =
            has_memory && (order->number <= shard->last_order ||
                           (order->event.epoch <= shard->epoch && job_create(shard, order)));
    }
    pthread_mutex_unlock(&replica->lock);
    return has_memory;
}

/* Deletions also wait for each other, because they are many and not urgent. */
static bool may_begin(const struct henge_shard *shard, const struct job *job) {
    const enum order_kind kind = job->order->kind;
    for (struct list_link *link = job->link.previous; link != &shard->jobs && kind != ORDER_SAVE;
         link = link->previous) {
        const struct job *earlier = LIST_ITEM(link, struct job, link);
        if ((kind == ORDER_DELETE && earlier->order->kind == ORDER_DELETE) ||
            (earlier->first <= job->last && job->first <= earlier->last &&
             !MUTANT(FETCH_OVERTAKES_DELETE))) {
            return false;
        }
    }
    return true;
}

void jobs_step(struct henge_shard *shard) {
    const uint64_t version = counter_get(&shard->replica->orders_version);
    uint64_t fetches = 0, drops = 0;
    if (version != shard->orders_seen) {
        if (take_orders(shard)) {
            shard->orders_seen = version;
        } else {
            shard_wake_at(shard, shard->now_ns + BACKGROUND_RETRY_NS);
        }
    } else if (!shard->has_job_changes) {
        return;
    }
    LIST_FOR_EACH(link, &shard->jobs) {
        struct job *job = LIST_ITEM(link, struct job, link);
        if (atomic_load_explicit(&job->order->is_cancelled, memory_order_relaxed)) {
            job_finish(shard, job);
            continue;
        }
        fetches += job->order->kind == ORDER_FETCH;
        drops += job->order->kind == ORDER_DELETE;
        if (!job->is_begun && may_begin(shard, job)) {
            job->is_begun = true;
            task_schedule(shard, &job->task, 0);
        }
    }
    counter_set(STAT(shard, fetches_running), fetches);
    counter_set(STAT(shard, drops_pending), drops);
    shard->has_job_changes = false;
}

void jobs_init(struct henge_shard *shard) {
    list_init(&shard->jobs);
}

void jobs_free(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->jobs) {
        job_free(shard, LIST_ITEM(link, struct job, link));
    }
}
