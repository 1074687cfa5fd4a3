/* certificate_metric.c - see certificate_metric.h. */
#include "replication/admin/topology/certificate_metric.h"
#include "admin/common/clock.h"

#include <henge/topology_store.h>
#include <inttypes.h>

/* It is in libhenge-stores. An application that does not link that has no use for the files. */
#pragma weak henge_store_expiry

#define NAME "henge_store_certificate_expiry_timestamp_seconds"
enum { REFRESH_MS = 30000 }; /* a large bundle of CAs is too slow to parse for every scrape */

static void sample_print(const char *node, const char *file, uint64_t expiry_s, FILE *out) {
    if (expiry_s != 0) {
        fprintf(out, NAME "{node=\"%s\",file=\"%s\"} %" PRIu64 "\n", node, file, expiry_s);
    }
}

void certificate_metric_print(struct certificate_metric *metric, const struct henge_config *config,
                              FILE *out) {
    if (henge_store_expiry != NULL && clock_ms() >= metric->due_ms) {
        henge_store_expiry(config, &metric->cert_s, &metric->ca_s);
        metric->due_ms = clock_ms() + REFRESH_MS;
    }
    fputs("# HELP " NAME
          " When topology.cert_file or topology.ca_file expires, by the label file.\n"
          "# TYPE " NAME " gauge\n",
          out);
    sample_print(config->name, "cert_file", metric->cert_s, out);
    sample_print(config->name, "ca_file", metric->ca_s, out);
}
