/* tools/sim/report/timeline_svg.c - lays out the picture of timeline.h, which chart.h draws. */
#include "base/clock.h"
#include "tools/sim/report/chart.h"
#include "tools/sim/report/timeline_internal.h"
#include <inttypes.h>
#include <math.h>

enum { LEFT = 64, TOP = 72, WIDTH = 1200, MARGIN = 24, FOOTER = 60, LEGEND_STEP = 130 };
enum { CURVE_TITLE = 28, CURVE_HEIGHT = 56, TEXT_HEIGHT = 12, MOMENT_WIDTH = 2 };

static const struct {
    const char *name, *colour;
} statuses[TIMELINE_STATUSES] = {[TIMELINE_UNKNOWN] = {"unknown", "#eeeeee"},
                                 [TIMELINE_ALIVE] = {"alive", "#a8d5a2"},
                                 [TIMELINE_SUSPECT] = {"suspected", "#f2c14e"},
                                 [TIMELINE_DEAD] = {"dead", "#d1495b"},
                                 [TIMELINE_LEFT] = {"left", "#8d96c7"}};

static const struct {
    const char *name, *colour;
} kinds[SIM_ACTION_KINDS] = {
    [SIM_START] = {"start", "#1b7f3b"},
    [SIM_CRASH] = {"crash", "#000000"},
    [SIM_RESTART] = {"restart", "#1b4f9c"},
    [SIM_LEAVE] = {"leave", "#6b4fa0"},
    [SIM_JOIN] = {"join", "#1b7f3b"},
    [SIM_METADATA] = {"metadata", "#777777"},
    [SIM_EVICT] = {"eviction", "#9c1b1b"},
    [SIM_PAUSE] = {"pause", "#222222"},
    [SIM_STALL_GOSSIP] = {"gossip stalled", "#5b5b5b"},
    [SIM_STALL_DETECTOR] = {"detector stalled", "#444444"},
    [SIM_DEAF] = {"deaf", "#7b3fa0"},
    [SIM_SLOW] = {"slow", "#a05a2c"},
    [SIM_LOSS_IN] = {"loss in", "#c2571a"},
    [SIM_LOSS_OUT] = {"loss out", "#d98324"},
    [SIM_CUT] = {"cut", "#1f6f8b"},
    [SIM_DELAY] = {"delay", "#b3842d"},
    [SIM_CAPACITY] = {"low bandwidth", "#8b6f47"},
    [SIM_CLOCK_STEP] = {"clock step", "#008080"},
    [SIM_CLOCK_DRIFT] = {"clock drift", "#5fa8a8"},
    [SIM_LATER_VERSION] = {"later version", "#b0b0b0"},
    [SIM_HIDDEN] = {"hidden", "#9c1b6b"},
    [SIM_TWO_ADDRESSES] = {"two addresses", "#b0b0d0"},
    [SIM_DUPLICATE] = {"duplicates", "#6aa5d9"},
    [SIM_REPLAY] = {"replays", "#3f72af"},
    [SIM_LOSS] = {"loss", "#c2571a"},
    [SIM_INSTALL] = {"installs a ring", "#1b7f7f"},
    [SIM_HINT] = {"hint", "#b8860b"},
    [SIM_LINK_DELAY] = {"link delay", "#d4b06a"},
    [SIM_UPLINK] = {"limited uplink", "#a68a64"},
};

struct drawing {
    const struct timeline *timeline;
    struct plot hosts; /* its x axis is in seconds */
    uint32_t row;      /* height */
};

static double x_of(const struct drawing *drawing, double at_s) {
    return plot_x(&drawing->hosts, fmin(at_s, drawing->hosts.x_high));
}

static double column_x(const struct drawing *drawing, uint32_t column) {
    return x_of(drawing, (double)column * drawing->timeline->seconds_per_column);
}

static double host_y(const struct drawing *drawing, uint32_t host) {
    return drawing->hosts.top + (double)host * drawing->row;
}

static bool is_same(struct timeline_cell a, struct timeline_cell b) {
    return a.most == b.most && a.worst == b.worst && a.is_down == b.is_down;
}

/* The most common status fills the row, and a worse one on any node is a stripe at its top. */
static void draw_cells(const struct drawing *drawing, uint32_t host) {
    const struct timeline *timeline = drawing->timeline;
    const double y = host_y(drawing, host), height = drawing->row - 1;
    for (uint32_t from = 0; from < timeline->columns;) {
        struct timeline_cell cell = timeline_cell(timeline, host, from);
        uint32_t to = from + 1;
        while (to < timeline->columns && is_same(cell, timeline_cell(timeline, host, to))) {
            to++;
        }
        const double x = column_x(drawing, from), width = column_x(drawing, to) - x;
        chart_box(drawing->hosts.out, x, y, width, height, statuses[cell.most].colour, NULL);
        if (cell.worst > cell.most && cell.worst != TIMELINE_LEFT) {
            chart_box(drawing->hosts.out, x, y, width, floor(height / 3),
                      statuses[cell.worst].colour, NULL);
        }
        from = to;
    }
}

/* A fault is a stripe at the bottom of its row, and any other action is a vertical mark. */
static void draw_bar(const struct drawing *drawing, const struct timeline_bar *bar) {
    const bool is_moment = !sim_is_fault(bar->kind);
    const double from_s = (double)bar->from_ns / NS_PER_S, x = x_of(drawing, from_s);
    const double width =
        is_moment ? MOMENT_WIDTH : x_of(drawing, (double)bar->to_ns / NS_PER_S) - x;
    const double height = is_moment ? drawing->row - 1 : fmax(floor(drawing->row / 3.0), 2);
    const double bottom =
        bar->host == SIM_NOBODY ? drawing->hosts.top : host_y(drawing, bar->host + 1);
    char tooltip[96];
    snprintf(tooltip, sizeof(tooltip), "%s %" PRId64 " at %.3f s", kinds[bar->kind].name,
             bar->amount, from_s);
    chart_box(drawing->hosts.out, x, bottom - 1 - height, fmax(width, 1), height,
              kinds[bar->kind].colour, tooltip);
}

/* Lists only the actions that are in the picture. */
static void draw_legend(const struct drawing *drawing) {
    FILE *out = drawing->hosts.out;
    bool is_in[SIM_ACTION_KINDS] = {false};
    uint32_t x = LEFT;
    for (uint32_t i = 0; i < drawing->timeline->bars_count; i++) {
        is_in[drawing->timeline->bars[i].kind] = true;
    }
    for (uint32_t i = 0; i < TIMELINE_STATUSES; i++, x += 90) {
        chart_box(out, x, 32, 10, 10, statuses[i].colour, NULL);
        chart_text(out, x + 14, 41, TEXT_LEFT, statuses[i].name);
    }
    chart_text(out, x, 41, TEXT_LEFT,
               "according to most members; top stripe: according to one; hover for details");
    x = LEFT;
    for (uint32_t kind = 0; kind < SIM_ACTION_KINDS; kind++) {
        if (is_in[kind] && kinds[kind].name != NULL && x + LEGEND_STEP < LEFT + WIDTH) {
            const bool is_fault = sim_is_fault((uint8_t)kind);
            chart_box(out, x, 50, is_fault ? 10 : MOMENT_WIDTH, is_fault ? 4 : 10,
                      kinds[kind].colour, NULL);
            chart_text(out, x + 14, 59, TEXT_LEFT, kinds[kind].name);
            x += LEGEND_STEP;
        }
    }
}

static void draw_requests(const struct drawing *drawing, enum timeline_curve curve) {
    const double percent_per_ppm = 100.0 / SIM_MILLION;
    const struct timeline *timeline = drawing->timeline;
    struct plot plot = drawing->hosts;
    char title[64];
    plot.top = TOP + (double)curve * (CURVE_TITLE + CURVE_HEIGHT) + CURVE_TITLE;
    plot.height = CURVE_HEIGHT;
    plot.y_high = timeline_peak_ppm(timeline, curve, 0, timeline->columns) * percent_per_ppm;
    snprintf(title, sizeof(title), "%s requests (%%)", timeline_curve_name(curve));
    chart_text(plot.out, LEFT, plot.top - 8, TEXT_TITLE, title);
    plot_y_axis(&plot);
    plot_curve_begin(&plot, curve);
    for (uint32_t i = 0; i < timeline->columns; i++) {
        const double percent = timeline->requests_ppm[curve][i] * percent_per_ppm;
        plot_curve_point(&plot, (double)i * timeline->seconds_per_column, percent);
        plot_curve_point(&plot, (double)(i + 1) * timeline->seconds_per_column, percent);
    }
    plot_curve_end(&plot);
}

static uint32_t row_height(uint32_t hosts) {
    return hosts <= 40 ? 14 : hosts <= 128 ? 9 : 5;
}

bool timeline_write_svg(const struct timeline *timeline, const char *title, FILE *out) {
    const uint32_t row = row_height(timeline->hosts);
    const struct drawing drawing = {
        .timeline = timeline,
        .hosts = {.out = out,
                  .left = LEFT,
                  .top = TOP + TIMELINE_CURVES * (CURVE_TITLE + CURVE_HEIGHT) + CURVE_TITLE,
                  .width = WIDTH,
                  .height = (double)timeline->hosts * row,
                  .x_high = fmax((double)timeline->columns * timeline->seconds_per_column, 1)},
        .row = row};
    const double bottom = drawing.hosts.top + drawing.hosts.height;
    chart_begin(out, LEFT + WIDTH + MARGIN, bottom + FOOTER, title);
    chart_text(out, LEFT, 20, TEXT_TITLE, title);
    draw_legend(&drawing);
    draw_requests(&drawing, CURVE_FAILED);
    draw_requests(&drawing, CURVE_DIVERTED);
    chart_text(out, LEFT - 8, drawing.hosts.top - 2, TEXT_RIGHT, "network");
    for (uint32_t host = 0; host < timeline->hosts; host++) {
        char name[16];
        snprintf(name, sizeof(name), "n%" PRIu32, host);
        if (row >= TEXT_HEIGHT || host % 5 == 0) {
            chart_text(out, LEFT - 8, host_y(&drawing, host) + 10, TEXT_RIGHT, name);
        }
        draw_cells(&drawing, host);
    }
    for (uint32_t i = 0; i < timeline->bars_count; i++) {
        draw_bar(&drawing, &timeline->bars[i]);
    }
    plot_x_axis(&drawing.hosts);
    plot_x_title(&drawing.hosts, "Virtual time (s)");
    if (timeline->bars_lost > 0) {
        chart_text(out, LEFT, bottom + 50, TEXT_WARNING,
                   "too many faults to draw; the last ones are omitted");
    }
    chart_end(out);
    return !ferror(out);
}
