/* tools/sim/impact/request_shares.h - the expected share of one node's requests that fail or are
 * diverted.
 *
 * A request goes to the owner that henge_view_locate chooses among its key's three owners. As in
 * key_shares.h, owners have equal weights and many virtual nodes. Pure functions. */
#ifndef TOOLS_SIM_IMPACT_REQUEST_SHARES_H
#define TOOLS_SIM_IMPACT_REQUEST_SHARES_H

#include "ring/ring.h"

/* Callers fold further zones onto these, which bounds the cost and hardly changes the shares. */
enum { REQUEST_ZONES_MAX = 8 };

/* Whether an owner would answer this node. A lossy or overloaded one may or may not. */
enum answer { ANSWER_SURELY, ANSWER_MAYBE, ANSWER_NEVER, ANSWERS };

/* Owners of the node's ring that are interchangeable. */
struct owner_class {
    uint32_t count, zone;
    enum slot_state state;
    enum answer answer;
};

struct request_shares {
    /* Went to no owner, or to one that never answers, although another one surely would. */
    double failed;
    /* Went to another owner than the first, although that one surely would have answered. */
    double diverted;
};

/* Takes quadratic time in `count`. */
struct request_shares request_shares_of(const struct owner_class *classes, uint32_t count);

#endif
