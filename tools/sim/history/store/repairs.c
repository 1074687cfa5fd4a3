/* tools/sim/history/store/repairs.c - see repairs.h. */
#include "tools/sim/history/store/repairs.h"
#include "base/assert.h"
#include "tools/sim/history/cluster/inspection.h"
#include "tools/sim/history/operator/choices.h"
#include <string.h>

enum {
    POLL_MS = 100,
    SKIPPED_MS = 2 * 3600 * 1000, /* more than tombstone.hours */
    /* In periods. */
    REMOVAL_PATIENCE = REMOVAL_DELAY_PERIODS + 3 * DEATH_PERIODS,
    ADMISSION_PATIENCE = 60
};

/* Faults. */

void step_take_down(struct cluster *cluster, struct server *server) {
    struct random *random = &cluster->random;
    if (chance(random, 60)) {
        act_crash(cluster, server, between(random, STOP_TERM, STOP_POWER));
    } else {
        /* Without has_quorum_writes, a member that resumes may briefly act on an outdated ring. */
        act_isolate(cluster, server, chance(random, 30) && store_of(cluster)->is_strict);
    }
}

void step_hang(struct cluster *cluster, struct server *server) {
    cluster_note(cluster, "  the engine of %s hangs, while its node runs", server->machine.name);
    engine_of(server)->is_hung = true;
    server->fate = FATE_AWAY;
}

void step_bring_back(struct cluster *cluster) {
    act_reconnect(cluster);
    for (uint32_t i = 0; i < cluster->servers_count; i++) {
        if (cluster->servers[i]->fate == FATE_AWAY && engine_of(cluster->servers[i]) != NULL) {
            act_stop(cluster, cluster->servers[i], STOP_KILL);
        }
        if (cluster->servers[i]->fate == FATE_AWAY) {
            act_start(cluster, cluster->servers[i],
                      between(&cluster->random, DISK_KEPT, DISK_MOVED));
        }
    }
}

void step_begin_outage(struct cluster *cluster, const char *title) {
    cluster_note(cluster, "%s", title);
    store_of(cluster)->has_outage = true;
    for (uint32_t i = 0; i < cluster->servers_count; i++) {
        cluster->servers[i]->may_lack_vote = false;
    }
}

void step_wait_up_to(struct cluster *cluster, uint32_t periods) {
    cluster_wait_ms(cluster, between(&cluster->random, 0, periods * cluster->shape.period_ms));
}

void step_crash(struct cluster *cluster, struct server *server) {
    act_crash(cluster, server, between(&cluster->random, STOP_KILL, STOP_POWER));
}

/* Without one more owner, the other copies would hide a wrong one. */
void step_maybe_take_down(struct cluster *cluster, const struct server *except) {
    if (chance(&cluster->random, 50)) {
        step_take_down(cluster, some_members(cluster, 1, except).all[0]);
    }
}

void step_end_outage(struct cluster *cluster) {
    store_judge_availability(store_of(cluster));
    step_wait_up_to(cluster, 10);
    step_bring_back(cluster);
}

void step_restart(struct cluster *cluster, struct servers servers) {
    struct random *random = &cluster->random;
    const enum stop stop = between(random, STOP_TERM, STOP_POWER);
    const uint32_t gap_ms = chance(random, 70) ? 100 : 4000;
    for (uint32_t i = 0; i < servers.count; i++) {
        act_stop(cluster, servers.all[i], stop);
    }
    cluster_wait(cluster, between(random, 0, chance(random, 25) ? DEATH_PERIODS : 2));
    shuffle(random, &servers);
    for (uint32_t i = 0; i < servers.count; i++) {
        act_start(cluster, servers.all[i], DISK_KEPT);
        cluster_wait_ms(cluster, between(random, 0, gap_ms));
    }
    for (uint32_t i = 0, waited = 0; i < servers.count; i++) {
        for (; !engine_is_open(engine_of(servers.all[i])) && waited < ADMISSION_PATIENCE;
             waited++) {
            cluster_wait(cluster, 1);
        }
    }
    store_judge_availability(store_of(cluster));
}

void step_disturb(struct cluster *cluster) {
    const uint32_t lot = between(&cluster->random, 0, 99);
    if (lot < 25) {
        step_restart(cluster, some_members(cluster, lot < 8 ? CLUSTER_MEMBERS_MAX : 1, NULL));
    }
}

void step_skip_hours(struct cluster *cluster) {
    const struct servers side = cluster_side(cluster, 0);
    cluster_note(cluster, "  two hours pass, while all members are suspended");
    for (uint32_t i = 0; i < side.count; i++) {
        machine_suspend(&side.all[i]->machine, true);
    }
    cluster_wait_ms(cluster, SKIPPED_MS);
    for (uint32_t i = 0; i < side.count; i++) {
        machine_suspend(&side.all[i]->machine, false);
    }
    cluster_wait(cluster, DEATH_PERIODS);
}

/* Giving a member up. */

void step_evict(struct cluster *cluster, struct server *server) {
    struct machine *machine = &any_member(cluster)->machine;
    const char *name = server->machine.name;
    for (uint32_t i = 0; i < STORE_PATIENCE && inspect_is_live(machine->node, name); i++) {
        cluster_wait(cluster, 1);
    }
    cluster_note(cluster, "  henge evict %s on %s", name, machine->name);
    const enum henge_status status = henge_node_evict(machine_node(machine), name);
    ASSERT(status == HENGE_OK || status == HENGE_NOT_FOUND);
    server->fate = FATE_REPLACED;
    cluster_wait(cluster, 3);
}

/* Returns a member that raises disks_missing, or NULL. */
static struct machine *find_missing_disks(const struct cluster *cluster) {
    const struct servers side = cluster_side(cluster, 0);
    for (uint32_t i = 0; i < side.count; i++) {
        if (henge_condition_is_active(side.all[i]->machine.node, "disks_missing")) {
            return &side.all[i]->machine;
        }
    }
    return NULL;
}

static bool give_up_if_missing(struct cluster *cluster, const char *const *names, size_t count) {
    struct machine *machine = find_missing_disks(cluster);
    if (machine == NULL ||
        henge_node_give_up_disks(machine_node(machine), names, count) != HENGE_OK) {
        return false;
    }
    cluster_note(cluster, "  henge give-up on %s, for %zu disks", machine->name, count);
    store_give_up(store_of(cluster));
    return true;
}

void step_give_up_if_missing(struct cluster *cluster, const struct server *empty) {
    const char *name = empty->machine.name;
    cluster_wait(cluster, DEATH_PERIODS);
    (void)give_up_if_missing(cluster, &name, 1);
}

void step_give_up_missing_disks(struct cluster *cluster, const struct servers *empty) {
    for (uint32_t waited = 0; waited < STORE_PATIENCE; waited++) {
        const char *names[CLUSTER_PROCESSES_MAX];
        size_t count = 0;
        for (uint32_t i = 0; i < empty->count; i++) {
            if (!engine_is_accepted(engine_of(empty->all[i]))) {
                names[count++] = empty->all[i]->machine.name;
            }
        }
        if (count == 0 || give_up_if_missing(cluster, names, count)) {
            return;
        }
        cluster_wait(cluster, 1);
    }
}

void step_await_removal(struct cluster *cluster, const struct server *server) {
    for (uint32_t i = 0; i < REMOVAL_PATIENCE && store_has_place(store_of(cluster), server); i++) {
        cluster_wait(cluster, 1);
    }
}

bool step_await_refill(struct cluster *cluster, struct server *server) {
    struct store *store = store_of(cluster);
    step_await_removal(cluster, server);
    /* Unless all members declare their quorum, only an eviction ends its time as a holder. */
    const bool is_evicted = store_has_place(store, server) || !store->is_strict;
    if (is_evicted) {
        step_evict(cluster, server);
    }
    server->fate = FATE_REPLACED;
    store_settle(store);
    return !is_evicted;
}

/* Old disks. */

static bool is_admitted(const struct store *store, const struct server *server) {
    const struct engine *engine = engine_of(server);
    return engine_is_open(engine) && engine->arrivals > 0 && store_has_place(store, server);
}

void step_declare_disk(struct cluster *cluster, struct server *server, const struct row *rows) {
    if (chance(&cluster->random, 40)) {
        store_start_restored(store_of(cluster), server, rows);
    } else {
        cluster_note(cluster, "  erase the keys of %s", server->machine.name);
        application_erase_disk(&server->machine);
        server_lose_data(server);
        act_start(cluster, server, DISK_KEPT);
    }
}

static void handle_refusal(struct cluster *cluster, struct server *server,
                           enum admission admission) {
    struct store *store = store_of(cluster);
    struct row rows[STORE_KEYS];
    memcpy(rows, engine_of(server)->rows, sizeof(rows));
    cluster_note(cluster, "  the disk of %s is refused", server->machine.name);
    store->counts.refused_disks++;
    if (admission == MUST_ADMIT && store->is_strict) {
        store_report(store, FINDING_WRONG_REFUSAL, "%s is refused, although it was only removed",
                     server->machine.name);
    }
    if (engine_of(server)->deleted_rows > 0) {
        store_report(store, FINDING_WRONG_REFUSAL, "%s has deleted keys, and is then refused",
                     server->machine.name);
    }
    act_stop(cluster, server, STOP_KILL);
    /* A machine that had been given up may stay off, and must not need another eviction. */
    if (store->is_strict && !cluster_has_namesake(cluster, server) &&
        chance(&cluster->random, 30)) {
        server->fate = FATE_REPLACED;
        server->was_refilled = false;
        return;
    }
    cluster_wait(cluster, between(&cluster->random, 0, 5));
    step_declare_disk(cluster, server, rows);
    /* A disk with the only copies of some writes may fail before it has handed them off. */
    if (admission == MUST_REFUSE && chance(&cluster->random, 30)) {
        step_wait_up_to(cluster, 5);
        step_crash(cluster, server);
        step_await_removal(cluster, server);
        cluster_wait(cluster, COLLECTION_PERIODS);
        act_start(cluster, server, DISK_KEPT);
    }
}

void step_admit(struct cluster *cluster, struct server *server, enum admission admission) {
    struct store *store = store_of(cluster);
    const uint32_t polls = ADMISSION_PATIENCE * cluster->shape.period_ms / POLL_MS;
    store->counts.old_disks++;
    store_excuse_old_disk(store, server);
    engine_of(server)->arrivals = engine_of(server)->deleted_rows = 0;
    engine_of(server)->fatal_delete =
        chance(&cluster->random, 40) ? between(&cluster->random, 1, 20) : 0;
    for (uint32_t i = 0; i < polls && !is_admitted(store, server); i++) {
        const struct engine *engine = engine_of(server);
        const uint64_t deleted_rows = engine->deleted_rows;
        cluster_wait_ms(cluster, POLL_MS);
        if (admission == MUST_REFUSE && engine->deleted_rows != deleted_rows && store->is_strict) {
            store_report(store, FINDING_WRONG_REFUSAL, "%s deletes keys that were never refilled",
                         server->machine.name);
        }
        if (engine->is_refused) {
            handle_refusal(cluster, server, admission);
            return;
        }
        if (engine->is_hung) {
            cluster_note(cluster, "  %s is in the middle of deleting", server->machine.name);
            store->counts.cut_deletes++;
            act_stop(cluster, server, STOP_POWER);
            cluster_wait(cluster, between(&cluster->random, 0, DEATH_PERIODS));
            act_start(cluster, server, DISK_KEPT);
        }
    }
    engine_of(server)->fatal_delete = 0;
    if (engine_of(server)->is_hung) {
        step_restart(cluster, (struct servers){.count = 1, .all = {server}});
    }
}

/* Whether a member that is up has known the server. */
static bool is_remembered(const struct cluster *cluster, const struct server *server) {
    const struct servers side = cluster_side(cluster, 0);
    for (uint32_t i = 0; i < side.count; i++) {
        if (side.all[i]->disk_ns < server->stopped_ns) {
            return true;
        }
    }
    return false;
}

void step_boot(struct cluster *cluster, struct server *server) {
    server_lose_data(server);
    server->owned_keys = 0;
    store_of(cluster)->tracked_rings = 0;
    act_start(cluster, server, between(&cluster->random, DISK_KEPT, DISK_MOVED));
}

void step_boot_old_disk(struct cluster *cluster, struct server *server, enum admission admission) {
    if (admission == MUST_ADMIT && !is_remembered(cluster, server)) {
        admission = MAY_REFUSE;
    }
    step_boot(cluster, server);
    step_admit(cluster, server, admission);
}
