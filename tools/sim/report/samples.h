/* tools/sim/report/samples.h - the samples of one metric. */
#ifndef TOOLS_SIM_REPORT_SAMPLES_H
#define TOOLS_SIM_REPORT_SAMPLES_H

#include <stddef.h>
#include <stdint.h>

/* Begins as {0}; `values` is for free(). */
struct samples {
    uint64_t *values;
    size_t count, capacity;
};

void samples_add(struct samples *samples, uint64_t value);
/* The least first. */
void samples_sort(struct samples *samples);

#endif
