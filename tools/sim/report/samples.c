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

struct spread samples_spread(struct samples *samples) {
    size_t count = samples->count;
    if (count == 0) {
        return (struct spread){UINT64_MAX, UINT64_MAX, UINT64_MAX, 0};
    }
    samples_sort(samples);
    /* Nearest rank. */
    return (struct spread){samples->values[(count - 1) / 2],
                           samples->values[(count * 99 + 99) / 100 - 1], samples->values[count - 1],
                           count};
}
