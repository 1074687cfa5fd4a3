/* tools/sim/history/store/gate.h - `henge topology ok-to-stop --wait`, through the same calls of
 * henge/maintenance.h. Each attempt asks a random member on side 0, even one that has just
 * started. */
#ifndef TOOLS_SIM_HISTORY_STORE_GATE_H
#define TOOLS_SIM_HISTORY_STORE_GATE_H

#include "tools/sim/history/store/store.h"

struct gate_answer {
    struct servers allowed;          /* may stop together; none if the wait has timed out */
    char reason[HENGE_REASON_BYTES]; /* of the last refusal */
};

/* Asks for a batch of the candidates, or without `batch_max` for all of them, until the answer is
 * yes or `patience` periods have passed. It asks at least once. */
void gate_await(struct store *store, const struct servers *candidates, uint32_t batch_max,
                uint32_t patience, struct gate_answer *answer_out);

#endif
