/* core/node/gossip_view.c - publishes a node's views. publish_to_readers has the steps in order.
 *
 * This file keeps no state. views/publication.h decides when to publish, views/view_set.h when the
 * old view is freed, and views/slot_quarantine.h when its slots are reused. */
#include "core/node/gossip_drivers.h"
#include "core/node/gossip_node.h"
#include "core/node/views/view_nearby.h"
#include "membership/state/table.h"

/* Reports the current ring, if its version has advanced. */
static void announce_ring(struct gossip_node *node, uint64_t old_version) {
    if (node->rings.version == old_version) {
        return;
    }
    detector_updates_checksums_changed(&node->detector_updates);
    membership_ring_changed(node->membership, node->rings.fingerprint, node->now_ns);
    if (old_version != 0) {
        gossip_events_ring_changed(node, old_version);
    }
}

static bool rebuild_rings(struct gossip_node *node, uint64_t now_ns) {
    const struct ring_source source = gossip_node_ring_source(node, now_ns);
    const uint64_t old_version = node->rings.version;
    const bool is_rebuilt = ring_set_rebuild(&node->rings, &source);
    announce_ring(node, old_version);
    return is_rebuilt;
}

static struct henge_view *build_view(struct gossip_node *node, bool has_fresh_rings) {
    const struct view_source source = {
        .pools = &node->views.pools,
        .membership = node->membership,
        .slots = &node->slots,
        .rings = &node->rings,
        .topology = node->topology,
        .live_status = node->live_status,
        .number = node->views.number + 1,
        .is_ring_pending = !has_fresh_rings && gossip_node_is_ring_pending(node),
    };
    return view_build(&source, view_set_current(&node->views), &node->view_changes);
}

static void report_published(const struct gossip_node *node, bool has_fresh_rings) {
    if (node->hooks.on_published == NULL) {
        return;
    }
    const struct publication *publication = &node->publication;
    const bool has_members = publication_has_members(publication);
    const bool has_ring = has_fresh_rings && publication_has_ring(publication);
    node->hooks.on_published(node->hooks.context,
                             has_members ? publication->members.first_ns : TIME_NEVER,
                             has_ring ? publication->ring.first_ns : TIME_NEVER);
}

/* Ends the batch, and announces the topology epoch if the view is the first to have it. */
static void finish(struct gossip_node *node, uint64_t now_ns, bool with_ring) {
    const bool has_new_epoch = node->publication.is_epoch_pending;
    publication_done(&node->publication, now_ns, with_ring);
    if (with_ring) {
        gossip_tokens_rings_published(node);
    }
    if (with_ring && ring_set_is_refused(&node->rings)) {
        counter_add(&node->counters.rings_refused, 1);
    }
    if (has_new_epoch) {
        const uint64_t old_epoch = counter_get(&node->counters.topology_epoch);
        counter_set(&node->counters.topology_epoch, node->topology->record.epoch);
        gossip_events_epoch_changed(node, old_epoch, node->topology->record.epoch);
    }
}

static void update_nearby_table(struct gossip_node *node) {
    struct henge_view *view = view_set_current(&node->views);
    if (view != NULL) {
        view_nearby_update(node->ring_cache->memory, &view->ring->table->nearby_tables, view);
    }
}

/* Only steps 1 to 4 can fail. Readers then keep the old view, and the changes stay pending. */
static bool publish_to_readers(struct gossip_node *node, uint64_t now_ns, bool with_ring) {
    struct view_set *views = &node->views;

    /* 1. Check that one more view may be alive. */
    if (!view_set_reserve(views)) {
        return false;
    }

    /* 2. Give new members the slots under which the rings and the view will show them. */
    if (!view_is_incremental(view_set_current(views), &node->view_changes) &&
        !gossip_slots_assign(node)) {
        return false;
    }

    /* 3. Rebuild the rings. Otherwise the view shares the existing ones. */
    if (with_ring && !rebuild_rings(node, now_ns)) {
        return false;
    }
    const bool has_fresh_rings = with_ring && !ring_set_is_refused(&node->rings);

    /* 4. Build the view. */
    struct henge_view *view = build_view(node, has_fresh_rings);
    if (view == NULL) {
        return false;
    }
    if (has_fresh_rings) {
        slot_quarantine_ring_published(&node->quarantine, views);
    }

    /* 5. The epoch swap, one release store. A thread that sees the view sees these counters. */
    counter_set(&node->counters.view_number, view->number);
    if (view->is_ring_pending) {
        counter_set(&node->counters.is_ring_pending, 1);
    }
    struct henge_view *old = view_set_swap(views, view);

    /* 6. Readers now have the addresses of the new members, so lookups may route to them. */
    gossip_slots_mark_up(node, view);
    report_published(node, has_fresh_rings);

    /* 7. Add the table for nearby lookups, if they are in use. Readers need not wait for it. */
    update_nearby_table(node);

    /* 8. Retire the old view, which is freed once no reader holds it. */
    if (old != NULL) {
        view_set_retire(views, old, now_ns);
    }

    /* 9. Start the next batch, at a pace that the thread can afford. */
    if (node->ring_cache->has_budget) {
        publication_shown(&node->publication, node->ring_cache->shown_members);
    }
    finish(node, now_ns, with_ring);
    if (membership_is_overloaded(node->membership)) {
        publication_slow_down(&node->publication);
    }
    return true;
}

void gossip_view_advance(struct gossip_node *node, uint64_t now_ns, bool with_ring) {
    if (with_ring) {
        const struct ring_source source = gossip_node_ring_source(node, now_ns);
        const uint64_t old_version = node->rings.version;
        ring_set_advance(&node->rings, &source);
        announce_ring(node, old_version);
    }
    view_set_advance(&node->views, membership_absences(node->membership));
    finish(node, now_ns, with_ring);
}

static bool publish(struct gossip_node *node, uint64_t now_ns, bool with_ring) {
    with_ring |= publication_requires_ring(&node->publication, ring_set_is_torn(&node->rings));
    if (gossip_node_has_readers(node)) {
        return publish_to_readers(node, now_ns, with_ring);
    }
    gossip_view_advance(node, now_ns, with_ring);
    return true;
}

/* The occasions for publishing. */

bool gossip_node_read(struct gossip_node *node, uint64_t now_ns) {
    if (gossip_node_has_readers(node)) {
        return true;
    }
    if (view_set_open(&node->views) && live_status_open(node->live_status, node->memory) &&
        publish_to_readers(node, now_ns, true)) {
        return true;
    }
    view_set_close(&node->views);
    ring_set_clear(&node->rings);
    slot_map_clear(&node->slots);
    return false;
}

/* Returns true if another node has already built the ring, or the thread's budget allows building
 * it now. Otherwise postpones the ring. */
static bool request_ring_budget(struct gossip_node *node, uint64_t now_ns) {
    const uint64_t members =
        ring_set_members_fingerprint(&node->rings, membership_table(node->membership));
    if (!gossip_node_has_readers(node) || ring_cache_allows(node->ring_cache, members, now_ns)) {
        return true;
    }
    publication_ring_postponed(&node->publication, now_ns,
                               membership_is_overloaded(node->membership));
    counter_add(&node->counters.rings_put_off, 1);
    return false;
}

static void publish_members(struct gossip_node *node, uint64_t now_ns) {
    if (publication_has_members(&node->publication)) {
        (void)publish(node, now_ns, false);
    }
}

static struct publication_facts facts_of(const struct gossip_node *node) {
    const struct membership *membership = node->membership;
    struct publication_facts facts = {.is_catching_up = membership_is_catching_up(membership)};
    if (publication_expects_ring(&node->publication)) {
        const struct table *table = membership_table(membership);
        facts.is_suspecting = membership_is_suspecting(membership);
        facts.suspicion_min_ns = membership_suspicion_min_ns(membership);
        facts.healing_until_ns = membership_healing_until(membership);
        facts.awaits_members = membership_awaits_members(membership);
        facts.alive = table->statuses[HENGE_ALIVE];
        facts.dead = table->statuses[HENGE_DEAD];
        facts.joining = table->joining;
    }
    return facts;
}

void gossip_view_publish_due(struct gossip_node *node, uint64_t now_ns) {
    struct publication *publication = &node->publication;
    if (node->views.absences != membership_absences(node->membership)) {
        publication_absence_found(publication, now_ns);
    }
    if (publication_is_epoch_due(publication, now_ns) && !publish(node, now_ns, false)) {
        publication_failed(publication, now_ns);
    }
    const struct publication_facts facts = facts_of(node);
    const struct publication_due due =
        publication_poll(publication, &facts, membership_table(node->membership), now_ns);
    const bool with_ring = due.ring && request_ring_budget(node, now_ns);
    if ((with_ring || due.members) && !publish(node, now_ns, with_ring)) {
        publication_failed(publication, now_ns);
        if (with_ring) { /* there may be enough memory for a view without a ring */
            publish_members(node, now_ns);
        }
    }
    update_nearby_table(node);
}

uint64_t gossip_node_publish_deadline(const struct gossip_node *node) {
    const struct publication_facts facts = facts_of(node);
    return publication_deadline(&node->publication, &facts);
}

bool gossip_node_publish(struct gossip_node *node, uint64_t now_ns) {
    const struct publication *publication = &node->publication;
    const bool with_ring = publication_has_ring(publication) && request_ring_budget(node, now_ns);
    if (!with_ring && !publication_has_members(publication)) {
        return true;
    }
    return publish(node, now_ns, with_ring);
}

void gossip_view_publish_ordered(struct gossip_node *node, uint64_t now_ns) {
    const bool with_ring = publication_is_ring_ordered(&node->publication);
    const bool has_placement = with_ring || node->publication.is_epoch_pending;
    if (!has_placement || !publish(node, now_ns, with_ring)) {
        publish_members(node, now_ns);
    }
}
