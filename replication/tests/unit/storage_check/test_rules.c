/* replication/tests/unit/storage_check/test_rules.c - henge_storage_check passes correct engines,
 * and each of its rules catches a broken one. */
#include "tests/support/tier.h"
#include "replication/tests/unit/storage_check/engine.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

TestSuite(rules, .fini = engine_free_disks);

static char violations[1 << 14];
static unsigned reports;

static void collect(void *context, const char *rule, const char *problem) {
    const size_t used = strlen(violations);
    (void)context;
    reports++;
    if (problem != NULL) {
        snprintf(violations + used, sizeof(violations) - used, "%s: %s\n", rule, problem);
    }
}

static unsigned run(struct henge_storage_check check) {
    violations[0] = '\0';
    reports = 0;
    check.report = collect;
    return henge_storage_check(&check);
}

/* The report's line for the rule must contain `words`. */
static const struct {
    enum bug bug;
    const char *rule, *words;
} CASES[] = {
    {BUG_STATE_UNINITIALIZED, "a new storage is empty", "is 0x01; expected 0x00"},
    {BUG_COMPLETES_TWICE, "every call completes exactly once", "a remove was completed twice"},
    {BUG_READS_ONLY_SYNCED, "reads see completed writes", "yielded nothing; expected version"},
    {BUG_SIGNED_HASHES, "a scan is in unsigned order of hash", "after a greater hash"},
    {BUG_EXCLUSIVE_BOUND, "a scan includes both bounds", "a scan of 0..0 skipped"},
    {BUG_SCAN_CONTINUES, "a scan stops when yield returns false", "had returned false"},
    {BUG_IGNORES_KEY, "keys may share a hash", "the record of another key"},
    {BUG_PAGE_SKIPS, "a long scan skips nothing", "skipped key"},
    {BUG_IGNORES_VERSIONS, "merge keeps the newest version", "after merging an older version"},
    {BUG_LAST_IN_BATCH_WINS, "a key may occur repeatedly in a merge", "three versions"},
    {BUG_REMOVE_LEAVES_TOMBSTONE, "remove leaves no trace", "a tombstone; expected nothing"},
    {BUG_REMOVE_UNGUARDED, "remove spares a newer version", "yielded nothing"},
    {BUG_SIGNED_VERSIONS, "versions are unsigned 128-bit numbers", "version 0:8000000000000000"},
    {BUG_REMOVE_NOT_DURABLE, "synced writes survive a reopen", "should not have"},
    {BUG_STATE_TRUNCATED, "the state is stored", "byte 32"},
    {BUG_SCAN_HIDES_TOMBSTONES, "tombstones are records", "skipped key"},
    {BUG_KEYS_ARE_STRINGS, "keys may be empty or binary", "the record of another key"},
    {BUG_EMPTY_IS_DELETED, "values may be empty or binary", "with the value \"\""},
    {BUG_16_BIT_LENGTH, "the largest key and value fit", "(1048576 bytes)"},
    {BUG_KEEPS_POINTER, "arguments are valid only until done", "\\xdd"},
    {BUG_VERSION_BEFORE_VALUE, "overlapping reads see whole records", "during a merge"},
    {BUG_SYNC_DOES_NOTHING, "synced writes survive a crash", "yielded nothing"},
    {BUG_SYNCS_ONLY_OWN_WRITES, "the first sync covers an earlier process's", "yielded nothing"},
    {BUG_CLOSE_TEARS, "a killed process leaves whole records", "expected either"},
    {BUG_HINT_COVERS_MERGE, "the hint is_newest changes no result", "some records are the newest"},
    {BUG_DISCARD_EXCEEDS_RANGE, "discard erases only its range", "\"key9\" yielded nothing"},
    {BUG_GROUP_IN_NO_ORDER, "scan_group yields its range in key order", "a forward scan of group"},
    {BUG_GROUP_SCAN_CONTINUES, "scan_group continues where it has stopped", "had returned false"},
    {BUG_LIMITS_VALUES, "records with an expiry time are stored unchanged", "(72 bytes)"},
    /* Further bugs for rules that are listed above. */
    {BUG_GROUP_INCLUDES_UNTIL, "scan_group yields its range in key order", "no further key"},
    {BUG_GROUP_WITHOUT_VALUES, "scan_group yields its range in key order", "with the value \"\""},
    {BUG_DISCARD_UNCOVERS, "discard erases only its range", ":2 with the value"},
    {BUG_REPORTS_DAMAGE, "a new storage is empty", "a scan reported damage in 1..2"},
};
enum { CASES_COUNT = sizeof(CASES) / sizeof(CASES[0]), RULES = CASES_COUNT - 4 };

Test(rules, correct_engines_pass) {
    for (enum completion how = COMPLETES_INLINE; how <= COMPLETES_ON_THREAD; how++) {
        cr_assert_eq(run(engine_hooks(how, BUG_NONE)), 0, "%s", violations);
        cr_assert_eq(reports, RULES);
    }
}

Test(rules, later_callbacks_are_optional) {
    cr_assert_eq(run(engine_hooks(COMPLETES_INLINE, BUG_NONE_WITHOUT_DISCARD)), 0, "%s",
                 violations);
    cr_assert_eq(reports, RULES - 4);
}

Test(rules, torn_records_are_found_without_a_crash_hook) {
    struct henge_storage_check check = engine_hooks(COMPLETES_INLINE, BUG_CLOSE_TEARS);
    check.crash = NULL;
    cr_assert_eq(run(check), 3, "%s", violations);
    cr_assert_not_null(strstr(violations, "a killed process leaves whole records"));
}

Test(rules, rules_that_were_not_checked_do_not_pass) {
    struct henge_storage_check check = engine_hooks(COMPLETES_INLINE, BUG_SYNC_DOES_NOTHING);
    check.crash = NULL;
    cr_assert_geq(run(check), 2, "%s", violations);
    cr_assert_eq(reports, RULES);
    cr_assert_not_null(strstr(violations, "survive a crash: not checked, because there is no"));
}

Test(rules, each_rule_catches_its_bug, TIER_CI_SANITIZED_LONG) {
    for (size_t i = 0; i < CASES_COUNT; i++) {
        struct henge_storage_check check = engine_hooks(COMPLETES_IN_POLL, CASES[i].bug);
        check.value_bytes_max = CASES[i].bug == BUG_16_BIT_LENGTH ? 0 : 64;
        cr_expect_gt(run(check), 0);
        const char *line = strstr(violations, CASES[i].rule);
        const char *words = line != NULL ? strstr(line, CASES[i].words) : NULL;
        cr_expect(words != NULL && words < strchr(line, '\n'), "%s:\n%s", CASES[i].rule,
                  violations);
    }
}

Test(rules, a_call_that_never_completes_ends_the_run) {
    struct henge_storage_check check = engine_hooks(COMPLETES_INLINE, BUG_NEVER_COMPLETES);
    check.timeout_ms = 10;
    cr_assert_eq(run(check), 1);
    cr_assert_eq(reports, 2);
    cr_assert_not_null(strstr(violations, "exactly once: a save was not completed within 10 ms"));
}

Test(rules, unusable_options_are_reported) {
    struct henge_storage_check check = engine_hooks(COMPLETES_INLINE, BUG_NONE);
    check.directory = "/dev/null";
    cr_assert_eq(run(check), RULES - 4);
    cr_assert_not_null(strstr(violations, "cannot create a directory in /dev/null"));
    check.close = NULL;
    cr_assert_eq(run(check), 1);
    cr_assert_not_null(strstr(violations, "hooks are required"));
}
