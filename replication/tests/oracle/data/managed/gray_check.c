/* replication/tests/oracle/data/managed/gray_check.c - see gray_check.h. */
#include "replication/tests/oracle/data/managed/gray_check.h"
#include "replication/tests/oracle/data/managed/gray.h"
#include "replication/tests/oracle/data/managed/liveness.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/network.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"
#include <stdio.h>
#include <string.h>

enum {
    /* A member that has flapped in the earlier faults is marked down up to 16 s later. */
    FAILOVER_MS = 30000,
    CALM_MS = 10000, /* a suspicion from the earlier faults can still cause a down mark */
    REPORT_MS = 8000,
    PERSISTS_MS = 12000, /* longer than evidence is kept */
    SERVE_MS = 3000,
    SPLIT_SERVE_MS = 10000 /* a link that has carried no request yet must first be found to fail */
};

struct trial {
    enum gray_kind kind; /* GRAY_KINDS: a firewall or a split */
    const char *name;
    struct member *victim, *other, *third;
    member_set unhealthy;   /* do not count toward a majority, and serve no clients */
    member_set may_be_down; /* those, and the ends of a cut link */
};

static bool is_healthy(const struct trial *trial, const struct member *member) {
    return !member->is_retired && !set_has(trial->unhealthy, member->index);
}

static bool is_served(const struct trial *trial, uint32_t key, uint64_t since_ms) {
    for (const struct member *member = world.members; member < world.members + world.stores_used;
         member++) {
        if (!is_healthy(trial, member)) {
            continue;
        }
        const member_set owners = view_owners(member, key).current;
        const struct member *primary = model_primary(member, key);
        /* The application of --managed commits without the primary's disk, but most cannot. */
        const bool lacks_disk = trial->kind == GRAY_DISK_HANGS && primary == trial->victim;
        if (2 * set_count(owners & ~trial->unhealthy) > set_count(owners) &&
            (primary == NULL || lacks_disk || !gray_connects(member, primary) ||
             model.workload->succeeded_ms(key, true) < since_ms)) {
            return false;
        }
    }
    return true;
}

static void check_down_marks(const struct trial *trial) {
    const struct member *observer = trial->other;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct henge_roster_member entry = model_roster_entry(observer, &world.members[i]);
        if (!world.members[i].is_retired && !set_has(trial->may_be_down, i) && entry.weight != 0 &&
            entry.status == HENGE_ROSTER_DOWN) {
            fail(FAILURE_UNAVAILABLE, "%s is healthy, but is marked down because of %s (%s)",
                 entry.name, trial->victim->name, trial->name);
        }
    }
}

/* The healthy members take turns. */
static struct member *next_gateway(const struct trial *trial) {
    struct member *member = model.gateway != NULL ? model.gateway : trial->other;
    do {
        member = &world.members[(member->index + 1) % world.stores_used];
    } while (!is_healthy(trial, member));
    return member;
}

/* A direction of a link that carries no requests is never found to fail, so use that direction. */
static void use_cut_link(const struct trial *trial, uint32_t key) {
    struct member *ends[] = {trial->victim, trial->other};
    for (uint32_t i = 0; i < 2; i++) {
        if (is_healthy(trial, ends[i]) && model_primary(ends[i], key) == ends[1 - i] &&
            !gray_connects(ends[i], ends[1 - i])) {
            model.gateway = ends[i];
        }
    }
}

/* After a jump of its clock, a primary compares it with those of the other owners, and waits for
 * the victim to time out. Returns for how long no clock has jumped. Call this in each tick. */
static uint64_t steady_clocks_ms(void) {
    static int64_t last_sum_ms;
    static uint64_t jumped_ms;
    int64_t sum_ms = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        sum_ms += world.members[i].machine.clock_error_ms;
    }
    jumped_ms = sum_ms != last_sum_ms ? world.now_ms : jumped_ms;
    last_sum_ms = sum_ms;
    return world.now_ms - jumped_ms;
}

static void await_service(const struct trial *trial, uint64_t limit_ms) {
    enum { COMPARISON_MS = 5000, JUMPING_MS_MAX = 60000 };
    const uint64_t start_ms = world.now_ms;
    model.gateway = next_gateway(trial);
    for (uint32_t waiting = 1; waiting > 0 && failures == 0; world_run(TICK_MS)) {
        waiting = 0;
        const uint64_t grace_ms = steady_clocks_ms() < COMPARISON_MS ? JUMPING_MS_MAX : 0;
        check_down_marks(trial);
        for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
            if (is_served(trial, key, start_ms)) {
                continue;
            }
            waiting++;
            if (world.now_ms - start_ms > PERSISTS_MS) {
                use_cut_link(trial, key);
            }
            model.workload->submit(key, true);
            if (world.now_ms - start_ms > limit_ms + grace_ms) {
                fail(FAILURE_UNAVAILABLE, "key %u stays unavailable because of %s (%s)", key,
                     trial->victim->name, trial->name);
            }
        }
    }
}

static bool names_victim(const struct trial *trial, struct member *member) {
    static struct henge_condition_state active[HENGE_CONDITIONS_MAX];
    const bool is_link = trial->kind >= GRAY_TCP_BLOCKED && trial->kind != GRAY_VIEW_PINNED;
    size_t count;
    active[0].size_bytes = sizeof(active[0]);
    member_enter(member);
    require(henge_conditions_get(member->machine.node, active, HENGE_CONDITIONS_MAX, &count),
            "henge_conditions_get");
    for (size_t i = 0; i < count; i++) {
        if (strcmp(active[i].name, is_link ? "links_failing" : "members_stalled") == 0) {
            return strstr(active[i].cause, trial->victim->name) != NULL;
        }
    }
    return false;
}

static void check_conditions(const struct trial *trial) {
    for (struct member *member = world.members; member < world.members + world.stores_used;
         member++) {
        if (is_healthy(trial, member) && !names_victim(trial, member)) {
            fail(FAILURE_UNAVAILABLE, "no condition on %s names %s (%s)", member->name,
                 trial->victim->name, trial->name);
        }
    }
}

/* Returns a member that is the primary of some key and is not excluded, or NULL. */
static struct member *pick_primary(member_set excluded) {
    const uint32_t first = draw(DICE_SCHEDULE, MANAGED_KEYS);
    for (uint32_t i = 0; i < MANAGED_KEYS; i++) {
        struct member *primary = model_primary(operator_informant(), (first + i) % MANAGED_KEYS);
        if (primary != NULL && !set_has(excluded, primary->index)) {
            return primary;
        }
    }
    return NULL;
}

/* A member that still serves some keys is set aside only while the others are healthy. */
static void inject(struct trial *trial) {
    struct member *third = trial->third;
    const bool is_cut = trial->kind == GRAY_LINK_CUT || trial->kind == GRAY_LINK_CUT_ONE_WAY;
    trial->unhealthy = is_cut ? 0 : set_of(trial->victim->index);
    trial->may_be_down = set_of(trial->victim->index) |
                         (trial->kind == GRAY_LINK_CUT ? set_of(trial->other->index) : 0);
    gray_begin(trial->victim, trial->kind, trial->other, NEVER);
    if (trial->kind == GRAY_VIEW_PINNED) { /* a restart changes the tokens of some keys */
        trial->may_be_down |= set_of(third->index);
        member_stop(third, STOP_CRASH, world.now_ms);
        world_run(3000);
    } else if (trial->kind <= GRAY_TCP_BLOCKED && set_count(operator_staying()) >= 5 &&
               !model.has_members_without_store && draw_chance(DICE_SCHEDULE, 40)) {
        tally("faults", "gray failure with a crash");
        trace(third, "FAULT crash");
        trial->unhealthy |= set_of(third->index);
        trial->may_be_down |= trial->unhealthy;
        member_stop(third, STOP_POWER_LOSS, NEVER);
    }
}

/* Returns false if the cluster does not settle, or is too small for a trial. */
static bool prepare(struct trial *trial) {
    struct member **roles[] = {&trial->victim, &trial->other, &trial->third};
    member_set excluded = 0;
    world_run(CALM_MS);
    if (!managed_converge() || world.parameters.replicas < 3) {
        return false;
    }
    for (uint32_t i = 0; i < 3; i++) {
        *roles[i] = *roles[i] != NULL ? *roles[i] : pick_primary(excluded);
        if (*roles[i] == NULL) {
            return false;
        }
        excluded |= set_of((*roles[i])->index);
    }
    return true;
}

static void check_steady_service(const struct trial *trial, uint64_t limit_ms) {
    for (const uint64_t end_ms = world.now_ms + PERSISTS_MS; world.now_ms < end_ms;) {
        await_service(trial, limit_ms);
        world_run(1000);
    }
}

static bool recovers(const struct trial *trial) {
    trace(NULL, "FAULTS END");
    model.gateway = NULL;
    gray_end_all();
    trial->third->start_ms = world.now_ms;
    return failures == 0 && managed_converge();
}

/* No failover is promised while the only coordinator hangs or is behind a firewall. */
static bool has_other_coordinator(const struct member *victim) {
    bool has_any = false;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        has_any |= i != victim->index && set_has(operator_staying(), i) &&
                   model_has_store(&world.members[i]);
    }
    return has_any;
}

bool gray_check(void) {
    struct trial trial = {.kind = (enum gray_kind)draw(DICE_SCHEDULE, GRAY_KINDS)};
    if (!prepare(&trial)) {
        return failures == 0;
    }
    if (trial.kind == GRAY_APPLICATION_HANGS && !has_other_coordinator(trial.victim)) {
        return true;
    }
    if (trial.kind == GRAY_REACHES_ONE && set_count(operator_staying()) == 3) {
        trial.kind = GRAY_LINK_CUT; /* among three members, that is the same fault */
    }
    trial.name = gray_names[trial.kind];
    inject(&trial);
    await_service(&trial, FAILOVER_MS);
    world_run(REPORT_MS);
    check_conditions(&trial);
    check_steady_service(&trial, SERVE_MS);
    tally("available while it persists", trial.name);
    return recovers(&trial);
}

/* --- Firewalls --- */

static void set_firewall(member_set victim, uint32_t rules) {
    world.deaf = (rules & UDP_IN) != 0 ? victim : 0;
    world.mute = (rules & UDP_OUT) != 0 ? victim : 0;
    world.cannot_accept = (rules & SYN_IN) != 0 ? victim : 0;
    world.cannot_connect = (rules & SYN_OUT) != 0 ? victim : 0;
    network_changed();
}

/* Each member finds the fault only when it needs a new connection. */
static void await_lasting_service(const struct trial *trial) {
    uint32_t rounds = 0;
    do {
        await_service(trial, FAILOVER_MS);
    } while (++rounds < world.stores_used);
    check_steady_service(trial, FAILOVER_MS);
}

static void add_second_fault(const struct trial *trial, enum second_fault fault) {
    if (fault <= SECOND_APPLICATION_HANGS) {
        gray_begin(trial->victim,
                   fault == SECOND_DISK_HANGS ? GRAY_DISK_HANGS : GRAY_APPLICATION_HANGS,
                   trial->other, NEVER);
        return;
    }
    struct member *member = fault == SECOND_VICTIM_RESTARTS ? trial->victim : trial->third;
    trace(member, "FAULT crash and restart");
    member_stop(member, STOP_CRASH, world.now_ms);
    world_run(CALM_MS); /* in which it may be marked down */
}

bool gray_check_firewall(struct firewall *firewall) {
    char name[64];
    struct trial trial = {.kind = GRAY_KINDS, .name = name, .victim = firewall->victim};
    const uint32_t rules = firewall->rules;
    if (!prepare(&trial) || !has_other_coordinator(trial.victim)) {
        return failures == 0;
    }
    snprintf(name, sizeof(name), "firewall:%s%s%s%s", (rules & UDP_IN) != 0 ? " UDP-in" : "",
             (rules & UDP_OUT) != 0 ? " UDP-out" : "", (rules & SYN_IN) != 0 ? " SYN-in" : "",
             (rules & SYN_OUT) != 0 ? " SYN-out" : "");
    trace(trial.victim, "FAULT %s", name);
    trial.unhealthy = trial.may_be_down = set_of(trial.victim->index);
    set_firewall(trial.unhealthy, rules);
    if (firewall->resets_streams) {
        trace(trial.victim, "FAULT streams reset");
        network_reset_streams(trial.victim);
    }
    await_lasting_service(&trial);
    if (firewall->second_fault != SECOND_NONE) {
        add_second_fault(&trial, firewall->second_fault);
        await_lasting_service(&trial);
    }
    if (firewall->cuts_link) {
        trace(trial.victim, "FAULT cannot connect to %s", trial.third->name);
        world.severed[trial.victim->index] = set_of(trial.third->index);
        network_changed();
        await_lasting_service(&trial);
        await_lasting_service(&trial);
    }
    /* A victim that is still up may not have needed a new connection yet. */
    const bool is_up = model_roster_entry(trial.other, trial.victim).status == HENGE_ROSTER_UP;
    check_steady_service(&trial, is_up && rules >= SYN_IN ? FAILOVER_MS : SERVE_MS);
    firewall->has_marked_down =
        model_roster_entry(trial.other, trial.victim).status != HENGE_ROSTER_UP;
    tally("available while it persists", "firewall");
    world.severed[trial.victim->index] = 0;
    set_firewall(0, 0);
    /* If it has been taken out, flap damping would delay this process's return for minutes. */
    if (model.out_after_ms != UINT32_MAX) {
        member_stop(trial.victim, STOP_CRASH, world.now_ms);
    }
    return recovers(&trial);
}

/* --- Partial partitions --- */

/* Separates two groups, or cuts arbitrary links in one direction. */
static void split(const struct member *bridge) {
    const bool has_groups = draw_chance(DICE_SCHEDULE, 50);
    const member_set group = draw(DICE_SCHEDULE, set_of(world.stores_used));
    for (uint32_t from = 0; from < world.stores_used; from++) {
        const member_set lost = !has_groups ? draw(DICE_SCHEDULE, set_of(world.stores_used))
                                : set_has(group, from) ? ~group
                                                       : group;
        world.severed[from] =
            from == bridge->index ? 0 : lost & ~(set_of(from) | set_of(bridge->index));
        trace(&world.members[from], "FAULT split: cannot connect to %#x", world.severed[from]);
    }
    network_changed();
}

bool gray_check_split(void) {
    struct trial trial = {.kind = GRAY_KINDS, .name = "the only member that reaches all others"};
    if (!prepare(&trial)) {
        return failures == 0;
    }
    trial.may_be_down = ~set_of(trial.victim->index);
    split(trial.victim);
    await_lasting_service(&trial);
    await_lasting_service(&trial);
    check_steady_service(&trial, SPLIT_SERVE_MS);
    tally("available while it persists", "split");
    memset(world.severed, 0, sizeof(world.severed));
    network_changed();
    return recovers(&trial);
}
