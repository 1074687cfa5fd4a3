/* readiness_state.h - whether this member may answer requests, and in which
 * epoch. Only the thread that polls the topology uses it.
 *
 * The roster says what the cluster knows about a member. Readiness is the member's own side of it:
 * whether that entry really describes this process and this disk. */
#ifndef REPLICATION_LIB_TOPOLOGY_MEMBER_READINESS_STATE_H
#define REPLICATION_LIB_TOPOLOGY_MEMBER_READINESS_STATE_H

#include "base/log_pace.h"
#include "core/background/offload.h"
#include "replication/lib/topology/member/member_file.h"

/* Every poll checks these in order, and stops at the first that applies. */
enum readiness_state {
    /* The record came from data_dir, and no other member is known to be in the same cluster. */
    READINESS_UNCONFIRMED = 0,
    /* Likewise, but most members that this one sees are in another cluster. */
    READINESS_FOREIGN,
    /* The record names this disk as empty, and the application has yet to set its records aside. */
    READINESS_OLD_RECORDS,
    /* The record does not name this disk. */
    READINESS_UNRECORDED,
    /* It names this disk but not this run, so it may be too old to reveal a rollback. */
    READINESS_VETTING,
    /* The member answers requests in ready_epoch, once that includes the recording of its disk. */
    READINESS_READY
};

/* NAME.topology in data_dir. In any state, it is also rewritten for each new epoch. */
enum member_file_state {
    MEMBER_FILE_SAVED = 0,
    MEMBER_FILE_OUTDATED, /* the disk's identity has changed since */
    MEMBER_FILE_FAILING   /* the last save has failed */
};

/* Writes and syncs that file. */
struct save_job {
    struct offload offload;
    struct service_env *env;
    struct member_file content;
    uint64_t epoch;
    int error; /* an errno; 0: it was saved */
};

struct readiness {
    enum readiness_state state;
    bool is_from_data_dir; /* the record is, and no epoch has named this run yet */
    bool is_imported;      /* the record that data_dir had at the start was */
    uint64_t trust_ns;     /* when READINESS_VETTING ends for a disk with data; 0: not set */
    struct log_pace foreign_log;

    /* An epoch is synced, then quiesced, and then ready. */
    uint64_t synced_epoch;
    uint64_t awaited_epoch,
        awaited_ns;                  /* a synced epoch whose grace period is running, and since */
    uint64_t quiesced_epoch;         /* synced, and no older view is held */
    uint64_t ready_epoch;            /* 0 unless the state is READINESS_READY */
    uint64_t run_epoch;              /* the first that names this run and disk, or 0 */
    uint64_t refill_epoch;           /* as in the status */
    uint64_t confirmed_refill_epoch; /* whose old records the application has set aside */

    enum member_file_state file;
    struct save_job save;
    uint64_t failed_ns, save_ns; /* while it is failing: since when, and when to retry */
    bool is_save_failing;        /* for unsaved_files_note */
    struct log_pace save_log;
    struct lock_file directory; /* from member_directory_hold */

    /* identity.c */
    struct disk_identity identity;
    uint64_t run, previous_run; /* as in the report */
    uint64_t opened_epoch;      /* what data_dir had at the start; 0 once this run has been up */
    uint64_t vouched_epoch;     /* the same, or the last that this process has reported as synced */
    uint64_t considered_epoch, vouch_ns; /* for that report, and when the next one may follow */
};

/* Returns true while a new identity is on its way to the disk. Neither the coordinators nor the
 * application's storage may learn of it earlier, because the member would forget it in a crash. */
static inline bool readiness_is_saving_identity(const struct readiness *readiness) {
    return readiness->file == MEMBER_FILE_OUTDATED && readiness->save.offload.is_pending;
}

/* Returns whether the application may be told to fetch or delete ranges. In the earlier states,
 * that could destroy another cluster's data, or the last copy of this one's. */
static inline bool readiness_allows_moves(const struct readiness *readiness) {
    return readiness->state > READINESS_OLD_RECORDS;
}

#endif
