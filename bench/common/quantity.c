/* bench/common/quantity.c - see quantity.h. */
#include "bench/common/quantity.h"
#include <math.h>
#include <stdio.h>
#include <string.h>

enum { STEPS = 4, NUMBER_BYTES = 24 };

static const struct {
    double ratio; /* of each unit to the one before it */
    const char *units[STEPS];
} ladders[] = {{1000, {"ns", "us", "ms", "s"}},
               {1000, {"slowed ns", "slowed us", "slowed ms", "slowed s"}},
               {1024, {"bytes", "KiB", "MiB", "GiB"}},
               {1024, {"bytes/s", "KiB/s", "MiB/s", "GiB/s"}},
               {1000, {"B", "kB", "MB", "GB"}}};

/* The JSON has released words for counts and ratios that a reader does not need. */
static const char *plain_unit(const char *unit) {
    static const char *const replacements[][2] = {
        {"in all", ""}, {"events", ""},    {"rings", ""},   {"members", ""},   {"partitions", ""},
        {"times", "x"}, {"x, range", "x"}, {"of due", "x"}, {"of share", "x"}, {"of minimum", "x"}};
    for (size_t i = 0; i < sizeof(replacements) / sizeof(replacements[0]); i++) {
        if (strcmp(unit, replacements[i][0]) == 0) {
            return replacements[i][1];
        }
    }
    return unit;
}

struct quantity_scale quantity_scale(double value, const char *unit) {
    struct quantity_scale scale = {.factor = 1};
    const double size = fabs(value);
    for (size_t i = 0; i < sizeof(ladders) / sizeof(ladders[0]) && size > 0; i++) {
        size_t step = 0;
        while (step < STEPS && strcmp(unit, ladders[i].units[step]) != 0) {
            step++;
        }
        if (step == STEPS) {
            continue;
        }
        for (; step > 0 && size * scale.factor < 1; step--) {
            scale.factor *= ladders[i].ratio;
        }
        for (; step + 1 < STEPS && size * scale.factor >= ladders[i].ratio; step++) {
            scale.factor /= ladders[i].ratio;
        }
        unit = ladders[i].units[step];
    }
    snprintf(scale.unit, sizeof(scale.unit), "%s", plain_unit(unit));
    return scale;
}

static void number_write(double value, char *text, size_t bytes) {
    snprintf(text, bytes, fabs(value) >= 100 && fabs(value) < 1e15 ? "%.0f" : "%.3g", value);
}

const char *quantity_number(double value, char text[QUANTITY_BYTES]) {
    number_write(value, text, QUANTITY_BYTES);
    return text;
}

static const char *space_before(const char *unit) {
    return unit[0] == '\0' || unit[0] == '%' || unit[0] == '/' || strcmp(unit, "x") == 0 ? "" : " ";
}

static const char *singular(const char *unit) {
    static const char *const forms[][2] = {
        {"bytes", "byte"}, {"bytes/s", "byte/s"}, {"packets", "packet"}, {"packets/s", "packet/s"}};
    for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
        if (strcmp(unit, forms[i][0]) == 0) {
            return forms[i][1];
        }
    }
    return unit;
}

const char *quantity_text(double value, const char *unit, char text[QUANTITY_BYTES]) {
    const struct quantity_scale scale = quantity_scale(value, unit);
    char number[NUMBER_BYTES];
    number_write(value * scale.factor, number, sizeof(number));
    snprintf(text, QUANTITY_BYTES, "%s%s%s", number, space_before(scale.unit),
             strcmp(number, "1") == 0 ? singular(scale.unit) : scale.unit);
    return text;
}

const char *quantity_range(double median, double low, double high, const char *unit,
                           char text[QUANTITY_BYTES]) {
    const struct quantity_scale scale = quantity_scale(median, unit);
    char from[NUMBER_BYTES], to[NUMBER_BYTES];
    number_write(low * scale.factor, from, sizeof(from));
    number_write(high * scale.factor, to, sizeof(to));
    text[0] = '\0';
    if (strcmp(from, to) != 0) {
        snprintf(text, QUANTITY_BYTES, "%s .. %s%s%s", from, to, space_before(scale.unit),
                 scale.unit);
    }
    return text;
}
