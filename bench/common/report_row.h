/* bench/common/report_row.h - one result of a benchmark. */
#ifndef BENCH_COMMON_REPORT_ROW_H
#define BENCH_COMMON_REPORT_ROW_H

#include <stdint.h>

enum report_ratio {
    REPORT_TIMES_FASTER,  /* of times: ratio = reference / value; a goal is a lower bound */
    REPORT_TIMES_AS_LONG, /* of times: ratio = value / reference; a goal is an upper bound */
    REPORT_TIMES_AS_MUCH  /* of rates: ratio = value / reference; a goal is a lower bound */
};

struct report_row {
    const char *name;
    uint64_t n;       /* size of the problem; what it counts, the program says */
    double value;     /* median over the rounds */
    double low, high; /* quartiles over the rounds */
    const char *unit;
    const char *reference; /* NULL: none, and then no ratio */
    double reference_value;
    enum report_ratio ratio;
    double goal; /* of the ratio; without a reference, an upper bound of the value; 0: none */
};

/* The ratio that `row->ratio` describes. The row must have a reference. */
static inline double report_ratio_of(const struct report_row *row) {
    return row->ratio == REPORT_TIMES_FASTER ? row->reference_value / row->value
                                             : row->value / row->reference_value;
}

/* A result that the table shows without --all, in plain words. */
struct report_headline {
    const char *row; /* the name of the row; NULL after the last */
    const char *label;
    const char *reference; /* describes the row's reference; NULL omits the comparison */
};

#endif
