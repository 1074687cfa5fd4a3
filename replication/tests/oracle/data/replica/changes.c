/* replication/tests/oracle/data/replica/changes.c - see changes.h. */
#include "replication/tests/oracle/data/replica/changes.h"
#include "replication/tests/oracle/data/managed/faults.h"
#include "replication/tests/oracle/data/managed/gray.h"
#include "replication/tests/oracle/data/managed/liveness.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "replication/tests/oracle/data/managed/store.h"
#include "tests/oracle/data/member.h"
#include "replication/tests/oracle/data/replica/stage.h"
#include "tests/oracle/data/view.h"

enum { JOINERS = 3 }; /* so some range has no quorum in the next ring */

static struct henge_roster_member entry_of(const struct member *member) {
    return model_roster_entry(stage.first, member);
}

/* Leaves as many members in the next ring as there are replicas. */
static void stall_drain(struct member *receiver) {
    stage_pause_effects(receiver, CALL_SCAN);
    host_of(stage.second)->is_leaving = true;
    (void)operator_insist(HENGE_CHANGE_DRAIN, stage.second, NULL);
    AWAIT(entry_of(stage.second).next_weight == 0);
    (void)managed_faults_destroy(receiver, false);
    AWAIT(entry_of(receiver).status == HENGE_ROSTER_DOWN);
    operator_request(HENGE_CHANGE_OUT, receiver, NULL, 0);
    world_run(8000);
    PRECONDITION(model_status(stage.first).change_epoch != 0 && entry_of(receiver).next_weight > 0);
}

void stalled_drain(void) {
    stall_drain(stage.outsider);
    faults_join(NULL);
}

void stalled_drain_with_request(void) {
    struct member *spare = stage.outsider, *receiver = world.members;
    while (receiver == spare || stage_is_owner(receiver, stage.first)) {
        receiver++;
    }
    host_of(spare)->is_leaving = true;
    (void)operator_insist(HENGE_CHANGE_OUT, spare, NULL);
    (void)managed_converge();
    stall_drain(receiver);
    PRECONDITION(spare->is_open && entry_of(spare).next_weight == 0);
    host_of(spare)->is_leaving = false; /* so operator_repair requests its join */
}

static bool is_in_latest_epoch(const struct member *member) {
    return model_status(member).epoch == store_epoch() && model_status(member).is_ready;
}

void restore_during_partition(void) {
    struct member *stale = stage.first;
    member_stop(stage.third, STOP_CRASH, NEVER);
    AWAIT(entry_of(stage.third).status == HENGE_ROSTER_DOWN);
    world_run(4000); /* for a checkpoint */
    const uint64_t epoch = model_status(stale).epoch;
    faults_isolate(stale, world.now_ms + 60000);
    store_faults.unreachable = set_of(stale->index);
    stage_reboot(stage.third);
    AWAIT(store_epoch() > epoch && is_in_latest_epoch(stage.second) &&
          is_in_latest_epoch(stage.third));
    store_faults.unreachable = ~set_of(stale->index);
    while (store_epoch() > epoch) {
        store_roll_back(1);
    }
    PRECONDITION(store_epoch() == epoch && model_status(stale).epoch == epoch);
    world_run(AWAIT_MS);
}

void unreachable_joiners(void) {
    struct member *const joiners = &world.members[world.stores_used];
    for (uint32_t i = 0; i < JOINERS; i++) {
        faults_join(NULL);
    }
    for (struct member *joiner = joiners; joiner < joiners + JOINERS; joiner++) {
        AWAIT(entry_of(joiner).next_weight > 0);
        gray_begin(joiner, GRAY_TCP_BLOCKED, joiner, NEVER);
    }
    world.takes_writes = true;
    AWAIT(model_status(stage.first).change_epoch == 0);
    RUN_UNTIL(model_status(stage.first).change_epoch != 0, AWAIT_MS);
    world.takes_writes = false;
    PRECONDITION(view_statuses(stage.first).alive == world_roster() &&
                 entry_of(joiners).weight == 0);
    if (model_status(stage.first).change_epoch != 0) {
        fail(FAILURE_STUCK, "a member joins again while it is unreachable");
    }
    gray_end_all();
}
