/* application_metrics.h - turns an application's samples into Prometheus text. Prometheus rejects a
 * whole scrape for one malformed line, so everything is validated or escaped. */
#ifndef ADMIN_REQUESTS_APPLICATION_METRICS_H
#define ADMIN_REQUESTS_APPLICATION_METRICS_H

#include <henge/admin.h>

/* Calls the `metrics` callback. On success, the caller frees *text_out. */
enum henge_status application_metrics_collect(const struct henge_admin_options *options,
                                              const char *node, char **text_out, char *reason_out,
                                              size_t reason_bytes);

#endif
