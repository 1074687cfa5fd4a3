/* services/transfers/fetches.c - hands fetches to the application, and decides what an arrival
 * proves.
 *
 * henge_transfers_arrived does not name a source, so an arrival counts only for what the
 * application had to read, given every list of sources that it was shown for the fetch. */
#include "base/min_max.h"
#include "services/transfers/transfers_internal.h"
#include <string.h>

#define HANDOFFS_STUCK_NS (10 * NS_PER_S)

/* The sources of a plan at one moment. */
struct survey {
    uint32_t sources, down, complete;
    uint32_t pending; /* sources whose copy the application could take for a part of the quorum */
    uint32_t listed;  /* the best sources, by rank */
    uint16_t slots[HENGE_ROUTE_OWNERS_MAX];
    uint8_t ranks[HENGE_ROUTE_OWNERS_MAX];
};

bool fetches_init(struct henge_transfers *transfers) {
    transfers->fetches.all = memory_alloc_array(&transfers->memory, transfers->fetches_max,
                                                sizeof(struct fetch), HENGE_MEMORY_CORE);
    return transfers->fetches.all != NULL;
}

void fetches_deinit(struct henge_transfers *transfers) {
    memory_release(&transfers->memory, transfers->fetches.all,
                   transfers->fetches_max * sizeof(struct fetch), HENGE_MEMORY_CORE);
}

static void list_source(struct survey *survey, uint16_t slot, uint8_t rank) {
    uint32_t at = survey->listed;
    survey->listed += survey->listed < HENGE_ROUTE_OWNERS_MAX;
    for (; at > 0 && survey->ranks[at - 1] > rank; at--) {
        if (at < HENGE_ROUTE_OWNERS_MAX) {
            survey->slots[at] = survey->slots[at - 1];
            survey->ranks[at] = survey->ranks[at - 1];
        }
    }
    if (at < HENGE_ROUTE_OWNERS_MAX) {
        survey->slots[at] = slot;
        survey->ranks[at] = rank;
    }
}

/* Returns what the peer has answered, or 0. */
static uint8_t answer_of(const struct plan *plan, const struct store_peer *peer) {
    for (uint32_t i = 0; i < plan->candidates_count; i++) {
        const struct candidate *candidate = &plan->candidates[i];
        if (candidate->id == peer->id) {
            return candidate->lifetime == peer->lifetime ? candidate->flags : 0;
        }
    }
    return 0;
}

/* Counts one holder. With a view, it must be ALIVE there; without, a suspect still counts. */
static void survey_holder(const struct henge_view *view, const struct store_peer *peer,
                          bool is_owner, uint8_t answer, struct survey *survey) {
    struct henge_member member;
    struct henge_member self;
    const bool is_up = view == NULL ? peer->is_up
                                    : henge_members_find(view, peer->name, &member) == HENGE_OK &&
                                          member.status == HENGE_ALIVE;
    if (!is_up || (peer->is_up && !peer_is_readable(peer))) {
        survey->down++;
        return;
    }
    const bool is_complete =
        (answer & ANSWER_COMPLETE) != 0 && (view == NULL || member.generation == peer->generation);
    survey->sources++;
    survey->complete += is_complete;
    if (view != NULL && henge_members_by_slot(view, henge_view_self(view), &self) == HENGE_OK) {
        const int rank =
            (is_complete ? 0 : 4) + (is_owner ? 0 : 2) + (strcmp(member.zone, self.zone) != 0);
        list_source(survey, (uint16_t)member.slot, (uint8_t)rank);
    }
}

static struct survey survey_holders(const struct henge_transfers *transfers,
                                    const struct henge_view *view, const struct plan *plan,
                                    bool omits_pending) {
    struct survey survey = {0};
    struct owner_peers owners = {.count = 0};
    struct range range = plan->range;
    owners_add(transfers, transfers->rings.of[HENGE_RING_CURRENT], transfers->replicas, &range,
               &owners);
    struct holder_walk walk = holder_walk_of(&transfers->peers, &owners, plan->range);
    for (const struct store_peer *peer; (peer = holder_walk_next(&walk)) != NULL;) {
        const bool is_owner = owners_have(&owners, peer);
        const bool is_pending = may_be_pending(transfers, &owners, peer);
        if (peer != transfers->self && (!plan->has_quorum || is_owner) &&
            !(is_pending && omits_pending) &&
            !(plan->has_enough_copies && is_lost_former_owner(&owners, peer))) {
            survey_holder(view, peer, is_owner, answer_of(plan, peer), &survey);
            survey.pending += is_pending;
        }
    }
    /* Other members have reported that they store some of the range. */
    for (uint32_t i = 0; !plan->has_quorum && i < plan->candidates_count; i++) {
        const struct store_peer *peer = peer_table_find(&transfers->peers, plan->candidates[i].id);
        const bool is_pending = peer != NULL && may_be_pending(transfers, &owners, peer);
        if (peer != NULL && !peer->is_out && !peer_is_void(peer) &&
            (plan->candidates[i].flags & ANSWER_STORED) != 0 && !owners_have(&owners, peer) &&
            !ranges_overlap(&peer->holds, plan->range) && !(is_pending && omits_pending)) {
            survey_holder(view, peer, false, answer_of(plan, peer), &survey);
            survey.pending += is_pending;
        }
    }
    return survey;
}

/* Pending owners are sources only if the others are too few. */
static struct survey survey_of(const struct henge_transfers *transfers,
                               const struct henge_view *view, const struct plan *plan) {
    if (!plan->is_direct) {
        const struct survey survey = survey_holders(transfers, view, plan, true);
        return survey.complete >= transfers->sources_needed
                   ? survey
                   : survey_holders(transfers, view, plan, false);
    }
    const struct store_peer *peer = candidate_peer(transfers, &plan->candidates[0]);
    struct survey survey = {.down = peer == NULL};
    if (peer != NULL) {
        survey_holder(view, peer, false, answer_of(plan, peer), &survey);
    }
    return survey;
}

/* Returns whether reading these sources fulfills the plan. */
static bool is_enough(const struct henge_transfers *transfers, const struct plan *plan,
                      const struct survey *survey) {
    if (plan->has_quorum) {
        return survey->complete >= transfers->sources_needed;
    }
    if (!plan->is_handoff &&
        takeover_needs_more(transfers, survey->complete, transfers->disk.knows_loss)) {
        return false;
    }
    const bool needs_all = transfers->disk.is_covered && transfers->replicas > 2;
    return (survey->complete > 0 && !needs_all) || survey->down == 0 ||
           (MUTANT(UNKNOWN_IS_EMPTY) && !plan->is_direct);
}

static struct henge_transfer_event event_of(enum henge_transfer_event_type type,
                                            const struct fetch *fetch) {
    return (struct henge_transfer_event){.type = type,
                                         .id = fetch->id,
                                         .after = fetch->plan.range.first - 1,
                                         .until = fetch->plan.range.last};
}

void fetch_describe(struct henge_transfers *transfers, struct fetch *fetch,
                    struct henge_transfer_event *event) {
    const struct henge_view *view;
    henge_reader_begin(transfers->reader, &view);
    const struct survey survey = survey_of(transfers, view, &fetch->plan);
    henge_reader_end(transfers->reader);
    fetch->had_choice |= survey.sources + survey.down > 1;
    fetch->was_degraded |= survey.complete < transfers->sources_needed &&
                           (survey.down > 0 || survey.sources > survey.listed);
    fetch->is_void |= !is_enough(transfers, &fetch->plan, &survey);
    *event = event_of(HENGE_TRANSFER_FETCH, fetch);
    event->is_owned =
        ranges_overlap(&transfers->holdings.owns[HENGE_RING_CURRENT], fetch->plan.range) &&
        !ranges_have(&transfers->holdings.complete, fetch->plan.range);
    event->sources_count = survey.listed;
    event->sources_down = survey.down;
    event->sources_complete = (uint8_t)min_of(survey.complete, survey.listed);
    const bool needs_all = transfers->disk.is_covered && !fetch->plan.has_quorum;
    event->sources_needed = needs_all ? UINT8_MAX
                                      : (uint8_t)min_of(transfers->sources_needed + survey.pending,
                                                        (uint32_t)UINT8_MAX);
    memcpy(event->sources, survey.slots, sizeof(event->sources));
}

/* --- Ending --- */

/* Makes the range available again: to the next inquiry, or to the holder's next offer. */
static void give_back(struct henge_transfers *transfers, const struct plan *plan) {
    const struct candidate *holder = &plan->candidates[0];
    /* The holder need not be readable: it will repeat its offer when it is. */
    struct store_peer *peer =
        plan->is_handoff ? peer_table_find(&transfers->peers, holder->id) : NULL;
    if (peer != NULL && peer->lifetime == holder->lifetime) {
        source_give_back(&peer->source, &transfers->memory, plan->range);
    }
    inquiries_retry_soon(transfers);
}

static void cancel(struct henge_transfers *transfers, struct fetch *fetch) {
    fetch->is_cancelled = true;
    give_back(transfers, &fetch->plan);
}

static bool is_running(const struct fetch *fetch) {
    return fetch->id != 0 && !fetch->is_cancelled;
}

void fetches_check_owned(struct henge_transfers *transfers) {
    for (uint32_t i = 0; i < transfers->fetches_max; i++) {
        struct fetch *fetch = &transfers->fetches.all[i];
        if (is_running(fetch) && !ranges_have(&transfers->holdings.owned, fetch->plan.range)) {
            cancel(transfers, fetch);
        }
    }
}

void fetches_cancel_fills(struct henge_transfers *transfers, const struct ranges *ranges) {
    for (uint32_t i = 0; i < transfers->fetches_max; i++) {
        struct fetch *fetch = &transfers->fetches.all[i];
        if (is_running(fetch) && !fetch->plan.is_handoff &&
            ranges_overlap(ranges, fetch->plan.range)) {
            cancel(transfers, fetch);
        }
    }
}

void fetches_cancel_all(struct henge_transfers *transfers) {
    for (uint32_t i = 0; i < transfers->fetches_max; i++) {
        if (is_running(&transfers->fetches.all[i])) {
            cancel(transfers, &transfers->fetches.all[i]);
        }
    }
}

bool fetches_are_running(const struct henge_transfers *transfers) {
    for (uint32_t i = 0; i < transfers->fetches_max; i++) {
        if (transfers->fetches.all[i].id != 0) {
            return true;
        }
    }
    return false;
}

struct store_peer *fetch_only_source(const struct henge_transfers *transfers,
                                     const struct fetch *fetch) {
    return fetch->plan.is_handoff ? peer_table_find(&transfers->peers, fetch->plan.candidates[0].id)
                                  : NULL;
}

void fetches_check_sources(struct henge_transfers *transfers) {
    for (uint32_t i = 0; i < transfers->fetches_max; i++) {
        struct fetch *fetch = &transfers->fetches.all[i];
        if (!is_running(fetch)) {
            continue;
        }
        const struct survey survey = survey_of(transfers, NULL, &fetch->plan);
        const bool is_fill = !fetch->plan.is_handoff;
        fetch->plan.is_degraded =
            is_fill && survey.down > 0 && survey.complete < transfers->sources_needed;
        /* Without a complete source, every member must be asked: a newcomer may know of holders. */
        const bool is_outdated = (fetch->plan.needs_all || (is_fill && survey.complete == 0)) &&
                                 schedule_has(&transfers->schedule, CHORE_ASK_NEWCOMER);
        if (is_outdated || !is_enough(transfers, &fetch->plan, &survey) ||
            (fetch->plan.is_degraded && transfers->replicas <= 2) ||
            (is_fill && schedule_has(&transfers->schedule, CHORE_DROP_COMPLETE))) {
            cancel(transfers, fetch);
        } else if (fetch->plan.is_degraded) {
            holdings_stall(&transfers->holdings, fetch->plan.range);
        }
    }
}

static struct fetch *find(const struct henge_transfers *transfers, uint64_t id) {
    for (uint32_t i = 0; i < transfers->fetches_max; i++) {
        if (transfers->fetches.all[i].id == id) {
            return &transfers->fetches.all[i];
        }
    }
    return NULL;
}

struct fetch *fetches_find(const struct henge_transfers *transfers, uint64_t id) {
    struct fetch *fetch = find(transfers, id);
    return fetch != NULL && is_running(fetch) ? fetch : NULL;
}

/* Returns whether the application now has every write that the candidate had offered. */
static bool has_received(const struct fetch *fetch, const struct candidate *candidate) {
    const bool is_shared = (candidate->flags & ANSWER_SHARED) != 0;
    return (candidate->flags & ANSWER_OWED) != 0 &&
           (!fetch->had_choice || (is_shared && !fetch->was_degraded));
}

/* Returns whether the range was the last that was missing in that ring. */
static bool completes(const struct holdings *holdings, enum henge_ring_which which,
                      struct range range) {
    return ranges_overlap(&holdings->owns[which], range) &&
           ranges_include(&holdings->complete, &holdings->owns[which]);
}

/* The keys are durable, so a crash that loses an arrival only makes the range incomplete again, and
 * the other owners can refill it: if one of them goes down first, that causes a save. But the next
 * poll announces that a ring is complete, and other members may then stop or retire a disk. */
static void save_arrival(struct henge_transfers *transfers, const struct plan *plan) {
    const struct holdings *holdings = &transfers->holdings;
    schedule_save_late(&transfers->schedule, transfers->now_ns);
    if (transfers->disk.id != 0 && !plan->is_handoff && !MUTANT(COMPLETE_BEFORE_SAVE) &&
        (completes(holdings, HENGE_RING_CURRENT, plan->range) ||
         completes(holdings, HENGE_RING_NEXT, plan->range))) {
        schedule_save(&transfers->schedule);
    }
}

bool fetch_arrived(struct henge_transfers *transfers, struct fetch *fetch) {
    struct memory *memory = &transfers->memory;
    const struct plan *plan = &fetch->plan;
    if (fetch->is_void) {
        give_back(transfers, plan);
        fetch->id = 0;
        return true;
    }
    for (uint32_t i = 0; i < plan->candidates_count; i++) {
        struct store_peer *peer = candidate_peer(transfers, &plan->candidates[i]);
        if (peer == NULL || peer->source.serial != plan->candidates[i].serial ||
            !has_received(fetch, &plan->candidates[i])) {
            continue;
        }
        peer_table_touch(&transfers->peers, peer);
        /* A disk that is refilling goes on missing writes, so its sources get no receipt yet. */
        if ((!disk_is_refilling(&transfers->disk) &&
             !source_arrived(&peer->source, memory, plan->range)) ||
            !roster_remove_holds(transfers, peer, plan->range)) {
            return false;
        }
    }
    if (!plan->is_handoff && !holdings_fill(&transfers->holdings, plan->range)) {
        return false;
    }
    transfers->fetches.arrived_ns = transfers->now_ns;
    schedule_wake(&transfers->schedule);
    if (transfers->holdings.stalled.count > 0 ||
        !ranges_have(&transfers->holdings.complete, plan->range)) {
        inquiries_retry_soon(transfers);
    }
    save_arrival(transfers, plan);
    fetch->id = 0;
    return true;
}

/* --- Starting --- */

bool fetches_next_cancelled(struct henge_transfers *transfers, struct henge_transfer_event *event) {
    for (uint32_t i = 0; i < transfers->fetches_max; i++) {
        struct fetch *fetch = &transfers->fetches.all[i];
        if (fetch->is_cancelled) {
            *event = event_of(HENGE_TRANSFER_CANCELLED, fetch);
            fetch->id = 0;
            fetch->is_cancelled = false;
            return true;
        }
    }
    return false;
}

static struct inquiry *find_ready(struct henge_transfers *transfers, bool is_degraded) {
    for (uint32_t i = 0; i < INQUIRIES_MAX; i++) {
        struct inquiry *inquiry = &transfers->inquiries.all[i];
        if (inquiry->state == INQUIRY_READY && inquiry->plan.is_degraded == is_degraded) {
            return inquiry;
        }
    }
    return NULL;
}

static bool is_inquiring(const struct henge_transfers *transfers) {
    for (uint32_t i = 0; i < INQUIRIES_MAX; i++) {
        if (transfers->inquiries.all[i].state == INQUIRY_OPEN) {
            return true;
        }
    }
    return false;
}

/* The holders are served round-robin, which spreads the load. */
static struct store_peer *find_offer(const struct henge_transfers *transfers) {
    const uint32_t start = transfers->fetches.next_source % transfers->peers.count;
    struct store_peer *first = NULL;
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (peer->source.wanted.count > 0 && peer->index >= start) {
            return peer;
        }
        first = first == NULL && peer->source.wanted.count > 0 ? peer : first;
    }
    return first;
}

/* Takes from the end of the set, where removal is cheap. Returns false if out of memory. */
static bool plan_handoff(struct henge_transfers *transfers, struct store_peer *peer,
                         struct plan *plan) {
    struct owner_peers owners = {.count = 0};
    struct range range = peer->source.wanted.all[peer->source.wanted.count - 1];
    owners_add(transfers, transfers->rings.of[HENGE_RING_CURRENT], 1, &range, &owners);
    *plan =
        (struct plan){.range = range, .is_handoff = true, .is_direct = true, .candidates_count = 1};
    plan->candidates[0] = (struct candidate){.id = peer->id,
                                             .serial = peer->source.serial,
                                             .lifetime = peer->lifetime,
                                             .flags = ANSWER_OWED};
    return source_take(&peer->source, &transfers->memory, range);
}

/* Fills come first, because they restore redundancy. Degraded ones come last, because the
 * application may keep them open until a dead holder returns. Returns false if there is no work. */
static bool take_plan(struct henge_transfers *transfers, bool is_last_place, struct plan *plan) {
    struct inquiry *inquiry = find_ready(transfers, false);
    struct store_peer *peer = inquiry == NULL ? find_offer(transfers) : NULL;
    /* The last free slot is reserved for a fill whose answers are in flight. */
    if (peer != NULL && is_last_place && is_inquiring(transfers)) {
        return false;
    }
    if (peer != NULL) {
        transfers->fetches.next_source = peer->index + 1;
        return plan_handoff(transfers, peer, plan);
    }
    inquiry = inquiry != NULL ? inquiry : find_ready(transfers, true);
    if (inquiry != NULL) {
        *plan = inquiry_take_plan(inquiry);
    }
    return inquiry != NULL;
}

/* Returns the fetch to preempt, or NULL. Re-replication must wait neither for a dead holder nor for
 * handoffs that make no progress. */
static struct fetch *find_victim(struct henge_transfers *transfers) {
    struct fetch *degraded = NULL;
    struct fetch *handoff = NULL;
    bool is_filling = false;
    for (uint32_t i = 0; i < transfers->fetches_max; i++) {
        struct fetch *fetch = &transfers->fetches.all[i];
        degraded = fetch->plan.is_degraded ? fetch : degraded;
        is_filling |= !fetch->plan.is_handoff;
        handoff = handoff == NULL || fetch->id > handoff->id ? fetch : handoff;
    }
    const bool is_stuck =
        !is_filling && transfers->now_ns - transfers->fetches.arrived_ns >= HANDOFFS_STUCK_NS;
    if (degraded == NULL && !is_stuck) {
        return NULL;
    }
    if (find_ready(transfers, false) != NULL) {
        return degraded != NULL ? degraded : handoff;
    }
    return find_offer(transfers) != NULL && !is_inquiring(transfers) ? degraded : NULL;
}

bool fetches_next(struct henge_transfers *transfers, struct henge_transfer_event *event) {
    struct fetch *fetch = find(transfers, 0);
    struct plan plan;
    if (fetch == NULL) {
        struct fetch *victim = find_victim(transfers);
        if (victim != NULL) {
            cancel(transfers, victim);
        }
        return fetches_next_cancelled(transfers, event);
    }
    if (find_ready(transfers, false) == NULL) {
        inquiries_open(transfers);
    }
    uint32_t free_places = 0;
    for (uint32_t i = (uint32_t)(fetch - transfers->fetches.all);
         i < transfers->fetches_max && free_places < 2; i++) {
        free_places += transfers->fetches.all[i].id == 0;
    }
    while (take_plan(transfers, free_places == 1, &plan)) {
        *fetch = (struct fetch){.plan = plan, .id = ++transfers->fetches.last_id};
        fetch_describe(transfers, fetch, event);
        if (!fetch->is_void) {
            return true;
        }
        give_back(transfers, &plan); /* its source is suspected */
        fetch->id = 0;
    }
    return false;
}
