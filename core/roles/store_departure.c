/* core/roles/store_departure.c - see store_departure.h. */
#include "core/roles/store_departure.h"
#include "base/log.h"
#include "base/mutant.h"
#include "core/node/stores/store_rings.h"
#include "core/roles/store_record.h"
#include "core/runtime/runtime_internal.h"
#include "membership/departure.h"
#include <string.h>

void store_departure_publish(struct henge_node *node) {
    const struct departure departure = membership_departure(node->gossip->membership);
    /* Relaxed: henge_close reads nothing else through it. */
    atomic_store_explicit(&node->is_handing_off, departure.is_handing_off, memory_order_relaxed);
    for (struct store_link *link = node->store_links; link != NULL; link = link->next) {
        if (atomic_load_explicit(&link->may_shrink_ring, memory_order_relaxed) !=
            departure.may_shrink_ring) {
            atomic_store_explicit(&link->may_shrink_ring, departure.may_shrink_ring,
                                  memory_order_relaxed);
            store_link_wake(link);
        }
    }
}

/* A store that has unread input may not have seen the latest ring. It calls again. */
void store_departure_let_go(struct henge_node *node, struct store_call *call) {
    const struct departure departure = membership_departure(node->gossip->membership);
    bool have_all_let_go = true;
    call->link->departure.has_let_go = call->has_let_go;
    call->is_leaving = departure.is_draining;
    for (const struct store_link *link = node->store_links; link != NULL; link = link->next) {
        have_all_let_go &= link->departure.has_let_go &&
                           !atomic_load_explicit(&link->has_input, memory_order_relaxed);
    }
    if (departure.is_handing_off && have_all_let_go) {
        membership_end_handoff(node->gossip->membership);
    }
}

static const struct henge_ring *next_ring_of(const struct henge_view *view,
                                             const struct store_link *link) {
    const int ring = view_ring_index(view, link->role_id);
    return view_ring_at(view, ring > 0 ? ring : 0, HENGE_RING_NEXT);
}

/* Healthier members withdraw first, and otherwise they do so in the order of their names. */
static bool withdraws_before(const struct record *record, const struct record *other) {
    const enum henge_health health = marks_health(record_health_marks(record));
    const enum henge_health other_health = marks_health(record_health_marks(other));
    return health != other_health ? health < other_health : strcmp(record->name, other->name) < 0;
}

/* Returns how many live members have the store, are out of its next ring, and withdraw first. */
static uint32_t own_rank(const struct henge_node *node, const struct henge_view *view,
                         const struct store_link *link) {
    const struct record *own = membership_member(node->gossip->membership, 0)->record;
    const struct henge_ring *next = next_ring_of(view, link);
    uint32_t rank = 0;
    for (uint32_t i = 0; i < view->count; i++) {
        const struct view_member *member = view_member_at(view, i);
        rank += member->status < HENGE_DEAD && member->shown_slot != view->self_slot &&
                henge_ring_name(next, member->shown_slot) == NULL &&
                record_metadata_get(member->record, STORE_ARRIVED_KEY) != NULL &&
                (link->role[0] == '\0' || strcmp(link->role, record_role(member->record)) == 0) &&
                withdraws_before(member->record, own);
    }
    return rank;
}

/* Once a store has let go, the application may be leaving, or has deleted its keys. */
static bool may_withdraw(const struct henge_node *node, const struct departure *departure) {
    for (const struct store_link *link = node->store_links; link != NULL; link = link->next) {
        if (link->departure.has_let_go && departure->is_draining) {
            return false;
        }
    }
    return departure->is_revocable && !departure->may_shrink_ring &&
           store_record_may_change(node) && !MUTANT(DEPARTURE_NEVER_WITHDRAWN);
}

static void withdraw(struct henge_node *node, const struct store_link *link, uint32_t owners,
                     uint64_t now_ns) {
    const bool was_draining = membership_departure(node->gossip->membership).is_draining;
    node->gossip->now_ns = now_ns;
    if (membership_withdraw_departure(node->gossip->membership, now_ns) == HENGE_OK) {
        log_write(&node->runtime->log, HENGE_LOG_WARN,
                  "%s has %s, because each key needs %u owners, and only %u would have remained. "
                  "Add a member first, or run 'henge drain --force' to accept fewer copies",
                  node->config.name,
                  was_draining ? "cancelled its drain" : "gone back to its last weight",
                  link->replicas, owners);
    }
}

/* A wave lasts long enough for every member to learn of the one before. */
static uint64_t step_link(struct henge_node *node, const struct henge_view *view,
                          struct store_link *link, bool is_candidate, uint64_t now_ns) {
    const struct henge_ring *next = next_ring_of(view, link);
    const uint32_t owners = (uint32_t)henge_ring_members_count(next);
    if (!is_candidate || link->departure.has_let_go || owners >= link->replicas ||
        henge_ring_name(next, view->self_slot) != NULL) {
        link->departure.short_ns = 0;
        return TIME_NEVER;
    }
    link->departure.short_ns = link->departure.short_ns != 0 ? link->departure.short_ns : now_ns;
    const uint64_t wave_ns = 2 * membership_dissemination_bound_ns(node->gossip->membership);
    const uint32_t wave = 1 + own_rank(node, view, link) / (link->replicas - owners);
    if (now_ns < link->departure.short_ns + wave * wave_ns) {
        return link->departure.short_ns + wave * wave_ns;
    }
    withdraw(node, link, owners, now_ns);
    return now_ns + wave_ns; /* in case memory was short */
}

uint64_t store_departure_step(struct henge_node *node, uint64_t now_ns) {
    struct membership *membership = node->gossip->membership;
    uint64_t due_ns = TIME_NEVER;
    bool lacks_successors = false;
    for (struct store_link *link = node->store_links; link != NULL; link = link->next) {
        const struct henge_view *view = view_set_current(&node->gossip->views);
        const struct henge_ring *next = next_ring_of(view, link);
        const struct departure departure = membership_departure(membership);
        const size_t others =
            henge_ring_members_count(next) - (henge_ring_name(next, view->self_slot) != NULL);
        lacks_successors |= others < link->replicas && !departure.may_shrink_ring;
        due_ns = time_earlier(due_ns,
                              step_link(node, view, link, may_withdraw(node, &departure), now_ns));
    }
    membership_set_lacks_successors(membership, lacks_successors);
    store_departure_publish(node);
    return due_ns;
}
