/* bench/common/report.h - options and output that all programs of bench/ share.
 *
 * Figures come as a table for people, or as one JSON object of one shape for programs. A figure
 * stands beside a reference that was measured in the same run. */
#ifndef BENCH_COMMON_REPORT_H
#define BENCH_COMMON_REPORT_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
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

/* Median and quartiles; sorts the samples. count > 0. */
void report_set_samples(struct report_row *row, double *samples, size_t count);

/* An option of a program: --name N, from 1 to max. */
struct report_number {
    const char *name; /* NULL after the last */
    size_t *value;
    size_t max;
};

/* Reads --json, --help and the program's own `numbers` (may be NULL). `bench` is its name in
 * messages. -1: go on; else the exit code. */
int report_options(int argc, char **argv, const char *bench, const char *help,
                   const struct report_number *numbers, bool *json_out);

/* Pins the calling thread to the CPU it runs on; reports say so. */
void report_pin(void);
void report_pin_to(int cpu);

/* The line above a table, which names the machine and the build. */
void report_print_heading(const char *bench);
/* n_name heads the column of `n`. */
void report_print(const char *bench, const char *n_name, const struct report_row *rows,
                  size_t count, bool json);

/* Returns the object that report_print writes, for a program that adds to it. */
json_t *report_to_json(const char *bench, const struct report_row *rows, size_t count);
/* Writes an object whose keys need no escaping, with each element of an array on its own line. */
void report_write_json(FILE *out, json_t *report);
/* Returns a number with that many significant digits, or a JSON null if it is not finite. */
json_t *report_round(double value, int digits);
/* Returns a sorted copy of an array of numbers, for free(). NULL if empty or out of memory. */
double *report_sorted(const json_t *numbers);

#endif
