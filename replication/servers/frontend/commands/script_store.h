/* script_store.h - where the sources of scripts are kept, so that EVALSHA can name them.
 *
 * Each process has a cache. SCRIPT LOAD also writes the script to the cluster, under a key that
 * scans do not show, so every member can find it, even after failovers and restarts. Any thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_COMMANDS_SCRIPT_STORE_H
#define REPLICATION_SERVERS_FRONTEND_COMMANDS_SCRIPT_STORE_H

#include "replication/servers/frontend/scripting/script.h"
#include "replication/servers/frontend/scripting/sha.h"

#define SCRIPT_KEY_PREFIX "\0henge:script:"

/* The key under which a script is stored. */
struct script_name {
    char prefix[sizeof(SCRIPT_KEY_PREFIX) - 1];
    char sha[SCRIPT_SHA_BYTES];
};

bool script_name_of(struct slice source, struct script_name *name_out);
bool script_name_parse(struct slice sha, struct script_name *name_out); /* in either case */

static inline bool is_script_key(struct slice key) {
    return key.size == sizeof(struct script_name) &&
           memcmp(key.bytes, SCRIPT_KEY_PREFIX, sizeof(SCRIPT_KEY_PREFIX) - 1) == 0;
}

void script_cache_add(const struct script_name *name, struct slice source);
/* Appends the source to `source_out`, unless that is NULL. */
bool script_cache_find(const struct script_name *name, struct buffer *source_out);
void script_cache_clear(void);
#endif
