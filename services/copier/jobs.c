/* services/copier/jobs.c - see jobs.h. */
#include "services/copier/jobs.h"
#include "base/assert.h"
#include "base/min_max.h"

/* Starting over repeats the scans of the sources that did answer, so it becomes rarer. */
constexpr uint64_t BACKOFF_FIRST_NS = 100 * NS_PER_MS;
constexpr uint64_t BACKOFF_LAST_NS = 5 * NS_PER_S;

bool jobs_open(struct jobs *jobs, struct pulls *pulls, uint32_t capacity) {
    struct copy_context *context = pulls->context;
    *jobs = (struct jobs){.context = context,
                          .pulls = pulls,
                          .all = memory_alloc_array(context->env->memory, capacity,
                                                    sizeof(struct job), HENGE_MEMORY_CORE),
                          .capacity = capacity,
                          .retry_ns = TIME_NEVER};
    return jobs->all != nullptr;
}

void jobs_close(struct jobs *jobs) {
    if (jobs->all != nullptr) {
        memory_release(jobs->context->env->memory, jobs->all, jobs->capacity * sizeof(struct job),
                       HENGE_MEMORY_CORE);
    }
}

static uint32_t index_of(const struct jobs *jobs, const struct job *job) {
    return (uint32_t)(job - jobs->all);
}

static struct job *find(const struct jobs *jobs, uint64_t id) {
    for (uint32_t i = 0; i < jobs->capacity; i++) {
        if (jobs->all[i].fetch.event.id == id) {
            return &jobs->all[i];
        }
    }
    return nullptr;
}

static void cancel_parts(struct jobs *jobs, const struct job *job) {
    if (job->wanted != job->ended) {
        pulls_cancel(jobs->pulls, index_of(jobs, job));
    }
}

static void end(struct jobs *jobs, struct job *job) {
    cancel_parts(jobs, job);
    *job = (struct job){};
}

static void postpone(struct jobs *jobs, struct job *job) {
    job->backoff_ns = min_of(2 * job->backoff_ns + BACKOFF_FIRST_NS, BACKOFF_LAST_NS);
    job->retry_ns = jobs->context->now_ns + job->backoff_ns;
    jobs->retry_ns = time_earlier(jobs->retry_ns, job->retry_ns);
}

/* A source that cannot be queued counts as failed. */
static void want(struct jobs *jobs, struct job *job, uint32_t source) {
    const struct henge_transfer_event *event = &job->fetch.event;
    const struct pull_source member = {event->sources[source], job->generations[source]};
    const struct part part = {.range = range_of_event(event),
                              .job = index_of(jobs, job),
                              .source = (uint8_t)source,
                              .is_urgent = event->is_owned};
    if ((job->wanted & 1U << source) == 0) {
        job->wanted |= 1U << source;
        if (member.generation == 0 || !pulls_add(jobs->pulls, member, part)) {
            job->ended |= 1U << source;
        }
    }
}

/* Reports to the fetch what has become of its sources, in the order in which it asks for them. */
static void advance(struct jobs *jobs, struct job *job) {
    while ((job->awaited & ~job->ended) == 0) {
        uint32_t slot, source = 0;
        if ((job->awaited & job->read) != 0) {
            henge_fetch_source_read(&job->fetch, (job->awaited & job->complete) != 0);
        }
        const enum henge_status status =
            henge_fetch_next(&job->fetch, jobs->context->transfers, &slot);
        if (status == HENGE_BUSY) {
            postpone(jobs, job);
            return;
        }
        if (status != HENGE_OK) {
            end(jobs, job);
            return;
        }
        while (job->fetch.event.sources[source] != slot) {
            source++;
        }
        job->awaited = 1U << source;
        want(jobs, job, source);
    }
}

static bool has_too_few_copies(const struct henge_transfer_event *event) {
    return event->sources_complete < event->sources_needed;
}

static void begin(struct jobs *jobs, struct job *job, const struct henge_transfer_event *event) {
    const struct henge_view *view;
    cancel_parts(jobs, job);
    *job = (struct job){.backoff_ns = job->backoff_ns};
    henge_fetch_begin(&job->fetch, event);
    henge_reader_begin(jobs->context->reader, &view);
    for (uint32_t i = 0; i < event->sources_count; i++) {
        struct henge_member member;
        if (henge_members_by_slot(view, event->sources[i], &member) == HENGE_OK) {
            job->generations[i] = member.generation;
        }
    }
    henge_reader_end(jobs->context->reader);
    /* These are certain to be read, so one scan of each serves all jobs. An ordered store reads
     * them in turn instead, because it then has most of the second one's pages. */
    const uint32_t certain =
        has_too_few_copies(event) ? event->sources_count : event->sources_needed;
    for (uint32_t i = 0; !jobs->context->is_ordered && i < certain; i++) {
        want(jobs, job, i);
    }
    advance(jobs, job);
}

void jobs_take_event(struct jobs *jobs, const struct henge_transfer_event *event) {
    const bool is_new = event->type == HENGE_TRANSFER_FETCH;
    struct job *job = find(jobs, is_new ? 0 : event->id);
    if (is_new) {
        ASSERT(job != nullptr);
        begin(jobs, job, event);
    } else if (job != nullptr) {
        end(jobs, job);
    }
}

static void retry(struct jobs *jobs, struct job *job) {
    struct henge_transfer_event event;
    if (henge_transfers_find(jobs->context->transfers, job->fetch.event.id, &event) != HENGE_OK) {
        end(jobs, job);
    } else if (job->read == job->wanted && has_too_few_copies(&event) && event.sources_down > 0) {
        postpone(jobs, job); /* it waits for a holder, and reading the others again cannot help */
    } else {
        begin(jobs, job, &event);
    }
}

static void take_pull(struct jobs *jobs, struct pull *pull) {
    list_remove(&pull->link); /* so that a job that ends does not change its parts */
    for (uint32_t i = 0; i < pull->parts_count; i++) {
        const struct part *part = &pull->parts[i];
        struct job *job = &jobs->all[part->job];
        const uint32_t source = 1U << part->source;
        job->ended |= source;
        job->read |= pull->stage == PULL_READ ? source : 0;
        job->complete |= part->is_complete ? source : 0;
        if (job->awaited == source) {
            advance(jobs, job);
        }
    }
    pulls_free(jobs->pulls, pull);
}

bool jobs_advance(struct jobs *jobs) {
    const uint64_t now_ns = jobs->context->now_ns;
    bool has_worked = false;
    for (struct pull *pull; (pull = pulls_take_ended(jobs->pulls)) != nullptr; has_worked = true) {
        take_pull(jobs, pull);
    }
    if (now_ns < jobs->retry_ns) {
        return has_worked;
    }
    jobs->retry_ns = TIME_NEVER;
    for (struct job *job = jobs->all; job < jobs->all + jobs->capacity; job++) {
        if (job->retry_ns > now_ns) {
            jobs->retry_ns = time_earlier(jobs->retry_ns, job->retry_ns);
        } else if (job->retry_ns != 0) {
            retry(jobs, job);
        }
    }
    return true;
}
