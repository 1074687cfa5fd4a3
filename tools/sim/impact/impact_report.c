/* tools/sim/impact/impact_report.c - see impact_report.h. */
#include "tools/sim/impact/impact_report.h"
#include "base/clock.h"
#include <inttypes.h>
#include <string.h>

enum { ROWS = 12 };

struct row {
    const char *key, *label;
    double value;
    bool is_share; /* otherwise an integer */
};

/* Rounds up, so that only "never" is shown as 0. */
static uint64_t ms_of(uint64_t ns) {
    return (ns + NS_PER_MS - 1) / NS_PER_MS;
}

static struct row row_of(const struct impact_scope *scope, size_t index) {
    const struct row rows[ROWS] = {
        {"members", "members at the end", scope->members, false},
        {"flagged", "members flagged as down", scope->flagged, false},
        {"flagged_ms", "time with such flags", (double)ms_of(scope->flagged_ns), false},
        {"dead", "members considered dead", scope->dead, false},
        {"left_ring", "members that left a ring", scope->left_ring, false},
        {"rings", "different rings", (double)scope->rings, false},
        {"rings_per_node", "rings of one node, max", scope->rings_per_node, false},
        {"disagreement_ms", "time in disagreement", (double)ms_of(scope->disagreement_ns), false},
        {"keys_moved", "keys moved", scope->keys_moved, true},
        {"keys_necessary", "keys that had to move", scope->keys_necessary, true},
        {"ownerless_peak", "lookups without an owner, peak", scope->ownerless_peak, true},
        {"ownerless_ms", "time with such lookups", (double)ms_of(scope->ownerless_ns), false},
    };
    return rows[index];
}

static json_t *scope_json(const struct impact_scope *scope) {
    json_t *object = json_object();
    for (size_t i = 0; i < ROWS; i++) {
        const struct row row = row_of(scope, i);
        json_object_set_new(object, row.key,
                            row.is_share ? json_real(row.value)
                                         : json_integer((json_int_t)row.value));
    }
    return object;
}

static json_t *absences_json(const struct impact_absences *absences) {
    return json_pack("{s:i, s:i, s:i, s:i, s:i}", "real", (int)absences->real, "counted",
                     (int)absences->counted, "false", (int)absences->false_all, "false_majority",
                     (int)absences->false_majority, "missed", (int)absences->missed);
}

json_t *impact_json(const struct impact_result *result) {
    json_t *object = json_object();
    json_object_set_new(object, "majority", scope_json(&result->scopes[SCOPE_MAJORITY]));
    json_object_set_new(object, "same_side", scope_json(&result->scopes[SCOPE_SAME_SIDE]));
    json_object_set_new(object, "reachable", scope_json(&result->scopes[SCOPE_REACHABLE]));
    json_object_set_new(object, "absences", absences_json(&result->absences));
    json_object_set_new(object, "wrong_rings", json_integer(result->wrong_rings));
    json_object_set_new(object, "minority_rings", json_integer(result->minority_rings));
    json_object_set_new(object, "settled_ms",
                        result->wrong_rings > 0
                            ? json_null()
                            : json_integer((json_int_t)ms_of(result->settled_ns)));
    return object;
}

/* `unit` may be NULL. */
static void print_label(const char *label, const char *unit, FILE *out) {
    char text[64];
    snprintf(text, sizeof(text), "%s%s%s", label, unit != NULL ? ", " : "",
             unit != NULL ? unit : "");
    fprintf(out, "    %-36s", text);
}

void impact_print(const struct impact_result *result, const char *ms, FILE *out) {
    const struct impact_absences *absences = &result->absences;
    fprintf(out, "  %-38s %10s %10s %10s\n", "impact on a storage engine", "majority", "same side",
            "reachable");
    for (size_t i = 0; i < ROWS; i++) {
        const struct row first = row_of(result->scopes, i);
        print_label(first.label, strstr(first.key, "_ms") != NULL ? ms : NULL, out);
        for (uint32_t s = 0; s < SCOPES; s++) {
            const struct row row = row_of(&result->scopes[s], i);
            if (row.is_share) {
                fprintf(out, " %9.2f%%", 100 * row.value);
            } else {
                fprintf(out, " %10.0f", row.value);
            }
        }
        fputc('\n', out);
    }
    fprintf(out, "    %-36s %10" PRIu32 " (never found out: %" PRIu32 ")\n",
            "members that were absent", absences->real, absences->missed);
    fprintf(out, "    %-36s %10" PRIu32 " (in the majority: %" PRIu32 ")\n",
            "members with a false absence", absences->false_all, absences->false_majority);
    fprintf(out, "    %-36s %10" PRIu32 "\n", "ring changes outside the majority",
            result->minority_rings);
    if (result->wrong_rings > 0) {
        fprintf(out, "    %-36s %10" PRIu32 "\n", "nodes with a wrong ring at the end",
                result->wrong_rings);
    } else {
        print_label("time to the final ring", ms, out);
        fprintf(out, " %10" PRIu64 "\n", ms_of(result->settled_ns));
    }
}

json_t *impact_requests_json(const struct impact_requests *requests) {
    const struct request_measure *failed = &requests->failed, *diverted = &requests->diverted;
    return json_pack("{s:f, s:f, s:I, s:f, s:f, s:f, s:I}", "failed", failed->mean, "failed_peak",
                     failed->peak, "failed_until_ms", (json_int_t)ms_of(failed->until_ns),
                     "failed_partitioned", requests->failed_partitioned, "diverted", diverted->mean,
                     "diverted_peak", diverted->peak, "diverted_until_ms",
                     (json_int_t)ms_of(diverted->until_ns));
}

static void print_requests(const char *label, const struct request_measure *measure, const char *ms,
                           FILE *out) {
    fprintf(out, "  %-34s %13.3f%%", label, 100 * measure->mean);
    if (measure->until_ns > 0) {
        fprintf(out, " (peak: %.3f%%; the last after %" PRIu64 " %s)", 100 * measure->peak,
                ms_of(measure->until_ns), ms);
    }
    fputc('\n', out);
}

void impact_requests_print(const struct impact_requests *requests, const char *ms, FILE *out) {
    print_requests("failed requests", &requests->failed, ms, out);
    if (requests->failed_partitioned > 0) {
        fprintf(out, "  %-34s %13.3f%%\n", "on nodes partitioned from an owner",
                100 * requests->failed_partitioned);
    }
    print_requests("needlessly diverted requests", &requests->diverted, ms, out);
}
