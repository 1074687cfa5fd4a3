/* bench/cluster/results/csv.c - results in long format, quoted as in RFC 4180. Every line carries
 * its run's whole configuration, so lines can be filtered freely. See formats.h. */
#include "bench/cluster/results/formats.h"
#include "bench/cluster/results/printable.h"
#include <string.h>

static const char *const row_fields[] = {"name", "value", "low", "high", "unit", "cpu_limited"};
enum { ROW_FIELDS = sizeof(row_fields) / sizeof(row_fields[0]) };

/* Whether a spreadsheet would evaluate the text. A signed number or percentage is harmless. */
static bool is_formula(const char *text) {
    text += strspn(text, " \t\r\n");
    if (*text != '+' && *text != '-') {
        return *text == '=' || *text == '@';
    }
    char *end;
    (void)strtod(text, &end);
    const bool is_decimal = end == text + strspn(text, "+-.0123456789eE");
    return !is_decimal || (*end != '\0' && strcmp(end, "%") != 0);
}

/* Semicolons and tabs are quoted too, because spreadsheets may also take them for separators. */
static void text_write(FILE *out, const char *text) {
    const char *guard = is_formula(text) ? "'" : "";
    const char *quote = strpbrk(text, ",;\t\"\r\n") != NULL ? "\"" : "";
    fprintf(out, ",%s%s", quote, guard);
    for (const char *inner; (inner = strchr(text, '"')) != NULL; text = inner + 1) {
        printable_write(out, text, (size_t)(inner - text));
        fputs("\"\"", out);
    }
    printable_write(out, text, strlen(text));
    fputs(quote, out);
}

static void value_write(FILE *out, const json_t *value) {
    if (json_is_number(value)) {
        fprintf(out, ",%.15g", json_number_value(value));
    } else if (json_is_boolean(value)) {
        text_write(out, json_is_true(value) ? "true" : "false");
    } else {
        text_write(out, json_is_string(value) ? json_string_value(value) : "");
    }
}

static bool is_fixed_heading(const char *name) {
    for (size_t i = 0; i < ROW_FIELDS; i++) {
        if (strcmp(name, row_fields[i]) == 0) {
            return true;
        }
    }
    return strcmp(name, "run") == 0;
}

/* Whether the parameter was given with --var. A failed run may have no list of its variables. */
static bool is_variable(const json_t *run, const char *name, const json_t *value) {
    return is_fixed_heading(name) || (strcmp(name, "nodes") != 0 &&
                                      json_equal(value, json_object_get(run_variables(run), name)));
}

static void scalars_add(json_t *columns, json_t *run) {
    const char *name;
    json_t *value;
    json_object_foreach(run, name, value) {
        if (!json_is_object(value) && !json_is_array(value)) {
            json_object_set(columns, name, value);
        }
    }
}

static void configuration_add(json_t *columns, const json_t *run) {
    json_object_update(columns, json_object_get(run, "options"));
    json_object_update(columns, json_object_get(run, "settings"));
    json_put(columns, "seed",
             json_incref(json_object_get(json_object_get(run, "scenario"), "seed")));
}

/* A new object whose keys are the headings that mean something other than a variable in any run. */
static json_t *reserved_headings(const json_t *runs) {
    json_t *reserved = json_object(), *run, *value;
    const char *name;
    size_t i;
    json_array_foreach(runs, i, run) {
        scalars_add(reserved, run);
        configuration_add(reserved, run);
        json_object_foreach(json_object_get(run, "parameters"), name, value) {
            if (run_variables(run) != NULL && !is_variable(run, name, value)) {
                json_object_set(reserved, name, value);
            }
        }
    }
    return reserved;
}

static void variable_add(json_t *columns, const char *name, json_t *value, const json_t *reserved) {
    if (is_fixed_heading(name) || json_object_get(reserved, name) != NULL) {
        variable_put(columns, name, value);
    } else {
        json_object_set(columns, name, value);
    }
}

/* A new, flat object with all that describes the run. */
static json_t *columns_of(json_t *run, const json_t *reserved) {
    json_t *columns = json_object(), *value;
    const char *name;
    json_object_foreach(json_object_get(run, "parameters"), name, value) {
        if (is_variable(run, name, value)) {
            variable_add(columns, name, value, reserved);
        } else {
            json_object_set(columns, name, value);
        }
    }
    scalars_add(columns, run);
    json_object_foreach(run_variables(run), name, value) {
        variable_add(columns, name, value, reserved);
    }
    configuration_add(columns, run);
    for (size_t i = 0; i < ROW_FIELDS; i++) {
        json_object_del(columns, row_fields[i]);
    }
    return columns;
}

static void run_write(FILE *out, json_t *run, size_t number, json_t *header,
                      const json_t *reserved) {
    const json_t *rows = json_object_get(run, "rows");
    json_t *columns = columns_of(run, reserved), *unused;
    const char *name;
    /* A run that failed without any result still gets a line. */
    for (size_t row = 0; row == 0 || row < json_array_size(rows); row++) {
        fprintf(out, "%zu", number);
        for (size_t i = 0; i < ROW_FIELDS; i++) {
            value_write(out, json_object_get(json_array_get(rows, row), row_fields[i]));
        }
        json_object_foreach(header, name, unused) {
            value_write(out, json_object_get(columns, name));
        }
        fputc('\n', out);
    }
    json_decref(columns);
}

void csv_write(FILE *out, const struct results *results) {
    json_t *header = json_object(), *reserved = reserved_headings(results->runs), *run, *unused;
    const char *name;
    size_t i;
    json_array_foreach(results->runs, i, run) {
        json_object_update_new(header, columns_of(run, reserved));
    }
    fputs("run", out);
    for (i = 0; i < ROW_FIELDS; i++) {
        text_write(out, row_fields[i]);
    }
    json_object_foreach(header, name, unused) {
        text_write(out, name);
    }
    fputc('\n', out);
    json_array_foreach(results->runs, i, run) {
        run_write(out, run, i + 1, header, reserved);
    }
    json_decref(reserved);
    json_decref(header);
}
