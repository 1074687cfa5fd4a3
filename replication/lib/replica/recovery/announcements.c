/* announcements.c - reports a restored disk that has served without the deletions which it lost.
 *
 * A restored quorum cannot know of a tombstone that only an absent owner has, and its next write of
 * the key supersedes that tombstone. So a shard announces each new receipt to its co-owners, which
 * save it and present it after a restart (witness.c). A disk that lacks an announced receipt is not
 * refused, because the tombstones still exist. It is compared again, and if it has already served
 * without an owner, it raises deletions_lost.
 *
 * It announces nothing until it has been repaired, or while it has that condition. The co-owners
 * therefore keep the evidence, and a restart does not hide the loss.
 *
 *     request  a RECEIPT whose flags are 1 plus the index of the sender's shard, and whose token is
 *              the epoch in which the sender has started; the receipt */
#include "replication/lib/replica/recovery/receipts.h"

enum { ANNOUNCE_MS = 2000 };
#define RETRY_NS (250 * NS_PER_MS)
/* The announcements of many co-owners share a save. */
#define SAVE_PERIOD_NS (500 * NS_PER_MS)

/* A disk without a history must not get its file early (receipt_file.c). */
static bool may_save(const struct henge_shard *shard) {
    return shard->receipt_file.origin != ORIGIN_UNRECORDED || shard->issuer.ledger.closed > 0;
}

/* --- Holding --- */

static void save(struct henge_shard *shard, struct task *task) {
    LIST_ITEM(task, struct announcements, save)->saved_ns = shard->now_ns;
    receipt_file_save(shard);
}

void announcement_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                          uint64_t id) {
    struct announcements *state = &shard->announcements;
    struct bytes_reader reader = bytes_reader_of(request->body, request->body_bytes);
    const struct announcement fresh = {receipt_get(&reader), request->token};
    const uint32_t index = request->flags - 1;
    const struct receipt held = announcement_held(shard, sender, index).receipt;
    bool is_held = fresh.receipt.run == held.run && fresh.receipt.serial <= held.serial;
    if (!is_held && !reader.failed && fresh.epoch != 0 && index < HENGE_SHARDS_MAX &&
        may_save(shard)) {
        is_held = announcement_hold(shard, sender, index, fresh);
        task_schedule(shard, &state->save, state->saved_ns + SAVE_PERIOD_NS);
    }
    respond_with(shard, (struct respondent){.id = id}, is_held ? ANSWER_DONE : ANSWER_REJECTED);
}

/* --- Announcing --- */

static void announce_at(struct henge_shard *shard, uint64_t due_ns) {
    if (!task_is_scheduled(&shard->announcements.send)) {
        task_schedule(shard, &shard->announcements.send, due_ns);
    }
}

static void answered(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct peer_link *link = owner;
    if (answer->status != ANSWER_DONE) {
        link->receipts.announced = 0;
        announce_at(shard, shard->now_ns + RETRY_NS);
    }
}

/* It grows with each receipt, and whenever the peer may have restarted and lost the last one. */
static uint64_t edition_for(const struct henge_shard *shard, const struct topology_member *peer) {
    return shard->issuer.ledger.closed + peer->status_epoch;
}

static void announce(struct henge_shard *shard, struct task *task) {
    const struct announcements *state = LIST_ITEM(task, struct announcements, send);
    uint8_t body[RECEIPT_BYTES];
    struct bytes_writer writer = bytes_writer_of(body, sizeof(body));
    receipt_put(&writer, state->receipt);
    const struct request request = {.kind = REQUEST_RECEIPT,
                                    .token = fence_start_epoch(shard),
                                    .flags = shard->index + 1,
                                    .body = body,
                                    .body_bytes = sizeof(body),
                                    .timeout_ms = ANNOUNCE_MS};
    if (state->receipt.history == 0 || shard->is_stopping ||
        (state->is_rolled_back && !MUTANT(ANNOUNCES_OVER_EVIDENCE))) {
        return;
    }
    for (uint32_t i = 0; i < shard->peers.links_count; i++) {
        struct peer_link *link = shard->peers.links[i];
        const struct topology_member *peer = roster_at(shard->view, link->slot);
        if (link->slot == shard->self || peer == NULL || peer->status == TOPOLOGY_DOWN ||
            (link->served_ns == 0 && link->lists.answered_epoch == 0) ||
            !peer_at(shard, link->slot)->has_replica ||
            link->receipts.announced == edition_for(shard, peer)) {
            continue;
        }
        if (owner_is_available(shard, link->slot) && witness_has_heard(shard, link) &&
            call_send(shard, link, &request, answered, link) != NULL) {
            link->receipts.announced = edition_for(shard, peer);
        } else {
            announce_at(shard, shard->now_ns + RETRY_NS);
        }
    }
}

void announcements_publish(struct henge_shard *shard, struct receipt receipt) {
    shard->announcements.receipt = receipt;
    announce_at(shard, 0);
}

/* --- After a restore --- */

static void record_service(struct henge_shard *shard) {
    struct announcements *state = &shard->announcements;
    const struct announcement own = {.epoch = fence_start_epoch(shard)};
    state->earlier_service_epoch = announcement_service_epoch(shard);
    if (own.epoch != 0 && may_save(shard) && !MUTANT(SERVICE_NOT_RECORDED) &&
        announcement_hold(shard, shard->self, shard->index, own)) {
        state->is_service_recorded = true;
        receipt_file_save(shard);
    }
}

void announcements_step(struct henge_shard *shard) {
    struct announcements *state = &shard->announcements;
    if (!state->is_service_recorded && (state->first_write_ns != 0 || state->has_served_alone)) {
        record_service(shard);
    }
    if (state->is_rolled_back && state->has_served_alone) {
        counter_set(&state->has_lost_deletions, true);
    } else if (state->is_rolled_back && continuity_is_verified(&shard->continuity) &&
               !shard->continuity.has_skipped_owner) {
        state->is_rolled_back = false;
        announce_at(shard, 0);
    }
    if (state->epoch != shard->epoch) {
        state->epoch = shard->epoch;
        announce_at(shard, shard->now_ns + RETRY_NS);
    }
}

void announcements_init(struct henge_shard *shard) {
    task_init(&shard->announcements.send, announce);
    task_init(&shard->announcements.save, save);
}
