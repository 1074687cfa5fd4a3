/* tools/sim/history/store/stalls.c - see stalls.h. */
#include "tools/sim/history/store/stalls.h"
#include "tools/sim/history/operator/choices.h"
#include "tools/sim/history/store/growth.h"
#include "tools/sim/history/store/repairs.h"

enum { SLOW_FETCH_MS = 20000 };

void outage_hang_minority(struct cluster *cluster) {
    struct store *store = store_of(cluster);
    const struct servers minority = some_members(cluster, 2, NULL);
    if (!store->is_strict) {
        return; /* only has_quorum_writes protects reads from an eviction */
    }
    step_begin_outage(cluster, "two members lose their network and their volumes");
    growth_judge(store); /* an earlier machine must not be needed for the refill */
    for (uint32_t i = 0; i < minority.count; i++) {
        step_hang(cluster, minority.all[i]);
        act_isolate(cluster, minority.all[i], false);
    }
    cluster_wait(cluster, DEATH_PERIODS);
    if (chance(&cluster->random, 30)) {
        step_end_outage(cluster);
        return;
    }
    store_give_up(store);
    for (uint32_t i = 0; i < minority.count; i++) {
        step_evict(cluster, minority.all[i]);
        minority.all[i]->was_refilled = false;
    }
    store_settle(store);
    cluster_wait(cluster, WRITE_PERIODS);
    for (uint32_t i = 0; i < minority.count; i++) {
        act_stop(cluster, minority.all[i], STOP_POWER);
        machine_set_side(&minority.all[i]->machine, 0);
    }
}

void outage_pause(struct cluster *cluster) {
    struct store *store = store_of(cluster);
    struct server *paused = any_member(cluster);
    const struct servers others = some_members(cluster, 2, paused);
    const uint32_t fetch_ms = store->fetch_ms;
    step_begin_outage(cluster, "a member is paused while others restart");
    cluster_wait(cluster, COLLECTION_PERIODS);
    act_isolate(cluster, paused, true);
    step_wait_up_to(cluster, chance(&cluster->random, 50) ? 2 : WRITE_PERIODS);
    store->fetch_ms = SLOW_FETCH_MS;
    for (uint32_t i = 0; i < others.count; i++) {
        act_stop(cluster, others.all[i], STOP_TERM);
        act_start(cluster, others.all[i], DISK_KEPT);
        step_wait_up_to(cluster, 10);
    }
    store->fetch_ms = fetch_ms;
    act_reconnect(cluster);
    cluster_wait(cluster, WRITE_PERIODS);
    for (uint32_t i = 0; i < others.count; i++) {
        engine_of(others.all[i])->options.fetch_ms = fetch_ms;
    }
}
