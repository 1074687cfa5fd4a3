/* core/node/gossip_node.c - creates and steps the gossip half, and passes the membership's changes
 * to its parts. */
#include "core/node/gossip_node.h"
#include "base/assert.h"
#include "base/mutant.h"
#include "core/node/gossip_drivers.h"
#include "core/node/rings/ring_policy.h"
#include "membership/state/owner_list.h"
#include "membership/state/record_marks.h"

#define PAUSE_MAX_NS (500 * NS_PER_MS)

/* The membership's callbacks. */

/* Returns whether a member with a store has become ACTIVE in a ring that consists of joiners. */
static bool activates_founder(const struct gossip_node *node, const struct member_change *change,
                              const struct record *record) {
    return node->rings.has_only_joiners && change->before_record != NULL && !change->is_new &&
           !change->generation_changed && ring_policy_is_live(change->before_status) &&
           ring_policy_is_live(change->status) &&
           change->before_record->ring_state == HENGE_RING_JOINING &&
           record->ring_state == HENGE_RING_ACTIVE &&
           record_metadata_get(record, RECORD_STORE_KEY) != NULL;
}

static void on_change(void *context, const struct member_change *change) {
    struct gossip_node *node = context;
    const struct member *member = membership_member(node->membership, change->slot);
    gossip_slots_member_changed(node, change, member);
    if (change->slot == 0 && change->is_evicted) {
        node->is_silent = true;
        node->is_evicted = true;
        node->evicted_by = change->by;
        detector_updates_generation_changed(&node->detector_updates);
    }
    detector_updates_peer_changed(&node->detector_updates, change->slot,
                                  change->is_new || change->generation_changed);
    view_changes_add(&node->view_changes, change);
    ring_set_member_changed(&node->rings, change, member->record);
    publication_member_changed(&node->publication, change, node->now_ns);
    if (node->installed == NULL && activates_founder(node, change, member->record)) {
        publication_founder_activated(&node->publication, node->now_ns);
    } else if (node->installed == NULL) {
        publication_ring_member_changed(&node->publication, change, member->record, node->now_ns);
    }
    if (change->is_forgotten) {
        gossip_slots_member_forgotten(node, change->slot);
    } else {
        gossip_events_member_changed(node, change);
    }
    if (node->hooks.on_change != NULL) {
        node->hooks.on_change(node->hooks.context, change);
    }
}

static void on_generation(void *context, uint64_t generation) {
    struct gossip_node *node = context;
    (void)generation;
    detector_updates_generation_changed(&node->detector_updates);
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
        detector_updates_generation_changed(&node->detector_updates);
    }
}

static void on_upgrade_refused(void *context) {
    struct gossip_node *node = context;
    node->is_silent = true;
    detector_updates_generation_changed(&node->detector_updates);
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
    shown.slot = slot_map_shown(&node->slots, message->slot);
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

static void on_removed(void *context, const struct missing_member *member, bool is_evicted) {
    const struct gossip_node *node = context;
    if (node->hooks.on_removed != NULL) {
        node->hooks.on_removed(node->hooks.context, member, is_evicted);
    }
}

static void on_listed(void *context, const struct listing_change *change) {
    const struct gossip_node *node = context;
    if (node->hooks.on_listed != NULL) {
        node->hooks.on_listed(node->hooks.context, change);
    }
}

/* Creation and settings. */

static struct publication_settings
publication_settings_of(const struct gossip_node_settings *settings) {
    const struct profile *profile = settings->membership.profile;
    return (struct publication_settings){
        .window_ns = settings->publish_window_ns,
        .window_max_ns = settings->publish_window_max_ns,
        .removal_delay_ns = settings->ring_removal_delay_ns,
        .probe_period_ns = settings->membership.probe_period_ns,
        .is_batched = profile == NULL || profile->is_ring_batched,
    };
}

/* Returns false if out of memory. Every part is initialized even then, so that the node can be
 * destroyed. */
static bool parts_init(struct gossip_node *node, struct epoch_domain *epochs) {
    const struct gossip_node_settings *settings = &node->settings;
    const uint32_t members_max = settings->membership.members_max;
    const struct publication_settings timing = publication_settings_of(settings);
    const struct view_limits limits = {.live_views_max = settings->live_views_max,
                                       .members_max = members_max,
                                       .ring_points_max = settings->ring_points_max,
                                       .has_compact_rings = settings->has_compact_rings};
    const struct view_pools pools = {node->memory, node->record_pool, node->ring_cache};
    publication_init(&node->publication, &timing);
    view_set_init(&node->views, &limits, &pools, epochs, &node->counters.views);
    slot_map_init(&node->slots, node->memory, &node->ring_cache->slots, members_max);
    slot_quarantine_init(&node->quarantine, node->memory, members_max);
    gossip_tokens_init(node);
    bool has_memory = gossip_events_init(node);
    has_memory &= detector_updates_init(&node->detector_updates, node->memory, members_max);
    has_memory &= ring_set_init(&node->rings, node->memory, node->ring_cache, settings->ring_roles);
    return has_memory;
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
    node->record_pool = commons->record_pool;
    node->ring_cache = commons->rings;
    node->live_status = live_status;
    node->now_ns = now_ns;
    node->deadline_ns = TIME_NEVER;
    struct membership_observer observer = {.context = node,
                                           .on_change = on_change,
                                           .on_suspected = gossip_detector_on_suspected,
                                           .on_contacted = gossip_detector_on_contacted,
                                           .on_generation = on_generation,
                                           .on_conflict = on_conflict,
                                           .on_upgrade_refused = on_upgrade_refused,
                                           .on_verify = gossip_detector_on_verify,
                                           .on_firm_suspicion = on_firm_suspicion,
                                           .on_partitioned = on_partitioned,
                                           .on_broadcast = on_broadcast,
                                           .is_placed_owner = gossip_placement_is_owner,
                                           .on_removed = on_removed,
                                           .on_listed = on_listed,
                                           .on_ring = gossip_placement_on_ring,
                                           .on_topology = gossip_placement_on_topology,
                                           .on_convergence = on_convergence};
    if (parts_init(node, commons->epochs)) {
        node->membership =
            membership_create(&settings->membership, &observer, node->record_pool, memory, now_ns);
    }
    node->settings.ring_roles = NULL; /* these were only borrowed for creation */
    node->settings.membership.self = NULL;
    node->settings.membership.former = NULL;
    node->settings.membership.former_count = 0;
    if (node->membership == NULL) {
        gossip_node_destroy(node);
        return NULL;
    }
    if (settings->is_unread) {
        gossip_view_advance(node, now_ns, true);
    } else if (!gossip_node_read(node, now_ns)) {
        gossip_node_destroy(node);
        return NULL;
    }
    gossip_events_drop(node);
    return node;
}

void gossip_node_destroy(struct gossip_node *node) {
    view_set_close(&node->views);
    ring_set_deinit(&node->rings);
    slot_map_clear(&node->slots);
    slot_flags_clear(&node->paths.flags, node->memory);
    slot_quarantine_deinit(&node->quarantine);
    detector_updates_deinit(&node->detector_updates);
    gossip_events_deinit(node);
    gossip_placement_deinit(node);
    if (node->membership != NULL) {
        membership_destroy(node->membership);
    }
    memory_release(node->memory, node, sizeof(*node), HENGE_MEMORY_CORE);
}

void gossip_node_reconfigure(struct gossip_node *node, const struct gossip_node_settings *wanted,
                             uint64_t now_ns) {
    node->settings.ring_removal_delay_ns = wanted->ring_removal_delay_ns;
    node->settings.tracks_paths = wanted->tracks_paths;
    node->settings.publish_window_ns = wanted->publish_window_ns;
    node->settings.publish_window_max_ns = wanted->publish_window_max_ns;
    const struct publication_settings timing = publication_settings_of(&node->settings);
    publication_reconfigure(&node->publication, &timing, now_ns);
    detector_updates_checksums_changed(&node->detector_updates);
    membership_reconfigure(node->membership, &wanted->membership, now_ns);
}

/* Input and steps. */

bool gossip_node_receive(struct gossip_node *node, const uint8_t *message, size_t bytes,
                         const struct packet_source *source, uint64_t now_ns,
                         struct outbox *outbox) {
    node->now_ns = now_ns;
    return membership_receive(node->membership, message, bytes, source, now_ns, outbox);
}

bool gossip_node_message(struct gossip_node *node, const struct role_message *message,
                         uint64_t now_ns) {
    struct membership *membership = node->membership;
    node->now_ns = now_ns;
    switch (message->kind) {
    case ROLE_REPORT:
        if (message->as.report.kind == REPORT_PEERS_WANTED) {
            gossip_detector_resend_peers(node);
            return true;
        }
        if (message->as.report.kind == REPORT_PATH) {
            gossip_slots_path_changed(node, &message->as.report);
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
    gossip_tokens_step(node, now_ns);
    node->is_detector_behind = !gossip_detector_flush(node);
    slot_quarantine_release(&node->quarantine, &node->views, &node->slots, node->membership);
    gossip_view_publish_due(node, now_ns);
    if (node->detector_updates.has_checksums && !node->is_detector_behind) {
        node->is_detector_behind = !gossip_detector_flush(node);
    }
    if (!publication_holds_events(&node->publication, now_ns)) {
        gossip_node_events_flush(node);
    }
    gossip_node_count(node);
}

uint64_t gossip_node_deadline(struct gossip_node *node) {
    uint64_t deadline_ns = membership_deadline(node->membership);
    uint64_t publish_ns = gossip_node_publish_deadline(node);
    deadline_ns = deadline_ns < publish_ns ? deadline_ns : publish_ns;
    deadline_ns = deadline_ns < node->tokens.due_ns ? deadline_ns : node->tokens.due_ns;
    if (node->is_detector_behind) {
        uint64_t retry_ns = node->now_ns + NS_PER_MS;
        deadline_ns = deadline_ns < retry_ns ? deadline_ns : retry_ns;
    }
    /* Work that is due immediately counts as due since the last call, not since time 0. Otherwise
     * the next step would conclude that the node had been paused for that long. */
    node->deadline_ns = deadline_ns > node->now_ns ? deadline_ns : node->now_ns;
    return node->deadline_ns;
}

void gossip_node_publish_ordered(struct gossip_node *node, uint64_t now_ns) {
    gossip_view_publish_ordered(node, now_ns);
    gossip_node_count(node);
}

enum henge_status gossip_node_restore_owners(struct gossip_node *node,
                                             const struct saved_owners *saved, uint64_t now_ns) {
    node->now_ns = now_ns;
    const enum henge_status status = membership_restore_owners(node->membership, saved, now_ns);
    /* The application must not see a ring of this node alone. */
    if (node->installed == NULL &&
        missing_count(&membership_owner_list(node->membership)->missing) > 0) {
        publication_ring_installed(&node->publication, now_ns);
        gossip_node_publish_ordered(node, now_ns);
    }
    return status;
}

void gossip_node_count(struct gossip_node *node) {
    struct gossip_node_counters *out = &node->counters;
    const struct member *self = membership_member(node->membership, 0);
    struct membership_counters in;
    membership_counters_get(node->membership, &in);
    counter_set(&out->view_number, node->views.number);
    counter_set(&out->ring_version, node->rings.version);
    counter_set(&out->ring_fingerprint, node->rings.fingerprint);
    counter_set(&out->ring_installed_version, node->rings.installed_version);
    counter_set(&out->is_ring_pending, gossip_node_is_ring_pending(node));
    counter_set(&out->view_fingerprint, membership_fingerprint(node->membership));
    counter_set(&out->generation, member_generation(self));
    counter_set(&out->version, self->version);
    /* For a first join, knowing a seed is not enough; the member list must have arrived too. */
    const bool has_list = node->has_joined || !membership_join_is_incomplete(node->membership);
    const bool is_joined = self->status != HENGE_LEFT && !node->is_silent &&
                           (membership_join_state(node->membership) == JOIN_DONE ||
                            (in.alive + in.suspect > 1 && has_list));
    node->has_joined |= is_joined;
    counter_set(&out->is_joined, is_joined);
    counter_set(&out->is_evicted, node->is_evicted);
    counter_set(&out->absences, membership_absences(node->membership));
    /* A majority of the few members that have arrived so far proves nothing. */
    counter_set(&out->has_majority, has_list && membership_has_majority(node->membership));
    counter_set(&out->has_role_majority,
                has_list && membership_has_role_majority(node->membership));
    counters_set(out->membership, &in, sizeof(in));
}
