/* unreachable_metric.h - henge_members_unreachable, which has a sample for each affected zone. */
#ifndef ADMIN_REQUESTS_UNREACHABLE_METRIC_H
#define ADMIN_REQUESTS_UNREACHABLE_METRIC_H

#include <henge/reader.h>
#include <stdio.h>

/* Any thread that holds the view. */
void unreachable_metric_print(const char *node, const struct henge_view *view, FILE *out);

#endif
