/* bench/cluster/results/timeline.c - one run as a stack of panels that share a time axis. A
 * scenario shows what an engine sees, and marks its actions. Any other run shows resource usage,
 * and marks its phases. See formats.h. */
#include "tools/sim/report/chart.h"
#include "bench/cluster/results/formats.h"
#include <math.h>
#include <string.h>

enum {
    WIDTH = 920,
    LEFT = 64,
    RIGHT = 24,
    HEADER = 58,
    FOOTER = 48,
    LINE = 16,
    TITLE = 44, /* the space above each panel */
    PANEL = 84,
    LANES = 4, /* lines for the labels of markers */
    MARKER_BYTES = 96
};

enum scale { AS_IS, PERCENT, PERCENT_MISSING };

struct panel {
    const char *title;
    const char *fields[2], *keys[2]; /* the second curve is optional */
    enum scale scale;
    bool is_from_scenario;
};

static const struct panel phase_panels[] = {
    {.title = "Nodes with the correct view (%)", .fields = {"agreement"}, .scale = PERCENT},
    {.title = "Running nodes", .fields = {"nodes"}},
    {.title = "CPU of all nodes (% of one core)", .fields = {"cpus"}, .scale = PERCENT},
    {.title = "Memory of all nodes (MiB)",
     .fields = {"resident_mib", "allocated_mib"},
     .keys = {"resident", "allocated"}}};

static const struct panel scenario_panels[] = {
    {.title = "Requests (%)",
     .fields = {"failed", "diverted"},
     .keys = {"failed", "diverted needlessly"},
     .scale = PERCENT,
     .is_from_scenario = true},
    {.title = "Members flagged as down",
     .fields = {"flagged", "flagged_reachable"},
     .keys = {"by any node", "by a node that can reach them"},
     .is_from_scenario = true},
    {.title = "Nodes that differ from the most common ring (%)",
     .fields = {"agreement"},
     .scale = PERCENT_MISSING,
     .is_from_scenario = true},
    {.title = "Distinct rings", .fields = {"rings"}, .is_from_scenario = true},
    {.title = "CPU of all nodes (% of one core)", .fields = {"cpus"}, .scale = PERCENT}};

struct timeline {
    const json_t *run;
    const json_t *scenario; /* NULL: the run has phases instead */
    double origin_s;        /* the run's time at the left edge */
    struct plot plot;
    json_t *markers; /* x and text; lane, if there is space for the text */
    int lanes;
    const struct panel *panels;
    int panels_count;
};

bool timeline_exists(const json_t *run) {
    return json_is_array(json_object_get(run, "timeline"));
}

static void markers_add_phases(struct timeline *timeline) {
    json_t *phase;
    size_t i;
    json_array_foreach(json_object_get(timeline->run, "phases"), i, phase) {
        const double x = plot_x(&timeline->plot, json_fraction(phase, "begin_s", 0));
        json_t *text = json_sprintf("%s phase", json_text(phase, "name", ""));
        json_array_append_new(timeline->markers, json_pack("{sfso}", "x", x, "text", text));
    }
}

static const char *action_text(const json_t *action, char text[MARKER_BYTES]) {
    const char *verb = json_text(action, "action", "");
    const bool is_cut = strcmp(verb, "cut") == 0, is_end = json_flag(action, "is_end");
    const long long hosts = json_number(action, "hosts", 0);
    /* A fault between two groups counts the hosts of both, which says little about its size. */
    if (is_end || hosts == 0 || is_cut || strcmp(verb, "link-delay") == 0) {
        snprintf(text, MARKER_BYTES, "%s%s", is_cut ? "partition" : verb, is_end ? " ends" : "");
    } else {
        snprintf(text, MARKER_BYTES, "%s: %lld node%s", verb, hosts, hosts == 1 ? "" : "s");
    }
    return text;
}

static void markers_add_actions(struct timeline *timeline) {
    char text[MARKER_BYTES];
    json_t *action;
    size_t i;
    json_array_foreach(json_object_get(timeline->scenario, "actions"), i, action) {
        const double at_s = json_fraction(action, "at_s", 0) - timeline->origin_s;
        json_array_append_new(timeline->markers,
                              json_pack("{sfss}", "x", plot_x(&timeline->plot, at_s), "text",
                                        action_text(action, text)));
    }
}

/* Puts each label in the first lane where it overlaps no other. */
static void markers_place(struct timeline *timeline) {
    double free_from[LANES] = {0};
    json_t *marker;
    size_t i;
    json_array_foreach(timeline->markers, i, marker) {
        const double width = chart_text_width(json_text(marker, "text", "")) + 8;
        const double x = json_fraction(marker, "x", 0);
        const bool is_flipped = x + width > WIDTH;
        const double left = is_flipped ? x - width : x;
        int lane = 0;
        while (lane < LANES && left < free_from[lane]) {
            lane++;
        }
        if (lane < LANES) {
            free_from[lane] = left + width;
            json_put_u64(marker, "lane", (uint64_t)lane);
            json_put_bool(marker, "is_flipped", is_flipped);
            timeline->lanes = lane < timeline->lanes ? timeline->lanes : lane + 1;
        }
    }
}

static void markers_draw_labels(const struct timeline *timeline) {
    const struct plot *plot = &timeline->plot;
    json_t *marker;
    size_t i;
    json_array_foreach(timeline->markers, i, marker) {
        const double lane = json_fraction(marker, "lane", -1), x = json_fraction(marker, "x", 0);
        const double top = plot->top - (timeline->lanes - lane) * LINE;
        const bool is_flipped = json_flag(marker, "is_flipped");
        if (lane >= 0) {
            chart_line(plot->out, x, top, x, plot->top, "#57606a");
            chart_text(plot->out, is_flipped ? x - 5 : x + 5, top + 10,
                       is_flipped ? TEXT_RIGHT : TEXT_LEFT, json_text(marker, "text", ""));
        }
    }
}

/* Returns false if the sample lacks the curve's field, or lies outside the chart. */
static bool sample_read(const struct timeline *timeline, const struct panel *panel, size_t curve,
                        const json_t *sample, double point[2]) {
    point[0] = json_fraction(sample, "at_s", 0) - timeline->origin_s;
    point[1] = json_fraction(sample, panel->fields[curve], NAN);
    if (panel->scale != AS_IS) {
        point[1] = 100 * (panel->scale == PERCENT ? point[1] : 1 - point[1]);
    }
    return !isnan(point[1]) && point[0] >= 0 && point[0] <= timeline->plot.x_high;
}

static const json_t *panel_samples(const struct timeline *timeline, const struct panel *panel) {
    return json_object_get(panel->is_from_scenario ? timeline->scenario : timeline->run,
                           "timeline");
}

/* A scenario's panel in which nothing changes is drawn as one line of text. Returns its value, or
 * NAN if it needs a plot. The first panel always does, because it carries the markers' labels. */
static double panel_constant(const struct timeline *timeline, const struct panel *panel) {
    double point[2], value = NAN;
    json_t *sample;
    size_t i;
    if (!panel->is_from_scenario || panel == timeline->panels) {
        return NAN;
    }
    for (size_t curve = 0; curve < 2 && panel->fields[curve] != NULL; curve++) {
        json_array_foreach(panel_samples(timeline, panel), i, sample) {
            if (!sample_read(timeline, panel, curve, sample, point)) {
                continue;
            }
            if (islessgreater(point[1], value)) {
                return NAN;
            }
            value = point[1];
        }
    }
    return value;
}

static int panels_height(const struct timeline *timeline) {
    int height = 0;
    for (int i = 0; i < timeline->panels_count; i++) {
        height += TITLE + (isnan(panel_constant(timeline, &timeline->panels[i])) ? PANEL : 0);
    }
    return height;
}

static void panel_draw(struct timeline *timeline, const struct panel *panel, double title_y) {
    struct plot *plot = &timeline->plot;
    const json_t *samples = panel_samples(timeline, panel);
    const bool has_second = panel->fields[1] != NULL &&
                            json_object_get(json_array_get(samples, 0), panel->fields[1]) != NULL;
    const size_t curves = has_second ? 2 : 1;
    double point[2], key_x = WIDTH - RIGHT;
    json_t *sample, *marker;
    size_t i;
    chart_text(plot->out, LEFT, title_y, TEXT_TITLE, panel->title);
    plot->y_high = 2; /* so that a count gets whole ticks */
    for (size_t curve = curves; curve-- > 0;) {
        json_array_foreach(samples, i, sample) {
            if (sample_read(timeline, panel, curve, sample, point)) {
                plot->y_high = fmax(plot->y_high, point[1]);
            }
        }
        if (panel->keys[curve] != NULL) {
            key_x -= chart_text_width(panel->keys[curve]) + 40;
            chart_key(plot->out, key_x, title_y, curve, panel->keys[curve]);
        }
    }
    chart_box(plot->out, LEFT, plot->top, plot->width, PANEL, "#f8f9fb", NULL);
    plot_y_axis(plot);
    json_array_foreach(timeline->markers, i, marker) {
        fprintf(plot->out, "<path d='M%.1f %.1fv%d' stroke='#8c959f' stroke-dasharray='3 3'/>\n",
                json_fraction(marker, "x", 0), plot->top, PANEL);
    }
    for (size_t curve = 0; curve < curves; curve++) {
        plot_curve_begin(plot, curve);
        json_array_foreach(samples, i, sample) {
            if (sample_read(timeline, panel, curve, sample, point)) {
                plot_curve_point(plot, point[0], point[1]);
            }
        }
        plot_curve_end(plot);
    }
}

static const char *time_title(const struct timeline *timeline) {
    const char *clock = json_text(timeline->run, "clock", "real");
    if (strcmp(clock, "slowed-bootstrap") == 0) {
        return timeline->scenario != NULL
                   ? "Time (s); the cluster was formed earlier, on the slowed clock"
                   : "Time (s); the bootstrap is on the slowed clock, which is not real time";
    }
    return strcmp(clock, "real") == 0 ? "Time (s)" : "Slowed clock (s), which is not real time";
}

/* Opens the chart, and returns the height of its header. */
static double header_draw(const struct timeline *timeline) {
    const json_t *run = timeline->run;
    FILE *out = timeline->plot.out;
    char text[2 * LABEL_BYTES], label[LABEL_BYTES], limited[LABEL_BYTES], suspended[LABEL_BYTES];
    json_t *given = json_copy(json_object_get(run, "parameters"));
    json_object_del(given, "nodes");
    json_object_del(given, "scenario");
    const bool is_limited = run_limited_phases(run, timeline->origin_s, limited)[0] != '\0';
    const bool is_suspended = run_suspended_phases(run, suspended)[0] != '\0';
    const int lines = (json_object_size(given) > 0) + is_limited + is_suspended;
    double y = HEADER - 10;
    snprintf(text, sizeof(text), "%s on %s real nodes%s",
             json_text(timeline->scenario, "scenario", "Cluster benchmark"),
             run_parameter(run, "nodes"), json_flag(run, "failed") ? " (the run failed)" : "");
    chart_begin(out, WIDTH,
                HEADER + (lines + timeline->lanes) * LINE + panels_height(timeline) + FOOTER, text);
    chart_text(out, LEFT, y - 20, TEXT_HEADING, text);
    snprintf(text, sizeof(text), "henge %s; %s", json_text(run, "version", ""),
             json_text(run, "machine", ""));
    chart_text(out, LEFT, y, TEXT_LEFT, text);
    if (json_object_size(given) > 0) {
        y += LINE;
        chart_text(out, LEFT, y, TEXT_LEFT, run_label(run, given, NULL, label));
    }
    if (is_limited) {
        snprintf(text, sizeof(text), "Limited by the CPUs during: %s", limited);
        y += LINE;
        chart_text(out, LEFT, y, TEXT_WARNING, text);
    }
    if (is_suspended) {
        snprintf(text, sizeof(text), "Suspended during: %s", suspended);
        chart_text(out, LEFT, y + LINE, TEXT_WARNING, text);
    }
    json_decref(given);
    return HEADER + lines * LINE;
}

static double last_of(const json_t *owner, const char *list, const char *field) {
    const json_t *items = json_object_get(owner, list);
    return json_fraction(json_array_get(items, json_array_size(items) - 1), field, 0);
}

void timeline_write(FILE *out, const json_t *run) {
    const json_t *scenario = json_object_get(run, "scenario");
    struct timeline timeline = {
        .run = run,
        .scenario = scenario,
        .origin_s = json_fraction(scenario, "begin_s", 0),
        .plot = {.out = out, .left = LEFT, .width = WIDTH - LEFT - RIGHT, .height = PANEL},
        .markers = json_array()};
    struct plot *plot = &timeline.plot;
    if (scenario != NULL) {
        plot->x_high = last_of(scenario, "timeline", "at_s") - timeline.origin_s;
        markers_add_actions(&timeline);
        /* Results that an earlier release saved have no requests. */
        const int first = json_object_get(scenario, "requests") == NULL;
        timeline.panels = scenario_panels + first;
        timeline.panels_count = (int)(sizeof(scenario_panels) / sizeof(scenario_panels[0])) - first;
    } else {
        plot->x_high = last_of(run, "phases", "end_s");
        markers_add_phases(&timeline);
        timeline.panels = phase_panels;
        timeline.panels_count = sizeof(phase_panels) / sizeof(phase_panels[0]);
    }
    markers_place(&timeline);
    double y = header_draw(&timeline);
    for (int i = 0; i < timeline.panels_count; i++) {
        const double constant = panel_constant(&timeline, &timeline.panels[i]);
        if (!isnan(constant)) {
            char text[LABEL_BYTES];
            snprintf(text, sizeof(text), "%s: %g throughout", timeline.panels[i].title, constant);
            y += TITLE;
            chart_text(out, LEFT, y - 8, TEXT_TITLE, text);
            continue;
        }
        plot->top = y + TITLE;
        if (i == 0) {
            plot->top += timeline.lanes * LINE;
            markers_draw_labels(&timeline);
        }
        panel_draw(&timeline, &timeline.panels[i], y + TITLE - 8);
        y = plot->top + PANEL;
    }
    plot_x_axis(plot);
    plot_x_title(plot, time_title(&timeline));
    chart_end(out);
    json_decref(timeline.markers);
}
