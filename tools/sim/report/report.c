/* tools/sim/report/report.c - see report.h. */
#include "tools/sim/report/report.h"
#include "tools/sim/impact/impact_report.h"
#include <inttypes.h>

static double thousandths(uint64_t count) {
    return (double)count / 1000;
}

static json_t *milliseconds(uint64_t ns) {
    return ns == UINT64_MAX ? json_null() : json_real(thousandths(ns / NS_PER_US));
}

static json_t *spread_json(const struct spread *spread) {
    return json_pack("{s:o, s:o, s:o, s:I}", "median", milliseconds(spread->median_ns), "p99",
                     milliseconds(spread->p99_ns), "max", milliseconds(spread->max_ns), "count",
                     (json_int_t)spread->count);
}

static json_t *host_json(uint32_t host) {
    return host == SIM_NOBODY ? json_null() : json_sprintf("n%" PRIu32, host);
}

static json_t *violations_json(const struct run_result *result) {
    json_t *list = json_array();
    for (size_t i = 0; list != NULL && i < result->violations_kept; i++) {
        const struct violation *violation = &result->violations[i];
        json_array_append_new(
            list, json_pack("{s:s, s:o, s:o, s:o, s:s}", "invariant",
                            checkers_invariants[violation->invariant - 1].name, "at_ms",
                            milliseconds(violation->at_ns), "node", host_json(violation->host),
                            "about", host_json(violation->subject), "text", violation->text));
    }
    return list;
}

static void set(json_t *object, const char *key, uint64_t value) {
    json_object_set_new(object, key, json_integer((json_int_t)value));
}

void report_detection_json(json_t *object, const struct checkers_counts *counts,
                           const struct figures *figures) {
    set(object, "verdicts", counts->verdicts);
    set(object, "false_positives", counts->false_positives);
    set(object, "false_positives_healthy", counts->false_positives_healthy);
    set(object, "verdicts_on_faulty", counts->verdicts_about_faulty);
    set(object, "verdicts_on_down", counts->verdicts_about_down);
    set(object, "dead_seen_healthy", figures->dead_seen_healthy);
    set(object, "dead_seen_faulty", figures->dead_seen_faulty);
    set(object, "outages", figures->outages);
    set(object, "crashes", figures->crashes);
    set(object, "undetected", figures->undetected);
    set(object, "updates", figures->updates);
    set(object, "undelivered", figures->undelivered);
    json_object_set_new(object, "detect_ms", spread_json(&figures->detect));
    json_object_set_new(object, "detect_first_ms", spread_json(&figures->detect_first));
    json_object_set_new(object, "detect_all_ms", spread_json(&figures->detect_all));
    json_object_set_new(object, "flag_all_ms", spread_json(&figures->flag_all));
    json_object_set_new(object, "outage_ms", spread_json(&figures->outage));
    json_object_set_new(object, "outage_first_ms", spread_json(&figures->outage_first));
    json_object_set_new(object, "dissemination_ms", spread_json(&figures->dissemination));
}

static void set_counts(json_t *object, const struct figures *figures) {
    json_object_set_new(object, "update_bytes",
                        figures->update_bytes == UINT64_MAX
                            ? json_null()
                            : json_integer((json_int_t)figures->update_bytes));
    set(object, "ring_versions_max", figures->ring_versions_max);
    set(object, "ring_versions_max_faulty", figures->ring_versions_max_faulty);
    set(object, "faulty_owners", figures->faulty_owners);
    set(object, "views_distinct", figures->views_distinct);
    set(object, "views_at_end", figures->views_at_end);
    set(object, "stream_bytes", figures->stream_bytes);
    set(object, "memory_bytes", figures->memory_bytes);
    set(object, "bytes_per_member", figures->bytes_per_member);
}

/* Per broadcast and node. */
static uint64_t broadcast_bytes(const struct run_result *result, uint32_t nodes) {
    const struct broadcast_counts *broadcasts = &result->figures.broadcasts;
    return broadcasts->sent > 0 ? broadcasts->bytes / broadcasts->sent / nodes : 0;
}

static json_t *broadcasts_json(const struct run_result *result, uint32_t nodes) {
    const struct broadcast_counts *broadcasts = &result->figures.broadcasts;
    json_t *object = json_object();
    set(object, "sent", broadcasts->sent);
    set(object, "expected", broadcasts->expected);
    set(object, "received", broadcasts->received);
    set(object, "bytes_per_node", broadcast_bytes(result, nodes));
    json_object_set_new(object, "ms", spread_json(&result->figures.broadcast));
    return object;
}

static json_t *datagrams_json(const struct datagram_counts *datagrams) {
    json_t *object = json_object();
    for (uint32_t type = 0; type < DATAGRAM_TYPES; type++) {
        if (datagram_type_name(type) != NULL) {
            set(object, datagram_type_name(type), datagrams->of_type[type]);
        }
    }
    return object;
}

static json_t *topology_json(const struct figures *figures) {
    const struct epoch_counts *topology = &figures->topology;
    json_t *object = json_object();
    set(object, "epoch", topology->epoch);
    set(object, "record_bytes", topology->record_bytes);
    set(object, "behind", topology->behind);
    set(object, "epochs", topology->epochs);
    set(object, "down_marks", topology->down_marks);
    set(object, "wrong_marks", topology->wrong_marks);
    set(object, "wrong_marks_on_healthy", topology->wrong_marks_on_healthy);
    json_object_set_new(object, "reach_99_ms", spread_json(&figures->epoch_reach));
    set(object, "bytes_per_epoch", topology->bytes_per_epoch);
    json_object_set_new(object, "store_requests_per_s",
                        json_real(thousandths(topology->store_requests_per_s_milli)));
    return object;
}

static json_t *copies_json(const struct copy_counts *copies) {
    return json_pack("{s:f, s:f, s:f, s:f, s:f}", "moved", copies->moved, "moved_max",
                     copies->moved_max, "reshuffled_max", copies->reshuffled_max, "load_max",
                     copies->load_max, "next_load_max", copies->next_load_max);
}

static bool has_copies(const struct sim_settings *settings, const struct figures *figures) {
    return figures->has_impact && settings->topology_stores == 0;
}

static json_t *ms_json(uint64_t ms) {
    return ms != UINT64_MAX ? json_integer((json_int_t)ms) : json_null();
}

static void set_recovery(json_t *object, const struct run_result *result) {
    json_object_set_new(object, "converged_ms", ms_json(result->converged_ms));
    json_object_set_new(object, "majority_ms", ms_json(result->majority_ms));
    json_object_set_new(object, "idle_ms", ms_json(result->idle_ms));
    json_object_set_new(object, "uplink_calm_ms", ms_json(result->uplink_calm_ms));
    set(object, "uplink_percent", result->counts.uplink_percent);
}

json_t *report_json(const struct report_head *head, const struct run_result *result) {
    const struct sim_settings *settings = head->settings;
    const struct figures *figures = &result->figures;
    json_t *object = json_object();
    if (object == NULL) {
        return NULL;
    }
    json_object_set_new(object, "seed", json_integer((json_int_t)settings->seed));
    json_object_set_new(object, "replay", json_string(head->replay));
    json_object_set_new(object, "trace_hash", json_sprintf("%016" PRIx64, result->trace_hash));
    set(object, "nodes", settings->hosts);
    json_object_set_new(object, "profile", json_string(settings->profile->name));
    json_object_set_new(object, "scenario", json_string(head->scenario));
    json_object_set_new(object, "requests",
                        figures->has_impact ? impact_requests_json(&figures->impact.requests)
                                            : json_null());
    json_object_set_new(object, "virtual_s",
                        json_real(thousandths(result->virtual_ns / NS_PER_MS)));
    json_object_set_new(object, "interrupted", json_boolean(result->is_interrupted));
    json_object_set_new(object, "wall_s", json_real((double)result->wall_ms / 1000));
    set(object, "events", result->events);
    set(object, "violations_count", result->violations_count);
    set(object, "needless_absences", result->counts.needless_absences);
    json_object_set_new(object, "violations", violations_json(result));
    json_object_set_new(object, "liveness_unjudged",
                        result->liveness_unjudged != NULL ? json_string(result->liveness_unjudged)
                                                          : json_null());
    json_object_set_new(object, "converged", json_boolean(result->is_converged));
    set_recovery(object, result);
    report_detection_json(object, &result->counts, figures);
    set_counts(object, figures);
    json_object_set_new(object, "broadcasts", broadcasts_json(result, settings->hosts));
    json_object_set_new(object, "topology",
                        settings->topology_stores > 0 ? topology_json(figures) : json_null());
    json_object_set_new(object, "packets_per_node_s",
                        json_real((double)figures->packets_per_node_s_milli / 1000));
    json_object_set_new(object, "bytes_per_node_s",
                        json_pack("{s:I, s:I}", "mean", (json_int_t)figures->bytes_per_node_s_mean,
                                  "max", (json_int_t)figures->bytes_per_node_s_max));
    json_object_set_new(object, "datagrams", datagrams_json(&figures->datagrams));
    json_object_set_new(object, "impact",
                        figures->has_impact ? impact_json(&figures->impact) : json_null());
    json_object_set_new(object, "copies",
                        has_copies(settings, figures) ? copies_json(&figures->copies)
                                                      : json_null());
    return object;
}

static void row(FILE *out, const char *what, uint64_t value) {
    fprintf(out, "  %-34s %14" PRIu64 "\n", what, value);
}

static void row_spread(FILE *out, const char *what, const struct spread *spread, const char *ms) {
    if (spread->count > 0) {
        fprintf(out,
                "  %-34s %11" PRIu64 " %s median, %" PRIu64 " %s p99, %" PRIu64 " %s max (%zu)\n",
                what, spread->median_ns / NS_PER_MS, ms, spread->p99_ns / NS_PER_MS, ms,
                spread->max_ns / NS_PER_MS, ms, spread->count);
    }
}

void report_violations(const struct report_head *head, const struct run_result *result, FILE *out) {
    fprintf(out, "seed %" PRIu64 " FAILS: %" PRIu64 " violations\n  %s\n", head->settings->seed,
            result->violations_count, head->replay);
    for (size_t i = 0; i < result->violations_kept; i++) {
        const struct violation *violation = &result->violations[i];
        fprintf(out, "  %10.3f s  %s", thousandths(violation->at_ns / NS_PER_MS),
                checkers_invariants[violation->invariant - 1].name);
        if (violation->host != SIM_NOBODY) {
            fprintf(out, "  at n%" PRIu32, violation->host);
        }
        if (violation->subject != SIM_NOBODY) {
            fprintf(out, " about n%" PRIu32, violation->subject);
        }
        fprintf(out, ": %s\n", violation->text);
    }
}

static void text_broadcasts(const struct run_result *result, uint32_t nodes, FILE *out) {
    const struct broadcast_counts *broadcasts = &result->figures.broadcasts;
    if (broadcasts->sent > 0) {
        row_spread(out, "broadcast latency, per node", &result->figures.broadcast, "ms");
        row(out, "missed (broadcast, node)",
            broadcasts->expected > broadcasts->received
                ? broadcasts->expected - broadcasts->received
                : 0);
        row(out, "bytes per broadcast per node", broadcast_bytes(result, nodes));
    }
}

static void text_topology(const struct figures *figures, uint32_t nodes, FILE *out) {
    const struct epoch_counts *topology = &figures->topology;
    if (topology->epoch == 0) {
        fprintf(out, "  topology: never initialized; all hosts must be up and ACTIVE\n");
        return;
    }
    row(out, "epochs committed", topology->epochs);
    row(out, "down marks", topology->down_marks);
    fprintf(out, "  %-34s %14" PRIu64 " (on healthy members: %" PRIu64 ")\n", "wrong down marks",
            topology->wrong_marks, topology->wrong_marks_on_healthy);
    row_spread(out, "epoch latency, 99% of the nodes", &figures->epoch_reach, "ms");
    fprintf(out, "  %-34s %14" PRIu64 " (per node: %" PRIu64 ")\n", "bytes per epoch",
            topology->bytes_per_epoch, topology->bytes_per_epoch / nodes);
    row(out, "topology record, bytes", topology->record_bytes);
    fprintf(out, "  %-34s %14.2f\n", "store requests per second",
            thousandths(topology->store_requests_per_s_milli));
    row(out, "nodes behind the last epoch", topology->behind);
}

void report_detection_text(const struct checkers_counts *counts, const struct figures *figures,
                           const char *ms, FILE *out) {
    row(out, "false positives (FP)", counts->false_positives);
    row(out, "among healthy nodes (FP-)", counts->false_positives_healthy);
    row(out, "faulty nodes declared dead", counts->verdicts_about_faulty);
    row(out, "healthy nodes seen dead, all views", figures->dead_seen_healthy);
    row(out, "down nodes declared dead", counts->verdicts_about_down);
    row_spread(out, "crash flagged in routes, last node", &figures->flag_all, ms);
    row_spread(out, "crash detection, per node", &figures->detect, ms);
    row_spread(out, "crash detection, first node", &figures->detect_first, ms);
    row_spread(out, "crash detection, last node", &figures->detect_all, ms);
    if (figures->undetected > 0) {
        row(out, "undetected (crash, node)", figures->undetected);
    }
    row_spread(out, "outage detection, per node", &figures->outage, ms);
    row_spread(out, "outage detection, first node", &figures->outage_first, ms);
    row_spread(out, "update latency, per node", &figures->dissemination, ms);
    if (figures->updates > 0) {
        if (figures->update_bytes != UINT64_MAX) {
            row(out, "bytes per update", figures->update_bytes);
        }
        row(out, "never delivered (update, node)", figures->undelivered);
    }
}

static void text_results(const struct figures *figures, FILE *out) {
    row(out, "ring versions, max (healthy node)", figures->ring_versions_max);
    if (figures->ring_versions_max_faulty > 0) {
        row(out, "ring versions, max (faulty node)", figures->ring_versions_max_faulty);
        row(out, "faulty nodes owning keys at end", figures->faulty_owners);
    }
    row(out, "distinct rings during the run", figures->views_distinct);
    row(out, "distinct tables at the end", figures->views_at_end);
    fprintf(out, "  %-34s %14.2f\n", "packets per node per second",
            (double)figures->packets_per_node_s_milli / 1000);
    fprintf(out, "  %-34s %14" PRIu64 " (max: %" PRIu64 ")\n", "bytes per node per second",
            figures->bytes_per_node_s_mean, figures->bytes_per_node_s_max);
    row(out, "memory per member per node, bytes", figures->bytes_per_member);
}

static void text_copies(const struct copy_counts *copies, FILE *out) {
    fprintf(out, "  %-34s %13.2f%% (max: %.2f%%)\n", "copies moved, 100% = one per key",
            100 * copies->moved, 100 * copies->moved_max);
    fprintf(out, "  %-34s %13.2fx (next ring: %.2fx)\n", "max load, relative to its share",
            copies->load_max, copies->next_load_max);
}

void report_text(const struct report_head *head, const struct run_result *result, FILE *out) {
    const struct sim_settings *settings = head->settings;
    if (result->violations_count > 0) {
        report_violations(head, result, out);
    }
    fprintf(out, "%s%s%" PRIu32 " nodes, profile %s, seed %" PRIu64 "\n", head->scenario,
            head->scenario[0] != '\0' ? ": " : "", settings->hosts, settings->profile->name,
            settings->seed);
    if (result->figures.has_impact) {
        impact_requests_print(&result->figures.impact.requests, "ms", out);
    }
    fprintf(out, "  %-34s %11.3f s in %.2f s (%" PRIu64 " events)\n", "virtual time",
            thousandths(result->virtual_ns / NS_PER_MS), (double)result->wall_ms / 1000,
            result->events);
    if (result->is_interrupted) {
        fprintf(out, "  interrupted: the results cover only this much time\n");
    }
    fprintf(out, "  %-34s %016" PRIx64 "\n", "trace hash", result->trace_hash);
    if (result->is_converged) {
        fprintf(out, "  %-34s %11" PRIu64 " ms\n", "convergence after the last action",
                result->converged_ms);
    } else {
        fprintf(out, "  %-34s %14s\n", "converged", "no");
    }
    if (result->liveness_unjudged != NULL) {
        fprintf(out, "  liveness: not evaluated: %s\n", result->liveness_unjudged);
    }
    report_detection_text(&result->counts, &result->figures, "ms", out);
    text_results(&result->figures, out);
    text_broadcasts(result, settings->hosts, out);
    if (settings->topology_stores > 0) {
        text_topology(&result->figures, settings->hosts, out);
    }
    if (result->figures.has_impact) {
        impact_print(&result->figures.impact, "ms", out);
    }
    if (has_copies(settings, &result->figures)) {
        text_copies(&result->figures.copies, out);
    }
    row(out, "violations", result->violations_count);
}

void report_line_head(FILE *out) {
    fprintf(out, "%8s %6s %9s %8s %9s %6s %6s %10s %10s %7s  %s\n", "seed", "nodes", "virtual s",
            "wall s", "failed", "FP", "FP-", "detect ms", "all ms", "agree", "violations");
}

static void put_ms(FILE *out, uint64_t ns) {
    if (ns == UINT64_MAX) {
        fprintf(out, " %10s", "-");
    } else {
        fprintf(out, " %10" PRIu64, ns / NS_PER_MS);
    }
}

void report_line(const struct report_head *head, const struct run_result *result, FILE *out) {
    fprintf(out, "%8" PRIu64 " %6" PRIu32 " %9.1f %8.2f %8.3f%% %6" PRIu64 " %6" PRIu64,
            head->settings->seed, head->settings->hosts,
            thousandths(result->virtual_ns / NS_PER_MS), (double)result->wall_ms / 1000,
            100 * result->figures.impact.requests.failed.mean, result->counts.false_positives,
            result->counts.false_positives_healthy);
    put_ms(out, result->figures.detect.median_ns);
    put_ms(out, result->figures.detect_all.median_ns);
    fprintf(out, " %7s  %" PRIu64 "\n", result->is_converged ? "yes" : "no",
            result->violations_count);
}
