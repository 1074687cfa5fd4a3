/* bench/cluster/results/results.c - see results.h. */
#include "bench/cluster/results/results.h"
#include "base/hash.h"
#include "base/plain_text.h"
#include "bench/cluster/results/drawn.h"
#include "bench/common/report.h"
#include <math.h>
#include <string.h>

/* Runs. */

/* The text is interned, so that it lives as long as the strings of any run. */
static const char *exact_text(const json_t *number) {
    static json_t *texts;
    char text[NUMBER_BYTES];
    if (json_is_integer(number)) {
        snprintf(text, sizeof(text), "%lld", json_integer_value(number));
    } else {
        snprintf(text, sizeof(text), "%.15g", json_real_value(number));
    }
    texts = texts != NULL ? texts : json_object();
    if (json_object_get(texts, text) == NULL) {
        json_put_text(texts, text, text);
    }
    return json_text(texts, text, "");
}

/* Returns NULL unless the value is a string, a number or a boolean. */
static const char *scalar_text(const json_t *value) {
    if (json_is_boolean(value)) {
        return json_is_true(value) ? "yes" : "no";
    }
    return json_is_number(value) ? exact_text(value) : json_string_value(value);
}

static bool is_setting_row(const char *name) {
    return strncmp(name, "setting: ", strlen("setting: ")) == 0;
}

bool run_has_settings(const json_t *run) {
    return json_object_get(run, "settings") != NULL;
}

json_t *run_variables(const json_t *run) {
    return json_object_get(json_object_get(run, "scenario"), "variables");
}

void variable_put(json_t *object, const char *name, json_t *value) {
    json_t *key = json_sprintf(VARIABLE_PREFIX "%s", name);
    json_object_set(object, json_string_value(key), value);
    json_decref(key);
}

/* `values` are the run's variables or settings, as `kind` says. */
static const char *drawable_text(const json_t *run, const char *kind, const json_t *values,
                                 const char *name) {
    const bool is_drawn = json_object_get(drawn_names(run, kind), name) != NULL;
    return is_drawn ? "drawn" : scalar_text(json_object_get(values, name));
}

static const char *variable_text(const json_t *run, const char *name) {
    return drawable_text(run, "variables", run_variables(run), name);
}

const char *run_parameter(const json_t *run, const char *name) {
    const char *const texts[] = {
        scalar_text(json_object_get(run, name)),
        scalar_text(json_object_get(json_object_get(run, "parameters"), name)),
        drawable_text(run, "settings", json_object_get(run, "settings"), name),
        scalar_text(json_object_get(json_object_get(run, "options"), name)),
        variable_text(run, name),
        scalar_text(json_object_get(json_object_get(run, "scenario"), name))};
    const char *text = NULL;
    if (strncmp(name, VARIABLE_PREFIX, strlen(VARIABLE_PREFIX)) == 0) {
        text = variable_text(run, name + strlen(VARIABLE_PREFIX));
    } else if (is_setting_row(name)) {
        const json_t *row = json_find_named(json_object_get(run, "rows"), name);
        text = scalar_text(json_object_get(row, "value"));
    }
    for (size_t i = 0; text == NULL && i < sizeof(texts) / sizeof(texts[0]); i++) {
        text = texts[i];
    }
    return text != NULL ? text : "default";
}

const char *run_label(const json_t *run, json_t *axes, const char *except,
                      char label[LABEL_BYTES]) {
    const char *name;
    json_t *unused;
    uint64_t hash = 0;
    label[0] = '\0';
    json_object_foreach(axes, name, unused) {
        const size_t used = strlen(label);
        if (except == NULL || strcmp(name, except) != 0) {
            const char *value = run_parameter(run, name);
            snprintf(label + used, LABEL_BYTES - used, "%s%s=%s", used > 0 ? ", " : "", name,
                     value);
            hash = hash64_seeded(value, strlen(value), hash);
        }
    }
    /* Labels identify points, so those that were truncated must still differ. */
    if (strlen(label) == LABEL_BYTES - 1) {
        char start[LABEL_BYTES - NUMBER_BYTES];
        plain_text_copy_line(start, sizeof(start), label);
        snprintf(label, LABEL_BYTES, "%s... (%016llx)", start, (unsigned long long)hash);
    }
    return label;
}

/* What a reader must know about the run's times, or NULL if they are real. */
static const char *run_clock_note(const json_t *run) {
    const char *clock = json_text(run, "clock", "real");
    if (strcmp(clock, "simulated") == 0) {
        return "Simulated runs report virtual time.";
    }
    if (strcmp(clock, "real") != 0) {
        return "Times marked \"slowed\" are not real time: that clock waits while the CPUs are busy.";
    }
    return NULL;
}

/* Lists the phases in which `field` is positive. */
static const char *phases_with(const json_t *run, const char *field, double from_s,
                               char text[LABEL_BYTES]) {
    json_t *phase;
    size_t i;
    text[0] = '\0';
    json_array_foreach(json_object_get(run, "phases"), i, phase) {
        const size_t used = strlen(text);
        const double seconds = json_fraction(phase, field, 0);
        const double middle_s =
            (json_fraction(phase, "begin_s", 0) + json_fraction(phase, "end_s", 0)) / 2;
        if (seconds > 0 && middle_s >= from_s) {
            snprintf(text + used, LABEL_BYTES - used, "%s%s (%.1f s)", used > 0 ? ", " : "",
                     json_text(phase, "name", ""), seconds);
        }
    }
    return text;
}

const char *run_limited_phases(const json_t *run, double from_s, char text[LABEL_BYTES]) {
    return phases_with(run, "cpu_limited_s", from_s, text);
}

const char *run_suspended_phases(const json_t *run, char text[LABEL_BYTES]) {
    return phases_with(run, "suspended_s", 0, text);
}

/* Runs mostly have their rows in the same order, so the search starts at the previous match. */
static const json_t *row_find(const json_t *rows, const json_t *metric) {
    static size_t previous;
    const json_t *name = json_object_get(metric, "name"), *unit = json_object_get(metric, "unit");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const size_t at = (previous + i) % json_array_size(rows);
        const json_t *row = json_array_get(rows, at);
        if (json_equal(json_object_get(row, "name"), name) &&
            json_equal(json_object_get(row, "unit"), unit)) {
            previous = at;
            return row;
        }
    }
    return NULL;
}

const json_t *run_row(const json_t *run, const json_t *metric) {
    const json_t *row = row_find(json_object_get(run, "rows"), metric);
    return json_is_number(json_object_get(row, "value")) ? row : NULL;
}

bool row_is_cpu_limited(const json_t *row) {
    const bool is_memory = strcmp(json_text(row, "unit", ""), "KiB") == 0 &&
                           strstr(json_text(row, "name", ""), "bytes sent") == NULL;
    return json_flag(row, "cpu_limited") && !is_memory;
}

json_t *runs_of(json_t *document) {
    json_t *runs = json_object_get(document, "runs");
    return json_is_array(runs) ? json_incref(runs) : json_pack("[O]", document);
}

/* Grouping. */

static bool has_rows(const json_t *run) {
    return json_array_size(json_object_get(run, "rows")) > 0;
}

bool runs_differ_in(const json_t *runs, const char *name) {
    const char *first = NULL;
    json_t *run;
    size_t i;
    json_array_foreach(runs, i, run) {
        if (has_rows(run)) {
            first = first != NULL ? first : run_parameter(run, name);
            if (strcmp(first, run_parameter(run, name)) != 0) {
                return true;
            }
        }
    }
    return false;
}

json_t *runs_keys(const json_t *runs, const char *field) {
    json_t *keys = json_object(), *run;
    size_t i;
    json_array_foreach(runs, i, run) {
        json_object_update(keys, json_object_get(run, field));
    }
    return keys;
}

json_t *runs_setting_rows(const json_t *runs) {
    json_t *names = json_object(), *run, *row;
    size_t i, j;
    json_array_foreach(runs, i, run) {
        json_array_foreach(json_object_get(run, "rows"), j, row) {
            if (!run_has_settings(run) && is_setting_row(json_text(row, "name", ""))) {
                json_put_bool(names, json_text(row, "name", ""), true);
            }
        }
    }
    return names;
}

json_t *runs_conditions(const json_t *runs) {
    json_t *names = runs_setting_rows(runs), *run, *value;
    const char *name;
    size_t i;
    json_array_foreach(runs, i, run) {
        json_object_foreach(run_variables(run), name, value) {
            const char *text = variable_text(run, name);
            if (text == NULL || strcmp(run_parameter(run, name), text) == 0) {
                json_object_set(names, name, value);
            } else {
                variable_put(names, name, value);
            }
        }
    }
    json_object_update_new(names, runs_keys(runs, "settings"));
    json_object_update_new(names,
                           json_pack("{snsnsnsnsnsn}", "scenario_hash", "kernel", "cpus_allowed",
                                     "optimised", "version", "setting: machines"));
    return names;
}

/* Whether runs that agree on all axes differ in this parameter. */
static bool parameter_splits(const json_t *runs, json_t *axes, const char *name) {
    json_t *values = json_object(), *run;
    char label[LABEL_BYTES];
    bool is_split = false;
    size_t i;
    json_array_foreach(runs, i, run) {
        if (has_rows(run) && !json_flag(run, "failed")) {
            const char *value = run_parameter(run, name);
            run_label(run, axes, NULL, label);
            is_split |= strcmp(json_text(values, label, value), value) != 0;
            json_put_text(values, label, value);
        }
    }
    json_decref(values);
    return is_split;
}

static json_t *axes_of(const json_t *runs) {
    json_t *axes = json_object(), *candidates = runs_keys(runs, "parameters"), *unused;
    const char *name;
    json_object_update_new(candidates, json_pack("{snsnsn}", "clock", "commit", "machine"));
    json_object_del(candidates, "seed");     /* another seed is a repetition */
    json_object_del(candidates, "simulate"); /* the clock says so */
    json_object_foreach(candidates, name, unused) {
        if (runs_differ_in(runs, name)) {
            json_put_bool(axes, name, true);
        }
    }
    json_decref(candidates);
    /* Many conditions merely follow another axis, as members_max follows the size. */
    json_t *conditions = runs_conditions(runs), *given = json_copy(axes);
    json_object_foreach(conditions, name, unused) {
        if (runs_differ_in(runs, name) && parameter_splits(runs, given, name)) {
            json_put_bool(axes, name, true);
        }
    }
    json_decref(conditions);
    json_decref(given);
    if (json_object_size(axes) == 0) {
        json_put_bool(axes, "nodes", true);
    }
    return axes;
}

/* The simulator is deterministic, so running a seed again yields no new sample. */
static bool is_duplicate(const struct results *results, const json_t *run) {
    char label[LABEL_BYTES];
    const json_t *point =
        json_object_get(results->points, run_label(run, results->axes, NULL, label));
    const json_t *trace = json_object_get(json_object_get(run, "scenario"), "trace_hash");
    json_t *other;
    size_t i;
    json_array_foreach(point, i, other) {
        const json_t *scenario = json_object_get(other, "scenario");
        if (trace != NULL ? json_equal(trace, json_object_get(scenario, "trace_hash"))
                          : json_equal(run, other)) {
            return true;
        }
    }
    return false;
}

static void add_to_point(struct results *results, json_t *run) {
    char label[LABEL_BYTES];
    json_t *row;
    size_t i;
    if (json_object_get(results->points, run_label(run, results->axes, NULL, label)) == NULL) {
        json_put(results->points, label, json_array());
    }
    json_array_append(json_object_get(results->points, label), run);
    json_array_foreach(json_object_get(run, "rows"), i, row) {
        if (row_find(results->metrics, row) == NULL) {
            json_array_append(results->metrics, row);
        }
    }
}

/* Takes ownership of the note, and drops a duplicate. */
static void add_note(struct results *results, json_t *note) {
    for (size_t i = 0; i < json_array_size(results->notes); i++) {
        if (json_equal(json_array_get(results->notes, i), note)) {
            json_decref(note);
            return;
        }
    }
    json_array_append_new(results->notes, note);
}

static void add_run_notes(struct results *results, const json_t *run, size_t number) {
    char label[LABEL_BYTES], phases[LABEL_BYTES];
    const char *phase;
    json_t *reason;
    run_label(run, has_rows(run) ? results->axes : json_object_get(run, "parameters"), NULL, label);
    if (json_flag(run, "failed") && run == results->document) {
        add_note(results, json_string("The run failed."));
    } else if (json_flag(run, "failed")) {
        add_note(results, json_sprintf("Run %zu (%s) failed, and is left out of the statistics.",
                                       number, label));
    }
    if (run_suspended_phases(run, phases)[0] != '\0') {
        add_note(
            results,
            json_sprintf(
                "Warning: run %zu was suspended during %s. Its results from then on are unreliable, so repeat it.",
                number, phases));
    }
    if (run_clock_note(run) != NULL) {
        add_note(results, json_string(run_clock_note(run)));
    }
    if (json_find_named(json_object_get(run, "rows"), OLD_UPDATE_BYTES) != NULL) {
        add_note(results,
                 json_string(
                     "Earlier releases counted unrelated gossip as traffic per update. --all "
                     "shows their result as \"all gossip per update\"; repeat those runs for the "
                     "corrected one."));
    }
    if (json_is_false(json_object_get(run, "optimised"))) {
        add_note(results, json_string("The benchmark was built without optimization."));
    }
    json_object_foreach(json_object_get(run, "skipped"), phase, reason) {
        add_note(results, json_sprintf("The phase %s was skipped: %s.", phase,
                                       json_text(json_object_get(run, "skipped"), phase, "")));
    }
}

/* The number of runs in which the CPUs limited each phase. */
static json_t *limited_counts(const json_t *runs) {
    json_t *counts = json_object(), *run, *phase;
    size_t i, j;
    json_array_foreach(runs, i, run) {
        json_array_foreach(json_object_get(run, "phases"), j, phase) {
            const char *name = json_text(phase, "name", "");
            if (json_fraction(phase, "cpu_limited_s", 0) > 0) {
                json_put_u64(counts, name, (uint64_t)json_number(counts, name, 0) + 1);
            }
        }
    }
    return counts;
}

static void add_cpu_notes(struct results *results) {
    const size_t runs = json_array_size(results->runs);
    json_t *counts = limited_counts(results->runs), *count;
    char phases[LABEL_BYTES];
    const char *phase;
    if (runs == 1 && json_object_size(counts) > 0) {
        add_note(results,
                 json_sprintf("Warning: the CPUs limited the run during %s.",
                              run_limited_phases(json_array_get(results->runs, 0), 0, phases)));
    } else {
        json_object_foreach(counts, phase, count) {
            add_note(results,
                     json_sprintf("The %s phase was limited by the CPUs in %lld of %zu runs.",
                                  phase, json_integer_value(count), runs));
        }
    }
    json_decref(counts);
}

static void add_settings_note(struct results *results) {
    const char *label;
    json_t *runs;
    json_object_foreach(results->points, label, runs) {
        if (json_array_size(runs) > 1 && !run_has_settings(json_array_get(runs, 0))) {
            add_note(
                results,
                json_string("Releases before 0.5.0 recorded only a few options, and not --set. "
                            "Check that the runs that were combined had the same command line."));
        }
    }
}

static void add_drawn_note(struct results *results) {
    json_t *drawn = json_object(), *unused;
    char names[LABEL_BYTES] = "", whole[LABEL_BYTES];
    const char *name;
    for (size_t i = 0; i < json_array_size(results->runs); i++) {
        json_object_update(drawn, drawn_names(json_array_get(results->runs, i), "variables"));
    }
    json_object_foreach(drawn, name, unused) {
        const size_t used = strlen(names);
        snprintf(names + used, sizeof(names) - used, "%s%s", used > 0 ? ", " : "", name);
    }
    if (names[0] != '\0') {
        plain_text_copy_line(whole, sizeof(whole), names); /* without a truncated character */
        add_note(
            results,
            json_sprintf(
                "The spread includes the effect of the values that the scenario draws from each seed: %s.",
                whole));
    }
    json_decref(drawn);
}

struct results results_open(json_t *document, json_t *axes) {
    struct results results = {.document = json_incref(document),
                              .runs = runs_of(document),
                              .points = json_object(),
                              .metrics = json_array(),
                              .notes = json_array()};
    drawn_mark(results.runs);
    results.axes = axes != NULL ? json_incref(axes) : axes_of(results.runs);
    const size_t count = json_array_size(results.runs);
    const size_t planned = (size_t)json_number(document, "planned", 0);
    if (count < planned) {
        add_note(&results, json_sprintf("Only %zu of %zu planned runs finished.", count, planned));
    }
    for (size_t i = 0; i < count; i++) {
        json_t *run = json_array_get(results.runs, i);
        add_run_notes(&results, run, i + 1);
        if (is_duplicate(&results, run)) {
            add_note(&results, json_string("Duplicate runs, including simulations with the same "
                                           "seed, count once in the statistics."));
        } else if (!json_flag(run, "failed") || run == document) {
            add_to_point(&results, run);
        }
    }
    add_settings_note(&results);
    add_drawn_note(&results);
    add_cpu_notes(&results);
    return results;
}

void results_close(struct results *results) {
    json_decref(results->document);
    json_decref(results->runs);
    json_decref(results->axes);
    json_decref(results->points);
    json_decref(results->metrics);
    json_decref(results->notes);
}

json_t *results_counted_runs(const struct results *results) {
    json_t *all = json_array(), *runs;
    const char *label;
    json_object_foreach(results->points, label, runs) {
        json_array_extend(all, runs);
    }
    return all;
}

/* Metrics. */

struct summary summary_of(const json_t *runs, const json_t *metric) {
    struct summary summary = {0};
    json_t *samples = json_array();
    for (size_t i = 0; i < json_array_size(runs); i++) {
        const json_t *row = run_row(json_array_get(runs, i), metric);
        if (row != NULL) {
            json_array_append(samples, json_object_get(row, "value"));
            summary.is_cpu_limited |= row_is_cpu_limited(row);
            summary.is_suspended |= json_flag(row, "suspended");
        }
    }
    double *values = report_sorted(samples);
    if (values != NULL) {
        summary.count = json_array_size(samples);
        summary.least = values[0];
        summary.median = (values[(summary.count - 1) / 2] + values[summary.count / 2]) / 2;
        summary.most = values[summary.count - 1];
    }
    free(values);
    json_decref(samples);
    return summary;
}
