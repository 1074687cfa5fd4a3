/* replication/tests/oracle/data/replica/relays.c - see relays.h. */
#include "replication/tests/oracle/data/replica/relays.h"
#include "replication/tests/oracle/data/managed/store.h"
#include "tests/oracle/data/network.h"
#include "replication/tests/oracle/data/replica/clients.h"
#include "replication/tests/oracle/data/replica/damage.h"
#include "replication/tests/oracle/data/replica/recovery.h"
#include "replication/tests/oracle/data/replica/stage.h"

/* The primary reaches only the outsider. The store is down, so it stays the primary. */
static void force_relays(void) {
    store_faults.down_until_ms = NEVER;
    world.severed[stage.first->index] = set_of(stage.second->index) | set_of(stage.third->index);
    network_changed();
    for (const uint64_t end_ms = world.now_ms + 5000; world.now_ms < end_ms;) {
        stage_execute(stage.first, ACTION_GET, SHORT_TIMEOUT_MS);
    }
    clients_expect_success = true;
    stage_execute(stage.first, ACTION_GET, 0);
    clients_expect_success = false;
}

static void delay_write(void) {
    force_relays();
    stage_hold_streams(stage.first, stage.outsider);
    stage_execute(stage.first, ACTION_PUT, SHORT_TIMEOUT_MS);
    world.severed[stage.first->index] = 0;
    network_changed();
    world_run(1500);
    store_faults.down_until_ms = 0;
}

static void deliver_write(void) {
    stage_release_streams();
    world_run(500);
    recovery_hold_reviews(false);
    world_run(3000); /* in which the owners would report it */
    const struct client_operation *get = stage_submit(stage.first, ACTION_GET, 0);
    AWAIT(get->ended != 0);
    if (get->outcome == HENGE_DONE && get->seen != 0) {
        fail(FAILURE_SURPLUS, "a relayed write brings back a deleted key");
    }
}

void late_relay(void) {
    delay_write();
    stage_erase();
    deliver_write();
}

void late_relay_after_restart(void) {
    delay_write();
    stage_erase();
    stage_reboot(stage.second);
    stage_reboot(stage.third);
    world_run(1500);
    deliver_write();
}

/* The primary's own copy of the write has been rolled back, so no owner has the key. */
void late_relay_of_unknown_key(void) {
    stage_erase();
    recovery_hold_reviews(true);
    delay_write();
    stage_plant(stage.first, (struct copy){0});
    stage_execute(stage.first, ACTION_DELETE, 0);
    deliver_write();
}

/* The primary loses its copy of a write and restores the key, while the write is at a relay. Then
 * one other owner stores it. */
void damaged_own_vote(void) {
    force_relays();
    stage_hold_streams(stage.first, stage.outsider);
    stage_begin(stage.first, ACTION_PUT, 30000);
    AWAIT(copy_is_newer(host_of(stage.first)->disk[STAGE_KEY], stage.original));
    world.severed[stage.first->index] = 0;
    network_changed();
    damage_key(stage.first, DAMAGE_VERSION);
    stage_repair(stage.second); /* which makes the primary scan the key */
    AWAIT(damage_is_restored());
    stage_pause_effects(stage.third, CALL_MERGE);
    stage_release_streams();
    world_run(AUDIT_MS + 1500);
}
