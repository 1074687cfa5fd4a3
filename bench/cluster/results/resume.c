/* bench/cluster/results/resume.c - see resume.h. */
#include "bench/cluster/results/resume.h"
#include "bench/cluster/results/input.h"
#include "bench/cluster/results/request.h"
#include "bench/cluster/results/results.h"
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#define ADVICE "save this sweep under another name, and merge the files with --read"

/* Runs that differ in any of these would not be averaged. */
static const char *const conditions[] = {"scenario_hash", "version", "commit",      "optimised",
                                         "machine",       "kernel",  "cpus_allowed"};

json_t *resume_combinations(const struct sweep_plan *plan) {
    json_t *combinations = json_array(), *run;
    size_t i;
    json_array_foreach(plan->dry_runs, i, run) {
        json_t *own = json_pack("{sOsO}", "parameters", json_object_get(run, "parameters"), "clock",
                                json_object_get(run, "clock"));
        for (size_t j = 0; j < sizeof(conditions) / sizeof(conditions[0]); j++) {
            json_put(own, conditions[j], json_incref(json_object_get(run, conditions[j])));
        }
        json_array_append_new(combinations, own);
    }
    return combinations;
}

static bool fields_match(json_t *saved, json_t *wanted, const char *path) {
    json_t *names = json_copy(wanted), *unused;
    const char *name;
    bool is_same = true;
    json_object_update(names, saved);
    json_object_del(names, "parameters");
    json_object_foreach(names, name, unused) {
        const char *was = run_parameter(saved, name), *is = run_parameter(wanted, name);
        is_same = is_same &&
                  (strcmp(was, is) == 0 ||
                   request_error("--resume: %s is from a different sweep, in which %s was '%s' "
                                 "instead of '%s'; " ADVICE,
                                 path, name, was, is));
    }
    json_decref(names);
    return is_same;
}

static bool combinations_match(const json_t *saved, const json_t *wanted, const char *path) {
    if (!json_is_array(saved)) {
        return request_error("--resume: %s is from a single run, from --read, or from a release "
                             "without --resume; " ADVICE,
                             path);
    }
    if (json_array_size(saved) != json_array_size(wanted)) {
        return request_error("--resume: %s is from a different sweep, whose number of combinations "
                             "was %zu instead of %zu; " ADVICE,
                             path, json_array_size(saved), json_array_size(wanted));
    }
    bool is_same = true;
    for (size_t i = 0; is_same && i < json_array_size(wanted); i++) {
        json_t *one = json_array_get(saved, i), *other = json_array_get(wanted, i);
        is_same = fields_match(json_object_get(one, "parameters"),
                               json_object_get(other, "parameters"), path) &&
                  fields_match(one, other, path);
    }
    return is_same;
}

static bool indexes_check(const json_t *runs, const struct sweep_plan *plan, const char *path) {
    bool is_taken[RUNS_MAX] = {};
    size_t needed = 0, i;
    json_t *run;
    json_array_foreach(runs, i, run) {
        const int64_t index = json_number(run, RESUME_INDEX, -1);
        if (index < 0 || index >= RUNS_MAX || is_taken[index]) {
            return request_error("--resume: %s: run %zu needs a unique " RESUME_INDEX "; " ADVICE,
                                 path, i + 1);
        }
        is_taken[index] = true;
        needed = (size_t)index < needed ? needed : (size_t)index + 1;
    }
    return needed <= plan->runs ||
           request_error("--resume: %s has more repetitions than this sweep; use --repeat %zu",
                         path, (needed + plan->points - 1) / plan->points);
}

json_t *resume_load(const struct sweep_plan *plan, const char *path) {
    struct stat status;
    if (stat(path, &status) != 0 && errno == ENOENT) {
        request_error("%s does not exist yet, so the sweep starts from the beginning", path);
        return json_array();
    }
    if (stat(path, &status) == 0 && !S_ISREG(status.st_mode)) {
        request_error("--resume: %s is not a regular file", path);
        return NULL;
    }
    json_t *document = input_load(path);
    if (document == NULL) {
        return NULL;
    }
    json_t *wanted = resume_combinations(plan), *runs = runs_of(document);
    if (!combinations_match(json_object_get(document, RESUME_COMBINATIONS), wanted, path) ||
        !indexes_check(runs, plan, path)) {
        json_decref(runs);
        runs = NULL;
    }
    json_decref(wanted);
    json_decref(document);
    return runs;
}
