/* bench/cluster/results/compare.c - merges or compares saved results. See commands.h. */
#include "bench/cluster/results/commands.h"
#include "bench/cluster/results/formats.h"
#include "bench/cluster/results/input.h"
#include "bench/cluster/results/output.h"
#include "bench/cluster/results/request.h"
#include <string.h>

static bool file_open(const char *path, struct results *results_out) {
    json_t *document = input_load(path);
    if (document == NULL) {
        return false;
    }
    *results_out = results_open(document, NULL);
    json_decref(document);
    return true;
}

int command_read(void) {
    json_t *merged = merged_create();
    bool is_good = true;
    for (int i = 0; is_good && i < results_request.files_count; i++) {
        json_t *document = input_load(results_request.files[i]);
        is_good = document != NULL;
        if (is_good) {
            merged_add(merged, document);
            json_decref(document);
        }
    }
    is_good = is_good && output_summarize(merged);
    json_decref(merged);
    return is_good ? 0 : 1;
}

/* Finds a run of each side at the same point. */
static bool pair_find(const struct results sides[2], const json_t *pair_out[2]) {
    const char *label;
    json_t *runs;
    json_object_foreach(sides[0].points, label, runs) {
        pair_out[0] = json_array_get(runs, 0);
        pair_out[1] = json_array_get(json_object_get(sides[1].points, label), 0);
        if (pair_out[1] != NULL) {
            return true;
        }
    }
    request_error("the files have no successful runs with the same parameters; use --read to see "
                  "them together");
    return false;
}

/* Returns a new object whose keys name what could explain a change in the results. */
static json_t *differences_find(const json_t *const pair[2]) {
    json_t *names = json_pack("{snsnsnsn}", "clock", "commit", "machine", "kernel"), *unused;
    json_t *runs = json_pack("[OO]", pair[0], pair[1]), *differences = json_object();
    const char *name;
    if (run_has_settings(pair[0]) && run_has_settings(pair[1])) {
        json_object_update_new(names, runs_keys(runs, "parameters"));
        json_object_update_new(names, runs_conditions(runs));
    } else {
        json_put_bool(names, "nodes", true);
        json_object_update_new(names, runs_setting_rows(runs));
    }
    json_object_del(names, "file");
    json_object_del(names, "seed"); /* varies between repetitions */
    json_object_foreach(names, name, unused) {
        if (strcmp(run_parameter(pair[0], name), run_parameter(pair[1], name)) != 0) {
            json_put_bool(differences, name, true);
        }
    }
    json_decref(runs);
    json_decref(names);
    return differences;
}

static void differences_note(json_t *notes, const json_t *const pair[2], json_t *differences) {
    const char *name;
    json_t *unused;
    if (!run_has_settings(pair[0]) || !run_has_settings(pair[1])) {
        json_array_append_new(notes,
                              json_string("Most options and settings were not compared, because "
                                          "earlier releases did not record them."));
    }
    json_object_foreach(differences, name, unused) {
        json_array_append_new(notes, json_sprintf("The files differ in %s: '%s' and '%s'.", name,
                                                  run_parameter(pair[0], name),
                                                  run_parameter(pair[1], name)));
    }
}

/* A legend has little space, and many settings merely follow another one. So a caption names the
 * differences on the command line, or else the first other difference, or else the file. */
static void captions_choose(struct comparison *comparison, const json_t *const pair[2],
                            json_t *differences) {
    json_t *chosen = json_object(), *unused;
    const char *name, *fallback = NULL;
    json_object_foreach(differences, name, unused) {
        if (strcmp(name, "clock") == 0) {
            continue; /* an axis, so the legend has it anyway */
        }
        fallback = fallback != NULL ? fallback : name;
        if (json_object_get(json_object_get(pair[0], "parameters"), name) != NULL ||
            json_object_get(json_object_get(pair[1], "parameters"), name) != NULL) {
            json_put_bool(chosen, name, true);
        }
    }
    if (json_object_size(chosen) == 0) {
        json_put_bool(chosen, fallback != NULL ? fallback : "file", true);
    }
    for (int side = 0; side < 2; side++) {
        run_label(pair[side], chosen, NULL, comparison->captions[side]);
    }
    comparison->differences = chosen;
}

/* In charts and saved files, a comparison is a sweep with the file as one more axis. */
static bool comparison_write(const struct results sides[2], const json_t *const pair[2]) {
    json_t *merged = merged_create(), *axes = json_copy(sides[0].axes), *run;
    size_t i;
    for (int side = 0; side < 2; side++) {
        json_array_foreach(sides[side].runs, i, run) {
            json_put_text(json_object_get(run, "parameters"), "file", results_request.files[side]);
        }
        merged_add(merged, sides[side].document);
    }
    json_put_bool(axes, "file", true);
    if (strcmp(run_parameter(pair[0], "clock"), run_parameter(pair[1], "clock")) != 0) {
        json_put_bool(axes, "clock", true);
    }
    struct results both = results_open(merged, axes);
    struct comparison comparison = {.sides = sides};
    json_t *differences = differences_find(pair);
    differences_note(both.notes, pair, differences);
    captions_choose(&comparison, pair, differences);
    json_decref(differences);
    both.comparison = &comparison;
    if (!results_request.is_json) {
        table_write_comparison(stdout, sides);
    }
    const bool is_written = output_finish(&both);
    results_close(&both);
    json_decref(comparison.differences);
    json_decref(axes);
    json_decref(merged);
    return is_written;
}

int command_compare(void) {
    struct results files[2] = {0}, sides[2] = {0};
    const json_t *pair[2];
    bool is_good = file_open(results_request.files[0], &files[0]) &&
                   file_open(results_request.files[1], &files[1]);
    if (is_good) {
        json_t *axes = json_copy(files[0].axes);
        json_object_update(axes, files[1].axes);
        sides[0] = results_open(files[0].document, axes);
        sides[1] = results_open(files[1].document, axes);
        json_decref(axes);
        is_good = pair_find(sides, pair) && comparison_write(sides, pair);
    }
    for (int side = 0; side < 2; side++) {
        results_close(&sides[side]);
        results_close(&files[side]);
    }
    return is_good ? 0 : 1;
}
