#include "replication/lib/stores/store_worker.h"

#include "base/detached.h"
#include "replication/lib/stores/envelope.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

enum {
    GRACE_MS_MAX = 50, /* a backend times out this much earlier, to report its own reason */
    CLOSE_WAIT_S = 1
};

enum phase { PHASE_IDLE, PHASE_QUEUED, PHASE_RUNNING, PHASE_DONE };

struct store_worker {
    struct store_backend backend;
    char *name;
    int timer_fd; /* expires at the deadline, or as soon as there is a result */
    pthread_t thread;
    bool has_thread;
    pid_t process; /* which has that thread */
    uint64_t deadline_ms;

    pthread_mutex_t mutex; /* guards the fields below; never held across I/O */
    pthread_cond_t changed;
    enum phase phase;
    struct backend_call *call; /* NULL in PHASE_DONE if it could not be allocated */
    bool is_closing, has_stopped, is_detached;
};

uint64_t store_now_ms(void) {
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

uint64_t backend_call_remaining_ms(const struct backend_call *call) {
    const uint64_t now_ms = store_now_ms();
    if (now_ms >= call->deadline_ms ||
        atomic_load_explicit(&call->is_abandoned, memory_order_relaxed)) {
        return 0;
    }
    return call->deadline_ms - now_ms;
}

void backend_call_fail(struct backend_call *call, enum henge_status status, const char *format,
                       ...) {
    call->result = (struct henge_store_result){.status = status};
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(call->result.reason, sizeof(call->result.reason), format, arguments);
    va_end(arguments);
}

void backend_call_fail_stale(struct backend_call *call) {
    backend_call_fail(call, HENGE_STALE, "the record has changed since it was read");
}

void backend_call_fail_not_found(struct backend_call *call) {
    backend_call_fail(call, HENGE_NOT_FOUND, "the store has no record");
}

void backend_call_fail_corrupt(struct backend_call *call, const char *place, const char *problem) {
    backend_call_fail(call, HENGE_CORRUPT,
                      "%s %s; check the store URL, or delete it and run `henge topology recover`",
                      place, problem);
}

bool backend_call_unwrap(struct backend_call *call, const char *place, size_t bytes) {
    const char *problem = envelope_problem(call->buffer, bytes);
    if (problem != NULL) {
        backend_call_fail_corrupt(call, place, problem);
        return false;
    }
    call->result = (struct henge_store_result){.record = call->buffer + ENVELOPE_HEADER_BYTES,
                                               .record_bytes = bytes - ENVELOPE_HEADER_BYTES};
    return true;
}

enum henge_status store_explain(enum henge_status status, char *reason_out, size_t reason_bytes,
                                const char *format, ...) {
    if (reason_out != NULL) {
        va_list arguments;
        va_start(arguments, format);
        (void)vsnprintf(reason_out, reason_bytes, format, arguments);
        va_end(arguments);
    }
    return status;
}

static void call_free(struct backend_call *call) {
    if (call != NULL) {
        free(call->envelope);
        free(call->buffer);
        free(call);
    }
}

/* A request that cannot be run yields a call that has already failed. */
static struct backend_call *call_create(const struct henge_store_request *request) {
    struct backend_call *call = calloc(1, sizeof(*call));
    if (call == NULL) {
        return NULL;
    }
    const char *revision = request->revision != NULL ? request->revision : "";
    (void)snprintf(call->revision, sizeof(call->revision), "%s", revision);
    const uint32_t grace_ms = request->timeout_ms / 8;
    call->deadline_ms =
        store_now_ms() + request->timeout_ms - (grace_ms < GRACE_MS_MAX ? grace_ms : GRACE_MS_MAX);
    call->is_swap = request->is_swap;
    if (!request->is_swap) {
        return call;
    }
    call->envelope_bytes = ENVELOPE_HEADER_BYTES + request->record_bytes;
    if (request->record == NULL || request->record_bytes == 0) {
        backend_call_fail(call, HENGE_INVALID, "a record must not be empty");
    } else if (request->record_bytes > HENGE_TOPOLOGY_RECORD_BYTES_MAX) {
        backend_call_fail(call, HENGE_FULL, "the record has %zu bytes, but the limit is %d",
                          request->record_bytes, HENGE_TOPOLOGY_RECORD_BYTES_MAX);
    } else if ((call->envelope = malloc(call->envelope_bytes)) == NULL) {
        backend_call_fail(call, HENGE_NO_MEMORY, "out of memory");
    } else {
        memcpy(call->envelope + ENVELOPE_HEADER_BYTES, request->record, request->record_bytes);
        if (!envelope_stamp(call->envelope, call->envelope_bytes)) {
            backend_call_fail(call, HENGE_SYSTEM, "cannot generate a revision: %s",
                              strerror(errno));
        }
    }
    return call;
}

/* Also clears an earlier expiration. 0 disarms the timer, and 1 makes it expire immediately. */
static void set_timer(const struct store_worker *worker, uint64_t at_ms) {
    const struct itimerspec timer = {
        .it_value = {.tv_sec = (time_t)(at_ms / 1000), .tv_nsec = (long)(at_ms % 1000) * 1000000}};
    (void)timerfd_settime(worker->timer_fd, TFD_TIMER_ABSTIME, &timer, NULL);
}

static void finish(struct store_worker *worker) {
    worker->phase = PHASE_DONE;
    set_timer(worker, 1);
}

/* Ownership of a running call passes to the thread, which frees it when the backend returns. */
static void drop_call(struct store_worker *worker) {
    if (worker->phase == PHASE_RUNNING) {
        atomic_store_explicit(&worker->call->is_abandoned, true, memory_order_relaxed);
    } else {
        call_free(worker->call);
    }
    worker->call = NULL;
    worker->phase = PHASE_IDLE;
}

static void worker_free(struct store_worker *worker) {
    pthread_cond_destroy(&worker->changed);
    pthread_mutex_destroy(&worker->mutex);
    free(worker->name);
    free(worker);
}

static void *worker_main(void *context) {
    struct store_worker *worker = context;
    pthread_mutex_lock(&worker->mutex);
    while (!worker->is_closing) {
        if (worker->phase != PHASE_QUEUED) {
            pthread_cond_wait(&worker->changed, &worker->mutex);
            continue;
        }
        struct backend_call *call = worker->call;
        worker->phase = PHASE_RUNNING;
        pthread_mutex_unlock(&worker->mutex);
        worker->backend.run(worker->backend.state, call);
        pthread_mutex_lock(&worker->mutex);
        if (worker->call == call) {
            finish(worker);
        } else {
            call_free(call);
        }
    }
    pthread_mutex_unlock(&worker->mutex);
    worker->backend.destroy(worker->backend.state);

    pthread_mutex_lock(&worker->mutex);
    worker->has_stopped = true;
    const bool is_detached = worker->is_detached;
    pthread_cond_broadcast(&worker->changed);
    pthread_mutex_unlock(&worker->mutex);
    if (is_detached) {
        worker_free(worker);
    }
    return NULL;
}

/* The thread blocks all signals: they belong to the application. Returns an error number. */
static int start_thread(struct store_worker *worker) {
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const int error = pthread_create(&worker->thread, NULL, worker_main, worker);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    worker->has_thread = error == 0;
    worker->process = getpid();
    return error;
}

static void worker_begin(void *context, const struct henge_store_request *request) {
    struct store_worker *worker = context;
    struct backend_call *call = call_create(request);
    const int error = worker->has_thread ? 0 : start_thread(worker);
    if (call != NULL && error != 0) {
        backend_call_fail(call, HENGE_SYSTEM, "cannot start the store's thread: %s",
                          strerror(error));
    }
    worker->deadline_ms = store_now_ms() + request->timeout_ms;

    pthread_mutex_lock(&worker->mutex);
    drop_call(worker);
    worker->call = call;
    if (call == NULL || call->result.status != HENGE_OK) {
        finish(worker);
    } else {
        worker->phase = PHASE_QUEUED;
        set_timer(worker, worker->deadline_ms);
        pthread_cond_broadcast(&worker->changed);
    }
    pthread_mutex_unlock(&worker->mutex);
}

static bool worker_take_result(void *context, struct henge_store_result *result_out) {
    static const struct henge_store_result no_memory = {.status = HENGE_NO_MEMORY,
                                                        .reason = "out of memory"};
    static const struct henge_store_result timeout = {
        .status = HENGE_TIMEOUT, .reason = "the store did not respond in time"};
    struct store_worker *worker = context;
    bool has_result = true;
    pthread_mutex_lock(&worker->mutex);
    if (worker->phase == PHASE_DONE) {
        *result_out = worker->call != NULL ? worker->call->result : no_memory;
        worker->phase = PHASE_IDLE;
    } else if (worker->phase != PHASE_IDLE && store_now_ms() >= worker->deadline_ms) {
        *result_out = timeout;
        drop_call(worker);
    } else {
        has_result = false;
    }
    if (has_result) {
        set_timer(worker, 0);
    }
    pthread_mutex_unlock(&worker->mutex);
    return has_result;
}

/* Backends notice an abandoned call within milliseconds. A thread that is stuck in the kernel, as
 * on a hung disk, is left to free the worker itself. */
static void worker_close(void *context) {
    struct store_worker *worker = context;
    /* In a forked child, the thread may have been holding the mutex or changing the backend. */
    if (worker->has_thread && worker->process != getpid()) {
        return;
    }
    struct timespec limit;
    (void)clock_gettime(CLOCK_MONOTONIC, &limit);
    limit.tv_sec += CLOSE_WAIT_S;

    pthread_mutex_lock(&worker->mutex);
    drop_call(worker);
    (void)close(worker->timer_fd);
    worker->is_closing = true;
    pthread_cond_broadcast(&worker->changed);
    while (worker->has_thread && !worker->has_stopped) {
        if (pthread_cond_timedwait(&worker->changed, &worker->mutex, &limit) != 0 &&
            !worker->has_stopped) {
            worker->is_detached = true;
            const pthread_t thread = worker->thread;
            pthread_mutex_unlock(&worker->mutex);
            detached_abandon(thread);
            return;
        }
    }
    pthread_mutex_unlock(&worker->mutex);
    if (worker->has_thread) {
        pthread_join(worker->thread, NULL);
    } else {
        worker->backend.destroy(worker->backend.state);
    }
    worker_free(worker);
    detached_settle();
}

enum henge_status store_worker_open(const struct store_backend *backend, const char *name,
                                    struct henge_topology_store *store_out, char *reason_out,
                                    size_t reason_bytes) {
    struct store_worker *worker = calloc(1, sizeof(*worker));
    char *name_copy = strdup(name);
    const int timer_fd = worker != NULL && name_copy != NULL
                             ? timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK)
                             : -1;
    if (timer_fd < 0) {
        const int error = errno;
        free(name_copy);
        free(worker);
        backend->destroy(backend->state);
        return store_explain(error == ENOMEM ? HENGE_NO_MEMORY : HENGE_SYSTEM, reason_out,
                             reason_bytes, "cannot open the store: %s", strerror(error));
    }
    worker->backend = *backend;
    worker->name = name_copy;
    worker->timer_fd = timer_fd;
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(&worker->changed, &attributes);
    pthread_condattr_destroy(&attributes);
    pthread_mutex_init(&worker->mutex, NULL);
    *store_out = (struct henge_topology_store){.size_bytes = sizeof(*store_out),
                                               .context = worker,
                                               .name = name_copy,
                                               .fd = timer_fd,
                                               .begin = worker_begin,
                                               .take_result = worker_take_result,
                                               .close = worker_close};
    return HENGE_OK;
}
