/* core/runtime/registry.c - see registry.h.
 *
 * The other main mutexes protect the key set, which each thread that encrypts takes once after a
 * rotation; a node's seeds and files; every call into a custom transport; and the endpoints of the
 * in-memory transport. Opening or closing a socket takes that of base/parent_only.h. Lookups and
 * the queues between roles take none.
 *
 * When one runtime hosts a thousand nodes, their readers are best created after the cluster has
 * converged, because ring builds are rate-limited. Its nodes can know at most 65,534 member names
 * in total; beyond that, their views stop changing. */
#include "core/runtime/registry.h"
#include "base/parent_only.h"
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define CALLS_CHECK_NS (1 * NS_PER_MS)

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
/* Signals a phase change or a returned call. */
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static struct henge_runtime *runtimes;
_Atomic uint32_t registry_forks_count;

static void fork_prepare(void) {
    pthread_mutex_lock(&lock);
}

static void fork_parent(void) {
    pthread_mutex_unlock(&lock);
}

static void nodes_inherit(struct henge_runtime *runtime) {
    for (uint32_t id = 0; runtime->nodes != NULL && id < runtime->sizes.nodes; id++) {
        struct henge_node *node = atomic_load_explicit(&runtime->nodes[id], memory_order_relaxed);
        if (node != NULL) {
            node->calls = 0; /* they were on threads that the child does not have */
        }
    }
}

/* A runtime that had not been started can be started in the child. Any other belongs to the parent,
 * even if it had stopped, because threads that the child does not have may be in a read-side
 * critical section. */
static void fork_child(void) {
    for (struct henge_runtime *runtime = runtimes; runtime != NULL; runtime = runtime->next) {
        runtime->calls = 0;
        nodes_inherit(runtime);
        if (runtime->phase != RUNTIME_CREATED) {
            runtime->phase = RUNTIME_STOPPED;
            runtime->is_inherited = true;
            atomic_store_explicit(&runtime->threads.stop, 1, memory_order_relaxed);
            control_open(&runtime->controls); /* drops the parent's calls without completing them */
            control_close(&runtime->controls, NULL);
        }
    }
    atomic_fetch_add_explicit(&registry_forks_count, 1, memory_order_relaxed);
    changed = (pthread_cond_t)PTHREAD_COND_INITIALIZER; /* the child has no waiters */
    pthread_mutex_unlock(&lock);
}

/* See FORK_HANDLERS_PRIORITY. The lock of parent_only.h is the innermost one. */
__attribute__((constructor(FORK_HANDLERS_PRIORITY + 1))) static void install_fork_handlers(void) {
    (void)pthread_atfork(fork_prepare, fork_parent, fork_child);
}

void registry_add(struct henge_runtime *runtime) {
    pthread_mutex_lock(&lock);
    runtime->next = runtimes;
    runtimes = runtime;
    pthread_mutex_unlock(&lock);
}

/* This and the next function require the lock. Returns the link that points to the runtime, or a
 * link that holds NULL. */
static struct henge_runtime **runtime_find(const struct henge_runtime *runtime) {
    struct henge_runtime **link = &runtimes;
    while (*link != NULL && *link != runtime) {
        link = &(*link)->next;
    }
    return link;
}

/* Does not dereference the node, which may have been freed. */
static bool has_node(const struct henge_runtime *runtime, const struct henge_node *node) {
    for (uint32_t id = 0; runtime->nodes != NULL && id < runtime->sizes.nodes; id++) {
        if (atomic_load_explicit(&runtime->nodes[id], memory_order_relaxed) == node) {
            return true;
        }
    }
    return false;
}

/* A simulation has a runtime for each of its members, so the caller's own is searched first. */
static bool is_node(const struct henge_node *node) {
    const char *loop = (const char *)app_loop_first();
    if (loop != NULL &&
        has_node((const void *)(loop - offsetof(struct henge_runtime, loop)), node)) {
        return true;
    }
    for (struct henge_runtime *runtime = runtimes; runtime != NULL; runtime = runtime->next) {
        if (has_node(runtime, node)) {
            return true;
        }
    }
    return false;
}

bool runtime_enter(struct henge_runtime *runtime) {
    pthread_mutex_lock(&lock);
    bool is_there = *runtime_find(runtime) != NULL && !runtime->is_ending;
    if (is_there) {
        runtime->calls++;
    }
    pthread_mutex_unlock(&lock);
    return is_there;
}

struct henge_runtime *runtime_enter_by_reader(const struct henge_reader *reader) {
    pthread_mutex_lock(&lock);
    struct henge_runtime *runtime = runtimes;
    while (runtime != NULL && (reader < runtime->readers ||
                               reader >= runtime->readers + runtime->config.readers_max)) {
        runtime = runtime->next;
    }
    if (runtime != NULL) {
        runtime->calls++;
    }
    pthread_mutex_unlock(&lock);
    return runtime;
}

void runtime_exit(struct henge_runtime *runtime) {
    pthread_mutex_lock(&lock);
    runtime->calls--;
    pthread_cond_broadcast(&changed);
    pthread_mutex_unlock(&lock);
}

void registry_lock(void) {
    pthread_mutex_lock(&lock);
}

void registry_unlock(void) {
    pthread_mutex_unlock(&lock);
}

bool node_is_closing(const struct henge_node *node) {
    return atomic_load_explicit(&node->is_ending, memory_order_relaxed) || node->runtime->is_ending;
}

bool node_enter(struct henge_node *node) {
    pthread_mutex_lock(&lock);
    bool is_there = is_node(node) && !node_is_closing(node);
    if (is_there) {
        node->calls++;
        node->runtime->calls++;
    }
    pthread_mutex_unlock(&lock);
    return is_there;
}

struct henge_node *node_enter_by_id(struct henge_runtime *runtime, uint32_t id) {
    pthread_mutex_lock(&lock);
    struct henge_node *node = runtime_node(runtime, id);
    const bool is_there = node != NULL && node->is_created && !node_is_closing(node);
    if (is_there) {
        node->calls++;
        runtime->calls++;
    }
    pthread_mutex_unlock(&lock);
    return is_there ? node : NULL;
}

void node_exit(struct henge_node *node) {
    pthread_mutex_lock(&lock);
    node->calls--;
    node->runtime->calls--;
    pthread_cond_broadcast(&changed);
    pthread_mutex_unlock(&lock);
}

enum henge_status node_call(struct henge_node *node, struct control *control) {
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    const enum henge_status status = node_control(node, control);
    node_exit(node);
    return status;
}

bool runtime_phase_change(struct henge_runtime *runtime, enum runtime_phase from,
                          enum runtime_phase to) {
    pthread_mutex_lock(&lock);
    bool is_changed = runtime->phase == from;
    if (is_changed) {
        runtime->phase = to;
        pthread_cond_broadcast(&changed);
    }
    pthread_mutex_unlock(&lock);
    return is_changed;
}

bool runtime_stop_begin(struct henge_runtime *runtime) {
    pthread_mutex_lock(&lock);
    while (runtime->phase == RUNTIME_STARTING || runtime->phase == RUNTIME_STOPPING) {
        pthread_cond_wait(&changed, &lock);
    }
    bool is_running = runtime->phase == RUNTIME_RUNNING;
    runtime->phase = is_running ? RUNTIME_STOPPING : RUNTIME_STOPPED;
    pthread_mutex_unlock(&lock);
    return is_running;
}

bool node_end(struct henge_node *node) {
    pthread_mutex_lock(&lock);
    bool is_first =
        is_node(node) && !atomic_exchange_explicit(&node->is_ending, true, memory_order_relaxed);
    if (is_first) {
        node->calls++;
        node->runtime->calls++;
    }
    pthread_mutex_unlock(&lock);
    return is_first;
}

bool runtime_end(struct henge_runtime *runtime) {
    pthread_mutex_lock(&lock);
    bool is_first = *runtime_find(runtime) != NULL && !runtime->is_ending;
    if (is_first) {
        runtime->is_ending = true;
        runtime->calls++;
    }
    pthread_mutex_unlock(&lock);
    return is_first;
}

/* The calls may be waiting for the calling thread: see app_loop.h. */
static void calls_await(const uint32_t *calls) {
    pthread_mutex_lock(&lock);
    while (*calls > 1) {
        if (app_loop_owns_any()) {
            pthread_mutex_unlock(&lock);
            app_loop_pause(CALLS_CHECK_NS);
            pthread_mutex_lock(&lock);
        } else {
            pthread_cond_wait(&changed, &lock);
        }
    }
    pthread_mutex_unlock(&lock);
}

void node_await_calls(struct henge_node *node) {
    calls_await(&node->calls);
}

void runtime_await_calls(struct henge_runtime *runtime) {
    calls_await(&runtime->calls);
}

void registry_forget_node(struct henge_node *node) {
    struct henge_runtime *runtime = node->runtime;
    pthread_mutex_lock(&lock);
    /* Release: pairs with id_take (node.c). */
    atomic_store_explicit(&runtime->nodes[node->id], NULL, memory_order_release);
    pthread_mutex_unlock(&lock);
}

void registry_forget(struct henge_runtime *runtime) {
    pthread_mutex_lock(&lock);
    *runtime_find(runtime) = runtime->next;
    pthread_mutex_unlock(&lock);
}

[[noreturn]] void fatal_misuse(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    fputs("henge: ", stderr);
    vfprintf(stderr, format, arguments);
    fputs("\n", stderr);
    va_end(arguments);
    abort();
}
