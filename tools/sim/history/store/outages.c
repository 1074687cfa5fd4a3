/* tools/sim/history/store/outages.c - see outages.h. */
#include "tools/sim/history/store/outages.h"
#include "base/assert.h"
#include "tools/sim/history/operator/choices.h"
#include "tools/sim/history/store/departures.h"
#include "tools/sim/history/store/empty_servers.h"
#include "tools/sim/history/store/former_members.h"
#include "tools/sim/history/store/mounts.h"
#include "tools/sim/history/store/other_store.h"
#include "tools/sim/history/store/procedures.h"
#include "tools/sim/history/store/repairs.h"
#include "tools/sim/history/store/stalls.h"
#include "tools/sim/history/store/wrong_disks.h"
#include <string.h>

/* Restarts. */

void outage_restart_others(struct cluster *cluster) {
    struct random *random = &cluster->random;
    step_begin_outage(cluster, "members restart while one is down");
    step_take_down(cluster, any_member(cluster));
    step_wait_up_to(cluster,
                    chance(random, 80) ? DEATH_PERIODS : REMOVAL_DELAY_PERIODS + 2 * DEATH_PERIODS);
    for (uint32_t rounds = between(random, 1, 3); rounds > 0; rounds--) {
        const uint32_t count = chance(random, 70) ? 1 : between(random, 2, OUTAGE_MEMBERS_MAX);
        step_restart(cluster, some_members(cluster, count, NULL));
    }
    step_end_outage(cluster);
}

/* Members that return. */

void outage_outlast_delay(struct cluster *cluster) {
    struct random *random = &cluster->random;
    const uint32_t count = cluster_count(cluster, FATE_MEMBER) >= 5 && chance(random, 25) ? 2 : 1;
    const struct servers away = some_members(cluster, count, NULL);
    step_begin_outage(cluster, "an outage lasts longer than the removal delay");
    for (uint32_t i = 0; i < away.count; i++) {
        step_take_down(cluster, away.all[i]);
    }
    step_await_removal(cluster, away.all[0]);
    /* It may return in the middle of the refill, or after tombstones have been dropped. */
    step_wait_up_to(cluster, chance(random, 50) ? 5 : COLLECTION_PERIODS + WRITE_PERIODS);
    step_disturb(cluster);
    store_judge_availability(store_of(cluster));
    const bool is_removed = !store_has_place(store_of(cluster), away.all[0]);
    step_bring_back(cluster);
    if (is_removed) {
        step_maybe_take_down(cluster, away.all[0]);
        step_admit(cluster, away.all[0], MUST_ADMIT);
        step_end_outage(cluster);
    }
}

void outage_interrupt_refill(struct cluster *cluster) {
    struct random *random = &cluster->random;
    struct server *removed = any_member(cluster);
    step_begin_outage(cluster, "a second member fails during a refill");
    step_take_down(cluster, removed);
    step_await_removal(cluster, removed);
    step_wait_up_to(cluster, 3);
    struct server *second = any_member(cluster);
    const bool loses_disk = chance(random, 40);
    act_stop(cluster, second, between(random, STOP_KILL, STOP_POWER));
    step_wait_up_to(cluster, chance(random, 50) ? 2 : COLLECTION_PERIODS);
    store_judge_availability(store_of(cluster));
    act_start(cluster, second, loses_disk ? DISK_WIPED : DISK_KEPT);
    step_wait_up_to(cluster, COLLECTION_PERIODS + WRITE_PERIODS);
    step_bring_back(cluster);
    step_admit(cluster, removed, MUST_ADMIT);
}

static void set_weight(struct cluster *cluster, struct server *server, uint32_t weight) {
    cluster_note(cluster, "  give %s the weight %u", server->machine.name, weight);
    const enum henge_status status = henge_node_set_weight(machine_node(&server->machine), weight);
    ASSERT(status == HENGE_OK);
}

void outage_displace(struct cluster *cluster) {
    struct random *random = &cluster->random;
    struct server *absent = any_member(cluster);
    step_begin_outage(cluster, "a member's ranges move away and back while it is down");
    const bool hangs = chance(random, 20);
    (hangs ? step_hang : step_take_down)(cluster, absent);
    step_wait_up_to(cluster, 10);
    if (chance(random, 50)) {
        struct server *heavy = any_member(cluster);
        set_weight(cluster, heavy, 3);
        cluster_wait(cluster, between(random, 10, WRITE_PERIODS));
        set_weight(cluster, heavy, 1);
    } else {
        struct server *visitor = act_add(cluster, ROLE_PLAIN, absent->zone, 0);
        store_await_place(store_of(cluster), visitor);
        cluster_wait(cluster, between(random, 5, WRITE_PERIODS));
        act_retire(cluster, visitor, chance(random, 50) ? STOP_LEAVE : STOP_POWER);
        step_evict(cluster, visitor);
    }
    step_wait_up_to(cluster, hangs ? 60 : 5);
    step_disturb(cluster);
    step_bring_back(cluster);
    absent->may_lack_vote = true; /* a visitor may have been its substitute */
    step_maybe_take_down(cluster, absent);
    cluster_wait(cluster, 10);
    step_end_outage(cluster);
}

void outage_undo_join(struct cluster *cluster) {
    struct store *store = store_of(cluster);
    struct server *other = any_member(cluster);
    step_begin_outage(cluster, "a new member is lost, and its ranges return to their old owners");
    struct server *visitor = act_add(cluster, ROLE_PLAIN, emptiest_zone(cluster, ROLE_PLAIN), 0);
    store_await_place(store, visitor);
    cluster_wait(cluster, 2);
    for (uint32_t i = 0; i < STORE_PATIENCE && !store_seems_idle(store); i++) {
        cluster_wait(cluster, 1);
    }
    step_wait_up_to(cluster, 3);
    step_take_down(cluster, other);
    cluster_wait(cluster, COLLECTION_PERIODS);
    step_crash(cluster, visitor);
    step_evict(cluster, visitor);
    step_end_outage(cluster);
}

/* The manual gives the cluster a while to do without a member that holds nothing. */
static void crash_one_more(struct cluster *cluster, struct server *dead) {
    struct store *store = store_of(cluster);
    cluster_wait(cluster, REMOVAL_DELAY_PERIODS + 6 * DEATH_PERIODS);
    dead->fate = FATE_REPLACED;
    if (store_has_place(store, dead) || !store->is_strict) {
        step_evict(cluster, dead);
    }
    store_settle(store);
    act_crash(cluster, any_member(cluster), between(&cluster->random, STOP_KILL, STOP_POWER));
    cluster_wait(cluster, DEATH_PERIODS);
    store->has_outage = false;
    store_judge_quorums(store);
    store->has_outage = true;
    step_end_outage(cluster);
}

void outage_lose_joiner(struct cluster *cluster) {
    step_begin_outage(cluster, "a server dies while it joins, and later another one");
    struct server *joiner = act_add(cluster, ROLE_PLAIN, emptiest_zone(cluster, ROLE_PLAIN), 0);
    engine_of(joiner)->options.fetch_ms = STORE_PATIENCE * cluster->shape.period_ms;
    cluster_wait(cluster, between(&cluster->random, 2, DEATH_PERIODS));
    step_crash(cluster, joiner);
    crash_one_more(cluster, joiner);
}

void outage_outlast_retired(struct cluster *cluster) {
    struct server *victim = any_member(cluster);
    step_begin_outage(cluster, "a server dies without a substitute, and later another one");
    step_crash(cluster, victim);
    crash_one_more(cluster, victim);
}

void outage_supersede(struct cluster *cluster) {
    struct server *old = any_member(cluster);
    struct server *successor = cluster_add(cluster, ROLE_PLAIN, old->zone);
    step_begin_outage(cluster, "a machine is replaced under its name, and outlives its successor");
    memcpy(successor->machine.name, old->machine.name, sizeof(old->machine.name));
    successor->fate = FATE_AWAY;
    step_crash(cluster, old);
    old->fate = FATE_REPLACED;
    step_wait_up_to(cluster, DEATH_PERIODS);
    act_start(cluster, successor, DISK_NEW);
    store_settle(store_of(cluster));
    cluster_wait(cluster, COLLECTION_PERIODS);
    step_disturb(cluster);
    store_settle(store_of(cluster));
    step_crash(cluster, successor);
    successor->fate = FATE_REPLACED;
    step_wait_up_to(cluster, DEATH_PERIODS);
    step_maybe_take_down(cluster, NULL);
    step_boot_old_disk(cluster, old, MAY_REFUSE);
    step_end_outage(cluster);
}

static void lose_disk(struct cluster *cluster, struct server *server, bool has_snapshot) {
    struct random *random = &cluster->random;
    struct row snapshot[STORE_KEYS];
    step_begin_outage(cluster, has_snapshot ? "a member is restored from a snapshot"
                                            : "a member loses its disk");
    memcpy(snapshot, engine_of(server)->rows, sizeof(snapshot));
    if (has_snapshot) {
        application_save(engine_of(server));
        act_back_up(cluster, server);
        cluster_wait(cluster, COLLECTION_PERIODS);
        step_disturb(cluster);
        store_settle(store_of(cluster));
    }
    act_stop(cluster, server, between(random, STOP_KILL, STOP_POWER));
    step_maybe_take_down(cluster, server);
    step_wait_up_to(cluster, 10);
    if (has_snapshot) {
        act_restore(server);
        step_declare_disk(cluster, server, snapshot);
    } else {
        act_start(cluster, server, DISK_WIPED);
    }
    cluster_wait(cluster, 10);
    step_disturb(cluster);
    step_end_outage(cluster);
    /* Without has_quorum_writes on every member, a restart can leave no complete copy. */
    if (!store_of(cluster)->is_strict && !has_snapshot) {
        step_give_up_if_missing(cluster, server);
    }
}

void outage_lose_disk(struct cluster *cluster) {
    struct server *server = any_member(cluster);
    lose_disk(cluster, server, chance(&cluster->random, 60));
}

void outage_lose_disk_in_drain(struct cluster *cluster) {
    struct server *leaver = any_member(cluster);
    step_begin_outage(cluster, "a member drains");
    procedure_begin_drain(cluster, leaver);
    cluster_wait(cluster, 2 * WRITE_PERIODS);
    lose_disk(cluster, some_members(cluster, 1, leaver).all[0], false);
    procedure_finish_drain(cluster, leaver);
}

static const struct outage {
    void (*run)(struct cluster *cluster);
    uint32_t frequency, members_min, members_max;
} outages[] = {{outage_replace_and_go_on, 18, 3, CLUSTER_MEMBERS_MAX},
               {outage_evict_and_boot, 10, 3, OUTAGE_MEMBERS_MAX - 1},
               {outage_evict_two, 8, 5, CLUSTER_MEMBERS_MAX},
               {outage_evict_in_cold_start, 4, 3, CLUSTER_MEMBERS_MAX},
               {outage_interrupt_refill, 7, 5, CLUSTER_MEMBERS_MAX},
               {outage_outlast_delay, 10, 3, CLUSTER_MEMBERS_MAX},
               {outage_displace, 12, 3, CLUSTER_MEMBERS_MAX - 1},
               {outage_undo_join, 4, 3, CLUSTER_MEMBERS_MAX - 1},
               {outage_lose_joiner, 4, 3, CLUSTER_MEMBERS_MAX - 1},
               {outage_outlast_retired, 3, 4, CLUSTER_MEMBERS_MAX},
               {outage_supersede, 8, 3, CLUSTER_MEMBERS_MAX},
               {outage_lose_disk, 7, 3, CLUSTER_MEMBERS_MAX},
               {outage_lose_disk_in_drain, 6, 4, CLUSTER_MEMBERS_MAX},
               {outage_start_empty_group, 6, 3, CLUSTER_MEMBERS_MAX - 3},
               {outage_start_unanswered, 3, 3, CLUSTER_MEMBERS_MAX - 1},
               {outage_grow_minority, 2, 3, OUTAGE_MEMBERS_MAX},
               {outage_depart_together, 6, 3, OUTAGE_MEMBERS_MAX},
               {outage_cancel_one_drain, 4, 5, OUTAGE_MEMBERS_MAX},
               {outage_overlap_changes, 20, 3, OUTAGE_MEMBERS_MAX - 1},
               {outage_hang_disk, 3, 3, CLUSTER_MEMBERS_MAX},
               {outage_roll_back, 6, 3, CLUSTER_MEMBERS_MAX},
               {outage_rename_disk, 4, 4, OUTAGE_MEMBERS_MAX},
               {outage_misplace_data, 3, 3, OUTAGE_MEMBERS_MAX - 1},
               {outage_restore_database, 5, 3, CLUSTER_MEMBERS_MAX},
               {outage_boot_unmounted, 6, 3, CLUSTER_MEMBERS_MAX},
               {outage_empty_two, 6, 3, CLUSTER_MEMBERS_MAX},
               {outage_copy_settings, 4, 3, CLUSTER_MEMBERS_MAX},
               {outage_replace_in_the_past, 4, 3, CLUSTER_MEMBERS_MAX},
               {outage_meet_other_store, 4, 3, CLUSTER_MEMBERS_MAX},
               {outage_hang_minority, 5, 5, CLUSTER_MEMBERS_MAX},
               {outage_pause, 5, 3, CLUSTER_MEMBERS_MAX},
               {outage_restart_all, 4, 3, CLUSTER_MEMBERS_MAX},
               {outage_restart_others, 12, 3, CLUSTER_MEMBERS_MAX}};

static void run_outage(struct cluster *cluster) {
    const uint32_t members = cluster_count(cluster, FATE_MEMBER);
    const struct outage *chosen = &outages[0];
    uint32_t total = 0;
    for (size_t i = 0; i < sizeof(outages) / sizeof(outages[0]); i++) {
        if (members >= outages[i].members_min && members <= outages[i].members_max) {
            total += outages[i].frequency;
            chosen =
                random_below(&cluster->random, total) < outages[i].frequency ? &outages[i] : chosen;
        }
    }
    chosen->run(cluster);
}

void outage_on_thin_links(struct cluster *cluster) {
    act_set_bandwidth(cluster, 8000U << between(&cluster->random, 0, 3));
    run_outage(cluster);
    act_set_bandwidth(cluster, 0);
}

void outage_with_slow_gossip(struct cluster *cluster) {
    act_delay_gossip(cluster, between(&cluster->random, 200, 2000));
    run_outage(cluster);
    act_delay_gossip(cluster, 0);
}

void outage_run_any(struct cluster *cluster) {
    const uint32_t lot = between(&cluster->random, 0, 99);
    if (lot < 15) {
        procedure_run_any(cluster);
    } else if (lot < 30) {
        act_set_loss(cluster, between(&cluster->random, 1, 20));
        run_outage(cluster);
        act_set_loss(cluster, 0);
    } else if (lot < 40) {
        outage_on_thin_links(cluster);
    } else if (lot < 50) {
        outage_with_slow_gossip(cluster);
    } else {
        run_outage(cluster);
    }
}
