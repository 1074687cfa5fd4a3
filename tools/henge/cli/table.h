/* table.h - text tables with aligned columns.
 *
 *     struct table *table = table_create(headings);
 *     table_cell(table, "%s", name); ...        row by row
 *     table_finish(table, stdout);
 *
 * The table is printed at the end, when all widths are known. Without memory it is NULL, which all
 * functions accept: nothing is printed then. */
#ifndef TOOLS_HENGE_CLI_TABLE_H
#define TOOLS_HENGE_CLI_TABLE_H

#include <stddef.h>
#include <stdio.h>

struct table;

/* `headings` ends with NULL and must outlive the table. A column whose heading begins with '>' is
 * aligned to the right; the '>' is not shown. */
struct table *table_create(const char *const *headings);
void table_destroy(struct table *table);

/* The next cell, left to right, then the next row. */
__attribute__((format(printf, 2, 3))) void table_cell(struct table *table, const char *format, ...);

/* Prints the table and destroys it. On a terminal, headings and the words of a member's status have
 * colours, unless NO_COLOR is set or TERM is "dumb". Returns the number of lines. */
size_t table_finish(struct table *table, FILE *out);

/* A single word in the colour that it would have in a table, with blanks up to `width`. */
void word_print(const char *word, int width, FILE *out);

/* Only prints it, with or without colours. Returns the number of lines. */
size_t table_print(const struct table *table, FILE *out, bool colour);

#endif
