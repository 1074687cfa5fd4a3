/* certificate_metric.h - the metric for the expiry of the topology store's TLS files. The server's
 * thread only. */
#ifndef REPLICATION_ADMIN_TOPOLOGY_CERTIFICATE_METRIC_H
#define REPLICATION_ADMIN_TOPOLOGY_CERTIFICATE_METRIC_H

#include <henge/config.h>
#include <stdio.h>

/* What the files said when they were last read. A zeroed struct is valid. */
struct certificate_metric {
    uint64_t cert_s, ca_s;
    uint64_t due_ms;
};

/* [may block, to read the files] */
void certificate_metric_print(struct certificate_metric *metric, const struct henge_config *config,
                              FILE *out);

#endif
