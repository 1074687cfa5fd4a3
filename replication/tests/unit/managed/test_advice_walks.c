/* replication/tests/unit/managed/test_advice_walks.c - following the advice leads out of random
 * trouble.
 *
 * Each seed combines planned changes with crashes, destroyed machines, lost disks and a wiped
 * store. An operator then takes the first alternative of the advice that is possible. Every command
 * must be accepted, the topology must settle, and no write may be lost unless the advice said that
 * it might. HENGE_TEST_ADVICE_SEEDS=N runs more seeds. */
#include "base/random.h"
#include "tests/support/tier.h"
#include "replication/tests/unit/managed/fleet.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SEEDS = 30, FAULTS_MAX = 4, STEPS_MAX = 30, PAUSE_MS = 6000, TEXT_BYTES = 512 };

struct walk {
    struct fleet *fleet;
    uint32_t used;      /* members below this index have been named or started */
    uint32_t destroyed; /* bit 1 << index */
    bool may_have_lost, has_no_machine_left;
    char story[8192];
};

static void tell(struct walk *walk, const char *what, const char *detail) {
    const size_t used = strlen(walk->story);
    snprintf(walk->story + used, sizeof(walk->story) - used, "%s %s\n", what, detail);
}

/* Returns the members that the text names before `end`, as a mask. */
static uint32_t named_in(const char *text, const char *end) {
    uint32_t mask = 0;
    for (; text[0] != '\0' && text != end; text++) {
        if (text[0] == ' ' && text[1] == 'm' && text[2] >= '0' && text[2] < '0' + FLEET_MEMBERS) {
            mask |= 1u << (text[2] - '0');
        }
    }
    return mask;
}

/* --- Trouble --- */

static void plan_change(struct walk *walk, struct fleet_member *victim, uint64_t choice) {
    struct fleet *fleet = walk->fleet;
    if (choice == 0) {
        tell(walk, "drain", victim->name);
        (void)fleet_change(fleet, 0, HENGE_CHANGE_DRAIN, victim->name, NULL);
    } else if (choice == 1 && walk->used < FLEET_MEMBERS - 1) {
        tell(walk, "replace", victim->name);
        walk->used += fleet_change(fleet, 0, HENGE_CHANGE_REPLACE, victim->name,
                                   fleet->members[walk->used].name) == HENGE_OK;
    } else if (walk->used < FLEET_MEMBERS - 1) {
        tell(walk, "join", fleet->members[walk->used].name);
        fleet_start(fleet, walk->used++);
    }
}

/* Member 0 is the operator's, and survives. */
static void cause_trouble(struct walk *walk, struct random *random) {
    struct fleet *fleet = walk->fleet;
    const uint32_t index = 1 + (uint32_t)(random_u64(random) % (walk->used - 1));
    struct fleet_member *victim = &fleet->members[index];
    const uint64_t choice = random_u64(random) % 9;
    if (choice < 3) {
        plan_change(walk, victim, choice);
    } else if (choice == 3) {
        tell(walk, "wipe", "the store");
        simstore_roll_back(&fleet->store, 0);
    } else if (victim->node != NULL) {
        tell(walk, choice < 6 ? "crash" : choice < 8 ? "destroy" : "wipe", victim->name);
        fleet_kill(fleet, index);
        walk->destroyed |= choice == 6 || choice == 7 ? 1u << index : 0;
        if (choice == 8) {
            fleet_wipe(fleet, index);
            fleet_start(fleet, index);
        }
    }
    fleet_run(fleet, 500 + (uint32_t)(random_u64(random) % 4000));
    (void)fleet_write(fleet, 1);
}

/* --- The operator --- */

static bool take_machine(struct walk *walk) {
    walk->has_no_machine_left = walk->used == FLEET_MEMBERS;
    return !walk->has_no_machine_left;
}

static void run_command(struct walk *walk, const char *command) {
    static const char *const verbs[] = {
        [HENGE_CHANGE_OUT] = "out",         [HENGE_CHANGE_REPLACE] = "replace",
        [HENGE_CHANGE_ABORT] = "abort",     [HENGE_CHANGE_RELEASE] = "release",
        [HENGE_CHANGE_RECOVER] = "recover", [HENGE_CHANGE_LOST] = "lost"};
    struct fleet *fleet = walk->fleet;
    enum henge_change_kind kind = 0;
    while (verbs[kind] == NULL || strncmp(command, verbs[kind], strlen(verbs[kind])) != 0) {
        cr_assert(kind++ < HENGE_CHANGE_LOST, "%s", walk->story);
    }
    if (kind == HENGE_CHANGE_REPLACE && !take_machine(walk)) {
        return;
    }
    const uint32_t named = named_in(command, strchr(command, '\''));
    struct henge_change changes[FLEET_MEMBERS + 1] = {
        {.size_bytes = sizeof(changes[0]), .kind = kind}};
    size_t count = named == 0 || kind == HENGE_CHANGE_RECOVER;
    for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
        if ((named >> i & 1) != 0) {
            changes[count++] = (struct henge_change){
                .size_bytes = sizeof(changes[0]),
                .kind = kind == HENGE_CHANGE_RECOVER ? HENGE_CHANGE_LOST : kind,
                .name = fleet->members[i].name,
                .new_name =
                    kind == HENGE_CHANGE_REPLACE ? fleet->members[walk->used++].name : NULL};
        }
    }
    struct fleet_member *own = &fleet->members[0];
    uint64_t id;
    cr_assert_eq(henge_topology_change(own->topology, 0, changes, count, 0, &id, NULL, 0),
                 HENGE_OK);
    FLEET_AWAIT(fleet, own->change_ended.id == id);
    cr_assert_eq(own->change_ended.status, HENGE_OK, "%s%s", walk->story, fleet_log_tail(fleet));
    walk->may_have_lost |= strstr(command, "may discard") != NULL;
    if (kind == HENGE_CHANGE_REPLACE) {
        fleet_start(fleet, walk->used - 1);
    }
}

/* Returns whether any of the members could be started. */
static bool start_members(struct walk *walk, uint32_t named) {
    bool has_started = false;
    for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
        if (((named & ~walk->destroyed) >> i & 1) != 0 && walk->fleet->members[i].node == NULL) {
            fleet_start(walk->fleet, i);
            has_started = true;
        }
    }
    return has_started;
}

static void follow(struct walk *walk, const char *advice) {
    static const char prefix[] = "run 'henge topology ";
    const char *command = strstr(advice, prefix);
    const bool is_start = strncmp(advice, "restart", 7) == 0 || strncmp(advice, "start", 5) == 0;
    if (is_start && strstr(advice, " new member") != NULL) {
        if (take_machine(walk)) {
            fleet_start(walk->fleet, walk->used++);
        }
    } else if (!(is_start && start_members(walk, named_in(advice, strchr(advice, ';')))) &&
               command != NULL) {
        run_command(walk, command + strlen(prefix));
    }
}

static void expect_no_loss(const struct walk *walk) {
    const struct fleet *fleet = walk->fleet;
    for (uint32_t key = 0; key < FLEET_KEYS; key++) {
        uint32_t copies = 0;
        for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
            copies += fleet->members[i].node != NULL &&
                      fleet->members[i].versions[key] >= fleet->acknowledged[key];
        }
        cr_assert(copies >= 2, "key %u has %u copies\n%s", key, copies, walk->story);
    }
}

/* Returns false if the walk needed more machines than there are. */
static bool walk_seed(uint64_t seed) {
    struct random random = random_of_seed(seed);
    struct walk walk = {.used = 3 + (uint32_t)(random_u64(&random) % 3)};
    struct fleet *fleet = walk.fleet = fleet_form(fleet_create(seed, NULL), walk.used);
    snprintf(walk.story, sizeof(walk.story), "seed %lu, %u members\n", (unsigned long)seed,
             walk.used);
    for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
        fleet->members[i].fetches_left = random_u64(&random) % 2 == 0 ? 0 : UINT32_MAX;
    }
    for (uint64_t faults = 2 + random_u64(&random) % (FAULTS_MAX - 1); faults > 0; faults--) {
        cause_trouble(&walk, &random);
    }
    for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
        fleet->members[i].fetches_left = UINT32_MAX;
    }
    fleet_run(fleet, PAUSE_MS);
    for (uint32_t steps = 0; !fleet_status(fleet, 0).is_settled && !walk.has_no_machine_left;
         steps++) {
        char advice[TEXT_BYTES];
        snprintf(advice, sizeof(advice), "%s", fleet_status(fleet, 0).advice);
        tell(&walk, "advice:", advice);
        cr_assert(steps < STEPS_MAX, "%.1500s%s", walk.story, fleet_log_tail(fleet));
        follow(&walk, advice);
        fleet_run(fleet, PAUSE_MS);
    }
    if (!walk.has_no_machine_left && !walk.may_have_lost) {
        expect_no_loss(&walk);
    }
    if (!walk.has_no_machine_left) {
        FLEET_AWAIT(fleet, fleet_write(fleet, 1) == FLEET_KEYS);
    }
    fleet_destroy(fleet);
    return !walk.has_no_machine_left;
}

Test(managed_advice_walks, following_the_advice_settles_the_topology, .timeout = 3600, TIER_LONG) {
    const char *text = getenv("HENGE_TEST_ADVICE_SEEDS");
    const uint64_t seeds = text != NULL ? strtoull(text, NULL, 10) : SEEDS;
    uint64_t completed = 0;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        completed += walk_seed(seed);
    }
    cr_expect(4 * completed >= 3 * seeds, "only %lu walks had enough machines",
              (unsigned long)completed);
}
