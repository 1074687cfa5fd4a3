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

static unsigned days_in_year(unsigned year) {
    return year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) ? 366 : 365;
}

static unsigned days_in_month(unsigned year, unsigned month) {
    static const unsigned char days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    return days[month - 1] + (month == 2 ? days_in_year(year) - 365 : 0);
}

/* Not gmtime_r, which takes libc's time zone lock. A child that the application forks meanwhile
 * would inherit that lock, and hang as soon as it formats a time. */
const char *time_text(uint64_t time_ms, char text_out[TIME_TEXT_BYTES]) {
    constexpr uint64_t ms_per_day = 86400000;
    constexpr uint64_t last_ms = 253402300799999; /* of the year 9999 */
    time_ms = time_ms <= last_ms ? time_ms : last_ms;
    unsigned days = (unsigned)(time_ms / ms_per_day), year = 1970, month = 1;
    for (; days >= days_in_year(year); year++) {
        days -= days_in_year(year);
    }
    for (; days >= days_in_month(year, month); month++) {
        days -= days_in_month(year, month);
    }
    const unsigned ms = (unsigned)(time_ms % ms_per_day), seconds = ms / 1000;
    snprintf(text_out, TIME_TEXT_BYTES, "%hu-%02hhu-%02hhuT%02u:%02u:%02u.%03uZ",
             (unsigned short)year, (unsigned char)month, (unsigned char)(days + 1), seconds / 3600,
             seconds / 60 % 60, seconds % 60, ms % 1000);
    return text_out;
}
