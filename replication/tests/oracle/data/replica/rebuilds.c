/* replication/tests/oracle/data/replica/rebuilds.c - see rebuilds.h. */
#include "replication/tests/oracle/data/replica/rebuilds.h"
#include "replication/tests/oracle/data/managed/faults.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/network.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/damage.h"
#include "replication/tests/oracle/data/replica/recovery.h"
#include "replication/tests/oracle/data/replica/stage.h"
#include "tests/oracle/data/tally.h"

enum { OUTAGE_MS = 20000, RESTORE_MS = 4000 };

/* --- The random fault --- */

static void crash_after_missed_writes(struct member *dead, const struct member *lagging) {
    world.delayed[dead->index] |= set_of(lagging->index) & ~set_of(dead->index);
    world_run(draw(DICE_SCHEDULE, 600));
    world.delayed[dead->index] &= ~set_of(lagging->index);
    if (member_is_responsive(dead)) {
        trace(dead, "FAULT crash, after %s has missed its last writes", lagging->name);
        network_reset_streams(dead);
        member_stop(dead, STOP_POWER_LOSS, world.now_ms + OUTAGE_MS);
    }
    network_changed();
}

void rebuilds_inject(void) {
    struct member *dead = faults_pick_member();
    const struct member *lagging = faults_pick_member();
    if (dead == NULL || lagging == NULL) {
        return;
    }
    tally("faults", "damage during a rebuild");
    crash_after_missed_writes(dead, lagging);
    world_run(draw(DICE_SCHEDULE, 4000));
    managed_faults_take_out(dead);
    for (uint32_t i = 2 + draw(DICE_SCHEDULE, 6); i > 0; i--) {
        damage_inject();
        world_run(draw(DICE_SCHEDULE, 1000));
    }
}

/* --- Directed scenarios --- */

static bool is_rebuilt(void) {
    return !stage_is_owner(stage.first, stage.second) && damage_is_restored();
}

/* The first owner never returns, and no operator declares it lost. */
static void damaged_rebuild(void) {
    AWAIT(recovery_is_done());
    (void)managed_faults_destroy(stage.first, false);
    damage_key(stage.third, DAMAGE_VALUE);
    stage_await_successor();
    stage_repair(stage.third);
    AWAIT(process_stats(stage.third).damage_reports > 0);
    (void)operator_insist(HENGE_CHANGE_OUT, stage.first, NULL);
    RUN_UNTIL(is_rebuilt(), 4 * AWAIT_MS);
    if (!is_rebuilt() || copy_is_newer(stage.original, host_of(stage.outsider)->disk[STAGE_KEY])) {
        fail(FAILURE_STUCK, "a damaged copy of a settled key stalls a rebuild");
    }
}

/* The only intact copy of the last write is on the member that is being taken out. */
static void damaged_rebuild_of_missed_write(void) {
    AWAIT(recovery_is_done());
    stage_miss(stage.second);
    member_stop(stage.first, STOP_CRASH, NEVER);
    damage_key(stage.third, DAMAGE_VALUE);
    stage_await_successor();
    host_of(stage.first)->is_leaving = true;
    (void)operator_insist(HENGE_CHANGE_OUT, stage.first, NULL);
    AWAIT(process_stats(stage.third).damage_reports > 0);
    world_run(RESTORE_MS);
    stage_execute(stage.second, ACTION_GET, 1000);
    stage_reboot(stage.first);
}

#define SCENARIO(name, members)                                                                    \
    { #name, name, members, 3, 1, 0 }

const struct directed rebuild_scenarios[] = {
    SCENARIO(damaged_rebuild, 4),
    SCENARIO(damaged_rebuild_of_missed_write, 4),
    {.name = NULL},
};
