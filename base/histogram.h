/* base/histogram.h - estimates quantiles without storing the samples.
 *
 * Each power of two has 16 buckets, as in HdrHistogram, so a quantile is at most 6.25% too high. A
 * histogram has a fixed size, never allocates, and belongs to one thread. */
#ifndef BASE_HISTOGRAM_H
#define BASE_HISTOGRAM_H

#include <stdint.h>

enum { HISTOGRAM_BUCKETS = 61 * 16 };

struct histogram {
    uint64_t counts[HISTOGRAM_BUCKETS];
    uint64_t total;
    uint64_t max;
};

void histogram_init(struct histogram *histogram);
void histogram_add(struct histogram *histogram, uint64_t value);
/* Returns the quantile `share`, in 0..1, or 0 if the histogram is empty. */
uint64_t histogram_quantile(const struct histogram *histogram, double share);

#endif
