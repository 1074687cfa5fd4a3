/* witness.c - keeps a restarted shard from using its records with a peer until it has honored the
 * receipt which that peer holds (receipts.h).
 *
 * An old copy may have a key whose tombstone has been collected, which one read would bring back
 * for good. The shard also gives all of a key's owners a moment to answer before it uses the key
 * with any of them, since two old copies could form a quorum.
 *
 *     request  the token is the floor with which the sender has started, and the flags are the
 *              index of its shard; the receipt that it holds
 *     answer   `next` is the serial that the target remembers; u8 whether it may have collected a
 *              tombstone since that floor, the receipt that it holds, and the receipt and the u64
 *              epoch that the sender has last announced */
#include "replication/lib/replica/network/relay.h"
#include "replication/lib/replica/recovery/receipts.h"

enum { WITNESS_MS = 5000 };
#define PATIENCE_NS (500 * NS_PER_MS)
/* A request may be stuck on a link for which there is a relay by now. */
#define REPEAT_NS (250 * NS_PER_MS)
#define RETRY_NS (20 * NS_PER_MS)

/* --- On a disk without receipts --- */

/* An earlier process of this member may have collected one too, and a floor that has only an epoch
 * has no age. Early collections follow so soon that clocks which differ by seconds could put one
 * below the floor, so any of them counts. */
bool has_collected_since(const struct henge_shard *shard, uint64_t floor) {
    const bool is_early = shard->replica->collects_early;
    bool has_collected =
        ((uint32_t)floor == 0 || is_early) && floor >> 32 < fence_start_epoch(shard);
    for (size_t i = 0; i < BUDGET_IDS; i++) {
        const struct henge_record_version version = shard->relaying.forgotten[i];
        has_collected |= version.high != 0 && (is_early || !floor_is_above(floor, version));
    }
    return has_collected;
}

bool witness_take_serial(struct henge_shard *shard, uint64_t serial, bool has_collected) {
    if (shard->receipt_file.origin == ORIGIN_UNRECORDED &&
        (has_collected || shard->checkpoint.predates_tombstones)) {
        continuity_note_collection(&shard->continuity);
    }
    return serial_verify(shard, serial);
}

/* --- The exchange --- */

void witness_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                     uint64_t id) {
    const struct respondent respondent = {.id = id, .deadline_ns = deadline_of(shard, request)};
    struct bytes_reader reader = bytes_reader_of(request->body, request->body_bytes);
    /* Gossip may not have announced the sender's shards yet. */
    struct peer_link *link = link_find(shard, sender, request->flags);
    uint8_t body[1 + 2 * RECEIPT_BYTES + sizeof(uint64_t)] = {
        has_collected_since(shard, request->token)};
    struct bytes_writer writer = bytes_writer_of(body + 1, sizeof(body) - 1);
    if (sender == HENGE_NO_SLOT) {
        respond_with(shard, respondent, ANSWER_REJECTED);
        return;
    }
    if (link != NULL) {
        removals_note_restart(shard, link);
    }
    (void)receipt_honor(shard, receipt_get(&reader));
    receipt_put(&writer, receipt_held(shard, sender, request->flags));
    const struct announcement announcement = announcement_held(shard, sender, request->flags);
    receipt_put(&writer, announcement.receipt);
    bytes_put_u64(&writer, announcement.epoch);
    respond(shard, respondent,
            &(struct answer){.next = link != NULL ? link->floor.serial : 0,
                             .body = body,
                             .body_bytes = sizeof(body)});
}

static void answered(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct peer_link *link = owner;
    struct bytes_reader reader = bytes_reader_of(answer->body, answer->body_bytes);
    const bool has_collected = bytes_get_u8(&reader) != 0;
    if (answer->status != ANSWER_DONE || reader.failed) {
        link->receipts.patient_ns = shard->now_ns;
        link->receipts.ask_ns = time_earlier(link->receipts.ask_ns, shard->now_ns + RETRY_NS);
        return;
    }
    const bool was_heard = link->receipts.is_heard;
    link->receipts.is_heard = receipt_honor(shard, receipt_get(&reader)) &&
                              (answer->next <= shard->floor.serial ||
                               witness_take_serial(shard, answer->next, has_collected));
    if (link->receipts.is_heard && !was_heard) {
        const struct receipt announced = receipt_get(&reader);
        announcement_check(shard, (struct announcement){announced, bytes_get_u64(&reader)});
    }
}

static void send_request(struct henge_shard *shard, struct peer_link *link) {
    struct link_receipts *state = &link->receipts;
    uint8_t body[RECEIPT_BYTES];
    struct bytes_writer writer = bytes_writer_of(body, sizeof(body));
    receipt_put(&writer, receipt_held(shard, link->slot, link->index));
    const struct request request = {.kind = REQUEST_WITNESS,
                                    .token = shard->checkpoint.first_floor,
                                    .flags = shard->index,
                                    .body = body,
                                    .body_bytes = sizeof(body),
                                    .timeout_ms = WITNESS_MS};
    const bool is_sent = call_send(shard, link, &request, answered, link) != NULL;
    const bool is_relayed = link_is_failing(shard, link->slot) &&
                            relay_send(shard, link, &request, answered, link) != NULL;
    state->ask_ns = shard->now_ns + (is_sent || is_relayed ? REPEAT_NS : RETRY_NS);
    state->patient_ns = state->patient_ns != 0 ? state->patient_ns : shard->now_ns + PATIENCE_NS;
}

SLOW_PATH bool witness_ask(struct henge_shard *shard, struct peer_link *link) {
    if (shard->receipt_file.origin == ORIGIN_NEW) {
        link->receipts.is_heard = true;
        return true;
    }
    if (shard->now_ns >= link->receipts.ask_ns) {
        send_request(shard, link);
    }
    return MUTANT(UNHEARD_OWNER_USED);
}

bool witnesses_hear(struct henge_shard *shard, uint64_t hash) {
    const struct owner_slots owners = all_owners(shard->view, hash);
    bool has_all = true;
    for (uint32_t i = 0; i < owners.count; i++) {
        const uint32_t slot = owners.slots[i];
        if (slot == shard->self || !owner_is_available(shard, slot)) {
            continue;
        }
        const struct shard_span span = lane_span(shard_lane(shard), peer_at(shard, slot)->shards);
        for (uint32_t index = span.first; index <= span.last; index++) {
            struct peer_link *link = link_at(shard, slot, index);
            (void)witness_has_heard(shard, link);
            has_all &= link != NULL &&
                       (link->receipts.is_heard || shard->now_ns >= link->receipts.patient_ns);
        }
    }
    return has_all || MUTANT(REVEALS_UNWITNESSED);
}
