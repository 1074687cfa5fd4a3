/* bench/common/columns.h - a text table whose columns are as wide as their contents. */
#ifndef BENCH_COMMON_COLUMNS_H
#define BENCH_COMMON_COLUMNS_H

#include <jansson.h>
#include <stdio.h>

/* `lines` is an array of arrays of strings, and an empty array is a blank line. `alignment` has an
 * 'l' or an 'r' for each column. Columns without any text are omitted. */
void columns_write(FILE *out, const json_t *lines, const char *alignment);

#endif
