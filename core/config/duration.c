/* core/config/duration.c - parses durations such as "250ms", "1.5 s" and "1m30s". The arithmetic is
 * exact: no floating point is used. See henge/config.h. */
#include "henge/config.h"
#include <stdckdint.h>
#include <string.h>
#include <strings.h>

static const char blanks[] = " \t";

/* The value is digits / scale, so "1.5" is 15 / 10. */
struct decimal {
    uint64_t digits, scale;
};

static bool is_digit(char byte) {
    return byte >= '0' && byte <= '9';
}

/* Consumes an unsigned decimal with an optional fraction. Fails on overflow or without a digit. */
static bool take_decimal(const char **text, struct decimal *decimal) {
    const char *at = *text;
    bool is_fraction = false;
    *decimal = (struct decimal){.scale = 1};
    for (; is_digit(*at) || (*at == '.' && !is_fraction && at > *text && is_digit(at[1])); at++) {
        if (*at == '.') {
            is_fraction = true;
            continue;
        }
        if (ckd_mul(&decimal->digits, decimal->digits, 10) ||
            ckd_add(&decimal->digits, decimal->digits, (uint64_t)(*at - '0')) ||
            (is_fraction && ckd_mul(&decimal->scale, decimal->scale, 10))) {
            return false;
        }
    }
    const bool has_digits = at > *text;
    *text = at;
    return has_digits;
}

/* Consumes a unit and returns its length in milliseconds, or 0 if it is unknown. */
static uint64_t take_unit(const char **text) {
    static const struct {
        const char *name;
        uint64_t ms;
    } units[] = {{"ms", 1},      {"s", 1000},    {"sec", 1000},  {"m", 60000},
                 {"min", 60000}, {"h", 3600000}, {"d", 86400000}};
    const char *unit = *text + strspn(*text, blanks);
    const size_t length = strcspn(unit, "0123456789 \t");
    *text = unit + length + strspn(unit + length, blanks);
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        if (strlen(units[i].name) == length && strncasecmp(unit, units[i].name, length) == 0) {
            return units[i].ms;
        }
    }
    return 0;
}

enum henge_status henge_duration_parse(const char *text, uint64_t *ms_out) {
    uint64_t total_ms = 0;
    uint64_t previous_unit = UINT64_MAX;
    if (text == NULL || ms_out == NULL) {
        return HENGE_INVALID;
    }
    do {
        struct decimal number;
        uint64_t scaled_ms;
        if (!take_decimal(&text, &number)) {
            return HENGE_INVALID;
        }
        /* Units must decrease, so that a typo such as "1m30m" is not silently summed. */
        const uint64_t unit = take_unit(&text);
        if (unit == 0 || unit >= previous_unit || ckd_mul(&scaled_ms, number.digits, unit) ||
            scaled_ms % number.scale != 0 ||
            ckd_add(&total_ms, total_ms, scaled_ms / number.scale)) {
            return HENGE_INVALID;
        }
        previous_unit = unit;
    } while (*text != '\0');
    *ms_out = total_ms;
    return HENGE_OK;
}
