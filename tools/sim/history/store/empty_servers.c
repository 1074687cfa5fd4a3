/* tools/sim/history/store/empty_servers.c - see empty_servers.h. */
#include "tools/sim/history/store/empty_servers.h"
#include "tools/sim/history/operator/choices.h"
#include "tools/sim/history/store/repairs.h"

enum { FAR_SIDE = 1 };

/* The clients would notice only a quorum of such copies. */
static void judge_far_side(struct cluster *cluster) {
    const struct servers side = cluster_side(cluster, FAR_SIDE);
    for (uint32_t i = 0; i < side.count; i++) {
        const struct engine *engine = engine_of(side.all[i]);
        for (uint32_t key = 0; key < STORE_KEYS && engine_is_open(engine); key++) {
            if (engine_has(engine, key)) {
                store_report(store_of(cluster), FINDING_EMPTY_OWNER,
                             "%s is complete for key %u, but has never reached the store",
                             side.all[i]->machine.name, key);
            }
        }
    }
}

static void stay_apart(struct cluster *cluster) {
    step_wait_up_to(cluster, DEATH_PERIODS);
    judge_far_side(cluster);
    act_reconnect(cluster);
}

void outage_start_empty_group(struct cluster *cluster) {
    uint32_t count = between(&cluster->random, 2, 3);
    step_begin_outage(cluster, "empty servers reach each other before they reach the store");
    if (chance(&cluster->random, 50)) {
        struct server *member = any_member(cluster);
        act_stop(cluster, member, STOP_POWER);
        machine_set_side(&member->machine, FAR_SIDE);
        act_start(cluster, member, DISK_WIPED);
        count--;
    }
    for (; count > 0; count--) {
        (void)act_add(cluster, ROLE_PLAIN, emptiest_zone(cluster, ROLE_PLAIN), FAR_SIDE);
    }
    stay_apart(cluster);
}

void outage_start_unanswered(struct cluster *cluster) {
    const struct machine_seeds seeds = {.count = 1, .hosts = {any_member(cluster)->machine.host}};
    step_begin_outage(cluster, "no seed of an empty server answers");
    struct server *server = cluster_add(cluster, ROLE_PLAIN, emptiest_zone(cluster, ROLE_PLAIN));
    cluster_note(cluster, "  add %s on the far side", server->machine.name);
    machine_set_side(&server->machine, FAR_SIDE);
    machine_set_seeds(&server->machine, &seeds);
    machine_start(&server->machine);
    stay_apart(cluster);
}
