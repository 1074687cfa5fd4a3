/* tools/sim/scenario/scenario_values.c - times, shares and numbers in a scenario's text. */
#include "tools/sim/scenario/scenario.h"
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

bool scenario_fail(struct scenario *scenario, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(scenario->reason, sizeof(scenario->reason), format, arguments);
    va_end(arguments);
    return false;
}

/* A decimal as an integer in units of `scale` (a power of ten times any unit): no rounding by
 * floating point, so that every machine reads the same. */
static bool decimal(const char *word, uint64_t scale, uint64_t *out, const char **end_out) {
    uint64_t whole = 0;
    uint64_t part = 0;
    uint64_t part_scale = 1;
    const char *at = word;
    for (; *at >= '0' && *at <= '9'; at++) {
        whole = whole * 10 + (uint64_t)(*at - '0');
        if (whole > UINT64_MAX / 16 / scale) {
            return false;
        }
    }
    if (at == word) {
        return false;
    }
    if (*at == '.') {
        for (at++; *at >= '0' && *at <= '9'; at++) {
            if (part_scale < 1000000000) {
                part = part * 10 + (uint64_t)(*at - '0');
                part_scale *= 10;
            }
        }
    }
    *out = whole * scale + part * scale / part_scale;
    *end_out = at;
    return true;
}

/* One time with its unit, up to a "+" or the end. */
static bool one_time(const char *word, size_t bytes, uint64_t *ns_out) {
    static const struct {
        const char *unit;
        uint64_t ns;
    } units[] = {{"", NS_PER_S}, {"s", NS_PER_S},      {"ms", NS_PER_MS},     {"us", NS_PER_US},
                 {"ns", 1},      {"m", 60 * NS_PER_S}, {"h", 3600 * NS_PER_S}};
    size_t digits = strspn(word, "0123456789.");
    for (size_t i = 0; digits <= bytes && i < sizeof(units) / sizeof(units[0]); i++) {
        const char *end;
        if (strlen(units[i].unit) == bytes - digits &&
            memcmp(word + digits, units[i].unit, bytes - digits) == 0) {
            return decimal(word, units[i].ns, ns_out, &end) && end == word + digits;
        }
    }
    return false;
}

/* The length of the first term of a sum such as "1m30s" or "8+500ms". */
static size_t term_bytes(const char *word) {
    const size_t digits = strspn(word, "0123456789.");
    return digits + strcspn(word + digits, "0123456789+");
}

bool scenario_time(struct scenario *scenario, const char *word, uint64_t *ns_out) {
    *ns_out = 0;
    for (const char *at = word;; at += *at == '+') {
        const size_t bytes = term_bytes(at);
        /* "1m30" is ambiguous: a term that directly follows a unit needs a unit too. */
        const bool lacks_unit = at > word && at[-1] != '+' && strspn(at, "0123456789.") == bytes;
        uint64_t ns;
        if (lacks_unit || !one_time(at, bytes, &ns) || ns > SCENARIO_TIME_MAX_NS - *ns_out) {
            return scenario_fail(scenario,
                                 "\"%s\" is not a time up to ten years (30, 0.5, 200ms, 5us, "
                                 "1m30s, 48h, 8+500ms)",
                                 word);
        }
        *ns_out += ns;
        at += bytes;
        if (*at == '\0') {
            return true;
        }
    }
}

bool scenario_share(struct scenario *scenario, const char *word, uint64_t *ppm_out) {
    const char *end;
    if (decimal(word, SIM_MILLION / 100, ppm_out, &end) && strcmp(end, "%") == 0 &&
        *ppm_out <= SIM_MILLION) {
        return true;
    }
    if (decimal(word, 1, ppm_out, &end) && strcmp(end, "ppm") == 0 && *ppm_out <= SIM_MILLION) {
        return true;
    }
    return scenario_fail(scenario, "\"%s\" is not a proportion (10%%, 0.5%%, 300ppm)", word);
}

bool scenario_number(struct scenario *scenario, const char *word, int64_t *number_out) {
    char *end;
    errno = 0;
    long long number = strtoll(word, &end, 10);
    if (errno != 0 || end == word || *end != '\0') {
        return scenario_fail(scenario, "\"%s\" is not an integer", word);
    }
    *number_out = number;
    return true;
}

bool scenario_number_in(struct scenario *scenario, const char *what, const char *word, int64_t min,
                        int64_t max, int64_t *number_out) {
    return scenario_number(scenario, word, number_out) &&
           ((*number_out >= min && *number_out <= max) ||
            scenario_fail(scenario, "%s: expected %" PRId64 "..%" PRId64 ", not %s", what, min, max,
                          word));
}
