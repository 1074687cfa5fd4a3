/* tools/sim/fleet/requests.h - quorum reads and writes, by the rules under "Quorums"
 * in docs/storage-engines.md. `via` is the engine that coordinates. A request takes no time. */
#ifndef TOOLS_SIM_FLEET_REQUESTS_H
#define TOOLS_SIM_FLEET_REQUESTS_H

#include "tools/sim/fleet/engine.h"

/* What a read returns depends on which quorum answers first. */
struct answer {
    uint64_t always, sometimes; /* the records that every quorum returns, and that any does */
};

/* Merges `change` into the key's row, and returns whether that is acknowledged. `lost` has a bit
 * for each replica that the message does not reach, by its position in the route. */
bool request_write(const struct engine *via, uint32_t key, struct row change, uint32_t lost);
/* Returns false without a quorum. */
bool request_read(const struct engine *via, uint32_t key, struct answer *answer_out);
/* Returns the serving owner at this position of the route, or null. */
const struct engine *request_replica(const struct engine *via, uint32_t key, uint32_t position);
/* Whether the transfers say that no old version of the key can come back. */
bool request_is_settled(const struct engine *via, uint32_t key);
/* Stores via's tombstones of the key on all owners and then drops them, if the key is settled, or
 * if it `guesses` so. Returns the dropped ones. */
uint64_t request_collect(const struct engine *via, uint32_t key, bool guesses);
/* Whether the key has a quorum of writable owners in both of via's rings, of which those in the
 * current ring are complete. Unlike a request, this ignores whether they have seen these rings. */
bool request_has_quorum(const struct engine *via, uint32_t key);
/* Appends to `text` what each serving owner would answer to a read. */
void request_explain(const struct engine *via, uint32_t key, char *text, size_t bytes);

#endif
