/* services/copier/meter.c - see meter.h. One MB per second is one byte per microsecond. */
#include "services/copier/meter.h"
#include "base/clock.h"
#include "base/min_max.h"
#include "services/copier/wire.h"

/* Makes up for the round trips, during which nothing is transferred. */
constexpr int64_t CREDIT_BYTES_MAX = PAGE_BYTES;

struct meter meter_of(struct copy_counters *counters, uint64_t now_ns) {
    return (struct meter){.counters = counters, .paid_ns = now_ns, .window_ns = now_ns};
}

static void publish_rate(struct meter *meter, uint64_t bytes_per_s) {
    atomic_fetch_add_explicit(&meter->counters->bytes_per_s, bytes_per_s - meter->bytes_per_s,
                              memory_order_relaxed);
    meter->bytes_per_s = bytes_per_s;
}

void meter_deinit(struct meter *meter) {
    publish_rate(meter, 0);
}

bool meter_is_paused(const struct meter *meter) {
    return meter->mb_per_s == HENGE_COPYING_PAUSED;
}

void meter_step(struct meter *meter, uint64_t now_ns) {
    const uint64_t elapsed_us = (now_ns - meter->paid_ns) / NS_PER_US;
    meter->paid_ns += elapsed_us * NS_PER_US;
    meter->mb_per_s = (uint32_t)counter_get(&meter->counters->mb_per_s);
    for (size_t i = 0; i < DIRECTIONS; i++) {
        if (meter->mb_per_s == 0 || meter_is_paused(meter)) {
            meter->debts[i] = 0;
        } else {
            const int64_t paid = (int64_t)(elapsed_us * meter->mb_per_s);
            meter->debts[i] = max_of(meter->debts[i] - paid, -CREDIT_BYTES_MAX);
        }
    }
    if (now_ns - meter->window_ns >= NS_PER_S) {
        publish_rate(meter, meter->window_bytes * 1000 / ((now_ns - meter->window_ns) / NS_PER_MS));
        meter->window_ns = now_ns;
        meter->window_bytes = 0;
    }
}

uint64_t meter_wait_ns(const struct meter *meter, enum direction direction) {
    if (meter_is_paused(meter)) {
        return NS_PER_S;
    }
    if (meter->mb_per_s == 0 || meter->debts[direction] <= 0) {
        return 0;
    }
    const uint64_t wait_us = (uint64_t)meter->debts[direction] / meter->mb_per_s + 1;
    return time_earlier(wait_us * NS_PER_US, NS_PER_S);
}

void meter_count(struct meter *meter, enum direction direction, size_t bytes, bool was_sent) {
    meter->debts[direction] += (int64_t)bytes;
    if (was_sent) {
        meter->window_bytes += bytes;
        atomic_fetch_add_explicit(direction == INCOMING ? &meter->counters->received_bytes
                                                        : &meter->counters->sent_bytes,
                                  bytes, memory_order_relaxed);
    }
}
