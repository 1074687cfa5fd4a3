/* standalone.h - a server that has no cluster settings runs as one durable member. It listens on
 * loopback, unless it has --client-bind and a password.
 *
 * A member of a cluster must never run alone, or its clients would write to an empty database. So a
 * config file rules it out, as does any setting that is not known to be harmless, and a data
 * directory that such a server has not created. Only for the main thread, before any other
 * starts. */
#ifndef REPLICATION_SERVERS_FRONTEND_PROCESS_STANDALONE_H
#define REPLICATION_SERVERS_FRONTEND_PROCESS_STANDALONE_H

#include "replication/servers/frontend/process/settings.h"

#define STANDALONE_PORT "6379"

bool standalone_allows_flag(const char *key);
bool standalone_allows_environment(void);
/* Creates the data directory, and completes the settings. `reason` has HENGE_REASON_BYTES. */
bool standalone_prepare(struct server_settings *settings, enum server_kind kind, char *reason);
void standalone_announce(const struct server_settings *settings, uint16_t port);
#endif
