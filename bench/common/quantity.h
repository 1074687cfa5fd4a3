/* bench/common/quantity.h - formats measurements for people. Stateless. */
#ifndef BENCH_COMMON_QUANTITY_H
#define BENCH_COMMON_QUANTITY_H

enum { QUANTITY_BYTES = 96 };

/* A unit that suits a value, and the factor that converts to it. */
struct quantity_scale {
    double factor;
    char unit[QUANTITY_BYTES / 3];
};

/* Rescales times and sizes, so that 4300 ms is shown as 4.3 s. */
struct quantity_scale quantity_scale(double value, const char *unit);

/* Each function writes three significant digits or a whole number, and returns `text`. */
const char *quantity_number(double value, char text[QUANTITY_BYTES]);
/* "4.3 s" */
const char *quantity_text(double value, const char *unit, char text[QUANTITY_BYTES]);
/* "3.9 .. 4.6 s" in the unit of `median`, or "" if both ends look the same. */
const char *quantity_range(double median, double low, double high, const char *unit,
                           char text[QUANTITY_BYTES]);

#endif
