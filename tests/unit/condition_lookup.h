/* tests/unit/condition_lookup.h - looks up a node's active conditions by name. */
#ifndef TESTS_UNIT_CONDITION_LOOKUP_H
#define TESTS_UNIT_CONDITION_LOOKUP_H

#include "henge/henge.h"
#include <criterion/criterion.h>
#include <string.h>

/* Returns NULL if the condition is not active. The next call overwrites the result. */
static inline const struct henge_condition_state *condition_of(struct henge_node *node,
                                                               const char *name) {
    static struct henge_condition_state active[HENGE_CONDITIONS_MAX];
    size_t count;
    active[0].size_bytes = sizeof(active[0]);
    cr_assert_eq(henge_conditions_get(node, active, HENGE_CONDITIONS_MAX, &count), HENGE_OK);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(active[i].name, name) == 0) {
            return &active[i];
        }
    }
    return NULL;
}

#endif
