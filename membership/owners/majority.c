/* majority.c - keeps the list of owners and this node's side up to date. Connects
 * owner_list.h, replacements.h, own_side.h and inheritance.h. */
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/owners/owners_internal.h"

/* After so many periods in a minority, a node knows it. A change of the list is therefore confirmed
 * if the node still has a majority by then. */
enum { CONFIRMATION_PERIODS = 5 };

static uint64_t confirmation_ns(const struct node_state *state) {
    return MUTANT(REPLACED_IMMEDIATELY) ? 0
                                        : CONFIRMATION_PERIODS * state->settings.probe_period_ns;
}

static enum side current_side(const struct owners *owners) {
    return owners->side.history.current;
}

/* Every member is new to a node that has just started, so only its peers can tell it which ones are
 * newcomers. It follows that the members of a cluster that is forming need no confirmation. */
static bool is_forming(const struct owners *owners) {
    const struct node_state *state = owners->state;
    const struct inheritance *inheritance = &owners->inheritance;
    return inheritance->met_ns == TIME_NEVER || inheritance_lacks_voters(inheritance, state) ||
           (state->now_ns - inheritance->met_ns < confirmation_ns(state) &&
            (inheritance_is_still_asking(inheritance, state) ||
             current_side(owners) == SIDE_MAJORITY));
}

static void confirm(struct owners *owners, uint64_t before_ns) {
    struct node_state *state = owners->state;
    /* A majority of half a list proves nothing. */
    if (state->owners->first_proposal_ns <= before_ns &&
        !inheritance_is_partial(&owners->inheritance)) {
        owner_list_confirm(&owners->list, state, before_ns);
        replacements_confirm(&owners->replacements, &owners->list, state, before_ns);
    }
}

/* A few voters can lose their majority with a single crash, which the newcomers should make up for.
 * So they do not wait, but prove their majority with a quorum check. */
static void confirm_by_quorum_check(struct owners *owners) {
    struct node_state *state = owners->state;
    const uint64_t proven_ns = own_side_proven_ns(&owners->side, state);
    if (proven_ns != TIME_NEVER) {
        confirm(owners, proven_ns);
    }
}

static bool is_confirmation_urgent(const struct owners *owners) {
    enum { VOTERS_PER_CHANGE = 8 };
    const struct node_state *state = owners->state;
    const uint32_t voters = head_count_total(state->owners->groups[GROUP_VOTERS]);
    const uint32_t changes =
        owner_list_newcomers(state->owners) + replacements_pending(&owners->replacements);
    return voters <= min_of(VOTERS_PER_CHANGE * changes, (uint32_t)QUORUM_CHECK_SAMPLE) &&
           own_side_among_voters(&owners->side, state) == SIDE_MAJORITY;
}

/* Runs once per period while anything is pending. */
static void review_list(struct owners *owners) {
    struct node_state *state = owners->state;
    if (own_side_among_voters(&owners->side, state) == SIDE_MAJORITY ||
        MUTANT(REPLACED_IN_MINORITY)) {
        confirm(owners, state->now_ns - min_of(state->now_ns, confirmation_ns(state)));
    } else if (replacements_are_complete(state)) {
        replacements_start_over(&owners->replacements, &owners->list, state);
        confirm(owners, state->now_ns);
    }
    replacements_expire(&owners->list, state);
    owners->review_ns = state->now_ns + state->settings.probe_period_ns;
}

static uint64_t review_deadline(const struct owners *owners) {
    const struct owner_list *list = &owners->list;
    const bool is_pending = list->first_proposal_ns != TIME_NEVER || list->replaced > 0 ||
                            (list->is_forming && owners->inheritance.met_ns != TIME_NEVER);
    return is_pending ? owners->review_ns : TIME_NEVER;
}

/* True if this node has started during a fault, and neither a peer nor its own quorum check has yet
 * told it which side it is on. */
static bool awaits_first_side(const struct owners *owners) {
    const struct node_state *state = owners->state;
    return state->owners->is_forming && state->owners->groups[GROUP_OWNERS].suspect > 0 &&
           owners->side.cluster.quorum_check.open != NULL &&
           inheritance_is_still_asking(&owners->inheritance, state);
}

void majority_step(struct owners *owners, const struct owners_context *context) {
    struct node_state *state = owners->state;
    struct own_side *side = &owners->side;
    const uint64_t met_ns = owners->inheritance.met_ns;
    /* A node that has met only routers meets its real cluster with the first owner. */
    if (met_ns == TIME_NEVER ? context->has_met_members : met_ns < state->owners->first_owner_ns) {
        inheritance_begin(&owners->inheritance, state, 0);
    }
    if (state->owners->first_proposal_ns != TIME_NEVER && is_confirmation_urgent(owners)) {
        own_side_prove(side, state, state->owners->last_proposal_ns);
    }
    own_side_step(side, state, &context->claim, context->watermark_ns);
    if (state->owners->first_proposal_ns != TIME_NEVER) {
        confirm_by_quorum_check(owners);
    }
    if (review_deadline(owners) <= state->now_ns) {
        review_list(owners);
    }
    if (awaits_first_side(owners)) {
        own_side_presume_minority(side);
    }
    own_side_update(side, state);
    owners->list.is_forming &= is_forming(owners);
    inheritance_step(&owners->inheritance, state, current_side(owners));
}

uint64_t majority_deadline(const struct owners *owners) {
    const struct node_state *state = owners->state;
    return time_earlier(
        time_earlier(own_side_deadline(&owners->side, state), review_deadline(owners)),
        inheritance_deadline(&owners->inheritance, state, current_side(owners)));
}

/* The OWNERS message. */

static void inherit_eviction(struct owners *owners, const struct wire_owner *item,
                             const struct incoming_message *incoming) {
    const struct update eviction = {
        .name_hash = item->name_hash,
        .liveness = {item->generation, VERSION_MAX, .status = HENGE_LEFT},
        .has_age = true,
        .age_ms = item->age_ms,
        .proof = {.kind = PROOF_EVICTED, .evictor = item->evictor}};
    owners->host.apply(owners->host.context, &eviction, incoming);
}

static void inherit(struct owners *owners, const struct wire_owner *item,
                    const struct incoming_message *incoming) {
    struct node_state *state = owners->state;
    const uint32_t slot = table_find(&state->table, item->name_hash);
    if (item->kind == OWNER_NEWCOMER && slot != NO_SLOT) {
        owner_list_unconfirm(&owners->list, state, slot);
    } else if (item->kind == OWNER_EVICTED) {
        inherit_eviction(owners, item, incoming);
    } else if (item->kind == OWNER_DEAD || item->kind == OWNER_LEFT) {
        const struct missing_member entry = inheritance_entry_of(state, item);
        (void)owner_list_inherit(&owners->list, state,
                                 &entry); /* if out of memory, the next fetch retries */
    }
    /* The partition must heal even if all nodes that have seen the member have restarted. */
    if (item->kind == OWNER_DEAD && slot == NO_SLOT &&
        item->age_ms * NS_PER_MS < state->settings.tombstone_ns) {
        const struct former_peer peer = {item->name_hash, item->address};
        owners->host.seek(owners->host.context, &peer);
    }
}

/* True if a majority has confirmed the newcomers without this node. Newcomers that have met each
 * other first are settled too, but do not know all owners. */
static bool shows_confirmation(const struct node_state *state, const struct wire_owners *page,
                               uint64_t sender) {
    const uint32_t slot = table_find(&state->table, sender);
    return page->is_settled &&
           ((slot != NO_SLOT && owner_list_includes(state->owners, GROUP_VOTERS, slot)) ||
            page->voters >= head_count_total(state->owners->groups[GROUP_OWNERS]));
}

/* True if this node has taken a few members that started with it for the whole cluster. */
static bool has_formed_too_early(const struct node_state *state, const struct wire_owners *page) {
    const struct head_count voters = state->owners->groups[GROUP_VOTERS];
    return voters.alive == head_count_total(voters) && page->voters > 2 * voters.alive;
}

static void receive_page(struct owners *owners, struct incoming_message *incoming,
                         const struct wire_owners *page) {
    struct node_state *state = owners->state;
    struct inheritance *inheritance = &owners->inheritance;
    const bool is_open = inheritance_is_open(inheritance, state); /* this page may close it */
    /* The first peer may not have known its side yet, so a node in doubt accepts a later one's. */
    const bool needs_side =
        state->owners->is_forming && (inheritance_is_uninformed(inheritance, state) ||
                                      owners->side.cluster.quorum_check.open != NULL);
    if (!inheritance_take_page(inheritance, state, incoming->header.source_name_hash, page)) {
        return;
    }
    /* The list names the real newcomers, starting on its first page. */
    const bool starts_over = page->cursor == 0 && is_open && has_formed_too_early(state, page);
    if (starts_over) {
        owners->list.is_forming = true;
        owner_list_confirm(&owners->list, state, state->now_ns);
    }
    if (page->is_minority && (starts_over || needs_side)) {
        own_side_presume_minority(&owners->side);
    }
    struct wire_owner item;
    while (is_open && wire_owner_get(&incoming->reader, &item)) {
        inherit(owners, &item, incoming);
    }
    if (shows_confirmation(state, page, incoming->header.source_name_hash)) {
        confirm(owners, state->now_ns - min_of(state->now_ns, confirmation_ns(state)));
    }
}

static void receive_replacements(struct owners *owners, struct incoming_message *incoming) {
    struct wire_owner item;
    while (wire_owner_get(&incoming->reader, &item)) {
        if (item.kind == OWNER_REPLACED) {
            replacements_adopt(&owners->replacements, &owners->list, owners->state,
                               &(struct dead_member_id){item.name_hash, item.generation});
        }
    }
}

void majority_receive(struct owners *owners, struct incoming_message *incoming) {
    struct node_state *state = owners->state;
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
            owners->side.cluster.has_majority ? current_side(owners) : SIDE_MINORITY;
        inheritance_answer(&owners->inheritance, state, side, incoming, &message);
    } else if (message.kind == OWNERS_PAGE) {
        receive_page(owners, incoming, &message);
    } else if (message.kind == OWNERS_REPLACEMENTS) {
        receive_replacements(owners, incoming);
    }
    own_side_update(&owners->side, state);
}
