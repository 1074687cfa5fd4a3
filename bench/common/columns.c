/* bench/common/columns.c - see columns.h. */
#include "bench/common/columns.h"

enum { COLUMNS_MAX = 8, GAP = 2 };

static int cell_width(const json_t *line, size_t column) {
    return (int)json_string_length(json_array_get(line, column));
}

static void line_write(FILE *out, const json_t *line, const char *alignment,
                       const int widths[COLUMNS_MAX]) {
    int spaces = 0; /* held back, so that no line ends with any */
    for (size_t column = 0; column < COLUMNS_MAX && alignment[column] != '\0'; column++) {
        const int padding = widths[column] - cell_width(line, column);
        const int before = alignment[column] == 'r' ? padding : 0;
        spaces += before + (widths[column] > 0 ? GAP : 0);
        if (cell_width(line, column) > 0) {
            fprintf(out, "%*s%s", spaces, "", json_string_value(json_array_get(line, column)));
            spaces = 0;
        }
        spaces += padding - before;
    }
    fputc('\n', out);
}

void columns_write(FILE *out, const json_t *lines, const char *alignment) {
    int widths[COLUMNS_MAX] = {0};
    for (size_t i = 0; i < json_array_size(lines); i++) {
        for (size_t column = 0; column < COLUMNS_MAX; column++) {
            const int width = cell_width(json_array_get(lines, i), column);
            widths[column] = width > widths[column] ? width : widths[column];
        }
    }
    for (size_t i = 0; i < json_array_size(lines); i++) {
        line_write(out, json_array_get(lines, i), alignment, widths);
    }
}
