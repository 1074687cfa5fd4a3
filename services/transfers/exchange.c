/* services/transfers/exchange.c - the messages between stores: offers and receipts, questions and
 * answers, and eviction notices.
 *
 * The sender of an OFFER, ASK or MISSING repeats it for as long as it matters, so any datagram may
 * be dropped, including when memory runs out. */
#include "base/hash.h"
#include "services/transfers/outgoing.h"

#define OFFERS_FORGOTTEN_NS (30 * NS_PER_S)
#define MISSING_NS (1 * NS_PER_S)

enum { OFFERED_MAX = 256, MISSING_MAX = 24 };

/* --- Receiving --- */

/* A range that was given up is offered only when no reader can still accept a write for it. With
 * quorum writes, no range is offered while a reader can accept one under an earlier ring. */
static bool may_offer(const struct henge_transfers *transfers, struct range *range) {
    return transfers->release.is_quiesced ||
           (transfers->disk.id == 0 && ranges_cut(&transfers->holdings.owned, range));
}

/* Returns whether the writes under this store's rings are also sent to the asker. */
static bool includes_asker(const struct henge_transfers *transfers, const struct store_peer *asker,
                           struct range *range) {
    const struct owner_peers owners = owners_in(transfers, transfers->rings.of, range);
    return owners_have(&owners, asker);
}

static void add_holders(const struct henge_transfers *transfers, const struct store_peer *asker,
                        struct store_entry *entry) {
    struct owner_peers owners = {.count = 0};
    owners_add(transfers, transfers->rings.of[HENGE_RING_CURRENT], transfers->replicas,
               &entry->range, &owners);
    peer_table_cut(&transfers->peers, &entry->range);
    /* Holders that are down come first, because the others can answer directly. */
    const int passes = (entry->flags & ANSWER_COMPLETE) != 0 ? 1 : 2;
    for (int is_up = 0; is_up < passes; is_up++) {
        struct holder_walk walk = holder_walk_of(&transfers->peers, &owners, entry->range);
        for (const struct store_peer *peer; (peer = holder_walk_next(&walk)) != NULL;) {
            if (peer != transfers->self && peer_lacks_known_disk(peer)) {
                entry->flags |= ANSWER_DISK_ABSENT;
            }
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
    if (!disk_is_admitted(&transfers->disk)) {
        entry->flags = 0; /* it is discarding its data */
        return;
    }
    entry->flags = ranges_cut(&transfers->holdings.stored, &entry->range) ? ANSWER_STORED : 0;
    if (ranges_cut(&asker->debt, &entry->range) && !asker->is_owed_all &&
        may_offer(transfers, &entry->range)) {
        entry->flags |= ANSWER_OWED;
        entry->flags |=
            ranges_cut(&transfers->debts.uncontested, &entry->range) ? ANSWER_SHARED : 0;
    }
    const bool has_quorums = transfers->disk.id != 0 && asker->marker.disk != 0;
    /* A pending owner is no part of the current ring's quorums, and a fill may not read it. */
    const bool is_pending =
        has_quorums && asker->marker.is_covered &&
        !ranges_cut(&transfers->holdings.owns[HENGE_RING_CURRENT], &entry->range);
    const bool is_complete =
        ranges_cut(&transfers->holdings.complete, &entry->range) && !is_pending;
    if (is_pending) {
        entry->flags &= (uint8_t)~ANSWER_SHARED;
    }
    entry->flags |= is_complete ? ANSWER_COMPLETE : 0;
    entry->flags |= transfers->disk.knows_loss ? ANSWER_KNOWS_LOSS : 0;
    if (!is_complete && peer_is_refilling(asker) &&
        ranges_cut(&transfers->disk.claim, &entry->range)) {
        entry->flags |= ANSWER_CLAIMED;
    }
    /* Only an engine that declares its quorums has agreed that a pinned view delays a fill. */
    const bool awaits_views = has_quorums && !transfers->release.is_quiesced;
    /* The asker may own the range because it has forgotten a holder, before this store has. */
    const bool is_leftover = ranges_cut(&transfers->leftovers.ranges, &entry->range);
    if (((is_complete && may_use_quorums(transfers)) || is_leftover) &&
        (!includes_asker(transfers, asker, &entry->range) || awaits_views)) {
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
    if (ranges_add_part(&parts, memory, range, &transfers->holdings.owned) &&
        ranges_subtract(&parts, memory, &transfers->holdings.complete) &&
        ranges_subtract(&parts, memory, &peer->source.taken)) {
        for (uint32_t i = 0; i < parts.count; i++) {
            (void)roster_add_holds(transfers, peer, parts.all[i]);
        }
    }
    ranges_clear(&parts, memory);
    if (disk_is_refilling(&transfers->disk)) {
        return; /* the offer stays open until the takeover: see fetch_arrived */
    }
    source_repeat_receipt(&peer->source, memory, range);
    (void)ranges_add_part(&parts, memory, range, &transfers->holdings.complete);
    (void)ranges_add_part(&parts, memory, range, &transfers->holdings.stalled);
    for (uint32_t i = 0; i < parts.count; i++) {
        source_want(&peer->source, &transfers->memory, parts.all[i]);
    }
    ranges_clear(&parts, memory);
}

static void take_entry(struct message *reply, struct store_peer *peer,
                       const struct store_header *header, struct store_entry *entry) {
    struct henge_transfers *transfers = reply->transfers;
    const bool names_member = header->kind == STORE_MISSING || header->kind == STORE_OUT;
    struct store_peer *other =
        names_member ? peer_table_find(&transfers->peers, entry->member.id) : NULL;
    if (header->kind == STORE_OFFER && header->offer.serial == peer->source.serial) {
        take_offer(transfers, peer, entry->range);
    } else if (header->kind == STORE_RECEIPT && header->receipt.serial == peer->serial) {
        debts_take_receipt(transfers, peer, entry->range);
    } else if (header->kind == STORE_ASK && !disk_is_in_doubt(&transfers->disk)) {
        answer(transfers, peer, entry);
        message_add(reply, entry);
    } else if (header->kind == STORE_ANSWER) {
        source_answered(&peer->source);
        inquiries_answer(transfers, peer, header, entry);
    } else if (header->kind == STORE_MISSING && other != NULL &&
               (other->is_out || (other == peer && peer->marker.is_clear))) {
        retirement_share(transfers, peer, other);
        entry->member.generation = other->generation;
        message_add(reply, entry);
    } else if (header->kind == STORE_OUT && other == transfers->self) {
        release_confirm_clear(&transfers->release, other->marker.is_clear);
    } else if (header->kind == STORE_OUT && other != NULL) {
        roster_take_out(transfers, other, entry->member.generation);
    }
}

static void take_disk_message(struct henge_transfers *transfers, struct store_peer *peer,
                              const struct store_header *header, struct bytes_reader *reader) {
    struct store_entry entry;
    if ((transfers->disk.id == 0 && header->kind != STORE_GIVE_UP) || header->count == 0) {
        return;
    }
    if (header->kind == STORE_TESTIMONY) {
        admission_testimony(transfers, peer, header, reader);
        return;
    }
    (void)store_entry_get(reader, header->kind, &entry);
    if (header->kind == STORE_CHECK) {
        if (bytes_get_u8(reader) != 0) { /* 0 if it is missing */
            witness_takeover(transfers, peer, entry.check.disk);
        }
        witness_testify(transfers, peer, header, &entry);
    } else if (header->kind == STORE_GIVE_UP) {
        takeover_give_up(transfers, entry.disk.id == transfers->disk.id ? transfers->self : NULL);
    } else if (header->kind == STORE_COUNTER) {
        disk_counter_receive(transfers, peer, header, &entry);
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
    if (peer == NULL || peer == transfers->self || peer->generation != note->generation) {
        return;
    }
    peer_table_touch(&transfers->peers, peer);
    if (!peer_is_paired(peer) || header.from != peer->marker.instance ||
        header.to != transfers->link->instance) {
        return;
    }
    /* Another store has a say only in whether a disk may join it. */
    if (peer->is_foreign && header.kind != STORE_CHECK && header.kind != STORE_TESTIMONY) {
        return;
    }
    if (reunion_receive(transfers, peer, &header, &reader)) {
        return;
    }
    if (header.kind == STORE_CONFIRM || header.kind == STORE_CONFIRMED) {
        successors_receive(transfers, peer, &header, &reader);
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
        const uint64_t serial =
            header.kind == STORE_OFFER ? header.offer.serial : header.answer.serial;
        source_offered(&peer->source, &transfers->memory, serial, transfers->now_ns);
    }
    message_start(&reply, transfers, peer, header.kind == STORE_ASK ? STORE_ANSWER : STORE_OUT);
    reply.header.answer.serial = peer->serial;
    reply.header.answer.round = header.ask.round;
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
    message.header.receipt.serial = peer->source.serial;
    for (uint32_t i = 0; i < peer->source.unreported.count; i++) {
        message_add_range(&message, peer->source.unreported.all[i]);
    }
    message_flush(&message);
    source_receipts_sent(&peer->source, &transfers->memory);
}

static void send_offer(struct henge_transfers *transfers, struct store_peer *peer) {
    struct message message;
    const uint32_t first = ranges_search(&peer->debt, peer->offer_from);
    const uint32_t count = peer->debt.count < OFFERED_MAX ? peer->debt.count : OFFERED_MAX;
    message_start(&message, transfers, peer, STORE_OFFER);
    message.header.offer.serial = peer->serial;
    for (uint32_t i = 0; i < count; i++) {
        struct range range = peer->debt.all[(first + i) % peer->debt.count];
        if (may_offer(transfers, &range)) {
            message_add_range(&message, range);
        }
    }
    message_flush(&message);
    debts_offered(transfers, peer,
                  count < peer->debt.count ? peer->debt.all[(first + count) % peer->debt.count].last
                                           : 0);
}

/* Inquiries do not wait for a peer that is silent, so something else must notice its recovery. */
static void ask_silent(struct henge_transfers *transfers) {
    struct message message;
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (peer->source.asked_ns != 0 && transfers->now_ns - peer->source.asked_ns >= MISSING_NS &&
            peer_is_paired(peer)) {
            message_start(&message, transfers, peer, STORE_ASK);
            message.header.ask.round = transfers->clock;
            message_add_range(&message, (struct range){0, 0});
            message_flush(&message);
        }
    }
}

/* A drained member must not leave before another one knows that it has handed off, or it would be
 * mistaken for a missing holder. */
static bool needs_confirmation(const struct henge_transfers *transfers) {
    return transfers->self->state == HENGE_RING_DRAINING && transfers->self->marker.is_clear &&
           !transfers->release.is_clear_known;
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

void exchange_confirm_clear(struct henge_transfers *transfers) {
    transfers->exchange.missing_ns = transfers->now_ns + CLEAR_SPREADS_NS;
}

uint64_t exchange_step(struct henge_transfers *transfers) {
    const uint64_t now_ns = transfers->now_ns;
    uint64_t next_ns = TIME_NEVER;
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (peer == transfers->self || !peer_is_paired(peer)) {
            continue;
        }
        if (transfers->outgoing.count >= OUTGOING_MAX) {
            break;
        }
        if (peer->source.unreported.count > 0) {
            send_receipts(transfers, peer);
        }
        if (peer->unasked.count > 0) {
            successors_send_questions(transfers, peer);
        }
        if (peer->debt.count > 0 && !peer->is_owed_all && transfers->progress.may_fetch &&
            disk_is_admitted(&transfers->disk)) {
            if (peer->offer_ns <= now_ns) {
                send_offer(transfers, peer);
            }
            next_ns = time_earlier(next_ns, peer->offer_ns);
        }
        if (peer->source.taken.count > 0 &&
            now_ns - peer->source.offered_ns >= OFFERS_FORGOTTEN_NS) {
            source_forget_offers(&peer->source, &transfers->memory);
        }
    }
    if (transfers->outgoing.count >= OUTGOING_MAX) {
        return now_ns;
    }
    if (now_ns >= transfers->exchange.missing_ns) {
        transfers->exchange.missing_ns = now_ns + MISSING_NS;
        ask_silent(transfers);
        if (needs_confirmation(transfers) || peer_table_has_missing(&transfers->peers)) {
            ask_about_missing(transfers);
        }
    }
    return time_earlier(next_ns, inquiries_ask(transfers));
}
