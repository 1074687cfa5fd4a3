/* info.c - see info.h. */
#include "replication/servers/frontend/process/info.h"

#include "replication/servers/frontend/routing/routing.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

void info_describe(const struct server_info *info, const struct henge_replica *replica,
                   struct buffer *text) {
    const struct henge_topology_status *status = &info->topology;
    char section[2048];
    const int size =
        snprintf(section, sizeof(section),
                 "store_bytes:%" PRIu64 "\r\nbuffer_bytes:%zu\r\n"
                 "# Cluster\r\nname:%s\r\nmembers:%zu\r\nsettled:%d\r\n"
                 "# Topology\r\nepoch:%" PRIu64 "\r\ndown:%u\r\ncatching_up:%u\r\nempty:%u\r\n"
                 "store_health:%s\r\n",
                 info->store_bytes, buffers_total(), info->name, info->members, info->is_settled,
                 status->epoch, status->down, status->catching_up, status->empty,
                 henge_store_health_text(status->store));
    buffer_append(text, section, (size_t)size);
    replicated_describe(replica, text);
}

void info_name_primary(struct henge_reader *reader, bool uses_slots, struct slice key,
                       struct buffer *name) {
    const struct henge_view *view;
    struct henge_member member;
    const uint64_t hash = (uses_slots ? slot_hash : henge_ring_hash)(key.bytes, key.size);
    henge_reader_begin(reader, &view);
    const uint32_t slot = henge_view_primary(view, hash, NULL);
    if (henge_members_by_slot(view, slot, &member) == HENGE_OK) {
        buffer_append(name, member.name, strlen(member.name));
    }
    henge_reader_end(reader);
}
