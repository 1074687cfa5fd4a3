/* replication/tests/oracle/data/replica/pages.c - directed scenarios for the rules by which a page
 * of a scan vouches for a key. The pages have no values, because those would be read by gets. */
#include "replication/tests/oracle/data/managed/store.h"
#include "tests/oracle/data/member.h"
#include "replication/tests/oracle/data/replica/damage.h"
#include "replication/tests/oracle/data/replica/recovery.h"
#include "replication/tests/oracle/data/replica/scans.h"
#include "replication/tests/oracle/data/replica/stage.h"

static void read_page(struct member *member, uint32_t timeout_ms) {
    scans_read(member, STAGE_KEY, timeout_ms);
    PRECONDITION(scans_are_waiting());
    AWAIT(!scans_are_waiting());
}

static void page_of_deposed_primary(void) {
    stage_deafen();
    stage_await_successor();
    stage_hold_streams(stage.second, stage.first);
    stage_execute(stage.second, ACTION_DELETE, 0);
    read_page(stage.first, SHORT_TIMEOUT_MS);
}

static void tombstone_in_page(void) {
    stage_execute(stage.first, ACTION_DELETE, 0);
    AWAIT(!recovery_is_listed(stage.first, STAGE_KEY));
    read_page(stage.second, 1000);
    PRECONDITION(stage_is_stored(stage.first));
}

static void damaged_page(void) {
    AWAIT(recovery_is_done());
    damage_key(stage.first, DAMAGE_VERSION);
    stage_pause_effects(stage.second, CALL_GET);
    stage_pause_effects(stage.third, CALL_GET);
    read_page(stage.first, 1000);
}

/* The primary restarts with the only copy of a failed creation, and then fails for good. */
static void page_in_gap(void) {
    stage_erase();
    AWAIT(recovery_is_done());
    const uint64_t epoch = model_status(stage.first).epoch;
    recovery_hold_reviews(true);
    stage_orphan();
    stage_reboot(stage.first);
    recovery_delay_rescans(stage.first, 8000);
    stage_release_streams();
    AWAIT(model_status(stage.first).epoch > epoch && model_status(stage.first).is_settled);
    PRECONDITION(recovery_has_gap(stage.first, STAGE_KEY));
    world_run(500);
    read_page(stage.first, 2000);
    member_stop(stage.first, STOP_CRASH, NEVER);
    stage_await_successor();
    stage_execute(stage.second, ACTION_GET, 0);
}

/* --- The next primary has missed the key's creation --- */

static void erase_and_hold_reviews(void) {
    stage_erase();
    AWAIT(recovery_is_done());
    recovery_hold_reviews(true);
}

static void page_without_list(void) {
    erase_and_hold_reviews();
    stage_miss(stage.second);
    member_stop(stage.first, STOP_CRASH, NEVER);
    stage_reboot(stage.third);
    recovery_delay_rescans(stage.third, 10000);
    stage_release_streams();
    AWAIT(stage_primary(stage.second) == stage.second);
    world_run(1000);
    read_page(stage.second, 5000);
    PRECONDITION(scans_last_status() == HENGE_OK && recovery_has_gap(stage.third, STAGE_KEY));
}

/* The former primary stays marked down but reachable, so the key can be settled in this epoch. */
static void list_missed_creation(void) {
    erase_and_hold_reviews();
    stage_announce_failure();
    stage_miss(stage.second);
    stage_depose_secretly();
    world.deaf = store_faults.unreachable = 0;
    stage_release_streams();
    AWAIT(recovery_is_listed(stage.second, STAGE_KEY));
    world_run(2000);
    PRECONDITION(stage_primary(stage.second) == stage.second && !stage_is_stored(stage.second));
}

static void page_of_listed_key(void) {
    list_missed_creation();
    read_page(stage.second, 2000);
}

static void settled_during_page(void) {
    list_missed_creation();
    stage_pause_completions(stage.second, CALL_SCAN);
    scans_read(stage.second, STAGE_KEY, 5000);
    world_run(100);
    stage_execute(stage.second, ACTION_GET, 0);
    AWAIT(!recovery_is_listed(stage.second, STAGE_KEY));
    stage_resume(stage.second);
    AWAIT(!scans_are_waiting());
}

#define SCENARIO(name, members)                                                                    \
    { #name, name, members, 3, 1, 0 }

const struct directed page_scenarios[] = {
    SCENARIO(page_of_deposed_primary, 3), SCENARIO(damaged_page, 3),
    SCENARIO(tombstone_in_page, 3),       SCENARIO(page_in_gap, 3),
    SCENARIO(page_without_list, 3),       SCENARIO(page_of_listed_key, 3),
    SCENARIO(settled_during_page, 3),     {.name = NULL},
};
