/* ring_plan.h - what a change of members would do to the ring.
 *
 * Builds two rings, with and without the changes, and compares them. Uses only the members and
 * settings that it is given. */
#ifndef ADMIN_JSON_RING_PLAN_H
#define ADMIN_JSON_RING_PLAN_H

#include "admin/common/reason.h"

#include <henge/ring_spec.h>
#include <jansson.h>

/* What decides the cluster's real ring. */
enum ring_plan_source { RING_PLAN_GOSSIP, RING_PLAN_INSTALLED, RING_PLAN_MANAGED };

struct ring_plan {
    const struct henge_ring_parameters *parameters;
    const struct henge_ring_member *members; /* before the changes */
    size_t count;
    uint16_t vnodes;        /* of members that are added */
    bool has_token_choices; /* likewise */
    enum ring_plan_source source;
    const struct henge_ring_spec *installed;  /* which has those members; or NULL */
    uint64_t version;                         /* of that ring */
    const struct henge_ring_spec *advertised; /* the cluster's members, listed or not; or NULL */
    uint32_t stores_replicas;                 /* 0: there are no stores */
};

/* The request, in which each part may be missing:
 *
 *     {"count": owners of a key, "add": [{"name","zone","weight"}], "remove": [name],
 *      "weights": [{"name","weight"}], "placements": [{"name","zone","region","vnodes"}]}
 *
 * The reply:
 *
 *     {"count","moved","lists_moved","copies","moves","before":{...},"after":{...},"members":[{
 *      "name","zone","weight_before","weight_after","share_before","share_after",
 *      "replicas_before","replicas_after"}]}
 *
 *     is_estimate    the real change may move other keys, and "warning" says why
 *     moved          part of the hash space that gets another first owner
 *     lists_moved    part of the hash space whose list of owners changes
 *     copies         data to copy, in units of one copy of all data
 *     before, after  {"ring_fingerprint","members_count","points","owners_per_key",
 *                    "zones_per_key","balance"} and the fields of ring_load_put_balance
 *     balance        the largest load divided by the load that the member's weight calls for
 *     share          the member's part of the hash space
 *     replicas       the member's part of all copies
 *
 * An added member has what the cluster's member of that name advertises, unless the request says
 * otherwise. For an installed table, "count" is its number of owners, or the stores' replicas if
 * those are fewer, and table_plan.h adds more fields.
 *
 * NULL with the reason if the request is not valid. It names the wrong part, as add[1].weight. */
json_t *ring_plan_json(const struct ring_plan *plan, const json_t *request,
                       struct reason *reason_out);

#endif
