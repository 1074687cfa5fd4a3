/* replication/lib/topology/calls.c - henge_topology_call: runs another thread's function in the
 * poll.
 *
 * The polling thread never waits for a caller. It takes the pending call with one atomic exchange,
 * and a caller that times out withdraws it with another, so exactly one of them succeeds. */
#include "replication/lib/topology/member/topology_internal.h"
#include <errno.h>
#include <pthread.h>
#include <time.h>

struct topology_call {
    void (*function)(void *context, struct henge_topology *topology);
    void *context;
    pthread_mutex_t lock;
    pthread_cond_t completed;
    bool is_complete;
};

static void call_init(struct topology_call *call) {
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(&call->completed, &attributes);
    pthread_condattr_destroy(&attributes);
    pthread_mutex_init(&call->lock, NULL);
}

/* Returns false if the call was withdrawn before it began. */
static bool call_await(struct calls *calls, struct topology_call *call, uint32_t timeout_ms) {
    struct timespec until;
    struct topology_call *expected = call;
    int error = 0;
    clock_gettime(CLOCK_MONOTONIC, &until);
    const uint64_t ns = (uint64_t)until.tv_nsec + timeout_ms * NS_PER_MS;
    until.tv_sec += (time_t)(ns / NS_PER_S);
    until.tv_nsec = (long)(ns % NS_PER_S);
    pthread_mutex_lock(&call->lock);
    while (!call->is_complete && error != ETIMEDOUT) {
        error = pthread_cond_timedwait(&call->completed, &call->lock, &until);
    }
    const bool is_withdrawn = !call->is_complete && atomic_compare_exchange_strong_explicit(
                                                        &calls->pending, &expected, NULL,
                                                        memory_order_relaxed, memory_order_relaxed);
    while (!is_withdrawn && !call->is_complete) {
        pthread_cond_wait(&call->completed, &call->lock);
    }
    pthread_mutex_unlock(&call->lock);
    return !is_withdrawn;
}

enum henge_status henge_topology_call(struct henge_topology *topology,
                                      void (*function)(void *context,
                                                       struct henge_topology *topology),
                                      void *context, uint32_t timeout_ms) {
    struct topology_call call = {.function = function, .context = context};
    struct topology_call *none = NULL;
    enum henge_status status = HENGE_BUSY;
    if (!has_node(topology)) {
        return HENGE_STOPPED;
    }
    call_init(&call);
    /* Release: pairs with the exchange in calls_step. */
    if (atomic_compare_exchange_strong_explicit(&topology->calls.pending, &none, &call,
                                                memory_order_release, memory_order_relaxed)) {
        subscription_signal(topology->events);
        status = call_await(&topology->calls, &call, timeout_ms) ? HENGE_OK : HENGE_TIMEOUT;
    }
    pthread_cond_destroy(&call.completed);
    pthread_mutex_destroy(&call.lock);
    return status;
}

/* Moving the result aside lets the application request its own changes, even if no later call
 * collects it. */
static void set_result_aside(struct steering *steering, struct calls *calls) {
    if (steering->has_change_ended && steering->change_id == calls->change_id) {
        memcpy(calls->change_reason, steering->change_reason, sizeof(calls->change_reason));
        calls->change_ended = steering->change_ended;
        calls->change_ended.reason = calls->change_reason;
        calls->has_change_ended = true;
        steering->has_change_ended = false;
        steering->change_id = 0;
    }
}

void calls_step(struct henge_topology *topology) {
    struct calls *calls = &topology->calls;
    set_result_aside(&topology->steering, calls);
    /* Acquire: pairs with henge_topology_call. */
    struct topology_call *call =
        atomic_load_explicit(&calls->pending, memory_order_relaxed) == NULL
            ? NULL
            : atomic_exchange_explicit(&calls->pending, NULL, memory_order_acquire);
    if (call == NULL) {
        return;
    }
    const uint64_t change_id = topology->steering.change_id;
    calls->is_running = true;
    call->function(call->context, topology);
    calls->is_running = false;
    if (topology->steering.change_id != change_id) {
        calls->change_id = topology->steering.change_id;
    }
    pthread_mutex_lock(&call->lock);
    call->is_complete = true;
    pthread_cond_signal(&call->completed);
    pthread_mutex_unlock(&call->lock);
}

enum henge_status calls_next(struct calls *calls, struct henge_topology_event *event_out) {
    if (!calls->has_change_ended) {
        return HENGE_EMPTY;
    }
    *event_out = calls->change_ended;
    calls->has_change_ended = false;
    return HENGE_OK;
}
