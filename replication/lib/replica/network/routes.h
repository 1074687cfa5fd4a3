/* routes.h - chooses the connection for a forwarded request.
 *
 * If every shard sent to every other, a member would need 2 x members x shards x shards
 * connections. So a request leaves through a *gateway*, which is one of the member's own shards:
 *
 *     small cluster   origin -> the local shard of the key ====> the primary's shard of the key
 *     large cluster   origin -> the gateway for the member ====> any shard -> the shard of the key
 *
 * An arrow -> is a parcel (parcels.h), which is skipped if both ends are the same shard. The first
 * route uses the connections that replication needs anyway, but only for the members that share
 * ranges. So it is used while there are no more members than a member can have such peers, and for
 * releases that reject another shard's keys. Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_NETWORK_ROUTES_H
#define REPLICATION_LIB_REPLICA_NETWORK_ROUTES_H

#include "replication/lib/replica/network/answers.h"

struct route {
    uint32_t slot;
    uint32_t gateway;  /* the index of a shard of this member */
    uint32_t entrance; /* and that of the shard of the other member to which it sends */
    uint32_t user;     /* identifies the primary's shard of the key to the budgets */
    /* The caller sets these. See struct errand. */
    bool is_repeatable;
    uint64_t patience_ns;
};

/* The member may be this one. */
struct route route_to(struct henge_shard *shard, uint32_t slot, uint64_t hash);
/* Like relay_send. If the gateway leaves a failing link, the answer has is_rerouted. */
struct call *route_send(struct henge_shard *shard, const struct route *route,
                        const struct request *request,
                        void (*ended)(struct henge_shard *, void *, const struct answer *),
                        void *owner);
/* Has another shard execute a request that has arrived here. Returns false, and does not answer, if
 * there is no capacity. */
bool route_inward(struct henge_shard *shard, uint32_t index, const struct request *request,
                  struct respondent respondent);

/* The gateway's side: sends another shard's request on. */
void gateway_send(struct henge_shard *shard, const struct request *request,
                  struct respondent respondent);
/* Abandons the requests that have waited too long on a failing link, if a relay works. */
void gateway_review(struct henge_shard *shard);

#endif
