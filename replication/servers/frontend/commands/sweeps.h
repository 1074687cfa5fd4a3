/* sweeps.h - KEYS, FLUSHDB and FLUSHALL, which scan all keys of the cluster.
 *
 * They are not atomic: like a scan, they cover every key that exists throughout. They run on the
 * session's thread, as tasks. */
#ifndef REPLICATION_SERVERS_FRONTEND_COMMANDS_SWEEPS_H
#define REPLICATION_SERVERS_FRONTEND_COMMANDS_SWEEPS_H

#include "replication/servers/frontend/frontend.h"

void sweeps_keys(struct session *session, const struct command *command);
void sweeps_flush_keys(struct session *session, const struct command *command);
void sweeps_flush_scripts(struct session *session,
                          const struct command *command); /* SCRIPT FLUSH */
#endif
