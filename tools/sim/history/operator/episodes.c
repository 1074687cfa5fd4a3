/* tools/sim/history/operator/episodes.c - see episodes.h. */
#include "tools/sim/history/operator/episodes.h"
#include "base/min_max.h"
#include "tools/sim/history/judge/judge.h"
#include "tools/sim/history/cluster/actions.h"
#include "tools/sim/history/operator/choices.h"
#include "tools/sim/history/operator/maintenance.h"

enum { LOSS_PERCENT_MAX = 20, NOTICED_PERIODS = 30 };

struct episode {
    void (*run)(struct cluster *cluster);
    uint32_t weight;
};

static void run_any(struct cluster *cluster, const struct episode *episodes, size_t count) {
    uint32_t total = 0;
    for (size_t i = 0; i < count; i++) {
        total += episodes[i].weight;
    }
    uint32_t lot = between(&cluster->random, 0, total - 1);
    for (; lot >= episodes->weight; episodes++) {
        lot -= episodes->weight;
    }
    episodes->run(cluster);
}

/* Crashes. */

static void crash_some(struct cluster *cluster) {
    struct random *random = &cluster->random;
    struct servers side = cluster_side(cluster, 0);
    const uint32_t count = chance(random, 50) ? 1 : between(random, 1, (side.count + 1) / 2);
    const bool is_for_good = chance(random, 40);
    shuffle(random, &side);
    cluster_note(cluster, "up to %u members crash", count);
    for (uint32_t i = 0; i < count && can_spare(cluster, side.all[i]); i++) {
        const enum stop stop = between(random, STOP_KILL, STOP_POWER);
        (is_for_good ? act_retire : act_crash)(cluster, side.all[i], stop);
    }
}

/* Restarts each server that is away with this chance. */
static void restart_away(struct cluster *cluster, uint32_t percent, uint32_t side) {
    struct random *random = &cluster->random;
    for (uint32_t i = 0; i < cluster->servers_count; i++) {
        struct server *server = cluster->servers[i];
        if (server->fate == FATE_AWAY && chance(random, percent)) {
            machine_set_side(&server->machine, side);
            act_start(cluster, server, chance(random, 70) ? DISK_KEPT : DISK_NEW);
            cluster_wait(cluster, between(random, 0, 2));
        }
    }
}

static void restart_some(struct cluster *cluster) {
    if (cluster_count(cluster, FATE_AWAY) > 0) {
        cluster_note(cluster, "restart some of the members that are down");
        restart_away(cluster, 70, 0);
    }
}

/* A scheduler replaces machines that have failed together. At least one member survives. */
static void recreate_many(struct cluster *cluster) {
    struct random *random = &cluster->random;
    struct servers side = cluster_side(cluster, 0);
    const uint32_t count = between(random, side.count / 2, side.count - 1);
    cluster_note(cluster, "%u machines fail, and get successors with new names", count);
    shuffle(random, &side);
    for (uint32_t i = 0; i < count; i++) {
        act_retire(cluster, side.all[i], STOP_POWER);
    }
    cluster_wait(cluster, between(random, 1, 60));
    for (uint32_t i = 0; i < count; i++) {
        (void)act_add(cluster, side.all[i]->role, side.all[i]->zone, 0);
        cluster_wait(cluster, between(random, 0, 3));
    }
}

static void fail_power(struct cluster *cluster) {
    struct random *random = &cluster->random;
    struct servers side = cluster_side(cluster, 0);
    const uint32_t gap_ms = between(random, 0, chance(random, 50) ? 100 : 20000);
    cluster_note(cluster, "the power fails");
    for (uint32_t i = 0; i < side.count; i++) {
        act_stop(cluster, side.all[i], STOP_POWER);
    }
    /* Without disks, no node remembers the dead. */
    for (uint32_t i = 0; i < cluster->servers_count && !cluster->shape.has_data_dirs; i++) {
        cluster->servers[i]->may_be_dropped |= server_is_dead(cluster->servers[i]);
    }
    cluster_wait(cluster, between(random, 1, 200));
    shuffle(random, &side);
    for (uint32_t i = 0; i < side.count; i++) {
        act_start(cluster, side.all[i], DISK_KEPT);
        cluster_wait_ms(cluster, gap_ms);
    }
}

/* Partitions and suspensions. */

static void work_meanwhile(struct cluster *cluster) {
    static const struct episode episodes[] = {{maintain_redeploy, 5},
                                              {maintain_roll_out, 2},
                                              {maintain_scale_in, 2},
                                              {maintain_scale_out, 1}};
    for (uint32_t left = between(&cluster->random, 0, 3); left > 0; left--) {
        run_any(cluster, episodes, sizeof(episodes) / sizeof(episodes[0]));
        cluster_wait(cluster, between(&cluster->random, NOTICED_PERIODS, 2 * DEAD_SHOWN_PERIODS));
    }
}

static void isolate_some(struct cluster *cluster, uint32_t count, bool are_suspended) {
    struct servers side = cluster_side(cluster, 0);
    shuffle(&cluster->random, &side);
    for (uint32_t i = 0; i < count; i++) {
        act_isolate(cluster, side.all[i], are_suspended);
    }
}

/* A few members miss whatever happens meanwhile. */
static void miss_work(struct cluster *cluster) {
    const uint32_t most = max_of(cluster_side(cluster, 0).count / 4, 1U);
    const bool are_suspended = chance(&cluster->random, 50);
    const uint64_t begun_ns = cluster->fleet.now_ns;
    cluster_note(cluster, "some members are absent");
    isolate_some(cluster, between(&cluster->random, 1, most), are_suspended);
    cluster_wait(cluster, between(&cluster->random, 1, 2 * NOTICED_PERIODS));
    if (chance(&cluster->random, 80)) {
        cluster_wait(cluster, NOTICED_PERIODS);
        work_meanwhile(cluster);
        judge_partition(cluster, begun_ns);
    }
    act_reconnect(cluster);
}

/* Either side may gain members, both new ones and those that were down. The closest calls are
 * nearly even splits in which the smaller side gains them. */
static void split(struct cluster *cluster) {
    struct random *random = &cluster->random;
    const uint64_t begun_ns = cluster->fleet.now_ns;
    cluster_note(cluster, "the network splits");
    const uint32_t count = cluster_side(cluster, 0).count;
    const bool is_close = count > 2 && chance(random, 60);
    isolate_some(cluster, is_close ? (count - 1) / 2 : between(random, 1, count - 1), false);
    cluster_wait(cluster, NOTICED_PERIODS);
    if (!cluster->shape.forgets_dead) {
        restart_away(cluster, 90, is_close ? 1 : between(random, 0, 1));
    }
    if (chance(random, 30)) {
        const struct servers far = cluster_side(cluster, 1);
        const struct server *model = any_of(random, &far);
        for (uint32_t left = min_of(room_for_members(cluster), between(random, 1, 5)); left > 0;
             left--) {
            (void)act_add(cluster, model->role, model->zone, 1);
            cluster_wait(cluster, between(random, 0, 10));
        }
    }
    judge_partition(cluster, begun_ns);
    if (chance(random, 30)) {
        work_meanwhile(cluster);
        judge_partition(cluster, begun_ns);
    }
    act_reconnect(cluster);
}

/* Tests what a rollout leaves of the memory of the dead. */
static void roll_out_and_split(struct cluster *cluster) {
    struct servers side = cluster_side(cluster, 0);
    shuffle(&cluster->random, &side);
    cluster_note(cluster, "just under half of the members crash");
    for (uint32_t i = 0; i < (side.count - 1) / 2 && can_spare(cluster, side.all[i]); i++) {
        act_crash(cluster, side.all[i], STOP_POWER);
    }
    judge_review(cluster);
    maintain_restart_all(cluster);
    judge_review(cluster);
    split(cluster);
}

static void rest(struct cluster *cluster) {
    cluster_wait(cluster, between(&cluster->random, 50, 300));
}

void episode_run(struct cluster *cluster) {
    static const struct episode episodes[] = {{maintain_roll_out, 18},
                                              {maintain_redeploy, 10},
                                              {maintain_replace, 8},
                                              {maintain_scale_out, 8},
                                              {maintain_scale_in, 6},
                                              {maintain_restore, 8},
                                              {maintain_import, 2},
                                              {crash_some, 11},
                                              {restart_some, 4},
                                              {recreate_many, 2},
                                              {fail_power, 3},
                                              {miss_work, 8},
                                              {split, 6},
                                              {rest, 3}};
    if (chance(&cluster->random, 6)) { /* its reviews need a network without loss */
        roll_out_and_split(cluster);
        return;
    }
    const bool is_lossy = chance(&cluster->random, 12);
    if (is_lossy) {
        act_set_loss(cluster, between(&cluster->random, 1, LOSS_PERCENT_MAX));
    }
    run_any(cluster, episodes, sizeof(episodes) / sizeof(episodes[0]));
    if (is_lossy) {
        cluster_wait(cluster, between(&cluster->random, 1, 2 * NOTICED_PERIODS));
        act_set_loss(cluster, 0);
    }
}

void episode_repair(struct cluster *cluster) {
    cluster_note(cluster, "follow the advice of the health conditions");
    if (cluster_count(cluster, FATE_AWAY) > 0) {
        restart_away(cluster, 70, 0);
        for (uint32_t i = 0; i < cluster->servers_count; i++) {
            struct server *server = cluster->servers[i];
            if (server->fate == FATE_AWAY) {
                cluster_note(cluster, "  give up %s", server->machine.name);
                server->fate = FATE_LOST;
            }
        }
        judge_review(cluster);
    }
    judge_repair(cluster);
}
