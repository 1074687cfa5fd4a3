/* services/transfers/inquiries.c - finds out where each missing range can be fetched.
 *
 * An inquiry asks the current owners and the known holders of one range what they have. A member
 * whose copy is incomplete names the holders that it knows, and these are asked as well. Once all
 * have answered, the inquiry is either ready to become a FETCH or deferred:
 *
 *     a source is complete                     ready
 *     none is, and every holder has answered   ready; the application must read all of them
 *     none is, and a holder is down or silent  deferred: it may still hold data
 *     too few are, and a holder is down        deferred, if this disk is covered (disk.h)
 *     too few are, and disks are missing       deferred until they return, or are given up
 *     not all holders can be listed            deferred until they have handed off
 *
 * Inquiries are cheap to repeat, so they are dropped whenever the owners or the holders change.
 * Running out of memory only delays them. */
#include "base/min_max.h"
#include "services/transfers/outgoing.h"

#define ASK_NS (250 * NS_PER_MS)
#define SILENT_NS (3 * NS_PER_S)
/* How long a member that has just appeared gets to create its store. */
#define STARTING_NS (1500 * NS_PER_MS)
#define RETRY_SOON_NS (50 * NS_PER_MS)
#define RETRY_FIRST_NS (100 * NS_PER_MS)
#define RETRY_LAST_NS (10 * NS_PER_S)
/* Degraded fills yield to other ranges when nothing has arrived for this long. */
#define STUCK_NS (2 * NS_PER_S)

enum { OPENED_PER_CALL = 256 };

struct store_peer *candidate_peer(const struct henge_transfers *transfers,
                                  const struct candidate *candidate) {
    struct store_peer *peer = peer_table_find(&transfers->peers, candidate->id);
    return peer != NULL && peer_is_readable(peer) && peer->lifetime == candidate->lifetime ? peer
                                                                                           : NULL;
}

static void add_candidate(const struct henge_transfers *transfers, struct inquiry *inquiry,
                          const struct store_peer *peer) {
    struct plan *plan = &inquiry->plan;
    for (uint32_t i = 0; i < plan->candidates_count; i++) {
        if (plan->candidates[i].id == peer->id) {
            return;
        }
    }
    if (peer != transfers->self && peer_is_readable(peer) &&
        plan->candidates_count < CANDIDATES_MAX) {
        plan->candidates[plan->candidates_count++] =
            (struct candidate){.id = peer->id, .lifetime = peer->lifetime};
    }
}

struct tally {
    struct owner_peers owners; /* in the current ring */
    uint32_t sources, complete, pending;
    uint32_t copies;                   /* sources that are complete, or claim to be */
    const struct store_peer *blocker;  /* a holder that is down or silent */
    const struct store_peer *former;   /* a former owner that is refilling its disk */
    const struct store_peer *unfilled; /* a holder on a new disk, without has_quorum_writes */
    bool has_empty_disk;               /* another holder runs on one */
    uint8_t flags;                     /* those of all answers, and what this store would answer */
};

/* A member outside the ring may hold data or, if it is clear, at least know which members do. */
static void add_outsiders(const struct henge_transfers *transfers, struct inquiry *inquiry,
                          bool is_clear, struct tally *tally) {
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (peer_is_paired(peer) && !peer->is_in_ring[HENGE_RING_CURRENT] &&
            peer->marker.is_clear == is_clear) {
            add_candidate(transfers, inquiry, peer);
            const bool is_checking = peer != transfers->self && peer->marker.disk != 0 &&
                                     peer->marker.standing == STANDING_CHECKING &&
                                     !peer_is_void(peer);
            tally->blocker = is_checking && !is_clear ? peer : tally->blocker;
        }
    }
}

/* It is refilling, or has yet to find a witness that would make it do so. */
static bool is_on_empty_disk(const struct store_peer *peer) {
    return peer->is_up && peer->marker.is_newcomer && !peer->marker.is_restored;
}

static void find_candidates(const struct henge_transfers *transfers, struct inquiry *inquiry,
                            struct tally *tally) {
    struct owner_peers *owners = &tally->owners;
    const struct henge_ring *ring = transfers->rings.of[HENGE_RING_CURRENT];
    struct range range = inquiry->plan.range;
    struct owner_peers successors = {.count = 0};
    owners_add(transfers, ring, transfers->replicas, &range, owners);
    struct holder_walk walk = holder_walk_of(&transfers->peers, owners, range);
    for (const struct store_peer *peer; (peer = holder_walk_next(&walk)) != NULL;) {
        if (peer != transfers->self) {
            add_candidate(transfers, inquiry, peer);
            tally->unfilled = peer_is_unfilled(peer) ? peer : tally->unfilled;
            tally->has_empty_disk |= is_on_empty_disk(peer);
            tally->flags |= peer_lacks_known_disk(peer) ? ANSWER_DISK_ABSENT : 0;
            if (is_lost_former_owner(owners, peer)) {
                tally->former = peer;
            } else if (!peer_is_readable(peer)) {
                tally->blocker = peer;
            }
        }
    }
    if (inquiry->is_widened) {
        owners_add(transfers, ring, HENGE_ROUTE_OWNERS_MAX, &range, &successors);
    }
    for (uint32_t i = 0; i < successors.count; i++) {
        add_candidate(transfers, inquiry, successors.all[i]);
    }
    if (inquiry->is_widened && transfers->roster.has_outsiders) {
        add_outsiders(transfers, inquiry, false, tally);
        add_outsiders(transfers, inquiry, true, tally);
    }
}

static void count_candidate(const struct henge_transfers *transfers, struct candidate *candidate,
                            const struct store_peer *peer, bool is_owner, struct tally *tally) {
    const bool has_no_store = !peer->had_store && transfers->now_ns - peer->seen_ns >= STARTING_NS;
    if (candidate->state != CANDIDATE_ANSWERED && has_no_store) {
        candidate->flags = ANSWER_STORED; /* it cannot be asked */
        candidate->state = CANDIDATE_ANSWERED;
    }
    if (candidate->state != CANDIDATE_ANSWERED) {
        const uint64_t since_ns = peer_is_paired(peer) ? peer->source.asked_ns : peer->seen_ns;
        const bool is_silent = since_ns != 0 && transfers->now_ns - since_ns >= SILENT_NS;
        const bool holds_nothing = peer->marker.is_clear && !peer_is_in_a_ring(peer);
        tally->blocker = is_silent && !holds_nothing ? peer : tally->blocker;
        tally->pending += !is_silent;
    }
    if ((!is_owner && transfers->disk.is_covered) ||
        may_be_pending(transfers, &tally->owners, peer)) {
        candidate->flags &=
            (uint8_t) ~(ANSWER_COMPLETE | ANSWER_SHARED); /* see answer in exchange.c */
    }
    tally->sources += is_owner || (candidate->flags & ANSWER_STORED) != 0;
    tally->complete += (candidate->flags & ANSWER_COMPLETE) != 0;
    tally->copies += (candidate->flags & (ANSWER_COMPLETE | ANSWER_CLAIMED)) != 0;
    tally->flags |= candidate->flags;
}

/* Returns the member on an empty disk whose predecessor may have the only copy of a write, even
 * though all other holders answer. Returns NULL if there is none. */
static const struct store_peer *find_missing_disk(const struct henge_transfers *transfers,
                                                  const struct tally *tally) {
    const bool was_alone =
        disk_is_refilling(&transfers->disk) && tally->complete == 0 && transfers->replicas == 1;
    if (was_alone ||
        takeover_needs_more(transfers, tally->complete, (tally->flags & ANSWER_KNOWS_LOSS) != 0)) {
        return transfers->self;
    }
    /* Without quorum writes, any disk may have the only copy. */
    const bool has_replaced =
        (tally->flags & ANSWER_DISK_ABSENT) != 0 && !MUTANT(EMPTY_DISK_ANSWERS);
    const bool awaits_disk = tally->complete == 0 && has_replaced && tally->unfilled != nullptr;
    return awaits_disk && !forgetting_is_agreed(transfers) ? tally->unfilled : nullptr;
}

/* Adds the empty disks to the reasons for waiting. Returns whether the wait needs an operator,
 * rather than a member that is down. */
static bool count_missing_disks(const struct henge_transfers *transfers, const struct plan *plan,
                                struct tally *tally) {
    const bool has_all_answers = tally->blocker == nullptr;
    const struct store_peer *missing = find_missing_disk(transfers, tally);
    if (has_all_answers) {
        tally->blocker = missing != nullptr || plan->has_enough_copies ? missing : tally->former;
    }
    return (missing != nullptr && has_all_answers) ||
           (disk_is_refilling(&transfers->disk) && tally->has_empty_disk);
}

static struct tally take_tally(const struct henge_transfers *transfers, struct inquiry *inquiry) {
    const struct own_disk *disk = &transfers->disk;
    struct tally tally = {.unfilled = disk_is_unfilled(disk) ? transfers->self : nullptr,
                          .flags = disk->knows_loss ? ANSWER_KNOWS_LOSS : 0};
    find_candidates(transfers, inquiry, &tally);
    for (uint32_t i = 0; i < inquiry->plan.candidates_count; i++) {
        struct candidate *candidate = &inquiry->plan.candidates[i];
        const struct store_peer *peer = candidate_peer(transfers, candidate);
        if (peer != NULL) {
            count_candidate(transfers, candidate, peer, owners_have(&tally.owners, peer), &tally);
        }
    }
    return tally;
}

/* Requests a handoff from each source that has unshared writes. Returns whether any is pending. */
static bool awaits_handoffs(struct henge_transfers *transfers, const struct plan *plan) {
    bool awaits = false;
    for (uint32_t i = 0; i < plan->candidates_count; i++) {
        const struct candidate *candidate = &plan->candidates[i];
        struct store_peer *peer = candidate_peer(transfers, candidate);
        if (peer != NULL && (candidate->flags & (ANSWER_OWED | ANSWER_SHARED)) == ANSWER_OWED &&
            candidate->serial == peer->source.serial &&
            !ranges_have(&peer->source.fetched, plan->range)) {
            peer_table_touch(&transfers->peers, peer);
            source_want(&peer->source, &transfers->memory, plan->range);
            awaits = true;
        }
    }
    return awaits;
}

/* With up to two replicas, any write quorum includes every owner, so one complete source is enough.
 * Listing the dead holders as well would make the application wait for them. */
static void keep_complete_source(struct plan *plan) {
    for (uint32_t i = 0; i < plan->candidates_count; i++) {
        if ((plan->candidates[i].flags & ANSWER_COMPLETE) != 0) {
            plan->candidates[0] = plan->candidates[i];
            plan->candidates_count = 1;
            plan->is_direct = true;
        }
    }
}

/* A store outside the ring that has not handed off counts as a holder until it says otherwise, so
 * that it is not forgotten if it dies before it answers. */
static void suspect_outsiders(struct henge_transfers *transfers, const struct plan *plan) {
    for (uint32_t i = 0; i < plan->candidates_count; i++) {
        struct store_peer *peer = candidate_peer(transfers, &plan->candidates[i]);
        if (peer != NULL && peer_is_paired(peer) && !peer_is_in_a_ring(peer) &&
            !peer->marker.is_clear && plan->candidates[i].state != CANDIDATE_ANSWERED) {
            (void)roster_add_holds(transfers, peer, plan->range);
        }
    }
}

static void evaluate(struct henge_transfers *transfers, struct inquiry *inquiry) {
    struct tally tally = take_tally(transfers, inquiry);
    const bool is_thin = tally.complete == 0 && tally.blocker == NULL;
    if (tally.pending == 0 && is_thin && !inquiry->is_widened) {
        inquiry->is_widened = true;
        tally = take_tally(transfers, inquiry);
        if (tally.complete == 0) {
            suspect_outsiders(transfers, &inquiry->plan);
        }
    }
    if (tally.pending > 0) {
        return;
    }
    inquiry->plan.has_enough_copies = takeover_has_enough(transfers, tally.copies);
    const bool lacks_disks = count_missing_disks(transfers, &inquiry->plan, &tally);
    inquiry->plan.needs_all = tally.complete == 0;
    const bool has_few =
        tally.blocker != NULL && tally.complete > 0 && tally.complete < transfers->sources_needed;
    inquiry->plan.is_degraded =
        tally.blocker != NULL && (tally.complete == 0 || (has_few && transfers->replicas > 2));
    if (inquiry->plan.is_degraded) {
        transfers->inquiries.blocker = tally.blocker->id;
        holdings_stall(&transfers->holdings, inquiry->plan.range);
        holdings_note_sources(&transfers->holdings, inquiry->plan.range, tally.complete > 0);
    }
    takeover_note_inquiry(transfers, inquiry->plan.range, lacks_disks && inquiry->plan.is_degraded);
    inquiry->plan.has_quorum =
        transfers->disk.is_covered && tally.complete >= transfers->sources_needed;
    /* With quorum writes, a degraded fill proves nothing. Handoffs copy what there is meanwhile. */
    const bool is_unknown =
        inquiry->plan.is_degraded && (tally.complete == 0 || transfers->disk.is_covered);
    const bool is_direct = has_few && transfers->replicas <= 2;
    /* With too few complete sources, every holder must be read, whether or not the FETCH
     * lists it. */
    const bool omits_sources = tally.complete < transfers->sources_needed &&
                               tally.sources > (is_direct ? 1 : HENGE_ROUTE_OWNERS_MAX);
    if ((is_unknown && !MUTANT(UNKNOWN_IS_EMPTY)) ||
        (omits_sources && awaits_handoffs(transfers, &inquiry->plan))) {
        inquiry->state = INQUIRY_UNUSED; /* until the next retry */
        return;
    }
    if (is_direct) {
        keep_complete_source(&inquiry->plan);
    }
    inquiry->state = INQUIRY_READY;
}

/* Finds the next missing range whose hashes all have the same owners and holders. */
static bool take_missing(struct henge_transfers *transfers, struct range *range) {
    struct owner_peers owners = {.count = 0};
    if (!ranges_find_difference(&transfers->holdings.owned, &transfers->inquiries.begun,
                                transfers->inquiries.plan_from, range)) {
        transfers->inquiries.is_planned = true;
        transfers->inquiries.retry_ns = transfers->now_ns + transfers->inquiries.retry_wait_ns;
        return false;
    }
    owners_add(transfers, transfers->rings.of[HENGE_RING_CURRENT], 1, range, &owners);
    peer_table_cut(&transfers->peers, range);
    transfers->inquiries.plan_from = range->first;
    return ranges_add(&transfers->inquiries.begun, &transfers->memory, *range);
}

void inquiries_open(struct henge_transfers *transfers) {
    uint32_t opened = 0;
    struct range range;
    transfers->inquiries.can_open = true;
    for (uint32_t i = 0; i < INQUIRIES_MAX && transfers->progress.may_fetch; i++) {
        struct inquiry *inquiry = &transfers->inquiries.all[i];
        while (inquiry->state == INQUIRY_UNUSED) {
            if (transfers->inquiries.is_planned || opened++ == OPENED_PER_CALL ||
                !take_missing(transfers, &range)) {
                return;
            }
            *inquiry = (struct inquiry){
                .plan.range = range, .state = INQUIRY_OPEN, .round = clock_advance(transfers)};
            schedule_wake(&transfers->schedule);
            evaluate(transfers, inquiry);
        }
    }
    transfers->inquiries.can_open = false;
}

/* Starts over with everything that is neither complete nor being worked on. */
static void retry(struct henge_transfers *transfers) {
    struct memory *memory = &transfers->memory;
    ranges_clear(&transfers->inquiries.begun, memory);
    bool has_memory =
        ranges_unite(&transfers->inquiries.begun, memory, &transfers->holdings.complete);
    for (uint32_t i = 0; i < transfers->fetches_max; i++) {
        const struct fetch *fetch = &transfers->fetches.all[i];
        if (fetch->id != 0 && !fetch->is_cancelled && !fetch->plan.is_handoff) {
            has_memory &= ranges_add(&transfers->inquiries.begun, memory, fetch->plan.range);
        }
    }
    for (uint32_t i = 0; i < INQUIRIES_MAX; i++) {
        if (transfers->inquiries.all[i].state != INQUIRY_UNUSED) {
            has_memory &= ranges_add(&transfers->inquiries.begun, memory,
                                     transfers->inquiries.all[i].plan.range);
        }
    }
    transfers->inquiries.plan_from = 0;
    transfers->inquiries.is_planned = !has_memory;
    transfers->inquiries.retry_ns = has_memory ? TIME_NEVER : transfers->now_ns + RETRY_FIRST_NS;
    transfers->inquiries.retry_wait_ns =
        min_of(transfers->inquiries.retry_wait_ns * 2 + RETRY_FIRST_NS, RETRY_LAST_NS);
}

void inquiries_step(struct henge_transfers *transfers) {
    const bool is_stuck = transfers->now_ns - transfers->fetches.arrived_ns >= STUCK_NS;
    struct range missing;
    for (uint32_t i = 0; i < INQUIRIES_MAX; i++) {
        struct inquiry *inquiry = &transfers->inquiries.all[i];
        if (schedule_has(&transfers->schedule, CHORE_REPLAN) ||
            (inquiry->state == INQUIRY_READY && inquiry->plan.is_degraded && is_stuck)) {
            inquiry->state = INQUIRY_UNUSED; /* until the next retry */
        } else if (inquiry->state == INQUIRY_OPEN) {
            evaluate(transfers, inquiry);
        }
    }
    if (schedule_has(&transfers->schedule, CHORE_REPLAN)) {
        transfers->inquiries.retry_wait_ns = 0;
        transfers->inquiries.blocker = 0;
        retry(transfers);
    } else if (transfers->inquiries.is_planned &&
               transfers->now_ns >= transfers->inquiries.retry_ns) {
        transfers->inquiries.retry_ns = TIME_NEVER;
        if (ranges_find_difference(&transfers->holdings.owned, &transfers->holdings.complete, 0,
                                   &missing)) {
            retry(transfers);
        }
    }
    inquiries_open(transfers);
}

void inquiries_retry_soon(struct henge_transfers *transfers) {
    struct inquiries *inquiries = &transfers->inquiries;
    schedule_wake(&transfers->schedule);
    inquiries->retry_wait_ns = 0;
    inquiries->retry_ns = time_earlier(inquiries->retry_ns, transfers->now_ns + RETRY_SOON_NS);
}

struct plan inquiry_take_plan(struct inquiry *inquiry) {
    inquiry->state = INQUIRY_UNUSED;
    return inquiry->plan;
}

void inquiries_deinit(struct henge_transfers *transfers) {
    ranges_clear(&transfers->inquiries.begun, &transfers->memory);
}

/* --- Questions --- */

/* Sends the peer all questions for it, from the inquiry `first` on. */
static void send_questions(struct henge_transfers *transfers, struct store_peer *peer,
                           uint32_t first) {
    struct message message;
    message_start(&message, transfers, peer, STORE_ASK);
    message.header.ask.round = transfers->clock;
    for (uint32_t i = first; i < INQUIRIES_MAX; i++) {
        struct inquiry *inquiry = &transfers->inquiries.all[i];
        for (uint32_t k = 0; inquiry->state == INQUIRY_OPEN && k < inquiry->plan.candidates_count;
             k++) {
            struct candidate *candidate = &inquiry->plan.candidates[k];
            if (candidate->id == peer->id && candidate->state == CANDIDATE_UNASKED) {
                candidate->state = CANDIDATE_ASKED;
                inquiry->ask_ns = transfers->now_ns + ASK_NS;
                message_add_range(&message, inquiry->plan.range);
            }
        }
    }
    message_flush(&message);
    peer_table_touch(&transfers->peers, peer);
    source_asked(&peer->source, transfers->now_ns);
}

uint64_t inquiries_ask(struct henge_transfers *transfers) {
    uint64_t next_ns = TIME_NEVER;
    /* A question that is still queued has not been lost, and a repeat would lengthen the queue. */
    const bool has_backlog = transfers->progress.has_backlog;
    for (uint32_t i = 0; i < INQUIRIES_MAX; i++) {
        struct inquiry *inquiry = &transfers->inquiries.all[i];
        inquiry->ask_ns = has_backlog ? transfers->now_ns + ASK_NS : inquiry->ask_ns;
        for (uint32_t k = 0;
             inquiry->ask_ns <= transfers->now_ns && k < inquiry->plan.candidates_count; k++) {
            if (inquiry->plan.candidates[k].state == CANDIDATE_ASKED) {
                inquiry->plan.candidates[k].state = CANDIDATE_UNASKED;
            }
        }
    }
    for (uint32_t i = 0; i < INQUIRIES_MAX; i++) {
        struct inquiry *inquiry = &transfers->inquiries.all[i];
        for (uint32_t k = 0; inquiry->state == INQUIRY_OPEN && k < inquiry->plan.candidates_count;
             k++) {
            struct store_peer *peer = candidate_peer(transfers, &inquiry->plan.candidates[k]);
            if (peer != NULL && peer_is_paired(peer) &&
                inquiry->plan.candidates[k].state == CANDIDATE_UNASKED) {
                send_questions(transfers, peer, i);
            }
            next_ns = transfers->now_ns + ASK_NS;
        }
    }
    return next_ns;
}

/* --- Answers --- */

/* Returns false if there is no memory to remember them all. */
static bool take_holders(struct henge_transfers *transfers, const struct store_entry *entry,
                         struct range range) {
    /* The ring names these, and ownership.c records each as a holder when it stops doing so. */
    struct owner_peers owners = {.count = 0};
    struct range owned = range;
    if (entry->holders_count > 0) {
        owners_add(transfers, transfers->rings.of[HENGE_RING_CURRENT], transfers->replicas, &owned,
                   &owners);
        owners.count = owned.last == range.last ? owners.count : 0; /* the ring has changed */
    }
    for (uint32_t i = 0; i < entry->holders_count; i++) {
        struct store_peer *peer = peer_table_get(&transfers->peers, entry->holders[i].name);
        if (peer == NULL) {
            return false;
        }
        roster_take_holder(transfers, peer, entry->holders[i].generation);
        if (peer == transfers->self || peer->is_out || owners_have(&owners, peer) ||
            ranges_have(&peer->holds, range)) {
            continue;
        }
        if (!roster_add_holds(transfers, peer, range)) {
            return false;
        }
        if (!peer->is_up) {
            schedule_add(&transfers->schedule, CHORE_LIST_MISSING);
            schedule_save(&transfers->schedule);
        }
    }
    return true;
}

static void take_answer(struct henge_transfers *transfers, struct inquiry *inquiry,
                        struct candidate *candidate, const struct store_entry *entry) {
    struct range *range = &inquiry->plan.range;
    /* The answer covers only a prefix of the range, so the rest gets a separate inquiry. */
    if (entry->range.last < range->last) {
        const struct range rest = {entry->range.last + 1, range->last};
        if (!ranges_remove(&transfers->inquiries.begun, &transfers->memory, rest)) {
            return;
        }
        transfers->inquiries.plan_from = min_of(transfers->inquiries.plan_from, rest.first);
        transfers->inquiries.is_planned = false;
        range->last = entry->range.last;
    }
    if (take_holders(transfers, entry, *range)) {
        candidate->flags = entry->flags;
        candidate->state = CANDIDATE_ANSWERED;
    }
}

void inquiries_answer(struct henge_transfers *transfers, struct store_peer *peer,
                      const struct store_header *header, const struct store_entry *entry) {
    for (uint32_t i = 0; i < INQUIRIES_MAX; i++) {
        struct inquiry *inquiry = &transfers->inquiries.all[i];
        if (inquiry->state != INQUIRY_OPEN || inquiry->plan.range.first != entry->range.first ||
            header->answer.round < inquiry->round || (entry->flags & ANSWER_EARLY) != 0) {
            continue;
        }
        for (uint32_t k = 0; k < inquiry->plan.candidates_count; k++) {
            struct candidate *candidate = &inquiry->plan.candidates[k];
            if (candidate->id == peer->id && candidate->state == CANDIDATE_ASKED) {
                candidate->serial = header->answer.serial;
                take_answer(transfers, inquiry, candidate, entry);
                if (candidate->state == CANDIDATE_ANSWERED && (entry->flags & ANSWER_STORED) == 0) {
                    (void)roster_remove_holds(transfers, peer, entry->range);
                }
            }
        }
    }
}
