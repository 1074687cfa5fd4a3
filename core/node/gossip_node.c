/* core/node/gossip_node.c - creates the gossip half, reacts to member changes, and implements the
 * functions of gossip_node.h. */
#include "core/node/gossip_node.h"
#include "base/assert.h"
#include "base/mutant.h"
#include "core/node/ring_policy.h"

#define PAUSE_MAX_NS (500 * NS_PER_MS)

/* Metadata, address and generation do not affect the ring. */
static bool is_other_in_ring(const struct gossip_node *node, const struct member_change *change) {
    const uint32_t slot = change->slot;
    return change->before_record != NULL &&
           gossip_node_ring_hash(change->before_record, slot) !=
               gossip_node_ring_hash(membership_member(node->membership, slot)->record, slot);
}

static void removal_expect(struct gossip_node *node) {
    uint64_t due_ns = node->now_ns + node->settings.ring_removal_delay_ns;
    node->removal_ns = due_ns < node->removal_ns ? due_ns : node->removal_ns;
}

static void note_publication(struct gossip_node *node, const struct member_change *change) {
    bool was_in = ring_policy_was_in(change, node->settings.ring_removal_delay_ns);
    bool is_in = ring_policy_is_in(change);
    bool content = change->payload_changed || change->generation_changed;
    if (change->is_new || change->is_forgotten || content || was_in != is_in) {
        if (!node->publication.members_dirty) {
            node->members_changed_ns = node->now_ns;
        }
        publication_members_changed(&node->publication);
    }
    if (change->generation_changed) {
        publication_generation_changed(&node->publication);
    }
    if (node->installed != NULL) {
        return; /* the ring does not follow the membership */
    }
    if (change->is_redated || (change->is_new && change->status == HENGE_DEAD)) {
        node->removal_ns = node->now_ns; /* rebuilds the ring, and finds the next removal */
        return;
    }
    const bool is_other = is_other_in_ring(node, change);
    /* A dead member is still in the ring, so its updates must show there. A later generation stays
     * for the whole delay again, counted from its own death. */
    bool is_shown_dead = node->settings.ring_removal_delay_ns > 0 && change->status == HENGE_DEAD &&
                         (is_other || change->generation_changed);
    if (is_shown_dead) {
        publication_ring_changed(&node->publication, node->now_ns, false);
        removal_expect(node);
    }
    if (was_in == is_in && !(is_in && is_other)) {
        return;
    }
    bool is_death = was_in && change->status == HENGE_DEAD;
    if (is_death && node->settings.ring_removal_delay_ns > 0) {
        removal_expect(node);
        return;
    }
    publication_ring_changed(&node->publication, node->now_ns, is_death);
    if (change->origin == CHANGE_SELF) {
        publication_ring_ordered(&node->publication);
    }
}

static void on_change(void *context, const struct member_change *change) {
    struct gossip_node *node = context;
    const struct member *member = membership_member(node->membership, change->slot);
    bool is_shown = gossip_node_is_shown(node, change->slot);
    live_status_set(node->live_status, change->slot, change->status, member_generation(member),
                    member->version);
    live_status_up_set(node->live_status, gossip_node_shown_slot(node, change->slot),
                       is_shown && change->status == HENGE_ALIVE);
    node->has_unshown |= !is_shown;
    if (change->slot == 0 && change->is_evicted) {
        node->is_silent = true;
        node->is_evicted = true;
        node->evicted_by = change->by;
        node->generation_dirty = true;
    }
    gossip_node_detector_updates_mark(node, change);
    gossip_node_view_changed(node, change);
    gossip_node_ring_note(node, change);
    note_publication(node, change);
    if (change->is_forgotten) {
        gossip_node_slot_forgotten(node, change->slot);
    } else {
        gossip_node_event_change(node, change);
    }
    if (node->hooks.on_change != NULL) {
        node->hooks.on_change(node->hooks.context, change);
    }
}

static bool on_suspected(void *context, uint64_t generation, uint32_t version) {
    struct gossip_node *node = context;
    struct role_message message = {.kind = ROLE_SUSPECTED, .node = node->settings.id};
    message.as.incarnation.generation = generation;
    message.as.incarnation.version = version;
    return node->hooks.to_detector(node->hooks.context, &message);
}

static void on_contacted(void *context) {
    struct gossip_node *node = context;
    struct role_message message = {.kind = ROLE_CONTACTED, .node = node->settings.id};
    (void)node->hooks.to_detector(node->hooks.context, &message);
}

static void on_generation(void *context, uint64_t generation) {
    struct gossip_node *node = context;
    (void)generation;
    node->generation_dirty = true;
    node->is_silent = false;
    node->is_evicted = false;
}

static void on_conflict(void *context, uint32_t slot, const struct henge_address *other,
                        uint64_t other_generation) {
    struct gossip_node *node = context;
    gossip_node_event_conflict(node, slot, other, other_generation);
    if (slot == 0) {
        node->is_silent = true;
        node->name_taken_at = *other;
        node->generation_dirty = true;
    }
}

/* The detector must first learn that the member is suspected, because its probe notifies the member
 * of the suspicion. */
static bool on_verify(void *context, uint32_t slot, bool reports_failure) {
    struct gossip_node *node = context;
    if (!gossip_node_detector_updates(node)) {
        return false;
    }
    const struct member *member = membership_member(node->membership, slot);
    struct role_message message = {
        .kind = ROLE_VERIFY, .flag = reports_failure, .node = node->settings.id};
    message.as.incarnation.slot = slot;
    message.as.incarnation.generation = member_generation(member);
    message.as.incarnation.version = member->version;
    return node->hooks.to_detector(node->hooks.context, &message);
}

static void on_firm_suspicion(void *context, uint32_t slot) {
    const struct gossip_node *node = context;
    live_status_set_firm(node->live_status, slot);
    if (node->hooks.on_firm_suspicion != NULL) {
        node->hooks.on_firm_suspicion(node->hooks.context);
    }
}

static void on_partitioned(void *context, bool begins) {
    gossip_node_event_partitioned(context, begins);
}

static void on_broadcast(void *context, const struct broadcast_message *message) {
    const struct gossip_node *node = context;
    struct broadcast_message shown = *message;
    shown.slot = gossip_node_shown_slot(node, message->slot);
    if (node->hooks.on_broadcast != NULL) {
        node->hooks.on_broadcast(node->hooks.context, &shown);
    }
}

static void on_convergence(void *context, uint64_t apart_ns) {
    const struct gossip_node *node = context;
    if (node->hooks.on_convergence != NULL) {
        node->hooks.on_convergence(node->hooks.context, apart_ns);
    }
}

/* Frees the state that only views need. */
static void read_destroy(struct gossip_node *node) {
    memory_release(node->memory, node->slots_waiting,
                   node->slots_waiting_capacity * sizeof(*node->slots_waiting),
                   HENGE_MEMORY_MEMBER);
    memory_release(node->memory, node->retired,
                   node->retired_capacity * sizeof(struct henge_view *), HENGE_MEMORY_MEMBER);
    node->slots_waiting = NULL;
    node->slots_waiting_capacity = 0;
    node->retired = NULL;
}

static bool read_create(struct gossip_node *node) {
    node->retired_capacity = node->settings.live_views_max;
    node->retired = memory_alloc_array(node->memory, node->retired_capacity,
                                       sizeof(struct henge_view *), HENGE_MEMORY_MEMBER);
    return node->retired != NULL && live_status_open(node->live_status, node->memory);
}

bool gossip_node_read(struct gossip_node *node, uint64_t now_ns) {
    if (!node->settings.is_unread) {
        return true;
    }
    node->settings.is_unread = false;
    if (read_create(node) && gossip_node_first_view(node, now_ns)) {
        return true;
    }
    gossip_node_last_view(node);
    read_destroy(node);
    node->settings.is_unread = true;
    return false;
}

static bool arrays_create(struct gossip_node *node) {
    node->events_capacity = GOSSIP_NODE_EVENTS_KEPT;
    node->events = memory_alloc_array(node->memory, node->events_capacity, sizeof(*node->events),
                                      HENGE_MEMORY_EVENT);
    return gossip_node_detector_updates_create(node) && node->events != NULL &&
           gossip_node_roles_create(node, node->settings.ring_roles) &&
           (node->settings.is_unread || read_create(node));
}

struct gossip_node *gossip_node_create(const struct gossip_node_settings *settings,
                                       const struct gossip_node_hooks *hooks,
                                       struct live_status *live_status,
                                       const struct gossip_commons *commons, uint64_t now_ns) {
    struct memory *memory = commons->memory;
    struct gossip_node *node = memory_alloc_zeroed(memory, sizeof(*node), HENGE_MEMORY_CORE);
    if (node == NULL) {
        return NULL;
    }
    node->settings = *settings;
    node->hooks = *hooks;
    node->memory = memory;
    node->store = commons->store;
    node->epochs = commons->epochs;
    node->rings = commons->rings;
    node->live_status = live_status;
    node->now_ns = now_ns;
    node->deadline_ns = TIME_NEVER;
    node->removal_ns = TIME_NEVER;
    node->tokens_due_ns = TIME_NEVER;
    node->tokens_until_ns = TIME_NEVER;
    const struct profile *profile = settings->membership.profile;
    publication_init(&node->publication, settings->publish_window_ns,
                     settings->publish_window_max_ns, profile == NULL || profile->is_ring_batched);
    struct membership_observer observer = {.context = node,
                                           .on_change = on_change,
                                           .on_suspected = on_suspected,
                                           .on_contacted = on_contacted,
                                           .on_generation = on_generation,
                                           .on_conflict = on_conflict,
                                           .on_verify = on_verify,
                                           .on_firm_suspicion = on_firm_suspicion,
                                           .on_partitioned = on_partitioned,
                                           .on_broadcast = on_broadcast,
                                           .on_ring = gossip_node_on_ring,
                                           .on_topology = gossip_node_on_topology,
                                           .on_convergence = on_convergence};
    if (arrays_create(node)) {
        node->membership =
            membership_create(&settings->membership, &observer, node->store, memory, now_ns);
    }
    node->settings.ring_roles = NULL; /* these were only borrowed for creation */
    node->settings.membership.self = NULL;
    node->settings.membership.former = NULL;
    node->settings.membership.former_count = 0;
    if (node->membership == NULL) {
        gossip_node_destroy(node);
        return NULL;
    }
    if (!gossip_node_first_view(node, now_ns)) {
        gossip_node_destroy(node);
        return NULL;
    }
    gossip_node_events_drop(node);
    return node;
}

/* Acquire: pairs with henge_view_unpin, so that thread's reads have completed. */
bool gossip_node_is_reclaimed(const struct gossip_node *node) {
    const struct henge_view *view = atomic_load_explicit(&node->view, memory_order_relaxed);
    return node->retired_count == 0 &&
           (view == NULL || atomic_load_explicit(&view->pins, memory_order_acquire) == 0);
}

void gossip_node_destroy(struct gossip_node *node) {
    struct memory *memory = node->memory;
    gossip_node_last_view(node);
    gossip_node_events_drop(node);
    installed_members_release(node, node->installed);
    view_topology_release(node, node->topology);
    if (node->membership != NULL) {
        membership_destroy(node->membership);
    }
    read_destroy(node);
    gossip_node_detector_updates_destroy(node);
    gossip_node_roles_destroy(node);
    memory_release(memory, node->events, node->events_capacity * sizeof(*node->events),
                   HENGE_MEMORY_EVENT);
    memory_release(memory, node, sizeof(*node), HENGE_MEMORY_CORE);
}

void gossip_node_receive(struct gossip_node *node, const uint8_t *message, size_t bytes,
                         const struct packet_source *source, uint64_t now_ns,
                         struct outbox *outbox) {
    node->now_ns = now_ns;
    membership_receive(node->membership, message, bytes, source, now_ns, outbox);
}

bool gossip_node_message(struct gossip_node *node, const struct role_message *message,
                         uint64_t now_ns) {
    struct membership *membership = node->membership;
    node->now_ns = now_ns;
    switch (message->kind) {
    case ROLE_REPORT:
        if (message->as.report.kind == REPORT_PEERS_WANTED) {
            gossip_node_detector_updates_mark_all(node);
            return true;
        }
        return membership_report(membership, &message->as.report, now_ns);
    case ROLE_STREAM_PAYLOAD_DONE:
        membership_stream_payload_done(membership, message->as.token);
        return true;
    case ROLE_STREAM_ENDED:
        membership_stream_ended(membership, message->as.token, message->flag, now_ns);
        return true;
    default:
        ASSERT(false && "unexpected message for the gossip role");
        return false;
    }
}

void gossip_node_step(struct gossip_node *node, uint64_t now_ns, uint64_t watermark_ns,
                      struct outbox *outbox) {
    uint64_t period_ns = node->settings.membership.probe_period_ns;
    uint64_t guard_ns = period_ns < PAUSE_MAX_NS ? period_ns : PAUSE_MAX_NS;
    node->now_ns = now_ns;
    if (now_ns > node->deadline_ns && now_ns - node->deadline_ns > guard_ns &&
        !MUTANT(WAKES_BLIND)) {
        membership_paused(node->membership, now_ns - node->deadline_ns, now_ns);
        node->deadline_ns = TIME_NEVER; /* a pause counts once, however many steps follow */
    }
    membership_step(node->membership, now_ns, watermark_ns, outbox);
    const uint64_t conflict_epoch = membership_topology_diagnosis(node->membership)->conflict_epoch;
    if (conflict_epoch != 0) {
        atomic_store_explicit(&node->live_status->conflict_epoch, conflict_epoch,
                              memory_order_relaxed);
    }
    gossip_node_token_selection(node, now_ns);
    node->is_detector_behind = !gossip_node_detector_updates(node);
    gossip_node_publish_due(node, now_ns);
    if (node->checksums_dirty && !node->is_detector_behind) {
        node->is_detector_behind = !gossip_node_detector_updates(node);
    }
    if (!node->publication.members_dirty || now_ns < node->publish_not_before_ns) {
        gossip_node_events_flush(node);
    }
    gossip_node_count(node);
}

uint64_t gossip_node_deadline(struct gossip_node *node) {
    uint64_t deadline_ns = membership_deadline(node->membership);
    uint64_t publish_ns = gossip_node_publish_deadline(node);
    deadline_ns = deadline_ns < publish_ns ? deadline_ns : publish_ns;
    deadline_ns = deadline_ns < node->tokens_due_ns ? deadline_ns : node->tokens_due_ns;
    if (node->is_detector_behind) {
        uint64_t retry_ns = node->now_ns + NS_PER_MS;
        deadline_ns = deadline_ns < retry_ns ? deadline_ns : retry_ns;
    }
    /* Work that is due immediately counts as due since the last call, not since time 0. Otherwise
     * the next step would conclude that the node had been paused for that long. */
    node->deadline_ns = deadline_ns > node->now_ns ? deadline_ns : node->now_ns;
    return node->deadline_ns;
}
