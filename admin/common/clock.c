/* clock.c - see clock.h. */
#include "admin/common/clock.h"

#include <stdio.h>
#include <time.h>

static uint64_t read_ms(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * 1000u + (uint64_t)now.tv_nsec / 1000000u;
}

uint64_t clock_ms(void) {
    return read_ms(CLOCK_MONOTONIC);
}

uint64_t time_now_ms(void) {
    return read_ms(CLOCK_REALTIME);
}

void sleep_ms(unsigned ms) {
    struct timespec pause = {.tv_sec = ms / 1000u, .tv_nsec = (long)(ms % 1000u) * 1000000L};
    (void)nanosleep(&pause, NULL);
}

const char *time_text(uint64_t time_ms, char text_out[TIME_TEXT_BYTES]) {
    struct tm parts;
    time_t seconds = (time_t)(time_ms / 1000u);
    if (gmtime_r(&seconds, &parts) == NULL) { /* the year does not fit into an int */
        parts = (struct tm){.tm_mday = 1, .tm_year = 70};
    }
    size_t used = strftime(text_out, TIME_TEXT_BYTES, "%Y-%m-%dT%H:%M:%S", &parts);
    snprintf(text_out + used, TIME_TEXT_BYTES - used, ".%03uZ", (unsigned)(time_ms % 1000u));
    return text_out;
}
