/* quantities.c - see quantities.h. */
#include "admin/common/quantities.h"

#include <stddef.h>
#include <stdio.h>

const char *quantity_bytes(double bytes, char text_out[QUANTITY_BYTES]) {
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
    size_t unit = 0;
    for (; bytes >= 1024 && unit + 1 < sizeof(units) / sizeof(units[0]); unit++) {
        bytes /= 1024;
    }
    snprintf(text_out, QUANTITY_BYTES, "%.*f %s", unit > 0 && bytes < 100, bytes, units[unit]);
    return text_out;
}

const char *quantity_count(double count, char text_out[QUANTITY_BYTES]) {
    static const char units[] = "kMGT";
    size_t unit = 0;
    if (count < 10000) {
        snprintf(text_out, QUANTITY_BYTES, "%.*f", count > 0 && count < 1, count);
        return text_out;
    }
    for (count /= 1000; count >= 999.5 && units[unit + 1] != '\0'; unit++) {
        count /= 1000;
    }
    snprintf(text_out, QUANTITY_BYTES, "%.*f%c", (count < 10) + (count < 100), count, units[unit]);
    return text_out;
}

const char *quantity_duration(double us, char text_out[QUANTITY_BYTES]) {
    if (us >= 1e6) {
        snprintf(text_out, QUANTITY_BYTES, "%.1f s", us / 1e6);
    } else {
        snprintf(text_out, QUANTITY_BYTES, "%.*f ms", (us < 1000) + (us < 10000), us / 1000);
    }
    return text_out;
}
