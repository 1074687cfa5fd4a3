/* sha.h - the digest that names a script, and that redis.sha1hex returns. Any thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_SCRIPTING_SHA_H
#define REPLICATION_SERVERS_FRONTEND_SCRIPTING_SHA_H

#include "replication/servers/frontend/frontend.h"

enum { SCRIPT_SHA_BYTES = 40 };

/* Writes the SHA-1 of the text in hexadecimal, without a terminator. Returns false if OpenSSL
 * fails. */
bool script_sha(struct slice text, char sha_out[SCRIPT_SHA_BYTES]);
#endif
