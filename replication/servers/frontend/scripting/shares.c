/* shares.c - see shares.h. */
#include "replication/servers/frontend/scripting/shares.h"

enum { QUANTUM_NS = 5 * 1000 * 1000, ITERATION_NS = 10 * QUANTUM_NS };

static thread_local struct {
    uint64_t round, iteration_ns;
    struct share {
        uint64_t round, used_ns;
    } of[UINT8_MAX + 1];
} shares;

static struct share *share_of(uint8_t tag) {
    struct share *share = &shares.of[tag];
    if (share->round != shares.round) {
        *share = (struct share){.round = shares.round};
    }
    return share;
}

void shares_begin_iteration(void) {
    /* An iteration with time to spare has turned away no client that had any of its quantum. */
    shares.round += shares.iteration_ns < ITERATION_NS;
    shares.iteration_ns = 0;
}

bool shares_admit(uint8_t tag) {
    return shares.iteration_ns < ITERATION_NS && share_of(tag)->used_ns < QUANTUM_NS;
}

void shares_charge(uint8_t tag, uint64_t ns) {
    share_of(tag)->used_ns += ns;
    shares.iteration_ns += ns;
}
