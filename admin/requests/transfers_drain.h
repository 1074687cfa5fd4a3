/* transfers_drain.h - `henge drain` and `henge activate` for an application that has transfers
 * (henge/transfers.h), and no callback for them. Worker thread. */
#ifndef ADMIN_REQUESTS_TRANSFERS_DRAIN_H
#define ADMIN_REQUESTS_TRANSFERS_DRAIN_H

#include "admin/support/worker.h"

/* Carries out either request and returns the reply, or NULL if the node has no transfers. */
json_t *transfers_drain_command(struct worker_context *context, const json_t *request);

#endif
