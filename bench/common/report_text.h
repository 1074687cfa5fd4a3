/* bench/common/report_text.h - the table that report_print shows to people. */
#ifndef BENCH_COMMON_REPORT_TEXT_H
#define BENCH_COMMON_REPORT_TEXT_H

#include "bench/common/labels.h"
#include "bench/common/report_row.h"
#include <stddef.h>

/* Prints the rows that `headlines` names, or all of them if it is NULL. */
void report_text_print(const char *n_name, const struct report_row *rows, size_t count,
                       const struct report_headline *headlines, const struct label *labels);

#endif
