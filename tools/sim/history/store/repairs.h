/* tools/sim/history/store/repairs.h - the steps of which the outages of a quorum store consist:
 * faults that strike without regard to ok-to-stop, and what the operator does about them. */
#ifndef TOOLS_SIM_HISTORY_STORE_REPAIRS_H
#define TOOLS_SIM_HISTORY_STORE_REPAIRS_H

#include "tools/sim/history/cluster/actions.h"
#include "tools/sim/history/store/store.h"

enum {
    OUTAGE_MEMBERS_MAX = 8,
    DEATH_PERIODS = 20,     /* to be declared dead, also under packet loss */
    WRITE_PERIODS = 25,     /* for clients to write or delete in most keys */
    COLLECTION_PERIODS = 80 /* for keep_ms to pass, and engines to drop the tombstones */
};

/* What a strict store must do with an old disk. */
enum admission { MUST_ADMIT, MAY_REFUSE, MUST_REFUSE };

/* From here until the next review, keys may lack a quorum. */
void step_begin_outage(struct cluster *cluster, const char *title);
/* Judges what can be read, and then calls step_bring_back. */
void step_end_outage(struct cluster *cluster);
void step_wait_up_to(struct cluster *cluster, uint32_t periods);

void step_crash(struct cluster *cluster, struct server *server);
/* Crashes, partitions or suspends the member, until step_bring_back. */
void step_take_down(struct cluster *cluster, struct server *server);
/* In half of the cases, does that to a random member. */
void step_maybe_take_down(struct cluster *cluster, const struct server *except);
/* Its engine stops polling until step_bring_back restarts it. */
void step_hang(struct cluster *cluster, struct server *server);
/* Reconnects all members, and starts those that are away, with their disks. */
void step_bring_back(struct cluster *cluster);
/* Restarts these members with their disks, and judges what can be read afterwards. */
void step_restart(struct cluster *cluster, struct servers servers);
/* In some cases, restarts one or all of the members on side 0. */
void step_disturb(struct cluster *cluster);
/* Lets the members' memory of the dead expire, while they are all suspended. */
void step_skip_hours(struct cluster *cluster);

/* Evicts a member that is down, once it has been declared dead. */
void step_evict(struct cluster *cluster, struct server *server);
/* Waits until these members have refilled their empty disks, and gives up their previous ones if
 * disks_missing asks for that. */
void step_give_up_missing_disks(struct cluster *cluster, const struct servers *empty);
/* Runs `henge give-up` for one member, if disks_missing is raised once the others have returned. */
void step_give_up_if_missing(struct cluster *cluster, const struct server *empty);
/* Waits until a member that is down has lost its place, or the removal delay is well over. */
void step_await_removal(struct cluster *cluster, const struct server *server);
/* Waits until the ranges of a dead member that has a substitute are refilled. Returns false if that
 * took an eviction, because the storage policy would not remove it. */
bool step_await_refill(struct cluster *cluster, struct server *server);
/* Starts a stopped member whose disk, with these rows, is a snapshot or was refused. The operator
 * either erases the rows or vouches for them. */
void step_declare_disk(struct cluster *cluster, struct server *server, const struct row *rows);
/* Boots a machine that is no longer an owner with its old disk, and perhaps crashes it while it
 * deletes. If the disk is refused, step_declare_disk follows. */
void step_boot_old_disk(struct cluster *cluster, struct server *server, enum admission admission);
/* The two halves of that. */
void step_boot(struct cluster *cluster, struct server *server);
void step_admit(struct cluster *cluster, struct server *server, enum admission admission);

#endif
