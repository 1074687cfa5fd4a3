/* worker.h - the thread that makes the library calls which may block, so that the main thread never
 * waits.
 *
 * It runs the requests that change the node one after the other, so that two such calls never meet
 * in HENGE_BUSY. Between them it joins the cluster (background_join.h), maintains the node
 * (henge_node_maintain, after 1, 2, 4, ... and at last every 16 seconds), and writes one file.
 *
 * The main thread owns a worker and calls all of these functions. */
#ifndef ADMIN_SUPPORT_WORKER_H
#define ADMIN_SUPPORT_WORKER_H

#include "admin/support/background_join.h"

#include <henge/henge.h>
#include <jansson.h>
#include <stdatomic.h>
#include <stdint.h>

enum { WORKER_JOBS_MAX = 32 };

struct worker;

/* What only some requests need; either may be NULL. */
struct worker_parts {
    struct reload *reload;
    struct application *application;
};

/* What the functions that run in the worker's thread work on. */
struct worker_context {
    struct henge_node *node;
    struct worker_parts parts;
    struct background_join join;
    bool has_left;           /* by a `leave` request, and not joined again */
    atomic_bool is_stopping; /* a call that may take long must return soon once this is true */
};

/* Carries out a request and returns the reply. */
typedef json_t *worker_function(struct worker_context *context, const json_t *request);

/* Starts the thread, which joins the seeds of `config`, unless an application has done that. Node
 * and config must outlive it. `config` and `parts` may be NULL. Returns NULL without a thread or
 * memory. */
struct worker *worker_start(struct henge_node *node, const struct henge_config *config,
                            const struct worker_parts *parts);

/* Ends the thread after the call it is in. Its replies can still be taken. */
void worker_halt(struct worker *worker);

/* Halts and frees the worker, and drops the jobs that have not begun. True if the node
 * has left the cluster by a request. */
bool worker_stop(struct worker *worker);

/* Queues a request of this client (a copy is made). False if WORKER_JOBS_MAX are waiting, including
 * those whose replies have not been taken. */
bool worker_submit(struct worker *worker, uint64_t client, worker_function *run,
                   const json_t *request);

/* A descriptor that is readable while replies wait. */
int worker_fd(const struct worker *worker);

/* Takes the next reply and its client. False if there is none. */
bool worker_next(struct worker *worker, uint64_t *client_out, json_t **reply_out);

enum worker_file { WORKER_FILE_FORMER, WORKER_FILE_KNOWN, WORKER_FILE_COUNT };

/* Writes the document, which it takes over, to the file soon, at the latest in worker_stop. A newer
 * document replaces one for the same file that has not been written yet. A failed write is retried
 * at each maintenance. */
void worker_save(struct worker *worker, enum worker_file which, const char *path, json_t *document);

/* Maintains the node soon, out of turn. */
void worker_maintain(struct worker *worker);

#endif
