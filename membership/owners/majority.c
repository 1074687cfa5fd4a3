/* majority.c - takes a starting node through its phases, and confirms changes of the list while it
 * has a majority. Connects list_changes.h, replacements.h, own_side.h and versions.h.
 *
 *     ALONE --meets a member--> FETCHING --merges a comparable list, or no peer has one--> INFORMED
 *                                   ^------ sees a newer list, or an older cluster's ---------'
 *
 * Until it is first informed, a node without a saved list cannot tell who is new, and lets every
 * owner vote. So it inherits its side from its seed, and from the peers that have a list
 * (own_side.h). Nodes that start a new cluster by mistake do claim a majority, until they meet a
 * node that has the real list. */
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/owners/owners_internal.h"
#include "membership/owners/versions.h"

/* After so many periods in a minority, a node knows it. A change of the list is therefore confirmed
 * once the node has kept its majority for that long. To have one at the end is not enough, because
 * the table of a minority can show one between two quorum checks. */
enum { CONFIRMATION_PERIODS = 5 };
/* A starting node that finds no peer with a list for this long belongs to a new cluster. */
enum { FOUNDING_PERIODS = 5 };

/* Phases. */

void majority_enter_fetching(struct owners *owners) {
    const bool is_established = owners->phase == PHASE_INFORMED && !owners->list.is_forming &&
                                owners->list.version.kind == LIST_CONFIRMED;
    owners->phase = PHASE_FETCHING;
    owners->waiting_ns = owners->state->now_ns;
    owners->knows_side = is_established;
    owners->list.current_ns = TIME_NEVER;
}

void majority_enter_informed(struct owners *owners) {
    struct owner_list *list = &owners->list;
    if (owners->phase != PHASE_INFORMED) {
        owners->informed_ns = owners->state->now_ns;
    }
    owners->phase = PHASE_INFORMED;
    list->is_forming = false;
    saved_votes_release(&owners->saved, owners->state);
}

/* A minority proves that some member has a list, although it may be one among many newcomers. To
 * start a new cluster then is to start over, which waits until that member cannot be restarting. */
static uint64_t founding_deadline(const struct owners *owners) {
    const uint64_t periods = owners->side.inherits_minority ? REBOOT_PERIODS : FOUNDING_PERIODS;
    return owners->phase == PHASE_FETCHING
               ? owners->waiting_ns + periods * owners->state->settings.probe_period_ns
               : TIME_NEVER;
}

static void start_new_cluster(struct owners *owners) {
    struct list_version *version = &owners->list.version;
    version->kind = version->kind == LIST_BLANK ? LIST_UNCONFIRMED : version->kind;
    majority_enter_informed(owners);
}

void majority_answered(struct owners *owners, const struct wire_owners *page) {
    const struct list_summary *peer = &page->summary;
    /* The table of a node that has just discovered its cluster may not show the partition. */
    const bool is_in_doubt = !owners->knows_side || owners->side.inherits_minority;
    if (owners->phase == PHASE_FETCHING && is_in_doubt && page->is_minority &&
        !MUTANT(MINORITY_NOT_INHERITED)) {
        own_side_presume_minority(&owners->side);
    }
    /* In a cluster that is forming, a peer that knows the same owners is the best source there
     * is. */
    owners->knows_side |= !peer->is_forming || peer->live == owners->list.live_digest;
    if (!peer->is_forming) {
        owners->waiting_ns = owners->state->now_ns;
        own_side_inherit(&owners->side, owners->state,
                         page->is_minority && !MUTANT(GUESSED_VOTES_DECIDE));
    }
}

bool majority_is_settling(const struct owners *owners) {
    return owners->met_ns == TIME_NEVER ||
           owners->state->now_ns - owners->met_ns < node_state_settling_ns(owners->state);
}

/* True if this node has started during a fault, and neither a peer nor its own quorum check has yet
 * told it which side it is on. */
static bool awaits_first_side(const struct owners *owners) {
    return owners->list.is_forming && !owners->repair.has_answer &&
           owners->list.groups[GROUP_OWNERS].suspect > 0 &&
           owners->side.cluster.quorum_check.open != NULL;
}

uint64_t majority_since(const struct owners *owners) {
    const struct side_history *history = &owners->side.history;
    if (history->current != SIDE_MAJORITY) {
        return TIME_NEVER;
    }
    /* A pause, an absence or a rejoin shows afterward that the majority was lost. */
    return time_later(history->lacked_majority_ns, time_later(owners->met_ns, owners->rejoined_ns));
}

void majority_update_version(struct owners *owners) {
    const uint64_t since_ns = time_later(majority_since(owners), owners->informed_ns);
    versions_follow_majority(&owners->list, owners->state,
                             owners->phase == PHASE_INFORMED ? since_ns : TIME_NEVER);
}

/* Confirmation. */

static uint64_t confirmation_ns(const struct node_state *state) {
    return MUTANT(REPLACED_IMMEDIATELY) ? 0
                                        : CONFIRMATION_PERIODS * state->settings.probe_period_ns;
}

static void confirm(struct owners *owners, uint64_t before_ns) {
    const uint64_t first_ns = owners->list.first_proposal_ns;
    if (first_ns <= before_ns) {
        owner_list_confirm(&owners->list, owners->state, before_ns);
    }
    if (first_ns <= before_ns || first_ns == TIME_NEVER) {
        replacements_confirm(&owners->replacements, &owners->list, owners->state, before_ns);
    }
}

static void confirm_by_waiting(struct owners *owners) {
    const uint64_t now_ns = owners->state->now_ns;
    const uint64_t before_ns = now_ns - min_of(now_ns, confirmation_ns(owners->state));
    if (owners->side.voters_reached_ns <= before_ns || MUTANT(REPLACED_IN_MINORITY)) {
        confirm(owners, before_ns);
    }
}

/* A few voters can lose their majority with a single crash, which the newcomers should make up for.
 * So they do not wait, but prove their majority with a quorum check. */
static void confirm_by_quorum_check(struct owners *owners) {
    const uint64_t proven_ns = own_side_proven_ns(&owners->side, owners->state);
    if (proven_ns != TIME_NEVER) {
        confirm(owners, proven_ns);
    }
}

static bool is_confirmation_urgent(const struct owners *owners) {
    enum { VOTERS_PER_CHANGE = 8 };
    const uint32_t voters = head_count_total(owners->list.groups[GROUP_VOTERS]);
    const uint32_t changes =
        owner_list_newcomers(&owners->list) + replacements_pending(&owners->replacements);
    return voters <= min_of(VOTERS_PER_CHANGE * changes, (uint32_t)QUORUM_CHECK_SAMPLE) &&
           own_side_among_voters(&owners->side, owners->state) == SIDE_MAJORITY &&
           !MUTANT(CONFIRMATION_NEVER_URGENT);
}

/* Runs once per period while anything is pending. */
static void review_list(struct owners *owners) {
    struct node_state *state = owners->state;
    if (own_side_among_voters(&owners->side, state) == SIDE_MAJORITY ||
        MUTANT(REPLACED_IN_MINORITY)) {
        confirm_by_waiting(owners);
    } else if (replacements_are_complete(state) && !MUTANT(NEVER_STARTS_OVER)) {
        replacements_start_over(&owners->replacements, &owners->list, state);
        confirm(owners, state->now_ns);
    }
    /* The record that keeps a replaced owner in the ring may be about to arrive. */
    if (!pull_is_active(owners->host.pulls, state, PULL_FOR_DEATHS)) {
        replacements_expire(&owners->list, state);
    }
    owners->review_ns = state->now_ns + state->settings.probe_period_ns;
}

static uint64_t review_deadline(const struct owners *owners) {
    const struct owner_list *list = &owners->list;
    const bool is_pending = list->first_proposal_ns != TIME_NEVER || list->replaced > 0 ||
                            replacements_pending(&owners->replacements) > 0;
    return is_pending ? owners->review_ns : TIME_NEVER;
}

void majority_step(struct owners *owners, uint64_t watermark_ns, const struct wire_claim *claim) {
    struct node_state *state = owners->state;
    struct own_side *side = &owners->side;
    const struct owner_list *list = &owners->list;
    if (list->first_proposal_ns != TIME_NEVER && is_confirmation_urgent(owners)) {
        own_side_prove(side, state, list->last_proposal_ns);
    }
    own_side_step(side, state, claim, watermark_ns);
    if (list->first_proposal_ns != TIME_NEVER) {
        confirm_by_quorum_check(owners);
    }
    if (review_deadline(owners) <= state->now_ns) {
        review_list(owners);
    }
    if (awaits_first_side(owners) && !MUTANT(FIRST_SIDE_NOT_AWAITED)) {
        own_side_presume_minority(side);
    }
    own_side_update(side, state);
    if (founding_deadline(owners) <= state->now_ns ||
        (owners->phase == PHASE_FETCHING && MUTANT(FOUNDED_IMMEDIATELY))) {
        start_new_cluster(owners);
    }
    majority_update_version(owners);
}

uint64_t majority_deadline(const struct owners *owners) {
    const struct node_state *state = owners->state;
    const uint64_t current_ns = owners->list.current_ns;
    return time_earlier(
        time_earlier(own_side_deadline(&owners->side, state), review_deadline(owners)),
        time_earlier(founding_deadline(owners),
                     current_ns > state->now_ns ? current_ns : TIME_NEVER));
}
