/* tests/unit/transfers/failing_allocator.c - see failing_allocator.h. */
#include "tests/unit/transfers/failing_allocator.h"
#include "tests/unit/hooked_allocator.h"

static bool (*fails)(enum henge_memory_tag tag);

static bool ask_test(size_t bytes, enum henge_memory_tag tag) {
    (void)bytes;
    return fails(tag);
}

static const struct henge_allocator allocator = HOOKED_ALLOCATOR(.should_fail = ask_test);

const struct henge_allocator *failing_allocator(bool (*should_fail)(enum henge_memory_tag tag)) {
    fails = should_fail;
    return &allocator;
}
