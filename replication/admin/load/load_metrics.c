/* load_metrics.c - see load_metrics.h. */
#include "replication/admin/load/load_metrics.h"
#include "replication/admin/load/kinds.h"

#include <inttypes.h>

#define PREFIX "henge_replica_"
#define OPERATION_HELP " The label operation is get, exists, put, delete, update or scan."

struct printer {
    FILE *out;
    const char *node;
    bool has_replica;
};

static void header_print(FILE *out, const char *name, const char *type, const char *help) {
    fprintf(out, "# HELP " PREFIX "%s %s\n# TYPE " PREFIX "%s %s\n", name, help, name, type);
}

/* Prints "0.00025" or "1", whatever the application's locale. */
static void seconds_print(FILE *out, uint64_t duration_us) {
    uint64_t fraction = duration_us % 1000000;
    int digits = 6;
    for (; digits > 0 && fraction % 10 == 0; digits--) {
        fraction /= 10;
    }
    fprintf(out, "%" PRIu64 "%s%.*" PRIu64, duration_us / 1000000, digits > 0 ? "." : "", digits,
            fraction);
}

static void histograms_print(const struct printer *printer, const char *name, const char *help,
                             const struct henge_durations *histograms) {
    static const uint64_t bounds_us[] = {HENGE_DURATION_BOUNDS_US};
    FILE *out = printer->out;
    char labels[HENGE_NAME_BYTES + 64];
    header_print(out, name, "histogram", help);
    for (size_t kind = 0; printer->has_replica && kind < LOAD_KINDS; kind++) {
        uint64_t count = 0;
        snprintf(labels, sizeof(labels), "node=\"%s\",operation=\"%s\"", printer->node,
                 load_kinds[kind].name);
        for (size_t i = 0; i < HENGE_DURATION_BUCKETS; i++) {
            count += histograms[kind].counts[i];
            fprintf(out, PREFIX "%s_bucket{%s,le=\"", name, labels);
            if (i < HENGE_DURATION_BUCKETS - 1) {
                seconds_print(out, bounds_us[i]);
            } else {
                fputs("+Inf", out);
            }
            fprintf(out, "\"} %" PRIu64 "\n", count);
        }
        fprintf(out, PREFIX "%s_sum{%s} ", name, labels);
        seconds_print(out, histograms[kind].sum_ns / 1000);
        fprintf(out, "\n" PREFIX "%s_count{%s} %" PRIu64 "\n", name, labels, count);
    }
}

static void failures_print(const struct printer *printer, const char *name, const char *help,
                           const uint64_t *failures) {
    header_print(printer->out, name, "counter", help);
    for (size_t kind = 0; printer->has_replica && kind < LOAD_KINDS; kind++) {
        fprintf(printer->out, PREFIX "%s{node=\"%s\",operation=\"%s\"} %" PRIu64 "\n", name,
                printer->node, load_kinds[kind].name, failures[kind]);
    }
}

void load_metrics_print(struct henge_node *node, FILE *out) {
    struct henge_load load = {.size_bytes = sizeof(load)};
    const struct printer printer = {out, henge_node_name(node),
                                    henge_load_get(node, &load) == HENGE_OK};
    const bool has_keys = load.key_count != HENGE_KEYS_UNKNOWN;
    const struct {
        const char *name, *type, *help;
        uint64_t value;
        bool is_known;
    } rows[] = {
        {"read_bytes_total", "counter", "Bytes of the values returned by reads as the primary.",
         load.read_bytes, true},
        {"written_bytes_total", "counter",
         "Bytes of the arguments and replies of writes as the primary, except for failures.",
         load.written_bytes, true},
        {"keys", "gauge", "Keys of which this member stores a copy; absent while unknown.",
         load.keys, has_keys},
        {"keys_estimated", "gauge",
         "1 if henge_replica_keys is from a sample, typically within 2%, or may lack recent writes.",
         load.key_count == HENGE_KEYS_ESTIMATED, has_keys},
        {"hottest_key_operations_per_second", "gauge",
         "Estimated rate of this primary's hottest key, or 0 if none is hot. 'henge load' names it.",
         load.hot_keys[0].operations_per_s, true}};
    histograms_print(&printer, "operation_seconds",
                     "Latency of the operations submitted on this member, including forwarding "
                     "and failures." OPERATION_HELP,
                     load.submitted);
    histograms_print(&printer, "primary_seconds",
                     "Latency of the operations executed by this member as the "
                     "primary." OPERATION_HELP,
                     load.executed);
    failures_print(&printer, "operation_failures_total",
                   "Failures among the operations of henge_replica_operation_seconds. Subtract "
                   "them from its count to get the throughput.",
                   load.submitted_failures);
    failures_print(&printer, "primary_failures_total",
                   "Failures among the operations of henge_replica_primary_seconds.",
                   load.executed_failures);
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        header_print(out, rows[i].name, rows[i].type, rows[i].help);
        if (printer.has_replica && rows[i].is_known) {
            fprintf(out, PREFIX "%s{node=\"%s\"} %" PRIu64 "\n", rows[i].name, printer.node,
                    rows[i].value);
        }
    }
}
