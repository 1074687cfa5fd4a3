/* tools/sim/report/chart.h - SVG building blocks for the simulator and the benchmark. Charts have
 * no scripts and no style sheets, so the same markup works inside a page and as an image. */
#ifndef TOOLS_SIM_REPORT_CHART_H
#define TOOLS_SIM_REPORT_CHART_H

#include <stdio.h>

enum text_style { TEXT_HEADING, TEXT_TITLE, TEXT_LEFT, TEXT_CENTER, TEXT_RIGHT, TEXT_WARNING };

/* A rectangle in pixels, and the ranges that it shows. The y axis starts at or below zero. */
struct plot {
    FILE *out;
    double left, top, width, height;
    double x_low, x_high, y_low, y_high;
};

/* Writes text with the escapes that HTML and XML need. */
void markup_escape(FILE *out, const char *text);

void chart_begin(FILE *out, double width, double height, const char *title);
void chart_end(FILE *out);
const char *chart_color(size_t series);
void chart_text(FILE *out, double x, double y, enum text_style style, const char *text);
/* An estimate, since the viewer chooses the font. */
double chart_text_width(const char *text);
void chart_line(FILE *out, double x1, double y1, double x2, double y2, const char *color);
/* The tooltip may be NULL. */
void chart_box(FILE *out, double x, double y, double width, double height, const char *color,
               const char *tooltip);
/* One entry of a legend. */
void chart_key(FILE *out, double x, double y, size_t series, const char *text);

double plot_x(const struct plot *plot, double x);
double plot_y(const struct plot *plot, double y);
/* Widens the y range to round numbers, and draws its grid. Call it before drawing any data. */
void plot_y_axis(struct plot *plot);
/* Draws ticks at round numbers. */
void plot_x_axis(const struct plot *plot);
void plot_x_tick(const struct plot *plot, double x, const char *text);
void plot_x_title(const struct plot *plot, const char *text);

/* A curve is any number of points between a begin and an end. */
void plot_curve_begin(const struct plot *plot, size_t series);
void plot_curve_point(const struct plot *plot, double x, double y);
void plot_curve_end(const struct plot *plot);

#endif
