/* dead_records.h - fetches the records of the dead owners that the storage policy keeps in the ring
 * (state/dead_owners.h).
 *
 * A list only names its missing owners, but a ring needs their tokens. So a node that has merged a
 * peer's list and still has other records pulls the peer's table. It takes from any table only the
 * dead members that are on its own list. Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_DEAD_RECORDS_H
#define MEMBERSHIP_OWNERS_DEAD_RECORDS_H

#include "membership/protocol/exchange/pull.h"
#include "membership/state/node_state.h"

struct dead_records {
    uint64_t next_pull_ns; /* the earliest time for another pull */
};

/* Does nothing if the last pull was less than a period ago. The next comparison then retries. */
void dead_records_pull(struct dead_records *records, struct node_state *state, struct pulls *pulls,
                       uint32_t slot);
/* Call this for each update from a peer's table. Returns false if it must not be merged. */
bool dead_records_accept(const struct node_state *state, const struct update *update);

#endif
