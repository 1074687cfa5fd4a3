/* core/node/gossip_view.c - publishes and retires a node's views. view_build.c builds their member
 * lists.
 *
 * A view is complete before the release store that publishes it, which pairs with the readers'
 * acquire load. Otherwise a reader could see the pointer before the members. The old view is
 * retired as a root (base/epoch.h), and freed once no read-side critical section or pin holds it,
 * even if older views are still held. The writer never waits. */
#include "core/node/gossip_node.h"
#include "core/node/ring_policy.h"
#include "core/node/view_limits.h"
#include "membership/state/table.h"
#include "base/assert.h"
#include "base/mutant.h"

static void rings_take(struct henge_view *view, const struct gossip_node *node) {
    view->ring = node->ring;
    view->ring_next = node->ring_next;
    view->ring->references++;
    view->ring_next->references++;
    view->topology = node->topology;
    if (view->topology != NULL) {
        view->topology->references++;
    }
    view->primaries = primary_lookup_of(view->topology != NULL ? &view->topology->primaries : NULL,
                                        view->ring->ring, &node->live_status->ready_epoch);
    for (size_t i = 0; node->roles != NULL && i < node->roles->count; i++) {
        view->role_rings[i] = node->roles->rings[i];
        view->role_rings[i].current->references++;
        view->role_rings[i].next->references++;
    }
}

/* `before` is the last view, or NULL. Returns NULL if out of memory. */
static struct henge_view *view_build(struct gossip_node *node, const struct henge_view *before) {
    struct henge_view *view = gossip_node_view_build(node, before);
    if (view == NULL) {
        return NULL;
    }
    view->number = node->view_number + 1;
    view->fingerprint = membership_fingerprint(node->membership);
    view->absences = membership_absences(node->membership);
    view->live_status = node->live_status;
    view->self_slot = node->shown_slots[0] - 1U;
    rings_take(view, node);
    return view;
}

static void oldest_count(struct gossip_node *node) {
    const struct henge_view *oldest = node->retired_count > 0 ? node->retired[0] : NULL;
    counter_set(&node->counters.oldest_view_address, (uintptr_t)oldest);
    counter_set(&node->counters.oldest_view_retired_ns, oldest != NULL ? oldest->retired_ns : 0);
}

static void retired_drop(struct gossip_node *node, const struct henge_view *view) {
    uint32_t kept = 0;
    for (uint32_t index = 0; index < node->retired_count; index++) {
        if (node->retired[index] != view) {
            node->retired[kept++] = node->retired[index];
        }
    }
    if (kept < node->retired_count) {
        node->retired_count = kept;
        counter_add(&node->counters.views_reclaimed, 1);
        oldest_count(node);
    }
}

/* Releases the view's members, rings and memory. */
static void view_release(struct henge_view *view) {
    struct gossip_node *node = view->node;
    retired_drop(node, view);
    shared_ring_release(node, view->ring);
    shared_ring_release(node, view->ring_next);
    view_topology_release(node, view->topology);
    for (size_t i = 0; i < HENGE_RING_ROLES_MAX; i++) {
        shared_ring_release(node, view->role_rings[i].current);
        shared_ring_release(node, view->role_rings[i].next);
    }
    gossip_node_view_free(node, view);
}

/* No critical section holds the view any more, so only a thread that has already pinned it can add
 * a pin. The acquire load pairs with the release in henge_view_unpin, so that the view is not freed
 * before that thread's last reads. */
static void release_entry(struct epoch_entry *entry) {
    struct henge_view *view =
        (struct henge_view *)(void *)((char *)entry - offsetof(struct henge_view, entry));
    if (atomic_load_explicit(&view->pins, memory_order_acquire) > 0) {
        epoch_retire_root(view->node->epochs, view, entry, release_entry); /* check again later */
    } else {
        view_release(view);
    }
}

bool gossip_node_is_shown(const struct gossip_node *node, uint32_t slot) {
    const struct henge_view *view = atomic_load_explicit(&node->view, memory_order_relaxed);
    if (node->settings.is_unread) {
        return true;
    }
    const uint32_t shown = gossip_node_shown_slot(node, slot);
    if (view == NULL || shown >= view->slots || view->index_by_slot[shown] == 0) {
        return false;
    }
    return view_member_at(view, view->index_by_slot[shown] - 1U)->record->held_generation ==
           member_generation(membership_member(node->membership, slot));
}

static void mark_shown(struct gossip_node *node, const struct henge_view *view) {
    for (uint32_t index = 0; node->has_unshown && index < view->count; index++) {
        const struct member *member =
            membership_member(node->membership, view_member_at(view, index)->slot);
        live_status_up_set(node->live_status, view->view_slots->shown_slots[index],
                           member->status == HENGE_ALIVE);
    }
    node->has_unshown = false;
}

static void refusal_count(struct gossip_node *node, bool with_ring) {
    counter_add(&node->counters.rings_refused, with_ring && node->is_ring_refused);
}

static void report_published(const struct gossip_node *node, bool with_ring) {
    const struct publication *publication = &node->publication;
    const bool is_ring_shown = with_ring && publication->ring_dirty && !node->is_ring_refused;
    const uint64_t ring_ns = is_ring_shown ? publication->ring_first_ns : TIME_NEVER;
    if (node->hooks.on_published != NULL) {
        node->hooks.on_published(node->hooks.context,
                                 publication->members_dirty ? node->members_changed_ns : TIME_NEVER,
                                 ring_ns);
    }
}

/* Raises the event for an epoch that has just been published. */
static void announce_epoch(struct gossip_node *node) {
    if (node->is_epoch_pending) {
        const uint64_t old_epoch = counter_get(&node->counters.topology_epoch);
        node->is_epoch_pending = false;
        counter_set(&node->counters.topology_epoch, node->topology->record.epoch);
        gossip_node_event_epoch(node, old_epoch, node->topology->record.epoch);
    }
}

/* For a node without readers: advances the numbers and fingerprints as if a view were published. */
static void publish_unread(struct gossip_node *node, uint64_t now_ns, bool with_ring) {
    if (with_ring) {
        gossip_node_ring_renew_unread(node, now_ns);
    }
    node->view_number++;
    node->view_absences = membership_absences(node->membership);
    refusal_count(node, with_ring);
    publication_done(&node->publication, now_ns, with_ring);
    announce_epoch(node);
}

/* Returns false if the node cannot keep one more view alive. */
static bool prepare_retirement(struct gossip_node *node) {
    if (node->retired_count + 1 >= node->settings.live_views_max) {
        (void)epoch_poll(node->epochs); /* retired views may only be awaiting reclamation */
    }
    if (view_limit_is_reached(node)) {
        counter_add(&node->counters.views_delayed, 1);
        return false;
    }
    return memory_grow_array(node->memory, &node->retired, &node->retired_capacity,
                             node->retired_count, UINT32_MAX, sizeof(struct henge_view *),
                             HENGE_MEMORY_MEMBER);
}

static bool view_publish(struct gossip_node *node, uint64_t now_ns, bool with_ring) {
    /* A view must never combine one topology record with the rings of another. */
    with_ring |= node->is_epoch_pending && node->publication.ring_dirty;
    if (node->settings.is_unread) {
        publish_unread(node, now_ns, with_ring);
        return true;
    }
    struct henge_view *old = atomic_load_explicit(&node->view, memory_order_relaxed);
    if (!prepare_retirement(node)) {
        return false;
    }
    with_ring |= node->is_ring_torn;
    const bool has_newcomers = old == NULL || node->view_changes_count > GOSSIP_NODE_VIEW_CHANGES;
    if ((has_newcomers && !gossip_node_slots_take(node)) ||
        (with_ring && !gossip_node_ring_renew(node, now_ns))) {
        return false;
    }
    struct henge_view *view = view_build(node, old);
    if (view == NULL) {
        return false;
    }
    view->is_ring_pending = node->is_ring_refused || (!with_ring && node->publication.ring_dirty);
    if (with_ring && !node->is_ring_refused) {
        gossip_node_slots_ring_published(node);
    }
    node->view_number = view->number;
    node->view_absences = view->absences;
    /* A thread that sees the new view also sees these two counters. */
    counter_set(&node->counters.view_number, view->number);
    if (view->is_ring_pending) {
        counter_set(&node->counters.is_ring_pending, 1);
    }
    /* Release: pairs with henge_reader_begin. */
    atomic_store_explicit(&node->view, view, memory_order_release);
    mark_shown(node, view);
    report_published(node, with_ring);
    if (old != NULL) {
        old->retired_ns = now_ns;
        node->retired[node->retired_count++] = old;
        epoch_retire_root(node->epochs, old, &old->entry, release_entry);
    }
    node->rings->shown_members += view->count;
    node->rings->shown_members -= old != NULL ? old->count : 0;
    node->rings->nodes += old == NULL;
    if (node->rings->has_budget) {
        publication_shown(&node->publication, node->rings->shown_members);
    }
    publication_done(&node->publication, now_ns, with_ring);
    if (membership_is_overloaded(node->membership)) {
        publication_slow_down(&node->publication);
    }
    refusal_count(node, with_ring);
    counter_add(&node->counters.views_published, 1);
    oldest_count(node);
    announce_epoch(node);
    return true;
}

bool gossip_node_first_view(struct gossip_node *node, uint64_t now_ns) {
    return view_publish(node, now_ns, true);
}

void gossip_node_last_view(struct gossip_node *node) {
    ASSERT(node->retired_count == 0);
    struct henge_view *view = atomic_load_explicit(&node->view, memory_order_relaxed);
    if (view != NULL) {
        node->rings->shown_members -= view->count;
        node->rings->nodes--;
        view_release(view);
    }
    gossip_node_rings_release(node);
    gossip_node_slots_release(node);
}

static uint64_t ring_due(const struct gossip_node *node) {
    const bool is_suspecting = membership_is_suspecting(node->membership);
    const uint64_t min_ns = is_suspecting ? membership_suspicion_min_ns(node->membership) : 0;
    const uint64_t due_ns = publication_ring_due(&node->publication, is_suspecting, min_ns);
    return due_ns > node->ring_not_before_ns ? due_ns : node->ring_not_before_ns;
}

/* A node that has to wait for the ring budget retries later. */
static bool may_make_ring(struct gossip_node *node, uint64_t now_ns) {
    if (node->settings.is_unread || gossip_node_ring_is_affordable(node, now_ns)) {
        return true;
    }
    const bool is_overloaded = membership_is_overloaded(node->membership);
    node->ring_not_before_ns =
        now_ns + (is_overloaded ? PUBLICATION_AFFORD_OVERLOADED_NS : PUBLICATION_AFFORD_NS);
    counter_add(&node->counters.rings_put_off, 1);
    return false;
}

static bool is_ring_due(struct gossip_node *node, uint64_t now_ns) {
    return ring_due(node) <= now_ns && may_make_ring(node, now_ns);
}

static void members_publish(struct gossip_node *node, uint64_t now_ns) {
    if (node->publication.members_dirty) {
        view_publish(node, now_ns, false);
    }
}

/* An absence needs a new view even if no member has changed. */
static void absences_check(struct gossip_node *node, uint64_t now_ns) {
    if (node->view_absences != membership_absences(node->membership)) {
        if (!node->publication.members_dirty) {
            node->members_changed_ns = now_ns;
        }
        publication_generation_changed(&node->publication);
    }
}

void gossip_node_publish_due(struct gossip_node *node, uint64_t now_ns) {
    gossip_node_slots_free(node);
    absences_check(node, now_ns);
    /* Failover waits for a new epoch, so it is never batched. */
    if (node->is_epoch_pending && now_ns >= node->publish_not_before_ns &&
        !view_publish(node, now_ns, false)) {
        node->publish_not_before_ns = now_ns + PUBLICATION_RETRY_NS;
    }
    /* While catching up, do not publish: a view with only some of the new members would soon be
     * replaced. */
    if (now_ns < node->publish_not_before_ns || membership_is_catching_up(node->membership)) {
        return;
    }
    if (node->removal_ns <= now_ns) {
        publication_ring_changed(&node->publication, now_ns, false);
        node->removal_ns = ring_policy_next_removal_ns(
            membership_table(node->membership), node->settings.ring_removal_delay_ns, now_ns);
    }
    bool ring_is_due = is_ring_due(node, now_ns);
    if (ring_is_due || publication_members_due(&node->publication) <= now_ns) {
        if (!view_publish(node, now_ns, ring_is_due)) {
            node->publish_not_before_ns = now_ns + PUBLICATION_RETRY_NS;
            if (ring_is_due) { /* there may be enough memory for a view without a ring */
                members_publish(node, now_ns);
            }
        }
    }
}

bool gossip_node_publish(struct gossip_node *node, uint64_t now_ns) {
    const struct publication *publication = &node->publication;
    const bool with_ring = publication->ring_dirty && may_make_ring(node, now_ns);
    return (!publication->members_dirty && !with_ring) || view_publish(node, now_ns, with_ring);
}

void gossip_node_count(struct gossip_node *node) {
    struct gossip_node_counters *out = &node->counters;
    const struct member *self = membership_member(node->membership, 0);
    struct membership_counters in;
    membership_counters_get(node->membership, &in);
    counter_set(&out->view_number, node->view_number);
    counter_set(&out->ring_version, node->ring_version);
    counter_set(&out->ring_fingerprint, node->ring_fingerprint);
    counter_set(&out->ring_installed_version, node->ring_installed_version);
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
    counters_set(out->membership, &in, sizeof(in));
}

void gossip_node_publish_ordered(struct gossip_node *node, uint64_t now_ns) {
    const struct publication *publication = &node->publication;
    const bool with_ring = publication->ring_dirty && publication->is_ring_ordered;
    if (!(with_ring || node->is_epoch_pending) || !view_publish(node, now_ns, with_ring)) {
        members_publish(node, now_ns);
    }
    gossip_node_count(node);
}

bool gossip_node_is_ring_pending(const struct gossip_node *node) {
    return node->publication.ring_dirty || node->is_ring_refused;
}

uint64_t gossip_node_publish_deadline(const struct gossip_node *node) {
    if (node->is_epoch_pending) {
        return node->publish_not_before_ns;
    }
    if (membership_is_catching_up(node->membership)) {
        return TIME_NEVER; /* the membership sets its own deadline for the pull */
    }
    uint64_t members_ns = publication_members_due(&node->publication);
    uint64_t ring_ns = ring_due(node);
    uint64_t due_ns = members_ns < ring_ns ? members_ns : ring_ns;
    due_ns = due_ns < node->removal_ns ? due_ns : node->removal_ns;
    return due_ns > node->publish_not_before_ns ? due_ns : node->publish_not_before_ns;
}
