/* replication/tests/oracle/data/replica/faults.c - see faults.h. */
#include "replication/tests/oracle/data/replica/faults.h"
#include "replication/tests/oracle/data/managed/faults.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/network.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/clocks.h"
#include "replication/tests/oracle/data/replica/orphans.h"
#include "replication/tests/oracle/data/replica/shape.h"
#include "replication/tests/oracle/data/replica/storage.h"
#include "tests/oracle/data/tally.h"
#include <inttypes.h>
#include <string.h>

static uint32_t roll(uint32_t limit) {
    return draw(DICE_SCHEDULE, limit);
}

/* Returns when the fault ends. */
static uint64_t begin(const struct member *member, const char *name) {
    const uint64_t until_ms = faults_end_ms();
    tally("faults", name);
    trace(member, "FAULT %s until %.2f", name, (double)until_ms / 1000);
    return until_ms;
}

static void hang_disk(struct member *member) {
    storage_faults[member->index].hung_until_ms = begin(member, "hung disk");
}

static void hang_syncs(struct member *member) {
    storage_faults[member->index].syncs_hung_until_ms = begin(member, "hung syncs");
}

static void fail_disk(struct member *member) {
    storage_faults[member->index].failing_until_ms = begin(member, "failing disk");
    storage_faults[member->index].failing_percent = roll(4) == 0 ? 100 : 3 + roll(30);
}

/* With no healthy member left to take over, the failing ones remain primaries. */
static void fail_all_disks(struct member *member) {
    const struct storage_faults faults = {.failing_until_ms = begin(member, "all disks failing"),
                                          .failing_percent = 3 + roll(30)};
    for (uint32_t i = 0; i < STORES_MAX; i++) {
        storage_faults[i] = faults;
    }
}

static void fill_disk(struct member *member) {
    storage_faults[member->index].full_until_ms = begin(member, "full disk");
}

/* Leaves up to a fifth of the disk free, which spans all of henge's thresholds. */
static void limit_space(struct member *member) {
    storage_faults[member->index].limited_until_ms = begin(member, "nearly full disk");
    storage_faults[member->index].usable_bytes =
        storage_stored_bytes(member) + roll((uint32_t)shape.disk_bytes / (roll(2) == 0 ? 5 : 20));
}

static void limit_all_space(struct member *member) {
    limit_space(member);
    for (uint32_t i = 0; i < world.stores_used; i++) {
        storage_faults[i].limited_until_ms = storage_faults[member->index].limited_until_ms;
        storage_faults[i].usable_bytes =
            storage_stored_bytes(&world.members[i]) + roll((uint32_t)shape.disk_bytes / 15);
    }
}

static void stall_shard(struct member *member) {
    const uint32_t shard = roll(process_shards(member));
    process_of(member)->stalled_until_ms[shard] = begin(member, "stalled shard");
}

static void firewall(struct member *member) {
    world.firewalled |= set_of(member->index);
    world.network_heals_ms = begin(member, "firewall");
}

static void reset_connections(struct member *member) {
    tally("faults", "connections reset");
    trace(member, "FAULT connections reset");
    network_reset_streams(member);
}

static void stop(struct member *member) {
    process_stop(member, faults_end_ms() - world.now_ms);
}

static void stop_all(struct member *member) {
    for (member = world.members; member < world.members + world.stores_used; member++) {
        if (member_is_responsive(member)) {
            process_stop(member, roll(3000));
        }
    }
}

static void fail_power(struct member *member) {
    tally("faults", "power failure of the cluster");
    trace(NULL, "FAULT power failure of the cluster");
    for (member = world.members; member < world.members + world.stores_used; member++) {
        if (member->state == MEMBER_STARTING || member->state == MEMBER_SERVING) {
            process_of(member)->cache_fate = CACHE_LOST;
            member_stop(member, STOP_POWER_LOSS, world.now_ms + 500 + roll(3000));
        }
    }
}

static void restart_somehow(struct member *member) {
    if (roll(2) == 0) {
        process_stop(member, roll(2000));
    } else {
        member_stop(member, STOP_CRASH, world.now_ms + roll(2000));
    }
}

/* The clock is reset while the host is down, by a minute to a year. */
static void turn_clock_back(struct member *member) {
    if (!clocks_may_change(member)) {
        return;
    }
    member->machine.clock_error_ms -= INT64_C(60000) << roll(20);
    tally("faults", "restart with a clock that is behind");
    trace(member, "FAULT restart with its clock at %" PRId64 " s",
          member->machine.clock_error_ms / 1000);
    restart_somehow(member);
}

void replica_faults_change_release(struct member *member) {
    member->wants_older = !member->is_older;
    tally("faults", member->wants_older ? "downgrade" : "upgrade");
    trace(member, "FAULT %s", member->wants_older ? "downgrade" : "upgrade");
    restart_somehow(member);
}

static void repair(struct member *member) {
    trace(member, "OPERATOR requests a repair");
    (void)process_enter(member, 0);
    henge_replica_repair(process_of(member)->replica);
}

const struct fault replica_faults[] = {
    FAULT(hang_disk, 3, 2, 50),     FAULT(hang_syncs, 3, 2, 50),
    FAULT(fail_disk, 4, 2, 60),     FAULT(fail_all_disks, 3, 1, 40),
    FAULT(fill_disk, 2, 3, 35),     FAULT(stall_shard, 2, 2, 40),
    FAULT(firewall, 3, 1, 40),      FAULT(stop, 2, 2, 40),
    FAULT(repair, 2, 3, 40),        FAULT(reset_connections, 3, 2, 50),
    FAULT(limit_space, 2, 3, 35),   FAULT(limit_all_space, 2, 1, 25),
    FAULT(orphan_writes, 3, 1, 35), FAULT(stop_all, 1, 1, 20),
    FAULT(fail_power, 3, 1, 35),    FAULT(turn_clock_back, 2, 2, 20),
    {NULL, NULL, 0, 0, 0},
};

void replica_faults_hang(struct member *member, bool is_disk, uint64_t until_ms) {
    struct storage_faults *disk = &storage_faults[member->index];
    uint64_t *shards = process_of(member)->stalled_until_ms;
    if (until_ms == 0) {
        disk->hung_until_ms = disk->syncs_hung_until_ms = member->copy_due_ms = 0;
        memset(shards, 0, SHARDS_MAX * sizeof(*shards));
    } else if (is_disk) {
        const bool is_whole = roll(2) == 0;
        trace(member, "its %s hang", is_whole ? "storage calls" : "syncs");
        *(is_whole ? &disk->hung_until_ms : &disk->syncs_hung_until_ms) = until_ms;
    } else if (roll(4) == 0) {
        member->stalled_until_ms = until_ms;
    } else {
        const uint32_t shard = roll(process_shards(member));
        trace(member, "its shard %u hangs", shard);
        shards[shard] = until_ms;
    }
}

void replica_faults_end(void) {
    memset(storage_faults, 0, sizeof(storage_faults));
    storage_slow_percent = world.slow_streams_percent = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        struct process *process = process_of(&world.members[i]);
        memset(process->stalled_until_ms, 0, sizeof(process->stalled_until_ms));
        process->restart_delay_ms = process->restart_delay_ms != NEVER ? 0 : NEVER;
        world.members[i].copy_due_ms = 0;
    }
    managed_faults_end();
}
