/* tests/oracle/data/quorum/departures.c - directed scenarios of a quorum store, in which members
 * depart by a drain, a weight of 0 or their health, while further faults strike. */
#include "tests/oracle/data/directed.h"
#include "tests/oracle/data/faults.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/quorum/losses.h"
#include "tests/oracle/data/view.h"
#include "tests/oracle/data/writes.h"

enum { HANDOFF_MS = 12000 }; /* in which a member would hand off its keys and delete them */

static void require_owners(const struct member *member) {
    for (uint32_t key = 0; key < KEYS; key++) {
        const struct owner_sets owners = view_owners(member, key);
        if (set_count(owners.next) < world.parameters.replicas) {
            fail(FAILURE_UNAVAILABLE, "key %u has only the next owners %s", key,
                 text_of_set(owners.next).chars);
            return;
        }
    }
}

static void start(struct member *member) {
    member->start_ms = world.now_ms;
    AWAIT(member->is_open);
}

/* Two of three members give up their weight, one after the other, and the third loses its disk. */
static void weights_leave_one_copy(void) {
    for (uint32_t i = 1; i < 3; i++) {
        faults_set_weight(&world.members[i], 0, false);
        world_run(HANDOFF_MS);
    }
    losses_begin_round();
    losses_empty_disk(&world.members[0]);
}

static void drains_leave_one_copy(void) {
    for (uint32_t i = 1; i < 4; i++) {
        faults_drain_once(&world.members[i]);
    }
    writes_run_for(HANDOFF_MS);
    require_owners(&world.members[0]);
    AWAIT(set_count(world_roster()) == 3);
}

/* A joiner displaces a member whose engine has stalled, takes writes, and fails. The ranges return
 * to a copy that was complete at its last poll. */
static void shedding_to_stalled_owner(void) {
    struct member *joiner = &world.members[3];
    member_add(3, 0);
    AWAIT(joiner->is_open && henge_transfers_waits_for(joiner->engine.transfers, NULL, 0) == 0);
    world.members[0].stalled_until_ms = NEVER;
    AWAIT(view_ring_size(&world.members[0]) == 4);
    writes_run_for(3000);
    faults_set_health(joiner, HENGE_FAILING);
    writes_run_for(HANDOFF_MS);
}

/* A weight or HENGE_SLOW takes effect immediately. The ranges move away from a member whose engine
 * has stalled, take writes, and return. */
static void weight_returns_to_stalled_owner(void) {
    struct member *stalled = &world.members[0], *other = &world.members[1];
    const bool is_slow = draw_chance(DICE_SCHEDULE, 50);
    const uint64_t rings = view_rings(stalled);
    stalled->stalled_until_ms = NEVER;
    if (is_slow) {
        faults_set_health(stalled, HENGE_SLOW);
    } else {
        faults_set_weight(other, 4, false);
    }
    AWAIT(view_rings(stalled) != rings);
    writes_run_for(HANDOFF_MS);
    faults_set_health(stalled, HENGE_HEALTHY);
    faults_set_weight(other, 1, false);
    writes_run_for(HANDOFF_MS);
}

/* A member fails and another drains, while a third is dead and is then evicted. */
static void shedding_during_drain(void) {
    struct member *witness = &world.members[0], *dead = &world.members[1];
    faults_crash_until_end(dead);
    AWAIT(set_has(view_statuses(witness).dead, dead->index));
    faults_set_health(&world.members[3], HENGE_FAILING);
    faults_drain_once(&world.members[4]);
    writes_run_for(HANDOFF_MS);
    member_enter(witness);
    require(henge_node_evict(witness->machine.node, dead->name), "henge_node_evict");
    dead->is_retired = dead->should_drain = dead->has_old_disk = true;
    writes_run_for(HANDOFF_MS);
    require_owners(witness);
}

/* A joiner displaces a member that is down, and a second one crashes before it sees that. Most of
 * the others then give up their weight, and with it their votes as witnesses. The two must not
 * vouch for each other when they return, even if the remaining witness is slow to answer. */
static void weights_shrink_witnesses(void) {
    struct member *displaced = &world.members[2], *unaware = &world.members[1];
    struct member *joiner = &world.members[5];
    faults_crash_until_end(displaced);
    AWAIT(set_has(view_statuses(unaware).dead, displaced->index));
    member_add(5, 0);
    AWAIT(joiner->is_open && view_statuses(joiner).own_state == HENGE_RING_ACTIVE);
    faults_crash_until_end(unaware);
    writes_run_for(3000);
    faults_set_weight(&world.members[0], 0, true);
    faults_set_weight(&world.members[4], 0, true);
    faults_set_weight(joiner, 0, true);
    world_run(300);
    faults_crash_until_end(&world.members[0]);
    world.members[3].stalled_until_ms = NEVER;
    start(displaced);
    start(unaware);
    writes_run_for(HANDOFF_MS);
}

/* One disk is lost, while the other two members restart and one of them leaves twice. */
static void leaver_meets_empty_disk(void) {
    struct member *stayer = &world.members[0], *leaver = &world.members[1];
    struct member *empty = &world.members[2];
    member_stop(leaver, STOP_LEAVE, NEVER);
    world_run(1800);
    member_stop(stayer, STOP_CLOSE, NEVER);
    losses_empty_disk(empty);
    empty->start_ms = NEVER;
    start(leaver);
    start(empty);
    world_run(400);
    member_stop(leaver, STOP_LEAVE, NEVER);
    member_stop(empty, STOP_CLOSE, NEVER);
    world_run(1500);
    stayer->start_ms = world.now_ms;
    world_run(650);
    start(empty);
    world_run(8000);
}

#define SCENARIO(name, members)                                                                    \
    { #name, name, members, 3, 0, 600000 }

const struct directed departure_scenarios[] = {
    SCENARIO(weights_leave_one_copy, 3),    SCENARIO(drains_leave_one_copy, 4),
    SCENARIO(shedding_to_stalled_owner, 3), SCENARIO(shedding_during_drain, 5),
    SCENARIO(weights_shrink_witnesses, 5),  SCENARIO(weight_returns_to_stalled_owner, 5),
    SCENARIO(leaver_meets_empty_disk, 3),   {.name = NULL},
};
