/* bench/cluster/results/drawn.c - see drawn.h. */
#include "bench/cluster/results/drawn.h"
#include "admin/common/json_tools.h"
#include <stdlib.h>
#include <string.h>

static json_t *scenario_field(const json_t *run, const char *name) {
    return json_object_get(json_object_get(run, "scenario"), name);
}

/* A file has a hash, and a built-in scenario has a plain name. A pipe may have held anything. */
static bool has_known_scenario(const json_t *run) {
    const char *name = json_string_value(scenario_field(run, "scenario"));
    return json_object_get(run, "scenario_hash") != NULL ||
           (name != NULL && strchr(name, '/') == NULL);
}

/* All that determines the run's variables and settings, except the seed. The caller frees it. */
static char *experiment_of(const json_t *run) {
    static const char *const fields[] = {"scenario_hash", "version", "commit",      "clock",
                                         "machine",       "kernel",  "cpus_allowed"};
    json_t *given = json_copy(json_object_get(run, "parameters"));
    json_object_del(given, "seed");
    json_t *inputs = json_pack("[o]", given);
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        json_t *value = json_object_get(run, fields[i]);
        json_array_append(inputs, value != NULL ? value : json_null());
    }
    char *text = json_dumps(inputs, JSON_COMPACT | JSON_SORT_KEYS);
    json_decref(inputs);
    return text;
}

/* An option hides the value of a --var of the same name, so any value but a range counts. */
static bool may_be_fixed(const json_t *run, const char *name) {
    const char *given = json_text(json_object_get(run, "parameters"), name, NULL);
    return given != NULL && strchr(given, '~') == NULL;
}

static void differences_add(json_t *names, const json_t *run, json_t *values,
                            const json_t *others) {
    const char *name;
    json_t *value;
    json_object_foreach(values, name, value) {
        if (!json_equal(value, json_object_get(others, name)) && !may_be_fixed(run, name)) {
            json_put_bool(names, name, true);
        }
    }
}

static void repetitions_mark(const json_t *runs) {
    json_t *variables = json_object(), *settings = json_object(), *run;
    const json_t *first = json_array_get(runs, 0);
    size_t i;
    json_array_foreach(runs, i, run) {
        if (!json_equal(scenario_field(run, "seed"), scenario_field(first, "seed"))) {
            differences_add(variables, run, scenario_field(run, "variables"),
                            scenario_field(first, "variables"));
            differences_add(settings, run, json_object_get(run, "settings"),
                            json_object_get(first, "settings"));
        }
        /* The run may have been saved with other repetitions. */
        json_object_update(variables, drawn_names(run, "variables"));
        json_object_update(settings, drawn_names(run, "settings"));
    }
    /* Only a variable can make a setting depend on the seed. */
    for (i = 0; json_object_size(variables) > 0 && i < json_array_size(runs); i++) {
        json_put(json_array_get(runs, i), "drawn",
                 json_pack("{sOsO}", "variables", variables, "settings", settings));
    }
    json_decref(variables);
    json_decref(settings);
}

void drawn_mark(const json_t *runs) {
    json_t *experiments = json_object(), *run, *repetitions;
    const char *key;
    size_t i;
    json_array_foreach(runs, i, run) {
        const bool is_eligible =
            scenario_field(run, "variables") != NULL && has_known_scenario(run);
        char *experiment = is_eligible ? experiment_of(run) : NULL;
        if (experiment != NULL && json_object_get(experiments, experiment) == NULL) {
            json_put(experiments, experiment, json_array());
        }
        json_array_append(json_object_get(experiments, experiment), run);
        free(experiment);
    }
    json_object_foreach(experiments, key, repetitions) {
        repetitions_mark(repetitions);
    }
    json_decref(experiments);
}

json_t *drawn_names(const json_t *run, const char *kind) {
    return json_object_get(json_object_get(run, "drawn"), kind);
}
