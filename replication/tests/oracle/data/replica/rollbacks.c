/* replication/tests/oracle/data/replica/rollbacks.c - see rollbacks.h. */
#include "replication/tests/oracle/data/replica/rollbacks.h"
#include "tools/sim/fleet/directories.h"
#include "tests/oracle/data/directed.h"
#include "tests/oracle/data/faults.h"
#include "replication/tests/oracle/data/managed/disks.h"
#include "replication/tests/oracle/data/managed/liveness.h"
#include "tests/oracle/data/member.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/recovery.h"
#include "replication/tests/oracle/data/replica/shape.h"
#include "replication/tests/oracle/data/replica/stage.h"
#include "tests/oracle/data/tally.h"
#include <string.h>

enum { AFTERMATH_MS = 4000, HOLD_MS = 100 };

enum part {
    PART_STORAGE = 1 << 0,
    PART_DATA_DIR = 1 << 1,
    PART_BOTH = PART_STORAGE | PART_DATA_DIR
};

static member_set victims;
static struct host earlier; /* the victim's, when the snapshot was taken */

static uint32_t roll(uint32_t limit) {
    return draw(DICE_SCHEDULE, limit);
}

member_set rollbacks_victims(void) {
    return victims;
}

/* Returns a key that the snapshot would bring back, or model.keys. */
static uint32_t collected_key(void) {
    uint32_t key = 0;
    while (key < model.keys && !(earlier.disk[key].value != 0 &&
                                 copy_is_newer(storage_collected(key), earlier.disk[key]))) {
        key++;
    }
    return key;
}

static void roll_back(struct member *victim, enum part parts) {
    static struct host latest;
    struct host *host = host_of(victim);
    const struct text path = member_data_dir(world.directory, victim->index);
    struct saved_file *files = directory_save(path.chars);
    const char *name = parts == PART_BOTH      ? "storage and data_dir rolled back"
                       : parts == PART_STORAGE ? "storage rolled back"
                                               : "data_dir rolled back";
    tally("faults", name);
    trace(victim, "FAULT %s", name);
    latest = *host;
    disks_roll_back(victim);
    if (parts == PART_STORAGE) {
        directory_restore(path.chars, files);
    } else {
        directory_discard(files);
    }
    if (parts == PART_DATA_DIR) {
        memcpy(host->disk, latest.disk, sizeof(host->disk));
        memcpy(host->states, latest.states, sizeof(host->states));
    }
    victims = set_of(victim->index);
}

/* Runs until the victim has stopped, and returns the parts that may be rolled back. If the engine
 * stores no serial, only the data_dir shows that a collected deletion is missing. */
static enum part run_and_stop(struct member *victim) {
    const uint32_t age_ms = TICK_MS + roll(roll(4) == 0 ? 30000 : roll(2) == 0 ? 3000 : 500);
    world_run(age_ms - age_ms % TICK_MS);
    if (roll(3) == 0 && victim->is_open) {
        process_stop(victim, AWAIT_MS);
        RUN_UNTIL(!victim->is_open, 2 * AWAIT_MS);
    }
    if (victim->state != MEMBER_DOWN) {
        member_stop(victim, STOP_CRASH, NEVER);
    }
    victim->start_ms = NEVER;
    world_run(roll(2) == 0 ? TICK_MS : roll(3000));
    const bool needs_data_dir =
        collected_key() < model.keys && set_has(shape.without_floors, victim->index);
    return roll(5) == 0                      ? PART_DATA_DIR
           : roll(2) == 0 && !needs_data_dir ? PART_STORAGE
                                             : PART_BOTH;
}

/* A start that is refused gets a new disk, as its message says. */
static void restart(struct member *victim) {
    const uint32_t starts = victim->starts;
    host_of(victim)->has_other_storage = true;
    victim->start_ms = world.now_ms;
    RUN_UNTIL(victim->is_open, AWAIT_MS / 3);
    if (!victim->is_open && victim->starts > starts) {
        if (victim->state != MEMBER_DOWN) {
            member_stop(victim, STOP_CRASH, world.now_ms);
        }
        disks_wipe(victim, false);
    }
    host_of(victim)->has_other_storage = false;
}

/* Makes the victim and the laggard the first to answer each other, but keeps all links healthy. */
static void slow_down_holders(const struct member *victim, const struct member *laggard) {
    for (uint32_t ms = 0; ms < AFTERMATH_MS; ms += HOLD_MS + TICK_MS) {
        for (uint32_t i = 0; i < world.stores_used; i++) {
            if (i != victim->index && i != laggard->index) {
                world.delayed[i] |= set_of(victim->index) | set_of(laggard->index);
            }
        }
        world_run(HOLD_MS);
        stage_release_streams();
        world_run(TICK_MS);
    }
}

bool rollbacks_are_survived(void) {
    recovery_await_verification();
    struct member *victim = faults_pick_member(), *laggard = faults_pick_member();
    if (failures != 0 || victim == NULL || host_of(victim)->is_leaving) {
        return failures == 0;
    }
    const bool has_laggard = laggard != victim && world.parameters.replicas >= 3 && roll(3) != 0;
    if (has_laggard) {
        trace(laggard, "FAULT misses all writes");
        storage_faults[laggard->index].full_until_ms = NEVER;
        recovery_hold_reviews(true);
        world_run(HOLD_MS);
    }
    earlier = *host_of(victim);
    disks_snapshot(victim);
    roll_back(victim, run_and_stop(victim));
    restart(victim);
    storage_faults[laggard->index].full_until_ms = 0;
    if (has_laggard) {
        slow_down_holders(victim, laggard);
        recovery_hold_reviews(false);
    } else {
        world_run(AFTERMATH_MS);
    }
    if (managed_converge()) {
        recovery_await_verification();
    }
    victims = 0;
    return failures == 0 && managed_converge();
}
