/* kinds.h - the names of the kinds of operation in henge/load.h, and their histograms in JSON. Any
 * thread. */
#ifndef REPLICATION_ADMIN_LOAD_KINDS_H
#define REPLICATION_ADMIN_LOAD_KINDS_H

#include <henge/load.h>
#include <jansson.h>

enum { LOAD_KINDS = HENGE_LOAD_SCAN + 1 };
enum load_group { LOAD_READS = 0, LOAD_WRITES, LOAD_GROUPS };

extern const struct load_kind {
    const char *name;
    enum load_group group;
} load_kinds[LOAD_KINDS];

/* A histogram of rates, so that those of different periods can be added. */
struct load_rates {
    double per_s[HENGE_DURATION_BUCKETS];
    double ns_per_s, failed_per_s; /* the histogram includes the failures */
};

/* Returns [sum_ns, failures, count, ...], without the trailing zero counts. */
json_t *load_histogram_json(const struct henge_durations *histogram, uint64_t failures);
/* Adds such a list, which covers `period_ms`. It ignores whatever is malformed. */
void load_rates_add(struct load_rates *rates, const json_t *histogram, double period_ms);

double load_rates_total(const struct load_rates *rates);
double load_rates_succeeded(const struct load_rates *rates);
/* Interpolates within a bucket, as Prometheus does. Returns null if there are no operations, and
 * "Infinity" for the last bucket, which has no upper bound. */
json_t *load_rates_quantile_us(const struct load_rates *rates, double quantile);
/* Returns {"per_s","failed_per_s","mean_us","p50_us","p99_us"}. "per_s" leaves out the failures,
 * but the durations include them. */
json_t *load_rates_json(const struct load_rates *rates);

/* Rounds to an integer, or below 10 to two decimals. */
json_t *load_rate_json(double per_s);

#endif
