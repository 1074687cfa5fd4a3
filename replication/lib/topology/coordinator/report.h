/* replication/lib/topology/coordinator/report.h - what a member reports to the coordinators, by
 * gossip.
 *
 *     henge.topology = CLUSTER DISK RUN PREVIOUS_RUN ARRIVED CAUGHT_UP PROGRESS FLAGS STORE [FORK]
 *
 * Optional parts follow if they fit: " +SYNCED" or, in gossip mode, " #DIGEST". A replica with
 * existing records adds " &CONTENTS" and, in gossip mode, " @BALANCE". A member that has
 * lowered a memory limit appends " =BYTES,POINTS,MEMBERS". The byte counts " *GAINED" and
 * " ~RECOVERED" come last, because they are only displayed.
 *
 * The fields are hexadecimal numbers, and a reader ignores any that follow. Every change of a
 * report is gossiped to all members, so a member rate-limits the changes that occur in every epoch.
 * Any thread. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_REPORT_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_REPORT_H

#include "henge/topology.h"

#define TOPOLOGY_REPORT_KEY "henge.topology"
enum { TOPOLOGY_REPORT_BYTES = 128 };
/* All members together report a synced epoch at most a hundred times per second. In a larger
 * roster, only the members that share a range with a down owner report it. */
enum { REPORT_PACE_MS_PER_MEMBER = 10, REPORT_SMALL_ROSTER = 64 };

/* The limits that can keep the record from growing. */
enum topology_limit {
    LIMIT_NONE = 0,
    LIMIT_BYTES,   /* ring.installed_bytes_max */
    LIMIT_POINTS,  /* ring.points_max */
    LIMIT_MEMBERS, /* members_max */
    LIMIT_STORE    /* HENGE_TOPOLOGY_RECORD_BYTES_MAX, which is not a setting */
};

struct topology_report {
    uint64_t cluster_id; /* of the record that the member holds, or 0 */
    uint64_t disk_id;    /* not 0; a new disk_id needs a new run */
    uint64_t run;        /* not 0, and never reused */
    /* The last run other than `run` that the member has seen recorded under its name, or 0. A run
     * is recorded only in place of this one. That makes an outdated report harmless, and gives a
     * disk restored from a backup the chance to notice a run that it does not know. */
    uint64_t previous_run;
    uint64_t arrived_epoch;   /* the change_epoch for which its pending ranges have arrived */
    uint64_t caught_up_epoch; /* the status_epoch for which it has caught up or refilled */
    uint64_t fork_epoch;      /* the last epoch seen in two versions, or 0 */
    uint64_t synced_epoch;    /* an epoch that this run has synced to a complete disk, or 0 */
    uint64_t gained_bytes;    /* fetched for the change in progress; 0 if it does not count them */
    uint64_t recovered_bytes; /* the same, for catching up and refilling */
    /* See struct existing_records. `balance` includes the fingerprint of the member's ring. */
    uint64_t contents, balance;
    uint32_t digest;  /* in gossip mode: of the ring that transfers have saved */
    uint8_t replicas; /* in gossip mode: the application's option, or 0 */
    uint8_t progress; /* of its fetches, 0..100 */
    bool is_moving;   /* in gossip mode: it still moves or examines its data */
    bool is_blank;    /* in gossip mode: a replica of a new cluster, whose storage is empty */
    bool has_store;
    bool has_no_data;              /* as in its options */
    bool has_old_records;          /* its disk is new to the topology, but may not be blank */
    bool knows_steps;              /* its topology.steps */
    bool may_propose;              /* from struct coordinator_output */
    enum henge_store_health store; /* likewise */
    enum topology_limit exceeded;  /* likewise */
    bool lacks_space;              /* likewise */
    uint32_t limits[LIMIT_STORE];  /* by enum topology_limit; 0: the member has not lowered it */
};

/* Returns the name of the setting. */
const char *topology_limit_name(enum topology_limit limit);

void topology_report_write(const struct topology_report *report,
                           char text_out[TOPOLOGY_REPORT_BYTES]);
/* Returns false and zeroes the report if `text` is NULL or malformed. */
bool topology_report_read(const char *text, struct topology_report *report_out);

#endif
