/* tools/sim/history/store/other_store.c - see other_store.h. */
#include "tools/sim/history/store/other_store.h"
#include "tools/sim/history/cluster/inspection.h"
#include "tools/sim/history/operator/choices.h"
#include "tools/sim/history/store/repairs.h"

/* Its tombstones would destroy all of our records. */
static struct servers found_other_store(struct cluster *cluster) {
    struct servers others = {.count = STORE_REPLICAS};
    struct machine_seeds seeds = {.count = STORE_REPLICAS};
    for (uint32_t i = 0; i < others.count; i++) {
        others.all[i] = cluster_add(cluster, ROLE_PLAIN, "");
        others.all[i]->fate = FATE_FOREIGN;
        seeds.hosts[i] = others.all[i]->machine.host;
    }
    for (uint32_t i = 0; i < others.count; i++) {
        daemon_set_seeds(others.all[i], &seeds);
        daemon_start(others.all[i]);
        cluster_wait_ms(cluster, 1);
    }
    cluster_wait(cluster, DEATH_PERIODS);
    store_initialize(store_of(cluster), others.all[0]);
    cluster_wait(cluster, DEATH_PERIODS);
    for (uint32_t i = 0; i < others.count * STORE_KEYS; i++) {
        engine_of(others.all[i / STORE_KEYS])->rows[i % STORE_KEYS].tombstones = UINT64_MAX;
    }
    return others;
}

static void judge_apart(struct cluster *cluster, const struct servers *others) {
    const struct servers ours = cluster_side(cluster, 0);
    for (uint32_t i = 0; i < ours.count * others->count; i++) {
        const struct machine *own = &ours.all[i / others->count]->machine;
        const struct machine *other = &others->all[i % others->count]->machine;
        if (inspect_is_live(own->node, other->name) || inspect_is_live(other->node, own->name)) {
            store_report(store_of(cluster), FINDING_FOREIGN_MEMBER,
                         "%s and %s belong to different stores, but one lists the other", own->name,
                         other->name);
        }
    }
}

void outage_meet_other_store(struct cluster *cluster) {
    struct server *victim = any_member(cluster);
    const uint32_t address = victim->machine.host;
    step_begin_outage(cluster, "a second store has the same label, and reuses an address");
    const struct servers others = found_other_store(cluster);
    struct server *mover = any_of(&cluster->random, &others);
    step_crash(cluster, victim);
    cluster_connect(cluster, victim);
    cluster_note(cluster, "  restart %s at the address of %s", mover->machine.name,
                 victim->machine.name);
    daemon_stop(mover, MACHINE_IDLE);
    machine_connect(&cluster->fleet, &mover->machine, address);
    if (chance(&cluster->random, 50)) {
        mover->machine.seeds.hosts[0] = any_member(cluster)->machine.host;
    }
    daemon_start(mover);
    cluster_wait(cluster, between(&cluster->random, 1, 2 * WRITE_PERIODS));
    step_bring_back(cluster);
    cluster_wait(cluster, WRITE_PERIODS);
    judge_apart(cluster, &others);
    for (uint32_t i = 0; i < others.count; i++) {
        daemon_stop(others.all[i], MACHINE_OFF);
        machine_set_side(&others.all[i]->machine, 2); /* so it is no seed of a later store */
    }
}
