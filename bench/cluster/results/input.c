/* bench/cluster/results/input.c - see input.h. */
#include "bench/cluster/results/input.h"
#include "bench/cluster/results/json_file.h"
#include "bench/cluster/results/request.h"
#include "bench/cluster/results/results.h"
#include <string.h>

json_t *merged_create(void) {
    return json_pack("{sssis[]}", "bench", "cluster", "planned", 0, "runs");
}

void merged_add(json_t *merged, json_t *document) {
    json_t *runs = runs_of(document);
    const int64_t planned = json_number(document, "planned", (int64_t)json_array_size(runs));
    json_put_u64(merged, "planned",
                 (uint64_t)json_number(merged, "planned", 0) + (uint64_t)planned);
    json_array_extend(json_object_get(merged, "runs"), runs);
    json_decref(runs);
}

struct field {
    const char *name; /* NULL ends a list */
    json_type type;
    const struct field *element; /* the fields of the objects in an array */
};

static const struct field row_fields[] = {
    {"name", JSON_STRING, NULL},      {"value", JSON_REAL, NULL},     {"unit", JSON_STRING, NULL},
    {"cpu_limited", JSON_TRUE, NULL}, {"suspended", JSON_TRUE, NULL}, {0}};
static const struct field phase_fields[] = {
    {"cpu_limited_s", JSON_REAL, NULL}, {"suspended_s", JSON_REAL, NULL}, {0}};
static const struct field sample_fields[] = {{"at_s", JSON_REAL, NULL}, {0}};
static const struct field run_fields[] = {
    {"rows", JSON_ARRAY, row_fields},        {"phases", JSON_ARRAY, phase_fields},
    {"timeline", JSON_ARRAY, sample_fields}, {"parameters", JSON_OBJECT, NULL},
    {"options", JSON_OBJECT, NULL},          {"settings", JSON_OBJECT, NULL},
    {"scenario", JSON_OBJECT, NULL},         {"failed", JSON_TRUE, NULL},
    {"measures_version", JSON_REAL, NULL},   {0}};

static const char *type_name(json_type type) {
    static const char *const names[] = {
        [JSON_OBJECT] = "an object", [JSON_ARRAY] = "an array", [JSON_STRING] = "a string",
        [JSON_INTEGER] = "a number", [JSON_REAL] = "a number",  [JSON_TRUE] = "a boolean",
        [JSON_FALSE] = "a boolean",  [JSON_NULL] = "null"};
    return names[type];
}

static bool type_check(const json_t *value, json_type type, const char *place) {
    const char *found = type_name(json_typeof(value));
    return strcmp(found, type_name(type)) == 0 ||
           request_error("%s must be %s, but is %s", place, type_name(type), found);
}

/* Any field may be absent or null. `place` names the object in an error message. */
/* NOLINTNEXTLINE(misc-no-recursion): the lists have two levels */
static bool fields_check(const json_t *object, const struct field *fields, const char *place) {
    char inner[LABEL_BYTES];
    bool is_valid = type_check(object, JSON_OBJECT, place);
    for (const struct field *field = fields; is_valid && field->name != NULL; field++) {
        const json_t *value = json_object_get(object, field->name);
        snprintf(inner, sizeof(inner), "%.900s, %s", place, field->name);
        is_valid = value == NULL || json_is_null(value) || type_check(value, field->type, inner);
        for (size_t i = 0; is_valid && field->element != NULL && i < json_array_size(value); i++) {
            snprintf(inner, sizeof(inner), "%.900s, %s[%zu]", place, field->name, i);
            is_valid = fields_check(json_array_get(value, i), field->element, inner);
        }
    }
    return is_valid;
}

/* Earlier releases recorded only the rows, and had only the real clock. */
static bool run_upgrade(json_t *run, const char *place) {
    json_t *rows = json_object_get(run, "rows"), *row;
    size_t i;
    json_array_foreach(rows, i, row) {
        json_put_text(row, "unit", json_text(row, "unit", "")); /* scripts drop empty strings */
        if (json_number(run, "measures_version", 1) < 2 &&
            strcmp(json_text(row, "name", ""), "scenario: update_bytes") == 0) {
            json_put_text(row, "name", OLD_UPDATE_BYTES);
        }
    }
    if (json_is_object(json_object_get(run, "parameters"))) {
        return true;
    }
    const long long nodes = json_number(json_array_get(rows, 0), "n", 0);
    json_put(run, "parameters", json_pack("{so}", "nodes", json_sprintf("%lld", nodes)));
    json_put_text(run, "clock", json_text(run, "clock", "real"));
    return nodes > 0 || json_array_size(rows) == 0 ||
           request_error("%s, rows[0], n must be the number of nodes", place);
}

static bool reject_foreign(const char *path) {
    return request_error("%s was not written by this benchmark's --output or --json", path);
}

static bool runs_accept(json_t *document, const char *path) {
    json_t *runs = runs_of(document);
    char place[LABEL_BYTES];
    bool is_valid = true;
    for (size_t i = 0; is_valid && i < json_array_size(runs); i++) {
        json_t *run = json_array_get(runs, i);
        snprintf(place, sizeof(place), "%.800s: run %zu", path, i + 1);
        is_valid = json_is_array(json_object_get(run, "rows"))
                       ? fields_check(run, run_fields, place) && run_upgrade(run, place)
                       : reject_foreign(path);
    }
    json_decref(runs);
    return is_valid;
}

json_t *input_load(const char *path) {
    json_t *documents = json_file_load(path);
    if (documents == NULL) {
        return NULL;
    }
    const size_t count = json_array_size(documents);
    json_t *merged = merged_create();
    bool is_valid = count > 0 || request_error("%s is empty", path);
    for (size_t i = 0; is_valid && i < count; i++) {
        json_t *document = json_array_get(documents, i);
        is_valid = strcmp(json_text(document, "bench", ""), "cluster") == 0 || reject_foreign(path);
        merged_add(merged, document);
    }
    json_t *whole = count == 1 ? json_array_get(documents, 0) : merged;
    json_t *accepted = is_valid && runs_accept(whole, path) ? json_incref(whole) : NULL;
    json_decref(merged);
    json_decref(documents);
    return accepted;
}
