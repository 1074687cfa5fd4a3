/* workers.h - the threads of henge/server.h, one for each shard.
 *
 * A worker opens its storage, polls its shard, and closes the storage. All workers finish one of
 * these phases before any begins the next, because a shard's callbacks may use the other storages.
 * One thread at a time may call these functions. */
#ifndef REPLICATION_ADMIN_REPLICA_SERVER_WORKERS_H
#define REPLICATION_ADMIN_REPLICA_SERVER_WORKERS_H

#include <henge/server.h>
#include <pthread.h>

struct workers;

/* Starts the threads, and waits until they have opened their storages, which go to storages_out.
 * Sets *workers_out even after a failure, if there is anything to close. */
enum henge_status workers_open(const struct henge_server_options *options, const char *data_dir,
                               uint32_t count, struct henge_storage *storages_out,
                               struct workers **workers_out, char reason[HENGE_REASON_BYTES]);
/* The directory of a shard's storage. It is valid until workers_close. */
const char *workers_directory(const struct workers *workers, uint32_t index);
/* Lets them poll. Worker 0 calls `polled` after each poll. */
void workers_run(struct workers *workers, struct henge_replica *replica,
                 void (*polled)(void *context), void *context);
/* Waits until every shard has stopped, and returns the status of their last polls. */
enum henge_status workers_wait(struct workers *workers);
/* Closes the storages, and frees the workers, which must not be polling. `workers` may be NULL. */
void workers_close(struct workers *workers);

/* Starts a thread that receives only the signals that it causes itself. Returns an errno. */
int thread_start(pthread_t *thread_out, const char *name, void *(*run)(void *), void *argument);

#endif
