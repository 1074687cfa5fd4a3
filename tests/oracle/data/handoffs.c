/* tests/oracle/data/handoffs.c - directed scenarios in gossip mode, in which a member could lose
 * track of who holds a range. Each key has one replica, so the checks of safety.h and liveness.h
 * notice any holder that is overlooked. */
#include "tests/oracle/data/application.h"
#include "tests/oracle/data/directed.h"
#include "tests/oracle/data/faults.h"
#include "tests/oracle/data/liveness.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/safety.h"
#include "tests/oracle/data/view.h"

enum { FILL_MS = 8000 }; /* in which a member would finish every fill that it has wrongly begun */

static void crash(struct member *member) {
    if (member->state != MEMBER_DOWN && !member->is_retired) {
        trace(member, "FAULT crash");
        member_stop(member, STOP_CRASH, NEVER);
    }
}

static void crash_all(void) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        crash(&world.members[i]);
    }
}

static void start(struct member *member) {
    member->start_ms = world.now_ms;
    AWAIT(member->is_open);
}

static void start_without_data_dir(struct member *member) {
    world.parameters.wipe_percent = 100;
    start(member);
    world.parameters.wipe_percent = 0;
}

static bool sees(const struct member *observer, const struct member *member) {
    return set_has(view_statuses(observer).alive, member->index);
}

/* Whether the member owns a key whose settled writes are only on the holder's disk. */
static bool depends_on(const struct member *member, const struct member *holder) {
    for (uint32_t key = 0; key < KEYS; key++) {
        if (set_has(view_owners(member, key).current, member->index) &&
            (world.keys[key].settled & holder->rows[key].records & ~member->rows[key].records) !=
                0) {
            return true;
        }
    }
    return false;
}

/* --- Members that remember the cluster --- */

/* A member that has lost its data_dir is initialized by mistake. It has begun a second store, which
 * stays apart until the operator gives it an empty directory again. */
static void second_init(void) {
    struct member *founder = &world.members[0], *survivor = &world.members[1];
    crash_all();
    start_without_data_dir(founder);
    member_enter(founder);
    require(henge_transfers_initialize(founder->engine.transfers), "henge_transfers_initialize");
    founder->poll_due_ns = 0;
    world_run(FILL_MS);
    start(survivor);
    world_run(FILL_MS);
    if (sees(survivor, founder) && henge_transfers_sees_majority(founder->engine.transfers) &&
        henge_transfers_sees_majority(survivor->engine.transfers)) {
        fail(FAILURE_MAJORITIES, "%s and %s serve two stores in one ring", founder->name,
             survivor->name);
    }
    crash(founder);
    start_without_data_dir(founder);
    world_run(FILL_MS);
}

/* The only member that knows of the holder has weight 0, and has handed off all of its ranges. */
static void weightless_witness(void) {
    struct member *filler = &world.members[0], *witness = &world.members[1];
    faults_set_weight(witness, 0, true);
    (void)liveness_converge(0);
    safety_settled();
    crash_all();
    start(witness);
    start_without_data_dir(filler);
    AWAIT(filler->is_informed && depends_on(filler, &world.members[2]));
    world_run(FILL_MS);
}

/* A holder has restarted with weight 0, and dies before it answers the filler's inquiry. */
static void weightless_holder(void) {
    struct member *filler = &world.members[0], *holder = &world.members[1];
    crash_all();
    holder->weight = 0;
    start(holder);
    world_run(500);
    holder->stalled_until_ms = NEVER;
    start_without_data_dir(filler);
    AWAIT(filler->is_informed && depends_on(filler, holder));
    world_run(4000);
    crash(holder);
    AWAIT(set_has(view_statuses(filler).dead, holder->index));
    world_run(FILL_MS);
}

/* --- Drains --- */

static void begin_drain(struct member *member) {
    trace(member, "FAULT drain");
    member->should_drain = true;
    member->poll_due_ns = 0;
}

/* Drains the first member, which erases its disk and is powered off before it can leave. Returns
 * one that has inherited some of its settled writes. */
static struct member *drain_to_heir(void) {
    uint32_t key = 0;
    while (key < KEYS - 1 && (world.keys[key].settled & world.members[0].rows[key].records) == 0) {
        key++;
    }
    application_drained_stop = STOP_POWER_LOSS;
    begin_drain(&world.members[0]);
    AWAIT(world.members[0].is_retired);
    const member_set heirs = view_owners(&world.members[1], key).next;
    PRECONDITION(world.keys[key].settled_owners == set_of(0) && (heirs & set_of(0)) == 0);
    return &world.members[set_has(heirs, 1) ? 1 : 2];
}

static struct member *other_than(const struct member *heir) {
    return &world.members[3 - heir->index];
}

/* All members stop before they see the drained one leave. They must not wait for it afterwards. */
static void cold_start_after_drain(void) {
    const struct member *heir = drain_to_heir();
    PRECONDITION(sees(heir, &world.members[0]) && sees(other_than(heir), &world.members[0]));
    crash_all();
}

/* The same, but the heir stays down, so only a state file says that it has the data. */
static void heir_in_state_file(void) {
    const struct member *heir = drain_to_heir();
    struct member *filler = other_than(heir);
    PRECONDITION(sees(filler, &world.members[0]));
    crash_all();
    start(filler);
    AWAIT(depends_on(filler, heir));
    world_run(FILL_MS);
}

/* The heir leaves the next ring while the drained member is still in the current one. */
static void departed_heir(void) {
    struct member *heir = drain_to_heir();
    const struct member *filler = other_than(heir);
    trace(heir, "FAULT leave");
    member_stop(heir, STOP_LEAVE, NEVER);
    AWAIT(view_ring_size(filler) == 2);
    PRECONDITION(!sees(filler, heir));
    AWAIT(view_ring_size(filler) == 1 && depends_on(filler, heir));
    world_run(FILL_MS);
}

/* Two members drain, and one finishes first. The other inherits its ranges in the current ring,
 * while their pending owner has the only copy and is down. */
static void pending_heir(void) {
    struct member *heir = &world.members[2], *filler = &world.members[1];
    begin_drain(filler);
    begin_drain(&world.members[0]);
    AWAIT(heir->engine.fetches_count > 0);
    filler->stalled_until_ms = NEVER;
    AWAIT(world.members[0].is_retired);
    crash(heir);
    filler->stalled_until_ms = 0;
    AWAIT(depends_on(filler, heir) && set_has(view_statuses(filler).dead, heir->index));
    world_run(FILL_MS);
}

/* --- Restarts --- */

static bool has_lone_write(const struct member *member, const struct member *owner) {
    for (uint32_t key = 0; key < KEYS; key++) {
        if (world.keys[key].settled_owners == set_of(owner->index) &&
            (world.keys[key].acknowledged & member->rows[key].records) != 0) {
            return true;
        }
    }
    return false;
}

/* A member takes writes under a new ring, and crashes before its transfers have polled that. The
 * old ring is back by the time it restarts. */
static void unpolled_ring(void) {
    struct member *member = &world.members[0], *owner = &world.members[1];
    world_run(15000); /* until its state file is up to date */
    member->stalled_until_ms = NEVER;
    trace(owner, "FAULT leave");
    member_stop(owner, STOP_LEAVE, NEVER);
    world.takes_writes = true;
    AWAIT(has_lone_write(member, owner));
    world.takes_writes = false;
    crash(member);
    start(owner);
    AWAIT(view_ring_size(owner) == 2);
    start(member);
}

#define SCENARIO(name, members, removal_delay_ms)                                                  \
    { #name, name, members, 1, 0, removal_delay_ms }

const struct directed handoff_scenarios[] = {
    SCENARIO(second_init, 3, 0),
    SCENARIO(weightless_witness, 3, 0),
    SCENARIO(weightless_holder, 2, 0),
    SCENARIO(cold_start_after_drain, 3, 0),
    SCENARIO(heir_in_state_file, 3, 0),
    SCENARIO(departed_heir, 3, 0),
    SCENARIO(pending_heir, 3, 60000),
    SCENARIO(unpolled_ring, 3, 0),
    {.name = NULL},
};
