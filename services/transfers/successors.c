/* services/transfers/successors.c - finds the ranges that this store can give up, because their
 * owners have taken them over. tests/model/handoff.pml checks the rule.
 *
 * A range passes two tests, which involve only its own owners:
 *
 *     receipts   each owner is up, and has fetched it since this member stopped accepting writes
 *     answers    each next owner has then answered that its copy is complete, and that it is a next
 *                owner in its own view too
 *
 * A receipt alone is not enough, because its sender may since have lost its disk or begun to drain,
 * and gossip can take any time to say so. An answer counts only in the round of its question, which
 * is short, and ends with any ring change. So whatever is silent or out of date causes a delay,
 * and so does running out of memory. */
#include "services/transfers/outgoing.h"

constexpr uint64_t ASK_NS = 250 * NS_PER_MS;
constexpr uint64_t ROUND_NS = 10 * NS_PER_S;

/* --- Rounds --- */

void successors_end_round(struct henge_transfers *transfers) {
    struct successors *successors = &transfers->successors;
    for (uint32_t i = 0; successors->round != 0 && i < transfers->peers.count; i++) {
        ranges_clear(&transfers->peers.all[i]->unasked, &transfers->memory);
        ranges_clear(&transfers->peers.all[i]->confirmed, &transfers->memory);
    }
    successors->round = 0;
    successors->ask_ns = 0;
}

static void ask(struct henge_transfers *transfers, struct store_peer *peer, struct range range) {
    struct successors *successors = &transfers->successors;
    if (successors->round == 0) {
        successors->round = clock_advance(transfers);
        successors->round_ns = transfers->now_ns;
    }
    peer_table_touch(&transfers->peers, peer);
    (void)ranges_add(&peer->unasked, &transfers->memory, range);
}

static void send_ranges(struct henge_transfers *transfers, const struct store_peer *peer,
                        enum store_message_kind kind, uint64_t round, const struct ranges *ranges) {
    struct message message;
    message_start(&message, transfers, peer, kind);
    message.header.confirm.round = round;
    for (uint32_t i = 0; i < ranges->count; i++) {
        message_add_range(&message, ranges->all[i]);
    }
    message_flush(&message);
}

void successors_send_questions(struct henge_transfers *transfers, struct store_peer *peer) {
    send_ranges(transfers, peer, STORE_CONFIRM, transfers->successors.round, &peer->unasked);
    ranges_clear(&peer->unasked, &transfers->memory);
}

/* Replies with the parts of the ranges that this store has, and is to keep. */
static void answer(struct henge_transfers *transfers, const struct store_peer *asker,
                   uint64_t round, struct ranges *ranges) {
    const struct holdings *holdings = &transfers->holdings;
    /* Until a joiner is ACTIVE, a member that leaves would pass its ranges to one without them. */
    const bool is_held =
        transfers->self->state == HENGE_RING_JOINING && transfers->announced.awaits_data;
    if (is_held || !disk_is_admitted(&transfers->disk) ||
        !ranges_intersect(ranges, &transfers->memory, &holdings->complete) ||
        !ranges_intersect(ranges, &transfers->memory, &holdings->owns[HENGE_RING_NEXT])) {
        return;
    }
    send_ranges(transfers, asker, STORE_CONFIRMED, round, ranges);
    /* The asker relies on the answer, so it must not get ahead of the file. */
    if (ranges->count > 0 && transfers->disk.id != 0 && transfers->schedule.save_ns != TIME_NEVER) {
        schedule_save(&transfers->schedule);
    }
}

void successors_receive(struct henge_transfers *transfers, struct store_peer *peer,
                        const struct store_header *header, struct bytes_reader *reader) {
    const uint64_t round = header->confirm.round;
    struct ranges ranges = {};
    struct store_entry entry;
    for (uint32_t i = 0; i < header->count; i++) {
        (void)store_entry_get(reader, header->kind, &entry);
        (void)ranges_add(&ranges, &transfers->memory, entry.range);
    }
    if (header->kind == STORE_CONFIRM) {
        answer(transfers, peer, round, &ranges);
    } else if (round != 0 && round == transfers->successors.round) {
        (void)ranges_unite(&peer->confirmed, &transfers->memory, &ranges);
    }
    ranges_clear(&ranges, &transfers->memory);
}

/* --- Reviews --- */

struct review {
    struct ranges *ripe; /* steady, and the receipts are older than keep_ms */
    bool *has_receipts;
    bool asks;
};

static bool has_fetched(const struct store_peer *peer, struct range piece) {
    return peer->is_up && !peer->is_owed_all && !ranges_overlap(&peer->debt, piece);
}

static bool check_receipts(struct henge_transfers *transfers, const void *context,
                           struct range *piece) {
    const struct review *review = context;
    const struct owner_peers owners = owners_in(transfers, transfers->rings.of, piece);
    bool is_ripe = owners.count > 0 && !owners_have(&owners, transfers->self);
    for (enum henge_ring_which which = 0; which <= HENGE_RING_NEXT; which++) {
        is_ripe &= owners_of(transfers, which, piece).count == owners.count;
    }
    for (uint32_t i = 0; i < owners.count; i++) {
        struct store_peer *peer = owners.all[i];
        /* A member that is leaving too need not take anything over. */
        if (peer->is_in_ring[HENGE_RING_NEXT]) {
            const bool has_receipt = has_fetched(peer, *piece);
            peer->review = transfers->successors.reviews;
            *review->has_receipts &= has_receipt;
            is_ripe &=
                has_receipt && transfers->now_ns - peer->receipt_ns >= transfers->release.keep_ns;
        }
    }
    return !is_ripe || ranges_add(review->ripe, &transfers->memory, *piece);
}

/* A release before 0.9.0 does not answer. Its marker says the same about all of its ranges. */
static bool has_confirmed(const struct store_peer *peer, struct range piece) {
    return peer->is_before_0_9 ? !peer->is_behind : ranges_have(&peer->confirmed, piece);
}

static bool check_answers(struct henge_transfers *transfers, const void *context,
                          struct range *piece) {
    const struct review *review = context;
    const struct owner_peers owners = owners_of(transfers, HENGE_RING_NEXT, piece);
    bool is_confirmed = owners.count > 0;
    for (uint32_t i = 0; i < owners.count; i++) {
        struct store_peer *peer = owners.all[i];
        if (!has_confirmed(peer, *piece) && !MUTANT(RECEIPTS_SUFFICE)) {
            is_confirmed = false;
            peer->unconfirmed_review = transfers->successors.reviews;
            if (review->asks && !peer->is_before_0_9) {
                ask(transfers, peer, *piece);
            }
        }
    }
    return !is_confirmed || ranges_add(&transfers->successors.released, &transfers->memory, *piece);
}

/* A member that is leaving has to hand off all that it stores, and any other only its surplus. */
static void review(struct henge_transfers *transfers, bool is_leaving, bool asks) {
    struct successors *successors = &transfers->successors;
    const struct holdings *holdings = &transfers->holdings;
    struct memory *memory = &transfers->memory;
    struct ranges given = {}, ripe = {};
    bool has_receipts = true;
    const struct review context = {&ripe, &has_receipts, asks};
    successors->reviews++;
    ranges_clear(&successors->released, memory);
    bool has_memory = ranges_unite(&given, memory, &holdings->stored) &&
                      (is_leaving || ranges_subtract(&given, memory, &holdings->owned)) &&
                      for_each_piece(transfers, &given, check_receipts, &context);
    successors->has_receipts = has_memory && is_leaving && has_receipts;
    has_memory = has_memory && for_each_piece(transfers, successors->has_receipts ? &given : &ripe,
                                              check_answers, &context);
    successors->has_handed_off =
        successors->has_receipts && ranges_include(&successors->released, &given);
    if (!has_memory || !ranges_intersect(&successors->released, memory, &ripe)) {
        ranges_clear(&successors->released, memory);
    }
    ranges_clear(&given, memory);
    ranges_clear(&ripe, memory);
}

uint64_t successors_step(struct henge_transfers *transfers) {
    struct successors *successors = &transfers->successors;
    const uint64_t now_ns = transfers->now_ns;
    const bool is_leaving = !transfers->self->is_in_ring[HENGE_RING_NEXT];
    if (is_leaving ? transfers->holdings.stored.count == 0
                   : !holdings_have_surplus(&transfers->holdings)) {
        successors_end_round(transfers);
        ranges_clear(&successors->released, &transfers->memory);
        *successors = (struct successors){.reviews = successors->reviews + 1,
                                          .has_receipts = is_leaving,
                                          .has_handed_off = is_leaving};
        return TIME_NEVER;
    }
    if (successors->round != 0 && now_ns - successors->round_ns >= ROUND_NS) {
        successors_end_round(transfers);
    }
    const bool is_due = now_ns >= successors->ask_ns;
    /* A review visits every range, so it is repeated only when needed: a result that permits
     * something is good for one poll. */
    if (is_due || successors->has_handed_off || successors->released.count > 0) {
        /* A question that is still queued has not been lost. */
        review(transfers, is_leaving, is_due && !transfers->progress.has_backlog);
    }
    successors->ask_ns = is_due ? now_ns + ASK_NS : successors->ask_ns;
    return successors->ask_ns;
}

bool successors_take_deletion(struct henge_transfers *transfers, struct range *range_out) {
    struct ranges *released = &transfers->successors.released;
    if (released->count == 0) {
        return false;
    }
    *range_out = released->all[0];
    return ranges_remove(released, &transfers->memory, *range_out) &&
           holdings_delete(&transfers->holdings, transfers->now_ns, *range_out);
}

void successors_deinit(struct henge_transfers *transfers) {
    ranges_clear(&transfers->successors.released, &transfers->memory);
}
