/* info.h - the parts of struct engine that describe the member. Any worker. */
#ifndef REPLICATION_SERVERS_FRONTEND_PROCESS_INFO_H
#define REPLICATION_SERVERS_FRONTEND_PROCESS_INFO_H

#include "replication/servers/frontend/commands/replicated.h"

#include <henge/henge.h>

struct server_info {
    const char *name;
    size_t members; /* that own keys */
    bool is_settled;
    struct henge_topology_status topology; /* its strings are not used */
    uint64_t store_bytes;
};

/* Continues the section Memory. `replica` is NULL without a topology store. */
void info_describe(const struct server_info *info, const struct henge_replica *replica,
                   struct buffer *text);
void info_name_primary(struct henge_reader *reader, bool uses_slots, struct slice key,
                       struct buffer *name);

#endif
