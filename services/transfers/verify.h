/* services/transfers/verify.h - asserts that the parts of a store agree with each other. Simulated
 * clusters call it after each poll and before they take its events, on the store's thread. */
#ifndef SERVICES_TRANSFERS_VERIFY_H
#define SERVICES_TRANSFERS_VERIFY_H

#include "henge/transfers.h"

/* Costs about as much as the poll, and nothing after a poll that had no work. */
void transfers_verify(const struct henge_transfers *transfers);

#endif
