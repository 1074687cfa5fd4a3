/* remedy.c - see remedy.h. */
#include "replication/servers/frontend/support/remedy.h"

#include "replication/servers/frontend/support/log.h"

#include <stdio.h>
#include <string.h>

#define REFILL                                                                                     \
    "Stop this member, move the contents of its data directory aside, and restart it; it then refills from the others"

static char remedy[REMEDY_BYTES] = REFILL;
static bool is_only_copy;

void remedy_configure(const char *program, const char *data_dir, bool has_replicas) {
    is_only_copy = !has_replicas;
    snprintf(remedy, sizeof(remedy), "%s export the intact keys with '%s salvage %s FILE'",
             has_replicas ? REFILL ". If no other member has its data, first"
                          : "This member has no replicas, so keep its files. Stop it, and",
             program, data_dir);
}

const char *remedy_for_damage(void) {
    return remedy;
}

void remedy_follow_up(const char *reason) {
    if (is_only_copy && strstr(reason, "data aside") != NULL) {
        server_log(HENGE_LOG_ERROR, "an empty member would stay empty. %s", remedy);
    }
}
