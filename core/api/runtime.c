/* core/api/runtime.c - a runtime's lifecycle:
 *
 *     henge_runtime_create     config -> runtime_parts_create (runtime_parts.c) -> registry
 *     henge_runtime_start      threads_start (thread.c)
 *     henge_runtime_stop       threads_stop; all pending calls complete
 *     henge_runtime_destroy    stop -> last calls and views -> runtime_free
 *
 * henge_open and henge_close do the same for a runtime with one node. */
#include "base/clock.h"
#include "base/detached.h"
#include "base/log.h"
#include "core/config/config.h"
#include "core/runtime/view_holders.h"
#include "core/roles/gossip_role.h"
#include "core/api/departure.h"
#include "core/api/node_internal.h"
#include "core/api/node_maintain.h"
#include "core/runtime/registry.h"
#include "core/api/runtime_parts.h"
#include "core/background/view_publisher.h"
#include "core/events/subscriptions.h"
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void warn_of_config(const struct henge_runtime *runtime) {
    const char *foreign = config_find_not_utf8(&runtime->config);
    if (foreign != NULL) {
        log_write(&runtime->log, HENGE_LOG_WARN,
                  "%s: the value is not UTF-8, so it will not match the same text in UTF-8 on "
                  "other nodes; save every node's configuration as UTF-8",
                  foreign);
    }
}

enum henge_status henge_runtime_create(const struct henge_config *config,
                                       const struct henge_runtime_options *options,
                                       struct henge_runtime **runtime_out, char *reason_out,
                                       size_t reason_bytes) {
    char own_reason[HENGE_REASON_BYTES];
    char *reason = reason_out != NULL && reason_bytes > 0 ? reason_out : own_reason;
    size_t capacity = reason == reason_out ? reason_bytes : sizeof(own_reason);
    reason[0] = '\0';
    enum henge_status status = henge_config_validate(config, reason, capacity);
    if (status != HENGE_OK) {
        return status;
    }
    struct runtime_hooks hooks;
    const char *problem = runtime_hooks_read(options, &hooks);
    if (problem != nullptr) {
        snprintf(reason, capacity, "%s", problem);
        return HENGE_INVALID;
    }
    struct henge_runtime *runtime = runtime_allocate(config, &hooks);
    if (runtime == NULL) {
        return HENGE_NO_MEMORY;
    }
    status = runtime_parts_create(runtime);
    if (status != HENGE_OK) {
        snprintf(reason, capacity, "%s",
                 runtime->transport_reason[0] ? runtime->transport_reason
                                              : henge_status_text(status));
        log_write(&runtime->log, HENGE_LOG_ERROR, "runtime: %s", reason);
        runtime_free(runtime);
        return status;
    }
    if (runtime->transport_reason[0]) {
        log_write(&runtime->log, HENGE_LOG_WARN, "transport %s: %s",
                  transport_name(runtime->transport), runtime->transport_reason);
    }
    registry_add(runtime);
    warn_of_config(runtime);
    *runtime_out = runtime;
    return HENGE_OK;
}

/* On return, no thread is running and every pending call has completed. */
static void halt(struct henge_runtime *runtime) {
    threads_stop(&runtime->threads);
    control_close(&runtime->controls, runtime->gossip->controls);
    runtime->gossip->controls = NULL;
    maintainer_stop(runtime);
}

static enum henge_status start(struct henge_runtime *runtime) {
    if (!runtime_phase_change(runtime, RUNTIME_CREATED, RUNTIME_STARTING)) {
        return HENGE_INVALID;
    }
    control_open(&runtime->controls);
    enum henge_status status = runtime->loop.thread != NULL ? app_loop_start(&runtime->loop)
                                                            : threads_start(&runtime->threads);
    if (status != HENGE_OK) {
        halt(runtime);
    } else if (!runtime_has_loop(runtime)) {
        maintainer_start(runtime);
    }
    runtime_phase_change(runtime, RUNTIME_STARTING,
                         status == HENGE_OK ? RUNTIME_RUNNING : RUNTIME_STOPPED);
    return status;
}

enum henge_status henge_runtime_start(struct henge_runtime *runtime) {
    if (!runtime_enter(runtime)) {
        return HENGE_STOPPED;
    }
    enum henge_status status = start(runtime);
    runtime_exit(runtime);
    return status;
}

/* With `threads = 0`, only the polling thread may stop a runtime, because it owns the transport and
 * may be in the middle of a poll. */
static void require_owner(const struct henge_runtime *runtime, const char *call) {
    if (!runtime->is_inherited && app_loop_is_foreign(&runtime->loop)) {
        fatal_misuse("%s: with threads = 0 it must be called on the thread that called "
                     "henge_runtime_start",
                     call);
    }
}

/* The first caller stops the threads, and any others wait for it. */
static void stop(struct henge_runtime *runtime, const char *call) {
    require_owner(runtime, call);
    if (runtime_stop_begin(runtime)) {
        halt(runtime);
        runtime_phase_change(runtime, RUNTIME_STOPPING, RUNTIME_STOPPED);
    }
}

void henge_runtime_stop(struct henge_runtime *runtime) {
    if (runtime_enter(runtime)) {
        stop(runtime, "henge_runtime_stop");
        runtime_exit(runtime);
    }
}

void henge_runtime_wake(struct henge_runtime *runtime) {
    if (!runtime_enter(runtime)) {
        return;
    }
    for (uint32_t role = 0; role < ROLE_COUNT && control_is_open(&runtime->controls); role++) {
        waker_wake(runtime->wakers[role]);
    }
    runtime_exit(runtime);
}

/* Polling a runtime without threads. */

int henge_runtime_fd(const struct henge_runtime *runtime) {
    return app_loop_descriptor(&runtime->loop);
}

/* Reports why the calling thread cannot poll the runtime. */
static enum henge_status poll_refuse(struct henge_runtime *runtime) {
    if (!runtime_enter(runtime)) {
        return HENGE_STOPPED;
    }
    const bool has_threads = runtime->loop.thread == NULL;
    if (control_is_open(&runtime->controls) && app_loop_is_foreign(&runtime->loop)) {
        fatal_misuse("henge_runtime_poll: must be called on the thread that called "
                     "henge_runtime_start");
    }
    runtime_exit(runtime);
    return has_threads ? HENGE_UNSUPPORTED : HENGE_STOPPED;
}

/* Only the owner can destroy the runtime, so the owner need not enter it (registry.h). */
enum henge_status henge_runtime_poll(struct henge_runtime *runtime, uint64_t now_ns,
                                     uint64_t *next_ns_out) {
    if (!app_loop_is_mine(&runtime->loop)) {
        return poll_refuse(runtime);
    }
    if (!control_is_open(&runtime->controls)) {
        return HENGE_STOPPED;
    }
    *next_ns_out = app_loop_poll(&runtime->loop, now_ns);
    return HENGE_OK;
}

/* Returns a node of which the application still holds a view, or NULL. */
static struct henge_node *node_held(const struct henge_runtime *runtime) {
    for (uint32_t id = 0; id < runtime->sizes.nodes; id++) {
        struct henge_node *node = runtime_node(runtime, id);
        if (node != NULL && node_is_held(node)) {
            return node;
        }
    }
    return NULL;
}

static void publishers_stop(struct henge_runtime *runtime) {
    for (uint32_t id = 0; id < runtime->sizes.nodes; id++) {
        struct henge_node *node = runtime_node(runtime, id);
        if (node != NULL) {
            view_publisher_stop(node);
        }
    }
}

/* See DESTROY_WAIT_NS. */
static void views_await(struct henge_runtime *runtime) {
    const uint64_t begun_ns = clock_monotonic_ns();
    bool is_logged = false;
    struct henge_node *node;
    while ((node = node_held(runtime)) != NULL) {
        char holder[128];
        const uint64_t waited_ns = clock_monotonic_ns() - begun_ns;
        node_holder_describe(node, holder, sizeof(holder));
        if (waited_ns >= runtime->destroy_wait_ns) {
            fatal_misuse("henge_runtime_destroy: node '%s': %s", node->config.name, holder);
        }
        if (!is_logged && waited_ns >= DESTROY_LOG_NS) {
            is_logged = true;
            log_write(&runtime->log, HENGE_LOG_ERROR, "%s: henge_runtime_destroy is blocked: %s",
                      node->config.name, holder);
        }
        app_loop_pause(NS_PER_MS);
    }
}

/* In a forked child. The parent's threads may have been in the middle of a write at the fork, so
 * their data is left untouched. The fork has closed the sockets (base/parent_only.h). */
static void abandon_in_child(struct henge_runtime *runtime) {
    for (uint32_t id = 0; id < runtime->sizes.nodes; id++) {
        struct henge_node *node = runtime_node(runtime, id);
        if (node != NULL) {
            subscriptions_orphan(node->subscriptions);
        }
    }
}

void henge_runtime_destroy(struct henge_runtime *runtime) {
    if (!runtime_end(runtime)) {
        fatal_misuse("henge_runtime_destroy: no such runtime; it may already have been destroyed");
    }
    stop(runtime, "henge_runtime_destroy");
    if (runtime->is_inherited) {
        abandon_in_child(runtime);
        return;
    }
    runtime_await_calls(runtime);
    publishers_stop(runtime);
    views_await(runtime);
    registry_forget(runtime);
    runtime_await_calls(runtime); /* henge_reader_destroy could enter until now */
    app_loop_end(&runtime->loop);
    runtime_free(runtime);
    detached_settle();
}

/* A runtime with one node. */

/* For a step that gives no reason itself. */
static void reason_set(char *reason_out, size_t reason_bytes, const char *step,
                       enum henge_status status) {
    if (reason_out != NULL && reason_bytes > 0) {
        snprintf(reason_out, reason_bytes, "%s: %s", step, henge_status_text(status));
    }
}

/* The caller cannot ask for the report on a refused join, because it gets no node. */
static void reason_of_join(struct henge_node *node, enum henge_status status, char *reason_out,
                           size_t reason_bytes) {
    char report[HENGE_REASON_BYTES];
    reason_set(reason_out, reason_bytes, "join", status);
    if (status == HENGE_REFUSED && reason_out != NULL && reason_bytes > 0 &&
        henge_node_join_report(node, report, sizeof(report)) == HENGE_OK && report[0] != '\0') {
        const size_t used = strlen(reason_out);
        snprintf(reason_out + used, reason_bytes - used, ": %.*s", (int)strcspn(report, "\n"),
                 report);
    }
}

enum henge_status henge_open(const struct henge_config *config,
                             const struct henge_runtime_options *options, unsigned join_timeout_ms,
                             struct henge_node **node_out, char *reason_out, size_t reason_bytes) {
    struct henge_runtime *runtime;
    enum henge_status status =
        henge_runtime_create(config, options, &runtime, reason_out, reason_bytes);
    if (status != HENGE_OK) {
        return status;
    }
    struct henge_node *node = NULL;
    status = henge_runtime_start(runtime);
    if (status == HENGE_OK) {
        status = henge_node_create(runtime, config, &node, reason_out, reason_bytes);
    } else {
        reason_set(reason_out, reason_bytes, "start", status);
    }
    if (status != HENGE_OK) {
        henge_runtime_destroy(runtime);
        return status;
    }
    if (config->seeds_count > 0) {
        status = henge_node_join(node, NULL, 0, join_timeout_ms);
        if (status != HENGE_OK) {
            reason_of_join(node, status, reason_out, reason_bytes);
        }
    }
    if (status != HENGE_OK && status != HENGE_TIMEOUT) {
        henge_close(node, 0);
        return status;
    }
    *node_out = node;
    return status;
}

void henge_close(struct henge_node *node, unsigned leave_timeout_ms) {
    if (!node_enter(node)) {
        fatal_misuse("henge_close: no such node; it may already have been closed");
    }
    struct henge_runtime *runtime = node->runtime;
    node_exit(node);
    require_owner(runtime, "henge_close"); /* before the leave, which would wait for the owner */
    if (leave_timeout_ms > 0) {
        node_depart(node, leave_timeout_ms);
    }
    henge_node_destroy(node);
    henge_runtime_destroy(runtime);
}

const char *henge_runtime_transport(const struct henge_runtime *runtime) {
    return transport_name(runtime->transport);
}

const char *henge_runtime_transport_reason(const struct henge_runtime *runtime) {
    return runtime->transport_reason;
}

const char *henge_version_text(void) {
    return "0.9.0";
}

unsigned henge_abi_version(void) {
    return 0;
}
