/* core/api/node.c - a node's lifecycle: henge_node_create and henge_node_destroy.
 *
 * The application's thread opens the files and the socket. The gossip thread then creates the
 * node's two halves (CONTROL_ATTACH) and announces it to the other two threads. Destruction
 * reverses these steps. */
#include "base/clock.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/random.h"
#include "core/health/application_conditions.h"
#include "core/health/condition_posts.h"
#include "core/health/health_report.h"
#include "core/config/config.h"
#include "core/background/kept_placement.h"
#include "core/background/maintenance.h"
#include "core/api/node_check.h"
#include "core/api/node_internal.h"
#include "core/api/node_join.h"
#include "core/runtime/node_random.h"
#include "core/runtime/registry.h"
#include "core/background/secret_watch.h"
#include "core/background/seed_names.h"
#include "core/background/view_publisher.h"
#include "core/events/subscriptions.h"
#include "core/storage/keys_file.h"
#include <stdio.h>
#include <string.h>

/* Creation. */

/* Release: pairs with runtime_node. Acquire: pairs with registry_forget_node, so that an ID is
 * reused only after all accesses to its previous node. */
static bool id_take(struct henge_node *node) {
    struct henge_runtime *runtime = node->runtime;
    for (uint32_t id = 0; id < runtime->sizes.nodes; id++) {
        struct henge_node *none = NULL;
        node->id = id;
        if (atomic_compare_exchange_strong_explicit(&runtime->nodes[id], &none, node,
                                                    memory_order_acq_rel, memory_order_relaxed)) {
            return true;
        }
    }
    return false;
}

void node_free(struct henge_node *node) {
    struct memory *memory = &node->runtime->memory;
    struct inboxes *inboxes = atomic_load_explicit(&node->inboxes, memory_order_relaxed);
    if (inboxes != NULL && inboxes_are_open(inboxes)) {
        fatal_misuse("henge_node_destroy('%s'): the node still has a messenger; call "
                     "henge_messenger_destroy first",
                     node->config.name);
    }
    view_publisher_free(node);
    node_join_forget(node);
    health_report_free(node);
    condition_posts_free(node);
    application_conditions_free(node);
    evidence_deinit(&node->env.evidence, memory);
    node_files_close(&node->files);
    secret_watch_free(node);
    seed_names_destroy(node->seeds, memory);
    inboxes_destroy(inboxes, node->runtime->transport, memory);
    memory_release(memory, node->subscriptions, sizeof(*node->subscriptions), HENGE_MEMORY_EVENT);
    live_status_deinit(&node->live_status, memory);
    replay_guard_deinit(&node->replay_guard);
    memory_release(memory, node, sizeof(*node), HENGE_MEMORY_CORE);
}

/* Requires that none of the three threads references the node. */
static void node_discard(struct henge_node *node) {
    registry_forget_node(node);
    node_free(node);
}

static enum henge_status node_allocate(struct henge_runtime *runtime,
                                       const struct henge_config *config,
                                       struct henge_node **node_out) {
    struct memory *memory = &runtime->memory;
    struct henge_node *node = memory_alloc_zeroed(memory, sizeof(*node), HENGE_MEMORY_CORE);
    if (node == NULL) {
        return HENGE_NO_MEMORY;
    }
    node->runtime = runtime;
    pthread_mutex_init(&node->maintenance_lock, NULL);
    config_copy(&node->config, config);
    /* The runtime's keyring has a copy. */
    explicit_bzero(node->config.key, sizeof(node->config.key));
    (void)networks_parse(node->config.networks, &node->networks); /* already validated */
    node->seeds = seed_names_create(memory);
    node->subscriptions =
        memory_alloc_zeroed(memory, sizeof(*node->subscriptions), HENGE_MEMORY_EVENT);
    node->log =
        (struct node_log){.log = &runtime->log, .config = &node->config, .address = &node->address};
    if (node->seeds == NULL || node->subscriptions == NULL ||
        !live_status_init(&node->live_status, memory, config->members_max)) {
        node_free(node);
        return HENGE_NO_MEMORY;
    }
    node->live_status.clock = &runtime->loop.clock;
    evidence_init(&node->env.evidence, &runtime->loop.clock, &node->config);
    *node_out = node;
    return HENGE_OK;
}

static enum henge_status node_prepare(struct henge_node *node, char *reason, size_t capacity) {
    struct own_addresses own;
    const enum henge_status status =
        node_check(node->runtime, &node->config, &own, reason, capacity);
    if (status != HENGE_OK) {
        return status;
    }
    maintenance_open(node);
    if (node->config.data_dir[0] != '\0' &&
        !keys_file_protect(&node->config, &node->runtime->maintainer.log, reason, capacity)) {
        return HENGE_INVALID;
    }
    if (node->files.has_unusable_keys) {
        snprintf(reason, capacity, KEY_SET_RELABEL_PROBLEM);
        return HENGE_INVALID;
    }
    if (!kept_placement_open(node, reason, capacity)) {
        return HENGE_INVALID;
    }
    node->random_seed = hash64_pair(node->config.random_seed, hash64_text(node->config.name));
    const bool has_seed = node->config.random_seed != 0 ||
                          random_from_system(&node->random_seed, sizeof(node->random_seed));
    if (!has_seed || node_random_bytes(node, 2, node->boot_id, sizeof(node->boot_id)) != HENGE_OK) {
        snprintf(reason, capacity, "cannot get random bytes from the operating system");
        return HENGE_SYSTEM;
    }
    /* Joining nodes start with different seeds, which spreads the load. */
    seed_names_set_attempt(node->seeds, (uint32_t)node->random_seed);
    node->link = own.link;
    const enum henge_status opened = endpoint_open(node->runtime->transport, &own.bind, node->link,
                                                   &node->endpoint, &node->bound, reason, capacity);
    if (opened == HENGE_OK) { /* so that a burst of silent clients displaces no others */
        endpoint_defer_accept(node->runtime->transport, node->endpoint);
    }
    node->address = own.advertised;
    if (node->address.port == 0) {
        node->address.port = node->bound.port;
    }
    if (opened == HENGE_OK && node->runtime->config.transport == HENGE_TRANSPORT_TCP) {
        endpoint_advertise(node->runtime->transport, node->endpoint, &node->address,
                           &node->networks);
    }
    return opened;
}

static enum henge_status node_attach(struct henge_node *node, char *reason, size_t capacity) {
    struct control control = {.kind = CONTROL_ATTACH};
    enum henge_status status = node_control(node, &control);
    if (status != HENGE_OK) {
        snprintf(reason, capacity, "the node cannot start: %s", henge_status_text(status));
    }
    return status;
}

/* The sockets are open. A failure closes them, unless the runtime has stopped. */
static enum henge_status node_start(struct henge_node *node, char *reason, size_t capacity) {
    struct former_peer former[PEERS_FILE_MAX];
    node->former_count = maintenance_peers(node, former);
    node->former = former;
    enum henge_status status = view_publisher_start(node, reason, capacity);
    if (status == HENGE_OK) {
        status = node_attach(node, reason, capacity);
    }
    node->former = NULL;
    if (status != HENGE_OK && status != HENGE_STOPPED) {
        endpoint_discard(node->runtime->transport, node->endpoint);
    }
    return status;
}

/* A subscription that exists before its node starts. */
struct first_subscription {
    uint32_t mask;
    size_t capacity;
    struct henge_events **events_out;
};

/* The gossip thread does not use the list of subscriptions until the node is attached. If that
 * fails, the thread has either never used it, or exited. */
static enum henge_status node_start_subscribed(struct henge_node *node,
                                               const struct first_subscription *first, char *reason,
                                               size_t capacity) {
    struct henge_events *events = subscription_create(node, first->mask, first->capacity);
    if (events == NULL) {
        snprintf(reason, capacity, "cannot subscribe to events: out of memory or descriptors");
        endpoint_discard(node->runtime->transport, node->endpoint);
        return HENGE_NO_MEMORY;
    }
    (void)subscriptions_add(node->subscriptions, events); /* the list is empty */
    const enum henge_status status = node_start(node, reason, capacity);
    if (status == HENGE_OK) {
        *first->events_out = events;
    } else {
        subscriptions_orphan(node->subscriptions);
        henge_events_unsubscribe(events);
    }
    return status;
}

static enum henge_status node_create(struct henge_runtime *runtime,
                                     const struct henge_config *config,
                                     const struct first_subscription *first,
                                     struct henge_node **node_out, char *reason, size_t capacity) {
    struct henge_node *node = NULL;
    if (!control_is_open(&runtime->controls)) {
        snprintf(reason, capacity, "the runtime is not running");
        return HENGE_STOPPED;
    }
    enum henge_status status = node_allocate(runtime, config, &node);
    if (status != HENGE_OK) {
        return status;
    }
    if (!id_take(node)) {
        snprintf(reason, capacity, "nodes_max: this runtime already has %u nodes; raise the limit",
                 runtime->sizes.nodes);
        node_free(node);
        return HENGE_FULL;
    }
    status = node_prepare(node, reason, capacity);
    if (status == HENGE_OK) {
        status = first != NULL ? node_start_subscribed(node, first, reason, capacity)
                               : node_start(node, reason, capacity);
    }
    if (status == HENGE_STOPPED) {
        /* The threads may already reference the node, so it is freed with the runtime. */
        return status;
    }
    if (status != HENGE_OK) {
        node_discard(node);
        return status;
    }
    registry_lock();
    node->is_created = true;
    registry_unlock();
    *node_out = node;
    return HENGE_OK;
}

/* `first` may be NULL. */
static enum henge_status node_create_checked(struct henge_runtime *runtime,
                                             const struct henge_config *config,
                                             const struct first_subscription *first,
                                             struct henge_node **node_out, char *reason_out,
                                             size_t reason_bytes) {
    char own_reason[HENGE_REASON_BYTES];
    char *reason = reason_out != NULL && reason_bytes > 0 ? reason_out : own_reason;
    size_t capacity = reason == reason_out ? reason_bytes : sizeof(own_reason);
    reason[0] = '\0';
    enum henge_status status = henge_config_validate(config, reason, capacity);
    if (status != HENGE_OK) {
        return status;
    }
    if (first != NULL && !subscription_is_valid(first->mask, first->capacity)) {
        snprintf(
            reason, capacity,
            "a subscription needs a mask with at least one event type, and a capacity of at most %d",
            SUBSCRIPTION_CAPACITY_MAX);
        return HENGE_INVALID;
    }
    if (!runtime_enter(runtime)) {
        snprintf(reason, capacity, "the runtime has been destroyed");
        return HENGE_STOPPED;
    }
    status = node_create(runtime, config, first, node_out, reason, capacity);
    runtime_exit(runtime);
    return status;
}

enum henge_status henge_node_create(struct henge_runtime *runtime,
                                    const struct henge_config *config, struct henge_node **node_out,
                                    char *reason_out, size_t reason_bytes) {
    return node_create_checked(runtime, config, NULL, node_out, reason_out, reason_bytes);
}

enum henge_status henge_node_create_subscribed(struct henge_runtime *runtime,
                                               const struct henge_config *config, uint32_t mask,
                                               size_t capacity, struct henge_node **node_out,
                                               struct henge_events **events_out, char *reason_out,
                                               size_t reason_bytes) {
    const struct first_subscription first = {
        .mask = mask, .capacity = capacity, .events_out = events_out};
    return node_create_checked(runtime, config, &first, node_out, reason_out, reason_bytes);
}

/* Destruction. */

/* Detaches the node from the threads and frees its views. A view that is still held is an
 * application bug, but another thread may be about to release it, so this waits before aborting. */
static enum henge_status node_detach(struct henge_node *node) {
    char holder[128];
    const uint64_t begun_ns = runtime_now_ns(node->runtime);
    struct control control = {.kind = CONTROL_DETACH, .deadline_ns = begun_ns + DESTROY_LOG_NS};
    enum henge_status status = node_control(node, &control);
    if (status != HENGE_TIMEOUT) {
        return status;
    }
    node_holder_describe(node, holder, sizeof(holder));
    log_write(&node->runtime->log, HENGE_LOG_ERROR, "%s: henge_node_destroy is blocked: %s",
              node->config.name, holder);
    struct control last = {.kind = CONTROL_DETACH,
                           .deadline_ns = begun_ns + node->runtime->destroy_wait_ns};
    status = node_control(node, &last);
    if (status == HENGE_TIMEOUT) {
        node_holder_describe(node, holder, sizeof(holder));
        fatal_misuse("henge_node_destroy('%s'): %s", node->config.name, holder);
    }
    return status;
}

void henge_node_destroy(struct henge_node *node) {
    if (!node_end(node)) {
        fatal_misuse("henge_node_destroy: no such node; it may already have been destroyed");
    }
    struct henge_runtime *runtime = node->runtime;
    node_readers_disable(node);
    maintenance_finish(node);
    view_publisher_stop(node);
    enum henge_status status = node_detach(node);
    node_await_calls(node);
    if (status == HENGE_OK) {
        node_readers_disable(node);
        node_discard(node);
    } else { /* the runtime has stopped, and will free the rest */
        subscriptions_orphan(node->subscriptions);
    }
    runtime_exit(runtime);
}
