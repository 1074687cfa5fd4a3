/* tree_jobs.c - see tree_jobs.h. */
#include "membership/protocol/dissemination/tree_jobs.h"
#include "membership/state/node_state.h"
#include "membership/wire/wire.h"

/* A delegate answers BUSY after this fraction of a repeat interval. */
enum { HOLD_DIVISOR = 4 };

static struct tree_job *job_of(const struct list_link *link) {
    return LIST_ITEM(link, struct tree_job, link);
}

/* Creating and freeing. */

void tree_jobs_init(struct tree_jobs *jobs, const struct node_state *state) {
    const struct membership_settings *settings = &state->settings;
    *jobs = (struct tree_jobs){
        .sender.packets = token_bucket_of(settings->packets_per_s, settings->packets_burst)};
    list_init(&jobs->active);
}

static struct tree_job *job_create(struct tree_jobs *jobs, struct node_state *state,
                                   enum tree_job_kind kind, const struct wire_tree *request) {
    struct tree_job *job = jobs->count < TREE_JOBS_MAX
                               ? memory_alloc(state->memory, sizeof(*job) + request->updates_bytes,
                                              HENGE_MEMORY_MEMBER)
                               : NULL;
    if (job == NULL) {
        return NULL;
    }
    *job = (struct tree_job){
        .kind = kind, .request = *request, .started_ns = state->now_ns, .busy_ns = TIME_NEVER};
    job->request.updates = memcpy(job->updates, request->updates, request->updates_bytes);
    list_init(&job->deliveries);
    list_insert_last(&jobs->active, &job->link);
    jobs->count++;
    return job;
}

static void job_free(struct tree_jobs *jobs, struct node_state *state, struct tree_job *job) {
    while (!list_is_empty(&job->deliveries)) {
        tree_delivery_free(state, tree_delivery_of(job->deliveries.next));
    }
    list_remove(&job->link);
    jobs->count--;
    memory_release(state->memory, job, sizeof(*job) + job->request.updates_bytes,
                   HENGE_MEMORY_MEMBER);
}

void tree_jobs_deinit(struct tree_jobs *jobs, struct node_state *state) {
    while (!list_is_empty(&jobs->active)) {
        job_free(jobs, state, job_of(jobs->active.next));
    }
}

bool tree_jobs_submit(struct tree_jobs *jobs, struct node_state *state, uint32_t slot,
                      uint64_t failed) {
    struct update update;
    if (!tree_update_of(state, slot, &update)) {
        return true; /* there is nothing to send */
    }
    uint8_t bytes[MESSAGE_BYTES_MAX];
    struct bytes_writer writer = bytes_writer_of(bytes, sizeof(bytes));
    wire_update_put(&writer, &update);
    const struct wire_tree request = {.kind = TREE_SUBMIT,
                                      .id = member_at(state, slot)->record->share,
                                      .members = (uint16_t)table_size(&state->table),
                                      .round_trip_ms = jobs->round_trip_ms,
                                      .count = 1,
                                      .updates = bytes,
                                      .updates_bytes = bytes_written(&writer)};
    struct tree_job *job = job_create(jobs, state, JOB_SUBMISSION, &request);
    if (job == NULL) {
        return false;
    }
    job->peer = update.name_hash;
    const uint64_t head = tree_pick_head(state, NO_TARGET);
    return tree_delivery_add(state, job, (struct tree_piece){.members = request.members},
                             head == failed ? tree_pick_head(state, head) : head);
}

bool tree_jobs_watch(struct tree_jobs *jobs, struct node_state *state,
                     const struct incoming_message *incoming, const struct wire_tree *request) {
    uint64_t names[MESSAGE_UPDATES_MAX];
    for (uint32_t i = 0; i < incoming->noted; i++) {
        names[i] = incoming->checked[i].name_hash;
    }
    const struct wire_tree check = {.kind = TREE_CHECK,
                                    .id = request->id,
                                    .round_trip_ms = request->round_trip_ms,
                                    .updates = (const uint8_t *)names,
                                    .updates_bytes = incoming->noted * sizeof(*names)};
    const bool is_relayed = (request->flags & TREE_RELAYED) != 0;
    const uint64_t sender = incoming->header.source_name_hash;
    struct tree_job *job = job_create(jobs, state, JOB_WATCH, &check);
    if (job == NULL) {
        return false;
    }
    job->peer = is_relayed ? request->peer : sender;
    jobs->sender.proven_relay = is_relayed ? sender : jobs->sender.proven_relay;
    if (!tree_delivery_add(state, job, (struct tree_piece){.members = 0}, job->peer)) {
        return false;
    }
    /* Usually the head has finished by then, and one CHECK is enough. */
    tree_delivery_of(job->deliveries.next)->due_ns +=
        TREE_BATCH_REPEATS * tree_interval_ns(state) + request->round_trip_ms * NS_PER_MS;
    return true;
}

bool tree_jobs_delegate(struct tree_jobs *jobs, struct node_state *state,
                        const struct wire_tree *request, const struct tree_requester *requester,
                        const struct tree_split *split) {
    struct tree_job *job = job_create(jobs, state, JOB_RANGE, request);
    if (job == NULL) {
        return false;
    }
    job->request.flags &= (uint8_t)~TREE_WATCH;
    job->requester = *requester;
    job->busy_ns = state->now_ns + tree_interval_ns(state) / HOLD_DIVISOR;
    tree_delivery_add_pieces(state, job, split);
    return true;
}

/* The range keeps its start when the root is replaced, so the delegates see the same requests. */
static struct tree_job *start_batch(struct tree_jobs *jobs, struct tree_scope scope,
                                    const struct tree_batch *batch) {
    struct tree_job *job = job_create(jobs, scope.state, JOB_BATCH, &batch->request);
    if (job != NULL) {
        const struct tree_lane *lane = &scope.head->lanes[batch->lane];
        const uint64_t root = tree_pick_root(scope.state, lane->zone, lane->silent_root);
        const struct tree_piece whole = {{root, UINT64_MAX}, batch->request.members};
        job->batch = batch->number;
        job->since = batch->since;
        job->lane = batch->lane;
        tree_job_note_round_trip(job, lane->window.round_trip_ns);
        (void)tree_delivery_add(scope.state, job, whole, root);
    }
    return job;
}

/* Jobs. */

/* The head has failed, perhaps before it has reached all zones. Its records go through this zone's
 * head, so that its windows apply. */
static void take_over(struct tree_jobs *jobs, struct node_state *state,
                      const struct tree_job *job) {
    for (size_t at = 0; at < job->request.updates_bytes; at += sizeof(uint64_t)) {
        uint64_t name_hash;
        memcpy(&name_hash, &job->updates[at], sizeof(name_hash));
        (void)tree_jobs_submit(jobs, state, table_find(&state->table, name_hash), job->peer);
    }
}

/* A silent member has probably failed. But if most others needed repeats too, the fault may be this
 * node's, so its requester had better try. */
static void job_end(struct tree_jobs *jobs, struct tree_scope scope) {
    struct tree_job *job = scope.job;
    if (job->kind == JOB_WATCH && job->has_missed) {
        take_over(jobs, scope.state, job);
    }
    while (!list_is_empty(&job->deliveries)) {
        job->has_missed = true;
        tree_delivery_end(scope, tree_delivery_of(job->deliveries.next));
    }
    if (job->kind == JOB_RANGE) {
        const bool declines =
            job->lacked_memory || (job->has_missed && 2 * job->prompt < job->asked);
        tree_finish(&jobs->finished, scope.state, &job->requester,
                    declines ? TREE_DECLINED : TREE_DONE);
    }
    job_free(jobs, scope.state, job);
}

/* Returns when the job is next due. */
static uint64_t job_step(struct tree_jobs *jobs, struct tree_scope scope) {
    struct tree_job *job = scope.job;
    const uint64_t now_ns = scope.state->now_ns;
    const uint64_t expires_ns =
        job->started_ns + TREE_DELIVERY_PERIODS * scope.state->settings.probe_period_ns;
    uint64_t due_ns = expires_ns;
    /* A bypass appends deliveries, which this loop then sends. */
    for (struct list_link *link = job->deliveries.next;
         link != &job->deliveries && now_ns < expires_ns;) {
        struct tree_delivery *delivery = tree_delivery_of(link);
        const uint32_t copies = delivery->copies;
        const bool continues = delivery->due_ns > now_ns || tree_delivery_step(scope, delivery);
        link = link->next;
        /* When tokens are short, the deliveries take turns. */
        if (delivery->copies != copies) {
            list_remove(&delivery->link);
            list_insert_last(&job->deliveries, &delivery->link);
        }
        if (continues) {
            due_ns = time_earlier(due_ns, delivery->due_ns);
        } else {
            tree_delivery_end(scope, delivery);
        }
    }
    if (list_is_empty(&job->deliveries) || now_ns >= expires_ns) {
        const bool takes_over = job->kind == JOB_WATCH && job->has_missed;
        job_end(jobs, scope);
        return takes_over ? now_ns : TIME_NEVER;
    }
    if (job->busy_ns <= now_ns) {
        tree_answer(scope.state, &job->requester, TREE_BUSY);
        job->busy_ns = TIME_NEVER;
    }
    return time_earlier(due_ns, job->busy_ns);
}

static uint64_t oldest_batch(const struct tree_jobs *jobs) {
    for (const struct list_link *link = jobs->active.next; link != &jobs->active;
         link = link->next) {
        if (job_of(link)->kind == JOB_BATCH) {
            return job_of(link)->batch;
        }
    }
    return UINT64_MAX;
}

uint64_t tree_jobs_step(struct tree_jobs *jobs, struct tree_head *head, struct node_state *state) {
    struct tree_scope scope = {&jobs->sender, head, state, NULL};
    uint64_t due_ns = TIME_NEVER;
    for (struct list_link *link = jobs->active.next; link != &jobs->active;) {
        scope.job = job_of(link);
        link = link->next;
        due_ns = time_earlier(due_ns, job_step(jobs, scope));
    }
    /* A batch is packed only if it can be sent, because only that takes space in its window. */
    struct tree_batch batch;
    while (head->waiting != 0 && jobs->count < TREE_JOBS_MAX) {
        if (!token_bucket_has(&jobs->sender.packets, state->now_ns)) {
            due_ns = time_earlier(due_ns, token_bucket_ready(&jobs->sender.packets));
            break;
        }
        if (!tree_head_next_batch(head, state, &batch, &due_ns)) {
            break;
        }
        scope.job = start_batch(jobs, scope, &batch);
        if (scope.job == NULL || scope.job->lacked_memory) {
            tree_head_stuck(head, state); /* so that the origins ask another head */
        }
        due_ns = scope.job != NULL ? time_earlier(due_ns, job_step(jobs, scope)) : due_ns;
    }
    tree_head_finish(head, state, &jobs->finished, oldest_batch(jobs));
    return due_ns;
}

/* Messages. */

bool tree_jobs_repeated(struct tree_jobs *jobs, const struct node_state *state,
                        const struct tree_requester *requester) {
    for (struct list_link *link = jobs->active.next; link != &jobs->active; link = link->next) {
        struct tree_job *job = job_of(link);
        if (job->kind == JOB_RANGE && job->requester.key == requester->key) {
            job->requester = *requester;
            job->busy_ns = TIME_NEVER;
            tree_answer(state, requester, TREE_BUSY);
            return true;
        }
    }
    return false;
}

/* A root that has taken on the batch finishes it without the head. */
static bool has_root(const struct tree_job *job) {
    return list_is_empty(&job->deliveries) || tree_delivery_of(job->deliveries.next)->was_answered;
}

enum tree_kind tree_jobs_check(const struct tree_jobs *jobs, const struct tree_head *head,
                               uint64_t id) {
    const uint64_t batch = id - head->id_base;
    if (batch == 0 || batch > head->batches) {
        return TREE_DECLINED; /* it was sent by an earlier process */
    }
    bool is_pending = tree_head_has_unsent(head, batch);
    for (const struct list_link *link = jobs->active.next; link != &jobs->active;
         link = link->next) {
        const struct tree_job *job = job_of(link);
        is_pending |= job->kind == JOB_BATCH && job->since < batch && !has_root(job);
    }
    return is_pending ? TREE_BUSY : TREE_DONE;
}

/* Returns NULL if no delivery waits for this key. */
static struct tree_delivery *find_delivery(const struct tree_jobs *jobs, uint64_t key,
                                           struct tree_job **job_out) {
    const struct list_link *active = &jobs->active;
    for (struct list_link *link = active->next; link != active; link = link->next) {
        *job_out = job_of(link);
        const struct list_link *deliveries = &(*job_out)->deliveries;
        for (struct list_link *item = deliveries->next; item != deliveries; item = item->next) {
            if (tree_delivery_of(item)->key == key) {
                return tree_delivery_of(item);
            }
        }
    }
    return NULL;
}

bool tree_jobs_answered(struct tree_jobs *jobs, struct tree_head *head, struct node_state *state,
                        const struct wire_tree *answer, uint64_t sender) {
    struct tree_scope scope = {&jobs->sender, head, state, NULL};
    tree_sender_note_answer(&jobs->sender, state, answer, sender);
    struct tree_delivery *delivery = find_delivery(jobs, answer->id, &scope.job);
    return delivery != NULL && tree_delivery_answered(scope, delivery, answer, sender);
}
