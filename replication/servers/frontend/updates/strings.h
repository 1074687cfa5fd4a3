/* strings.h - the commands on parts of a value, and INCRBYFLOAT. Each runs in a block, checks its
 * arguments, whose number has been checked, and appends its reply. */
#ifndef REPLICATION_SERVERS_FRONTEND_UPDATES_STRINGS_H
#define REPLICATION_SERVERS_FRONTEND_UPDATES_STRINGS_H

#include "replication/servers/frontend/updates/draft.h"

/* Returns false, without a reply, if there is no memory. */
typedef bool string_function(struct draft *draft, const struct command *command,
                             struct buffer *out);

string_function strings_getrange, strings_setrange, strings_getbit, strings_setbit;
string_function strings_bitcount, strings_incrbyfloat;

/* Returns the most that the reply to this GETRANGE can have of a value. */
size_t strings_getrange_bytes(const struct command *command);
#endif
