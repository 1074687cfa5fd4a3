/* engine.c - connects the front end to the cluster, and describes this process for INFO. */
#include "replication/servers/kv/kv.h"

#include "replication/servers/frontend/process/info.h"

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

/* Gossip mode compares no clocks. */
static uint64_t read_time(void *self) {
    const struct cluster *cluster = self;
    return cluster->is_managed ? henge_shard_now_ms(cluster->shard) : wall_ns() / 1000000;
}

static uint64_t count_keys(void *self) {
    const struct cluster *cluster = self;
    return cluster->store.state.keys;
}

static void describe(void *self, struct buffer *out) {
    struct cluster *cluster = self;
    const struct server_info info = {.name = henge_node_name(cluster->node),
                                     .members = cluster_find(cluster, 0).members_count,
                                     .is_settled = cluster_is_settled(cluster),
                                     .topology = managed_status(cluster),
                                     .store_bytes = cluster->store.state.bytes};
    info_describe(&info, cluster->replica, out);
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
    info_name_primary(cluster->reader, cluster->store.slot_hash != NULL, key, out);
}

struct engine engine_of(struct cluster *cluster) {
    return (struct engine){.self = cluster,
                           .version = henge_version_text(),
                           .execute = execute,
                           .cancel = cancel,
                           .count_keys = count_keys,
                           .now_ms = read_time,
                           .describe = describe,
                           .name_primary = name_primary,
                           .config_get = config_get,
                           .config_set = config_set,
                           .repair = repair};
}
