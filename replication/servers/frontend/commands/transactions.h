/* transactions.h - MULTI, EXEC and WATCH. The functions run on the session's thread.
 *
 * Commands on one key run as one update (block.h). Keys have different primaries, so any other
 * block cannot be atomic. It is refused, or with multi_across_keys = pipeline, its commands are
 * replayed as if the client had sent them after the array's header.
 *
 * A client sends its whole block before it reads a reply. So a block that will be refused is still
 * accepted up to its EXEC, or the rest of its commands would run on their own.
 *
 * WATCH reads the key's version, and the block is conditional on it. No version is ever reused, and
 * an absent key has one too (henge_terms.tracks_absence), so no change goes unnoticed. */
#ifndef REPLICATION_SERVERS_FRONTEND_COMMANDS_TRANSACTIONS_H
#define REPLICATION_SERVERS_FRONTEND_COMMANDS_TRANSACTIONS_H

#include "replication/servers/frontend/updates/key_commands.h"

void transactions_multi(struct session *session, const struct command *command);
void transactions_exec(struct session *session, const struct command *command);
void transactions_discard(struct session *session, const struct command *command);
void transactions_watch(struct session *session, const struct command *command);
void transactions_unwatch(struct session *session, const struct command *command);

/* These reply with QUEUED. `key` is NULL if the script has none. */
void transactions_queue(struct session *session, const struct signature *signature,
                        const struct command *command);
void transactions_queue_script(struct session *session, const struct slice *key, bool writes,
                               const struct command *command);
/* Call it after replying with an error, which fails the block if there is one. */
void transactions_note_error(struct session *session);

bool transactions_is_watching(const struct session *session, struct slice key);

/* While REPLAYING, returns the next command, which is valid until the next call, or false. */
bool transactions_next(struct session *session, struct command *command_out);
void transactions_reset(struct session *session);
#endif
