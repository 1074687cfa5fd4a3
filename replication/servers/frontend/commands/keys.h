/* keys.h - starts the operations of a command on keys, or of a block. The functions reply with an
 * error if they cannot, and run on the session's thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_COMMANDS_KEYS_H
#define REPLICATION_SERVERS_FRONTEND_COMMANDS_KEYS_H

#include "replication/servers/frontend/updates/key_commands.h"

void keys_start(struct session *session, const struct key_command *definition,
                const struct command *command);
/* These copy their arguments. `key` is NULL if there is none, and `flags` are those of block.h. */
void keys_start_as_block(struct session *session, const struct slice *key, unsigned flags,
                         const struct command *command);
/* Unless `version` is NULL, the block runs only if the key has it. */
void keys_start_block(struct session *session, const struct slice *key, unsigned flags,
                      struct slice commands, const struct henge_record_version *version);
#endif
