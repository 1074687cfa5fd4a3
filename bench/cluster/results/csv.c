/* bench/cluster/results/csv.c - results in long format, quoted as in RFC 4180. Every line carries
 * its run's whole configuration, so lines can be filtered freely. See formats.h. */
#include "bench/cluster/results/formats.h"
#include <string.h>

static const char *const row_fields[] = {"name", "value", "low", "high", "unit", "cpu_limited"};
enum { ROW_FIELDS = sizeof(row_fields) / sizeof(row_fields[0]) };

static void text_write(FILE *out, const char *text) {
    if (strpbrk(text, ",\"\r\n") == NULL) {
        fprintf(out, ",%s", text);
        return;
    }
    fputs(",\"", out);
    for (; *text != '\0'; text++) {
        if (*text == '"') {
            fputc('"', out);
        }
        fputc(*text, out);
    }
    fputc('"', out);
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

/* A new, flat object with all that describes the run. */
static json_t *columns_of(json_t *run) {
    json_t *columns = json_object(), *value;
    const char *name;
    json_object_update(columns, json_object_get(run, "parameters"));
    json_object_foreach(run, name, value) {
        if (!json_is_object(value) && !json_is_array(value)) {
            json_object_set(columns, name, value);
        }
    }
    json_object_update_missing(columns,
                               json_object_get(json_object_get(run, "scenario"), "variables"));
    json_object_update(columns, json_object_get(run, "options"));
    json_object_update(columns, json_object_get(run, "settings"));
    json_put(columns, "seed",
             json_incref(json_object_get(json_object_get(run, "scenario"), "seed")));
    for (size_t i = 0; i < ROW_FIELDS; i++) {
        json_object_del(columns, row_fields[i]);
    }
    return columns;
}

static void run_write(FILE *out, json_t *run, size_t number, json_t *header) {
    const json_t *rows = json_object_get(run, "rows");
    json_t *columns = columns_of(run), *unused;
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
    json_t *header = json_object(), *run, *unused;
    const char *name;
    size_t i;
    json_array_foreach(results->runs, i, run) {
        json_object_update_new(header, columns_of(run));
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
        run_write(out, run, i + 1, header);
    }
    json_decref(header);
}
