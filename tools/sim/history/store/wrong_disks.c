/* tools/sim/history/store/wrong_disks.c - see wrong_disks.h. */
#include "tools/sim/history/store/wrong_disks.h"
#include "tools/sim/fleet/directories.h"
#include "tools/sim/history/operator/choices.h"
#include "tools/sim/history/store/repairs.h"
#include <string.h>

enum { DETECTABLE_AGE_MS = 30000, REFUSAL_PATIENCE = 60 /* periods */ };

static void await_refusal(struct cluster *cluster, const struct server *server, uint32_t periods) {
    for (uint32_t i = 0; i < periods && !engine_of(server)->is_refused; i++) {
        cluster_wait(cluster, 1);
    }
}

/* Stops the member afterwards. */
static void require_refusal(struct cluster *cluster, struct server *server) {
    struct store *store = store_of(cluster);
    await_refusal(cluster, server, REFUSAL_PATIENCE);
    if (engine_of(server)->is_refused) {
        cluster_note(cluster, "  the disk of %s is refused", server->machine.name);
        store->counts.refused_disks++;
    } else {
        store_report(store, FINDING_WRONG_REFUSAL, "%s is accepted on the wrong disk",
                     server->machine.name);
    }
    act_stop(cluster, server, STOP_KILL);
}

void outage_roll_back(struct cluster *cluster) {
    struct server *server = any_member(cluster);
    struct row snapshot[STORE_KEYS];
    if (!store_of(cluster)->is_strict) {
        return; /* only members with has_quorum_writes are witnesses */
    }
    step_begin_outage(cluster, "a member is rolled back to a snapshot, and nobody declares that");
    memcpy(snapshot, engine_of(server)->rows, sizeof(snapshot));
    application_save(engine_of(server));
    act_back_up(cluster, server);
    cluster_wait_ms(cluster, DETECTABLE_AGE_MS);
    act_stop(cluster, server, between(&cluster->random, STOP_KILL, STOP_POWER));
    step_disturb(cluster);
    step_maybe_take_down(cluster, server);
    act_start(cluster, server, DISK_RESTORED);
    await_refusal(cluster, server, DEATH_PERIODS);
    step_bring_back(cluster); /* the check may need that member */
    require_refusal(cluster, server);
    step_declare_disk(cluster, server, snapshot);
}

void outage_restore_database(struct cluster *cluster) {
    struct server *server = any_member(cluster);
    const struct database backup = application_database(engine_of(server));
    const bool has_new_directory = chance(&cluster->random, 50);
    if (!store_of(cluster)->is_strict) {
        return; /* only has_quorum_writes checks a disk */
    }
    step_begin_outage(cluster, has_new_directory ? "a database is restored into a new directory"
                                                 : "a database is restored over the live one");
    cluster_wait(cluster, COLLECTION_PERIODS);
    act_stop(cluster, server, between(&cluster->random, STOP_TERM, STOP_POWER));
    if (has_new_directory) {
        directory_clear(server->machine.data_dir);
    }
    application_restore_database(&server->machine, &backup);
    server_lose_data(server);
    act_start(cluster, server, DISK_KEPT);
    require_refusal(cluster, server);
    step_declare_disk(cluster, server, backup.rows);
}

static struct server *add_stopped(struct cluster *cluster, const char *zone) {
    struct server *server = cluster_add(cluster, ROLE_PLAIN, zone);
    server->fate = FATE_AWAY;
    return server;
}

void outage_rename_disk(struct cluster *cluster) {
    struct store *store = store_of(cluster);
    struct server *old = any_member(cluster);
    struct row rows[STORE_KEYS];
    step_begin_outage(cluster, "a machine is evicted, and its disk boots under a new name");
    memcpy(rows, engine_of(old)->rows, sizeof(rows));
    step_crash(cluster, old);
    step_evict(cluster, old);
    old->was_refilled = false;
    store_settle(store);
    cluster_wait(cluster, COLLECTION_PERIODS);
    struct server *renamed = add_stopped(cluster, old->zone);
    directory_copy(old->machine.data_dir, renamed->machine.data_dir);
    act_start(cluster, renamed, DISK_KEPT);
    require_refusal(cluster, renamed);
    if (chance(&cluster->random, 40)) {
        store_start_restored(store, renamed, rows);
    } else {
        act_start(cluster, renamed, DISK_WIPED);
    }
}

void outage_misplace_data(struct cluster *cluster) {
    const struct server *other = any_member(cluster);
    const bool shares = chance(&cluster->random, 50) || !store_of(cluster)->is_strict;
    step_begin_outage(cluster, shares ? "a new member has the data_dir of another"
                                      : "a new member has no data_dir");
    struct server *server = add_stopped(cluster, emptiest_zone(cluster, ROLE_PLAIN));
    server->wrong_data_dir = shares ? other->machine.data_dir : "";
    act_start(cluster, server, DISK_KEPT);
    require_refusal(cluster, server);
    server->wrong_data_dir = NULL;
    act_start(cluster, server, DISK_KEPT);
}
