/* bench/cluster/results/page.c - the HTML report, which loads nothing and has no scripts. See
 * formats.h. */
#include "tools/sim/report/chart.h"
#include "bench/cluster/results/formats.h"
#include "bench/cluster/results/phrases.h"
#include "bench/cluster/results/selection.h"
#include "bench/common/quantity.h"
#include <string.h>

static const char head[] =
    "<!DOCTYPE html>\n<html lang='en'>\n<meta charset='utf-8'>\n"
    "<meta name='viewport' content='width=device-width, initial-scale=1'>\n"
    "<title>henge cluster benchmark</title>\n<style>\n"
    "body { font: 14px/1.5 Helvetica, Arial, sans-serif; color: #1f2328; background: #f6f8fa;\n"
    "       max-width: 1080px; margin: 0 auto; padding: 32px 20px }\n"
    "h1 { font-size: 26px; margin: 0 0 12px }\n"
    "h2 { font-size: 19px; margin: 32px 0 10px }\n"
    "dl { display: grid; grid-template-columns: max-content 1fr; gap: 2px 20px; margin: 0 }\n"
    "dd { margin: 0; overflow-wrap: anywhere }\n"
    "dt, small, p { color: #57606a }\n"
    "small { display: block; font-size: 11px }\n"
    "svg { display: block; max-width: 100%; height: auto; margin: 0 auto }\n"
    "details, .charts svg, .table { background: #fff; border: 1px solid #d8dee4;\n"
    "                               border-radius: 6px; box-sizing: border-box }\n"
    "details { margin: 10px 0; padding: 8px 14px }\n"
    "details[open] summary { margin-bottom: 10px }\n"
    "summary { cursor: pointer; font-weight: bold }\n"
    ".charts { display: grid; gap: 14px;\n"
    "          grid-template-columns: repeat(auto-fill, minmax(min(420px, 100%), 1fr)) }\n"
    ".charts svg { width: 100% }\n"
    ".notes { background: #fff8c5; border: 1px solid #e0c36a; border-radius: 6px;\n"
    "         padding: 10px 14px 10px 32px; margin: 18px 0 }\n"
    ".table { overflow-x: auto }\n"
    "table { border-collapse: collapse; width: 100% }\n"
    "th, td { padding: 5px 12px; text-align: right; vertical-align: top; white-space: nowrap }\n"
    "tr + tr { border-top: 1px solid #e4e8ec }\n"
    "th:nth-child(-n+2), td[rowspan] { text-align: left }\n"
    "</style>\n<h1>henge cluster benchmark</h1>\n";

static void element(FILE *out, const char *tag, const char *text) {
    fprintf(out, "<%s>", tag);
    markup_escape(out, text);
    fprintf(out, "</%s>\n", tag);
}

static void details_begin(FILE *out, const char *summary, bool is_open) {
    fputs(is_open ? "<details open>" : "<details>", out);
    element(out, "summary", summary);
}

/* Lists the distinct values of a parameter. */
static void parameter_write(FILE *out, const struct results *results, const char *name) {
    json_t *seen = json_object(), *run;
    size_t i;
    element(out, "dt", name);
    fputs("<dd>", out);
    json_array_foreach(results->runs, i, run) {
        const char *value = run_parameter(run, name);
        if (json_object_get(run, "machine") != NULL && json_object_get(seen, value) == NULL) {
            fputs(json_object_size(seen) > 0 ? " &middot; " : "", out);
            markup_escape(out, value);
            json_put_bool(seen, value, true);
        }
    }
    fputs("</dd>\n", out);
    json_decref(seen);
}

/* Takes ownership of `names`. */
static void parameters_write(FILE *out, const struct results *results, json_t *names) {
    const char *name;
    json_t *unused;
    fputs("<dl>\n", out);
    json_object_foreach(names, name, unused) {
        parameter_write(out, results, name);
    }
    fputs("</dl>\n", out);
    json_decref(names);
}

static void overview_write(FILE *out, const struct results *results) {
    json_t *names = runs_keys(results->runs, "parameters"), *note;
    size_t i;
    json_object_update_new(
        names, json_pack("{snsnsnsnsn}", "clock", "machine", "kernel", "version", "commit"));
    parameters_write(out, results, names);
    if (json_array_size(results->notes) > 0) {
        fputs("<ul class='notes'>\n", out);
        json_array_foreach(results->notes, i, note) {
            element(out, "li", json_string_value(note));
        }
        fputs("</ul>\n", out);
    }
}

static void scaling_write(FILE *out, const struct results *results, const json_t *metrics) {
    fputs("<div class='charts'>\n", out);
    for (size_t i = 0; i < json_array_size(metrics); i++) {
        curves_write_scaling(out, results, json_array_get(metrics, i));
    }
    fputs("</div>\n", out);
}

static void distributions_write(FILE *out, const struct results *results) {
    json_t *names = runs_keys(results->runs, "distributions"), *unused;
    const char *name;
    if (json_object_size(names) > 0 && json_object_size(results->points) > 0) {
        fputs("<h2>Distributions</h2>\n<div class='charts'>\n", out);
        json_object_foreach(names, name, unused) {
            curves_write_distribution(out, results, name);
        }
        fputs("</div>\n", out);
    }
    json_decref(names);
}

static void timelines_write(FILE *out, const struct results *results) {
    char label[LABEL_BYTES], summary[2 * LABEL_BYTES];
    bool is_first = true;
    json_t *run;
    size_t i;
    json_array_foreach(results->runs, i, run) {
        if (!timeline_exists(run)) {
            continue;
        }
        fputs(is_first ? "<h2>Timelines</h2>\n" : "", out);
        snprintf(summary, sizeof(summary), "Run %zu: %s%s", i + 1,
                 phrase_legend(results, run, NULL, label),
                 json_flag(run, "failed") ? " (failed)" : "");
        details_begin(out, summary, is_first);
        timeline_write(out, run);
        fputs("</details>\n", out);
        is_first = false;
    }
}

static void cell_write(FILE *out, struct summary summary) {
    char one[QUANTITY_BYTES], other[QUANTITY_BYTES];
    fprintf(out, "<td>%s", summary.count > 0 ? quantity_number(summary.median, one) : "&ndash;");
    if (summary.count > 1) {
        fprintf(out, "<small>%s&ndash;%s, n=%zu</small>", quantity_number(summary.least, one),
                quantity_number(summary.most, other), summary.count);
    }
    fputs(summary.is_suspended ? "<small>suspended</small>" : "", out);
    fputs(summary.is_cpu_limited ? "<small>CPU-limited</small></td>" : "</td>", out);
}

/* The first two cells of a row. */
static void metric_cells_write(FILE *out, const json_t *metric, size_t rows) {
    char label[ROW_LABEL_BYTES];
    const char *name = json_text(metric, "name", ""), *title = metric_title(metric, label);
    fprintf(out, "<td rowspan='%zu'>", rows);
    markup_escape(out, title);
    element(out, "small", strcmp(name, title) != 0 ? name : "");
    fprintf(out, "</td><td rowspan='%zu'>", rows);
    markup_escape(out, json_text(metric, "unit", ""));
    fputs("</td>\n", out);
}

static void comparison_heading_write(FILE *out, const struct comparison *comparison) {
    fputs("<tr><th></th><th></th><th></th>", out);
    for (int side = 0; side < 2; side++) {
        fputs("<th>", out);
        markup_escape(out, comparison->captions[side]);
        element(out, "small",
                run_parameter(json_array_get(comparison->sides[side].runs, 0), "file"));
        fputs("</th>", out);
    }
    fputs("<th>change</th></tr>\n", out);
}

/* As on the terminal, each point has a row, and each file a column. */
static void comparison_rows_write(FILE *out, const struct comparison *comparison,
                                  const json_t *metrics) {
    const struct results *sides = comparison->sides;
    json_t *points = json_copy(sides[0].points), *metric, *unused;
    const char *label;
    size_t i;
    json_object_update(points, sides[1].points);
    comparison_heading_write(out, comparison);
    json_array_foreach(metrics, i, metric) {
        bool is_first = true;
        json_object_foreach(points, label, unused) {
            const json_t *const runs[2] = {json_object_get(sides[0].points, label),
                                           json_object_get(sides[1].points, label)};
            fputs("<tr>", out);
            if (is_first) {
                metric_cells_write(out, metric, json_object_size(points));
            }
            is_first = false;
            element(out, "td", label);
            cell_write(out, summary_of(runs[0], metric));
            cell_write(out, summary_of(runs[1], metric));
            fputs("<td>", out);
            table_write_change(out, runs, json_text(metric, "name", ""));
            fputs("</td></tr>\n", out);
        }
    }
    json_decref(points);
}

static void sweep_rows_write(FILE *out, const struct results *results, const json_t *metrics) {
    const char *axis, *label;
    json_t *runs, *metric, *unused;
    size_t i;
    json_object_foreach(results->axes, axis, unused) {
        fputs("<tr>", out);
        element(out, "th", axis);
        element(out, "th", "");
        json_object_foreach(results->points, label, runs) {
            element(out, "th", run_parameter(json_array_get(runs, 0), axis));
        }
        fputs("</tr>\n", out);
    }
    json_array_foreach(metrics, i, metric) {
        fputs("<tr>", out);
        metric_cells_write(out, metric, 1);
        json_object_foreach(results->points, label, runs) {
            cell_write(out, summary_of(runs, metric));
        }
        fputs("</tr>\n", out);
    }
}

static void values_write(FILE *out, const struct results *results, const json_t *metrics) {
    fputs("<div class='table'><table>\n", out);
    if (results->comparison != NULL) {
        comparison_rows_write(out, results->comparison, metrics);
    } else {
        sweep_rows_write(out, results, metrics);
    }
    fputs("</table></div>\n", out);
}

void page_write(FILE *out, const struct results *results) {
    json_t *selected = results_selected(results);
    const json_t *charted[2];
    fputs(head, out);
    overview_write(out, results);
    if (results_charted(results, charted) == 2) {
        fputs("<h2>Trade-off</h2>\n<div class='charts'>\n", out);
        tradeoff_write(out, results, charted);
        fputs("</div>\n", out);
    }
    if (json_object_size(results->points) > 1) {
        element(out, "h2", "Scaling");
        scaling_write(out, results, selected);
        details_begin(out, "All charts", false);
        scaling_write(out, results, results->metrics);
        fputs("</details>\n", out);
    }
    element(out, "h2", "Results");
    values_write(out, results, selected);
    details_begin(out, "All results", false);
    values_write(out, results, results->metrics);
    fputs("</details>\n", out);
    distributions_write(out, results);
    timelines_write(out, results);
    element(out, "h2", "Configuration");
    details_begin(out, "Benchmark options", false);
    parameters_write(out, results, runs_keys(results->runs, "options"));
    fputs("</details>\n", out);
    details_begin(out, "Node settings", false);
    parameters_write(out, results, runs_keys(results->runs, "settings"));
    fputs("</details>\n</html>\n", out);
    json_decref(selected);
}
