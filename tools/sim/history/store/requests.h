/* tools/sim/history/store/requests.h - quorum reads and writes, by the rules under "With quorums"
 * in docs/transfers.md. `via` is the engine that coordinates. A request takes no time. */
#ifndef TOOLS_SIM_HISTORY_STORE_REQUESTS_H
#define TOOLS_SIM_HISTORY_STORE_REQUESTS_H

#include "tools/sim/history/store/engine.h"

/* Adds `bit` to the key's value, and returns whether that is acknowledged. The message to the
 * replica at position `lost` does not arrive, if there is one. */
bool request_write(const struct engine *via, uint32_t key, uint64_t bit, uint32_t lost);
/* Returns false without a quorum. Any quorum may be the first to answer, so the value has only the
 * writes that all of them would return. */
bool request_read(const struct engine *via, uint32_t key, uint64_t *value_out);
/* Whether the key has a quorum of serving owners in both of via's rings, of which those in the
 * current ring are complete. Unlike a request, this ignores whether they have seen these rings. */
bool request_has_quorum(const struct engine *via, uint32_t key);

#endif
