/* worker.c - see worker.h. The lock guards the jobs and the file. It is never held during a library
 * call. */
#include "admin/support/worker.h"
#include "admin/common/atomic_file.h"
#include "admin/common/clock.h"
#include "admin/common/json_tools.h"
#include "admin/support/log.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

enum {
    JOIN_PAUSE_MS = 1000,
    MAINTENANCE_FIRST_MS = 1000, /* doubles up to the last: most changes come early */
    MAINTENANCE_LAST_MS = 16000
};

#define UNSAVED_CONDITION "admin.members_not_saved"

struct worker_job {
    uint64_t client;
    worker_function *run;
    json_t *document; /* the request, then the reply */
};

struct saved_file {
    const char *path;
    json_t *document; /* NULL: nothing to write */
};

struct worker {
    pthread_t thread;
    bool is_halted;
    const struct henge_log *log;
    int reply_fd;
    /* Guarded by the lock. */
    pthread_mutex_t lock;
    pthread_cond_t changed; /* CLOCK_MONOTONIC */
    /* A ring buffer. By number, 0 <= taken <= done <= submitted: replies wait from `taken` on,
     * requests from `done` on, the first of which may be running. */
    struct worker_job jobs[WORKER_JOBS_MAX];
    uint64_t submitted, done, taken;
    struct saved_file files[WORKER_FILE_COUNT];
    bool is_maintenance_wanted;
    /* The worker thread's own. The main thread only sets is_stopping, with the lock held. */
    struct worker_context context;
    struct saved_file unwritten[WORKER_FILE_COUNT]; /* failed; retried with each maintenance */
    bool has_unsaved_condition;
    uint64_t maintenance_due_ms;
    unsigned maintenance_pause_ms;
};

/* Operators find here who made a member leave. A health check reports every few seconds, and the
 * node logs its changes. */
static void job_log(const json_t *request, const json_t *reply) {
    char *text = json_dumps(request, JSON_COMPACT);
    bool is_done = json_flag(reply, "ok");
    const bool is_routine = strcmp(json_text(request, "verb", ""), "report-check") == 0;
    admin_log(!is_done     ? HENGE_LOG_WARN
              : is_routine ? HENGE_LOG_DEBUG
                           : HENGE_LOG_INFO,
              "control call %s: %s", text != NULL ? text : json_text(request, "verb", ""),
              is_done ? "done" : json_text(reply, "error", "no reply"));
    free(text);
}

/* Runs without the lock, because no other thread accesses the job until it is done. */
static void job_run(struct worker *worker, struct worker_job *job) {
    json_t *reply = job->run(&worker->context, job->document);
    (void)json_object_del(job->document, "secret");
    job_log(job->document, reply);
    json_decref(job->document);
    job->document = reply;
    pthread_mutex_lock(&worker->lock);
    worker->done++;
    pthread_mutex_unlock(&worker->lock);
    uint64_t one = 1;
    (void)!write(worker->reply_fd, &one, sizeof(one)); /* fails only if it is readable already */
}

static void maintenance_run(struct worker *worker) {
    enum henge_status status = henge_node_maintain(worker->context.node);
    (void)status; /* the library has logged it and tries again */
    worker->maintenance_due_ms = clock_ms() + worker->maintenance_pause_ms;
    worker->maintenance_pause_ms = 2 * worker->maintenance_pause_ms < MAINTENANCE_LAST_MS
                                       ? 2 * worker->maintenance_pause_ms
                                       : MAINTENANCE_LAST_MS;
}

/* It is defined only when needed, because it takes one of the application's conditions. */
static void unsaved_raise(struct worker *worker, const char *path, int error) {
    struct henge_node *node = worker->context.node;
    char cause[HENGE_CONDITION_TEXT_BYTES];
    (void)snprintf(cause, sizeof(cause), "cannot write %.200s: %s", path, strerror(error));
    worker->has_unsaved_condition |=
        henge_condition_define(node, UNSAVED_CONDITION, HENGE_SEVERITY_WARNING, false) ==
            HENGE_OK &&
        henge_condition_raise(node, UNSAVED_CONDITION, cause,
                              "make data_dir writable, or free some space. Until then, a restart "
                              "forgets which members are down") == HENGE_OK;
}

static void file_write(struct worker *worker, enum worker_file which) {
    pthread_mutex_lock(&worker->lock);
    struct saved_file file = worker->files[which];
    worker->files[which].document = NULL;
    pthread_mutex_unlock(&worker->lock);
    struct saved_file *unwritten = &worker->unwritten[which];
    const bool has_failed = unwritten->document != NULL;
    if (file.document != NULL) {
        json_decref(unwritten->document);
    } else if (has_failed) {
        file = *unwritten;
    } else {
        return;
    }
    size_t bytes = 0;
    char *text = json_line(file.document, &bytes);
    bool is_written = text != NULL && atomic_file_write(file.path, text, bytes);
    if (!is_written && !has_failed) {
        admin_log(HENGE_LOG_WARN, "cannot write %s: %s; retrying", file.path, strerror(errno));
    } else if (!is_written && !worker->is_halted) {
        unsaved_raise(worker, file.path, errno);
    }
    free(text);
    if (is_written) {
        json_decref(file.document);
        file.document = NULL;
    }
    *unwritten = file;
}

static void files_write(struct worker *worker) {
    file_write(worker, WORKER_FILE_FORMER);
    file_write(worker, WORKER_FILE_KNOWN);
    if (worker->has_unsaved_condition && !worker->is_halted &&
        worker->unwritten[WORKER_FILE_FORMER].document == NULL &&
        worker->unwritten[WORKER_FILE_KNOWN].document == NULL) {
        worker->has_unsaved_condition =
            henge_condition_clear(worker->context.node, UNSAVED_CONDITION) != HENGE_OK;
    }
}

/* Waits, with the lock held, for a job, the end, the next try to join, or the next maintenance. */
static void idle_wait(struct worker *worker) {
    uint64_t until_ms = worker->maintenance_due_ms;
    uint64_t try_ms = clock_ms() + JOIN_PAUSE_MS;
    if (worker->context.join.is_active && try_ms < until_ms) {
        until_ms = try_ms;
    }
    struct timespec until = {.tv_sec = (time_t)(until_ms / 1000),
                             .tv_nsec = (long)(until_ms % 1000) * 1000000L};
    (void)pthread_cond_timedwait(&worker->changed, &worker->lock, &until);
}

static void loopback_warn(const struct henge_config *config) {
    char text[1024];
    if (config != NULL && config->seeds_count > 0 && loopback_check(config, text, sizeof(text))) {
        admin_log(HENGE_LOG_WARN, "%s", text);
    }
}

static void *worker_main(void *argument) {
    struct worker *worker = argument;
    struct worker_context *context = &worker->context;
    admin_log_bind(worker->log);
    loopback_warn(context->parts.application == NULL ? context->join.config : NULL);
    bool is_join_due = true;
    pthread_mutex_lock(&worker->lock);
    while (!context->is_stopping) {
        if (worker->done < worker->submitted) {
            struct worker_job *job = &worker->jobs[worker->done % WORKER_JOBS_MAX];
            pthread_mutex_unlock(&worker->lock);
            job_run(worker, job);
            pthread_mutex_lock(&worker->lock);
        } else if (worker->files[WORKER_FILE_FORMER].document != NULL ||
                   worker->files[WORKER_FILE_KNOWN].document != NULL) {
            pthread_mutex_unlock(&worker->lock);
            files_write(worker);
            pthread_mutex_lock(&worker->lock);
        } else if (worker->is_maintenance_wanted || clock_ms() >= worker->maintenance_due_ms) {
            worker->is_maintenance_wanted = false;
            pthread_mutex_unlock(&worker->lock);
            maintenance_run(worker);
            files_write(worker);
            pthread_mutex_lock(&worker->lock);
        } else if (is_join_due && context->join.is_active) {
            pthread_mutex_unlock(&worker->lock);
            background_join_try(&context->join, &context->is_stopping);
            is_join_due = false;
            pthread_mutex_lock(&worker->lock);
        } else {
            idle_wait(worker);
            is_join_due = true;
        }
    }
    pthread_mutex_unlock(&worker->lock);
    return NULL;
}

struct worker *worker_start(struct henge_node *node, const struct henge_config *config,
                            const struct worker_parts *parts) {
    struct worker *worker = calloc(1, sizeof(*worker));
    if (worker == NULL) {
        return NULL;
    }
    worker->context.node = node;
    worker->context.parts = parts != NULL ? *parts : (struct worker_parts){0};
    worker->log = admin_log_bound();
    background_join_init(&worker->context.join, node, config);
    if (worker->context.parts.application != NULL) {
        background_join_end(&worker->context.join);
    }
    worker->maintenance_pause_ms = MAINTENANCE_FIRST_MS;
    worker->maintenance_due_ms = clock_ms() + MAINTENANCE_FIRST_MS;
    worker->reply_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_mutex_init(&worker->lock, NULL);
    pthread_cond_init(&worker->changed, &attributes);
    pthread_condattr_destroy(&attributes);
    if (worker->reply_fd >= 0 && pthread_create(&worker->thread, NULL, worker_main, worker) == 0) {
        (void)pthread_setname_np(worker->thread, "henged-worker");
        return worker;
    }
    if (worker->reply_fd >= 0) {
        close(worker->reply_fd);
    }
    pthread_cond_destroy(&worker->changed);
    pthread_mutex_destroy(&worker->lock);
    free(worker);
    return NULL;
}

void worker_halt(struct worker *worker) {
    if (worker->is_halted) {
        return;
    }
    pthread_mutex_lock(&worker->lock);
    worker->context.is_stopping = true;
    pthread_cond_signal(&worker->changed);
    pthread_mutex_unlock(&worker->lock);
    pthread_join(worker->thread, NULL);
    worker->is_halted = true;
}

bool worker_stop(struct worker *worker) {
    worker_halt(worker);
    bool has_left = worker->context.has_left;
    files_write(worker);
    for (int which = 0; which < WORKER_FILE_COUNT; which++) {
        json_decref(worker->unwritten[which].document);
    }
    background_join_end(&worker->context.join);
    for (; worker->taken < worker->submitted; worker->taken++) {
        json_decref(worker->jobs[worker->taken % WORKER_JOBS_MAX].document);
    }
    close(worker->reply_fd);
    pthread_cond_destroy(&worker->changed);
    pthread_mutex_destroy(&worker->lock);
    free(worker);
    return has_left;
}

bool worker_submit(struct worker *worker, uint64_t client, worker_function *run,
                   const json_t *request) {
    /* A copy: two threads must not share jansson's reference counts. */
    struct worker_job job = {.client = client, .run = run, .document = json_deep_copy(request)};
    pthread_mutex_lock(&worker->lock);
    bool is_accepted = job.document != NULL && worker->submitted - worker->taken < WORKER_JOBS_MAX;
    if (is_accepted) {
        worker->jobs[worker->submitted++ % WORKER_JOBS_MAX] = job;
        pthread_cond_signal(&worker->changed);
    }
    pthread_mutex_unlock(&worker->lock);
    if (!is_accepted) {
        json_decref(job.document);
    }
    return is_accepted;
}

void worker_save(struct worker *worker, enum worker_file which, const char *path,
                 json_t *document) {
    pthread_mutex_lock(&worker->lock);
    json_decref(worker->files[which].document);
    worker->files[which] = (struct saved_file){.path = path, .document = document};
    pthread_cond_signal(&worker->changed);
    pthread_mutex_unlock(&worker->lock);
}

void worker_maintain(struct worker *worker) {
    pthread_mutex_lock(&worker->lock);
    worker->is_maintenance_wanted = true;
    pthread_cond_signal(&worker->changed);
    pthread_mutex_unlock(&worker->lock);
}

int worker_fd(const struct worker *worker) {
    return worker->reply_fd;
}

bool worker_next(struct worker *worker, uint64_t *client_out, json_t **reply_out) {
    uint64_t ignored;
    pthread_mutex_lock(&worker->lock);
    bool has_reply = worker->taken < worker->done;
    if (has_reply) {
        const struct worker_job *job = &worker->jobs[worker->taken++ % WORKER_JOBS_MAX];
        *client_out = job->client;
        *reply_out = job->document;
    } else {
        /* The worker queues a reply before it writes to the descriptor. So a reply that is not seen
         * here makes the descriptor readable again. */
        (void)!read(worker->reply_fd, &ignored, sizeof(ignored));
    }
    pthread_mutex_unlock(&worker->lock);
    return has_reply;
}
