/* backend.h - where the engine's requests are executed.
 *
 * standalone.c implements this with the local table alone, and cluster.c with henge. The other
 * files are the same for both. */
#ifndef EXAMPLES_CACHE_BACKEND_H
#define EXAMPLES_CACHE_BACKEND_H

#include "record.h"

#include <stdatomic.h>

struct backend; /* the part that belongs to one event loop */
struct command; /* of a client */

/* --- The main thread calls these, in this order. The event loops run during the second. --- */

void backend_start(void);
/* Returns when is_stopping has been set, which it may do itself. */
void backend_run(void);
void backend_stop(void);

/* --- An event loop calls these. --- */

struct backend *backend_open(void);
uint64_t backend_hash(const struct record *record);

/* Takes over a GET or a WRITE. It calls command_finish now, or in a later backend_poll. */
void backend_submit(struct backend *backend, uint64_t hash, struct record *request,
                    struct command *command);

/* Call the first before sleeping for at most the milliseconds that it returns. Call the second if
 * that was 0, or if the descriptor, which may be -1, is readable. */
int backend_flush(struct backend *backend);
void backend_poll(struct backend *backend);
int backend_fd(const struct backend *backend);

/* Call it when all commands have finished. It may block for some seconds. */
void backend_close(struct backend *backend);

/* --- The engine provides these. --- */

extern struct table *table;
extern atomic_bool is_stopping;

/* Takes over the result, which is NULL if the request has failed. */
void command_finish(struct command *command, struct record *result);

/* Returns an environment variable from 1 to `max`, or exits. */
unsigned number_setting(const char *name, unsigned default_value, unsigned max);

#endif
