/* tools/sim/report/summary.c - see summary.h. */
#include "tools/sim/report/summary.h"
#include "base/clock.h"
#include <inttypes.h>
#include <stddef.h>
#include <stdlib.h>

#define METRIC(field) offsetof(struct run_result, field)

static const struct {
    const char *name, *unit;
    uint64_t divisor;
    size_t
        offset; /* of a uint64_t in struct run_result, which is UINT64_MAX if it was not measured */
} metrics[SUMMARY_METRICS] = {
    {"failed requests", " ppm", 1, METRIC(figures.failed_ppm)},
    {"needlessly diverted requests", " ppm", 1, METRIC(figures.diverted_ppm)},
    {"false positives (FP)", "", 1, METRIC(counts.false_positives)},
    {"among healthy nodes (FP-)", "", 1, METRIC(counts.false_positives_healthy)},
    {"crash detection, per node", " ms", NS_PER_MS, METRIC(figures.detect.median_ns)},
    {"crash detection, last node", " ms", NS_PER_MS, METRIC(figures.detect_all.median_ns)},
    {"outage detection, first node", " ms", NS_PER_MS, METRIC(figures.outage_first.median_ns)},
    {"update latency, p99", " ms", NS_PER_MS, METRIC(figures.dissemination.p99_ns)},
    {"convergence after the last action", " ms", 1, METRIC(converged_ms)},
    {"majority after the last action", " ms", 1, METRIC(majority_ms)},
    {"idle traffic after the last action", " ms", 1, METRIC(idle_ms)},
    {"ring versions, max (healthy node)", "", 1, METRIC(figures.ring_versions_max)},
    {"bytes per node per second", "", 1, METRIC(figures.bytes_per_node_s_mean)},
    {"wall time", " ms", 1, METRIC(wall_ms)},
};

void summary_deinit(struct summary *summary) {
    for (size_t i = 0; i < SUMMARY_METRICS; i++) {
        free(summary->metrics[i].values);
    }
}

void summary_add(struct summary *summary, uint64_t seed, const struct run_result *result) {
    if (result->violations_count > 0 && summary->failed++ == 0) {
        summary->first_failed_seed = seed;
    }
    if (!result->is_done) {
        return;
    }
    summary->runs++;
    summary->unjudged += result->liveness_unjudged != NULL;
    summary->not_converged += !result->is_converged;
    for (size_t i = 0; i < SUMMARY_METRICS; i++) {
        const void *field = (const char *)result + metrics[i].offset;
        const uint64_t value = *(const uint64_t *)field;
        if (value != UINT64_MAX) {
            samples_add(&summary->metrics[i], value);
        }
    }
}

void summary_print(struct summary *summary, const char *replay, FILE *out) {
    fprintf(out,
            "\n"
            "%" PRIu64 " seeds, %" PRIu64 " with violations, %" PRIu64 " not converged\n",
            summary->runs, summary->failed, summary->not_converged);
    if (summary->unjudged > 0) {
        fprintf(out, "liveness: not evaluated in %" PRIu64 " of them\n", summary->unjudged);
    }
    if (summary->failed > 0) {
        fprintf(out, "first failure: %s\n", replay);
    }
    fprintf(out, "  %-34s %12s %12s %12s %8s\n", "", "median", "min", "max", "runs");
    for (size_t i = 0; i < SUMMARY_METRICS; i++) {
        const uint64_t *values = summary->metrics[i].values;
        const size_t count = summary->metrics[i].count;
        const uint64_t divisor = metrics[i].divisor;
        if (count > 0) {
            samples_sort(&summary->metrics[i]);
            fprintf(out, "  %-34s %12" PRIu64 " %12" PRIu64 " %12" PRIu64 " %8zu%s\n",
                    metrics[i].name, values[(count - 1) / 2] / divisor, values[0] / divisor,
                    values[count - 1] / divisor, count, metrics[i].unit);
        }
    }
}
