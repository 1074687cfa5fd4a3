/* bench/cluster/results/request.h - the part of the command line that selects the runs, and says
 * where their results go. options.c fills it in before any thread starts. */
#ifndef BENCH_CLUSTER_RESULTS_REQUEST_H
#define BENCH_CLUSTER_RESULTS_REQUEST_H

#include "admin/common/json_tools.h"

enum { RUNS_MAX = 1000 };
enum format { FORMAT_JSON, FORMAT_CSV, FORMAT_HTML, FORMAT_SVG, FORMATS };

extern struct results_request {
    const char *paths[FORMATS]; /* NULL: not wanted */
    json_t *metrics;            /* the text of each --metric */
    bool shows_all, is_json, is_dry_run, is_simulated, is_reading, is_comparing, is_resuming;
    uint32_t repeat, jobs; /* 0: not given */
    char **files;          /* to read or compare */
    int files_count;
    json_t *sweeps;    /* each "NAME=A,B,C" */
    json_t *arguments; /* those that describe a run, each "--NAME" or "--NAME=VALUE" */
    json_t *options;   /* the value of every option of a run; a boolean if it takes none */
} results_request;

void request_add_sweep(const char *text);
void request_add_metric(const char *text);
/* `value` is NULL for an option that takes none. */
void request_add_argument(const char *name, const char *value);
/* The last value given for an option, or NULL. */
const char *request_argument(const char *name);
/* A new object with the options, settings and variables that were given, without secrets. */
json_t *request_parameters(void);

/* Whether the name is that of a node's setting. */
bool request_is_setting(const char *name);
/* Whether reports show only the main results. */
bool request_is_summary(void);
bool request_is_sweep(void);
/* Whether this process starts nodes, rather than running other processes or reading files. */
bool request_starts_nodes(void);
/* Returns false, with the reason on stderr, if the options contradict each other. */
bool request_check(void);

/* Prints a line on stderr. Always returns false. */
__attribute__((format(printf, 1, 2))) bool request_error(const char *format, ...);

#endif
