/* tests/oracle/data/directed.c - see directed.h. */
#include "tests/oracle/data/directed.h"
#include "tests/oracle/data/trace.h"
#include <string.h>

bool directed_ignores_preconditions;

const struct directed *directed_find(const struct directed *table, const char *name) {
    while (table->name != NULL && strcmp(table->name, name) != 0) {
        table++;
    }
    return table->name != NULL ? table : NULL;
}

void directed_check(bool holds, const char *scenario, const char *condition) {
    if (!holds && !directed_ignores_preconditions) {
        fail(FAILURE_PRECONDITION, "%s has not brought about %s", scenario, condition);
    }
}
