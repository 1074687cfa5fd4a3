/* witness.c - keeps a restarted shard from revealing records until the other owners have said that
 * it is not an old copy (rule 11).
 *
 * Such a copy may have a key whose tombstone has been collected, which one read would bring back
 * for good. The exchange of lists detects that, but only in later epochs. So until it has ended,
 * the shard first asks the key's other owners for the serials that they remember. It asks each of
 * them once, and does not wait for one that is down or slow.
 *
 *     request  the token is the floor with which the sender has started, and the flags are the
 *              index of its shard
 *     answer   `next` is the serial; u8 whether a tombstone may have been collected since */
#include "services/replica/recovery/recovery.h"

enum { WITNESS_MS = 500 };

void witness_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                     uint64_t id) {
    const struct peer_link *link = link_at(shard, sender, request->flags);
    const uint8_t has_collected = has_collected_since(shard, request->token);
    respond(shard, (struct respondent){.id = id, .deadline_ns = deadline_of(shard, request)},
            &(struct answer){.next = link != NULL ? link->floor.serial : 0,
                             .body = &has_collected,
                             .body_bytes = sizeof(has_collected)});
}

static void answered(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct peer_link *link = owner;
    if (answer->status == ANSWER_DONE && answer->body_bytes > 0 &&
        answer->next > shard->floor.serial) {
        if (*(const uint8_t *)answer->body != 0) {
            continuity_note_collection(&shard->continuity);
        }
        if (!serial_verify(shard, answer->next)) {
            return;
        }
    }
    link->floor.witness = WITNESS_HEARD;
}

static bool hear(struct henge_shard *shard, struct peer_link *link) {
    const struct request request = {.kind = REQUEST_WITNESS,
                                    .token = shard->checkpoint.first_floor,
                                    .flags = shard->index,
                                    .timeout_ms = WITNESS_MS};
    if (link != NULL && link->floor.witness == WITNESS_UNASKED &&
        call_send(shard, link, &request, answered, link) != NULL) {
        link->floor.witness = WITNESS_ASKED;
    }
    return link != NULL && link->floor.witness == WITNESS_HEARD;
}

bool witnesses_hear(struct henge_shard *shard, uint64_t hash) {
    const struct owners owners = all_owners(shard->view, hash);
    bool has_all = true;
    for (uint32_t i = 0; i < owners.count; i++) {
        const uint32_t slot = owners.slots[i];
        if (slot == shard->self || !peer_at(shard, slot)->detects_collections ||
            !owner_is_available(shard, slot, REQUEST_WITNESS)) {
            continue;
        }
        const struct shard_span span = lane_span(shard_lane(shard), peer_at(shard, slot)->shards);
        for (uint32_t index = span.first; index <= span.last; index++) {
            has_all &= hear(shard, link_at(shard, slot, index));
        }
    }
    return has_all || MUTANT(REVEALS_UNWITNESSED);
}
