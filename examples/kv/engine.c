/* engine.c - connects the front end to the cluster, and describes this process for INFO. */
#include "examples/kv/managed.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static void execute(void *self, enum operation_kind kind, struct slice key, struct slice value,
                    operation_done done, void *context) {
    cluster_execute(self, kind, key, value, done, context);
}

static uint64_t count_keys(void *self) {
    const struct cluster *cluster = self;
    return cluster->store.state.keys;
}

static void describe(void *self, struct buffer *out) {
    struct cluster *cluster = self;
    const struct henge_topology_status status = topology_status(cluster);
    char text[2048];
    const int size = snprintf(
        text, sizeof(text),
        "# Memory\r\nstore_bytes:%" PRIu64 "\r\nbuffer_bytes:%zu\r\n"
        "# Cluster\r\nname:%s\r\nmembers:%zu\r\nsettled:%d\r\n"
        "# Topology\r\nepoch:%" PRIu64 "\r\ndown:%u\r\ncatching_up:%u\r\nempty:%u\r\n"
        "fetches_full:%zu\r\nfetches_missed:%zu\r\nkeys_copied:%zu\r\nranges_deleted:%zu\r\n"
        "store_health:%s\r\n"
        "# Keyspace\r\ndb0:keys=%" PRIu64 "\r\n",
        cluster->store.state.bytes, buffers_total(), henge_node_name(cluster->node),
        cluster_find(cluster, 0).members_count, cluster_is_settled(cluster), status.epoch,
        status.down, status.catching_up, status.empty, cluster->counts.fetches_full,
        cluster->counts.fetches_missed, cluster->counts.keys_copied, cluster->counts.ranges_deleted,
        henge_store_health_text(status.store), cluster->store.state.keys);
    buffer_append(out, text, (size_t)size);
}

static void name_primary(void *self, struct slice key, struct buffer *out) {
    struct cluster *cluster = self;
    const struct henge_view *view;
    struct henge_member member;
    henge_reader_begin(cluster->reader, &view);
    const uint32_t slot = henge_view_primary(view, henge_ring_hash(key.bytes, key.size), NULL);
    if (henge_members_by_slot(view, slot, &member) == HENGE_OK) {
        buffer_append(out, member.name, strlen(member.name));
    }
    henge_reader_end(cluster->reader);
}

struct engine engine_of(struct cluster *cluster) {
    return (struct engine){.self = cluster,
                           .version = henge_version_text(),
                           .execute = execute,
                           .count_keys = count_keys,
                           .describe = describe,
                           .name_primary = name_primary};
}
