/* disk.h - the parts of the store of a process with a data directory, from the bottom up.
 *
 * disk.c describes how they work together. An int result is 0 or an error number. */
#ifndef REPLICATION_SERVERS_KV_DISK_H
#define REPLICATION_SERVERS_KV_DISK_H

#include "replication/servers/kv/kv.h"

#include <semaphore.h>

/* The log and the memtables also hold two kinds of control records, whose `time` is 0. */
enum control { REMOVAL = 0, IDENTITY = 1 }; /* their `writer` */

/* The parts of the structs that every version of kv reads. An IDENTITY has the rest as its key. */
enum {
    IDENTITY_BYTES = offsetof(struct store_identity, words),
    STATE_BYTES = offsetof(struct store_state, identity) + IDENTITY_BYTES
};

static inline bool record_is_control(const struct record *record, enum control control) {
    return record->time == 0 && record->writer == control;
}

/* The sizes that the free disk space allows. */
struct budget {
    uint64_t page_bytes;  /* that the tree can still allocate */
    size_t limit_bytes;   /* of a segment, at which writes wait for a checkpoint */
    size_t segment_bytes; /* from which the checkpoint of a small tree begins */
    size_t step_bytes;    /* of a checkpoint */
};

/* --- worker.c: a thread that runs one job at a time for the event loop --- */
struct worker {
    int (*job)(void *context);
    void *context;
    int wake_fd; /* written to when a job ends */
    int error;
    bool is_busy;
    sem_t start, done;
};

int worker_open(struct worker *worker, void *context, int wake_fd);
void worker_start(struct worker *worker, int (*job)(void *context));
/* Returns the job's result, 0 if there is no job, or EINPROGRESS if it has not ended. */
int worker_finish(struct worker *worker, bool waits);

/* --- log.c: the write-ahead log --- */
enum { LOG_AREA_BYTES = 256 * 1024 * 1024 }; /* bounds a memtable, and the time of a replay */

typedef void (*log_visitor)(void *context, const struct record *record);

struct log *log_open(const char *path, int wake_fd);     /* NULL: see errno */
bool log_has_space(const struct log *log, size_t bytes); /* for a record of this size */
void log_add(struct log *log, const struct record *record);
/* Like log_add, but the log's thread copies the record, so it must stay valid until it is synced.
 * If its memtable drops it earlier, pass the entry to log_retire. */
void log_refer(struct log *log, const struct record *record);
void log_retire(struct log *log, struct entry *entry); /* frees it after the open batch */
size_t log_bytes(const struct log *log);  /* of the current segment, including unsynced records */
uint64_t log_seed(const struct log *log); /* identifies the current segment */
uint64_t log_file_bytes(const struct log *log); /* that the file system has allocated */
/* Starts to write the added records. One sync at a time. With `seals`, later records go to a new
 * segment, which overwrites the previous one, and each area releases its unused blocks beyond
 * kept_bytes. */
void log_sync(struct log *log, bool seals, size_t kept_bytes);
int log_finish(struct log *log, bool waits);     /* as worker_finish */
int log_restart(struct log *log, uint64_t seed); /* empties the log */
bool log_is_unused(const struct log *log);       /* the file has never held a record */
bool log_is_basic(const struct log *log);        /* every version of kv can read it */
/* Visits the records of the segment that follows the checkpoint with this seed. If that segment is
 * sealed, the next one becomes current, and the caller visits it with log_replay. EBADMSG: synced
 * records are missing or damaged. ESTALE: the log does not follow that checkpoint. */
int log_recover(struct log *log, uint64_t seed, log_visitor visit, void *context);
/* Visits the synced records of the current segment, and drops the others. Fails like
 * log_recover. */
int log_replay(struct log *log, log_visitor visit, void *context);
/* Visits the intact batches in a copy of the file that follow the checkpoint with this seed, which
 * is 0 if it is unknown. Returns false if some may be missing. */
bool log_salvage(struct slice file, uint64_t seed, log_visitor visit, void *context);

/* --- files.c: errors --- */
int files_open(const char *directory); /* locks it and returns its descriptor; call it first */
/* These exit with an explanation. */
[[noreturn]] void files_reject(const char *problem);
void files_check(int error);
void files_check_log(int error); /* of log_recover or log_replay */
void files_check_hash(const struct store *store);
void files_report(int error); /* explains a failed write, without exiting */
bool files_are_full(int error);

/* --- tree.c: the LMDB file. Its functions exit if the file is unusable. --- */
struct tree *tree_open(const char *directory, size_t map_bytes, struct store_state *state_out);
/* Adds checksums to the records of earlier versions. After a failure, the tree is still usable. */
int tree_migrate(struct tree *tree, const struct store *store, const struct budget *budget);

struct tree_scan {
    uint64_t hash, last; /* `hash` advances to that of each record */
    bool needs_values;   /* otherwise they are not verified */
    bool has_cursor;
    uint32_t index; /* of the next record among those with this hash */
};

/* The event loop reads a snapshot, which tree_refresh renews. Records are valid until then. These
 * return NULL if there is no record, or if they set *damage or need tree_rebuild. Without
 * needs_value, the value of a large record is not verified. */
const struct record *tree_find(struct tree *tree, uint64_t hash, struct slice key, bool needs_value,
                               struct damage *damage);
const struct record *tree_step(struct tree *tree, struct tree_scan *scan, struct damage *damage);
void tree_refresh(struct tree *tree);
bool tree_is_broken(const struct tree *tree); /* a read has found damage in LMDB's structure */
/* Replaces the file with a copy of its intact records. Reads then report the others as damaged. Not
 * during a step. */
void tree_rebuild(struct tree *tree, int directory_fd, size_t step_bytes);

struct tree_space {
    struct store_state state;
    uint64_t file_bytes, free_bytes; /* of all pages, and of the free ones */
    uint64_t usable_bytes; /* of the free pages in runs as long as recent records have needed */
    uint64_t hole_bytes;   /* an estimate of what deletions have vacated within the other pages */
};

const struct tree_space *tree_space(const struct tree *tree); /* of the snapshot */

/* The progress of writing a memtable to the tree. */
struct checkpoint {
    struct table *table;
    struct store_state state; /* committed with the last step */
    size_t bucket;            /* the next one; STORE_BUCKETS once it is complete */
    uint64_t hash;            /* the next one within it, because a hash tag can fill a bucket */
    size_t step_bytes;
    struct damage damage; /* that has failed the last step */
};

/* Commits one step, on any thread. LMDB may reuse the pages of all but the latest snapshot, so call
 * tree_refresh after each step, and never during one. */
int tree_write(struct tree *tree, struct checkpoint *checkpoint);
/* Durably erases the damaged records of a range, and renews the snapshot. Not during a step. */
int tree_discard(struct tree *tree, uint64_t first, uint64_t last);

/* --- totals.c: the counts of keys and bytes --- */
/* Sets the totals to those of the tree with up to two memtables on top. */
void totals_count(struct tree *tree, struct store_state *state, struct table *table,
                  struct table *older);
/* Call it for each record or REMOVAL that enters the memtable. `old` may be NULL. */
void totals_replace(struct store *store, uint64_t hash, const struct record *old,
                    const struct record *record);
void totals_begin_write(struct store *store, size_t records); /* of a merge; may find damage */
/* Like store_put, for a record with henge_record.is_newest. */
bool totals_put_newest(struct store *store, uint64_t hash, const struct record *record);

/* --- space.c: the disk space --- */
struct files {
    struct tree *tree;
    struct log *log;
    int directory_fd;
    size_t map_bytes;
    uint64_t largest_bytes; /* an upper bound on the size of a stored record */
};

void space_scan(struct files *files); /* finds the largest record of the tree */
void space_note(struct files *files, const struct record *record); /* call it for each new one */
struct budget space_budget(const struct files *files);
/* These take the progress of a checkpoint. They return the size of the segment at which writes wait
 * for it, and the size of its next step. */
uint64_t space_earned_bytes(const struct budget *budget, size_t buckets_written);
size_t space_step_bytes(const struct files *files, const struct budget *budget,
                        size_t buckets_written);
/* Implements henge's measure_space. record_bytes includes the memtables. */
void space_measure(struct files *files, uint64_t record_bytes, struct henge_space *space);
#endif
