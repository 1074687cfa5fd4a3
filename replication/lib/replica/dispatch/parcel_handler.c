/* parcel_handler.c - see parcel_handler.h. */
#include "replication/lib/replica/dispatch/parcel_handler.h"
#include "base/min_max.h"
#include "replication/lib/replica/dispatch/forward.h"
#include "replication/lib/replica/network/routes.h"

static void serve_parcel(struct henge_shard *shard, struct parcel *parcel) {
    const struct respondent respondent = parcel_respondent(parcel);
    const uint64_t waited_ms =
        (time_later(shard->now_ns, parcel->sent_ns) - parcel->sent_ns) / NS_PER_MS;
    /* The answer takes the place of both, possibly before the request has been handled. */
    struct request request = parcel->request;
    struct shared_bytes *held = parcel->held;
    parcel->held = NULL;
    request.timeout_ms -= (uint32_t)min_of(waited_ms, request.timeout_ms);
    if (request.timeout_ms == 0 || shard->epoch == 0) {
        respond_with(shard, respondent, ANSWER_REJECTED);
    } else if (parcel->errand.slot == HENGE_NO_SLOT) {
        forward_receive(shard, &request, respondent);
    } else {
        gateway_send(shard, &request, respondent);
    }
    shared_bytes_release(&shard->handoff.bodies, held, HENGE_MEMORY_NET);
}

void handoff_receive(struct henge_shard *shard) {
    if (mailbox_is_empty(&shard->handoff.parcels)) {
        return;
    }
    for (struct mail *mail = mailbox_take_all(&shard->handoff.parcels); mail != NULL;) {
        struct parcel *parcel = (struct parcel *)mail;
        mail = mail_next(mail);
        if (parcel->origin == shard) {
            parcel_end(shard, parcel, &parcel->answer);
        } else {
            serve_parcel(shard, parcel);
        }
    }
}

/* A member that resumes after a pause learns on each connection that it has been deposed
 * (handover.c). The shard of the key would not hear it, and its writes would end in doubt. */
void handoff_withhold(struct henge_shard *shard) {
    if (list_is_empty(&shard->parcels.staged) || !handover_is_deposed(shard)) {
        return;
    }
    LIST_FOR_EACH(link, &shard->parcels.staged) {
        struct parcel *parcel = LIST_ITEM(link, struct parcel, link);
        if (parcel->origin == shard && parcel->errand.slot == HENGE_NO_SLOT) {
            list_remove(link);
            parcel_end(shard, parcel, &(struct answer){.status = ANSWER_REJECTED});
        }
    }
}

void handoff_step(struct henge_shard *shard) {
    struct parcels *parcels = &shard->parcels;
    if (!list_is_empty(&parcels->passing)) {
        gateway_review(shard);
    }
    if (parcels->has_unsent) {
        parcels->has_unsent = false;
        answers_resend(shard);
        shard_wake_at(shard, parcels->has_unsent ? shard->now_ns + NS_PER_MS : TIME_NEVER);
    }
    parcels_flush(shard);
}
