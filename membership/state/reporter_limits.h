/* membership/state/reporter_limits.h - rate limits on the suspicions of each reporter.
 *
 * To a node with a faulty connection, the whole cluster looks silent. A node therefore starts at
 * most two suspicions per period, and receivers ignore any excess. Confirmations have a separate,
 * higher limit, because when ten members crash together their few verifiers must confirm all ten
 * immediately. Receivers allow twice the burst, since two periods' worth of suspicions may arrive
 * in one.
 *
 * Gossip thread only. */
#ifndef MEMBERSHIP_STATE_REPORTER_LIMITS_H
#define MEMBERSHIP_STATE_REPORTER_LIMITS_H

#include "membership/state/node_state.h"

/* Charges a suspicion or confirmation to this node's rate limit. Returns false if the limit is
 * exhausted. */
bool suspicions_spend(struct node_state *state, bool is_first);
/* The same for other reporters. */
enum { REPORTERS_TRACKED_MAX = 32 }; /* the least recently active one is replaced */
bool reporter_limits_spend(struct suspicion_rate_limits *budgets, uint64_t reporter, bool is_first,
                           uint64_t period_ns, uint64_t now_ns);
void reporter_limits_deinit(struct suspicion_rate_limits *budgets);

#endif
