/* tools/sim/history/cluster/actions.h - what an operator or a fault does to a single server. Each
 * action notes itself in the story, and updates the record of the truth (cluster.h). */
#ifndef TOOLS_SIM_HISTORY_CLUSTER_ACTIONS_H
#define TOOLS_SIM_HISTORY_CLUSTER_ACTIONS_H

#include "tools/sim/history/cluster/daemon.h"

enum stop {
    STOP_TERM,  /* SIGTERM, after which an owner with the storage policy does not leave */
    STOP_KILL,  /* SIGKILL */
    STOP_POWER, /* the machine goes silent */
    STOP_LEAVE  /* `henge leave` */
};

/* What a restarted server finds. */
enum disk {
    DISK_KEPT,
    DISK_MOVED, /* its files, at a new address */
    DISK_WIPED,
    DISK_NEW,     /* a new machine: no files, and a new address */
    DISK_RESTORED /* the files of act_back_up */
};

/* Starts the members that the cluster's shape lists, and waits until it is established. */
void act_found(struct cluster *cluster);
/* Starts a server with a new name. */
struct server *act_add(struct cluster *cluster, enum role role, const char *zone, uint32_t side);
/* The zone that has the fewest members of this role. */
const char *emptiest_zone(const struct cluster *cluster, enum role role);
/* Starts a member that is stopped, or a server that is away. */
void act_start(struct cluster *cluster, struct server *server, enum disk disk);
/* Stops a member that will be restarted shortly. */
void act_stop(struct cluster *cluster, struct server *server, enum stop stop);
/* Stops a member for good. */
void act_retire(struct cluster *cluster, struct server *server, enum stop stop);
/* The member is away until it is started again. */
void act_crash(struct cluster *cluster, struct server *server, enum stop stop);
void act_back_up(struct cluster *cluster, struct server *server);
/* Replaces the files of a stopped server with those of act_back_up. */
void act_restore(struct server *server);
/* Runs another cluster of this size for a while, shuts it down, and starts one of its machines in
 * this cluster, with its data directory. */
void act_import(struct cluster *cluster, enum role role, uint32_t size, bool has_dead_member);

/* Partitions the member from side 0, or suspends it, until act_reconnect. */
void act_isolate(struct cluster *cluster, struct server *server, bool is_suspended);
/* Ends all partitions and suspensions. */
void act_reconnect(struct cluster *cluster);
void act_set_loss(struct cluster *cluster, uint32_t percent);
/* See struct link_quality. 0 ends these faults too. */
void act_set_bandwidth(struct cluster *cluster, uint32_t bytes_per_s);
void act_delay_gossip(struct cluster *cluster, uint32_t ms);
/* Runs `henge evict --dead --yes` there. */
void act_evict_dead(struct cluster *cluster, struct server *server);

#endif
