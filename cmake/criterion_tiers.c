/* Linked into every Criterion program. Disables the cases whose tier is not in $SELECTED_TIERS.
 *
 * A case's tier is the later of $PROGRAM_TIER and its own, which tests/support/tier.h stores in its
 * description. Without these variables, as when a program is started by hand, all cases run. */
#include <criterion/criterion.h>
#include <criterion/hooks.h>
#include <criterion/internal/ordered-set.h>
#include <stdlib.h>
#include <string.h>

static const struct tier {
    const char *name, *description;
} tiers[] = {{"long", "tier long"}, {"ci", "tier ci"}, {"quick", "tier quick"}};

void criterion_select_tiers(struct criterion_test_set *set);

static const struct tier *tier_of(const struct criterion_test *test, const char *program_tier) {
    const char *description = test->data->description;
    for (size_t i = 0; i < sizeof(tiers) / sizeof(tiers[0]); i++) {
        if (strcmp(program_tier, tiers[i].name) == 0 ||
            (description != NULL && strcmp(description, tiers[i].description) == 0)) {
            return &tiers[i];
        }
    }
    return NULL;
}

static void select_cases(const struct criterion_suite_set *suite, const char *program_tier,
                         const char *selected) {
    FOREACH_SET(struct criterion_test * test, suite->tests) {
        const struct tier *tier = tier_of(test, program_tier);
        if (tier != NULL && strstr(selected, tier->name) == NULL) {
            test->data->disabled = true;
            test->data->description = tier->description; /* tools/dev/test-summary counts these */
        }
    }
}

void criterion_select_tiers(struct criterion_test_set *set) {
    const char *program_tier = getenv("PROGRAM_TIER");
    const char *selected = getenv("SELECTED_TIERS");
    if (program_tier == NULL || selected == NULL) {
        return;
    }
    FOREACH_SET(struct criterion_suite_set * suite, set->suites) {
        if (suite->tests != NULL) {
            select_cases(suite, program_tier, selected);
        }
    }
}

ReportHook(PRE_ALL)(struct criterion_test_set *set) {
    criterion_select_tiers(set);
}
