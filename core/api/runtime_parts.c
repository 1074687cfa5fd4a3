/* core/api/runtime_parts.c - see runtime_parts.h. */
#include "core/api/runtime_parts.h"
#include "base/assert.h"
#include "base/caller_struct.h"
#include "base/random.h"
#include "core/config/config.h"
#include "core/roles/node_lifecycle.h"
#include "core/roles/detector_role.h"
#include "core/roles/gossip_role.h"
#include "core/roles/io_role.h"
#include "core/api/node_internal.h"
#include "core/api/node_maintain.h"
#include "core/api/runtime_tables.h"
#include "core/events/subscriptions.h"
#include <stdio.h>
#include <string.h>

const char *runtime_hooks_read(const struct henge_runtime_options *given,
                               struct runtime_hooks *hooks) {
    struct henge_runtime_options options = {};
    if (!caller_struct_read(&options, sizeof(options),
                            CALLER_STRUCT_FIRST_BYTES(struct henge_runtime_options, thread_hooks),
                            given)) {
        return CALLER_STRUCT_UNKNOWN("henge_runtime_options");
    }
    *hooks = (struct runtime_hooks){.allocator = options.allocator, .adapter = options.transport};
    if (!caller_struct_is_known(options.allocator, sizeof(*options.allocator))) {
        return CALLER_STRUCT_UNKNOWN("henge_allocator");
    }
    if (!caller_struct_read(&hooks->log, sizeof(hooks->log),
                            CALLER_STRUCT_FIRST_BYTES(struct henge_log, write), options.log)) {
        return CALLER_STRUCT_UNKNOWN("henge_log");
    }
    if (!caller_struct_read(&hooks->clock, sizeof(hooks->clock),
                            CALLER_STRUCT_FIRST_BYTES(struct henge_clock, is_simulated),
                            options.clock)) {
        return CALLER_STRUCT_UNKNOWN("henge_clock");
    }
    if (!caller_struct_read(&hooks->threads, sizeof(hooks->threads),
                            CALLER_STRUCT_FIRST_BYTES(struct henge_thread_hooks, stop),
                            options.thread_hooks)) {
        return CALLER_STRUCT_UNKNOWN("henge_thread_hooks");
    }
    return nullptr;
}

struct henge_runtime *runtime_allocate(const struct henge_config *config,
                                       const struct runtime_hooks *hooks) {
    struct memory first;
    memory_init(&first, hooks->allocator);
    struct henge_runtime *runtime = memory_alloc_aligned(
        &first, sizeof(*runtime), alignof(struct henge_runtime), HENGE_MEMORY_CORE);
    if (runtime == NULL) {
        return NULL;
    }
    memset((void *)runtime, 0, sizeof(*runtime));
    config_copy(&runtime->config, config);
    runtime->destroy_wait_ns = DESTROY_WAIT_NS;
    app_loop_init(&runtime->loop);
    runtime->controls.loop = &runtime->loop;
    control_close(&runtime->controls, NULL); /* until it starts */
    memory_init(&runtime->memory, hooks->allocator);
    runtime->adapter = hooks->adapter;
    runtime->log = hooks->log;
    runtime->clock = hooks->clock;
    runtime->thread_hooks = hooks->threads;
    maintainer_init(runtime);
    return runtime;
}

static enum henge_status clock_check(struct henge_runtime *runtime) {
    const struct henge_clock *clock = &runtime->clock;
    const bool is_usable = runtime->config.threads == 0 && clock->wall_ms != NULL;
    runtime->loop.clock.is_simulated = clock->is_simulated;
    if (clock->is_simulated && !is_usable) {
        snprintf(runtime->transport_reason, sizeof(runtime->transport_reason),
                 "a simulated clock needs threads = 0 and wall_ms");
        return HENGE_INVALID;
    }
    return HENGE_OK;
}

static enum henge_status keyring_create(struct henge_runtime *runtime) {
    struct henge_config *config = &runtime->config;
    const bool is_keyed = config->has_key && !config->insecure;
    const enum henge_status status =
        shared_keys_init(&runtime->keys, is_keyed ? config->key : NULL, config);
    explicit_bzero(config->key, sizeof(config->key)); /* only the derived key is kept */
    if (status != HENGE_OK) {
        snprintf(runtime->transport_reason, sizeof(runtime->transport_reason),
                 "cannot initialize libsodium");
    }
    return status;
}

static enum henge_status transport_open(struct henge_runtime *runtime) {
    struct transport_settings settings = {.kind = runtime->config.transport,
                                          .adapter = runtime->adapter,
                                          .endpoints_max = runtime->sizes.nodes,
                                          .streams_max = pool_sizes_all_streams(&runtime->sizes),
                                          .receive_buffers = runtime->sizes.received,
                                          .sends_max = 2 * runtime->sizes.sends,
                                          .log = &runtime->log,
                                          .has_external_loop = runtime->config.threads == 0};
    if (settings.has_external_loop && settings.kind == HENGE_TRANSPORT_AUTO) {
        settings.kind = HENGE_TRANSPORT_EPOLL; /* see uring_descriptor */
    }
    const enum henge_status status =
        transport_create(&settings, &runtime->memory, &runtime->transport,
                         runtime->transport_reason, sizeof(runtime->transport_reason));
    if (status == HENGE_OK && settings.kind != runtime->config.transport) {
        (void)snprintf(runtime->transport_reason, sizeof(runtime->transport_reason),
                       "with threads = 0 the application does the waiting, and io_uring may wake "
                       "it late");
    }
    return status;
}

/* Creates the state that the runtime's nodes share. */
static enum henge_status commons_create(struct henge_runtime *runtime) {
    struct memory *memory = &runtime->memory;
    const uint32_t readers = runtime->config.readers_max;
    runtime->nodes = memory_alloc_array(memory, runtime->sizes.nodes, sizeof(*runtime->nodes),
                                        HENGE_MEMORY_CORE);
    runtime->readers = memory_alloc_aligned(memory, readers * sizeof(*runtime->readers),
                                            alignof(struct henge_reader), HENGE_MEMORY_CORE);
    runtime->epochs = epoch_domain_create(memory, readers);
    if (runtime->nodes == NULL || runtime->readers == NULL || runtime->epochs == NULL ||
        !runtime_tables_create(runtime)) {
        return HENGE_NO_MEMORY;
    }
    memset((void *)runtime->readers, 0, readers * sizeof(*runtime->readers));
    runtime->rings->has_budget = true;
    return HENGE_OK;
}

static enum henge_status roles_create(struct henge_runtime *runtime) {
    if (!role_queues_create(&runtime->queues, &runtime->sizes, &runtime->memory)) {
        return HENGE_NO_MEMORY;
    }
    runtime->io = io_role_create(runtime);
    runtime->gossip = gossip_role_create(runtime);
    runtime->detector = detector_role_create(runtime);
    return runtime->io != NULL && runtime->gossip != NULL && runtime->detector != NULL
               ? HENGE_OK
               : HENGE_NO_MEMORY;
}

/* Distributes the roles over 1, 2 or 3 threads: {io, gossip, detector}, {io | gossip, detector} or
 * one each. With none, the application's thread takes the place of the first. */
static enum henge_status threads_create(struct henge_runtime *runtime) {
    static const char *const names[ROLE_COUNT] = {"henge-io", "henge-gossip", "henge-detect"};
    /* A thread steps its roles in this order, so that what io delivers is handled in the same
     * iteration. */
    const struct thread_role roles[] = {io_role_thread_role(runtime->io),
                                        detector_role_thread_role(runtime->detector),
                                        gossip_role_thread_role(runtime->gossip)};
    static const enum role_id ids[] = {ROLE_IO, ROLE_DETECTOR, ROLE_GOSSIP};
    struct thread_group *group = &runtime->threads;
    const bool has_threads = runtime->config.threads > 0;
    const uint32_t count = has_threads ? runtime->config.threads : 1;
    int cpus[ROLE_COUNT] = {-1, -1, -1};
    ASSERT(count <= ROLE_COUNT); /* validated with the config */
    if (has_threads && !affinity_choose(runtime->config.affinity, count, cpus)) {
        snprintf(runtime->transport_reason, sizeof(runtime->transport_reason),
                 "affinity: '%s' names a CPU that this process may not use",
                 runtime->config.affinity);
        return HENGE_INVALID;
    }
    group->realtime_priority = runtime->config.realtime_priority;
    group->log = &runtime->log;
    group->hooks = &runtime->thread_hooks;
    for (uint32_t index = 0; index < count; index++) {
        struct runtime_thread *thread =
            thread_add(group, names[index], index == ROLE_IO ? runtime->transport : NULL);
        thread->affinity = affinity_of(runtime->config.affinity, cpus[index]);
    }
    for (uint32_t i = 0; i < ROLE_COUNT; i++) {
        struct runtime_thread *thread = &group->threads[ids[i] < count ? ids[i] : count - 1];
        thread_add_role(thread, &roles[i]);
        runtime->wakers[ids[i]] = &thread->waker;
    }
    runtime->controls.gossip = runtime->wakers[ROLE_GOSSIP];
    runtime->loop.transport = runtime->transport;
    runtime->loop.thread = has_threads ? NULL : &group->threads[0];
    return HENGE_OK;
}

enum henge_status runtime_parts_create(struct henge_runtime *runtime) {
    static enum henge_status (*const steps[])(struct henge_runtime *) = {
        clock_check, keyring_create, transport_open, commons_create, roles_create, threads_create};
    enum henge_status status = HENGE_OK;
    runtime->sizes = pool_sizes_of(&runtime->config);
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]) && status == HENGE_OK; i++) {
        status = steps[i](runtime);
    }
    return status;
}

/* The threads have exited. */
static void nodes_free(struct henge_runtime *runtime) {
    for (uint32_t id = 0; runtime->nodes != NULL && id < runtime->sizes.nodes; id++) {
        struct henge_node *node = runtime_node(runtime, id);
        if (node != NULL) {
            subscriptions_orphan(node->subscriptions);
            node_finish(node);
            node_free(node);
        }
    }
}

void runtime_free(struct henge_runtime *runtime) {
    struct memory *memory = &runtime->memory;
    if (runtime->epochs != NULL) {
        epoch_domain_destroy(runtime->epochs); /* releases every retired view */
    }
    nodes_free(runtime);
    if (runtime->detector != NULL) {
        detector_role_destroy(runtime->detector);
    }
    if (runtime->gossip != NULL) {
        gossip_role_destroy(runtime->gossip);
    }
    if (runtime->io != NULL) {
        io_role_destroy(runtime->io);
    }
    if (runtime->transport != NULL) {
        transport_destroy(runtime->transport);
    }
    role_queues_destroy(&runtime->queues);
    runtime_tables_destroy(runtime);
    memory_release(memory, (void *)runtime->readers,
                   runtime->config.readers_max * sizeof(*runtime->readers), HENGE_MEMORY_CORE);
    memory_release(memory, (void *)runtime->nodes, runtime->sizes.nodes * sizeof(*runtime->nodes),
                   HENGE_MEMORY_CORE);
    explicit_bzero(&runtime->keys, sizeof(runtime->keys));
    struct memory last;
    memory_init(&last, &memory->allocator);
    memory_release(&last, (void *)runtime, sizeof(*runtime), HENGE_MEMORY_CORE);
}
