/* tools/sim/history/store/former_members.c - see former_members.h. */
#include "tools/sim/history/store/former_members.h"
#include "tools/sim/history/operator/choices.h"
#include "tools/sim/history/store/growth.h"
#include "tools/sim/history/store/procedures.h"
#include "tools/sim/history/store/repairs.h"

static struct server *add_substitute(struct cluster *cluster, const struct server *server) {
    return act_add(cluster, ROLE_PLAIN, server->zone, 0);
}

void outage_restart_all(struct cluster *cluster) {
    step_begin_outage(cluster, "all members restart");
    if (chance(&cluster->random, 30)) {
        step_crash(cluster, any_member(cluster));
    }
    step_restart(cluster, cluster_side(cluster, 0));
    step_end_outage(cluster);
}

static struct server *replace_one(struct cluster *cluster, struct server *victim, bool is_quiet) {
    step_crash(cluster, victim);
    step_wait_up_to(cluster, DEATH_PERIODS);
    struct server *substitute = add_substitute(cluster, victim);
    step_wait_up_to(cluster, REMOVAL_DELAY_PERIODS);
    if (!is_quiet) {
        step_disturb(cluster);
    }
    victim->was_refilled = step_await_refill(cluster, victim);
    store_judge_availability(store_of(cluster));
    return substitute;
}

void outage_replace(struct cluster *cluster, uint32_t count, bool is_quiet) {
    const bool is_same_slot = chance(&cluster->random, 50);
    struct server *last = NULL;
    step_begin_outage(cluster, "machines die, and are replaced under new names");
    for (uint32_t i = 0; i < count && cluster->findings.mask == 0; i++) {
        last = replace_one(cluster, last != NULL && is_same_slot ? last : any_member(cluster),
                           is_quiet);
    }
}

static struct servers old_machines(const struct cluster *cluster) {
    struct servers found = {.count = 0};
    for (uint32_t i = 0; i < cluster->servers_count && found.count < CLUSTER_PROCESSES_MAX; i++) {
        struct server *server = cluster->servers[i];
        if (server->fate == FATE_REPLACED && !cluster_has_namesake(cluster, server)) {
            found.all[found.count++] = server;
        }
    }
    return found;
}

static void boot_old_machine(struct cluster *cluster, struct server *server,
                             enum admission admission) {
    step_begin_outage(cluster, "a machine that was given up boots again");
    cluster_wait(cluster, COLLECTION_PERIODS);
    step_disturb(cluster);
    step_maybe_take_down(cluster, NULL);
    step_boot_old_disk(cluster, server, admission);
    step_end_outage(cluster);
}

void outage_replace_and_go_on(struct cluster *cluster) {
    struct random *random = &cluster->random;
    outage_replace(cluster, chance(random, 70) ? 1 : between(random, 2, 6), false);
    const bool is_long_ago = chance(random, 20);
    if (is_long_ago) {
        step_skip_hours(cluster);
    }
    if (chance(random, 40)) {
        outage_restart_all(cluster);
        store_settle(store_of(cluster));
    }
    const struct servers old = old_machines(cluster);
    if (old.count > 0 && cluster_count(cluster, FATE_MEMBER) < OUTAGE_MEMBERS_MAX &&
        chance(random, 60)) {
        struct server *server = any_of(random, &old);
        boot_old_machine(cluster, server, server->was_refilled ? MUST_ADMIT : MAY_REFUSE);
    }
}

void outage_evict_and_boot(struct cluster *cluster) {
    struct random *random = &cluster->random;
    struct server *victim = any_member(cluster);
    step_begin_outage(cluster, "a machine is evicted");
    step_crash(cluster, victim);
    if (cluster_count(cluster, FATE_MEMBER) < STORE_REPLICAS || chance(random, 30)) {
        store_await_place(store_of(cluster), add_substitute(cluster, victim));
    }
    step_wait_up_to(cluster,
                    chance(random, 70) ? DEATH_PERIODS : REMOVAL_DELAY_PERIODS + 2 * DEATH_PERIODS);
    step_evict(cluster, victim);
    victim->was_refilled = false;
    if (chance(random, 25)) {
        step_boot_old_disk(cluster, victim, MAY_REFUSE);
        return;
    }
    store_settle(store_of(cluster));
    boot_old_machine(cluster, victim, MAY_REFUSE);
}

static void give_up(struct cluster *cluster, const struct servers *victims) {
    growth_judge(store_of(cluster)); /* an earlier machine must not be needed for the refill */
    for (uint32_t i = 0; i < victims->count; i++) {
        step_crash(cluster, victims->all[i]);
        victims->all[i]->was_refilled = false;
    }
    store_give_up(store_of(cluster));
}

/* As when a rack gets its power before its uplink. The others may have had new disks meanwhile. */
static void boot_together(struct cluster *cluster, const struct servers *pair,
                          enum admission admission) {
    step_begin_outage(cluster, "both boot again, and meet each other first");
    cluster_wait(cluster, COLLECTION_PERIODS);
    if (chance(&cluster->random, 30)) {
        procedure_roll_out(cluster, DISK_WIPED);
        store_settle(store_of(cluster));
        store_unpin_owners(store_of(cluster));
    }
    for (uint32_t i = 0; i < pair->count; i++) {
        machine_set_side(&pair->all[i]->machine, 1);
        pair->all[i]->fate = FATE_MEMBER; /* so each is a seed of the other */
    }
    for (uint32_t i = 0; i < pair->count; i++) {
        step_boot(cluster, pair->all[i]);
    }
    step_wait_up_to(cluster, DEATH_PERIODS);
    act_reconnect(cluster);
    for (uint32_t i = 0; i < pair->count; i++) {
        step_admit(cluster, pair->all[i], admission);
    }
    step_end_outage(cluster);
}

void outage_evict_two(struct cluster *cluster) {
    const struct servers victims = some_members(cluster, 2, NULL);
    const bool share_keys = (victims.all[0]->kept_keys & victims.all[1]->kept_keys) != 0;
    const enum admission admission = share_keys ? MUST_REFUSE : MAY_REFUSE;
    step_begin_outage(cluster, "two machines die, and are evicted");
    give_up(cluster, &victims);
    for (uint32_t i = 0; i < victims.count; i++) {
        step_evict(cluster, victims.all[i]);
    }
    store_settle(store_of(cluster));
    if (chance(&cluster->random, 50)) {
        boot_old_machine(cluster, victims.all[0], admission);
    } else {
        boot_together(cluster, &victims, admission);
    }
}

void outage_evict_in_cold_start(struct cluster *cluster) {
    struct store *store = store_of(cluster);
    const uint32_t members = cluster_count(cluster, FATE_MEMBER);
    const struct servers victims = some_members(cluster, members <= 4 ? 2 : 1, NULL);
    step_begin_outage(cluster, "machines do not survive a power failure, and are evicted");
    give_up(cluster, &victims);
    const struct servers survivors = cluster_side(cluster, 0);
    for (uint32_t i = 0; i < survivors.count; i++) {
        act_stop(cluster, survivors.all[i], STOP_POWER);
    }
    store->awaits_majority = true;
    for (uint32_t i = 0; i < survivors.count; i++) {
        act_start(cluster, survivors.all[i], DISK_KEPT);
    }
    store->awaits_majority = false;
    cluster_wait(cluster, victims.count > 1 ? DEATH_PERIODS : 1);
    for (uint32_t i = 0; i < victims.count; i++) {
        step_evict(cluster, victims.all[i]);
    }
    for (uint32_t i = 0; i < victims.count; i++) {
        (void)add_substitute(cluster, victims.all[i]);
        cluster_wait(cluster, DEATH_PERIODS);
    }
}
