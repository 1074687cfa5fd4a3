/* bench/cluster/results/sweep_plan.c - see sweep_plan.h. */
#include "bench/cluster/results/sweep_plan.h"
#include "bench/cluster/results/child.h"
#include "bench/cluster/results/request.h"
#include "bench/cluster/results/results.h"
#include "henge/config.h"
#include <string.h>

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
        argument =
            json_sprintf("--%s=%s=%s", request_is_setting(name) ? "set" : "var", name, value);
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

static bool plan_parse(struct sweep_plan *plan) {
    const char *name;
    json_t *text, *values;
    size_t i;
    json_array_foreach(results_request.sweeps, i, text) {
        if (!axis_parse(plan->axes, json_string_value(text))) {
            return false;
        }
    }
    plan->has_scenario =
        request_argument("scenario") != NULL || json_object_get(plan->axes, "scenario") != NULL;
    plan->points = 1;
    plan->runs = results_request.repeat > 0 ? results_request.repeat : 1;
    json_object_foreach(plan->axes, name, values) {
        if (json_object_get(results_request.options, name) == NULL && !request_is_setting(name) &&
            !plan->has_scenario) {
            const char *closest = henge_config_suggest(name, NULL);
            return request_error(
                "--sweep: %s is not an option, a setting or a scenario variable; try %s", name,
                closest != NULL ? closest : "--help");
        }
        plan->points *= json_array_size(values);
        plan->runs *= json_array_size(values);
        if (plan->runs > RUNS_MAX) {
            return request_error(
                "a sweep can have at most %d runs; split it, and merge the results with --read",
                RUNS_MAX);
        }
    }
    return true;
}

json_t *sweep_plan_placeholder(const struct sweep_plan *plan, size_t index) {
    json_t *parameters = json_object(), *values;
    const char *name;
    size_t combinations = 1; /* of the axes so far */
    json_object_foreach(plan->axes, name, values) {
        combinations *= json_array_size(values);
        json_object_set(
            parameters, name,
            json_array_get(values, index * combinations / plan->points % json_array_size(values)));
    }
    return json_pack("{sos[]}", "parameters", parameters, "rows");
}

/* Returns NULL, with the reason on stderr, if a swept value does not suit its option. */
static json_t *combination_arguments(const struct sweep_plan *plan, size_t index) {
    json_t *arguments = json_pack("[s]", "--json"), *value;
    json_t *placeholder = sweep_plan_placeholder(plan, index);
    const char *name;
    json_array_extend(arguments, results_request.arguments);
    json_object_foreach(json_object_get(placeholder, "parameters"), name, value) {
        if (arguments != NULL && !argument_add(arguments, name, json_string_value(value))) {
            json_decref(arguments);
            arguments = NULL;
        }
    }
    json_decref(placeholder);
    return arguments;
}

/* Repetitions count on from the combination's first seed, which its scenario may have chosen. */
json_t *sweep_plan_arguments(const struct sweep_plan *plan, size_t index) {
    json_t *arguments = combination_arguments(plan, index);
    if (plan->has_scenario && index >= plan->points) {
        const json_t *dry_run = json_array_get(plan->dry_runs, index % plan->points);
        const unsigned long long seed = (unsigned long long)json_number(dry_run, "seed", 1);
        json_array_append_new(
            arguments,
            json_sprintf("--seed=%llu", (seed - 1 + index / plan->points) % UINT32_MAX + 1));
    }
    return arguments;
}

/* Returns the exit code. */
static int combination_check(struct sweep_plan *plan, size_t index) {
    json_t *arguments = combination_arguments(plan, index);
    struct child_exit child = {.code = 1};
    if (arguments == NULL) {
        return 2;
    }
    json_append_text(arguments, "--dry-run");
    if (child_start(arguments, index)) {
        (void)child_collect(true, &child);
    }
    json_decref(arguments);
    const bool has_output = json_array_append_new(plan->dry_runs, child.output) == 0;
    return child.code == 0 && !has_output ? 1 : child.code;
}

int sweep_plan_open(struct sweep_plan *plan) {
    char label[LABEL_BYTES];
    *plan = (struct sweep_plan){.axes = json_object(), .dry_runs = json_array()};
    int code = plan_parse(plan) ? 0 : 2;
    for (size_t index = 0; code == 0 && index < plan->points; index++) {
        code = combination_check(plan, index);
        if (code != 0 && plan->points > 1) {
            json_t *placeholder = sweep_plan_placeholder(plan, index);
            request_error("nothing was run, because %s is not possible",
                          run_label(placeholder, plan->axes, NULL, label));
            json_decref(placeholder);
        }
    }
    return code;
}

void sweep_plan_close(struct sweep_plan *plan) {
    json_decref(plan->axes);
    json_decref(plan->dry_runs);
}
