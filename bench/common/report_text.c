/* bench/common/report_text.c - see report_text.h. */
#include "bench/common/report_text.h"
#include "bench/common/columns.h"
#include "bench/common/quantity.h"
#include <math.h>
#include <string.h>

static json_t *comparison_of(const struct report_row *row, const char *reference) {
    char ratio[QUANTITY_BYTES];
    if (reference == NULL || reference[0] == '\0' || row->reference == NULL ||
        !isfinite(report_ratio_of(row))) {
        return json_string("");
    }
    return json_sprintf("%sx %s%s", quantity_number(report_ratio_of(row), ratio),
                        row->ratio == REPORT_TIMES_FASTER ? "as fast as " : "", reference);
}

enum column { LABEL, SIZE, VALUE, SPREAD, COMPARISON, COLUMNS };

static void line_add(json_t *lines, const struct report_row *row, const char *label,
                     const char *reference) {
    char value[QUANTITY_BYTES], range[QUANTITY_BYTES];
    json_t *size = row->n > 0 ? json_sprintf("%llu", (unsigned long long)row->n) : json_string("");
    json_array_append_new(
        lines, json_pack("[sosso]", label, size, quantity_text(row->value, row->unit, value),
                         quantity_range(row->value, row->low, row->high, row->unit, range),
                         comparison_of(row, reference)));
}

/* A benchmark may repeat a row with another reference or unit. The first one is the headline. */
static bool is_repeated(const struct report_row *rows, size_t index) {
    for (size_t i = 0; i < index; i++) {
        if (rows[i].n == rows[index].n && strcmp(rows[i].name, rows[index].name) == 0) {
            return true;
        }
    }
    return false;
}

/* Adds a line for each size. */
static void headline_add(json_t *lines, const struct report_headline *headline,
                         const struct report_row *rows, size_t count) {
    const char *label = headline->label;
    for (size_t i = 0; i < count; i++) {
        if (strcmp(rows[i].name, headline->row) == 0 && !is_repeated(rows, i)) {
            line_add(lines, &rows[i], label, headline->reference);
            label = "";
        }
    }
}

static void header_insert(json_t *lines, const char *n_name) {
    const char *const titles[COLUMNS] = {"", n_name, "result", "quartiles", "comparison"};
    json_t *header = json_array();
    for (size_t column = 0; column < COLUMNS; column++) {
        bool is_used = false;
        for (size_t i = 0; i < json_array_size(lines); i++) {
            is_used |= json_string_length(json_array_get(json_array_get(lines, i), column)) > 0;
        }
        json_array_append_new(header, json_string(is_used ? titles[column] : ""));
    }
    json_array_insert_new(lines, 0, header);
}

void report_text_print(const char *n_name, const struct report_row *rows, size_t count,
                       const struct report_headline *headlines, const struct label *labels) {
    json_t *lines = json_array();
    for (size_t i = 0; headlines != NULL && headlines[i].row != NULL; i++) {
        headline_add(lines, &headlines[i], rows, count);
    }
    const bool shows_all = json_array_size(lines) == 0;
    for (size_t i = 0; shows_all && i < count; i++) {
        char label[ROW_LABEL_BYTES], reference[ROW_LABEL_BYTES];
        line_add(lines, &rows[i], label_of(labels, rows[i].name, label),
                 rows[i].reference != NULL ? label_of(labels, rows[i].reference, reference) : NULL);
    }
    const size_t shown = json_array_size(lines);
    header_insert(lines, n_name);
    columns_write(stdout, lines, "lrrll");
    json_decref(lines);
    if (shown < count) {
        printf("\n--all shows every result.\n");
    }
}
