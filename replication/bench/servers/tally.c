/* replication/bench/servers/tally.c - the load generator's counters and latency histogram. See
 * load.h. */
#include "replication/bench/servers/load.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { OCTAVE_BITS = 6, BUCKETS = 64 << OCTAVE_BITS }; /* latencies are within 1.6% */

static struct {
    uint64_t counts[EVENTS];
    uint64_t timely, max_ns, lag_ns;
    uint64_t histogram[BUCKETS];
} tally;

void tally_count(enum event event) {
    tally.counts[event]++;
}

void tally_latency(uint64_t ns, bool is_timely) {
    ns |= 1 << OCTAVE_BITS;
    const unsigned shift = (unsigned)(63 - OCTAVE_BITS - __builtin_clzll(ns));
    if (is_timely) {
        tally.histogram[(shift << OCTAVE_BITS) + (ns >> shift) % (1 << OCTAVE_BITS)]++;
        tally.timely++;
    }
    tally.max_ns = ns > tally.max_ns ? ns : tally.max_ns;
}

void tally_lag(uint64_t ns) {
    tally.lag_ns = ns > tally.lag_ns ? ns : tally.lag_ns;
}

static double bucket_ms(size_t bucket) {
    const uint64_t mantissa = (1 << OCTAVE_BITS) + bucket % (1 << OCTAVE_BITS);
    return (double)(mantissa << (bucket >> OCTAVE_BITS)) / 1e6;
}

static double percentile_ms(double fraction) {
    size_t bucket = 0;
    for (uint64_t seen = tally.histogram[0]; (double)seen < fraction * (double)tally.timely;) {
        seen += tally.histogram[++bucket];
    }
    return bucket_ms(bucket);
}

void tally_print_summary(uint64_t duration_ns) {
    printf("{\"operations\": %" PRIu64 ", \"per_s\": %.0f, \"p50_ms\": %.3f, \"p99_ms\": %.3f, "
           "\"p999_ms\": %.3f, \"max_ms\": %.3f}\n",
           tally.counts[SUCCEEDED], (double)tally.timely * 1e9 / (double)duration_ns,
           percentile_ms(0.5), percentile_ms(0.99), percentile_ms(0.999),
           (double)tally.max_ns / 1e6);
}

void tally_print_interval(uint64_t from_ns, uint64_t to_ns) {
    static const char *const names[EVENTS] = {"succeeded", "rejected", "in_doubt", "timed_out",
                                              "unsent",    "late",     "offered",  "retried"};
    printf("{\"from_s\": %.6f, \"to_s\": %.6f, \"lag_ms\": %.3f", (double)from_ns / 1e9,
           (double)to_ns / 1e9, (double)tally.lag_ns / 1e6);
    for (size_t i = 0; i < EVENTS; i++) {
        printf(", \"%s\": %" PRIu64, names[i], tally.counts[i]);
    }
    printf(", \"latencies_ms\": [");
    const char *separator = "";
    for (size_t i = 0; i < BUCKETS; i++) {
        if (tally.histogram[i] > 0) {
            printf("%s[%.4g, %" PRIu64 "]", separator, bucket_ms(i), tally.histogram[i]);
            separator = ", ";
        }
    }
    puts("]}");
    load_check(fflush(stdout) == 0, "cannot write the report");
    memset(&tally, 0, sizeof(tally));
}
