/* core/roles/node_lifecycle.c - see node_lifecycle.h. */
#include "core/roles/node_lifecycle.h"
#include "core/node/node_halves.h"
#include "core/node/own_record.h"
#include "core/events/broadcasts.h"
#include "core/managed/faults/fault_detector.h"
#include "core/health/serving.h"
#include "core/health/condition_inputs.h"
#include "core/roles/detector_role.h"
#include "core/health/down_members.h"
#include "core/roles/gossip_role.h"
#include "core/health/health_report.h"
#include "core/roles/store_link.h"
#include "core/runtime/node_random.h"
#include "membership/state/record_marks.h"
#include "base/hash.h"
#include "base/log.h"
#include "core/config/config.h"
#include "core/background/kept_placement.h"
#include "core/background/maintenance.h"
#include "core/background/view_publisher.h"
#include "core/events/subscriptions.h"
#include <string.h>

static bool to_detector(void *context, const struct role_message *message) {
    struct henge_node *node = context;
    struct henge_runtime *runtime = node->runtime;
    runtime->gossip->loop.wakes |= 1u << ROLE_DETECTOR;
    return queue_push(runtime->queues.gossip_to_detector, message);
}

static bool to_gossip(void *context, const struct role_message *message) {
    struct henge_node *node = context;
    struct henge_runtime *runtime = node->runtime;
    runtime->detector->loop.wakes |= 1u << ROLE_GOSSIP;
    return queue_push(runtime->queues.detector_to_gossip, message);
}

enum {
    MEMBER_MAY_BE_GONE = 1 << HENGE_MEMBER_UPDATED | 1 << HENGE_MEMBER_LEFT |
                         1 << HENGE_MEMBER_FAILED | 1 << HENGE_MEMBER_EVICTED
};

static void on_event(void *context, const struct henge_event *event) {
    struct henge_node *node = context;
    /* Acquire: pairs with the exchange that published it (services/messenger/messenger.c). */
    struct inboxes *inboxes = atomic_load_explicit(&node->inboxes, memory_order_acquire);
    if (node->subscriptions->count > 0) { /* a join would read the clock once per member */
        struct henge_event stamped = *event;
        stamped.time_ms = runtime_wall_ms(node->runtime);
        subscriptions_publish(node->subscriptions, &stamped);
    }
    if (inboxes != NULL && (1u << event->type & MEMBER_MAY_BE_GONE) != 0) {
        inboxes_notify(inboxes);
    }
}

static void on_firm_suspicion(void *context) {
    const struct henge_node *node = context;
    subscriptions_publish_firm_suspicion(node->subscriptions);
}

static void on_path_change(void *context, uint32_t slot) {
    (void)slot;
    view_publisher_member_changed(context);
}

static void on_choice_abandoned(void *context, const char *cause) {
    struct henge_node *node = context;
    log_write(&node->runtime->log, HENGE_LOG_WARN,
              "%s: some of its tokens are random instead of chosen, because %s. That is safe, but "
              "the load may be less even; 'henge ring' shows it",
              node->config.name, cause);
}

static void on_change(void *context, const struct member_change *change) {
    struct henge_node *node = context;
    if (node->gossip == NULL) {
        return; /* the node's own first record, while the node is being created */
    }
    if (change->is_removed && !change->was_removed && !change->is_new) {
        log_write(&node->runtime->log, HENGE_LOG_INFO,
                  "%s: %s has been dead for the removal delay, so its keys move to other members",
                  node->config.name,
                  membership_member(node->gossip->membership, change->slot)->record->name);
    }
    down_members_sample(node);
    condition_inputs_note(node, change);
    fault_detector_member_changed(node, change);
    store_links_member_changed(node, change);
    view_publisher_member_changed(node);
}

/* Reads the clock again, because the loop's timestamp predates building the view and the ring. */
static void on_published(void *context, uint64_t members_ns, uint64_t ring_ns) {
    struct henge_node *node = context;
    const uint64_t now_ns = runtime_now_ns(node->runtime);
    store_links_published(node);
    if (members_ns <= now_ns) {
        durations_add(&node->members_publication, now_ns - members_ns);
    }
    if (ring_ns <= now_ns) {
        durations_add(&node->ring_publication, now_ns - ring_ns);
    }
}

static void on_convergence(void *context, uint64_t apart_ns) {
    struct henge_node *node = context;
    durations_add(&node->convergence, apart_ns);
}

static void on_round_trip(void *context, uint64_t round_trip_ns) {
    struct henge_node *node = context;
    durations_add(&node->round_trips, round_trip_ns);
}

/* Builds the node's record from its configuration and from the changes saved by its previous
 * process (data_file.h). */
static enum henge_status self_describe(const struct henge_node *node,
                                       struct record_fields *self_out) {
    const struct ring_settings *ring = &node->files.ring;
    if (own_record_fields(&node->config, self_out) != HENGE_OK) {
        return HENGE_INVALID;
    }
    self_out->generation = node->first_generation;
    self_out->address = node->address;
    memcpy(self_out->boot_id, node->boot_id, sizeof(self_out->boot_id));
    boot_id_mark(self_out->boot_id, &own_version);
    if (ring->has_weight) {
        self_out->weight = (uint16_t)ring->weight;
    }
    if (ring->is_draining) {
        self_out->ring_state = HENGE_RING_DRAINING;
    } else if (node->config.ring_await_data) {
        self_out->ring_state = HENGE_RING_JOINING;
    }
    return HENGE_OK;
}

static void env_init(struct henge_node *node) {
    struct henge_runtime *runtime = node->runtime;
    const struct gossip_node_counters *gossip = &node->gossip->counters;
    struct service_env *env = &node->env;
    env->counters = &node->services;
    counter_set(&node->services.copying.mb_per_s, node->config.transfers_mb_per_s);
    env->config = &node->config;
    env->clock = &runtime->loop.clock;
    env->wall_clock = &runtime->clock;
    env->log = &runtime->log;
    env->memory = &runtime->memory;
    env->controls = &runtime->controls;
    env->gossip = (struct gossip_gauges){.view_number = &gossip->view_number,
                                         .views_delayed = &gossip->views.delayed,
                                         .topology_epoch = &gossip->topology_epoch,
                                         .conflict_epoch = &node->live_status.conflict_epoch,
                                         .has_name_conflict = &gossip->has_name_conflict,
                                         .has_majority = &gossip->has_majority,
                                         .has_role_majority = &gossip->has_role_majority};
    env->previous_generation = node->files.previous_generation;
    env->has_sockets = transport_has_sockets(runtime->transport);
}

enum henge_status node_begin(struct henge_node *node, uint64_t now_ns) {
    struct henge_runtime *runtime = node->runtime;
    const struct tokens *tokens = &node->files.tokens;
    const struct gossip_commons commons = {.memory = runtime->record_pool->memory,
                                           .record_pool = runtime->record_pool,
                                           .rings = runtime->rings,
                                           .epochs = runtime->epochs};
    struct record_fields self;
    struct node_start start = {
        .gossip_hooks = {.context = node,
                         .to_detector = to_detector,
                         .on_event = on_event,
                         .on_change = on_change,
                         .on_removed = down_members_on_removed,
                         .on_listed = down_members_on_listed,
                         .on_firm_suspicion = on_firm_suspicion,
                         .on_path_change = on_path_change,
                         .on_choice_abandoned = on_choice_abandoned,
                         .on_broadcast = broadcasts_publish,
                         .on_published = on_published,
                         .on_convergence = on_convergence},
        .detector_hooks = {.context = node, .to_gossip = to_gossip, .on_round_trip = on_round_trip},
        .live_status = &node->live_status,
        .commons = &commons,
        .peer_interning = runtime->peer_interning,
    };
    if (self_describe(node, &self) != HENGE_OK) {
        return HENGE_INVALID;
    }
    struct membership_settings *membership = &start.gossip.membership;
    node_settings_gossip(&node->config, SEAL_OVERHEAD_BYTES, &start.gossip);
    node_settings_detector(&node->config, &start.detector);
    start.gossip.id = node->id;
    start.gossip.is_unread = true; /* until the first reader: CONTROL_READ */
    start.detector.random_seed = hash64_pair(node->random_seed, 1);
    membership->random_seed = node->random_seed;
    membership->self = &self;
    membership->former = node->former;
    membership->former_count = node->former_count;
    membership->stores = &node->files.stores;
    membership->has_seeds = node->config.seeds_count > 0;
    membership->is_first_start = node->files.is_first_start;
    membership->wall_ms = runtime_wall_ms(runtime);
    membership->one_way = seal_one_way;
    kept_placement_apply(node, &self, membership);
    if (tokens->are_chosen && membership->chooses_tokens_first) {
        membership->chooses_tokens_first = false;
        self.choices = tokens->choices;
        self.choices_bytes = tokens->choices_bytes;
    }
    if (node_random_bytes(node, 1, membership->leave_secret, sizeof(membership->leave_secret)) !=
        HENGE_OK) {
        return HENGE_SYSTEM;
    }
    condition_inputs_configure(node, &node->config);
    if (!node_halves_create(&start, now_ns, &node->gossip, &node->detector)) {
        return HENGE_NO_MEMORY;
    }
    env_init(node);
    serving_init(node, now_ns);
    condition_inputs_note(node, &(struct member_change){.is_new = true}); /* see on_change */
    if (transport_has_sockets(runtime->transport)) {
        address_watch_init(&node->address_watch, &node->bound, &node->address, node->link);
    }
    maintenance_install(node, now_ns);
    down_members_await(node, now_ns);
    return HENGE_OK;
}

void node_finish(struct henge_node *node) {
    if (node->detector != NULL) {
        detector_node_destroy(node->detector);
        node->detector = NULL;
    }
    if (node->gossip != NULL) {
        store_links_destroy(node);
        down_members_deinit(node);
        gossip_node_destroy(node->gossip);
        node->gossip = NULL;
    }
}
