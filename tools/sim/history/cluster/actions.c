/* tools/sim/history/cluster/actions.c - see actions.h. */
#include "tools/sim/history/cluster/actions.h"
#include "base/assert.h"
#include "tools/sim/engine/sim_memory.h"
#include "tools/sim/history/cluster/inspection.h"
#include <stdlib.h>

enum {
    FOREIGN_SIDE = 2,
    FOREIGN_MEMBERS_MAX = 8,
    START_MS = 5,
    LEAVE_POLL_MS = 20,
    LEAVE_MS = 6000,
    PREPARE_RESTART_MS = 1000,
    ESTABLISHED_PERIODS = REMOVAL_DELAY_PERIODS + 20,
    STORE_FOUNDED_PERIODS = 15,
    BACKUP_PATH_BYTES = HENGE_PATH_BYTES + 8
};

static const char *const zones[] = {"a", "b", "c"};

/* Seeds. They are the oldest members that a server can reach, as if DNS listed them. */

static struct machine_seeds seeds_of(const struct cluster *cluster, const struct server *server) {
    struct machine_seeds seeds = {.count = 0};
    const enum fate fate = server->fate == FATE_FOREIGN ? FATE_FOREIGN : FATE_MEMBER;
    for (uint32_t i = 0; i < cluster->servers_count && seeds.count < cluster->shape.seeds; i++) {
        const struct server *other = cluster->servers[i];
        if (other->fate == fate && other->machine.side == server->machine.side &&
            other->machine.state != MACHINE_SUSPENDED) {
            seeds.hosts[seeds.count++] = other->machine.host;
        }
    }
    return seeds;
}

static void seeds_refresh(struct cluster *cluster) {
    for (uint32_t i = 0; i < cluster->servers_count; i++) {
        struct server *server = cluster->servers[i];
        if (server->machine.state == MACHINE_RUNNING) {
            const struct machine_seeds seeds = seeds_of(cluster, server);
            daemon_set_seeds(server, &seeds);
        }
    }
}

/* Starting. */

static void boot(struct cluster *cluster, struct server *server) {
    const struct machine_seeds seeds = seeds_of(cluster, server);
    daemon_set_seeds(server, &seeds);
    daemon_start(server);
    cluster_wait_ms(cluster, START_MS);
}

const char *emptiest_zone(const struct cluster *cluster, enum role role) {
    uint32_t emptiest = 0, fewest = UINT32_MAX;
    for (uint32_t zone = 0; zone < cluster->shape.zones; zone++) {
        uint32_t count = 0;
        for (uint32_t i = 0; i < cluster->servers_count; i++) {
            const struct server *server = cluster->servers[i];
            count +=
                server->fate == FATE_MEMBER && server->role == role && server->zone == zones[zone];
        }
        emptiest = count < fewest ? zone : emptiest;
        fewest = count < fewest ? count : fewest;
    }
    return cluster->shape.zones > 0 ? zones[emptiest] : "";
}

void act_found(struct cluster *cluster) {
    for (enum role role = 0; role < ROLES; role++) {
        for (uint32_t i = 0; i < cluster->shape.members[role]; i++) {
            (void)cluster_add(cluster, role, emptiest_zone(cluster, role));
        }
    }
    cluster_note(cluster, "start %s to %s", cluster->servers[0]->machine.name,
                 cluster->servers[cluster->servers_count - 1]->machine.name);
    for (uint32_t i = 0; i < cluster->servers_count; i++) {
        boot(cluster, cluster->servers[i]);
    }
    cluster_wait(cluster, cluster->shape.has_store ? STORE_FOUNDED_PERIODS : ESTABLISHED_PERIODS);
}

struct server *act_add(struct cluster *cluster, enum role role, const char *zone, uint32_t side) {
    const bool gets_vote = side == 0 && cluster_keeps_majority(cluster, 0, 0);
    struct server *server = cluster_add(cluster, role, zone);
    server->may_lack_vote = !gets_vote;
    cluster_note(cluster, "  add %s%s", server->machine.name, side != 0 ? " on the far side" : "");
    machine_set_side(&server->machine, side);
    cluster->substitutes[role]++;
    boot(cluster, server);
    seeds_refresh(cluster);
    return server;
}

static const char *backup_of(const struct server *server, char path_out[BACKUP_PATH_BYTES]) {
    snprintf(path_out, BACKUP_PATH_BYTES, "%s.backup", server->machine.data_dir);
    return path_out;
}

void act_back_up(struct cluster *cluster, struct server *server) {
    char path[BACKUP_PATH_BYTES];
    cluster_note(cluster, "  back up %s", server->machine.name);
    if (server->machine.node != NULL) {
        daemon_save(server);
    }
    directory_copy(server->machine.data_dir, backup_of(server, path));
    server->has_backup = true;
}

void act_restore(struct server *server) {
    char path[BACKUP_PATH_BYTES];
    directory_copy(backup_of(server, path), server->machine.data_dir);
    server_lose_data(server);
}

/* After a power failure without a data_dir, the first to start found a cluster without the rest. */
static bool is_forgotten(const struct cluster *cluster, const struct server *server) {
    const struct servers nodes = cluster_side(cluster, 0);
    bool is_listed = false;
    for (uint32_t i = 0; i < nodes.count; i++) {
        is_listed |=
            inspect_listing(nodes.all[i]->machine.node, server->machine.name) != LISTING_NONE;
    }
    return !cluster->shape.has_data_dirs && !server->may_be_dropped && nodes.count > 0 &&
           !is_listed;
}

void act_start(struct cluster *cluster, struct server *server, enum disk disk) {
    static const char *const texts[] = {[DISK_KEPT] = "",
                                        [DISK_MOVED] = " at a new address",
                                        [DISK_WIPED] = " with an empty disk",
                                        [DISK_NEW] = " on a new machine",
                                        [DISK_RESTORED] = " from its backup"};
    struct machine *machine = &server->machine;
    cluster_note(cluster, "  start %s%s%s", machine->name, texts[disk],
                 machine->side != 0 ? " on the far side" : "");
    if (disk == DISK_MOVED || disk == DISK_NEW) {
        cluster_connect(cluster, server);
    }
    if (disk != DISK_KEPT && disk != DISK_MOVED) {
        server_lose_data(server);
    }
    if (disk == DISK_RESTORED) {
        act_restore(server);
    } else if ((disk == DISK_WIPED || disk == DISK_NEW) && cluster->shape.has_data_dirs) {
        directory_clear(machine->data_dir);
    }
    /* One that was replaced meanwhile is a newcomer, and can be a substitute in turn. */
    if (server->fate == FATE_AWAY) {
        server->may_lack_vote = machine->side != 0 || !cluster_keeps_majority(cluster, 0, 0);
        cluster->substitutes[server->role]++;
    } else if (is_forgotten(cluster, server)) {
        cluster->substitutes[server->role]++;
    }
    boot(cluster, server);
    server->fate = FATE_MEMBER;
    server->may_be_dropped = false;
    seeds_refresh(cluster);
}

void act_import(struct cluster *cluster, enum role role, uint32_t size, bool has_dead_member) {
    struct server *others[FOREIGN_MEMBERS_MAX];
    ASSERT(size >= 2 && size <= FOREIGN_MEMBERS_MAX);
    /* The seeds of an earlier foreign cluster must not be reachable. */
    const uint32_t side = FOREIGN_SIDE + cluster->servers_count;
    for (uint32_t i = 0; i < size; i++) {
        others[i] = cluster_add(cluster, role, emptiest_zone(cluster, role));
        others[i]->fate = FATE_FOREIGN;
        others[i]->label = "theirs";
        machine_set_side(&others[i]->machine, side);
        boot(cluster, others[i]);
    }
    /* cppcheck-suppress uninitvar ; it ignores the assertion about `size` */
    cluster_note(cluster, "  start another cluster of %s to %s", others[0]->machine.name,
                 others[size - 1]->machine.name);
    cluster_wait(cluster, ESTABLISHED_PERIODS);
    if (has_dead_member) {
        cluster_note(cluster, "  power off %s", others[--size]->machine.name);
        daemon_stop(others[size], MACHINE_OFF);
        cluster_wait(cluster, 30);
    }
    cluster_note(cluster, "  power off that cluster, and give %s the label of this one",
                 others[0]->machine.name);
    for (uint32_t i = 0; i < size; i++) {
        daemon_stop(others[i], MACHINE_OFF);
    }
    others[0]->fate = FATE_AWAY;
    others[0]->label = "ours";
    machine_set_side(&others[0]->machine, 0);
    act_start(cluster, others[0], DISK_KEPT);
}

/* Stopping. */

static bool leaves(const struct cluster *cluster, const struct server *server, enum stop stop) {
    const bool keeps_keys = cluster->shape.is_storage && server_is_owner(server);
    return stop == STOP_LEAVE || (stop == STOP_TERM && !keeps_keys);
}

static void shut_down(struct cluster *cluster, struct server *server, enum stop stop,
                      const char *remark) {
    static const char *const texts[] = {[STOP_TERM] = "stop",
                                        [STOP_KILL] = "kill",
                                        [STOP_POWER] = "power off",
                                        [STOP_LEAVE] = "leave"};
    struct machine *machine = &server->machine;
    cluster_note(cluster, "  %s %s%s", texts[stop], machine->name, remark);
    if (leaves(cluster, server, stop)) {
        const enum henge_status status = henge_node_leave(machine_node(machine), 0);
        ASSERT(status == HENGE_OK || status == HENGE_TIMEOUT);
        for (uint32_t ms = 0; ms < LEAVE_MS && !inspect_has_left(machine->node);
             ms += LEAVE_POLL_MS) {
            cluster_wait_ms(cluster, LEAVE_POLL_MS);
        }
    } else if (stop == STOP_TERM) {
        const enum henge_status status = henge_node_prepare_restart(machine_node(machine), 0);
        ASSERT(status == HENGE_OK || status == HENGE_TIMEOUT);
        cluster_wait_ms(cluster, PREPARE_RESTART_MS);
    }
    server->stopped_ns = cluster->fleet.now_ns;
    daemon_stop(server, stop == STOP_POWER ? MACHINE_OFF : MACHINE_IDLE);
}

void act_stop(struct cluster *cluster, struct server *server, enum stop stop) {
    shut_down(cluster, server, stop, "");
}

/* A cluster that has lost its majority may start over, and then drops all of its dead. */
static void note_death(struct cluster *cluster, struct server *server, enum fate fate) {
    server->fate = fate;
    if (!cluster_keeps_majority(cluster, 0, 0)) {
        for (uint32_t i = 0; i < cluster->servers_count; i++) {
            cluster->servers[i]->may_be_dropped |= server_is_dead(cluster->servers[i]);
        }
    }
    seeds_refresh(cluster);
}

void act_retire(struct cluster *cluster, struct server *server, enum stop stop) {
    const bool has_left = leaves(cluster, server, stop);
    /* Only a majority can make a leave known to every member that returns later. */
    const bool is_recorded =
        has_left && cluster_keeps_majority(cluster, server_is_owner(server), 0);
    shut_down(cluster, server, stop, " for good");
    server->may_be_dropped = has_left;
    if (is_recorded) {
        note_death(cluster, server, FATE_DEPARTED);
    } else {
        note_death(cluster, server, server_is_owner(server) ? FATE_LOST : FATE_REPLACED);
    }
}

void act_crash(struct cluster *cluster, struct server *server, enum stop stop) {
    ASSERT(!leaves(cluster, server, stop));
    shut_down(cluster, server, stop, " for a long time");
    note_death(cluster, server, FATE_AWAY);
}

/* The network. */

void act_isolate(struct cluster *cluster, struct server *server, bool is_suspended) {
    cluster_note(cluster, is_suspended ? "  suspend %s" : "  partition %s to the far side",
                 server->machine.name);
    if (is_suspended) {
        machine_suspend(&server->machine, true);
    } else {
        machine_set_side(&server->machine, 1);
    }
}

void act_reconnect(struct cluster *cluster) {
    cluster_note(cluster, "  reconnect and resume all members");
    for (uint32_t i = 0; i < cluster->servers_count; i++) {
        struct server *server = cluster->servers[i];
        struct machine *machine = &server->machine;
        if (machine->state == MACHINE_SUSPENDED) {
            machine_suspend(machine, false);
        } else if (machine->side == 1) {
            machine_set_side(machine, 0);
        } else {
            continue;
        }
        cluster->substitutes[server->role]++; /* as in act_start */
    }
    seeds_refresh(cluster);
}

void act_set_loss(struct cluster *cluster, uint32_t percent) {
    cluster_note(cluster, "the network loses %u%% of all datagrams", percent);
    cluster->fleet.links.loss_percent = percent;
}

void act_set_bandwidth(struct cluster *cluster, uint32_t bytes_per_s) {
    cluster_note(cluster, bytes_per_s > 0 ? "each link carries %u B/s" : "the links are fast again",
                 bytes_per_s);
    cluster->fleet.links.bytes_per_s = bytes_per_s;
}

void act_delay_gossip(struct cluster *cluster, uint32_t ms) {
    cluster_note(cluster, "the network delays gossip by %u ms", ms);
    cluster->fleet.links.gossip_delay_ms = ms;
}

void act_evict_dead(struct cluster *cluster, struct server *server) {
    struct henge_node *node = machine_node(&server->machine);
    struct henge_down_member *down = sim_zeroed(cluster->servers_count, sizeof(*down));
    size_t count = 0;
    down[0].size_bytes = sizeof(*down);
    enum henge_status status = henge_down_members_get(node, down, cluster->servers_count, &count);
    ASSERT(status == HENGE_OK && count <= cluster->servers_count);
    cluster_note(cluster, "  henge evict --dead%s on %s, which lists %zu",
                 henge_node_has_majority(node) ? "" : " --yes", server->machine.name, count);
    for (size_t i = 0; i < count; i++) {
        status = henge_node_evict(node, down[i].name);
        ASSERT(status == HENGE_OK || status == HENGE_NOT_FOUND);
    }
    free(down);
}
