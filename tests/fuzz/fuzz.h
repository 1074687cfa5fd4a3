/* tests/fuzz/fuzz.h - what the fuzzers share. Each runs in a directory of its own. */
#ifndef TESTS_FUZZ_FUZZ_H
#define TESTS_FUZZ_FUZZ_H

#include "core/base/assert.h"
#include "core/base/bytes.h"
#include <stdio.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static inline void file_put(const char *path, const uint8_t *data, size_t size) {
    FILE *out = fopen(path, "w");
    ASSERT(out != NULL && fwrite(data, 1, size, out) == size && fclose(out) == 0);
}

#endif
