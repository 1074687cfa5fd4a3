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

/* Of a sample: UINT64_MAX where nothing was measured. */
struct spread {
    uint64_t median_ns, p99_ns, max_ns;
    size_t count;
};

void samples_add(struct samples *samples, uint64_t value);
/* The least first. */
void samples_sort(struct samples *samples);
/* Sorts the samples. */
struct spread samples_spread(struct samples *samples);

#endif
