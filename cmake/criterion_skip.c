/* Linked into every Criterion program. Disables the cases that $SKIPPED_TEST_CASES lists: a file
 * with lines of the form "PROGRAM SUITE/CASE", where the second word may have wildcards.
 *
 * Criterion's own filter takes minutes to match a pattern that lists dozens of cases. */
#include <criterion/criterion.h>
#include <criterion/hooks.h>
#include <criterion/internal/ordered-set.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

void criterion_skip_listed(struct criterion_test_set *set);

static void skip_matching(const struct criterion_suite_set *suite, const char *pattern) {
    FOREACH_SET(struct criterion_test * test, suite->tests) {
        char name[512];
        snprintf(name, sizeof(name), "%s %s/%s", program_invocation_short_name, test->category,
                 test->name);
        if (fnmatch(pattern, name, 0) == 0) {
            test->data->disabled = true;
        }
    }
}

void criterion_skip_listed(struct criterion_test_set *set) {
    const char *path = getenv("SKIPPED_TEST_CASES");
    FILE *file = path == NULL ? NULL : fopen(path, "re");
    if (file == NULL) {
        return;
    }
    char line[512];
    while (fscanf(file, " %511[^\n]", line) == 1) {
        FOREACH_SET(struct criterion_suite_set * suite, set->suites) {
            if (suite->tests != NULL) {
                skip_matching(suite, line);
            }
        }
    }
    fclose(file);
}

ReportHook(PRE_ALL)(struct criterion_test_set *set) {
    criterion_skip_listed(set);
}
