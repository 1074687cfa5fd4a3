/* metrics_text.h - the body of /metrics: the library's metrics, plus the names of down members. */
#ifndef ADMIN_REQUESTS_METRICS_TEXT_H
#define ADMIN_REQUESTS_METRICS_TEXT_H

#include <henge/henge.h>
#include <stdio.h>

/* On success the caller frees *text_out. [may block, about a millisecond] */
enum henge_status metrics_text(struct henge_node *node, char **text_out);
/* Prints a help text or, with `is_quoted`, the value of a label. */
void metrics_escaped_print(FILE *out, const char *text, bool is_quoted);

#endif
