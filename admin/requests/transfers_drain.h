/* transfers_drain.h - `henge drain` and `henge activate` for an application that has transfers
 * (henge/transfers.h), and the check that precedes a drain or a weight of 0. Worker thread. */
#ifndef ADMIN_REQUESTS_TRANSFERS_DRAIN_H
#define ADMIN_REQUESTS_TRANSFERS_DRAIN_H

#include "admin/support/worker.h"

/* Returns the error reply if the ring of a store cannot spare this member, and otherwise NULL. */
json_t *transfers_drain_refusal(struct worker_context *context, const json_t *request);
/* Carries out either request for an application that has no callback for it. Returns the reply, or
 * NULL if the node has no transfers. */
json_t *transfers_drain_command(struct worker_context *context, const json_t *request);
/* Carries out `henge set-weight`, but refuses a weight of 0 wherever it would refuse a drain. */
json_t *transfers_weight_command(struct worker_context *context, const json_t *request);

#endif
