/* bench/common/report.h - options and output that all programs of bench/ share.
 *
 * Results are printed as a table for people, or as one JSON object for scripts. Many have a
 * reference that was measured in the same run. Goals appear only in the JSON. */
#ifndef BENCH_COMMON_REPORT_H
#define BENCH_COMMON_REPORT_H

#include "bench/common/labels.h"
#include "bench/common/report_row.h"
#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

/* Median and quartiles; sorts the samples. count > 0. */
void report_set_samples(struct report_row *row, double *samples, size_t count);

/* An option of a program: --name N, from 1 to max. */
struct report_number {
    const char *name; /* NULL after the last */
    size_t *value;
    size_t max;
};

/* Reads --json, --all, --help and the program's own `numbers` (may be NULL). `bench` is its name in
 * messages. -1: go on; else the exit code. */
int report_options(int argc, char **argv, const char *bench, const char *help,
                   const struct report_number *numbers, bool *json_out);

/* Pins the calling thread to the CPU it runs on; reports say so. */
void report_pin(void);
void report_pin_to(int cpu);

/* Borrows the list. A program that sets none shows every row. */
void report_set_headlines(const struct report_headline *headlines);
/* Borrows the list, which rewords the names of rows and references in the full table. An
 * empty label for a reference omits the comparison. */
void report_set_labels(const struct label *labels);
/* Whether --all was given. */
bool report_shows_all(void);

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
