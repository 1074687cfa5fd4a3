/* tools/sim/checkers/checkers.h - the contract of the protocol, invariants I1..I34, watched while
 * the simulator runs.
 *
 * One checker per invariant, each in a file of its own (tools/sim/checkers/checkers.c says which).
 * Safety is judged with every change, event, packet and step. Liveness is judged against deadlines
 * that the checkers compute from size, period and profile; a deadline runs while no fault is under
 * way, and starts again after the last one has ended. So a scenario that heals itself (faults with
 * a duration) needs no more than sim_run and checkers_finish:
 *
 *     struct checkers *checkers = checkers_create(sim, CHECKERS_ALL);
 *     sim_schedule(sim, actions, count);
 *     sim_run(sim, until_ns);
 *     checkers_healed(checkers);                           nothing more goes wrong from here
 *     sim_run(sim, checkers_deadline_ns(checkers));
 *     checkers_finish(checkers);
 *     ... checkers_violations ...
 *     checkers_destroy(checkers);
 *     sim_destroy(sim);
 *
 * They look, and change nothing: a run with checkers has the trace hash of one without. */
#ifndef TOOLS_SIM_CHECKERS_CHECKERS_H
#define TOOLS_SIM_CHECKERS_CHECKERS_H

#include "tools/sim/checkers/truth/findings.h"
#include <stddef.h>
#include <stdint.h>

/* What plain SWIM and Lifeguard do not promise is not asked of them: I8, I9, I12 to I16 are left
 * out of `mask` for other profiles than henge. What there is to count is counted all the same. */
struct checkers;
/* Call before the first action. NULL: no memory. */
struct checkers *checkers_create(struct sim *sim, uint64_t mask);
/* Before sim_destroy; the simulator must not run afterwards. */
void checkers_destroy(struct checkers *checkers);

/* The scenario brings no more faults (those without end have been healed by SIM_HEAL). From here
 * liveness has its deadlines; a fault that begins later takes the word back. */
void checkers_healed(struct checkers *checkers);
/* When everything that liveness demands is due: run the simulator until then, then finish. With
 * checkers_healed not called: as if it were called now. */
uint64_t checkers_deadline_ns(const struct checkers *checkers);
/* Judges what is due now. May be called again later. */
void checkers_finish(struct checkers *checkers);

/* Of a run that is over: why liveness (I12 to I16) was not judged up to its end; NULL: it was. */
const char *checkers_liveness_unjudged(const struct checkers *checkers);

/* The first CHECKERS_KEPT in order of time; the number of all. */
size_t checkers_violations(const struct checkers *checkers, const struct violation **kept_out);
uint64_t checkers_violations_count(const struct checkers *checkers);
/* Of one invariant, by its number. */
uint64_t checkers_violations_of(const struct checkers *checkers, uint8_t invariant);

/* It was in the scenario's fault set at any time: hosts that a fault action names (crash, restart,
 * leave, pause, stall, deaf, slow, loss, cut, delay, capacity, drift beyond 1 %). An uplink
 * puts all hosts there. */
bool checkers_was_faulty(const struct checkers *checkers, uint32_t host);

void checkers_counts_get(const struct checkers *checkers, struct checkers_counts *out);

#endif
