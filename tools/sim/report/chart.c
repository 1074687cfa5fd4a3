/* tools/sim/report/chart.c - see chart.h. */
#include "tools/sim/report/chart.h"
#include "base/plain_text.h"
#include <math.h>
#include <string.h>

enum { COLORS = 7, TICKS_MAX = 20, X_TICK_PIXELS = 60, Y_TICK_PIXELS = 28 };

static const char axis_color[] = "#8c959f", grid_color[] = "#e4e8ec";

/* XML allows neither control characters nor the broken UTF-8 of a truncated text. */
void markup_escape(FILE *out, const char *text) {
    char clean[256];
    for (; *text != '\0'; text += strlen(clean)) {
        plain_text_copy_line(clean, sizeof(clean), text);
        for (const char *at = clean; *at != '\0'; at++) {
            if (strchr("<>&\"'", *at) != NULL) {
                fprintf(out, "&#%d;", *at);
            } else if (strncmp(at, "\xef\xbf\xbe", 3) == 0 || strncmp(at, "\xef\xbf\xbf", 3) == 0) {
                fputc('?', out); /* XML allows neither U+FFFE nor U+FFFF */
                at += 2;
            } else {
                fputc(*at, out);
            }
        }
    }
}

void chart_begin(FILE *out, double width, double height, const char *title) {
    fprintf(out,
            "<svg xmlns='http://www.w3.org/2000/svg' width='%.0f' height='%.0f' "
            "viewBox='0 0 %.0f %.0f' font-family='Helvetica, Arial, sans-serif' font-size='12' "
            "fill='#57606a' role='img' aria-label='",
            width, height, width, height);
    markup_escape(out, title);
    fputs("'>\n<rect width='100%' height='100%' fill='#fff'/>\n", out);
}

void chart_end(FILE *out) {
    fputs("</svg>\n", out);
}

/* The Okabe-Ito palette, which color-blind readers can tell apart. */
const char *chart_color(size_t series) {
    static const char *const colors[COLORS] = {"#0072b2", "#d55e00", "#009e73", "#cc79a7",
                                               "#e69f00", "#56b4e9", "#000000"};
    return colors[series % COLORS];
}

/* Once the colors run out, dashes distinguish the series. */
static void stroke_write(FILE *out, size_t series) {
    fprintf(out, "fill='none' stroke='%s' stroke-width='2' stroke-linejoin='round'",
            chart_color(series));
    if (series >= COLORS) {
        fprintf(out, " stroke-dasharray='%zu 3'", 3 * (series / COLORS));
    }
}

void chart_text(FILE *out, double x, double y, enum text_style style, const char *text) {
    static const char *const attributes[] = {
        [TEXT_HEADING] = " font-size='17' font-weight='bold' fill='#1f2328'",
        [TEXT_TITLE] = " font-size='13' font-weight='bold' fill='#1f2328'",
        [TEXT_LEFT] = "",
        [TEXT_CENTER] = " text-anchor='middle'",
        [TEXT_RIGHT] = " text-anchor='end'",
        [TEXT_WARNING] = " fill='#9a6700'"};
    fprintf(out, "<text x='%.1f' y='%.1f'%s>", x, y, attributes[style]);
    markup_escape(out, text);
    fputs("</text>\n", out);
}

double chart_text_width(const char *text) {
    return 6.2 * (double)strlen(text);
}

void chart_line(FILE *out, double x1, double y1, double x2, double y2, const char *color) {
    fprintf(out, "<path d='M%.1f %.1fL%.1f %.1f' stroke='%s'/>\n", x1, y1, x2, y2, color);
}

void chart_box(FILE *out, double x, double y, double width, double height, const char *color,
               const char *tooltip) {
    fprintf(out, "<rect x='%.2f' y='%.1f' width='%.2f' height='%.1f' fill='%s'", x, y, width,
            height, color);
    if (tooltip == NULL) {
        fputs("/>\n", out);
        return;
    }
    fputs("><title>", out);
    markup_escape(out, tooltip);
    fputs("</title></rect>\n", out);
}

void chart_key(FILE *out, double x, double y, size_t series, const char *text) {
    fprintf(out, "<path d='M%.1f %.1fh16' ", x, y - 4);
    stroke_write(out, series);
    fputs("/>\n", out);
    chart_text(out, x + 22, y, TEXT_LEFT, text);
}

double plot_x(const struct plot *plot, double x) {
    const double range = plot->x_high - plot->x_low;
    return plot->left + plot->width * (range > 0 ? (x - plot->x_low) / range : 0.5);
}

double plot_y(const struct plot *plot, double y) {
    return plot->top + plot->height * (plot->y_high - y) / (plot->y_high - plot->y_low);
}

/* Rounds up to 1, 2 or 5 times a power of ten. */
static double round_step(double least) {
    const double power = pow(10, floor(log10(least)));
    const double digit = least / power;
    return power * (digit <= 1 ? 1 : digit <= 2 ? 2 : digit <= 5 ? 5 : 10);
}

void plot_y_axis(struct plot *plot) {
    char text[32];
    if (plot->y_high <= plot->y_low) {
        plot->y_high = plot->y_low + 1;
    }
    const double step = round_step((plot->y_high - plot->y_low) * Y_TICK_PIXELS / plot->height);
    const double first = floor(plot->y_low / step), last = ceil(plot->y_high / step);
    plot->y_low = first * step;
    plot->y_high = last * step;
    for (int i = 0; i < TICKS_MAX && first + i <= last; i++) {
        const double y = plot_y(plot, (first + i) * step);
        chart_line(plot->out, plot->left, y, plot->left + plot->width, y,
                   i == 0 ? axis_color : grid_color);
        snprintf(text, sizeof(text), "%g", (first + i) * step);
        chart_text(plot->out, plot->left - 8, y + 4, TEXT_RIGHT, text);
    }
}

void plot_x_tick(const struct plot *plot, double x, const char *text) {
    const double at = plot_x(plot, x), bottom = plot->top + plot->height;
    chart_line(plot->out, at, bottom, at, bottom + 4, axis_color);
    chart_text(plot->out, at, bottom + 17, TEXT_CENTER, text);
}

void plot_x_axis(const struct plot *plot) {
    char text[32];
    const double range = plot->x_high - plot->x_low;
    const double step = range > 0 ? round_step(range * X_TICK_PIXELS / plot->width) : 1;
    const double first = ceil(plot->x_low / step);
    for (int i = 0; i < TICKS_MAX && (first + i) * step <= plot->x_high; i++) {
        snprintf(text, sizeof(text), "%g", (first + i) * step);
        plot_x_tick(plot, (first + i) * step, text);
    }
}

void plot_x_title(const struct plot *plot, const char *text) {
    chart_text(plot->out, plot->left + plot->width / 2, plot->top + plot->height + 35, TEXT_CENTER,
               text);
}

void plot_curve_begin(const struct plot *plot, size_t series) {
    fputs("<polyline ", plot->out);
    stroke_write(plot->out, series);
    fputs(" points='", plot->out);
}

void plot_curve_point(const struct plot *plot, double x, double y) {
    fprintf(plot->out, "%.1f,%.1f ", plot_x(plot, x), plot_y(plot, y));
}

void plot_curve_end(const struct plot *plot) {
    fputs("'/>\n", plot->out);
}
