/* table_plan.h - the part of ring_plan.h that gives an installed table other members. */
#ifndef ADMIN_JSON_TABLE_PLAN_H
#define ADMIN_JSON_TABLE_PLAN_H

#include "admin/common/reason.h"

#include <henge/ring_spec.h>
#include <jansson.h>

struct table_plan {
    const struct henge_ring_parameters *parameters;
    const struct henge_ring_spec *installed;
    uint64_t version; /* of that ring */
    size_t owners;    /* for which to count the copies */
};

/* `changed` is plan->installed with other zones and weights, and with any new members at the end.
 * Builds the rings before and after, which the caller destroys even on failure, and returns:
 *
 *     repair, change  Only if the table is uneven or breaks the zone rule: the moves that it takes
 *                     to repair that, and those from there on. See ring_load_put_moves.
 *     file            If asked for: the ring file that starts the change.
 *
 * NULL with the reason. */
json_t *table_plan_json(const struct table_plan *plan, const struct henge_ring_spec *changed,
                        bool with_file, struct henge_ring **before_out,
                        struct henge_ring **after_out, struct reason *reason_out);

#endif
