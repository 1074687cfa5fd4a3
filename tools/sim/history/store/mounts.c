/* tools/sim/history/store/mounts.c - see mounts.h. */
#include "tools/sim/history/store/mounts.h"
#include "tools/sim/history/operator/choices.h"
#include "tools/sim/history/store/growth.h"
#include "tools/sim/history/store/repairs.h"
#include <string.h>

enum { WITHDRAWAL_PATIENCE = 90 /* periods */ };

/* The real disks become the backups. */
static void boot_unmounted(struct cluster *cluster, const struct servers *servers) {
    const enum stop stop = between(&cluster->random, STOP_TERM, STOP_POWER);
    for (uint32_t i = 0; i < servers->count; i++) {
        act_stop(cluster, servers->all[i], stop);
        act_back_up(cluster, servers->all[i]);
    }
    step_wait_up_to(cluster, 5);
    for (uint32_t i = 0; i < servers->count; i++) {
        act_start(cluster, servers->all[i], DISK_WIPED);
    }
}

static void mount_one_by_one(struct cluster *cluster, const struct servers *servers) {
    for (uint32_t i = 0; i < servers->count; i++) {
        act_stop(cluster, servers->all[i], STOP_TERM);
        act_start(cluster, servers->all[i], DISK_RESTORED);
        step_wait_up_to(cluster, DEATH_PERIODS);
    }
}

void outage_boot_unmounted(struct cluster *cluster) {
    struct random *random = &cluster->random;
    const uint32_t count = chance(random, 50) ? CLUSTER_MEMBERS_MAX : between(random, 1, 3);
    const struct servers servers = some_members(cluster, count, NULL);
    if (!store_of(cluster)->is_strict) {
        return; /* only has_quorum_writes tells disks apart */
    }
    step_begin_outage(cluster, "members boot before their volumes are mounted");
    boot_unmounted(cluster, &servers);
    step_wait_up_to(cluster, 2 * DEATH_PERIODS);
    mount_one_by_one(cluster, &servers);
}

void outage_empty_two(struct cluster *cluster) {
    struct server *behind = any_member(cluster);
    const struct servers empty = some_members(cluster, 2, behind);
    if (!store_of(cluster)->is_strict) {
        return;
    }
    step_begin_outage(cluster, "a member misses writes, and two others boot on empty directories");
    growth_judge(store_of(cluster)); /* an earlier machine must not be needed for the refill */
    step_crash(cluster, behind);
    cluster_wait(cluster, WRITE_PERIODS);
    boot_unmounted(cluster, &empty);
    step_bring_back(cluster);
    cluster_wait(cluster, WRITE_PERIODS);
    if (chance(&cluster->random, 50)) {
        mount_one_by_one(cluster, &empty);
    } else {
        step_give_up_missing_disks(cluster, &empty);
    }
}

void outage_copy_settings(struct cluster *cluster) {
    const struct server *original = any_member(cluster);
    struct server *copy = cluster_add(cluster, ROLE_PLAIN, original->zone);
    cluster_note(cluster, "a machine starts with the settings of %s", original->machine.name);
    step_begin_outage(cluster, "  it has an empty disk");
    memcpy(copy->machine.name, original->machine.name, sizeof(copy->machine.name));
    copy->fate = FATE_REPLACED;
    daemon_set_seeds(copy, &original->machine.seeds);
    daemon_start(copy);
    for (uint32_t i = 0; i < WITHDRAWAL_PATIENCE && !has_lost_name(copy); i++) {
        cluster_wait(cluster, 1);
    }
    if (!has_lost_name(copy) || has_lost_name(original)) {
        store_report(store_of(cluster), FINDING_WRONG_SURVIVOR,
                     "the copy of %s has not withdrawn, or the original has", copy->machine.name);
    }
    step_wait_up_to(cluster, DEATH_PERIODS);
    act_stop(cluster, copy, STOP_KILL);
}

void outage_replace_in_the_past(struct cluster *cluster) {
    struct server *server = any_member(cluster);
    step_begin_outage(cluster, "an empty replacement boots with its clock in the past");
    step_crash(cluster, server);
    step_wait_up_to(cluster, DEATH_PERIODS);
    /* From minutes, with which it can join, to 32 years. */
    server->machine.clock_error_ms = -(INT64_C(60000) << between(&cluster->random, 0, 24));
    act_start(cluster, server, between(&cluster->random, DISK_WIPED, DISK_NEW));
    step_wait_up_to(cluster, DEATH_PERIODS);
    cluster_note(cluster, "  set the clock of %s", server->machine.name);
    server->machine.clock_error_ms = 0;
}
