/* cluster.h - `henge cluster`: N real daemons on this machine, for trying things.
 *
 * All files of a cluster are in one private directory:
 *
 *     cluster.json   how the daemons are started: henged's path, their names and zones, extra flags
 *     key            the cluster's key file
 *     topology       the store of a managed topology, with its .lock and .tmp
 *     nK.sock        control socket      nK.pid      its pid, for `kill $(cat n1.pid)`
 *     nK.log         its log             nK.data     its data_dir, so that generations rise
 *     nK.process     "PID START", with START as in /proc/PID/stat
 *
 * A pid may be in use by another process after a reboot; pid and start time together identify one
 * process. A command that changes the cluster holds a lock (flock) on the directory. Early 0.1.0
 * builds wrote "PID START" to nK.pid: such clusters are still found. */
#ifndef TOOLS_HENGE_CLUSTER_CLUSTER_H
#define TOOLS_HENGE_CLUSTER_CLUSTER_H

#include "admin/common/reason.h"
#include "admin/control/path.h"
#include "tools/henge/cli/verbs.h"

#include <argp.h>
#include <henge/address.h>
#include <henge/config.h>
#include <jansson.h>
#include <limits.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

enum { CLUSTER_DAEMONS_MAX = 200, CLUSTER_FILE_BYTES = 256 };

struct cluster_daemon {
    char name[HENGE_NAME_BYTES];
    char zone[HENGE_LABEL_BYTES];
    pid_t pid; /* 0: not started */
    uint64_t start_ticks;
    int ready_fd; /* while it starts; -1 otherwise */
};

struct cluster {
    char dir[CONTROL_PATH_BYTES];
    int lock_fd; /* -1: not held */
    char henged[PATH_MAX];
    json_t *flags; /* a list of texts: extra flags for every daemon */
    size_t count;
    struct cluster_daemon daemons[CLUSTER_DAEMONS_MAX];
};

/* ---- directory.c: the files ---- */

struct cluster *cluster_create(const char *dir); /* NULL without memory */
void cluster_destroy(struct cluster *cluster);
/* Reads cluster.json and the pid files. False with the reason, which is empty if there is no
 * cluster in the directory. */
bool cluster_load(struct cluster *cluster, struct reason *reason);
bool cluster_save(const struct cluster *cluster, struct reason *reason);
bool cluster_lock(struct cluster *cluster, struct reason *reason);
/* The path of a daemon's file: suffix "sock", "pid", "process", "log" or "data". */
const char *cluster_file(const struct cluster *cluster, const char *name, const char *suffix,
                         char path_out[CLUSTER_FILE_BYTES]);
/* Removes the files of the cluster, and the directory if it is empty then. */
void cluster_remove(struct cluster *cluster);
/* Prints the last lines of a daemon's log. */
void cluster_log_tail(const struct cluster *cluster, const struct cluster_daemon *daemon,
                      FILE *out);
/* Whether the daemons initialize a managed topology by themselves. */
bool cluster_is_managed(const struct cluster *cluster);
struct cluster_daemon *cluster_find(struct cluster *cluster, const char *name);

/* ---- processes.c: the daemons as processes ---- */

bool cluster_is_running(const struct cluster_daemon *daemon);
size_t cluster_running_count(const struct cluster *cluster);
/* Starts the daemon; `join` is the value of its --join, or "". */
bool cluster_spawn(struct cluster *cluster, struct cluster_daemon *daemon, const char *join,
                   struct reason *reason);
/* Waits until all daemons that were started have written "ready". */
bool cluster_wait_ready(struct cluster *cluster, uint64_t deadline_ms, struct reason *reason);
/* True if the daemon has ended by the deadline. */
bool cluster_wait_gone(const struct cluster_daemon *daemon, uint64_t deadline_ms);
/* Sends SIGTERM to all daemons, and SIGKILL to those that still run after `timeout_ms`. */
void cluster_stop_all(struct cluster *cluster, unsigned timeout_ms);
/* Finds henged in this program's directory, or else in PATH. */
void cluster_find_henged(char path_out[PATH_MAX]);

/* Set by the first SIGINT or SIGTERM after cluster_signals_catch. */
extern volatile sig_atomic_t cluster_is_interrupted;
void cluster_signals_catch(void);

/* ---- status.c: what the daemons see ---- */

/* One daemon, as --json shows it, and "ring_pending":
 *
 *     {"name","zone","state","control","log","pid","address","transport","members_alive",
 *      "members_suspect","members_dead","members_left","generation","view","ring_version",
 *      "ring_fingerprint","view_fingerprint","agreement"}
 *
 * A managed cluster adds "epoch", and its ring is pending until all running members are up.
 * The state is "up", "down" or, if it runs but does not answer, "mute". */
json_t *cluster_row(const struct cluster *cluster, const struct cluster_daemon *daemon);
/* The rows of all. */
json_t *cluster_rows(const struct cluster *cluster);
/* True if every running daemon answers and sees all of them ALIVE and none SUSPECT, and all have
 * the same ring and the same list of members. */
bool cluster_is_agreed(const json_t *rows);
const char *cluster_agreement_text(const json_t *rows);
/* Waits for agreement until the deadline or a signal. Returns the last rows. */
json_t *cluster_wait_agreed(const struct cluster *cluster, uint64_t deadline_ms);
/* The time of the last event of any daemon, in ms since 1970; 0 if unknown. After they have agreed,
 * this is when they did. */
uint64_t cluster_last_change_ms(const struct cluster *cluster);
/* Prints at most `most` daemons, preferring those whose answers differ from the majority. Returns
 * the number of lines. */
size_t cluster_table_print(const json_t *rows, size_t most, FILE *out);
/* {"dir","agreed","daemons": rows}; takes the rows over. */
json_t *cluster_json(const struct cluster *cluster, json_t *rows);
/* Shows the daemons until SIGINT or SIGTERM: as a table that is redrawn on a terminal, else as one
 * line per change. */
void cluster_watch(const struct cluster *cluster);

/* ---- options.c: what all commands share ---- */

/* Reads the value of --dir. */
void cluster_dir_parse(char dir_out[CONTROL_PATH_BYTES], const char *argument,
                       struct argp_state *state);
/* cluster_create for this directory, or for the default one if it is "". NULL after an error
 * message. */
struct cluster *cluster_at(const char *dir);

/* ---- up.c ---- */

verb_function cluster_up; /* `henge cluster up` */

#endif
