/* tools/sim/report/epoch_measures.h - measures a managed topology: how fast its epochs spread, at
 * what cost, which members they mark down, and the load on its store. A part of measures.h;
 * counting starts at the mark. */
#ifndef TOOLS_SIM_REPORT_EPOCH_MEASURES_H
#define TOOLS_SIM_REPORT_EPOCH_MEASURES_H

#include "tools/sim/checkers/checkers.h"
#include "tools/sim/engine/sim.h"
#include "tools/sim/report/samples.h"

struct epoch_measures;

/* Attaches to the simulator, before the first action. */
struct epoch_measures *epoch_measures_create(struct sim *sim, const struct checkers *checkers);
void epoch_measures_destroy(struct epoch_measures *measures);
void epoch_measures_mark(struct epoch_measures *measures);

/* report.h describes the fields. */
struct epoch_counts {
    uint64_t epoch, record_bytes, behind;
    uint64_t epochs, bytes_per_epoch;
    uint64_t down_marks, wrong_marks, wrong_marks_on_healthy;
    uint64_t store_requests_per_s_milli;
};
/* `delays_out`: for each epoch, the time from its commit until 99% of the nodes had it. */
void epoch_measures_get(struct epoch_measures *measures, struct epoch_counts *out,
                        struct samples **delays_out);

#endif
