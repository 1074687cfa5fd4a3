/* tests/sim/history_mutants.c - the histories with a quorum store must catch a mutant of each rule
 * of has_quorum_writes, by the harm that the rule prevents. Each search ends at the first such
 * seed, which must pass without the mutant. */
#include "base/mutant.h"
#include "tools/sim/history/history.h"
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { SEEDS_MAX = 100 };
enum { WRONG_DATA = 1U << FINDING_WRITE_LOST | 1U << FINDING_STALE_READ };

int mutant_active;

static const struct search {
    enum mutant mutant;
    const char *name, *script;
    uint32_t findings;
} searches[] = {
#define SEARCH(name, script, findings)                                                             \
    { MUTANT_##name, #name, script, findings }
    SEARCH(CLAIM_UNCHECKED, "displaced", WRONG_DATA),
    SEARCH(RETIRED_BEFORE_REFILL, "failed-refill", WRONG_DATA),
    SEARCH(RETIRED_DISK_READMITTED, "long-outage", 1U << FINDING_KEY_REVIVED),
    SEARCH(DISK_COUNTER_IGNORED, "rolled-back", WRONG_DATA | 1U << FINDING_KEY_REVIVED),
    SEARCH(RENAMED_DISK_ACCEPTED, "renamed-disk", 1U << FINDING_KEY_REVIVED),
    SEARCH(PROVISIONAL_RANGE_KEPT, "cancelled-drain", WRONG_DATA | 1U << FINDING_KEY_REVIVED),
    SEARCH(SETTLED_IGNORES_HOLDERS, "undone-join", 1U << FINDING_KEY_REVIVED),
    SEARCH(EMPTY_DISK_SUPERSEDES, "two-empty", WRONG_DATA | 1U << FINDING_KEY_REVIVED),
    SEARCH(DATA_VERSION_IGNORED, "restored-database", WRONG_DATA | 1U << FINDING_KEY_REVIVED),
    SEARCH(BARE_DISK_ACCEPTED, "restored-database", WRONG_DATA | 1U << FINDING_KEY_REVIVED),
    SEARCH(ALARMS_AWAIT_POLL, "hung-minority", WRONG_DATA | 1U << FINDING_KEY_REVIVED),
    SEARCH(STORES_SHARE_A_CLUSTER, "two-stores", 1U << FINDING_FOREIGN_MEMBER),
    SEARCH(RETIRED_MEMBER_VOTES, "dead-joiner", 1U << FINDING_QUORUM_LOST),
    SEARCH(RETIRED_MEMBER_VOTES, "retired-voter", 1U << FINDING_QUORUM_LOST),
};

static struct findings run(const char *name, uint64_t seed, enum mutant mutant) {
    struct history_options options = {
        .seed = seed, .script = directed_quorum_scripts, .declarers = DECLARERS_ALL};
    struct history_result result;
    while (strcmp(options.script->name, name) != 0) {
        options.script++;
    }
    mutant_active = (int)mutant;
    if (!history_run(&options, &result)) {
        abort();
    }
    return result.findings;
}

static bool is_caught(const struct search *search) {
    for (uint64_t seed = 1; seed <= SEEDS_MAX; seed++) {
        const struct findings findings = run(search->script, seed, search->mutant);
        if (findings.mask != 0 && (search->findings >> findings.first & 1) != 0) {
            const bool is_sound = run(search->script, seed, MUTANT_NONE).mask == 0;
            printf("%s: %s, seed %" PRIu64 "%s: %s\n", search->name, search->script, seed,
                   is_sound ? "" : " FAILS WITHOUT THE MUTANT", findings.details[findings.first]);
            return is_sound;
        }
    }
    printf("%s: NOT CAUGHT in %d seeds of %s\n", search->name, SEEDS_MAX, search->script);
    return false;
}

/* An argument selects the searches for one mutant. */
int main(int argc, char **argv) {
    bool has_passed = true;
    for (size_t i = 0; i < sizeof(searches) / sizeof(searches[0]); i++) {
        if (argc < 2 || strcmp(argv[1], searches[i].name) == 0) {
            has_passed &= is_caught(&searches[i]);
        }
    }
    return has_passed ? 0 : 1;
}
