/* repair.c - keeps comparing this node's list with those of its peers, and merges them. Connects
 * list_fetch.h, list_pages.h, list_merge.h, versions.h, corrections.h and dead_records.h.
 *
 * The interval between two comparisons doubles while nothing changes, and starts over with any
 * change of the missing owners, as in Trickle (RFC 6206). */
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/owners/corrections.h"
#include "membership/owners/list_merge.h"
#include "membership/owners/list_pages.h"
#include "membership/owners/owners_internal.h"
#include "membership/owners/vote_release.h"
#include "membership/owners/versions.h"
#include "membership/state/dead_owners.h"

enum { INTERVAL_PERIODS_MIN = 2, INTERVAL_PERIODS_MINORITY = 8, INTERVAL_PERIODS_MAX = 32 };
enum { CANDIDATES_MAX = 256, FIRST_SAMPLE = 8, LATER_SAMPLE = 2 };

static uint64_t margin_ms(const struct node_state *state) {
    return node_state_settling_ns(state) / NS_PER_MS;
}

static struct list_summary summarize(struct owners *owners) {
    majority_update_version(owners);
    struct list_summary summary = versions_summarize(owners->state);
    summary.is_fetching = owners->phase != PHASE_INFORMED;
    summary.has_majority = owners->side.cluster.has_majority;
    return summary;
}

/* Scheduling. */

/* A random time of half to one and a half intervals from now. */
static uint64_t next_due_ns(struct owners *owners) {
    const struct node_state *state = owners->state;
    const uint64_t interval_ns = node_state_scaled_ns(state, owners->repair.interval_periods *
                                                                 state->settings.probe_period_ns);
    return state->now_ns + interval_ns / 2 + random_below(&owners->repair.random, interval_ns);
}

void repair_hurry(struct owners *owners) {
    struct repair *repair = &owners->repair;
    if (repair->interval_periods > INTERVAL_PERIODS_MIN) {
        repair->interval_periods = INTERVAL_PERIODS_MIN;
        repair->due_ns = time_earlier(repair->due_ns, next_due_ns(owners));
    }
}

void repair_start(struct owners *owners, uint64_t delay_ns) {
    owners->repair.interval_periods = INTERVAL_PERIODS_MIN;
    owners->repair.due_ns = time_earlier(owners->repair.due_ns, owners->state->now_ns + delay_ns);
}

static void back_off(struct owners *owners) {
    struct repair *repair = &owners->repair;
    const uint32_t longest =
        owners->side.cluster.has_majority ? INTERVAL_PERIODS_MAX : INTERVAL_PERIODS_MINORITY;
    if (owners->phase == PHASE_INFORMED) {
        repair->interval_periods = min_of(2 * repair->interval_periods, longest);
    }
    repair->due_ns = next_due_ns(owners);
}

/* Returns the longest-running of a few random members that can be asked, or NO_SLOT. */
static uint32_t choose_peer(struct owners *owners, uint32_t sample) {
    const struct node_state *state = owners->state;
    const struct table *table = &state->table;
    const uint64_t first = random_below(&owners->repair.random, table->live_count + 1);
    uint32_t chosen = NO_SLOT;
    for (uint32_t i = 0; i < table->live_count && i < CANDIDATES_MAX && sample > 0; i++) {
        const uint32_t slot = table->live[(first + i) % table->live_count];
        const struct member *member = member_at(state, slot);
        if (!list_fetch_can_ask(member)) {
            continue;
        }
        sample--;
        if (chosen == NO_SLOT ||
            member_generation(member) < member_generation(member_at(state, chosen))) {
            chosen = slot;
        }
    }
    return chosen;
}

/* A node that has just started prefers a peer that has not. */
static void compare(struct owners *owners) {
    struct repair *repair = &owners->repair;
    const bool is_fetching = owners->phase == PHASE_FETCHING;
    const uint32_t sample = !is_fetching ? 1 : repair->has_answer ? LATER_SAMPLE : FIRST_SAMPLE;
    const uint32_t slot = choose_peer(owners, sample);
    if (slot != NO_SLOT && (is_fetching || !MUTANT(LISTS_COMPARED_ONCE))) {
        list_fetch_start(&repair->fetch, owners->state, slot, false);
    }
}

static bool is_repairing(const struct owners *owners) {
    return owners->phase != PHASE_ALONE && node_state_is_active(owners->state) &&
           owners->state->table.live_count > 0;
}

uint64_t repair_deadline(const struct owners *owners) {
    const struct repair *repair = &owners->repair;
    if (!is_repairing(owners)) {
        return TIME_NEVER;
    }
    return repair->fetch.source != 0 ? repair->fetch.due_ns : repair->due_ns;
}

void repair_step(struct owners *owners) {
    struct node_state *state = owners->state;
    struct repair *repair = &owners->repair;
    if (repair->missing_digest != owners->list.missing_digest) {
        repair->missing_digest = owners->list.missing_digest;
        repair_hurry(owners);
    }
    if (repair_deadline(owners) > state->now_ns) {
        return;
    }
    if (repair->fetch.source == 0) {
        back_off(owners);
        compare(owners);
    }
    if (repair->fetch.source != 0) {
        const struct list_summary own = summarize(owners);
        list_fetch_ask(&repair->fetch, state, &own);
    }
}

/* Ranking. */

/* Guessed votes, and the owners that came with them, are no reason to change a real list. */
static enum list_rank rank_of(const struct owners *owners, const struct list_summary *peer,
                              const struct list_summary *own) {
    return peer->is_forming && !own->is_forming && !MUTANT(GUESSED_LIST_COUNTS)
               ? RANK_OBSOLETE
               : list_rank_of(peer, own, margin_ms(owners->state));
}

/* A node that knows of a better list fetches it, as if it had just started. Its own then cannot
 * become current, and the members that are new to it are no substitutes. */
static void note_rank(struct owners *owners, enum list_rank rank) {
    if (rank >= RANK_SENIOR && owners->phase == PHASE_INFORMED &&
        !MUTANT(BETTER_LIST_NOT_AWAITED)) {
        majority_enter_fetching(owners);
        repair_hurry(owners);
    }
}

/* Answering. */

static void receive_request(struct owners *owners, const struct incoming_message *incoming,
                            const struct wire_owners *request) {
    struct node_state *state = owners->state;
    const struct list_summary own = summarize(owners), *peer = &request->summary;
    const enum side side = own_side_stated(&owners->side);
    const struct wire_owners page = {.summary = own,
                                     .has_list = request->cursor != 0 ||
                                                 list_is_wanted(&own, peer, margin_ms(state)),
                                     .omits_newcomers = side == SIDE_MAJORITY,
                                     .is_minority = side == SIDE_MINORITY};
    list_pages_answer(state, incoming, request, page);
    const uint32_t slot = table_find(&state->table, incoming->header.source_name_hash);
    if (request->cursor != 0 || !is_repairing(owners) || slot == NO_SLOT ||
        member_at(state, slot)->status >= HENGE_DEAD) {
        return;
    }
    /* A request may have waited in a queue for any time, so its summary is only a reason to ask. */
    note_rank(owners, rank_of(owners, peer, &own));
    if (list_is_wanted(peer, &own, margin_ms(state)) && !request->is_reply && !peer->is_fetching &&
        owners->repair.fetch.source == 0) {
        list_fetch_start(&owners->repair.fetch, state, slot, true);
    }
}

/* Merging. */

/* Returns true if this node's list includes all of the peer's now. */
static bool merge_list(struct owners *owners, const struct fetched_list *fetched,
                       enum list_rank rank, const struct incoming_message *incoming) {
    const struct list_summary *peer = &fetched->header.summary;
    const struct list_merge merge = {
        .list = &owners->list,
        .replacements = &owners->replacements,
        .state = owners->state,
        .host = &owners->host,
        .incoming = incoming,
        .items = fetched->items,
        .rank = rank,
        .is_comparable = (peer->live == owners->list.live_digest || MUTANT(ANY_LIST_COMPARABLE)) &&
                         fetched->is_stable && !fetched->header.omits_newcomers};
    const bool is_complete = list_merge(&merge);
    if (!MUTANT(LISTS_NOT_CORRECTED)) {
        corrections_send(owners->state, incoming, fetched->items);
    }
    return is_complete && merge.is_comparable;
}

/* This node's list now includes all of the peer's, with the same live owners. */
static void note_merged(struct owners *owners, const struct list_summary *peer,
                        enum list_rank rank) {
    if (rank == RANK_OBSOLETE) {
        return;
    }
    if (!peer->is_forming) {
        majority_enter_informed(owners);
    }
    own_side_update(&owners->side, owners->state);
    majority_update_version(owners);
    versions_merge(&owners->list, owners->state, peer, rank);
}

static void receive_list(struct owners *owners, const struct fetched_list *fetched,
                         const struct incoming_message *incoming) {
    struct node_state *state = owners->state;
    const struct list_summary own = summarize(owners), peer = fetched->header.summary;
    const enum list_rank rank = rank_of(owners, &peer, &own);
    owners->repair.has_answer = true;
    note_rank(owners, rank);
    vote_release_answered(owners, fetched->sender, &peer, &own);
    if (rank != RANK_OBSOLETE) {
        majority_answered(owners, &fetched->header);
    }
    if (fetched->header.has_list ? merge_list(owners, fetched, rank, incoming)
                                 : list_owners_match(&peer, &own)) {
        note_merged(owners, &peer, rank);
    }
    const uint32_t slot = table_find(&state->table, fetched->sender);
    const struct list_summary merged = versions_summarize(state);
    if (slot != NO_SLOT && rank != RANK_OBSOLETE && list_records_differ(&peer, &merged)) {
        dead_records_pull(&owners->repair.records, state, owners->host.pulls, slot);
    }
    /* What this node has just learned, other nodes may lack too. */
    if (merged.evictions != own.evictions || (merged.votes != own.votes && !own.has_majority)) {
        repair_hurry(owners);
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

void repair_receive(struct owners *owners, struct incoming_message *incoming, bool hides_list) {
    struct node_state *state = owners->state;
    struct wire_owners message;
    struct fetched_list fetched;
    if (!wire_owners_get(&incoming->reader, &message)) {
        state->counters.malformed++;
        return;
    }
    if (incoming->source->stream != 0 || !node_state_is_active(state)) {
        return;
    }
    if (message.kind == OWNERS_REQUEST) {
        if (!hides_list) {
            receive_request(owners, incoming, &message);
        }
    } else if (message.kind == OWNERS_REPLACEMENTS) {
        receive_replacements(owners, incoming);
    } else if (message.kind == OWNERS_PAGE &&
               list_fetch_take(&owners->repair.fetch, state, incoming, &message, &fetched)) {
        receive_list(owners, &fetched, incoming);
        list_fetch_end(&owners->repair.fetch, state);
    }
    own_side_update(&owners->side, state);
}

/* A COMPARE follows any mismatch of rings, so it shows a difference sooner than the next
 * summary. */
void repair_compared(struct owners *owners, uint32_t slot, const struct compared *compared) {
    struct node_state *state = owners->state;
    if (node_state_keeps_dead_owners(state) && compared->lists_dead_owners &&
        compared->dead_owners != dead_owners_digest(state) && is_repairing(owners) &&
        owners->repair.fetch.source == 0 && list_fetch_can_ask(member_at(state, slot))) {
        list_fetch_start(&owners->repair.fetch, state, slot, false);
    }
}
