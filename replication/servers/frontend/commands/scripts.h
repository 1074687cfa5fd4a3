/* scripts.h - EVAL, EVALSHA and SCRIPT. A script runs on the primary of its first key, as a block
 * (block.h), or on this member if it has no key. The functions run on the session's thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_COMMANDS_SCRIPTS_H
#define REPLICATION_SERVERS_FRONTEND_COMMANDS_SCRIPTS_H

#include "replication/servers/frontend/frontend.h"

/* Returns the first key of an EVAL or EVALSHA, or NULL. */
const struct slice *scripts_key(const struct command *command);
/* In a MULTI block, these two queue the script. */
void scripts_eval(struct session *session, const struct command *command);
void scripts_evalsha(struct session *session, const struct command *command);
void scripts_script(struct session *session, const struct command *command);
#endif
