/* bench/transfers/require.h - ends bench_transfers with the exit code 1. One thread. */
#ifndef BENCH_TRANSFERS_REQUIRE_H
#define BENCH_TRANSFERS_REQUIRE_H

#include "henge/status.h"
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

[[noreturn, gnu::format(printf, 1, 2)]] static inline void fail(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    fputs("bench_transfers: ", stderr);
    vfprintf(stderr, format, arguments);
    fputc('\n', stderr);
    va_end(arguments);
    exit(1); /* NOLINT(concurrency-mt-unsafe): there is one thread */
}

static inline void require(bool holds, const char *problem) {
    if (!holds) {
        fail("%s", problem);
    }
}

static inline void require_ok(enum henge_status status, const char *call) {
    if (status != HENGE_OK) {
        fail("%s failed: %s", call, henge_status_text(status));
    }
}

#define REQUIRE_OK(call) require_ok(call, #call)

#endif
