/* settings_load.h - reads the settings. Only for the main thread, before any other starts. */
#ifndef REPLICATION_SERVERS_FRONTEND_PROCESS_SETTINGS_LOAD_H
#define REPLICATION_SERVERS_FRONTEND_PROCESS_SETTINGS_LOAD_H

#include "replication/servers/frontend/process/settings.h"

/* Also opens the log. Exits after --help, --version and --print-config, or if a value is
 * invalid. */
void settings_load(enum server_kind kind, int argc, char **argv,
                   struct server_settings *settings_out);

/* Completes --validate, once the server has made its own checks. Returns the exit code. */
int settings_validate(const struct server_settings *settings);

#endif
