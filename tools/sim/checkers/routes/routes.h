/* tools/sim/checkers/routes/routes.h - what I27 to I29 ask about a host's routes and links. One
 * thread. */
#ifndef TOOLS_SIM_CHECKERS_ROUTES_ROUTES_H
#define TOOLS_SIM_CHECKERS_ROUTES_ROUTES_H

#include "tools/sim/checkers/truth/incident.h"
#include "tools/sim/checkers/truth/watch.h"
#include "tools/sim/impact/request_shares.h"

enum { ROUTES_ADAPT_PERIODS = 10 };

/* Returns whether the run is judged (incident.h), with probe.reachability on, and neither links nor
 * members have changed for this many periods, and at least as many seconds. */
bool routes_are_due(const struct watch *watch, uint64_t periods);
/* Returns the number of running owners to which the host has no two-way link. */
uint32_t routes_owners_lost(const struct watch *watch, uint32_t host);
/* Returns the periods in which the host must find all of those owners: 10, or 20 with 201 to 1,000
 * members. Without hints, a host that has lost under a third of the owners gets two rounds of
 * probes. */
uint64_t routes_notice_periods(const struct watch *watch, uint32_t host);
struct request_shares routes_shares(const struct watch *watch, uint32_t host);

/* Most of these take linear time, so a sample of a large cluster looks only at every stride-th
 * host, starting from a different one each time. */
uint32_t routes_stride(const struct watch *watch);
uint32_t routes_first_host(const struct watch *watch);

#endif
