/* services/transfers/exchange.c - the messages between stores: offers and receipts, questions and
 * answers, and eviction notices.
 *
 * The sender of an OFFER, ASK or MISSING repeats it for as long as it matters, so any datagram may
 * be dropped, including when memory runs out. */
#include "base/hash.h"
#include "base/min_max.h"
#include "services/transfers/outgoing.h"

#define RETRY_NS (250 * NS_PER_MS)
#define OFFER_FIRST_NS (250 * NS_PER_MS)
#define OFFER_LAST_NS (4 * NS_PER_S)
#define OFFERS_FORGOTTEN_NS (30 * NS_PER_S)
#define REQUEST_LAST_NS (8 * NS_PER_S)
#define MISSING_NS (1 * NS_PER_S)

enum { OFFERED_MAX = 256, MISSING_MAX = 24 };

/* --- Unlisted markers (marker.h) --- */

/* A node that has destroyed its stores never answers, hence the backoff. */
static uint64_t request_markers(struct henge_transfers *transfers, struct store_peer *peer) {
    struct message message;
    if (peer->request_ns <= transfers->now_ns) {
        message_start(&message, transfers, peer, STORE_GET_MARKERS);
        message.header.to = STORE_ANY_INSTANCE;
        message.header.serial = transfers->link->role_id;
        message_add_range(&message, (struct range){0, 0});
        message_flush(&message);
        peer->request_wait_ns =
            min_of(peer->request_wait_ns * 3 / 2 + RETRY_NS / 2, REQUEST_LAST_NS);
        peer->request_ns = transfers->now_ns + peer->request_wait_ns;
    }
    return peer->request_ns;
}

static void send_markers(struct henge_transfers *transfers, const struct store_note *request,
                         const struct store_header *header) {
    const struct store_peer asker = {
        .id = request->member, .generation = request->generation, .marker.instance = header->from};
    struct markers markers;
    struct message message;
    if (header->serial != transfers->link->role_id) {
        return;
    }
    markers_read_unlisted(&transfers->unlisted, transfers->link->role_id, &markers);
    message_start(&message, transfers, &asker, STORE_MARKERS);
    message.header.serial = transfers->unlisted.payload_version;
    message.header.round = markers.count;
    for (uint32_t i = 0; i < markers.count; i++) {
        const struct marker *marker = &markers.all[i];
        message_add_range(&message,
                          (struct range){(uint64_t)marker->instance << 32 | marker->name_id,
                                         (uint64_t)marker->is_clear << 32 | marker->digest});
    }
    message_flush(&message);
}

static void take_markers(struct henge_transfers *transfers, struct store_peer *peer,
                         const struct store_header *header, struct bytes_reader *reader) {
    struct store_entry entry;
    if (header->count != header->round || header->count > STORE_LINKS_MAX) {
        return;
    }
    if (peer->requested == NULL) {
        peer->requested =
            memory_alloc_zeroed(&transfers->memory, sizeof(*peer->requested), HENGE_MEMORY_CORE);
    }
    struct requested_markers *requested = peer->requested;
    if (requested == NULL || (requested->generation == peer->generation &&
                              requested->payload_version >= header->serial)) {
        return;
    }
    requested->generation = peer->generation;
    requested->payload_version = (uint32_t)header->serial;
    requested->markers.count = 0;
    while (requested->markers.count < header->count &&
           store_entry_get(reader, header->kind, &entry) && entry.range.first >> 32 != 0) {
        requested->markers.all[requested->markers.count++] =
            (struct marker){.role_id = transfers->link->role_id,
                            .name_id = (uint32_t)entry.range.first,
                            .instance = (uint32_t)(entry.range.first >> 32),
                            .digest = (uint32_t)entry.range.last,
                            .is_clear = entry.range.last >> 32 != 0};
    }
    /* The next scan reads the member again. */
    peer->payload_version = UINT32_MAX;
    transfers->view_number = 0;
}

/* --- Receiving --- */

/* A range that was given up is offered only when no reader can still accept a write for it. With
 * quorum writes, no range is offered while a reader can accept one under an earlier ring. */
static bool may_offer(const struct henge_transfers *transfers, struct range *range) {
    return transfers->is_quiesced ||
           (transfers->disk.id == 0 && ranges_cut(&transfers->owned, range));
}

/* Returns whether every write that is accepted here from now on is also sent to the asker. */
static bool includes_asker(const struct henge_transfers *transfers, const struct store_peer *asker,
                           struct range *range) {
    const struct owners owners = owners_in(transfers, transfers->rings, range);
    return transfers->is_quiesced && owners_have(&owners, asker);
}

static void add_holders(const struct henge_transfers *transfers, const struct store_peer *asker,
                        struct store_entry *entry) {
    struct owners owners = {.count = 0};
    owners_add(transfers, transfers->rings[HENGE_RING_CURRENT], transfers->replicas, &entry->range,
               &owners);
    peer_table_cut(&transfers->peers, &entry->range);
    /* Holders that are down come first, because the others can answer directly. */
    for (int is_up = 0; is_up <= ((entry->flags & ANSWER_COMPLETE) == 0); is_up++) {
        struct holder_walk walk = holder_walk_of(&transfers->peers, &owners, entry->range);
        for (const struct store_peer *peer; (peer = holder_walk_next(&walk)) != NULL;) {
            if (peer->is_up == is_up && peer != asker && peer != transfers->self &&
                peer->generation != 0 && entry->holders_count < ANSWER_HOLDERS_MAX) {
                entry->holders[entry->holders_count].generation = peer->generation;
                memcpy(entry->holders[entry->holders_count++].name, peer->name, sizeof(peer->name));
            }
        }
    }
}

/* Shortens the range to where one answer applies. */
static void answer(const struct henge_transfers *transfers, const struct store_peer *asker,
                   struct store_entry *entry) {
    if (!disk_is_admitted(transfers)) {
        entry->flags = 0; /* it is discarding its data */
        return;
    }
    entry->flags = ranges_cut(&transfers->stored, &entry->range) ? ANSWER_STORED : 0;
    if (ranges_cut(&asker->debt, &entry->range) && !asker->is_owed_all &&
        may_offer(transfers, &entry->range)) {
        entry->flags |= ANSWER_OWED;
        entry->flags |= ranges_cut(&transfers->uncontested, &entry->range) ? ANSWER_SHARED : 0;
    }
    const bool has_quorums = transfers->disk.id != 0 && asker->marker.disk != 0;
    /* A pending owner is no part of the current ring's quorums, and a fill may not read it. */
    const bool is_pending = has_quorums && asker->marker.is_covered &&
                            !ranges_cut(&transfers->owns[HENGE_RING_CURRENT], &entry->range);
    const bool is_complete = ranges_cut(&transfers->had, &entry->range) && !is_pending;
    if (is_pending) {
        entry->flags &= (uint8_t)~ANSWER_SHARED;
    }
    entry->flags |= is_complete ? ANSWER_COMPLETE : 0;
    if (is_complete && has_quorums && !includes_asker(transfers, asker, &entry->range)) {
        entry->flags = ANSWER_EARLY;
    } else if (!is_complete || has_quorums) {
        /* One complete copy is no quorum, so the asker must know of the dead holders. */
        add_holders(transfers, asker, entry);
    }
}

/* A missing range is left to its inquiry, which can often serve the offer with the same fetch. */
static void take_offer(struct henge_transfers *transfers, struct store_peer *peer,
                       struct range range) {
    struct memory *memory = &transfers->memory;
    struct ranges parts = {0};
    /* If this member has the range complete, it need not remember the holder, which will offer it
     * again. */
    if (ranges_add_part(&parts, memory, range, &transfers->owned) &&
        ranges_subtract(&parts, memory, &transfers->had) &&
        ranges_subtract(&parts, memory, &peer->taken)) {
        for (uint32_t i = 0; i < parts.count; i++) {
            (void)peer_table_add_holds(&transfers->peers, peer, parts.all[i]);
        }
    }
    ranges_clear(&parts, memory);
    (void)ranges_add_part(&peer->unreported, memory, range, &peer->fetched);
    (void)ranges_add_part(&parts, memory, range, &transfers->had);
    (void)ranges_add_part(&parts, memory, range, &transfers->stalled);
    for (uint32_t i = 0; i < parts.count; i++) {
        want_handoff(transfers, peer, parts.all[i]);
    }
    ranges_clear(&parts, memory);
}

static void take_receipt(struct henge_transfers *transfers, struct store_peer *peer,
                         struct range range) {
    if (ranges_overlap(&peer->debt, range)) {
        (void)ranges_remove(&peer->debt, &transfers->memory, range);
        transfers->serves_all |= !ranges_overlap(&transfers->owned, range);
        save_soon(transfers);
        if (peer->offer_from != 0) { /* the last offer did not hold everything */
            peer->offer_ns = time_earlier(peer->offer_ns, transfers->now_ns + OFFER_FIRST_NS);
        }
    }
}

static void take_entry(struct message *reply, struct store_peer *peer,
                       const struct store_header *header, struct store_entry *entry) {
    struct henge_transfers *transfers = reply->transfers;
    struct store_peer *other =
        header->kind >= STORE_MISSING ? peer_table_find(&transfers->peers, entry->member.id) : NULL;
    if (header->kind == STORE_OFFER && header->serial == peer->offer) {
        take_offer(transfers, peer, entry->range);
    } else if (header->kind == STORE_RECEIPT && header->serial == peer->serial) {
        take_receipt(transfers, peer, entry->range);
    } else if (header->kind == STORE_ASK && !disk_is_in_doubt(transfers)) {
        answer(transfers, peer, entry);
        message_add(reply, entry);
    } else if (header->kind == STORE_ANSWER) {
        peer->asked_ns = 0;
        inquiries_answer(transfers, peer, header, entry);
    } else if (header->kind == STORE_MISSING && other != NULL &&
               (other->is_out || (other == peer && peer->marker.is_clear))) {
        retirement_share(transfers, peer, other);
        entry->member.generation = other->generation;
        message_add(reply, entry);
    } else if (header->kind == STORE_OUT && other == transfers->self) {
        transfers->is_clear_known = other->marker.is_clear;
    } else if (header->kind == STORE_OUT && other != NULL && !other->is_up &&
               other->generation <= entry->member.generation) {
        other->generation = entry->member.generation;
        roster_mark_out(transfers, other);
    }
}

static void take_disk_message(struct henge_transfers *transfers, struct store_peer *peer,
                              const struct store_header *header, struct bytes_reader *reader) {
    struct store_entry entry;
    if (transfers->disk.id == 0 || header->count == 0) {
        return;
    }
    if (header->kind == STORE_TESTIMONY) {
        admission_testimony(transfers, peer, header, reader);
        return;
    }
    (void)store_entry_get(reader, header->kind, &entry);
    if (header->kind == STORE_CHECK) {
        witness_testify(transfers, peer, header, &entry);
    } else if (header->kind == STORE_REFILLED) {
        retirement_answer(transfers, peer, header, &entry);
    } else {
        retirement_take_fate(transfers, peer, header, &entry);
    }
}

void exchange_receive(struct henge_transfers *transfers, const struct store_note *note) {
    struct store_peer *peer = peer_table_find(&transfers->peers, note->member);
    struct bytes_reader reader = bytes_reader_of(note->bytes, note->size);
    struct store_header header;
    struct store_entry entry;
    struct message reply;
    if (!store_message_check(&reader, &header)) {
        return;
    }
    if (header.kind == STORE_GET_MARKERS) {
        send_markers(transfers, note, &header);
        return;
    }
    if (header.to == STORE_ANY_INSTANCE || peer == NULL || peer == transfers->self ||
        peer->generation != note->generation) {
        return;
    }
    if (header.kind == STORE_MARKERS) {
        take_markers(transfers, peer, &header, &reader);
        return;
    }
    if (!peer_is_paired(peer) || header.from != peer->marker.instance) {
        return;
    }
    if (header.kind >= STORE_CHECK) {
        take_disk_message(transfers, peer, &header, &reader);
        return;
    }
    if (header.kind == STORE_OFFER || header.kind == STORE_ANSWER) {
        if (!peer_is_readable(peer)) {
            return;
        }
        peer->offered_ns = transfers->now_ns;
        if (header.serial > peer->offer) {
            peer_forget_offers(peer, &transfers->memory);
            peer->offer = header.serial;
        }
    }
    message_start(&reply, transfers, peer, header.kind == STORE_ASK ? STORE_ANSWER : STORE_OUT);
    reply.header.round = header.round;
    for (uint32_t i = 0; i < header.count; i++) {
        (void)store_entry_get(&reader, header.kind, &entry);
        take_entry(&reply, peer, &header, &entry);
    }
    message_flush(&reply);
}

/* --- Sending --- */

static void send_receipts(struct henge_transfers *transfers, struct store_peer *peer) {
    struct message message;
    message_start(&message, transfers, peer, STORE_RECEIPT);
    for (uint32_t i = 0; i < peer->unreported.count; i++) {
        message_add_range(&message, peer->unreported.all[i]);
    }
    message_flush(&message);
    ranges_clear(&peer->unreported, &transfers->memory);
}

static void send_offer(struct henge_transfers *transfers, struct store_peer *peer) {
    struct message message;
    const uint32_t first = ranges_search(&peer->debt, peer->offer_from);
    const uint32_t count = peer->debt.count < OFFERED_MAX ? peer->debt.count : OFFERED_MAX;
    message_start(&message, transfers, peer, STORE_OFFER);
    for (uint32_t i = 0; i < count; i++) {
        struct range range = peer->debt.all[(first + i) % peer->debt.count];
        if (may_offer(transfers, &range)) {
            message_add_range(&message, range);
        }
    }
    message_flush(&message);
    peer->offer_from =
        count < peer->debt.count ? peer->debt.all[(first + count) % peer->debt.count].last : 0;
    peer->offer_wait_ns = min_of(2 * peer->offer_wait_ns + OFFER_FIRST_NS, OFFER_LAST_NS);
    peer->offer_ns = transfers->now_ns + peer->offer_wait_ns;
}

/* Sends the peer all questions for it, from the inquiry `first` on. */
static void send_questions(struct henge_transfers *transfers, struct store_peer *peer,
                           uint32_t first) {
    struct message message;
    message_start(&message, transfers, peer, STORE_ASK);
    for (uint32_t i = first; i < INQUIRIES_MAX; i++) {
        struct inquiry *inquiry = &transfers->inquiries[i];
        for (uint32_t k = 0; inquiry->state == INQUIRY_OPEN && k < inquiry->plan.candidates_count;
             k++) {
            struct candidate *candidate = &inquiry->plan.candidates[k];
            if (candidate->id == peer->id && candidate->state == CANDIDATE_UNASKED) {
                candidate->state = CANDIDATE_ASKED;
                inquiry->ask_ns = transfers->now_ns + RETRY_NS;
                message_add_range(&message, inquiry->plan.range);
            }
        }
    }
    message_flush(&message);
    peer->asked_ns = peer->asked_ns == 0 ? transfers->now_ns : peer->asked_ns;
}

static uint64_t ask_all(struct henge_transfers *transfers) {
    uint64_t next_ns = TIME_NEVER;
    for (uint32_t i = 0; i < INQUIRIES_MAX; i++) {
        struct inquiry *inquiry = &transfers->inquiries[i];
        for (uint32_t k = 0;
             inquiry->ask_ns <= transfers->now_ns && k < inquiry->plan.candidates_count; k++) {
            if (inquiry->plan.candidates[k].state == CANDIDATE_ASKED) {
                inquiry->plan.candidates[k].state = CANDIDATE_UNASKED;
            }
        }
    }
    for (uint32_t i = 0; i < INQUIRIES_MAX; i++) {
        struct inquiry *inquiry = &transfers->inquiries[i];
        for (uint32_t k = 0; inquiry->state == INQUIRY_OPEN && k < inquiry->plan.candidates_count;
             k++) {
            struct store_peer *peer = candidate_peer(transfers, &inquiry->plan.candidates[k]);
            if (peer != NULL && peer_is_paired(peer) &&
                inquiry->plan.candidates[k].state == CANDIDATE_UNASKED) {
                send_questions(transfers, peer, i);
            }
            next_ns = transfers->now_ns + RETRY_NS;
        }
    }
    return next_ns;
}

/* Inquiries do not wait for a peer that is silent, so something else must notice its recovery. */
static void ask_silent(struct henge_transfers *transfers) {
    struct message message;
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        if (peer->asked_ns != 0 && transfers->now_ns - peer->asked_ns >= MISSING_NS &&
            peer_is_paired(peer)) {
            message_start(&message, transfers, peer, STORE_ASK);
            message_add_range(&message, (struct range){0, 0});
            message_flush(&message);
        }
    }
}

/* A drained member must not leave before another one knows that it has handed off, or it would be
 * mistaken for a missing holder. */
static bool needs_confirmation(const struct henge_transfers *transfers) {
    return transfers->self->state == HENGE_RING_DRAINING && transfers->self->marker.is_clear &&
           !transfers->is_clear_known;
}

/* An eviction reaches a store that has missed it through the random peers that it asks. */
static void ask_about_missing(struct henge_transfers *transfers) {
    const struct peer_table *peers = &transfers->peers;
    const uint64_t random = hash64_pair(transfers->self->id, transfers->now_ns);
    const struct store_peer *asked = NULL;
    struct message message;
    struct store_entry entry;
    for (uint32_t i = 0; i < peers->count && asked == NULL; i++) {
        const struct store_peer *peer = peers->all[(random % peers->count + i) % peers->count];
        const bool may_go = needs_confirmation(transfers) && !peer->is_in_ring[HENGE_RING_NEXT];
        asked = peer != transfers->self && peer_is_paired(peer) && !may_go ? peer : NULL;
    }
    if (asked == NULL) {
        return;
    }
    message_start(&message, transfers, asked, STORE_MISSING);
    for (uint32_t i = 0; i < peers->count && message.header.count < MISSING_MAX; i++) {
        const struct store_peer *peer = peers->all[((random >> 32) + i) % peers->count];
        if (needs_confirmation(transfers) ? peer == transfers->self : peer_is_missing(peer)) {
            entry.member.id = peer->id;
            entry.member.generation = peer->generation;
            message_add(&message, &entry);
        }
    }
    message_flush(&message);
}

uint64_t exchange_step(struct henge_transfers *transfers) {
    const uint64_t now_ns = transfers->now_ns;
    uint64_t next_ns = TIME_NEVER;
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        struct store_peer *peer = transfers->peers.all[i];
        if (peer == transfers->self || !peer->is_up) {
            continue;
        }
        if (transfers->outgoing.count >= OUTGOING_MAX) {
            return now_ns;
        }
        if (peer->lacks_markers) {
            next_ns = time_earlier(next_ns, request_markers(transfers, peer));
        }
        if (!peer_is_paired(peer)) {
            continue;
        }
        if (peer->unreported.count > 0) {
            send_receipts(transfers, peer);
        }
        if (peer->debt.count > 0 && !peer->is_owed_all && transfers->may_fetch &&
            disk_is_admitted(transfers)) {
            if (peer->offer_ns <= now_ns) {
                send_offer(transfers, peer);
            }
            next_ns = time_earlier(next_ns, peer->offer_ns);
        }
        if (peer->taken.count > 0 && now_ns - peer->offered_ns >= OFFERS_FORGOTTEN_NS) {
            peer_forget_offers(peer, &transfers->memory);
        }
    }
    if (now_ns >= transfers->missing_ns) {
        transfers->missing_ns = now_ns + MISSING_NS;
        ask_silent(transfers);
        ask_about_missing(transfers);
    }
    return time_earlier(next_ns, ask_all(transfers));
}
