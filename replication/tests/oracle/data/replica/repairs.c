/* replication/tests/oracle/data/replica/repairs.c - see repairs.h. */
#include "replication/tests/oracle/data/replica/repairs.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/clients.h"
#include "replication/tests/oracle/data/replica/recovery.h"
#include "replication/tests/oracle/data/replica/shape.h"
#include "replication/tests/oracle/data/replica/stage.h"
#include <inttypes.h>
#include <string.h>

/* All owners have the same keys, so only a version differs. */
void outdated_copy(void) {
    stage_execute(stage.first, ACTION_PUT, 0);
    world_run(500);
    stage_plant(stage.third, stage.original);
    stage_repair(stage.third);
    RUN_UNTIL(copy_is_newer(host_of(stage.third)->disk[STAGE_KEY], stage.original), AWAIT_MS);
    if (!copy_is_newer(host_of(stage.third)->disk[STAGE_KEY], stage.original)) {
        fail(FAILURE_MISSING, "a repair leaves the old version on %s", stage.third->name);
    }
}

/* A deletion finds the key absent, because the only owner that has it does not answer. */
void unknown_copy(void) {
    stage_erase();
    stage_plant(stage.third, stage.original);
    stage_pause_effects(stage.third, CALL_GET);
    stage_execute(stage.first, ACTION_DELETE, 0);
    stage_resume(stage.third);
    world_run(500);
    stage_repair(stage.first);
    world_run(2000);
}

/* An owner keeps losing all keys and repairing them. Only the last answer may exceed the budget. */
void small_budget(void) {
    struct henge_replica *replica = process_of(stage.third)->replica;
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        (void)clients_submit(stage.first, 0, key, ACTION_PUT, 0);
        recovery_exempt(key);
    }
    world_run(3000);
    (void)process_enter(stage.third, 0);
    henge_replica_set_stream_rate(replica, 1); /* which is raised to the minimum */
    const struct henge_replica_stats before = process_stats(stage.third);
    const uint64_t began_ms = world.now_ms;
    while (world.now_ms < began_ms + 60000) {
        memset(host_of(stage.third)->disk, 0, sizeof(host_of(stage.third)->disk));
        stage_repair(stage.third);
        world_run(1000);
    }
    const uint64_t bytes =
        process_stats(stage.third).stream_bytes_received - before.stream_bytes_received;
    const uint64_t allowed = before.stream_bytes_per_s * (world.now_ms - began_ms + 1000) / 1000;
    if (bytes == 0 ||
        bytes > allowed + (uint64_t)shape.large_value_bytes * process_shards(stage.third)) {
        fail(FAILURE_FETCHES, "%s has received %" PRIu64 " bytes, with a budget of %" PRIu64,
             stage.third->name, bytes, allowed);
    }
    (void)process_enter(stage.third, 0);
    henge_replica_set_stream_rate(replica, 0);
}
