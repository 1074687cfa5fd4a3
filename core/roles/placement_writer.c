/* core/roles/placement_writer.c - see placement_writer.h. */
#include "core/roles/placement_writer.h"
#include "base/detached.h"
#include "base/hash.h"
#include "core/background/maintenance.h"
#include "core/runtime/registry.h"
#include "membership/state/table.h"
#include <pthread.h>
#include <sched.h>

/* Returns the node with this ID if it has something to save. The registry's lock keeps it from
 * being freed while its flag is read. */
static struct henge_node *node_take(struct henge_runtime *runtime, uint32_t id) {
    registry_lock();
    struct henge_node *node = runtime_node(runtime, id);
    const bool is_due = node != NULL && atomic_exchange_explicit(&node->is_placement_unsaved, false,
                                                                 memory_order_relaxed);
    registry_unlock();
    return is_due ? node : NULL;
}

/* A node that is being destroyed writes its files itself. */
static void write_all(struct henge_runtime *runtime) {
    for (uint32_t id = 0; id < runtime->sizes.nodes; id++) {
        struct henge_node *node = node_take(runtime, id);
        if (node != NULL && node_enter(node)) {
            (void)maintenance_write(node); /* a failure is logged, and retried by maintenance */
            node_exit(node);
        }
    }
}

/* Acquire: pairs with the release in placement_writer_request, so every request that is counted
 * here has its node's flag set. */
static void *writer_main(void *argument) {
    struct henge_runtime *runtime = argument;
    if (!runtime_enter(runtime)) {
        return NULL;
    }
    uint32_t requests = atomic_load_explicit(&runtime->placement_requests, memory_order_acquire);
    while (requests > 0) {
        write_all(runtime);
        const uint32_t before =
            atomic_fetch_sub_explicit(&runtime->placement_requests, requests, memory_order_acquire);
        requests = before > requests ? before - requests : 0;
    }
    runtime_exit(runtime);
    return NULL;
}

/* The thread does not inherit the gossip thread's real-time priority. */
static bool writer_start(struct henge_runtime *runtime) {
    pthread_attr_t attributes;
    if (pthread_attr_init(&attributes) != 0) {
        return false;
    }
    const bool is_started =
        (runtime->threads.realtime_priority == 0 ||
         (pthread_attr_setinheritsched(&attributes, PTHREAD_EXPLICIT_SCHED) == 0 &&
          pthread_attr_setschedpolicy(&attributes, SCHED_OTHER) == 0)) &&
        detached_start(&attributes, writer_main, runtime);
    pthread_attr_destroy(&attributes);
    return is_started;
}

/* Returns 0 if there is nothing to save. */
static uint64_t placement_hash(const struct gossip_node *gossip) {
    const struct installed_ring *ring = membership_installed_ring(gossip->membership);
    const uint8_t *choices;
    uint8_t bytes;
    const uint64_t tokens =
        gossip_node_token_selection_of(gossip, &choices, &bytes) ? hash64(choices, bytes) : 0;
    const uint64_t owners =
        gossip->settings.ring_removal_delay_ns == UNTIL_REMOVED
            ? gossip->rings.fingerprint + counter_get(&gossip->counters.is_joined)
            : 0;
    return ring != NULL ? hash64_pair(tokens, hash64_pair(ring->id.version, ring->id.hash))
                        : tokens + owners;
}

static bool has_writer(const struct henge_node *node) {
    return node->files.config != NULL && !runtime_has_loop(node->runtime);
}

void placement_writer_check(struct henge_node *node) {
    if (!has_writer(node)) {
        return;
    }
    const uint64_t hash = placement_hash(node->gossip);
    if (hash != node->placement_hash) {
        node->placement_hash = hash;
        placement_writer_request(node);
    }
}

void placement_writer_request(struct henge_node *node) {
    struct henge_runtime *runtime = node->runtime;
    if (!has_writer(node)) {
        return;
    }
    atomic_store_explicit(&node->is_placement_unsaved, true, memory_order_relaxed);
    /* Release: pairs with writer_main. */
    if (atomic_fetch_add_explicit(&runtime->placement_requests, 1, memory_order_release) == 0 &&
        !writer_start(runtime)) {
        atomic_store_explicit(&runtime->placement_requests, 0, memory_order_relaxed);
    }
}
