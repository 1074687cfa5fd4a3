/* transfers_metric.c - see transfers_metric.h. */
#include "admin/requests/transfers_metric.h"
#include "admin/requests/metrics_text.h"

#include <henge/stats.h>

#define NAME "henge_transfers_waiting_for"

void transfers_metric_print(const struct henge_node *node, FILE *out) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    if (henge_stats_get(node, &stats) != HENGE_OK || stats.transfers_waiting_for[0] == '\0') {
        return;
    }
    fputs("# HELP " NAME " 1 for the member, in the label member, that the transfers are waiting "
          "for: a dead holder, or else the least complete owner.\n"
          "# TYPE " NAME " gauge\n",
          out);
    fprintf(out, NAME "{node=\"%s\",member=\"", henge_node_name(node));
    metrics_escaped_print(out, stats.transfers_waiting_for, true);
    fputs("\"} 1\n", out);
}
