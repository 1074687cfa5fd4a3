/* tools/sim/history/store/empty_servers.c - see empty_servers.h. */
#include "tools/sim/history/store/empty_servers.h"
#include "tools/sim/history/operator/choices.h"
#include "tools/sim/history/store/repairs.h"

enum { FAR_SIDE = 1, NEWCOMERS = 5, STEP_MS = 100, START_STEPS_MAX = 10, WATCH_STEPS = 100 };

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

static struct server *add_far(struct cluster *cluster, const struct server *seed) {
    const struct machine_seeds seeds = {.count = 1, .hosts = {seed->machine.host}};
    struct server *server = cluster_add(cluster, ROLE_PLAIN, emptiest_zone(cluster, ROLE_PLAIN));
    cluster_note(cluster, "  add %s on the far side", server->machine.name);
    machine_set_side(&server->machine, FAR_SIDE);
    daemon_set_seeds(server, &seeds);
    daemon_start(server);
    return server;
}

void outage_start_unanswered(struct cluster *cluster) {
    const struct server *seed = any_member(cluster);
    step_begin_outage(cluster, "no seed of an empty server answers");
    (void)add_far(cluster, seed);
    stay_apart(cluster);
}

static void watch_minority(struct cluster *cluster, uint32_t steps) {
    for (; steps > 0; steps--) {
        cluster_wait_ms(cluster, STEP_MS);
        const struct servers side = cluster_side(cluster, FAR_SIDE);
        for (uint32_t i = 0; i < side.count; i++) {
            if (henge_node_has_majority(side.all[i]->machine.node)) {
                store_report(store_of(cluster), FINDING_TWO_MAJORITIES,
                             "%s has a majority on the far side", side.all[i]->machine.name);
            }
        }
    }
}

void outage_grow_minority(struct cluster *cluster) {
    struct server *partitioned = any_member(cluster), *seed = partitioned;
    step_begin_outage(cluster, "five servers start on a minority's side");
    act_isolate(cluster, partitioned, false);
    cluster_wait(cluster, DEATH_PERIODS);
    for (uint32_t i = 0; i < NEWCOMERS; i++) {
        struct server *server = add_far(cluster, seed);
        server->may_lack_vote = true;
        seed = chance(&cluster->random, 50) ? server : partitioned;
        watch_minority(cluster, between(&cluster->random, 1, START_STEPS_MAX));
    }
    watch_minority(cluster, WATCH_STEPS);
    act_reconnect(cluster);
}
