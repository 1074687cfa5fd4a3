/* tools/sim/impact/impact.h - what faults cost a storage engine: moved keys, wrong flags, failed
 * lookups and absences, judged by which members could really reach each other (reach.h).
 *
 * This directory does not depend on the simulator. Its input is the injected faults, and what each
 * node, the observer, shows to its application. Members are numbered from 0, and a ring is the set
 * of its owners. Shares of keys are expected values (key_shares.h).
 *
 * One thread. Each input takes effect at the time of the last impact_advance. */
#ifndef TOOLS_SIM_IMPACT_IMPACT_H
#define TOOLS_SIM_IMPACT_IMPACT_H

#include "tools/sim/impact/impact_result.h"
#include "tools/sim/impact/member_set.h"
#include "tools/sim/impact/reach.h"
#include "tools/sim/impact/request_shares.h"

struct impact;

/* Member i is in zone i % zones, and `zones` is at least 1. Returns NULL if out of memory. */
struct impact *impact_create(uint32_t members, uint32_t zones);
void impact_destroy(struct impact *impact);
/* Only the members below `count` are observers. Nothing is known of the others' rings and flags,
 * and they send no requests. Call this before any input. */
void impact_limit_observers(struct impact *impact, uint32_t count);

/* Time must not go backwards. */
void impact_advance(struct impact *impact, uint64_t now_ns);
/* Call this first, and whenever the faults may have changed. */
void impact_truth(struct impact *impact, const struct reach_truth *truth);
/* Call this after impact_truth if links may have changed. Only the measures of requests need it. It
 * takes quadratic time. */
void impact_links(struct impact *impact, const struct reach_truth *truth);
/* Resets the results. Earlier faults still decide which members are healthy or absent. */
void impact_mark(struct impact *impact);

/* A process has started, or is observed for the first time. It has this ring, and no flags. */
void impact_start(struct impact *impact, uint32_t observer, const uint64_t *owners);
/* The observer has published a ring, which may be unchanged. */
void impact_ring(struct impact *impact, uint32_t observer, const uint64_t *owners);
/* Whether the observer's lookups skip the subject, which may be unchanged. */
void impact_flag(struct impact *impact, uint32_t observer, uint32_t subject, bool is_down);
/* The same in full detail, which the measures of requests need. */
void impact_route(struct impact *impact, uint32_t observer, uint32_t subject,
                  enum slot_state state);
/* The observer has come to consider the subject's current process dead. */
void impact_death(struct impact *impact, uint32_t observer, uint32_t subject);
/* The member has reported an absence to its application. */
void impact_absence(struct impact *impact, uint32_t member);

/* Returns whether the observer neither flags nor avoids the subject. */
bool impact_is_preferred(const struct impact *impact, uint32_t observer, uint32_t subject);
/* Returns the highest shares of all observers' requests since the previous call. */
struct request_shares impact_take_worst_requests(struct impact *impact);
/* Takes constant time unless the faults have changed. Returns false if out of memory. */
bool impact_snapshot(struct impact *impact, struct impact_snapshot *snapshot_out);

/* Call this once, at the end. */
void impact_finish(struct impact *impact, struct impact_result *result_out);

#endif
