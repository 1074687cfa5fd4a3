/* bench/cluster/results/selection.c - see selection.h. */
#include "bench/cluster/results/selection.h"
#include "bench/cluster/results/request.h"
#include "bench/cluster/results/wording.h"
#include <math.h>
#include <string.h>

/* Equal shares can differ by rounding, because they are sums over different numbers of nodes. */
#define RELATIVE_TOLERANCE 1e-9

/* The noise that is assumed, relative to the largest median: at least, and without repetitions. */
#define NOISE_MIN 0.01
#define NOISE_UNKNOWN 0.2

/* The main results, by importance. */
static const struct {
    const char *row, *title;
    enum { ALWAYS, IF_IT_DIFFERS } shown;
} headlines[] = {
    {"crash: all have it DEAD", "Crash detection time, all nodes", ALWAYS},
    {"crash: first has it DEAD", "Crash detection time, first node", ALWAYS},
    {"crash: first suspects it", "Time until a crash is first suspected", ALWAYS},
    {"scenario: dissemination_ms.p99", "Update latency, 99th percentile", ALWAYS},
    {"scenario: dissemination_ms.median", "Update latency, median", IF_IT_DIFFERS},
    {"scenario: update_bytes", "Traffic per update, all nodes", ALWAYS},
    {"scenario: requests.failed", "Share of requests that failed", ALWAYS},
    {"scenario: detect_all_ms.median", "Crash detection time, all nodes", ALWAYS},
    {"scenario: flag_all_ms.median", "Time until all routes skip a crash", ALWAYS},
    {"scenario: undetected", "Undetected crashes, summed over nodes", ALWAYS},
    {"scenario: false_positives", "False deaths", ALWAYS},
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
    {"scenario: outage_ms.median", "Outage detection time, median", IF_IT_DIFFERS},
    {"scenario: undelivered", "Undelivered updates, summed over nodes", IF_IT_DIFFERS},
    {"scenario: bytes_per_node_s.mean", "Traffic per node", IF_IT_DIFFERS},
    {"crash: others declared DEAD", "False deaths during a crash", IF_IT_DIFFERS},
    {"idle: verdicts", "False deaths while idle", IF_IT_DIFFERS},
    {"flood: deaths", "Deaths caused by false hints", IF_IT_DIFFERS},
    {"bootstrap: false deaths", "False deaths while the cluster forms", IF_IT_DIFFERS},
    {"hint: all flag it down", "Time until all routes skip a hinted crash", ALWAYS},
    {"update: p99", "Update latency, 99th percentile", ALWAYS},
    {"join: all have it", "Time until a join reaches all nodes", ALWAYS},
    {"restart of all: all agree", "Duration of a rolling restart", ALWAYS},
    {"kill of a tenth: all agree", "Convergence after a tenth crashes", ALWAYS},
    {"churn: share that agreed, mean", "Nodes in sync during churn", ALWAYS},
    {"flood about all: traffic to idle", "Traffic under false hints, relative to idle", ALWAYS},
    {"single node: resident", "Memory of a standalone node", ALWAYS},
    {"idle: CPU per node and second", "Idle CPU per node", ALWAYS},
    {"idle: bytes sent per node, second", "Idle traffic per node", ALWAYS},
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

/* Whether the medians span more than twice the widest range of one point's runs. Two ranges that
 * merely do not overlap would be no evidence, because among many points some do so by chance. */
static bool metric_stands_out(const struct results *results, const json_t *metric) {
    double least = INFINITY, most = -INFINITY, widest = 0;
    bool is_repeated = false;
    const char *label;
    json_t *runs;
    json_object_foreach(results->points, label, runs) {
        const struct summary own = summary_of(runs, metric);
        if (own.count > 0) {
            least = fmin(least, own.median);
            most = fmax(most, own.median);
            widest = fmax(widest, own.most - own.least);
            is_repeated |= own.count > 1;
        }
    }
    const double assumed = fabs(most) * (is_repeated ? NOISE_MIN : NOISE_UNKNOWN);
    return most - least > 2 * fmax(widest, assumed);
}

/* Takes ownership of the array, and returns a new one. */
static json_t *ordered_by_effect(const struct results *results, json_t *metrics) {
    json_t *ordered = json_array(), *noisy = json_array(), *constant = json_array(), *metric;
    size_t i;
    json_array_foreach(metrics, i, metric) {
        json_array_append(!metric_differs(results, metric)     ? constant
                          : metric_stands_out(results, metric) ? ordered
                                                               : noisy,
                          metric);
    }
    json_array_extend(ordered, noisy);
    json_array_extend(ordered, constant);
    json_decref(noisy);
    json_decref(constant);
    json_decref(metrics);
    return ordered;
}

/* HEADLINES for any other result. */
static size_t headline_of(const json_t *metric) {
    size_t i = 0;
    while (i < HEADLINES && strcmp(json_text(metric, "name", ""), headlines[i].row) != 0) {
        i++;
    }
    return i;
}

const char *metric_title(const json_t *metric, char text[ROW_LABEL_BYTES]) {
    const size_t headline = headline_of(metric);
    return headline < HEADLINES ? headlines[headline].title : wording_label(metric, text);
}

/* Names come first, so that rewording a label cannot change what a script selects. */
static json_t *selected_by_text(const struct results *results, const char *wanted) {
    json_t *by_name = json_array(), *by_label = json_array(), *metric;
    char label[ROW_LABEL_BYTES];
    size_t i;
    json_array_foreach(results->metrics, i, metric) {
        if (strstr(json_text(metric, "name", ""), wanted) != NULL) {
            json_array_append(by_name, metric);
        } else if (strcasestr(wording_label(metric, label), wanted) != NULL ||
                   strcasestr(metric_title(metric, label), wanted) != NULL) {
            json_array_append(by_label, metric);
        }
    }
    if (json_array_size(by_name) == 0) {
        json_array_extend(by_name, by_label);
    }
    json_decref(by_label);
    return ordered_by_effect(results, by_name);
}

/* Appends those that `selected` lacks, and takes ownership of `more`. */
static void selected_add(json_t *selected, json_t *more) {
    json_t *metric;
    size_t i;
    json_array_foreach(more, i, metric) {
        size_t at = 0;
        while (at < json_array_size(selected) && json_array_get(selected, at) != metric) {
            at++;
        }
        if (at == json_array_size(selected)) {
            json_array_append(selected, metric);
        }
    }
    json_decref(more);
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
    if (request_is_summary()) {
        return ordered_by_effect(results, selected_headlines(results));
    }
    json_t *selected = json_array(), *text;
    size_t i;
    json_array_foreach(results_request.metrics, i, text) {
        selected_add(selected, selected_by_text(results, json_string_value(text)));
    }
    if (results_request.shows_all) {
        selected_add(selected, ordered_by_effect(results, json_copy(results->metrics)));
    }
    return selected;
}

/* Of the metrics that the text selects, the one that it names in full, or else the most important
 * one. */
static const json_t *metric_meant(const struct results *results, const char *wanted,
                                  const json_t *except) {
    json_t *selected = selected_by_text(results, wanted), *metric;
    const json_t *best = NULL;
    char label[ROW_LABEL_BYTES];
    size_t best_rank = SIZE_MAX, i;
    json_array_foreach(selected, i, metric) {
        const bool is_exact = strcmp(json_text(metric, "name", ""), wanted) == 0 ||
                              strcasecmp(wording_label(metric, label), wanted) == 0 ||
                              strcasecmp(metric_title(metric, label), wanted) == 0;
        const size_t rank = is_exact ? 0 : 1 + headline_of(metric);
        if (metric != except && rank < best_rank) {
            best = metric;
            best_rank = rank;
        }
    }
    json_decref(selected);
    return best;
}

const char *results_unmatched(const struct results *results) {
    json_t *text;
    size_t i;
    json_array_foreach(results_request.metrics, i, text) {
        if (metric_meant(results, json_string_value(text), NULL) == NULL) {
            return json_string_value(text);
        }
    }
    return NULL;
}

size_t results_charted(const struct results *results, const json_t *metrics_out[2]) {
    const json_t *texts = results_request.metrics;
    metrics_out[1] = NULL;
    if (texts != NULL) {
        metrics_out[0] = metric_meant(results, json_string_value(json_array_get(texts, 0)), NULL);
    } else {
        json_t *main_results = ordered_by_effect(results, selected_headlines(results));
        json_array_extend(main_results, results_request.shows_all ? results->metrics : NULL);
        metrics_out[0] = json_array_get(main_results, 0);
        json_decref(main_results);
    }
    if (metrics_out[0] != NULL && json_array_size(texts) == 2) {
        const char *second = json_string_value(json_array_get(texts, 1));
        metrics_out[1] = metric_meant(results, second, metrics_out[0]);
        /* If the second text selects only the first one's choice, that has to choose again. */
        const json_t *other =
            metric_meant(results, json_string_value(json_array_get(texts, 0)), metrics_out[0]);
        if (metrics_out[1] == NULL && other != NULL &&
            metric_meant(results, second, NULL) != NULL) {
            metrics_out[1] = metrics_out[0];
            metrics_out[0] = other;
        }
    }
    return (size_t)(metrics_out[0] != NULL) + (metrics_out[1] != NULL);
}
