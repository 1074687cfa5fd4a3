/* replication/bench/store/meter.c - see meter.h. */
#include "replication/bench/store/meter.h"
#include "base/clock.h"
#include "base/min_max.h"
#include "core/threads/app_loop.h"

#define PRECISION_NS (100 * NS_PER_US)

static struct {
    uint64_t synced_wall_ns, synced_cpu_ns, lap_ns;
    uint64_t poll_ns;
    uint32_t depth; /* of background work */
    struct meter_reading longest;
} meter;

/* Returns the CPU time since the previous call. Reading that clock costs a system call, so short
 * intervals use the wall clock, which the scheduler cannot have advanced by more than their
 * length. */
static uint64_t lap(void) {
    const uint64_t wall_ns = clock_monotonic_ns(), previous_ns = meter.lap_ns;
    if (wall_ns - meter.synced_wall_ns > PRECISION_NS) {
        meter.synced_cpu_ns = clock_thread_cpu_ns();
        meter.synced_wall_ns = wall_ns;
    }
    meter.lap_ns = time_later(previous_ns, meter.synced_cpu_ns + wall_ns - meter.synced_wall_ns);
    return meter.lap_ns - previous_ns;
}

static void observe_background(bool begins) {
    if (begins && meter.depth++ == 0) {
        meter.poll_ns += lap();
    } else if (!begins && --meter.depth == 0) {
        meter.longest.background_ns = max_of(meter.longest.background_ns, lap());
    }
}

struct meter_reading meter_take(void) {
    const struct meter_reading reading = meter.longest;
    meter.longest = (struct meter_reading){0};
    app_loop_observe_background(observe_background);
    return reading;
}

void meter_begin_poll(void) {
    (void)lap();
    meter.poll_ns = 0;
}

void meter_end_poll(void) {
    meter.longest.poll_ns = max_of(meter.longest.poll_ns, meter.poll_ns + lap());
}
