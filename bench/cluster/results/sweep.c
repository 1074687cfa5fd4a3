/* bench/cluster/results/sweep.c - runs every combination of the swept values. See commands.h.
 *
 * Each run is a new process, so it inherits no heap or sockets, and its crash loses nothing else.
 * All combinations run once before any is repeated. A temporary disturbance of the machine then
 * shows as spread rather than as a trend, and an interrupted sweep still has whole curves. */
#include "base/clock.h"
#include "bench/cluster/results/child.h"
#include "bench/cluster/results/commands.h"
#include "bench/cluster/results/output.h"
#include "bench/cluster/results/request.h"
#include "henge/config.h"
#include <math.h>
#include <string.h>

static const char self[] = "/proc/self/exe";

static bool is_setting(const char *name) {
    const char *closest = henge_config_suggest(name, NULL);
    return closest != NULL && strcmp(closest, name) == 0;
}

/* Appends the argument that gives `name` this value. */
static bool argument_add(json_t *arguments, const char *name, const char *value) {
    const json_t *option = json_object_get(results_request.options, name);
    json_t *argument;
    if (json_is_true(option)) {
        return request_error("--sweep %s cannot be combined with --%s", name, name);
    }
    if (json_is_false(option)) {
        if (strcmp(value, "yes") != 0) {
            return strcmp(value, "no") == 0 || request_error("--sweep %s: use no and yes", name);
        }
        argument = json_sprintf("--%s", name);
    } else if (option != NULL) {
        argument = json_sprintf("--%s=%s", name, value);
    } else {
        argument = json_sprintf("--%s=%s=%s", is_setting(name) ? "set" : "var", name, value);
    }
    return json_array_append_new(arguments, argument) == 0;
}

/* Adds "NAME=A,B,C" to the axes, as NAME -> [A, B, C]. */
static bool axis_parse(json_t *axes, const char *text) {
    const size_t name_length = strcspn(text, "=");
    char name[LABEL_BYTES];
    snprintf(name, sizeof(name), "%.*s", (int)name_length, text);
    if (json_object_get(axes, name) != NULL) {
        return request_error("--sweep: %s is given twice", name);
    }
    json_t *values = json_array();
    bool is_valid =
        json_object_set_new(axes, name, values) == 0 && name_length > 0 && text[name_length] == '=';
    for (const char *at = text + name_length; is_valid && *at != '\0';) {
        const size_t length = strcspn(++at, ",");
        is_valid = length > 0 && json_array_append_new(values, json_stringn(at, length)) == 0;
        at += length;
    }
    return is_valid || request_error("--sweep: '%s' does not have the form NAME=A,B,C", text);
}

struct sweep {
    json_t *axes;
    size_t points, runs;
    bool has_scenario;
    json_t *finished; /* the runs so far */
};

static bool sweep_parse(struct sweep *sweep) {
    const char *name;
    json_t *text, *values;
    size_t i;
    json_array_foreach(results_request.sweeps, i, text) {
        if (!axis_parse(sweep->axes, json_string_value(text))) {
            return false;
        }
    }
    sweep->has_scenario =
        request_argument("scenario") != NULL || json_object_get(sweep->axes, "scenario") != NULL;
    sweep->points = 1;
    sweep->runs = results_request.repeat > 0 ? results_request.repeat : 1;
    json_object_foreach(sweep->axes, name, values) {
        if (json_object_get(results_request.options, name) == NULL && !is_setting(name) &&
            !sweep->has_scenario) {
            const char *closest = henge_config_suggest(name, NULL);
            return request_error(
                "--sweep: %s is not an option, a setting or a scenario variable; try %s", name,
                closest != NULL ? closest : "--help");
        }
        sweep->points *= json_array_size(values);
        sweep->runs *= json_array_size(values);
        if (sweep->runs > RUNS_MAX) {
            return request_error(
                "a sweep can have at most %d runs; split it, and merge the results with --read",
                RUNS_MAX);
        }
    }
    return true;
}

/* A run without results, which has only its swept values. The last axis varies fastest. */
static json_t *placeholder_create(const struct sweep *sweep, size_t index) {
    json_t *parameters = json_object(), *values;
    const char *name;
    size_t combinations = 1; /* of the axes so far */
    json_object_foreach(sweep->axes, name, values) {
        combinations *= json_array_size(values);
        json_object_set(
            parameters, name,
            json_array_get(values, index * combinations / sweep->points % json_array_size(values)));
    }
    return json_pack("{sos[]}", "parameters", parameters, "rows");
}

/* Repetitions count on from the point's first seed, which its scenario may have chosen. */
static unsigned long long repetition_seed(const struct sweep *sweep, size_t index) {
    const json_t *first = json_array_get(sweep->finished, index % sweep->points);
    const char *given = request_argument("seed");
    unsigned long long seed =
        (unsigned long long)json_number(json_object_get(first, "scenario"), "seed", 0);
    if (seed == 0) { /* that run failed without a report */
        seed = strtoull(run_parameter(first, "seed"), NULL, 10);
    }
    if (seed == 0) {
        seed = given != NULL ? strtoull(given, NULL, 10) : 1;
    }
    return (seed - 1 + index / sweep->points) % UINT32_MAX + 1;
}

/* Returns the exit code. Without `run_out`, the run is only checked. */
static int run_execute(const struct sweep *sweep, size_t index, const json_t *placeholder,
                       json_t **run_out) {
    json_t *arguments = json_pack("[s]", run_out != NULL ? "--json" : "--dry-run"), *value;
    const char *name;
    bool is_valid = true;
    json_array_extend(arguments, results_request.arguments);
    if (sweep->has_scenario && index >= sweep->points) {
        json_array_append_new(arguments,
                              json_sprintf("--seed=%llu", repetition_seed(sweep, index)));
    }
    json_object_foreach(json_object_get(placeholder, "parameters"), name, value) {
        is_valid = is_valid && argument_add(arguments, name, json_string_value(value));
    }
    const int code = is_valid ? child_run(self, arguments, run_out) : 2;
    json_decref(arguments);
    return code;
}

/* Finds a bad value or a size that does not fit now, rather than hours into the sweep. */
static int sweep_check(const struct sweep *sweep) {
    char label[LABEL_BYTES];
    int code = 0;
    for (size_t index = 0; code == 0 && index < sweep->points; index++) {
        json_t *placeholder = placeholder_create(sweep, index);
        code = run_execute(sweep, index, placeholder, NULL);
        if (code != 0 && sweep->points > 1) {
            request_error("nothing was run, because %s is not possible",
                          run_label(placeholder, sweep->axes, NULL, label));
        }
        json_decref(placeholder);
    }
    return code;
}

static void progress_show(const struct sweep *sweep, size_t index, const json_t *placeholder,
                          uint64_t begin_ns) {
    char label[LABEL_BYTES];
    fprintf(stderr, "Run %zu of %zu%s%s", index + 1, sweep->runs,
            json_object_size(sweep->axes) > 0 ? ": " : "",
            run_label(placeholder, sweep->axes, NULL, label));
    /* Sizes differ too much in duration for an estimate before each has run once. */
    if (index >= sweep->points) {
        const double run_s = (double)(clock_monotonic_ns() - begin_ns) / NS_PER_S / (double)index;
        fprintf(stderr, " (about %.0f min left)", ceil(run_s * (double)(sweep->runs - index) / 60));
    }
    fputc('\n', stderr);
}

/* Appends the run to the document, and saves that. Returns false if the run failed. */
static bool run_keep(json_t *document, json_t *run, int code) {
    json_t *runs = json_object_get(document, "runs");
    const bool has_failed = code != 0 || json_array_size(json_object_get(run, "rows")) == 0;
    json_put_bool(run, "failed", has_failed);
    json_put_u64(run, "exit_code", (uint64_t)code);
    json_array_append(runs, run);
    if (has_failed) {
        request_error("run %zu failed with exit code %d", json_array_size(runs), code);
    }
    struct results results = results_open(document, NULL);
    (void)output_save(&results); /* the next save may succeed, and includes this run */
    results_close(&results);
    return !has_failed;
}

static int sweep_run(const struct sweep *sweep) {
    json_t *document = json_pack("{sssisO}", "bench", "cluster", "planned", (int)sweep->runs,
                                 "runs", sweep->finished);
    const uint64_t begin_ns = clock_monotonic_ns();
    bool is_good = true;
    child_catch_signals();
    for (size_t index = 0; index < sweep->runs && child_interruption() == 0; index++) {
        json_t *placeholder = placeholder_create(sweep, index), *run = NULL;
        progress_show(sweep, index, placeholder, begin_ns);
        const int code = run_execute(sweep, index, placeholder, &run);
        if (code == 0 || child_interruption() == 0) {
            is_good &= run_keep(document, run != NULL ? run : placeholder, code);
        }
        json_decref(run);
        json_decref(placeholder);
    }
    /* If no run has finished, earlier files of the same names are worth more than empty ones. */
    if (json_array_size(sweep->finished) > 0) {
        is_good &= output_summarize(document);
    }
    json_decref(document);
    if (child_interruption() != 0) {
        return 128 + child_interruption();
    }
    return is_good ? 0 : 1;
}

int command_sweep(void) {
    struct sweep sweep = {.axes = json_object(), .finished = json_array()};
    int code = sweep_parse(&sweep) ? sweep_check(&sweep) : 2;
    if (code == 0 && !results_request.is_dry_run) {
        code = sweep_run(&sweep);
    }
    json_decref(sweep.axes);
    json_decref(sweep.finished);
    return code;
}
