/* tools/sim/history/store/outages.c - see outages.h. */
#include "tools/sim/history/store/outages.h"
#include "base/assert.h"
#include "tools/sim/history/operator/choices.h"
#include "tools/sim/history/store/growth.h"
#include "tools/sim/history/store/procedures.h"
#include "tools/sim/history/store/repairs.h"
#include <string.h>

enum {
    MEMBERS_MAX = 8,
    /* In periods: long enough for clients to delete keys, and for engines to drop the
     * tombstones. */
    COLLECTION_PERIODS = 25
};

static void begin(struct cluster *cluster, const char *title) {
    cluster_note(cluster, "%s", title);
    store_of(cluster)->has_outage = true;
    for (uint32_t i = 0; i < cluster->servers_count; i++) {
        cluster->servers[i]->may_lack_vote = false;
    }
}

static void wait_up_to(struct cluster *cluster, uint32_t periods) {
    cluster_wait_ms(cluster, between(&cluster->random, 0, periods * cluster->shape.period_ms));
}

static void crash(struct cluster *cluster, struct server *server) {
    act_crash(cluster, server, between(&cluster->random, STOP_KILL, STOP_POWER));
}

static struct server *add_substitute(struct cluster *cluster, const struct server *server) {
    return act_add(cluster, ROLE_PLAIN, server->machine.zone, 0);
}

/* Without one more owner, the other copies would hide a wrong one. */
static void maybe_take_down_another(struct cluster *cluster, const struct server *except) {
    if (chance(&cluster->random, 50)) {
        step_take_down(cluster, some_members(cluster, 1, except).all[0]);
    }
}

static void end_outage(struct cluster *cluster) {
    store_judge_availability(store_of(cluster));
    wait_up_to(cluster, 10);
    step_bring_back(cluster);
}

/* Restarts. */

void outage_restart_others(struct cluster *cluster) {
    struct random *random = &cluster->random;
    begin(cluster, "members restart while one is down");
    step_take_down(cluster, any_member(cluster));
    wait_up_to(cluster, chance(random, 80) ? DEATH_PERIODS : 2 * QUORUM_REMOVAL_DELAY_PERIODS);
    for (uint32_t rounds = between(random, 1, 3); rounds > 0; rounds--) {
        const uint32_t count = chance(random, 70) ? 1 : between(random, 2, MEMBERS_MAX);
        step_restart(cluster, some_members(cluster, count, NULL));
    }
    end_outage(cluster);
}

void outage_restart_all(struct cluster *cluster) {
    begin(cluster, "all members restart");
    if (chance(&cluster->random, 30)) {
        crash(cluster, any_member(cluster));
    }
    step_restart(cluster, cluster_side(cluster, 0));
    end_outage(cluster);
}

/* Machines that are given up. */

static struct server *replace_one(struct cluster *cluster, struct server *victim, bool is_quiet) {
    crash(cluster, victim);
    wait_up_to(cluster, DEATH_PERIODS);
    struct server *substitute = add_substitute(cluster, victim);
    wait_up_to(cluster, QUORUM_REMOVAL_DELAY_PERIODS);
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
    begin(cluster, "machines die, and are replaced under new names");
    for (uint32_t i = 0; i < count && cluster->findings.mask == 0; i++) {
        last = replace_one(cluster, last != NULL && is_same_slot ? last : any_member(cluster),
                           is_quiet);
    }
}

static bool has_namesake(const struct cluster *cluster, const struct server *server) {
    for (uint32_t i = 0; i < cluster->servers_count; i++) {
        const struct server *other = cluster->servers[i];
        if (other != server && strcmp(other->machine.name, server->machine.name) == 0) {
            return true;
        }
    }
    return false;
}

static struct servers old_machines(const struct cluster *cluster) {
    struct servers found = {.count = 0};
    for (uint32_t i = 0; i < cluster->servers_count && found.count < FLEET_PROCESSES_MAX; i++) {
        struct server *server = cluster->servers[i];
        if (server->fate == FATE_REPLACED && !has_namesake(cluster, server)) {
            found.all[found.count++] = server;
        }
    }
    return found;
}

static void boot_old_machine(struct cluster *cluster, struct server *server,
                             enum admission admission) {
    begin(cluster, "a machine that was given up boots again");
    cluster_wait(cluster, COLLECTION_PERIODS);
    step_disturb(cluster);
    maybe_take_down_another(cluster, NULL);
    step_boot_old_disk(cluster, server, admission);
    end_outage(cluster);
}

static void replace_and_go_on(struct cluster *cluster) {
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
    if (old.count > 0 && cluster_count(cluster, FATE_MEMBER) < MEMBERS_MAX && chance(random, 60)) {
        struct server *server = any_of(random, &old);
        boot_old_machine(cluster, server, server->was_refilled ? MUST_ADMIT : MAY_REFUSE);
    }
}

void outage_evict_and_boot(struct cluster *cluster) {
    struct random *random = &cluster->random;
    struct server *victim = any_member(cluster);
    begin(cluster, "a machine is evicted");
    crash(cluster, victim);
    if (cluster_count(cluster, FATE_MEMBER) < STORE_REPLICAS || chance(random, 30)) {
        store_await_place(store_of(cluster), add_substitute(cluster, victim));
    }
    wait_up_to(cluster, chance(random, 70) ? DEATH_PERIODS : 2 * QUORUM_REMOVAL_DELAY_PERIODS);
    step_evict(cluster, victim);
    victim->was_refilled = false;
    if (chance(random, 25)) {
        step_boot_old_disk(cluster, victim, MAY_REFUSE);
        return;
    }
    store_settle(store_of(cluster));
    boot_old_machine(cluster, victim, MAY_REFUSE);
}

void outage_evict_two(struct cluster *cluster) {
    const struct servers victims = some_members(cluster, 2, NULL);
    const bool share_keys = (victims.all[0]->kept_keys & victims.all[1]->kept_keys) != 0;
    begin(cluster, "two machines die, and are evicted");
    growth_judge(store_of(cluster)); /* an earlier machine must not be needed for the refill */
    for (uint32_t i = 0; i < victims.count; i++) {
        crash(cluster, victims.all[i]);
        victims.all[i]->was_refilled = false;
    }
    store_give_up(store_of(cluster));
    for (uint32_t i = 0; i < victims.count; i++) {
        step_evict(cluster, victims.all[i]);
    }
    store_settle(store_of(cluster));
    boot_old_machine(cluster, victims.all[0], share_keys ? MUST_REFUSE : MAY_REFUSE);
}

/* Members that return. */

void outage_outlast_delay(struct cluster *cluster) {
    struct random *random = &cluster->random;
    const uint32_t count = cluster_count(cluster, FATE_MEMBER) >= 5 && chance(random, 25) ? 2 : 1;
    const struct servers away = some_members(cluster, count, NULL);
    begin(cluster, "an outage lasts longer than the removal delay");
    for (uint32_t i = 0; i < away.count; i++) {
        step_take_down(cluster, away.all[i]);
    }
    step_await_removal(cluster, away.all[0]);
    /* It may return in the middle of the refill, or after tombstones have been dropped. */
    wait_up_to(cluster, chance(random, 50) ? 5 : 2 * COLLECTION_PERIODS);
    step_disturb(cluster);
    store_judge_availability(store_of(cluster));
    const bool is_removed = !store_has_place(store_of(cluster), away.all[0]);
    step_bring_back(cluster);
    if (is_removed) {
        maybe_take_down_another(cluster, away.all[0]);
        step_admit(cluster, away.all[0], MUST_ADMIT);
        end_outage(cluster);
    }
}

static void set_weight(struct cluster *cluster, struct server *server, uint32_t weight) {
    cluster_note(cluster, "  give %s the weight %u", server->machine.name, weight);
    const enum henge_status status = henge_node_set_weight(machine_node(&server->machine), weight);
    ASSERT(status == HENGE_OK);
}

void outage_displace(struct cluster *cluster) {
    struct random *random = &cluster->random;
    struct server *absent = any_member(cluster);
    begin(cluster, "a member's ranges move away and back while it is down");
    step_take_down(cluster, absent);
    wait_up_to(cluster, 10);
    if (chance(random, 50)) {
        struct server *heavy = any_member(cluster);
        set_weight(cluster, heavy, 3);
        cluster_wait(cluster, between(random, 10, COLLECTION_PERIODS));
        set_weight(cluster, heavy, 1);
    } else {
        struct server *visitor = act_add(cluster, ROLE_PLAIN, absent->machine.zone, 0);
        store_await_place(store_of(cluster), visitor);
        cluster_wait(cluster, between(random, 5, COLLECTION_PERIODS));
        act_retire(cluster, visitor, chance(random, 50) ? STOP_LEAVE : STOP_POWER);
        step_evict(cluster, visitor);
    }
    wait_up_to(cluster, 5);
    step_disturb(cluster);
    step_bring_back(cluster);
    maybe_take_down_another(cluster, absent);
    cluster_wait(cluster, 10);
    end_outage(cluster);
}

void outage_supersede(struct cluster *cluster) {
    struct server *old = any_member(cluster);
    struct server *successor = cluster_add(cluster, ROLE_PLAIN, old->machine.zone);
    begin(cluster, "a machine is replaced under its name, and outlives its successor");
    memcpy(successor->machine.name, old->machine.name, sizeof(old->machine.name));
    successor->fate = FATE_AWAY;
    crash(cluster, old);
    old->fate = FATE_REPLACED;
    wait_up_to(cluster, DEATH_PERIODS);
    act_start(cluster, successor, DISK_NEW);
    store_settle(store_of(cluster));
    cluster_wait(cluster, COLLECTION_PERIODS);
    step_disturb(cluster);
    store_settle(store_of(cluster));
    crash(cluster, successor);
    successor->fate = FATE_REPLACED;
    wait_up_to(cluster, DEATH_PERIODS);
    maybe_take_down_another(cluster, NULL);
    step_boot_old_disk(cluster, old, MAY_REFUSE);
    end_outage(cluster);
}

void outage_lose_disk(struct cluster *cluster) {
    struct random *random = &cluster->random;
    struct server *server = any_member(cluster);
    const bool has_snapshot = chance(random, 60);
    struct row snapshot[STORE_KEYS];
    begin(cluster,
          has_snapshot ? "a member is restored from a snapshot" : "a member loses its disk");
    memcpy(snapshot, engine_of(server)->rows, sizeof(snapshot));
    if (has_snapshot) {
        engine_save(engine_of(server));
        act_back_up(cluster, server);
        cluster_wait(cluster, COLLECTION_PERIODS);
        step_disturb(cluster);
        store_settle(store_of(cluster));
    }
    act_stop(cluster, server, between(random, STOP_KILL, STOP_POWER));
    maybe_take_down_another(cluster, server);
    wait_up_to(cluster, 10);
    if (has_snapshot) {
        act_restore(server);
        step_declare_disk(cluster, server, snapshot);
    } else {
        act_start(cluster, server, DISK_WIPED);
    }
    cluster_wait(cluster, 10);
    step_disturb(cluster);
    end_outage(cluster);
}

static void run_outage(struct cluster *cluster) {
    const uint32_t members = cluster_count(cluster, FATE_MEMBER);
    const uint32_t lot = between(&cluster->random, 0, 99);
    if (lot < 20) {
        replace_and_go_on(cluster);
    } else if (lot < 32 && members < MEMBERS_MAX) {
        outage_evict_and_boot(cluster);
    } else if (lot < 37 && members >= 5) {
        outage_evict_two(cluster);
    } else if (lot < 50) {
        outage_outlast_delay(cluster);
    } else if (lot < 63) {
        outage_displace(cluster);
    } else if (lot < 72) {
        outage_supersede(cluster);
    } else if (lot < 81) {
        outage_lose_disk(cluster);
    } else if (lot < 86) {
        outage_restart_all(cluster);
    } else {
        outage_restart_others(cluster);
    }
}

void outage_run_any(struct cluster *cluster) {
    struct random *random = &cluster->random;
    if (chance(random, 15)) {
        procedure_run_any(cluster);
    } else if (chance(random, 20)) {
        act_set_loss(cluster, between(random, 1, 20));
        run_outage(cluster);
        act_set_loss(cluster, 0);
    } else {
        run_outage(cluster);
    }
}
