/* store.h - the state that all threads share, and the job of each kind of thread.
 *
 * README.md shows how they fit together. */
#ifndef EXAMPLES_QUORUM_STORE_H
#define EXAMPLES_QUORUM_STORE_H

#include "disk.h"

#include <henge/henge.h>
#include <pthread.h>
#include <stdatomic.h>

/* The quorum stays at two even if the ring has fewer than three members. */
enum { REPLICAS = 3, QUORUM = 2 };

/* Why the member stops. */
enum ending { RESTARTING = 0, DRAINED, DISK_REFUSED };

/* Only the atomic fields change while the threads run. */
struct store {
    struct henge_node *node;
    struct henge_transfers *transfers; /* the mover polls it, and other threads only query it */
    struct disk disk;
    int listener;
    const char *token; /* that clients must present, or NULL */
    unsigned repair_interval_ms;
    bool is_restored; /* the operator has declared that the disk is outdated, and must be merged */

    atomic_bool is_stopping;
    _Atomic enum ending ending;
    atomic_bool has_been_complete; /* at some time since this process started */
    atomic_size_t copied_records;  /* by fetches and repairs */
};

/* One thread. It shares neither its reader nor its messenger, so it routes and sends without
 * locks. */
struct worker {
    struct store *store;
    const struct job *job;
    pthread_t thread;
    struct henge_reader *reader;
    struct henge_messenger *messenger;
    uintptr_t round;       /* see rpc.h */
    struct buffer scratch; /* for the records of one message */
};

/* Each of these runs until is_stopping is set. */
void http_run(struct worker *worker);    /* coordinates the requests of clients */
void replica_run(struct worker *worker); /* serves the requests of members */
void mover_run(struct worker *worker);   /* fetches and deletes ranges when henge says so */
void repair_run(struct worker *worker);  /* repairs missed writes, and drops old tombstones */

/* Creates the transfers that mover_run polls. Returns NULL if henge has refused the disk. */
struct henge_transfers *mover_create_transfers(const struct store *store);

/* Returns a socket for http_run. */
int http_listen(const struct henge_address *address);

/* Starts the operator interface, which may be NULL if the environment asks for none. */
struct henge_admin *admin_open(struct store *store, const struct henge_config *config,
                               const struct henge_log *log);
void admin_close(struct henge_admin *admin);

#endif
