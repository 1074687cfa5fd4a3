/* tests/unit/runtime/observe.h - observes nodes that run on their own threads. */
#ifndef TESTS_UNIT_RUNTIME_OBSERVE_H
#define TESTS_UNIT_RUNTIME_OBSERVE_H

#include "tests/support/nodes.h"
#include <criterion/criterion.h>

/* Polls until the condition holds, and fails the test after NODES_WAIT_MS. */
#define AWAIT(condition)                                                                           \
    for (unsigned waited_ms = 0; !(condition); waited_ms += 10) {                                  \
        cr_assert_lt(waited_ms, NODES_WAIT_MS, "timed out waiting for %s", #condition);            \
        nodes_sleep_ms(10);                                                                        \
    }

static inline struct henge_stats stats_of(const struct henge_node *node) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    cr_assert_eq(henge_stats_get(node, &stats), HENGE_OK);
    return stats;
}

#endif
