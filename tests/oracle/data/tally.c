/* tests/oracle/data/tally.c - see tally.h. Only one child process runs at a time. */
#include "tests/oracle/data/tally.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

enum { TOTALS_MAX = 512 };

struct total {
    const char *group, *name;
    uint64_t count;
};

static struct total *totals;

bool tally_open(void) {
    totals = mmap(NULL, TOTALS_MAX * sizeof(*totals), PROT_READ | PROT_WRITE,
                  MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    return totals != MAP_FAILED;
}

void tally(const char *group, const char *name) {
    for (struct total *total = totals; total < totals + TOTALS_MAX; total++) {
        if (total->count == 0 || (total->name == name && total->group == group)) {
            *total = (struct total){.group = group, .name = name, .count = total->count + 1};
            return;
        }
    }
    abort();
}

static int compare(const void *one, const void *other) {
    const struct total *left = one, *right = other;
    const int order = strcmp(left->group, right->group);
    return order != 0 ? order : strcmp(left->name, right->name);
}

void tally_print(void) {
    size_t count = 0;
    while (count < TOTALS_MAX && totals[count].count > 0) {
        count++;
    }
    qsort(totals, count, sizeof(*totals), compare);
    for (size_t i = 0; i < count; i++) {
        const bool is_first = i == 0 || strcmp(totals[i - 1].group, totals[i].group) != 0;
        const bool is_last = i + 1 == count || strcmp(totals[i + 1].group, totals[i].group) != 0;
        if (is_first) {
            printf("%s:", totals[i].group);
        }
        printf(" %s %" PRIu64 "%c", totals[i].name, totals[i].count, is_last ? '\n' : ',');
    }
}
