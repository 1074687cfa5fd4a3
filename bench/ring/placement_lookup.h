/* bench/ring/placement_lookup.h - times primary lookups in both placements of a fleet. */
#ifndef BENCH_RING_PLACEMENT_LOOKUP_H
#define BENCH_RING_PLACEMENT_LOOKUP_H

#include "bench/common/report.h"
#include "bench/ring/placement_fleet.h"

enum { PLACEMENT_LOOKUP_ROWS = 3 };

void placement_time_lookups(struct fleet *fleet, struct report_row rows_out[PLACEMENT_LOOKUP_ROWS]);

#endif
