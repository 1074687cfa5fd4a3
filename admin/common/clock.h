/* clock.h - time for the tools: a monotonic clock for deadlines, the wall clock for people.
 *
 * The log, the replies and the events all write a time in the same form. */
#ifndef ADMIN_COMMON_CLOCK_H
#define ADMIN_COMMON_CLOCK_H

#include <stdint.h>

enum { TIME_TEXT_BYTES = 32 };

/* Monotonic milliseconds. */
uint64_t clock_ms(void);

/* A signal may cut it short: call it in a loop that checks a condition or a deadline. */
void sleep_ms(unsigned ms);

/* Wall clock: milliseconds since 1970. */
uint64_t time_now_ms(void);

/* RFC 3339 in UTC, "2026-12-19T18:32:18.870Z". Returns text_out. */
const char *time_text(uint64_t time_ms, char text_out[TIME_TEXT_BYTES]);

#endif
