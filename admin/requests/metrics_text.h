/* metrics_text.h - the body of /metrics: the library's metrics, plus the names of down members. */
#ifndef ADMIN_REQUESTS_METRICS_TEXT_H
#define ADMIN_REQUESTS_METRICS_TEXT_H

#include <henge/henge.h>

/* On success the caller frees *text_out. [may block, about a millisecond] */
enum henge_status metrics_text(struct henge_node *node, char **text_out);

#endif
