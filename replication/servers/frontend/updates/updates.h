/* updates.h - the commands that read and write a key in one step, on its primary.
 *
 * The update function runs on any shard's thread. Its commands, arguments and codes are sent
 * between members, so their meanings must never change. */
#ifndef REPLICATION_SERVERS_FRONTEND_UPDATES_UPDATES_H
#define REPLICATION_SERVERS_FRONTEND_UPDATES_UPDATES_H

#include "replication/servers/frontend/frontend.h"

#include <henge/replica.h>

/* The update function of struct henge_replica_options. Returns an enum update_code. */
uint32_t replicated_update(void *context, struct henge_update *update);
#endif
