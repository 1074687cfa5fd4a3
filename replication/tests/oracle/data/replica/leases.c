/* replication/tests/oracle/data/replica/leases.c - see leases.h. CMakeLists.txt names the mutants
 * that each scenario catches. */
#include "replication/tests/oracle/data/replica/leases.h"
#include "replication/tests/oracle/data/managed/disks.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "tests/oracle/data/member.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/clients.h"
#include "replication/tests/oracle/data/replica/stage.h"

/* A round trip takes up to two ticks, so the directed scenarios need a long lease. Their clocks run
 * at half speed, which doubles it. */
enum { LONG_MS = 1000, SHORT_MS = 200, DIRECTED_PERCENT = 50, CONTEST_MS = 3500 };

static struct host_clock {
    uint32_t percent; /* of the true rate */
    uint64_t base_ns, base_ms;
} clocks[STORES_MAX];
static uint64_t clock_readings;
static bool is_random;

/* --- Clocks and settings --- */

static uint64_t time_on(const struct host_clock *clock) {
    return clock->base_ns +
           (world.now_ms + world.skipped_ms - clock->base_ms) * 10000 * clock->percent;
}

uint64_t leases_clock_ns(void *member) {
    clock_readings++;
    return time_on(&clocks[((const struct member *)member)->index]);
}

static void set_rate(uint32_t index, uint32_t percent) {
    clocks[index] =
        (struct host_clock){percent, time_on(&clocks[index]), world.now_ms + world.skipped_ms};
}

/* The duration takes effect at the member's next start. */
static void vary(uint32_t index) {
    static const uint32_t durations_ms[] = {0, SHORT_MS, 500, LONG_MS, LONG_MS, LONG_MS};
    world.members[index].lease_ms = durations_ms[draw(DICE_CLOCKS, 6)];
    set_rate(index, draw_chance(DICE_CLOCKS, 50) ? 90 : 110);
}

void leases_enable(bool is_directed) {
    is_random = !is_directed;
    for (uint32_t i = 0; i < STORES_MAX; i++) {
        clocks[i] = (struct host_clock){DIRECTED_PERCENT, 1 + (draw_u64(DICE_CLOCKS) >> 8), 0};
        world.members[i].lease_ms = LONG_MS;
        if (is_random) {
            vary(i);
        }
    }
}

/* Each member that considers itself the primary of the first key reads it, as a client with direct
 * routing would. That would crowd out the probes of a gray check, which go through a gateway. */
void leases_tick(void) {
    if (!is_random || !world.takes_writes || model.gateway != NULL) {
        return;
    }
    if (draw_chance(DICE_CLOCKS, 2)) {
        vary(draw(DICE_CLOCKS, STORES_MAX));
    }
    for (uint32_t i = 0; i < world.stores_used; i++) {
        clients_read_as_primary(&world.members[i], 0);
    }
}

/* --- What the scenarios share --- */

static void read_for(uint32_t duration_ms) {
    for (uint32_t ms = 0; ms < duration_ms; ms += TICK_MS) {
        clients_read_as_primary(stage.first, STAGE_KEY);
        world_run(TICK_MS);
    }
}

static void acquire(void) {
    stage_execute(stage.first, ACTION_GET, 0);
    read_for(500 + draw(DICE_SCHEDULE, 800));
}

static void depose_while_reading(void) {
    stage_deafen();
    for (uint32_t ms = 0; ms < 15000 && stage_primary(stage.second) != stage.second;
         ms += TICK_MS) {
        read_for(TICK_MS);
    }
}

/* The deposed primary keeps reading, and its successor keeps writing. */
static void contest(void) {
    for (uint32_t ms = 0; ms < CONTEST_MS; ms += TICK_MS) {
        if (stage_primary(stage.second) == stage.second) {
            stage_keep_writing(stage.second);
        }
        read_for(TICK_MS);
    }
}

static void stop_renewals(void) {
    stage_hold_streams(stage.first, stage.second);
    stage_hold_streams(stage.first, stage.third);
}

static void restart_with(struct member *member, uint32_t lease_ms) {
    member->lease_ms = lease_ms;
    stage_reboot(member);
}

/* --- Safety --- */

static void lease_deposed(void) {
    acquire();
    depose_while_reading();
    contest();
}

/* The primary is paused from just after a leased read until its successor has written. */
static void lease_paused(void) {
    acquire();
    stage_deafen();
    stage.first->paused_until_ms = NEVER;
    AWAIT(stage_primary(stage.second) == stage.second);
    stage_execute(stage.second, ACTION_PUT, 0);
    stage.first->paused_until_ms = 0;
    read_for(500);
}

static void lease_slow_clock(void) {
    set_rate(stage.first->index, DIRECTED_PERCENT * 80 / 100);
    lease_deposed();
}

/* The only member that has promised restarts, perhaps with a shorter lease or none. */
static void lease_restart(void) {
    static const uint32_t durations_ms[] = {0, SHORT_MS, LONG_MS};
    stage_hold_streams(stage.first, stage.second);
    acquire();
    depose_while_reading();
    stage_release_streams();
    restart_with(stage.third, durations_ms[world.seed % 3]);
    contest();
}

/* The same member loses its disk, and with it the record of its lease. */
static void lease_lost_disk(void) {
    stage_hold_streams(stage.first, stage.second);
    acquire();
    depose_while_reading();
    stage_release_streams();
    member_stop(stage.third, STOP_CRASH, NEVER);
    disks_wipe(stage.third, false);
    restart_with(stage.third, 0);
    contest();
}

static void lease_late_grant(void) {
    stage_hold_streams(stage.second, stage.first);
    stage_hold_streams(stage.third, stage.first);
    stage_execute(stage.first, ACTION_GET, 2 * TICK_MS);
    stage_deafen();
    world_run(1500);
    stage_release_streams();
    stop_renewals();
    contest();
}

static void lease_short_grant(void) {
    restart_with(stage.second, SHORT_MS);
    restart_with(stage.third, draw(DICE_SCHEDULE, 2) * SHORT_MS);
    world_run(3000);
    AWAIT(model_status(stage.first).is_settled);
    lease_deposed();
}

/* The primary sees an epoch that changes nothing, but misses the one that deposes it. That
 * one takes about two seconds, so the lease is acquired meanwhile. */
static void lease_released(void) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        set_rate(i, DIRECTED_PERCENT / 2);
    }
    member_enter(stage.first);
    require(henge_node_set_health(stage.first->machine.node, HENGE_FAILING),
            "henge_node_set_health");
    world_run(draw(DICE_SCHEDULE, 1300));
    read_for(200);
    const uint64_t epoch = model_status(stage.first).epoch;
    operator_request(HENGE_CHANGE_HOLD, NULL, NULL, 0);
    AWAIT(model_status(stage.first).epoch > epoch);
    world_run_ticks(2);
    stop_renewals();
    depose_while_reading();
    contest();
}

/* Of five owners, only one has promised. */
static void lease_minority(void) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        if (&world.members[i] != stage.first && &world.members[i] != stage.third) {
            stage_hold_streams(stage.first, &world.members[i]);
        }
    }
    read_for(500);
    depose_while_reading();
    contest();
}

/* --- Absent keys --- */

/* The next primary has missed the write that created the key. */
static void absent_after_failover(void) {
    stage_erase();
    const uint64_t before = process_stats(stage.first).leased_reads;
    read_for(1000);
    if (process_stats(stage.first).leased_reads == before) {
        fail(FAILURE_UNAVAILABLE, "no lease covers an absent key");
    }
    stage_miss(stage.second);
    member_stop(stage.first, STOP_CRASH, NEVER);
    AWAIT(stage_primary(stage.second) == stage.second);
    world_run(CONTEST_MS);
    stage_execute(stage.second, ACTION_GET, 0);
}

/* --- Performance --- */

static void lease_renewal(void) {
    acquire();
    const struct henge_replica_stats before = process_stats(stage.first);
    read_for(5000);
    const struct henge_replica_stats after = process_stats(stage.first);
    if (after.barrier_rounds != before.barrier_rounds ||
        after.leased_reads == before.leased_reads) {
        fail(FAILURE_UNAVAILABLE, "a steady stream of reads has had to wait for a barrier");
    }
    world_run(500);
    const uint64_t readings = clock_readings, epoch = model_status(stage.first).epoch;
    world_run(5000);
    if (clock_readings != readings && model_status(stage.first).epoch == epoch) {
        fail(FAILURE_API, "an idle cluster keeps working on its leases");
    }
}

static void lease_handover(void) {
    acquire();
    process_stop(stage.first, 3000);
    AWAIT(stage_primary(stage.second) == stage.second &&
          stage_primary(stage.third) == stage.second && stage_primary(stage.first) == stage.second);
    const uint64_t moved_ms = world.now_ms;
    stage_execute(stage.second, ACTION_PUT, 0);
    if (world.now_ms > moved_ms + 700) {
        fail(FAILURE_UNAVAILABLE, "a graceful stop waits for a lease to expire");
    }
}

#define SCENARIO(name, members)                                                                    \
    { #name, name, members, members, 1, 0 }

const struct directed lease_scenarios[] = {
    SCENARIO(lease_deposed, 3),
    SCENARIO(lease_paused, 3),
    SCENARIO(lease_slow_clock, 3),
    SCENARIO(lease_restart, 3),
    SCENARIO(lease_lost_disk, 3),
    SCENARIO(lease_late_grant, 3),
    SCENARIO(lease_short_grant, 3),
    SCENARIO(lease_released, 3),
    SCENARIO(lease_minority, 5),
    SCENARIO(lease_renewal, 3),
    SCENARIO(lease_handover, 3),
    SCENARIO(absent_after_failover, 3),
    {.name = NULL},
};
