/* tools/sim/report/samples.c - see samples.h. */
#include "tools/sim/report/samples.h"
#include "tools/sim/engine/sim_memory.h"
#include <stdlib.h>

void samples_add(struct samples *samples, uint64_t value) {
    samples->values = sim_reserve_one(samples->values, samples->count, &samples->capacity,
                                      sizeof(*samples->values));
    samples->values[samples->count++] = value;
}

static int by_value(const void *left, const void *right) {
    uint64_t a = *(const uint64_t *)left;
    uint64_t b = *(const uint64_t *)right;
    return (a > b) - (a < b);
}

void samples_sort(struct samples *samples) {
    if (samples->count > 0) {
        qsort(samples->values, samples->count, sizeof(*samples->values), by_value);
    }
}
