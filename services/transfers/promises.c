/* services/transfers/promises.c - the promises that owners give each other about their ranges.
 *
 * henge_transfers_view_is_settled is wait-free, so it rests on earlier answers. Each answer is
 * therefore a *promise* for the ranges that both members own, with listed exceptions: its sender
 * neither fetches them nor lets a new owner read them, until the asker has released it or the
 * promise has lapsed. Otherwise a page that was read before a deletion could land after the
 * tombstone has gone.
 *
 *     asker                       sender
 *       | --- QUERY --------------> |
 *       | <-- PROMISE ------------- |   granted, and bound
 *       | <-- RECALL -------------- |   it has to fetch, or the owners change; still bound
 *       | --- RELEASE ------------> |   free, as it is PROMISE_NS after the last grant
 *
 * The asker counts from its question, so no delay or pause makes it rely on a promise that has
 * lapsed. Both sides must have the same rings, so slow gossip only withholds promises. A process
 * does not know what its predecessor has promised, and so begins by recalling everything.
 *
 * tests/model/promises.pml is a model of these rules. */
#include "base/min_max.h"
#include "services/transfers/outgoing.h"
#include "services/transfers/promises.h"

/* How long a promise binds its sender. It is part of the protocol. */
constexpr uint64_t PROMISE_NS = 30 * NS_PER_S;
constexpr uint64_t TICK_NS = NS_PER_S;
/* When the asker drops it. A further second allows for clocks that run at different rates. */
constexpr uint64_t TRUSTED_NS = PROMISE_NS - TICK_NS - SETTLED_VALID_NS - NS_PER_S;
constexpr uint64_t RENEWAL_NS = PROMISE_NS / 2;
constexpr uint64_t RETRY_NS = 2 * NS_PER_S;

/* --- Giving promises --- */

static void send_recall(struct henge_transfers *transfers, const struct store_peer *peer) {
    const struct given_promise *given = &peer->given;
    struct message message;
    if (!peer_is_paired(peer)) {
        return;
    }
    message_start(&message, transfers, peer, STORE_RECALL);
    message.header.recall.round = given->round;
    for (uint32_t i = 0; i < given->recalled.count; i++) {
        message_add_range(&message, given->recalled.all[i]);
    }
    message_flush(&message);
}

/* Call this after adding to `recalled`. An earlier release says nothing about those ranges. */
static void begin_recall(struct henge_transfers *transfers, struct store_peer *peer,
                         uint64_t lapse_ns) {
    peer->given.round = clock_advance(transfers);
    peer->given.recalled_ns = time_later(peer->given.recalled_ns, lapse_ns);
    send_recall(transfers, peer);
}

/* Recalls what this store would no longer promise. */
static bool recall(struct henge_transfers *transfers, struct store_peer *peer,
                   const struct ranges *objections) {
    struct memory *memory = &transfers->memory;
    struct given_promise *given = &peer->given;
    struct ranges due = {};
    bool has_memory = ranges_add_difference(&due, memory, &given->granted, &peer->keeper.shared);
    for (uint32_t i = 0; has_memory && i < given->granted.count; i++) {
        has_memory = ranges_add_part(&due, memory, given->granted.all[i], objections);
    }
    if (has_memory && due.count > 0) {
        has_memory = ranges_unite(&given->recalled, memory, &due) &&
                     ranges_subtract(&given->granted, memory, &due);
        begin_recall(transfers, peer, given->granted_ns);
    }
    ranges_clear(&due, memory);
    return has_memory;
}

static bool assume_promised(struct henge_transfers *transfers, const void *, struct range *piece) {
    const struct owner_peers owners = owners_in(transfers, transfers->rings.of, piece);
    bool has_memory = true;
    for (uint32_t i = 0; i < owners.count; i++) {
        has_memory &= ranges_add(&owners.all[i]->given.recalled, &transfers->memory, *piece);
    }
    return has_memory;
}

/* The previous process may have promised its ranges to their owners, and to their former ones. */
static bool recall_earlier_promises(struct henge_transfers *transfers) {
    const struct ranges *owned = &transfers->holdings.owns[HENGE_RING_CURRENT];
    bool has_memory = for_each_piece(transfers, owned, assume_promised, nullptr);
    for (uint32_t i = 0; has_memory && i < transfers->peers.count; i++) {
        struct store_peer *peer = transfers->peers.all[i];
        for (uint32_t k = 0; has_memory && k < peer->holds.count; k++) {
            has_memory = ranges_add_part(&peer->given.recalled, &transfers->memory,
                                         peer->holds.all[k], owned);
        }
        const bool never_asks = peer->disk.is_uncovered || (peer->is_up && peer->is_before_0_9);
        if (peer == transfers->self || never_asks || MUTANT(PROMISE_FORGOTTEN)) {
            ranges_clear(&peer->given.recalled, &transfers->memory);
        }
        begin_recall(transfers, peer, transfers->promises.start_ns + PROMISE_NS);
    }
    transfers->promises.is_stale = true;
    return has_memory;
}

/* Each datagram covers a span of the hashes, and lists the exceptions in it. */
static void send_answer(struct henge_transfers *transfers, const struct store_peer *peer,
                        const struct ranges *exceptions) {
    uint32_t first = 0;
    do {
        struct message message;
        message_start(&message, transfers, peer, STORE_PROMISE);
        message.header.query.rings = transfers->keepers.rings;
        message.header.query.stamp = peer->given.question;
        first = message_add_page(&message, exceptions,
                                 first == 0 ? 0 : exceptions->all[first - 1].last + 1);
        bytes_put_u8(&message.writer, transfers->keepers.has_outstanding);
        message_flush(&message);
    } while (first < exceptions->count);
}

/* The exceptions are its objections in the shared ranges, and all that it stores but does not
 * own. */
static void answer(struct henge_transfers *transfers, struct store_peer *peer,
                   const struct ranges *objections) {
    struct memory *memory = &transfers->memory;
    const struct holdings *holdings = &transfers->holdings;
    const struct ranges *shared = &peer->keeper.shared;
    struct given_promise *given = &peer->given;
    struct ranges exceptions = {};
    given->granted_ns = transfers->promises.now_ns + PROMISE_NS;
    if (ranges_add_difference(&given->granted, memory, shared, objections) &&
        ranges_add_difference(&transfers->promises.bound, memory, shared, objections) &&
        ranges_subtract(&given->recalled, memory, &given->granted) &&
        ranges_add_difference(&exceptions, memory, shared, &given->granted) &&
        ranges_add_difference(&exceptions, memory, &holdings->stored, &holdings->owned) &&
        ranges_add_difference(&exceptions, memory, &holdings->deleted, &holdings->owned)) {
        send_answer(transfers, peer, &exceptions);
    }
    ranges_clear(&exceptions, memory);
}

static void expire_given(struct henge_transfers *transfers, struct ranges *ranges,
                         uint64_t lapse_ns) {
    if (ranges->count > 0 && transfers->promises.now_ns >= lapse_ns) {
        ranges_clear(ranges, &transfers->memory);
        transfers->promises.is_stale = true;
    }
}

bool promises_allow_reader(const struct henge_transfers *transfers, const struct store_peer *peer,
                           struct range range) {
    /* Another owner has given promises itself. */
    const struct ranges wanted = {.all = &range, .count = 1};
    struct range part = {};
    for (uint64_t from = 0; part.last != UINT64_MAX &&
                            ranges_find_difference(&wanted, &peer->keeper.shared, from, &part);
         from = part.last + 1) {
        if (!promises_allow_fetch(transfers, part)) {
            return false;
        }
    }
    return true;
}

/* --- Taking promises --- */

static void drop_taken(struct henge_transfers *transfers, struct store_peer *peer) {
    transfers->promises.is_stale |= peer->taken.ranges.count > 0;
    ranges_clear(&peer->taken.ranges, &transfers->memory);
}

static void expire_taken(struct henge_transfers *transfers, struct store_peer *peer) {
    if (transfers->promises.now_ns >= peer->taken.asked_ns + TRUSTED_NS) {
        drop_taken(transfers, peer);
    }
}

/* The answers that are in flight no longer count. */
static void outdate_questions(const struct henge_transfers *transfers, struct store_peer *peer) {
    peer->taken.first_stamp = transfers->promises.stamp + 1;
    peer->taken.heard_from = 0;
}

static bool can_answer(const struct store_peer *peer) {
    return peer_is_paired(peer) && peer_is_readable(peer) && !peer->is_stalled &&
           !peer_may_have_any_key(peer);
}

/* A range that is not promised yet has keep_ms to wait afterward, so a quarter of that is soon
 * enough to ask again. */
static uint64_t pause_ns(const struct henge_transfers *transfers, const struct store_peer *peer) {
    const bool is_content = ranges_include(&peer->taken.ranges, &peer->keeper.shared) &&
                            !keepers_wait_for(transfers, peer);
    return is_content ? RENEWAL_NS : min_of(RENEWAL_NS, transfers->release.keep_ns / 4);
}

static bool is_question_due(const struct henge_transfers *transfers,
                            const struct store_peer *peer) {
    const uint64_t now_ns = transfers->promises.now_ns;
    const struct taken_promise *taken = &peer->taken;
    const bool is_unanswered = taken->sent_ns > taken->asked_ns;
    return (peer->keeper.shared.count > 0 || keepers_wait_for(transfers, peer)) &&
           can_answer(peer) &&
           now_ns >= taken->sent_ns + (is_unanswered ? RETRY_NS : pause_ns(transfers, peer));
}

static void ask(struct henge_transfers *transfers, struct store_peer *peer) {
    struct promises *promises = &transfers->promises;
    struct message message;
    promises->stamp = peer->taken.sent_ns = time_later(promises->now_ns, promises->stamp + 1);
    message_start(&message, transfers, peer, STORE_QUERY);
    message.header.query.rings = transfers->keepers.rings;
    message.header.query.stamp = promises->stamp;
    message_add_range(&message, RANGE_ALL);
    message_flush(&message);
}

/* The pages before the last one count under the earlier promise, which lapses sooner. */
static void take_page(struct henge_transfers *transfers, struct store_peer *peer,
                      const struct answer_page *page) {
    struct memory *memory = &transfers->memory;
    struct taken_promise *taken = &peer->taken;
    struct ranges promised = {};
    expire_taken(transfers, peer);
    const bool has_memory =
        ranges_unite(&promised, memory, &taken->ranges) &&
        ranges_add_part(&promised, memory, page->covered, &peer->keeper.shared) &&
        ranges_subtract(&promised, memory, &page->exceptions) &&
        keepers_take_page(transfers, peer, page);
    if (!has_memory) {
        ranges_clear(&promised, memory);
        outdate_questions(transfers, peer);
        return;
    }
    transfers->promises.is_stale |= !ranges_equal(&promised, &taken->ranges);
    ranges_clear(&taken->ranges, memory);
    taken->ranges = promised;
    taken->heard_from = page->covered.last + 1;
    taken->first_stamp = page->stamp + (taken->heard_from == 0);
    if (taken->heard_from == 0 || transfers->promises.now_ns >= taken->asked_ns + TRUSTED_NS) {
        taken->asked_ns = page->stamp;
    }
}

static void take_answer(struct henge_transfers *transfers, struct store_peer *peer,
                        const struct store_header *header, struct bytes_reader *reader) {
    const struct taken_promise *taken = &peer->taken;
    struct answer_page page = {.stamp = header->query.stamp};
    struct store_entry entry;
    (void)store_entry_get(reader, header->kind, &entry);
    page.covered = entry.range;
    const bool is_next_page = page.covered.first == 0 ? page.stamp >= taken->first_stamp
                                                      : page.stamp == taken->first_stamp &&
                                                            page.covered.first == taken->heard_from;
    bool is_valid = is_next_page && page.stamp <= transfers->promises.stamp &&
                    transfers->promises.now_ns < page.stamp + TRUSTED_NS;
    for (uint32_t i = 1; is_valid && i < header->count; i++) {
        is_valid = store_entry_get(reader, header->kind, &entry) &&
                   ranges_add(&page.exceptions, &transfers->memory, entry.range);
    }
    page.knows_outstanding = bytes_get_u8(reader) != 0;
    if (is_valid && !reader->failed) {
        take_page(transfers, peer, &page);
    }
    ranges_clear(&page.exceptions, &transfers->memory);
}

/* The release is sent after the poll has published what is still settled. */
static void take_recall(struct henge_transfers *transfers, struct store_peer *peer,
                        const struct store_header *header, struct bytes_reader *reader) {
    struct message reply;
    struct store_entry entry;
    outdate_questions(transfers, peer);
    message_start(&reply, transfers, peer, STORE_RELEASE);
    reply.header.recall.round = header->recall.round;
    for (uint32_t i = 0; i < header->count && store_entry_get(reader, header->kind, &entry); i++) {
        transfers->promises.is_stale |= ranges_overlap(&peer->taken.ranges, entry.range);
        if (!ranges_remove(&peer->taken.ranges, &transfers->memory, entry.range)) {
            drop_taken(transfers, peer);
        }
        message_add(&reply, &entry);
    }
    message_flush(&reply);
}

static void take_release(struct henge_transfers *transfers, struct store_peer *peer,
                         const struct store_header *header, struct bytes_reader *reader) {
    struct store_entry entry;
    for (uint32_t i = 0; i < header->count && store_entry_get(reader, header->kind, &entry); i++) {
        (void)ranges_remove(&peer->given.recalled, &transfers->memory, entry.range);
    }
    transfers->promises.is_stale = true;
}

void promises_receive(struct henge_transfers *transfers, struct store_peer *peer,
                      const struct store_header *header, struct bytes_reader *reader) {
    const bool has_same_rings = header->query.rings == transfers->keepers.rings;
    transfers->promises.now_ns = env_now_ns(transfers->env);
    if (header->kind == STORE_QUERY && has_same_rings) {
        peer->given.question = header->query.stamp; /* the step knows the objections */
    } else if (header->kind == STORE_PROMISE && has_same_rings && can_answer(peer)) {
        take_answer(transfers, peer, header, reader);
    } else if (header->kind == STORE_RECALL) {
        take_recall(transfers, peer, header, reader);
    } else if (header->kind == STORE_RELEASE && header->recall.round == peer->given.round) {
        take_release(transfers, peer, header, reader);
    }
}

/* --- Polls --- */

/* The questions are spread over half of the time between two renewals. */
static void tick(struct henge_transfers *transfers, bool may_ask) {
    struct promises *promises = &transfers->promises;
    const struct peer_table *peers = &transfers->peers;
    const uint32_t start = promises->next_peer;
    uint32_t questions = may_ask ? 16 + peers->count / 8 : 0;
    promises->tick_ns = promises->now_ns + TICK_NS;
    for (uint32_t i = 0; i < peers->count; i++) {
        struct store_peer *peer = peers->all[(start + i) % peers->count];
        expire_taken(transfers, peer);
        expire_given(transfers, &peer->given.granted, peer->given.granted_ns);
        expire_given(transfers, &peer->given.recalled, peer->given.recalled_ns);
        if (peer->given.recalled.count > 0 && transfers->outgoing.count < OUTGOING_MAX) {
            send_recall(transfers, peer);
        }
        if (questions > 0 && is_question_due(transfers, peer)) {
            ask(transfers, peer);
            questions--;
            promises->next_peer = peer->index + 1;
        }
    }
}

/* A failure leaves the earlier `bound`, which includes the present one. */
static bool sum_up(struct henge_transfers *transfers) {
    struct promises *promises = &transfers->promises;
    struct memory *memory = &transfers->memory;
    const struct ranges none = {};
    struct ranges bound = {};
    bool has_memory = true;
    ranges_clear(&promises->unpromised, memory);
    for (uint32_t i = 0; has_memory && i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        has_memory = ranges_add_difference(&bound, memory, &peer->given.granted, &none) &&
                     ranges_add_difference(&bound, memory, &peer->given.recalled, &none) &&
                     ranges_add_difference(&promises->unpromised, memory, &peer->keeper.shared,
                                           &peer->taken.ranges);
    }
    ranges_clear(has_memory ? &promises->bound : &bound, memory);
    promises->bound = has_memory ? bound : promises->bound;
    return has_memory;
}

/* Withdraws the promises that a ring change or an objection has ended, on both sides. */
static bool review(struct henge_transfers *transfers, const struct ranges *objections) {
    struct promises *promises = &transfers->promises;
    const bool has_new_rings = promises->rings != transfers->keepers.rings;
    bool has_memory = true;
    if (!has_new_rings && !ranges_meet(objections, &promises->bound)) {
        return true;
    }
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        struct store_peer *peer = transfers->peers.all[i];
        has_memory &= recall(transfers, peer, objections);
        if (has_new_rings &&
            !ranges_intersect(&peer->taken.ranges, &transfers->memory, &peer->keeper.shared)) {
            drop_taken(transfers, peer);
        }
    }
    promises->is_stale |= has_new_rings;
    promises->rings = has_memory ? transfers->keepers.rings : 0;
    return has_memory;
}

bool promises_step(struct henge_transfers *transfers, const struct ranges *objections,
                   bool is_trusted) {
    struct promises *promises = &transfers->promises;
    promises->now_ns = env_now_ns(transfers->env);
    promises->start_ns = promises->start_ns != 0 ? promises->start_ns : promises->now_ns;
    /* During the check of its disk, its rings are unreliable, and it moves no data. */
    const bool begins = !promises->has_begun && !disk_is_in_doubt(&transfers->disk);
    const bool has_memory =
        (!begins || recall_earlier_promises(transfers)) && review(transfers, objections);
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (!can_answer(peer) || peer->taken.lifetime != peer->lifetime) {
            drop_taken(transfers, peer);
            outdate_questions(transfers, peer);
            peer->taken.lifetime = peer->lifetime;
        }
        if (peer->given.question != 0 && is_trusted && has_memory) {
            answer(transfers, peer, objections);
        }
        peer->given.question = 0;
    }
    if (promises->now_ns >= promises->tick_ns) {
        tick(transfers, is_trusted);
    }
    promises->is_stale = promises->is_stale && !sum_up(transfers);
    promises->has_begun |= begins && has_memory && !promises->is_stale;
    return has_memory && !promises->is_stale;
}

void promises_deinit(struct henge_transfers *transfers) {
    ranges_clear(&transfers->promises.bound, &transfers->memory);
    ranges_clear(&transfers->promises.unpromised, &transfers->memory);
}
