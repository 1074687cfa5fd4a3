/* core/api/node_maintain.c - the public entry points of maintenance.h, and the maintenance thread
 * (node_maintain.h). */
#include "core/api/node_maintain.h"
#include "base/log.h"
#include "core/api/node_join.h"
#include "core/background/maintenance.h"
#include "core/background/offload.h"
#include "core/background/secret_watch.h"
#include "core/runtime/registry.h"
#include <signal.h>

#define PAUSE_NS (4 * NS_PER_S)
/* While a join has no address to contact. */
#define UNRESOLVED_PAUSE_NS (1 * NS_PER_S)

/* The caller has entered the node. */
static enum henge_status maintain(struct henge_node *node) {
    app_loop_lock(&node->maintenance_lock);
    node_join_retry(node);
    const enum henge_status status = maintenance_run(node);
    secret_watch_run(node);
    pthread_mutex_unlock(&node->maintenance_lock);
    return status;
}

/* Only another application thread causes HENGE_BUSY. The maintenance thread is waited for, so that
 * the work is done when the call returns. */
enum henge_status henge_node_maintain(struct henge_node *node) {
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    enum henge_status status = HENGE_BUSY;
    if (!control_is_open(&node->runtime->controls)) {
        status = HENGE_STOPPED;
    } else if (atomic_exchange_explicit(&node->is_maintained, 1, memory_order_relaxed) == 0) {
        status = maintain(node);
        atomic_store_explicit(&node->is_maintained, 0, memory_order_relaxed);
    }
    node_exit(node);
    return status;
}

enum henge_status henge_node_keep_ring_settings(struct henge_node *node) {
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    const enum henge_status status = maintenance_keep_ring_settings(node);
    node_exit(node);
    return status;
}

/* Returns the pause before the next pass. */
static uint64_t maintain_all(struct henge_runtime *runtime) {
    uint64_t pause_ns = PAUSE_NS;
    for (uint32_t id = 0; id < runtime->sizes.nodes && control_is_open(&runtime->controls); id++) {
        struct henge_node *node = node_enter_by_id(runtime, id);
        if (node == NULL) {
            continue;
        }
        (void)maintain(node); /* a failure is logged, and the next pass retries */
        if (atomic_load_explicit(&node->unresolved_join, memory_order_relaxed) != NULL) {
            pause_ns = UNRESOLVED_PAUSE_NS;
        }
        node_exit(node);
    }
    return pause_ns;
}

/* The gossip thread takes none of the locks that the maintenance thread holds while it logs. A line
 * is dropped if the runtime has stopped. */
static void log_on_hooked_thread(void *context, enum henge_log_level level, const char *line) {
    struct henge_runtime *runtime = context;
    struct control control = {.kind = CONTROL_LOG, .log = {.level = level, .line = line}};
    if (is_unhooked_thread) {
        (void)control_run(&runtime->controls, &control);
    } else {
        log_write(&runtime->log, level, "%s", line);
    }
}

void maintainer_init(struct henge_runtime *runtime) {
    memory_init(&runtime->maintainer.memory, NULL);
    runtime->maintainer.log = runtime->log;
    runtime->maintainer.log.context = runtime;
    runtime->maintainer.log.write = runtime->log.write != NULL ? log_on_hooked_thread : NULL;
}

static void *maintainer_main(void *argument) {
    struct henge_runtime *runtime = argument;
    uint64_t pause_ns = PAUSE_NS;
    is_unhooked_thread = true;
    (void)pthread_setname_np(pthread_self(), "henge_maintain");
    while (control_is_open(&runtime->controls)) {
        futex_wait(&runtime->maintainer.is_wanted, 0, pause_ns);
        /* Acquire: pairs with the release in maintenance_request. */
        (void)atomic_exchange_explicit(&runtime->maintainer.is_wanted, 0, memory_order_acquire);
        pause_ns = maintain_all(runtime);
    }
    return NULL;
}

/* The thread inherits a mask with all signals blocked, because they belong to the application. */
void maintainer_start(struct henge_runtime *runtime) {
    struct maintainer *maintainer = &runtime->maintainer;
    sigset_t all;
    sigset_t before;
    const bool must_move = affinity_usable_cpus(runtime->config.affinity, &maintainer->cpus);
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    maintainer->is_started =
        pthread_create(&maintainer->thread, NULL, maintainer_main, runtime) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (!maintainer->is_started) {
        log_write(&runtime->log, HENGE_LOG_WARN,
                  "cannot start the maintenance thread, so seed names are refreshed only by "
                  "henge_node_maintain; raise the process's limit on threads");
    } else if (must_move) {
        (void)pthread_setaffinity_np(maintainer->thread, sizeof(maintainer->cpus),
                                     &maintainer->cpus);
    }
}

void maintainer_stop(struct henge_runtime *runtime) {
    if (runtime->maintainer.is_started) {
        maintenance_request(runtime);
        pthread_join(runtime->maintainer.thread, NULL);
        runtime->maintainer.is_started = false;
    }
}
