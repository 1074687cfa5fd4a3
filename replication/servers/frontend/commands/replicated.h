/* replicated.h - runs the front end's operations on henge/replica.h, whatever the storage engine.
 *
 * Call replicated_execute on the shard's thread. Any thread may call the other functions. */
#ifndef REPLICATION_SERVERS_FRONTEND_COMMANDS_REPLICATED_H
#define REPLICATION_SERVERS_FRONTEND_COMMANDS_REPLICATED_H

#include "replication/servers/frontend/frontend.h"

#include <henge/replica.h>

enum { STREAM_MB_MAX = 1000000000 };

/* Implements struct engine's `execute`. Its tickets are those of henge_shard_cancel. */
enum admission replicated_execute(struct henge_shard *shard, struct submission *submission,
                                  struct slice key, struct slice value, struct time_limits limits);

/* These implement the functions of struct engine. `replica` is NULL without a topology store. */
void replicated_describe(const struct henge_replica *replica, struct buffer *text);
void replicated_config_get(const struct henge_replica *replica, struct slice name,
                           struct buffer *value);
const char *replicated_config_set(struct henge_replica *replica, struct slice name,
                                  struct slice value);
const char *replicated_repair(struct henge_replica *replica);
#endif
