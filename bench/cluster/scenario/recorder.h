/* bench/cluster/scenario/recorder.h - feeds the simulator's measurements from real nodes.
 *
 * It judges observations by the fault table, so pass it all earlier ones before changing that.
 * The servers of --engine are subjects like any other host, but not observers.
 * Each input takes effect at the time of the last recorder_advance. Main thread only. */
#ifndef BENCH_CLUSTER_SCENARIO_RECORDER_H
#define BENCH_CLUSTER_SCENARIO_RECORDER_H

#include "bench/cluster/scenario/site.h"
#include "tools/sim/report/measures.h"

struct recording {
    struct checkers_counts counts; /* only the verdicts */
    struct figures figures;        /* only the fields of detection.h, and the impact */
    uint64_t overflows;
};

void recorder_open(void);
void recorder_close(struct recording *recording_out);

/* Ignores a time in the past. */
void recorder_advance(uint64_t now_ns);
void recorder_mark(void);
/* An action is about to take effect, or a fault is about to end. */
void recorder_action(const struct sim_action *action, bool is_end);
/* An action has started or stopped the host's node. The call itself may still be queued. */
void recorder_boot(uint32_t host, bool is_end);
/* These commands have been applied to the fault table. */
void recorder_applied(const struct site_command *commands, size_t count);
void recorder_observe(const struct observation *observation);

/* Returns whether the host's routes send the subject its share of requests. */
bool recorder_prefers(uint32_t host, uint32_t subject);
/* Returns the worst value of each field since the previous call, however briefly it lasted. */
struct impact_snapshot recorder_take_worst(void);
struct request_shares recorder_take_worst_requests(void);

#endif
