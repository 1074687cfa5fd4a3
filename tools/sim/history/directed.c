/* tools/sim/history/directed.c - histories that are written out instead of drawn. See script.h. */
#include "tools/sim/history/judge/judge.h"
#include "tools/sim/history/cluster/actions.h"
#include "tools/sim/history/script.h"

/* Three of nine members crash, and five of the survivors restart within a second, the seed first.
 * Later four of those are partitioned, and the crashed members start on the other side. */
static void quick_restarts(struct cluster *cluster) {
    struct server **servers = cluster->servers;
    for (uint32_t i = 6; i < 9; i++) {
        act_crash(cluster, servers[i], STOP_POWER);
    }
    judge_review(cluster);
    for (uint32_t i = 0; i < 5 + 2; i++) {
        if (i < 5) {
            act_stop(cluster, servers[i], STOP_KILL);
        }
        if (i >= 2) {
            act_start(cluster, servers[i - 2], DISK_KEPT);
        }
        cluster_wait_ms(cluster, 200);
    }
    judge_review(cluster);
    const uint64_t begun_ns = cluster->fleet.now_ns;
    for (uint32_t i = 1; i < 5; i++) {
        act_isolate(cluster, servers[i], false);
    }
    cluster_wait(cluster, 20);
    for (uint32_t i = 6; i < 9; i++) {
        act_start(cluster, servers[i], DISK_KEPT);
    }
    judge_partition(cluster, begun_ns);
    act_reconnect(cluster);
}

static void redeploy(struct cluster *cluster, struct server *old) {
    (void)act_add(cluster, old->role, old->zone, 0);
    cluster_wait(cluster, 12);
    act_retire(cluster, old, STOP_LEAVE);
    cluster_wait(cluster, 12);
}

/* A server is partitioned while the cluster shrinks by one and is deployed twice under new names.
 * It returns, and the others are restarted. */
static void missed_deployments(struct cluster *cluster) {
    act_isolate(cluster, cluster->servers[0], false);
    cluster_wait(cluster, 60);
    act_retire(cluster, cluster->servers[11], STOP_LEAVE);
    cluster_wait(cluster, 180);
    for (uint32_t round = 0; round < 2; round++) {
        const struct servers side = cluster_side(cluster, 0);
        for (uint32_t i = 0; i < side.count; i++) {
            redeploy(cluster, side.all[i]);
        }
    }
    act_reconnect(cluster);
    cluster_wait(cluster, 180);
    const struct servers side = cluster_side(cluster, 0);
    for (uint32_t i = 1; i < side.count; i++) {
        act_stop(cluster, side.all[i], STOP_TERM);
        act_start(cluster, side.all[i], DISK_KEPT);
        cluster_wait(cluster, 20);
    }
}

/* One of a cache's two servers dies, and one with a new name replaces it. */
static void cache_of_two(struct cluster *cluster) {
    act_retire(cluster, cluster->servers[1], STOP_POWER);
    cluster_wait(cluster, FORGET_PERIODS / 2);
    (void)act_add(cluster, ROLE_PLAIN, "", 0);
}

/* Six storage servers are replaced under new names, several within one removal delay. */
static void new_names(struct cluster *cluster) {
    for (uint32_t i = 0; i < 6; i++) {
        (void)act_add(cluster, ROLE_PLAIN, "", 0);
        cluster_wait(cluster, 12);
        act_retire(cluster, cluster->servers[i], STOP_TERM);
        cluster->servers[i]->fate = FATE_REPLACED;
        cluster_wait(cluster, REMOVAL_DELAY_PERIODS / 3);
    }
}

/* The db members die one by one, while the web members are redeployed. */
static void other_role(struct cluster *cluster) {
    for (uint32_t i = 0; i < 9; i++) {
        act_retire(cluster, cluster->servers[11 - i], STOP_POWER);
        cluster_wait(cluster, 2 * REMOVAL_DELAY_PERIODS);
        redeploy(cluster, cluster->servers[12 + i]);
        judge_review(cluster);
    }
}

/* A machine moves here from a cluster of seven, with its data directory. */
static void foreign_disk(struct cluster *cluster) {
    act_import(cluster, ROLE_PLAIN, 7, false);
}

#define CACHE .period_ms = 1000, .seeds = 2
#define STORAGE CACHE, .is_storage = true, .has_data_dirs = true

const struct script directed_scripts[] = {
    {"quick-restarts", {.members[ROLE_PLAIN] = 9, .period_ms = 1000, .seeds = 1}, quick_restarts},
    {"missed-deployments", {.members[ROLE_PLAIN] = 12, CACHE}, missed_deployments},
    {"cache-of-two", {.members[ROLE_PLAIN] = 2, CACHE, .forgets_dead = true}, cache_of_two},
    {"new-names", {.members = {[ROLE_PLAIN] = 6, [ROLE_ROUTER] = 1}, STORAGE}, new_names},
    {"other-role", {.members = {[ROLE_DB] = 12, [ROLE_WEB] = 3}, STORAGE}, other_role},
    {"foreign-disk", {.members[ROLE_PLAIN] = 3, STORAGE}, foreign_disk},
    {0}};
