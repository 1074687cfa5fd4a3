/* membership/majority.c - keeps the list of owners and this node's side up to date. Connects
 * owner_list.h, replacements.h, own_side.h and inheritance.h. */
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/state/replacements.h"

/* After so many periods in a minority, a node knows it. A change of the list is therefore confirmed
 * if the node still has a majority by then. */
enum { CONFIRMATION_PERIODS = 5 };

static uint64_t confirmation_ns(const struct node_state *state) {
    return MUTANT(REPLACED_IMMEDIATELY) ? 0
                                        : CONFIRMATION_PERIODS * state->settings.probe_period_ns;
}

static enum side current_side(const struct membership *membership) {
    return membership->own_side.history.current;
}

/* Every member is new to a node that has just started, so only its peers can tell it which ones are
 * newcomers. It follows that the members of a cluster that is forming need no confirmation. */
static bool is_forming(const struct membership *membership) {
    const struct node_state *state = &membership->state;
    const struct inheritance *inheritance = &membership->inheritance;
    return inheritance->met_ns == TIME_NEVER || inheritance_lacks_voters(inheritance, state) ||
           (state->now_ns - inheritance->met_ns < confirmation_ns(state) &&
            (inheritance_is_still_asking(inheritance, state) ||
             current_side(membership) == SIDE_MAJORITY));
}

static void confirm(struct membership *membership, uint64_t before_ns) {
    struct node_state *state = &membership->state;
    /* A majority of half a list proves nothing. */
    if (state->owners.first_proposal_ns <= before_ns &&
        !inheritance_is_partial(&membership->inheritance)) {
        owner_list_confirm(state, before_ns);
        replacements_confirm(state, before_ns);
    }
}

/* A few voters can lose their majority with a single crash, which the newcomers should make up for.
 * So they do not wait, but prove their majority with a quorum check. */
static void confirm_by_quorum_check(struct membership *membership) {
    struct node_state *state = &membership->state;
    const uint64_t proven_ns = own_side_proven_ns(&membership->own_side, state);
    if (proven_ns != TIME_NEVER) {
        confirm(membership, proven_ns);
    }
}

static bool is_confirmation_urgent(const struct membership *membership) {
    enum { VOTERS_PER_CHANGE = 8 };
    const struct node_state *state = &membership->state;
    const uint32_t voters = head_count_total(state->owners.groups[GROUP_VOTERS]);
    const uint32_t changes = owner_list_newcomers(&state->owners) + state->replacements.substitutes;
    return voters <= min_of(VOTERS_PER_CHANGE * changes, (uint32_t)QUORUM_CHECK_SAMPLE) &&
           own_side_among_voters(&membership->own_side, state) == SIDE_MAJORITY;
}

/* Runs once per period while anything is pending. */
static void review_list(struct membership *membership) {
    struct node_state *state = &membership->state;
    if (own_side_among_voters(&membership->own_side, state) == SIDE_MAJORITY ||
        MUTANT(REPLACED_IN_MINORITY)) {
        confirm(membership, state->now_ns - min_of(state->now_ns, confirmation_ns(state)));
    } else if (replacements_are_complete(state)) {
        replacements_start_over(state);
        confirm(membership, state->now_ns);
    }
    replacements_expire(state);
    membership->review_ns = state->now_ns + state->settings.probe_period_ns;
}

static uint64_t review_deadline(const struct membership *membership) {
    const struct owner_list *list = &membership->state.owners;
    const bool is_pending = list->first_proposal_ns != TIME_NEVER || list->replaced > 0 ||
                            (list->is_forming && membership->inheritance.met_ns != TIME_NEVER);
    return is_pending ? membership->review_ns : TIME_NEVER;
}

static bool has_met_members(const struct membership *membership) {
    return membership->state.table.live_count > 0 &&
           (membership->join.state != JOIN_IN_PROGRESS ||
            !join_progress_is_incomplete(&membership->join.progress, &membership->state));
}

/* True if this node has started during a fault, and neither a peer nor its own quorum check has yet
 * told it which side it is on. */
static bool awaits_first_side(const struct membership *membership) {
    const struct node_state *state = &membership->state;
    return state->owners.is_forming && state->owners.groups[GROUP_OWNERS].suspect > 0 &&
           membership->own_side.cluster.quorum_check.open != NULL &&
           inheritance_is_still_asking(&membership->inheritance, state);
}

void majority_step(struct membership *membership, uint64_t watermark_ns) {
    struct node_state *state = &membership->state;
    struct own_side *side = &membership->own_side;
    const uint64_t met_ns = membership->inheritance.met_ns;
    /* A node that has met only routers meets its real cluster with the first owner. */
    if (met_ns == TIME_NEVER ? has_met_members(membership)
                             : met_ns < state->owners.first_owner_ns) {
        inheritance_begin(&membership->inheritance, state, 0);
    }
    if (state->owners.first_proposal_ns != TIME_NEVER && is_confirmation_urgent(membership)) {
        own_side_prove(side, state, state->owners.last_proposal_ns);
    }
    const struct wire_claim claim = name_conflict_claim(&membership->name_conflict, state);
    own_side_step(side, state, &claim, watermark_ns);
    if (state->owners.first_proposal_ns != TIME_NEVER) {
        confirm_by_quorum_check(membership);
    }
    if (review_deadline(membership) <= state->now_ns) {
        review_list(membership);
    }
    if (awaits_first_side(membership)) {
        own_side_presume_minority(side);
    }
    own_side_update(side, state);
    state->owners.is_forming &= is_forming(membership);
    inheritance_step(&membership->inheritance, state, current_side(membership));
}

uint64_t majority_deadline(const struct membership *membership) {
    const struct node_state *state = &membership->state;
    return time_earlier(
        time_earlier(own_side_deadline(&membership->own_side, state), review_deadline(membership)),
        inheritance_deadline(&membership->inheritance, state, current_side(membership)));
}

/* The OWNERS message. */

static void inherit_eviction(struct membership *membership, const struct wire_owner *item,
                             const struct incoming_message *incoming) {
    const struct update eviction = {
        .name_hash = item->name_hash,
        .liveness = {item->generation, VERSION_MAX, .status = HENGE_LEFT},
        .has_age = true,
        .age_ms = item->age_ms,
        .proof = {.kind = PROOF_EVICTED, .evictor = item->evictor}};
    struct record_fields scratch;
    (void)membership_apply(membership, &eviction, &scratch, MERGE_SYNC, incoming);
}

static void inherit(struct membership *membership, const struct wire_owner *item,
                    const struct incoming_message *incoming) {
    struct node_state *state = &membership->state;
    const uint32_t slot = table_find(&state->table, item->name_hash);
    if (item->kind == OWNER_NEWCOMER && slot != NO_SLOT) {
        owner_list_unconfirm(state, slot);
    } else if (item->kind == OWNER_EVICTED) {
        inherit_eviction(membership, item, incoming);
    } else if (item->kind == OWNER_DEAD || item->kind == OWNER_LEFT) {
        const struct missing_member entry = inheritance_entry_of(state, item);
        (void)owner_list_inherit(state, &entry); /* if out of memory, the next fetch retries */
    }
    /* The partition must heal even if all nodes that have seen the member have restarted. */
    if (item->kind == OWNER_DEAD && slot == NO_SLOT &&
        item->age_ms * NS_PER_MS < state->settings.tombstone_ns) {
        const struct former_peer peer = {item->name_hash, item->address};
        partition_healing_former_add(&membership->partition_healing, state, &peer);
    }
}

/* True if a majority has confirmed the newcomers without this node. Newcomers that have met each
 * other first are settled too, but do not know all owners. */
static bool shows_confirmation(const struct node_state *state, const struct wire_owners *page,
                               uint64_t sender) {
    const uint32_t slot = table_find(&state->table, sender);
    return page->is_settled &&
           ((slot != NO_SLOT && owner_list_includes(state, GROUP_VOTERS, slot)) ||
            page->voters >= head_count_total(state->owners.groups[GROUP_OWNERS]));
}

/* True if this node has taken a few members that started with it for the whole cluster. */
static bool has_formed_too_early(const struct node_state *state, const struct wire_owners *page) {
    const struct head_count voters = state->owners.groups[GROUP_VOTERS];
    return voters.alive == head_count_total(voters) && page->voters > 2 * voters.alive;
}

static void receive_page(struct membership *membership, struct incoming_message *incoming,
                         const struct wire_owners *page) {
    struct node_state *state = &membership->state;
    struct inheritance *inheritance = &membership->inheritance;
    const bool is_open = inheritance_is_open(inheritance, state); /* this page may close it */
    /* The first peer may not have known its side yet, so a node in doubt accepts a later one's. */
    const bool needs_side =
        state->owners.is_forming && (inheritance_is_uninformed(inheritance, state) ||
                                     membership->own_side.cluster.quorum_check.open != NULL);
    if (!inheritance_take_page(inheritance, state, incoming->header.source_name_hash, page)) {
        return;
    }
    /* The list names the real newcomers, starting on its first page. */
    const bool starts_over = page->cursor == 0 && is_open && has_formed_too_early(state, page);
    if (starts_over) {
        state->owners.is_forming = true;
        owner_list_confirm(state, state->now_ns);
    }
    if (page->is_minority && (starts_over || needs_side)) {
        own_side_presume_minority(&membership->own_side);
    }
    struct wire_owner item;
    while (is_open && wire_owner_get(&incoming->reader, &item)) {
        inherit(membership, &item, incoming);
    }
    if (shows_confirmation(state, page, incoming->header.source_name_hash)) {
        confirm(membership, state->now_ns - min_of(state->now_ns, confirmation_ns(state)));
    }
}

void majority_receive(struct membership *membership, struct incoming_message *incoming) {
    struct node_state *state = &membership->state;
    struct wire_owners message;
    if (!wire_owners_get(&incoming->reader, &message)) {
        state->counters.malformed++;
        return;
    }
    if (incoming->source->stream != 0 || !node_state_is_active(state)) {
        return;
    }
    if (message.kind == OWNERS_REQUEST) {
        /* An inconclusive quorum check does not restore a lost majority, here or at the peer. */
        const enum side side =
            membership_has_majority(membership) ? current_side(membership) : SIDE_MINORITY;
        inheritance_answer(&membership->inheritance, state, side, incoming, &message);
    } else if (message.kind == OWNERS_PAGE) {
        receive_page(membership, incoming, &message);
    } else if (message.kind == OWNERS_REPLACEMENTS) {
        departures_receive_replacements(state, incoming);
    }
    own_side_update(&membership->own_side, state);
}

/* Commands and queries. */

void membership_owners_changed(struct membership *membership, bool is_placed) {
    struct node_state *state = &membership->state;
    state->owners.is_placed = is_placed;
    state->forget_ns = state->now_ns; /* dead owners are listed only in a gossip ring */
    owner_list_recount(state);
    /* A ring that names its owners has the authority that confirmations provide otherwise. */
    if (is_placed) {
        owner_list_confirm(state, state->now_ns);
    } else {
        owner_list_propose_undated(state);
    }
    state->replacements = (struct replacements){0};
    own_side_update(&membership->own_side, state);
}

bool membership_restore_missing(struct membership *membership, const struct missing_member *member,
                                uint64_t now_ns) {
    membership->state.now_ns = now_ns;
    const bool is_restored = owner_list_inherit(&membership->state, member);
    own_side_update(&membership->own_side, &membership->state);
    return is_restored;
}

void membership_stop_awaiting(struct membership *membership, uint64_t wall_ms) {
    struct node_state *state = &membership->state;
    struct missing_member *entry;
    for (uint32_t index = 0; (entry = missing_next(&state->owners.missing, &index)) != NULL;) {
        if (entry->kind == MISSING_AWAITED) {
            struct missing_member dead = *entry;
            dead.kind = MISSING_DEAD;
            dead.since_ms = wall_ms;
            owner_list_update(state, entry, &dead);
        }
    }
}

const struct owner_list *membership_owner_list(const struct membership *membership) {
    return &membership->state.owners;
}

bool membership_has_majority(const struct membership *membership) {
    return membership->own_side.cluster.has_majority && node_state_is_active(&membership->state);
}

bool membership_has_role_majority(const struct membership *membership) {
    return membership->own_side.role.has_majority && node_state_is_active(&membership->state);
}

struct head_count membership_head_count(const struct membership *membership) {
    return own_side_head_count(&membership->own_side, &membership->state);
}
