/* answers.c - answers requests, and keeps the answers that their connection cannot take yet.
 *
 * A member that stops reading must not keep this shard's memory. So its answers are dropped at the
 * deadline of their requests, and those to reads are not kept beyond its budget. */
#include "replication/lib/replica/network/answers.h"
#include "replication/lib/replica/network/parcels.h"

#define UNKNOWN_TIMEOUT_NS (30 * NS_PER_S)

struct unsent_answer {
    struct list_link link;
    struct respondent respondent;
    size_t size;
    uint8_t bytes[];
};

bool answers_admit(const struct henge_shard *shard, uint32_t sender, size_t bytes) {
    const struct charge charge = charge_of(BUDGET_ANSWERS, sender, bytes);
    return budget_held(&shard->budgets, charge) == 0 || budget_admits(&shard->budgets, charge);
}

/* Returns false if the answer must be tried again. After any other error, the request fails at its
 * sender. */
static bool reply(struct henge_shard *shard, struct respondent respondent, const void *header,
                  const struct answer *answer) {
    if (respondent.parcel != NULL) {
        return parcel_reply(shard, respondent.parcel, answer);
    }
    const struct message_parts parts = {header, WIRE_HEADER_BYTES, answer->shared};
    const enum henge_status status =
        messenger_reply_until(shard->messenger, respondent.id, &parts, answer->body,
                              answer->body_bytes, respondent.deadline_ns);
    shard->peers.has_unflushed |= status != HENGE_FULL;
    return status != HENGE_FULL;
}

/* A relay passes the flags on. */
static uint64_t flags_of(const struct continuity *own, const struct answer *answer) {
    const bool is_unverified = answer->is_unverified || !continuity_is_verified(own);
    const bool may_be_outdated = answer->may_be_outdated || continuity_may_be_outdated(own);
    return (is_unverified ? ANSWER_IS_UNVERIFIED : 0U) |
           (may_be_outdated ? ANSWER_MAY_BE_OUTDATED : 0U);
}

/* Returns false if it has neither sent nor kept the answer. */
static bool reply_or_keep(struct henge_shard *shard, struct respondent respondent,
                          const struct answer *answer) {
    const uint64_t flags = flags_of(&shard->continuity, answer);
    const uint64_t header[] = {htole64(flags << 32 | answer->status), htole64(answer->next)};
    const size_t size = sizeof(header) + answer->body_bytes;
    const struct charge charge = charge_of(BUDGET_ANSWERS, sender_id(respondent.id), size);
    struct unsent_answer *unsent;
    if (reply(shard, respondent, header, answer)) {
        return true;
    }
    if ((answer->is_repeatable && answer->body_bytes > 0 &&
         !budget_admits(&shard->budgets, charge)) ||
        (unsent = blocks_alloc(&shard->blocks, sizeof(*unsent) + size)) == NULL) {
        return false;
    }
    struct bytes_writer writer = bytes_writer_of(unsent->bytes, size);
    unsent->respondent = respondent;
    unsent->respondent.charge = budget_take(&shard->budgets, charge);
    unsent->size = size;
    bytes_put(&writer, header, sizeof(header));
    bytes_put(&writer, answer->body, answer->body_bytes);
    list_insert_last(&shard->peers.unsent, &unsent->link);
    shard->peers.unsent_expiry_ns =
        time_earlier(shard->peers.unsent_expiry_ns, respondent.deadline_ns);
    return true;
}

/* A request on the network times out, but a parcel has to return. */
static void drop(struct henge_shard *shard, struct respondent respondent) {
    if (respondent.parcel != NULL) {
        (void)parcel_reply(shard, respondent.parcel,
                           &(struct answer){.status = ANSWER_NONE, .is_in_doubt = true});
    }
}

void respond(struct henge_shard *shard, struct respondent respondent, const struct answer *answer) {
    budget_release(&shard->budgets, &respondent.charge);
    if (respondent.call != NULL) {
        call_end(shard, respondent.call, answer);
        return;
    }
    if (respondent.deadline_ns == 0) {
        respondent.deadline_ns = shard->now_ns + UNKNOWN_TIMEOUT_NS;
    }
    if (reply_or_keep(shard, respondent, answer)) {
        return;
    }
    if (answer->is_repeatable) {
        (void)reply_or_keep(
            shard, respondent,
            &(struct answer){.status = ANSWER_REJECTED, .next = answer->body_bytes});
    } else {
        drop(shard, respondent);
    }
}

static void unsent_free(struct henge_shard *shard, struct unsent_answer *unsent) {
    list_remove(&unsent->link);
    budget_release(&shard->budgets, &unsent->respondent.charge);
    blocks_release(&shard->blocks, unsent, sizeof(*unsent) + unsent->size);
}

void answers_init(struct henge_shard *shard) {
    list_init(&shard->peers.unsent);
}

void answers_resend(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->peers.unsent) {
        struct unsent_answer *unsent = LIST_ITEM(link, struct unsent_answer, link);
        struct bytes_reader header = bytes_reader_of(unsent->bytes, WIRE_HEADER_BYTES);
        const uint32_t status = (uint32_t)bytes_get_u64(&header);
        const struct answer answer = {.status = status,
                                      .next = bytes_get_u64(&header),
                                      .body = unsent->bytes + WIRE_HEADER_BYTES,
                                      .body_bytes = unsent->size - WIRE_HEADER_BYTES,
                                      .shared =
                                          blocks_shared(unsent, sizeof(*unsent) + unsent->size)};
        if (reply(shard, unsent->respondent, unsent->bytes, &answer)) {
            unsent_free(shard, unsent);
        }
    }
}

void answers_expire(struct henge_shard *shard, uint64_t until_ns) {
    struct peers *peers = &shard->peers;
    if (until_ns < peers->unsent_expiry_ns) {
        return;
    }
    peers->unsent_expiry_ns = TIME_NEVER;
    LIST_FOR_EACH(link, &peers->unsent) {
        struct unsent_answer *unsent = LIST_ITEM(link, struct unsent_answer, link);
        if (unsent->respondent.deadline_ns <= until_ns) {
            drop(shard, unsent->respondent);
            unsent_free(shard, unsent);
        } else {
            peers->unsent_expiry_ns =
                time_earlier(peers->unsent_expiry_ns, unsent->respondent.deadline_ns);
        }
    }
}
