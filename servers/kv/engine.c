/* engine.c - connects the front end to the cluster, and describes this process for INFO. */
#include "servers/kv/kv.h"

#include <inttypes.h>
#include <stdio.h>

static enum admission execute(void *self, struct submission *submission, struct slice key,
                              struct slice value, struct time_limits limits) {
    struct cluster *cluster = self;
    if (submission->kind != SET) {
        store_prefetch(&cluster->store, store_hash(&cluster->store, key));
    }
    return cluster_execute(cluster, submission, key, value, limits);
}

static void cancel(void *self, struct henge_ticket *ticket) {
    const struct cluster *cluster = self;
    henge_shard_cancel(cluster->shard, ticket);
}

static uint64_t count_keys(void *self) {
    const struct cluster *cluster = self;
    return cluster->store.state.keys;
}

static void describe(void *self, struct buffer *out) {
    struct cluster *cluster = self;
    const struct henge_topology_status status = managed_status(cluster);
    char text[2048];
    int size = snprintf(
        text, sizeof(text),
        "# Memory\r\nstore_bytes:%" PRIu64 "\r\nbuffer_bytes:%zu\r\n"
        "# Cluster\r\nname:%s\r\nmembers:%zu\r\nsettled:%d\r\n"
        "# Topology\r\nepoch:%" PRIu64 "\r\ndown:%u\r\ncatching_up:%u\r\nempty:%u\r\n"
        "store_health:%s\r\n",
        cluster->store.state.bytes, buffers_total(), henge_node_name(cluster->node),
        cluster_find(cluster, 0).members_count, cluster_is_settled(cluster), status.epoch,
        status.down, status.catching_up, status.empty, henge_store_health_text(status.store));
    buffer_append(out, text, (size_t)size);
    replicated_describe(cluster->replica, out);
    size = snprintf(text, sizeof(text), "# Keyspace\r\ndb0:keys=%" PRIu64 "\r\n",
                    cluster->store.state.keys);
    buffer_append(out, text, (size_t)size);
}

static void config_get(void *self, struct slice name, struct buffer *value) {
    const struct cluster *cluster = self;
    replicated_config_get(cluster->replica, name, value);
}

static const char *config_set(void *self, struct slice name, struct slice value) {
    const struct cluster *cluster = self;
    return replicated_config_set(cluster->replica, name, value);
}

static const char *repair(void *self) {
    const struct cluster *cluster = self;
    return replicated_repair(cluster->is_managed ? cluster->replica : NULL);
}

static void name_primary(void *self, struct slice key, struct buffer *out) {
    const struct cluster *cluster = self;
    server_name_primary(cluster->reader, cluster->store.slot_hash != NULL, key, out);
}

struct engine engine_of(struct cluster *cluster) {
    return (struct engine){.self = cluster,
                           .version = henge_version_text(),
                           .execute = execute,
                           .cancel = cancel,
                           .count_keys = count_keys,
                           .describe = describe,
                           .name_primary = name_primary,
                           .config_get = config_get,
                           .config_set = config_set,
                           .repair = repair};
}
