/* bench/cluster/results/results.h - a set of runs, grouped for tables and charts.
 *
 * A run is the JSON object that record.c builds; docs/reference/results.md lists its fields. An
 * axis is a parameter in which runs differ, and a point is the set of runs that agree on every
 * axis. The clock, the build and the machine count as parameters, so that unlike runs are never
 * averaged. What a scenario draws from its seed is not an axis: see drawn.h.
 * Duplicates and the failed runs of a sweep are kept, but belong to no point. */
#ifndef BENCH_CLUSTER_RESULTS_RESULTS_H
#define BENCH_CLUSTER_RESULTS_RESULTS_H

#include "admin/common/json_tools.h"

enum { LABEL_BYTES = 1024, NUMBER_BYTES = 32 };

/* Qualifies a scenario variable whose name also means something else, such as "var.loss". */
#define VARIABLE_PREFIX "var."

/* Recorded with each run, and raised when a result keeps its name but is measured differently. */
enum { MEASURES_VERSION = 2 };
/* Before version 2, the traffic per update included all other gossip. input.c gives that row this
 * name, so that it is never taken for the corrected one. */
#define OLD_UPDATE_BYTES "scenario: update_bytes_with_other_gossip"

struct results {
    json_t *document; /* a run, or an object with "runs" */
    json_t *runs;
    json_t *axes;                        /* an object, of which only the keys matter */
    json_t *points;                      /* label -> array of runs */
    json_t *metrics;                     /* one row for each distinct name and unit */
    json_t *notes;                       /* sentences that qualify the results */
    const struct comparison *comparison; /* NULL unless the runs come from --compare */
};

struct comparison {
    const struct results *sides;   /* the two files, opened with the same axes */
    json_t *differences;           /* an object whose keys name what tells them apart */
    char captions[2][LABEL_BYTES]; /* their values, such as "probe.period_ms=500" */
};

/* Borrows both arguments, and calls drawn_mark on the runs. If `axes` is NULL, they are derived
 * from the runs. */
struct results results_open(json_t *document, json_t *axes);
void results_close(struct results *results);
/* A new array of the runs of all points. */
json_t *results_counted_runs(const struct results *results);

/* A new reference to an array of the document's runs. */
json_t *runs_of(json_t *document);
/* Whether the runs that have results differ in a parameter. */
bool runs_differ_in(const json_t *runs, const char *name);
/* A new object with the keys that any run has in its object `field`. */
json_t *runs_keys(const json_t *runs, const char *field);
/* A new object whose keys name what can affect the runs without being on the command line. */
json_t *runs_conditions(const json_t *runs);
/* Releases before 0.5.0 recorded no settings, except for a few rows named "setting: ...". */
bool run_has_settings(const json_t *run);
/* A new object whose keys are the names of those rows. run_parameter accepts them. */
json_t *runs_setting_rows(const json_t *runs);
/* The scenario's variables, or NULL. */
json_t *run_variables(const json_t *run);
/* Stores `value`, which is borrowed, under the variable's qualified name. */
void variable_put(json_t *object, const char *name, json_t *value);
/* The value of an option, setting or variable. It is "default" if the run does not record it, and
 * "drawn" if it depends on the seed. */
const char *run_parameter(const json_t *run, const char *name);
/* Writes "nodes=100, FOR=3", omitting the axis `except`, which may be NULL. Returns `label`. */
const char *run_label(const json_t *run, json_t *axes, const char *except, char label[LABEL_BYTES]);
/* Writes "bootstrap (2.0 s), kill (0.5 s)", or "" if the CPUs limited none of the phases
 * that mostly lie after `from_s`. */
const char *run_limited_phases(const json_t *run, double from_s, char text[LABEL_BYTES]);
/* The same for all phases in which the run was suspended. */
const char *run_suspended_phases(const json_t *run, char text[LABEL_BYTES]);
/* The row with the name and the unit of `metric`, or NULL if the run has no value for it. */
const json_t *run_row(const json_t *run, const json_t *metric);
/* Whether the CPUs limited the row's phase. Always false for memory, which is not a timing. */
bool row_is_cpu_limited(const json_t *row);

/* One metric over the runs of a point. */
struct summary {
    size_t count; /* 0: not measured */
    double median, least, most;
    bool is_cpu_limited, is_suspended; /* in any of the runs */
};
struct summary summary_of(const json_t *runs, const json_t *metric);

#endif
