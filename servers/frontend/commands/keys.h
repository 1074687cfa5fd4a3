/* keys.h - the commands on keys. Each parses its arguments, whose number has been checked, and
 * replies with an error or starts its operations. They run on the session's thread. */
#ifndef SERVERS_FRONTEND_COMMANDS_KEYS_H
#define SERVERS_FRONTEND_COMMANDS_KEYS_H

#include "servers/frontend/frontend.h"

typedef void command_function(struct session *session, const struct command *command);

command_function keys_get, keys_mget, keys_exists, keys_type, keys_strlen;
command_function keys_set, keys_setnx, keys_setex, keys_psetex, keys_mset, keys_append;
command_function keys_increment, keys_decrement;
command_function keys_del, keys_delifeq, keys_getdel;
command_function keys_expire, keys_pexpire, keys_expireat, keys_pexpireat, keys_persist, keys_getex;
command_function keys_ttl, keys_pttl, keys_expiretime, keys_pexpiretime;
#endif
