/* table.c - see table.h. */
#include "tools/henge/cli/table.h"
#include "admin/common/json_tools.h"
#include "admin/common/utf8.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

struct table {
    const char *const *headings;
    size_t columns;
    json_t *cells; /* texts: headings first, then row by row */
};

static bool is_right(const struct table *table, size_t column) {
    return table->headings[column][0] == '>';
}

struct table *table_create(const char *const *headings) {
    struct table *table = calloc(1, sizeof(*table));
    if (table == NULL) {
        return NULL;
    }
    *table = (struct table){.headings = headings, .cells = json_array()};
    for (; headings[table->columns] != NULL; table->columns++) {
        json_append_text(table->cells, headings[table->columns] + is_right(table, table->columns));
    }
    return table;
}

void table_destroy(struct table *table) {
    if (table != NULL) {
        json_decref(table->cells);
        free(table);
    }
}

void table_cell(struct table *table, const char *format, ...) {
    char *text = NULL;
    if (table == NULL) {
        return;
    }
    va_list arguments;
    va_start(arguments, format);
    int bytes = vasprintf(&text, format, arguments);
    va_end(arguments);
    char *printable = bytes >= 0 ? utf8_printable(text) : NULL; /* names may hold anything */
    json_append_text(table->cells, printable != NULL ? printable : "?");
    free(printable);
    free(bytes >= 0 ? text : NULL);
}

static const char *cell_text(const struct table *table, size_t index) {
    const char *text = json_string_value(json_array_get(table->cells, index));
    return text == NULL || text[0] == '\0' ? "-" : text;
}

/* Characters, not bytes: UTF-8 continuation bytes take no column. */
static size_t text_width(const char *text) {
    size_t width = 0;
    for (; *text != '\0'; text++) {
        width += ((unsigned char)*text & 0xc0) != 0x80;
    }
    return width;
}

static size_t column_width(const struct table *table, size_t column) {
    size_t widest = 0;
    for (size_t i = column; i < json_array_size(table->cells); i += table->columns) {
        size_t width = text_width(cell_text(table, i));
        widest = width > widest ? width : widest;
    }
    return widest;
}

static const char *colour_of(const char *text) {
    static const struct {
        const char *word, *sequence;
    } colours[] = {{"ALIVE", "\033[32m"},    {"SUSPECT", "\033[33m"}, {"DEAD", "\033[31m"},
                   {"LEFT", "\033[2m"},      {"EVICTED", "\033[31m"}, {"up", "\033[32m"},
                   {"down", "\033[31m"},     {"OK", "\033[32m"},      {"WARNING", "\033[33m"},
                   {"CRITICAL", "\033[31m"}, {"UP", "\033[32m"},      {"CATCHING_UP", "\033[33m"},
                   {"DOWN", "\033[31m"}};
    for (size_t i = 0; i < sizeof(colours) / sizeof(colours[0]); i++) {
        if (strcmp(text, colours[i].word) == 0) {
            return colours[i].sequence;
        }
    }
    return "";
}

/* Blanks between columns: 2, or 1 if the table would be wider than the terminal with 2. */
static int gap_choose(const struct table *table, const size_t *widths, FILE *out) {
    struct winsize size;
    size_t total = 2 * (table->columns - 1);
    for (size_t i = 0; i < table->columns; i++) {
        total += widths[i];
    }
    const bool is_wider = ioctl(fileno(out), TIOCGWINSZ, &size) == 0 && total > size.ws_col;
    return is_wider ? 1 : 2;
}

static void cell_print(const struct table *table, size_t index, size_t width, int gap, FILE *out,
                       bool colour) {
    size_t column = index % table->columns;
    const char *text = cell_text(table, index);
    size_t own_width = text_width(text);
    size_t padding = width > own_width ? width - own_width : 0;
    const char *sequence = !colour ? "" : index < table->columns ? "\033[1m" : colour_of(text);
    if (is_right(table, column)) {
        fprintf(out, "%*s", (int)padding, "");
    }
    fprintf(out, "%s%s%s", sequence, text, sequence[0] != '\0' ? "\033[0m" : "");
    if (column + 1 == table->columns) {
        fputc('\n', out);
        return;
    }
    fprintf(out, "%*s", (int)(is_right(table, column) ? 0 : padding) + gap, "");
}

size_t table_print(const struct table *table, FILE *out, bool colour) {
    size_t *widths = calloc(table->columns, sizeof(*widths));
    if (widths == NULL) {
        return 0;
    }
    for (size_t i = 0; i < table->columns; i++) {
        widths[i] = column_width(table, i);
    }
    const int gap = gap_choose(table, widths, out);
    size_t rows = json_array_size(table->cells) / table->columns;
    for (size_t i = 0; i < rows * table->columns; i++) {
        cell_print(table, i, widths[i % table->columns], gap, out, colour);
    }
    free(widths);
    return rows;
}

static bool is_colour_wanted(FILE *out) {
    const char *terminal = getenv("TERM");
    return isatty(fileno(out)) && getenv("NO_COLOR") == NULL &&
           (terminal == NULL || strcmp(terminal, "dumb") != 0);
}

void word_print(const char *word, int width, FILE *out) {
    const char *sequence = is_colour_wanted(out) ? colour_of(word) : "";
    const int padding = width - (int)text_width(word);
    fprintf(out, "%s%s%s%*s", sequence, word, sequence[0] != '\0' ? "\033[0m" : "",
            padding > 0 ? padding : 0, "");
}

size_t table_finish(struct table *table, FILE *out) {
    size_t lines = table != NULL ? table_print(table, out, is_colour_wanted(out)) : 0;
    table_destroy(table);
    return lines;
}
