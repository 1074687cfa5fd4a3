/* replication/bench/store/results.h - the benchmark's output. A table is printed as its rows are
 * added, and JSON at the end. */
#ifndef REPLICATION_BENCH_STORE_RESULTS_H
#define REPLICATION_BENCH_STORE_RESULTS_H

#include "bench/common/report.h"
#include "replication/bench/store/options.h"

struct results {
    const struct options *options;
    const char *section;
    struct report_row *rows;
    size_t count;
};

void results_begin(struct results *results, const struct options *options);
void results_section(struct results *results, const char *name);
/* `unit` is "" for a count. */
void results_add(struct results *results, const char *name, double value, const char *unit);
/* Only --all and --json show such a result. */
void results_add_detail(struct results *results, const char *name, double value, const char *unit);
void results_add_seconds(struct results *results, const char *name, uint64_t ns);
void results_end(struct results *results);

#endif
