/* bench/ring/lookup_view.c - see lookup_view.h. The node has no threads and no network. */
#include "bench/ring/lookup_view.h"
#include "base/random.h"
#include "core/node/gossip_node.h"
#include "core/node/node_halves.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { VNODES = 100, DOWN_PART = 20, POINTS_PER_FENCE = 4, EPOCH = 1000, NAME_BYTES = 32 };

struct managed_node {
    struct memory memory;
    struct gossip_commons commons;
    struct live_status live_status;
    struct gossip_node *gossip;
};

static int compare_members(const void *left, const void *right) {
    return strcmp(((const struct topology_member *)left)->name,
                  ((const struct topology_member *)right)->name);
}

static int compare_fences(const void *left, const void *right) {
    const struct topology_fence *first = left, *second = right;
    return (first->until > second->until) - (first->until < second->until);
}

/* The members are those of build_ring in lookup.c. */
static void fill_record(struct topology_record *record, char (*names)[NAME_BYTES],
                        bool is_degraded) {
    static const char *const zones[] = {"zone-0", "zone-1", "zone-2"};
    struct random random = random_of_seed(3);
    for (uint32_t i = 0; i < record->members_count; i++) {
        snprintf(names[i], NAME_BYTES, "node-%u", i);
        record->members[i] = (struct topology_member){
            .name = names[i],
            .zone = zones[i % 3],
            .vnodes = VNODES,
            .weight = 1,
            .next_weight = 1,
            .status = is_degraded && i % DOWN_PART == 1 ? TOPOLOGY_DOWN : TOPOLOGY_UP,
            .up_epoch = 1 + random_below(&random, EPOCH),
            .status_epoch = EPOCH};
    }
    qsort(record->members, record->members_count, sizeof(*record->members), compare_members);
    for (uint32_t i = 0; i < record->fences_count; i++) {
        record->fences[i] =
            (struct topology_fence){.until = i == 0 ? UINT64_MAX : random_u64(&random),
                                    .epoch = 1 + random_below(&random, EPOCH)};
    }
    qsort(record->fences, record->fences_count, sizeof(*record->fences), compare_fences);
}

static bool adopt(struct managed_node *node, const struct topology_record *record) {
    uint8_t *bytes = NULL;
    size_t size = 0;
    const bool is_adopted =
        topology_record_encode(&node->memory, record, &bytes, &size) == HENGE_OK &&
        gossip_node_adopt_topology(node->gossip, bytes, size, NS_PER_S) == HENGE_OK;
    memory_release(&node->memory, bytes, size, HENGE_MEMORY_RING);
    gossip_node_publish_ordered(node->gossip, NS_PER_S);
    atomic_store_explicit(&node->live_status.ready_epoch, record->epoch, memory_order_relaxed);
    return is_adopted && managed_node_view(node)->topology != NULL;
}

static bool accept_message(void *context, const struct role_message *message) {
    (void)context;
    (void)message;
    return true;
}

static void ignore_event(void *context, const struct henge_event *event) {
    (void)context;
    (void)event;
}

static struct gossip_node *gossip_create(struct managed_node *node) {
    const struct record_fields self = {.name = "node-0",
                                       .name_bytes = 6,
                                       .role = "",
                                       .region = "",
                                       .zone = "",
                                       .generation = 1,
                                       .address = {.bytes = {127, 0, 0, 1}, .port = 1, .family = 4},
                                       .vnodes = VNODES,
                                       .ring_state = HENGE_RING_ACTIVE};
    const struct gossip_node_hooks hooks = {.to_detector = accept_message,
                                            .on_event = ignore_event};
    struct henge_config config;
    struct gossip_node_settings settings;
    henge_config_init(&config, HENGE_PRESET_LAN);
    node_settings_gossip(&config, 0, &settings);
    settings.membership.self = &self;
    settings.membership.wall_ms = self.generation;
    if (!live_status_init(&node->live_status, &node->memory, config.members_max)) {
        return NULL;
    }
    return gossip_node_create(&settings, &hooks, &node->live_status, &node->commons, NS_PER_S);
}

struct managed_node *managed_node_of_record(const struct topology_record *record) {
    struct managed_node *node = calloc(1, sizeof(*node));
    if (node == NULL) {
        return NULL;
    }
    memory_init(&node->memory, NULL);
    node->commons = (struct gossip_commons){.memory = &node->memory,
                                            .record_pool = record_pool_create(&node->memory),
                                            .rings = ring_cache_create(&node->memory),
                                            .epochs = epoch_domain_create(&node->memory, 1)};
    if (node->commons.record_pool != NULL && node->commons.rings != NULL &&
        node->commons.epochs != NULL) {
        node->gossip = gossip_create(node);
    }
    if (node->gossip == NULL || !adopt(node, record)) {
        managed_node_destroy(node);
        return NULL;
    }
    return node;
}

struct managed_node *managed_node_create(size_t members, bool is_degraded) {
    const size_t fences = is_degraded ? members * VNODES / POINTS_PER_FENCE : 1;
    struct topology_record record = {
        .cluster_id = 1,
        .epoch = EPOCH,
        .rings_epoch = 1,
        .replicas = 3,
        .members_count = (uint32_t)members,
        .fences_count = fences < TOPOLOGY_FENCES_MAX ? (uint32_t)fences : TOPOLOGY_FENCES_MAX};
    char(*names)[NAME_BYTES] = calloc(members, sizeof(*names));
    record.members = calloc(members, sizeof(*record.members));
    record.fences = calloc(record.fences_count, sizeof(*record.fences));
    struct managed_node *node = NULL;
    if (names != NULL && record.members != NULL && record.fences != NULL) {
        fill_record(&record, names, is_degraded);
        node = managed_node_of_record(&record);
    }
    free(names);
    free(record.members);
    free(record.fences);
    return node;
}

void managed_node_destroy(struct managed_node *node) {
    if (node == NULL) {
        return;
    }
    if (node->commons.epochs != NULL) {
        epoch_domain_destroy(node->commons.epochs);
    }
    if (node->gossip != NULL) {
        gossip_node_destroy(node->gossip);
    }
    if (node->commons.record_pool != NULL) {
        record_pool_destroy(node->commons.record_pool);
    }
    ring_cache_destroy(node->commons.rings);
    live_status_deinit(&node->live_status, &node->memory);
    free(node);
}

const struct henge_view *managed_node_view(const struct managed_node *node) {
    return view_set_current(&node->gossip->views);
}
