/* base/assert.c - see assert.h. */
#include "base/assert.h"
#include <stdio.h>
#include <stdlib.h>

[[noreturn]] void assert_failed(const char *expression, const char *file, int line) {
    fprintf(stderr, "henge: assertion failed: %s (%s:%d)\n", expression, file, line);
    abort();
}
