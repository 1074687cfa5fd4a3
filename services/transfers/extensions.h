/* services/transfers/extensions.h - what the copier needs beyond henge/transfers.h. The thread of
 * the store calls these functions. */
#ifndef SERVICES_TRANSFERS_EXTENSIONS_H
#define SERVICES_TRANSFERS_EXTENSIONS_H

#include "henge/conditions.h"
#include "henge/transfers.h"

struct transfers_identity {
    struct henge_node *node;
    uint64_t store; /* the same on all members of the store, and different for other stores */
    uint32_t fetches_max;
};

struct transfers_identity transfers_identity(const struct henge_transfers *transfers);

/* Cancels all fetches without an event, and changes fetches_max. Returns false if out of memory,
 * in which case the limit is unchanged. */
bool transfers_restart_fetches(struct henge_transfers *transfers, uint32_t fetches_max);

/* The application is still carrying out its DELETE events, so a crash now has to repeat them. Call
 * it before each poll until they are durable. */
void transfers_extend_deletion(struct henge_transfers *transfers, uint64_t now_ns);

/* Raises copying_paused, or withdraws it if the cause is empty. Returns false if that has to be
 * repeated. */
bool transfers_report_pause(struct henge_transfers *transfers,
                            const struct henge_condition_state *texts);

#endif
