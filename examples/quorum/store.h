/* store.h - the state that all threads share, and the job of each kind of thread.
 *
 * README.md shows how they fit together. */
#ifndef EXAMPLES_QUORUM_STORE_H
#define EXAMPLES_QUORUM_STORE_H

#include "changes.h"
#include "disk.h"

#include <henge/henge.h>
#include <pthread.h>
#include <stdatomic.h>

/* The quorum stays at two even if the ring has fewer than three members. */
enum { REPLICAS = 3, QUORUM = 2 };
enum { FETCHES_MAX = 8 };

/* Why the member stops. */
enum ending { RESTARTING = 0, DRAINED, DISK_REFUSED };

/* Only the atomic fields change while the threads run. */
struct store {
    struct henge_node *node;
    struct henge_transfers *transfers; /* the writer polls it, and other threads only query it */
    struct disk disk;
    struct mailbox *writer; /* takes the changes to commit */
    int listener;
    const char *token; /* that clients must present, or NULL */
    unsigned loops;
    unsigned repair_interval_ms;
    bool is_restored; /* the operator has declared that the disk is outdated, and must be merged */

    atomic_bool is_stopping; /* no thread starts new work */
    atomic_bool is_closing;  /* only the writer is left */
    _Atomic enum ending ending;
    atomic_bool has_been_complete; /* at some time since this process started */
    atomic_size_t copied_records;  /* by fetches and repairs */
};

/* One thread. It shares only its mailbox, so it routes, sends and reads without locks. */
struct worker {
    struct store *store;
    const char *name;
    void (*run)(struct worker *worker);
    pthread_t thread;
    struct mailbox mailbox;
    struct henge_reader *reader;
    struct henge_messenger *messenger;
    struct disk_reader disk;
    size_t rounds;         /* that are in progress: see rpc.h */
    struct buffer scratch; /* for the records of one message */
};

/* Each of these runs until the member stops, and its own work is done. */
void loop_run(struct worker *worker);   /* serves clients and members */
void writer_run(struct worker *worker); /* commits changes, and moves data when henge says so */
void repair_run(struct worker *worker); /* repairs missed writes, and drops old tombstones */

/* Makes the member stop. Any thread. */
void stop_member(struct store *store, enum ending ending);

/* Reads henge's settings, at the start and for `henge reload`. */
enum henge_status read_settings(void *context, struct henge_config *config, char *reason,
                                size_t bytes);

/* Starts the operator interface, which may be NULL if the environment asks for none. */
struct henge_admin *admin_open(struct store *store, const struct henge_config *config,
                               const struct henge_log *log);
void admin_close(struct henge_admin *admin);

#endif
