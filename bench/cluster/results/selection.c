/* bench/cluster/results/selection.c - see selection.h. */
#include "bench/cluster/results/selection.h"
#include "bench/cluster/results/request.h"
#include "bench/cluster/results/wording.h"
#include <math.h>
#include <string.h>

/* Equal shares can differ by rounding, because they are sums over different numbers of nodes. */
#define RELATIVE_TOLERANCE 1e-9

/* The main results, by importance. */
static const struct {
    const char *row, *title;
    enum { ALWAYS, IF_IT_DIFFERS } shown;
} headlines[] = {
    {"crash: all have it DEAD", "Crash: declared by all nodes", ALWAYS},
    {"crash: first has it DEAD", "Crash: declared by the first node", ALWAYS},
    {"crash: first suspects it", "Crash: suspected by the first node", ALWAYS},
    {"scenario: requests.failed", "Share of requests that failed", ALWAYS},
    {"scenario: detect_all_ms.median", "Crash: declared by all nodes", ALWAYS},
    {"scenario: flag_all_ms.median", "Crash flagged by all nodes", ALWAYS},
    {"scenario: undetected", "Undetected crashes, summed over nodes", ALWAYS},
    {"scenario: false_positives", "False positives", ALWAYS},
    {"scenario: impact.majority.flagged", "Unaffected members flagged as down", ALWAYS},
    {"scenario: impact.majority.dead", "Unaffected members declared dead", ALWAYS},
    {"scenario: impact.settled_ms", "Time until the rings settle", ALWAYS},
    {"scenario: requests.diverted", "Share of requests that were diverted", IF_IT_DIFFERS},
    {"scenario: impact.reachable.flagged", "Reachable members flagged as down", IF_IT_DIFFERS},
    {"scenario: impact.reachable.dead", "Reachable members considered dead", IF_IT_DIFFERS},
    {"scenario: impact.reachable.keys_moved", "Share of keys moved", IF_IT_DIFFERS},
    {"scenario: copies.moved", "Copies moved, relative to all keys", IF_IT_DIFFERS},
    {"scenario: impact.reachable.rings_per_node", "Ring changes on one node", IF_IT_DIFFERS},
    {"scenario: impact.wrong_rings", "Nodes with a wrong ring at the end", IF_IT_DIFFERS},
    {"scenario: outage_ms.median", "Outage detected by a node", IF_IT_DIFFERS},
    {"scenario: dissemination_ms.median", "Update propagation, median", IF_IT_DIFFERS},
    {"scenario: undelivered", "Undelivered updates, summed over nodes", IF_IT_DIFFERS},
    {"scenario: bytes_per_node_s.mean", "Traffic per node per second", IF_IT_DIFFERS},
    {"crash: others declared DEAD", "False deaths during a crash", IF_IT_DIFFERS},
    {"idle: verdicts", "False deaths while idle", IF_IT_DIFFERS},
    {"flood: deaths", "Deaths caused by false hints", IF_IT_DIFFERS},
    {"bootstrap: false deaths", "False deaths while the cluster forms", IF_IT_DIFFERS},
    {"hint: all flag it down", "Hinted crash flagged by all nodes", ALWAYS},
    {"update: p99", "Update propagation, 99th percentile", ALWAYS},
    {"join: all have it", "Join propagation", ALWAYS},
    {"restart of all: all agree", "Rolling restart", ALWAYS},
    {"kill of a tenth: all agree", "Convergence after a tenth crashes", ALWAYS},
    {"churn: share that agreed, mean", "Nodes in sync during churn", ALWAYS},
    {"flood about all: traffic to idle", "Traffic under false hints, relative to idle", ALWAYS},
    {"single node: resident", "Memory of a standalone node", ALWAYS},
    {"idle: CPU per node and second", "Idle CPU per node per second", ALWAYS},
    {"idle: bytes sent per node, second", "Idle traffic per node per second", ALWAYS},
    {"bootstrap: all see all", "Time to form the cluster", ALWAYS},
    {"memory per node, resident", "Memory per node", ALWAYS},
};
enum { HEADLINES = sizeof(headlines) / sizeof(headlines[0]) };

bool metric_differs(const struct results *results, const json_t *metric) {
    struct summary first = {0};
    bool has_first = false;
    const char *label;
    json_t *runs;
    json_object_foreach(results->points, label, runs) {
        const struct summary own = summary_of(runs, metric);
        first = has_first ? first : own;
        has_first = true;
        if ((own.count == 0) != (first.count == 0) ||
            fabs(own.median - first.median) > RELATIVE_TOLERANCE * fabs(first.median)) {
            return true;
        }
    }
    return false;
}

static json_t *selected_by_label(const struct results *results, const char *wanted) {
    json_t *selected = json_array(), *metric;
    char label[ROW_LABEL_BYTES];
    size_t i;
    json_array_foreach(results->metrics, i, metric) {
        if (strcasestr(wording_label(metric, label), wanted) != NULL) {
            json_array_append(selected, metric);
        }
    }
    return selected;
}

static json_t *selected_by_request(const struct results *results, const char *wanted) {
    json_t *selected = json_array(), *metric;
    size_t i;
    json_array_foreach(results->metrics, i, metric) {
        if (strcmp(wanted, "all") == 0 || strstr(json_text(metric, "name", ""), wanted) != NULL) {
            json_array_append(selected, metric);
        }
    }
    if (json_array_size(selected) > 0) {
        return selected;
    }
    /* Names come first, so that rewording a label cannot change what a script selects. */
    json_decref(selected);
    return selected_by_label(results, wanted);
}

static json_t *selected_headlines(const struct results *results) {
    json_t *selected = json_array(), *metric;
    size_t i;
    for (size_t headline = 0; headline < HEADLINES; headline++) {
        json_array_foreach(results->metrics, i, metric) {
            if (strcmp(json_text(metric, "name", ""), headlines[headline].row) == 0 &&
                (headlines[headline].shown == ALWAYS || metric_differs(results, metric))) {
                json_array_append(selected, metric);
            }
        }
    }
    return selected;
}

json_t *results_selected(const struct results *results) {
    const char *wanted = results_request.metric;
    json_t *selected =
        wanted != NULL ? selected_by_request(results, wanted) : selected_headlines(results);
    json_t *ordered = json_array(), *constant = json_array(), *metric;
    size_t i;
    json_array_foreach(selected, i, metric) {
        json_array_append(metric_differs(results, metric) ? ordered : constant, metric);
    }
    json_array_extend(ordered, constant);
    json_decref(constant);
    json_decref(selected);
    return ordered;
}

const char *metric_title(const json_t *metric) {
    const char *name = json_text(metric, "name", "");
    for (size_t i = 0; i < HEADLINES; i++) {
        if (strcmp(name, headlines[i].row) == 0) {
            return headlines[i].title;
        }
    }
    return name;
}
