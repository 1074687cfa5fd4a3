/* replicated.h - runs the front end's operations on henge/replica.h, whatever the storage engine.
 *
 * Each worker thread has one struct submitter, for its shard. The other functions may be called on
 * any thread. */
#ifndef EXAMPLES_FRONTEND_REPLICATED_H
#define EXAMPLES_FRONTEND_REPLICATED_H

#include "examples/frontend/frontend.h"

#include <henge/replica.h>

enum { STREAM_MB_MAX = 1000000000 };

struct submitter {
    struct henge_shard *shard;
    struct buffer backlog; /* operations that the shard had no capacity for, in order */
};

/* Starts an operation, as struct engine's `execute` does. Returns false if it has to wait in the
 * backlog, which counts toward its timeout. */
bool submitter_execute(struct submitter *submitter, enum operation_kind kind, struct slice key,
                       struct slice value, uint32_t timeout_ms, operation_done done, void *context);
/* Call this after each henge_shard_poll. Returns true if the shard should be polled again. */
bool submitter_retry(struct submitter *submitter);

/* The update function of struct henge_replica_options: SET NX and the increments. */
uint32_t replicated_update(void *context, struct henge_update *update);

/* These implement the functions of struct engine. `replica` is NULL without a topology store. */
void replicated_describe(const struct henge_replica *replica, struct buffer *text);
void replicated_config_get(const struct henge_replica *replica, struct slice name,
                           struct buffer *value);
const char *replicated_config_set(struct henge_replica *replica, struct slice name,
                                  struct slice value);
const char *replicated_repair(struct henge_replica *replica);
#endif
