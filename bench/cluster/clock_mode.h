/* bench/cluster/clock_mode.h - the --clock option: which part of a run uses the slowed clock
 * (slowed_clock.h), what cannot be combined with it, and how its times are marked. Main thread. */
#ifndef BENCH_CLUSTER_CLOCK_MODE_H
#define BENCH_CLUSTER_CLOCK_MODE_H

#include "bench/cluster/cluster.h"

const char *clock_mode_name(enum clock_mode mode);
bool clock_mode_parse(const char *name, enum clock_mode *mode_out);

/* Returns false, with the reason on stderr, if another option needs real time. A phase that needs
 * it is omitted instead, unless the user has selected the phases. */
bool clock_mode_check(bool has_selected_phases);

/* Call it before any runtime starts. Returns false with the reason on stderr. */
bool clock_mode_open(void);
/* Call it once the cluster has formed and settled. */
void clock_mode_bootstrapped(void);

/* While the clock is slowed, returns "slowed s" for "s", and likewise for the other units of
 * elapsed time. Otherwise returns `unit` itself. */
const char *clock_mode_unit(const char *unit);

#endif
