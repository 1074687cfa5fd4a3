/* tools/sim/history/store/procedures.c - see procedures.h. */
#include "tools/sim/history/store/procedures.h"
#include "base/assert.h"
#include "tools/sim/history/operator/choices.h"
#include "tools/sim/history/store/gate.h"
#include <string.h>

/* In periods. */
enum {
    DOWNTIME_MAX = 25,     /* often enough to be declared dead, but never to be removed */
    SUSPICION_MAX = 45,    /* the longest suspicion timeout */
    WITHDRAW_PATIENCE = 90 /* for a replaced process, once it has reconnected */
};

static enum disk any_disk(struct cluster *cluster) {
    return between(&cluster->random, DISK_KEPT, DISK_NEW);
}

/* Restarts. */

static void restart(struct cluster *cluster, const struct servers *batch, enum disk disk) {
    struct random *random = &cluster->random;
    for (uint32_t i = 0; i < batch->count; i++) {
        act_stop(cluster, batch->all[i], between(random, STOP_TERM, STOP_POWER));
        store_judge_quorums(store_of(cluster));
    }
    cluster_wait(cluster, between(random, 0, chance(random, 25) ? DOWNTIME_MAX : 2));
    for (uint32_t i = 0; i < batch->count; i++) {
        act_start(cluster, batch->all[i], disk);
    }
}

/* No fault is in effect, so this must finish. */
static void restart_all(struct cluster *cluster, struct servers left, enum disk disk) {
    const uint32_t batch_max = chance(&cluster->random, 30) ? between(&cluster->random, 1, 3) : 0;
    struct gate_answer answer;
    while (left.count > 0 && cluster->findings.mask == 0) {
        struct servers candidates = left;
        candidates.count = batch_max > 0 ? left.count : 1;
        gate_await(store_of(cluster), &candidates, batch_max, STORE_PATIENCE, &answer);
        if (answer.allowed.count == 0) {
            store_report(store_of(cluster), FINDING_ROLLOUT_STUCK, "%s may not stop: %s",
                         left.all[0]->machine.name, answer.reason);
        }
        restart(cluster, &answer.allowed, disk);
        for (uint32_t i = 0; i < answer.allowed.count; i++) {
            drop(&left, answer.allowed.all[i]);
        }
    }
}

void procedure_roll_out(struct cluster *cluster, enum disk disk) {
    cluster_note(cluster, "roll out");
    store_pin_owners(store_of(cluster));
    restart_all(cluster, some_members(cluster, CLUSTER_MEMBERS_MAX, NULL), disk);
}

void procedure_edit_placement(struct cluster *cluster, bool edits_zone) {
    enum { EDITED = 2 };
    const struct servers edited = some_members(cluster, EDITED, NULL);
    const char *zones[EDITED];
    cluster_note(cluster, "restart two members with %s", edits_zone ? "a new zone" : "more tokens");
    store_pin_owners(store_of(cluster));
    for (uint32_t i = 0; i < edited.count; i++) {
        struct server *server = edited.all[i];
        zones[i] = server->zone;
        server->zone = edits_zone ? "new" : server->zone;
        server->vnodes = edits_zone ? 0 : 2 * cluster->fleet.config.vnodes;
    }
    restart_all(cluster, edited, any_disk(cluster));
    cluster_note(cluster, "undo the edit");
    for (uint32_t i = 0; i < edited.count; i++) {
        edited.all[i]->zone = zones[i];
        edited.all[i]->vnodes = 0;
    }
    restart_all(cluster, edited, DISK_KEPT);
}

/* Joins and drains. */

static struct server *add_member(struct cluster *cluster) {
    return act_add(cluster, ROLE_PLAIN, emptiest_zone(cluster, ROLE_PLAIN), 0);
}

void procedure_begin_drain(struct cluster *cluster, struct server *server) {
    struct henge_node *node = machine_node(&server->machine);
    cluster_note(cluster, "  henge drain on %s", server->machine.name);
    enum henge_status status = henge_node_set_ring_state(node, HENGE_RING_DRAINING);
    status = status == HENGE_OK ? henge_node_keep_ring_settings(node) : status;
    ASSERT(status == HENGE_OK);
}

/* DRAINED comes only once, but a member that restarts afterwards has to fetch again. */
static bool is_drained(const struct server *server) {
    const struct engine *engine = engine_of(server);
    return engine->is_drained && henge_transfers_waits_for(engine->transfers, NULL, 0) == 0;
}

void procedure_finish_drain(struct cluster *cluster, struct server *server) {
    const struct servers one = {.count = 1, .all = {server}};
    struct gate_answer answer = {.allowed.count = 0};
    for (uint32_t waited = 0; waited < STORE_PATIENCE; waited++) {
        if (is_drained(server)) {
            gate_await(store_of(cluster), &one, 0, 0, &answer);
            if (answer.allowed.count > 0 && is_drained(server)) {
                act_retire(cluster, server, STOP_LEAVE);
                return;
            }
        }
        cluster_wait(cluster, 1);
    }
    store_report(store_of(cluster),
                 is_drained(server) ? FINDING_ROLLOUT_STUCK : FINDING_TRANSFERS_STUCK,
                 "%s cannot finish its drain. %s", server->machine.name, answer.reason);
}

static void scale_out(struct cluster *cluster) {
    cluster_note(cluster, "scale out");
    struct server *server = add_member(cluster);
    if (chance(&cluster->random, 50)) {
        store_await_place(store_of(cluster), server);
    } else {
        const struct servers some = some_members(cluster, 2, NULL);
        restart_all(cluster, some, any_disk(cluster));
    }
}

static void scale_in(struct cluster *cluster) {
    struct server *server = any_member(cluster);
    cluster_note(cluster, "scale in, during restarts");
    store_pin_owners(store_of(cluster));
    procedure_begin_drain(cluster, server);
    /* The drain is saved on the disk. */
    restart_all(cluster, some_members(cluster, 2, NULL), DISK_KEPT);
    store_unpin_owners(store_of(cluster));
    procedure_finish_drain(cluster, server);
}

void procedure_remove_and_reboot(struct cluster *cluster) {
    struct server *server = any_member(cluster);
    cluster_note(cluster, "remove a member, whose host then reboots");
    procedure_begin_drain(cluster, server);
    procedure_finish_drain(cluster, server);
    store_review(store_of(cluster));
    if (cluster->findings.mask != 0) {
        return;
    }
    store_pin_owners(store_of(cluster));
    cluster_wait(cluster, between(&cluster->random, 0, DEAD_SHOWN_PERIODS + 10));
    act_start(cluster, server, between(&cluster->random, DISK_KEPT, DISK_MOVED));
    store_excuse_old_disk(store_of(cluster), server);
    cluster_wait(cluster, between(&cluster->random, 5, 20));
    procedure_finish_drain(cluster, server);
}

void procedure_cancel_join(struct cluster *cluster) {
    cluster_note(cluster, "drain a member that is joining");
    store_pin_owners(store_of(cluster));
    struct server *server = add_member(cluster);
    const uint32_t arrivals = between(&cluster->random, 0, 2);
    for (uint32_t i = 0; i < 100 * STORE_PATIENCE && engine_of(server)->arrivals < arrivals; i++) {
        cluster_wait_ms(cluster, 10);
    }
    if (store_has_place(store_of(cluster), server)) {
        store_unpin_owners(store_of(cluster)); /* it had little to fetch */
    }
    procedure_begin_drain(cluster, server);
    cluster_wait(cluster, between(&cluster->random, 1, 10));
    procedure_finish_drain(cluster, server);
}

/* Faults. */

void procedure_replace_partitioned(struct cluster *cluster) {
    struct store *store = store_of(cluster);
    struct server *old = any_member(cluster);
    struct server *successor = cluster_add(cluster, ROLE_PLAIN, old->zone);
    cluster_note(cluster, "replace a partitioned machine under its name");
    store_pin_owners(store);
    memcpy(successor->machine.name, old->machine.name, sizeof(old->machine.name));
    act_isolate(cluster, old, false);
    old->fate = FATE_REPLACED;
    cluster_wait(cluster, between(&cluster->random, 1, SUSPICION_MAX));
    act_start(cluster, successor, DISK_NEW);
    cluster_wait(cluster, SUSPICION_MAX);
    act_reconnect(cluster);
    for (uint32_t i = 0; i < WITHDRAW_PATIENCE && !has_lost_name(old); i++) {
        cluster_wait(cluster, 1);
    }
    const bool has_withdrawn = has_lost_name(old);
    act_stop(cluster, old, STOP_KILL);
    cluster_wait(cluster, 5);
    if (!has_withdrawn || has_lost_name(successor)) {
        store_report(store, FINDING_WRONG_SURVIVOR, "the old %s has %s, and the new one has %s",
                     old->machine.name, has_withdrawn ? "withdrawn" : "stayed",
                     has_lost_name(successor) ? "withdrawn" : "stayed");
    }
}

void procedure_return_removed(struct cluster *cluster) {
    struct server *server = any_member(cluster);
    cluster_note(cluster, "a member is partitioned for longer than the removal delay");
    act_isolate(cluster, server, false);
    cluster_wait(cluster, REMOVAL_DELAY_PERIODS + between(&cluster->random, 25, 45));
    /* The others keep it if they could not bear its load. */
    const bool is_removed = !store_has_place(store_of(cluster), server);
    cluster_note(cluster, "  %s was %s", server->machine.name, is_removed ? "removed" : "kept");
    act_reconnect(cluster);
    if (is_removed) {
        store_await_place(store_of(cluster), server);
    }
}

/* The operator does not know of the fault, and tries each member once. */
static void roll_out_in_outage(struct cluster *cluster) {
    struct random *random = &cluster->random;
    struct server *victim = any_member(cluster);
    const struct servers others = some_members(cluster, 4, victim);
    const bool is_crash = chance(random, 50);
    struct gate_answer answer;
    cluster_note(cluster, "roll out just after a fault");
    if (is_crash) {
        act_crash(cluster, victim, between(random, STOP_KILL, STOP_POWER));
    } else {
        act_isolate(cluster, victim, false);
    }
    cluster_wait(cluster, chance(random, 50) ? 0 : between(random, 1, DOWNTIME_MAX));
    for (uint32_t i = 0; i < others.count; i++) {
        const struct servers one = {.count = 1, .all = {others.all[i]}};
        gate_await(store_of(cluster), &one, 0, 0, &answer);
        restart(cluster, &answer.allowed, any_disk(cluster));
    }
    /* A member that was removed rejoins, which is a change that ok-to-stop could not foresee. */
    store_of(cluster)->has_outage |= !store_has_place(store_of(cluster), victim);
    if (is_crash) {
        act_start(cluster, victim, any_disk(cluster));
    } else {
        act_reconnect(cluster);
    }
    cluster_note(cluster, "continue as soon as the fault has ended");
    restart_all(cluster, some_members(cluster, 1, victim), DISK_KEPT);
}

void procedure_run_any(struct cluster *cluster) {
    const uint32_t members = cluster_count(cluster, FATE_MEMBER);
    const bool can_shrink = members > STORE_REPLICAS;
    const uint32_t lot = between(&cluster->random, 0, 99);
    if (lot < 10) {
        procedure_edit_placement(cluster, chance(&cluster->random, 50));
    } else if (lot < 20) {
        procedure_replace_partitioned(cluster);
    } else if (lot < 28) {
        procedure_cancel_join(cluster);
    } else if (lot < 43) {
        roll_out_in_outage(cluster);
    } else if (lot < 51 && can_shrink) {
        procedure_return_removed(cluster);
    } else if (lot < 59 && can_shrink) {
        procedure_remove_and_reboot(cluster);
    } else if (lot < 66 && can_shrink) {
        scale_in(cluster);
    } else if (lot < 76 && members < CLUSTER_MEMBERS_MAX) {
        scale_out(cluster);
    } else {
        procedure_roll_out(cluster, any_disk(cluster));
    }
}
