/* routes.c - see routes.h. */
#include "replication/lib/replica/network/routes.h"
#include "replication/lib/replica/network/parcels.h"
#include "replication/lib/replica/network/relay.h"

#define REVIEW_NS (50 * NS_PER_MS)

/* --- The origin --- */

struct route route_to(struct henge_shard *shard, uint32_t slot, uint64_t hash) {
    const struct henge_replica *replica = shard->replica;
    const struct peer *peer = peer_at(shard, slot);
    const uint32_t own_shards = replica->options.shards;
    const uint32_t index = lane_index(hash, peer->shards);
    const uint32_t others = shard->view->topology->record.members_count - 1;
    struct route route = {.slot = slot,
                          .gateway = lane_index(hash, own_shards),
                          .entrance = index,
                          .user = link_id(slot, index)};
    if (others > replica->direct_members_max && slot != shard->self && peer->shards > 0) {
        /* One connection, unless that would leave some shards without a share of the work. Slots
         * are dense and stable, so they spread the members evenly and keep their gateways. */
        const uint32_t width =
            ((own_shards > peer->shards ? own_shards : peer->shards) + others - 1) / others;
        const uint32_t position = replica->first_gateway + slot * width + lane_index(hash, width);
        route.gateway = position % own_shards;
        route.entrance = position % peer->shards;
    }
    return route;
}

struct call *route_send(struct henge_shard *shard, const struct route *route,
                        const struct request *request,
                        void (*ended)(struct henge_shard *, void *, const struct answer *),
                        void *owner) {
    if (route->gateway == shard->index) {
        return relay_send(shard, link_at(shard, route->slot, route->entrance), request, ended,
                          owner);
    }
    const struct errand errand = {.slot = route->slot != shard->self ? route->slot : HENGE_NO_SLOT,
                                  .index = route->entrance,
                                  .sender = BUDGET_IDS - 1 - shard->index % BUDGET_IDS,
                                  .is_repeatable = route->is_repeatable,
                                  .patience_ns = route->patience_ns};
    struct parcel *parcel = parcel_send(shard, route->gateway, route->user, request, errand);
    if (parcel == NULL) {
        return NULL;
    }
    parcel->call.ended = ended;
    parcel->call.owner = owner;
    return &parcel->call;
}

/* --- The entrance --- */

static void executed(struct henge_shard *shard, void *owner, const struct answer *answer) {
    const struct parcel *parcel = owner;
    respond(shard, parcel->source, answer);
}

bool route_inward(struct henge_shard *shard, uint32_t index, const struct request *request,
                  struct respondent respondent) {
    const struct errand errand = {.slot = HENGE_NO_SLOT, .sender = sender_id(respondent.id)};
    /* The shard that executes a write cannot see that its sender is not reading the answers. */
    if (request->token != 0 && !answers_admit(shard, errand.sender, LARGE_BYTES)) {
        return false;
    }
    struct parcel *parcel = parcel_send(shard, index, link_id(shard->self, index), request, errand);
    if (parcel != NULL) {
        parcel->source = respondent;
        parcel->call.ended = executed;
        parcel->call.owner = parcel;
    }
    return parcel != NULL;
}

/* --- The gateway --- */

static void answered(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct parcel *parcel = owner;
    struct answer returned = *answer;
    returned.is_repeatable = parcel->errand.is_repeatable;
    list_remove(&parcel->link);
    respond(shard, parcel_respondent(parcel), &returned);
}

void gateway_send(struct henge_shard *shard, const struct request *request,
                  struct respondent respondent) {
    struct parcel *parcel = respondent.parcel;
    parcel->onward = relay_send(shard, link_at(shard, parcel->errand.slot, parcel->errand.index),
                                request, answered, parcel);
    if (parcel->onward != NULL) {
        list_insert_last(&shard->parcels.passing, &parcel->link);
    } else {
        respond_with(shard, respondent, ANSWER_REJECTED);
    }
}

void gateway_review(struct henge_shard *shard) {
    struct parcels *parcels = &shard->parcels;
    if (shard->now_ns >= parcels->review_ns) {
        parcels->review_ns = shard->now_ns + REVIEW_NS;
        LIST_FOR_EACH(link, &parcels->passing) {
            struct parcel *parcel = LIST_ITEM(link, struct parcel, link);
            if (shard->now_ns >= parcel->sent_ns + parcel->errand.patience_ns &&
                relay_has_better_path(shard, parcel->onward)) {
                call_abandon(&parcel->onward);
                answered(shard, parcel,
                         &(struct answer){
                             .status = ANSWER_NONE, .is_in_doubt = true, .is_rerouted = true});
            }
        }
    }
    shard_wake_at(shard, parcels->review_ns);
}
