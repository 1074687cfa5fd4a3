/* block.h - runs a list of commands on one key as a single update.
 *
 * That is how MULTI, scripts and the commands of strings.h are executed. The member that has
 * received them sends them to the key's primary as they are, with the source of each script, so a
 * primary needs no state that a failover could lose. The argument of the update is
 *
 *     byte 0     BLOCK_* flags
 *     bytes 1-4  the seed of math.random, in little-endian order; byte 4 is also the client's
 *                tag (shares.h)
 *     the rest   the commands, each as an array of RESP
 *
 * and its reply is the one for the client. A command may fail without affecting the others, as in
 * Valkey. But if the block exceeds a limit or touches a second key, it changes nothing, and its
 * whole reply is an error. Any thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_UPDATES_BLOCK_H
#define REPLICATION_SERVERS_FRONTEND_UPDATES_BLOCK_H

#include "replication/servers/frontend/updates/changes.h"

enum { BLOCK_HEADER_BYTES = 5 };
enum {
    BLOCK_IS_ARRAY = 1, /* of the replies; otherwise there is one command */
    BLOCK_IS_RESP3 = 2,
    BLOCK_ONLY_READS = 4,
    BLOCK_FLAGS_END = 8
};

void block_write_header(struct buffer *out, unsigned flags, size_t client_id);
bool block_may_run(struct slice encoded); /* otherwise it has to wait for a later loop iteration */
static inline bool block_only_reads(const void *block) {
    return (*(const uint8_t *)block & BLOCK_ONLY_READS) != 0;
}

/* Whether a block can have this command, in addition to those on keys. */
bool block_supports(struct slice name);
/* Parses the third argument of EVAL or EVALSHA. Returns an error, or NULL. */
const char *block_parse_key_count(const struct command *command, size_t *count_out);

enum update_code block_update(struct henge_update *update);
/* Runs a block that has no key on this member. `reply_out` must be empty. Returns false if the
 * block asks for the time, and `now_ms` is 0. Run it on the empty key then, which a script without
 * keys cannot access. */
bool block_run_locally(struct slice encoded, uint64_t now_ms, struct buffer *reply_out);

#define NO_SCRIPT_ERROR "-NOSCRIPT No matching script. Please use EVAL."
#endif
