/* handlers.c - see handlers.h.
 *
 *     setting         HENGE_EVENT
 *     on_join         member-joined, or member-updated after a quick restart
 *     on_leave        member-left or member-evicted, or member-removed if it was dead
 *     on_failure      member-failed
 *     on_ring_change  topology-changed
 *
 * A reload also applies to the events that are queued. A full queue drops its oldest event. At
 * shutdown, queued events get 2 seconds to finish, unless a second signal arrives. */
#include "admin/events/handlers.h"
#include "admin/common/clock.h"
#include "admin/common/json_tools.h"
#include "admin/events/handler_process.h"
#include "admin/support/log.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

enum { VARIABLES_MAX = 12, URGENCY_CHECK_MS = 5 };

/* The command is chosen when the job runs, so that a reload also applies to queued events. */
struct job {
    enum handler_kind kind;
    char command[HANDLER_COMMAND_BYTES]; /* this and timeout_ms are set by job_await */
    char subject[HENGE_NAME_BYTES + 32]; /* for the log: "member-failed n3" */
    char *environment[VARIABLES_MAX + 1];
    size_t variables_count;
    char *input;
    uint32_t timeout_ms;
};

struct handler_queue {
    pthread_t thread;
    const struct henge_log *log;
    _Atomic uint64_t cancel_ms; /* UINT64_MAX until the daemon shuts down */
    atomic_bool has_finished;
    pthread_mutex_t lock; /* protects the fields below */
    pthread_cond_t changed;
    struct handler_options options;
    struct job *jobs[HANDLER_QUEUE_MAX];
    size_t first;
    struct handler_counts counts; /* `dropped` is kept in struct handlers */
};

/* HANDLER_KINDS if no handler applies. */
static enum handler_kind kind_of_event(const struct henge_event *event) {
    switch (event->type) {
    case HENGE_MEMBER_JOINED:
        return HANDLER_JOIN;
    case HENGE_MEMBER_UPDATED: /* a restart before the member was declared dead */
        return event->cause == HENGE_CAUSE_RESTARTED ? HANDLER_JOIN : HANDLER_KINDS;
    case HENGE_MEMBER_LEFT:
    case HENGE_MEMBER_EVICTED:
    case HENGE_MEMBER_REMOVED:
        return HANDLER_LEAVE;
    case HENGE_MEMBER_FAILED:
        return HANDLER_FAILURE;
    case HENGE_RING_CHANGED:
        return HANDLER_RING;
    default:
        return HANDLER_KINDS;
    }
}

enum handler_kind handler_for_event(const struct handler_options *options,
                                    const struct henge_event *event) {
    const enum handler_kind kind = kind_of_event(event);
    return kind != HANDLER_KINDS && options->commands[kind][0] != '\0' ? kind : HANDLER_KINDS;
}

/* ---- jobs ---- */

static void job_destroy(struct job *job) {
    if (job != NULL) {
        for (size_t i = 0; i < job->variables_count; i++) {
            free(job->environment[i]);
        }
        free(job->input);
        free(job);
    }
}

/* The environment is built from scratch, because the daemon's may contain the cluster key. */
static bool environment_build(struct job *job, const struct admin_options *options,
                              const json_t *event) {
    const char *path = getenv("PATH");
    const json_t *member = json_object_get(event, "member");
    const char *const variables[][2] = {
        {"PATH", path != NULL ? path : "/usr/local/bin:/usr/bin:/bin"},
        {"HENGE_CONTROL", options->control},
        {"HENGE_SELF", options->config.name},
        {"HENGE_EVENT", json_text(event, "event", "")},
        {"HENGE_MEMBER", json_text(event, "name", "")},
        {"HENGE_MEMBER_ADDRESS", json_text(event, "address", "")},
        {"HENGE_MEMBER_ZONE", json_text(member, "zone", "")},
        {"HENGE_MEMBER_ROLE", json_text(member, "role", "")},
        {"HENGE_REASON", json_text(event, "reason", "")},
        {"HENGE_RING_FINGERPRINT", json_text(event, "ring_fingerprint", "")}};
    static_assert(sizeof(variables) / sizeof(variables[0]) <= VARIABLES_MAX, "the array fits");
    for (size_t i = 0; i < sizeof(variables) / sizeof(variables[0]); i++) {
        char *variable;
        if (asprintf(&variable, "%s=%s", variables[i][0], variables[i][1]) < 0) {
            return false;
        }
        job->environment[job->variables_count++] = variable;
    }
    return true;
}

/* NULL if memory runs out. */
static struct job *job_create(const struct admin_options *options, enum handler_kind kind,
                              const json_t *event) {
    struct job *job = calloc(1, sizeof(*job));
    if (job == NULL) {
        return NULL;
    }
    size_t bytes;
    const char *name = json_text(event, "name", "");
    job->kind = kind;
    snprintf(job->subject, sizeof(job->subject), "%s%s%s", json_text(event, "event", ""),
             name[0] != '\0' ? " " : "", name);
    job->input = json_line(event, &bytes);
    if (job->input == NULL || !environment_build(job, options, event)) {
        job_destroy(job);
        return NULL;
    }
    return job;
}

static bool is_success(const struct handler_result *result) {
    return result->outcome == HANDLER_EXITED && result->code == 0;
}

static void result_log(const struct job *job, struct handler_result *result) {
    char what[128] = "was terminated because the node is shutting down";
    if (result->outcome == HANDLER_EXITED) {
        snprintf(what, sizeof(what), "exited with status %d", result->code);
    } else if (result->outcome == HANDLER_SIGNALED) {
        snprintf(what, sizeof(what), "was killed by signal %d", result->code);
    } else if (result->outcome == HANDLER_NOT_STARTED) {
        snprintf(what, sizeof(what), "could not be started: %s", strerror(result->code));
    } else if (result->outcome == HANDLER_ABORTED) {
        snprintf(what, sizeof(what), "was killed because henged received a second signal");
    } else if (result->outcome == HANDLER_TIMED_OUT) {
        snprintf(what, sizeof(what), "timed out after %" PRIu32 " ms (handler_timeout_ms)",
                 job->timeout_ms);
    }
    for (size_t end = strlen(result->output); end > 0 && result->output[end - 1] == '\n'; end--) {
        result->output[end - 1] = '\0';
    }
    admin_log(is_success(result) ? HENGE_LOG_DEBUG : HENGE_LOG_WARN, "handler %.*s for %s %s%s%s",
              (int)strcspn(job->command, " \t"), job->command, job->subject, what,
              result->output[0] != '\0' ? "; output: " : "", result->output);
}

/* ---- the handler thread ---- */

/* The caller holds the lock, and the queue is not empty. */
static struct job *job_take(struct handler_queue *queue) {
    struct job *job = queue->jobs[queue->first];
    queue->first = (queue->first + 1) % HANDLER_QUEUE_MAX;
    queue->counts.queued--;
    return job;
}

/* Waits for the next job. NULL: the daemon is shutting down. */
static struct job *job_await(struct handler_queue *queue) {
    pthread_mutex_lock(&queue->lock);
    while (queue->counts.queued == 0 && queue->cancel_ms == UINT64_MAX) {
        pthread_cond_wait(&queue->changed, &queue->lock);
    }
    struct job *job =
        queue->counts.queued > 0 && clock_ms() < queue->cancel_ms ? job_take(queue) : NULL;
    if (job != NULL) {
        memcpy(job->command, queue->options.commands[job->kind], sizeof(job->command));
        job->timeout_ms = handler_timeout_ms(&queue->options);
    }
    pthread_mutex_unlock(&queue->lock);
    return job;
}

static void *thread_main(void *context) {
    struct handler_queue *queue = context;
    admin_log_bind(queue->log);
    /* Handlers must not inherit a raised priority and compete with the failure detector. On Linux
     * the nice value belongs to the thread. */
    if (getpriority(PRIO_PROCESS, 0) < 0) {
        (void)setpriority(PRIO_PROCESS, 0, 0);
    }
    for (struct job *job; (job = job_await(queue)) != NULL;) {
        if (job->command[0] == '\0') { /* a reload has removed the handler */
            job_destroy(job);
            continue;
        }
        const struct handler_process process = {.command = job->command,
                                                .environment = job->environment,
                                                .input = job->input,
                                                .timeout_ms = job->timeout_ms,
                                                .cancel_ms = &queue->cancel_ms};
        struct handler_result result;
        handler_process_run(&process, &result);
        result_log(job, &result);
        job_destroy(job);
        pthread_mutex_lock(&queue->lock);
        queue->counts.runs++;
        queue->counts.failures += !is_success(&result);
        queue->counts.timeouts += result.outcome == HANDLER_TIMED_OUT;
        pthread_mutex_unlock(&queue->lock);
    }
    queue->has_finished = true;
    return NULL;
}

/* ---- the main thread ---- */

static struct handler_queue *queue_create(void) {
    struct handler_queue *queue = calloc(1, sizeof(*queue));
    if (queue == NULL) {
        return NULL;
    }
    queue->log = admin_log_bound();
    atomic_init(&queue->cancel_ms, UINT64_MAX);
    pthread_mutex_init(&queue->lock, NULL);
    pthread_cond_init(&queue->changed, NULL);
    if (pthread_create(&queue->thread, NULL, thread_main, queue) != 0) {
        free(queue);
        return NULL;
    }
    (void)pthread_setname_np(queue->thread, "henged-handlers");
    return queue;
}

void handlers_reconfigure(struct handlers *handlers, const struct handler_options *options) {
    if (handlers->queue != NULL) {
        pthread_mutex_lock(&handlers->queue->lock);
        handlers->queue->options = *options;
        pthread_mutex_unlock(&handlers->queue->lock);
    }
}

void handlers_submit(struct handlers *handlers, const struct admin_options *options,
                     enum handler_kind kind, const json_t *event) {
    if (handlers->queue == NULL) {
        handlers->queue = queue_create();
        handlers_reconfigure(handlers, &options->handlers);
    }
    struct handler_queue *queue = handlers->queue;
    struct job *job = queue != NULL ? job_create(options, kind, event) : NULL;
    if (job == NULL) {
        handlers->dropped++;
        return;
    }
    pthread_mutex_lock(&queue->lock);
    /* The oldest event goes, so that handlers always get to see the final state. */
    struct job *oldest = queue->counts.queued == HANDLER_QUEUE_MAX ? job_take(queue) : NULL;
    queue->jobs[(queue->first + queue->counts.queued++) % HANDLER_QUEUE_MAX] = job;
    pthread_cond_signal(&queue->changed);
    pthread_mutex_unlock(&queue->lock);
    handlers->dropped += oldest != NULL;
    job_destroy(oldest);
}

void handlers_note_lost(struct handlers *handlers, const struct handler_options *options,
                        uint64_t lost) {
    for (size_t kind = 0; kind < HANDLER_KINDS; kind++) {
        if (options->commands[kind][0] != '\0') {
            handlers->dropped += lost;
            return;
        }
    }
}

void handlers_log_drops(struct handlers *handlers) {
    if (handlers->dropped > handlers->dropped_logged) {
        admin_log(HENGE_LOG_WARN,
                  "handlers cannot keep up; events dropped: %" PRIu64 " (%" PRIu64 " in total). "
                  "Make the handlers faster, and reconcile with 'henge members --json'",
                  handlers->dropped - handlers->dropped_logged, handlers->dropped);
        handlers->dropped_logged = handlers->dropped;
    }
}

struct handler_counts handlers_counts(const struct handlers *handlers) {
    struct handler_counts counts = {0};
    if (handlers->queue != NULL) {
        pthread_mutex_lock(&handlers->queue->lock);
        counts = handlers->queue->counts;
        pthread_mutex_unlock(&handlers->queue->lock);
    }
    counts.dropped = handlers->dropped;
    return counts;
}

void handlers_print_metrics(const struct handlers *handlers, const char *node, FILE *out) {
    const struct handler_counts counts = handlers_counts(handlers);
    const struct {
        const char *name, *help;
        uint64_t value;
    } metrics[] = {
        {"henge_handler_runs_total", "Event handler runs, whatever their outcome.", counts.runs},
        {"henge_handler_failures_total", "Event handler runs that failed or timed out.",
         counts.failures},
        {"henge_handler_events_dropped_total", "Events dropped because handlers fell behind.",
         counts.dropped}};
    for (size_t i = 0; i < sizeof(metrics) / sizeof(metrics[0]); i++) {
        const char *name = metrics[i].name;
        fprintf(out, "# HELP %s %s\n# TYPE %s counter\n%s{node=\"%s\"} %" PRIu64 "\n", name,
                metrics[i].help, name, name, node, metrics[i].value);
    }
}

void handlers_close(struct handlers *handlers, bool (*is_urgent)(void)) {
    struct handler_queue *queue = handlers->queue;
    handlers_log_drops(handlers);
    if (queue == NULL) {
        return;
    }
    pthread_mutex_lock(&queue->lock);
    queue->cancel_ms = clock_ms() + HANDLER_SHUTDOWN_MS;
    pthread_cond_signal(&queue->changed);
    pthread_mutex_unlock(&queue->lock);
    while (!queue->has_finished) {
        if (is_urgent()) {
            queue->cancel_ms = 0;
        }
        sleep_ms(URGENCY_CHECK_MS);
    }
    pthread_join(queue->thread, NULL);
    if (queue->counts.queued > 0) {
        admin_log(HENGE_LOG_WARN,
                  "handlers did not finish before shutdown; events dropped: %" PRIu64,
                  queue->counts.queued);
    }
    while (queue->counts.queued > 0) {
        job_destroy(job_take(queue));
    }
    pthread_cond_destroy(&queue->changed);
    pthread_mutex_destroy(&queue->lock);
    free(queue);
    handlers->queue = NULL;
}
