/* commands.h - the operator interface of henge/server.h: the meaning of `henge leave`, `drain` and
 * `activate` for a replica, combined with the application's own callbacks. */
#ifndef REPLICATION_ADMIN_REPLICA_SERVER_COMMANDS_H
#define REPLICATION_ADMIN_REPLICA_SERVER_COMMANDS_H

#include <henge/server.h>
#include <stdatomic.h>

struct commands {
    struct henge_admin_options given; /* by the application */
    struct henge_node *node;
    struct henge_replica *replica;
    uint32_t stop_timeout_ms;
    uint32_t added_readers;    /* to the readers_max that the application has set */
    _Atomic uint32_t replicas; /* of the topology; 0 until there is one */
};

/* Returns the options for henge_admin_open, which refer to `commands`. */
struct henge_admin_options commands_options(struct commands *commands);

#endif
