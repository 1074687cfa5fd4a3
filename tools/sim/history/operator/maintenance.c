/* tools/sim/history/operator/maintenance.c - see maintenance.h. */
#include "tools/sim/history/operator/maintenance.h"
#include "base/assert.h"
#include "base/min_max.h"
#include "tools/sim/history/cluster/actions.h"
#include "tools/sim/history/operator/choices.h"

/* In periods. */
enum {
    CONFIRMED_PERIODS = 12, /* by then a new owner has its vote */
    INFORMED_PERIODS = 30   /* by then a death is known, or a restarted node has caught up */
};

uint32_t room_for_members(const struct cluster *cluster) {
    uint32_t founders = 0;
    for (enum role role = 0; role < ROLES; role++) {
        founders += cluster->shape.members[role];
    }
    const uint32_t most = min_of(founders + founders / 2 + 2, (uint32_t)CLUSTER_MEMBERS_MAX);
    const uint32_t count = cluster_count(cluster, FATE_MEMBER) + cluster_count(cluster, FATE_AWAY);
    return most - min_of(most, count);
}

bool can_spare(const struct cluster *cluster, const struct server *server) {
    const struct servers side = cluster_side(cluster, 0);
    uint32_t peers = 0;
    for (uint32_t i = 0; i < side.count; i++) {
        peers += side.all[i]->role == server->role;
    }
    return side.count > 2 && (peers > 1 || !server_is_owner(server));
}

static bool is_whole(const struct cluster *cluster) {
    return cluster_side(cluster, 0).count == cluster_count(cluster, FATE_MEMBER);
}

static bool has_dead(const struct cluster *cluster) {
    return cluster_count(cluster, FATE_AWAY) + cluster_count(cluster, FATE_LOST) > 0;
}

/* From a few milliseconds to many periods. */
static uint32_t any_gap_ms(struct cluster *cluster) {
    const uint32_t period_ms = cluster->shape.period_ms;
    const uint32_t limits_ms[] = {200, period_ms, 5 * period_ms, 40 * period_ms};
    const uint32_t limit_ms = limits_ms[between(&cluster->random, 0, 3)];
    return between(&cluster->random, limit_ms / 10, limit_ms);
}

/* All members of side 0 or those of one role, oldest first or in any order. */
static struct servers any_group(struct cluster *cluster) {
    const struct servers side = cluster_side(cluster, 0);
    const enum role role = any_of(&cluster->random, &side)->role;
    const bool is_all = chance(&cluster->random, 50);
    struct servers group = {.count = 0};
    for (uint32_t i = 0; i < side.count; i++) {
        if (is_all || side.all[i]->role == role) {
            group.all[group.count++] = side.all[i];
        }
    }
    if (chance(&cluster->random, 40)) {
        shuffle(&cluster->random, &group);
    }
    return group;
}

static void roll_out(struct cluster *cluster, struct servers group, uint32_t batch) {
    struct random *random = &cluster->random;
    const uint32_t side_count = cluster_side(cluster, 0).count;
    const enum stop stop = chance(random, 50) ? STOP_TERM : between(random, STOP_KILL, STOP_POWER);
    const enum disk disk = chance(random, 40) ? DISK_KEPT : between(random, DISK_MOVED, DISK_NEW);
    const uint32_t down_ms = any_gap_ms(cluster) / 2;
    const uint32_t gap_ms = any_gap_ms(cluster);
    const bool forgets = disk >= DISK_WIPED || !cluster->shape.has_data_dirs;
    const bool is_hasty = batch > 1 || gap_ms < INFORMED_PERIODS * cluster->shape.period_ms ||
                          cluster->fleet.links.loss_percent > 0;
    /* Some node has to remember the cluster. */
    if (forgets && group.count == side_count && (is_hasty || side_count == 1)) {
        group.count--;
    }
    cluster_note(cluster, "restart %u members, %u at a time, %u ms apart", group.count, batch,
                 down_ms + gap_ms);
    for (uint32_t first = 0; first < group.count; first += batch) {
        const uint32_t end = min_of(first + batch, group.count);
        for (uint32_t i = first; i < end; i++) {
            act_stop(cluster, group.all[i], stop);
        }
        cluster_wait_ms(cluster, down_ms);
        for (uint32_t i = first; i < end; i++) {
            act_start(cluster, group.all[i], disk);
        }
        cluster_wait_ms(cluster, gap_ms);
    }
}

void maintain_roll_out(struct cluster *cluster) {
    struct random *random = &cluster->random;
    const struct servers group = any_group(cluster);
    roll_out(cluster, group, chance(random, 70) ? 1 : between(random, 1, group.count));
}

void maintain_restart_all(struct cluster *cluster) {
    const struct servers side = cluster_side(cluster, 0);
    roll_out(cluster, side, between(&cluster->random, (side.count + 1) / 2, side.count));
}

void maintain_redeploy(struct cluster *cluster) {
    const struct servers group = any_group(cluster);
    uint32_t gap_ms = any_gap_ms(cluster);
    if (!is_whole(cluster) && !cluster_keeps_majority(cluster, 0, 0)) {
        return;
    }
    /* With few votes to spare or a slow network, the new owner must be established first. */
    if (!is_whole(cluster) || has_dead(cluster) || cluster->fleet.links.loss_percent > 0) {
        gap_ms = max_of(gap_ms, CONFIRMED_PERIODS * cluster->shape.period_ms);
    }
    cluster_note(cluster, "redeploy %u members under new names, %u ms apart", group.count,
                 2 * gap_ms);
    for (uint32_t i = 0; i < group.count; i++) {
        struct server *old = group.all[i];
        (void)act_add(cluster, old->role, old->zone, 0);
        cluster_wait_ms(cluster, gap_ms);
        act_retire(cluster, old, STOP_LEAVE);
        cluster_wait_ms(cluster, gap_ms);
    }
}

void maintain_replace(struct cluster *cluster) {
    struct random *random = &cluster->random;
    struct servers group = any_group(cluster);
    const bool adds_first = chance(random, 50);
    const enum stop stop = cluster->shape.is_storage ? between(random, STOP_TERM, STOP_POWER)
                                                     : between(random, STOP_KILL, STOP_POWER);
    const uint32_t overlap = between(random, CONFIRMED_PERIODS, 20);
    const uint32_t gap = between(random, INFORMED_PERIODS, 50);
    /* Then a majority confirms each substitute, so the cluster needs no operator. */
    const bool is_orderly = !has_dead(cluster) && cluster->fleet.links.loss_percent == 0 &&
                            cluster_keeps_majority(cluster, 0, 1);
    group.count = min_of(group.count, between(random, 1, 8));
    cluster_note(cluster, "replace %u members under new names, without leaves", group.count);
    for (uint32_t i = 0; i < group.count; i++) {
        struct server *old = group.all[i];
        if (adds_first) {
            (void)act_add(cluster, old->role, old->zone, 0);
            cluster_wait(cluster, overlap);
        }
        act_retire(cluster, old, stop);
        if (!adds_first) {
            cluster_wait(cluster, overlap);
            (void)act_add(cluster, old->role, old->zone, 0);
        }
        old->fate = is_orderly && old->fate == FATE_LOST ? FATE_REPLACED : old->fate;
        cluster_wait(cluster, gap);
    }
}

static enum role any_role(struct cluster *cluster) {
    enum role role;
    do {
        role = between(&cluster->random, 0, ROLES - 1);
    } while (cluster->shape.members[role] == 0);
    return role;
}

void maintain_scale_out(struct cluster *cluster) {
    const uint32_t count = min_of(room_for_members(cluster), between(&cluster->random, 1, 6));
    const uint32_t gap_ms = any_gap_ms(cluster);
    const enum role role = any_role(cluster);
    for (uint32_t i = 0; i < count; i++) {
        if (i == 0) {
            cluster_note(cluster, "scale out by %u", count);
        }
        (void)act_add(cluster, role, emptiest_zone(cluster, role), 0);
        cluster_wait_ms(cluster, gap_ms);
    }
    cluster_wait(cluster, CONFIRMED_PERIODS);
}

void maintain_scale_in(struct cluster *cluster) {
    struct random *random = &cluster->random;
    const struct servers group = any_group(cluster);
    const uint32_t count = between(random, 1, (group.count + 1) / 2);
    ASSERT(count <= group.count);
    const bool leaves = !is_whole(cluster) || chance(random, 60);
    const enum stop stop = leaves ? STOP_LEAVE : between(random, STOP_TERM, STOP_POWER);
    const uint32_t gap_ms = any_gap_ms(cluster);
    for (uint32_t i = 0; i < count; i++) {
        struct server *server = group.all[group.count - 1 - i];
        if (!can_spare(cluster, server) ||
            (!is_whole(cluster) && !cluster_keeps_majority(cluster, 1, 0))) {
            return;
        }
        if (i == 0) {
            cluster_note(cluster, "scale in by up to %u", count);
        }
        act_retire(cluster, server, stop);
        cluster_wait_ms(cluster, gap_ms);
    }
}

void maintain_restore(struct cluster *cluster) {
    struct servers side = cluster_side(cluster, 0);
    if (!cluster->shape.has_data_dirs) {
        return;
    }
    cluster_note(cluster, "work on backups");
    shuffle(&cluster->random, &side);
    for (uint32_t i = 1; i < side.count; i++) {
        if (side.all[i]->has_backup) {
            act_stop(cluster, side.all[i], between(&cluster->random, STOP_TERM, STOP_POWER));
            cluster_wait_ms(cluster, any_gap_ms(cluster));
            act_start(cluster, side.all[i], DISK_RESTORED);
            break;
        }
    }
    act_back_up(cluster, side.all[0]);
}

void maintain_import(struct cluster *cluster) {
    if (cluster->shape.has_data_dirs && room_for_members(cluster) > 0) {
        const enum role role = any_role(cluster);
        const uint32_t size = between(&cluster->random, 3, 7);
        cluster_note(cluster, "take over a machine of another cluster");
        act_import(cluster, role, size, chance(&cluster->random, 30));
    }
}
