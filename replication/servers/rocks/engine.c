/* engine.c - connects one worker's front end to its shard, and describes the member for INFO. */
#include "replication/servers/rocks/rocks.h"

#include "replication/servers/frontend/support/clock.h"
#include "replication/servers/rocks/storage.h"

#include <stdio.h>

enum { REFRESH_NS = 50 * 1000000, STALE_NS = 1000 * 1000000 };

static enum admission execute(void *self, struct submission *submission, struct slice key,
                              struct slice value, struct time_limits limits) {
    const struct worker *worker = self;
    return replicated_execute(worker->shard, submission, key, value, limits);
}

static void cancel(void *self, struct henge_ticket *ticket) {
    const struct worker *worker = self;
    henge_shard_cancel(worker->shard, ticket);
}

static uint64_t read_time(void *self) {
    const struct worker *worker = self;
    return henge_shard_now_ms(worker->shard);
}

static struct storage_totals totals_of(const struct member *member) {
    struct storage_totals sum = {0};
    for (uint32_t i = 0; i < member->shards; i++) {
        const struct storage_totals totals = storage_totals(member->storages[i].context);
        sum.keys += totals.keys;
        sum.bytes += totals.bytes;
    }
    return sum;
}

static uint64_t count_keys(void *self) {
    const struct worker *worker = self;
    return totals_of(worker->member).keys;
}

static struct server_info current_info(struct member *member) {
    struct henge_reader *reader = member->workers[0].reader;
    struct server_info info = {.name = henge_node_name(member->node),
                               .topology.size_bytes = sizeof(info.topology)};
    const struct henge_view *view;
    henge_topology_status(henge_replica_topology(member->replica), &info.topology);
    info.is_settled = info.topology.is_settled && info.topology.is_ready;
    henge_reader_begin(reader, &view);
    info.members = henge_ring_members_count(henge_view_ring(view, HENGE_RING_CURRENT));
    henge_reader_end(reader);
    return info;
}

uint64_t engine_refresh_info(struct member *member, uint64_t now) {
    /* Never wait for another worker, which would delay this one's requests. */
    if (now >= member->info_ns + REFRESH_NS && pthread_mutex_trylock(&member->info_lock) == 0) {
        member->info = current_info(member);
        member->info_ns = now;
        pthread_mutex_unlock(&member->info_lock);
    }
    return member->info_ns + REFRESH_NS;
}

static void describe(void *self, struct buffer *text) {
    enum { SECTION_BYTES = 64 };
    const struct worker *worker = self;
    struct member *member = worker->member;
    const struct storage_totals totals = totals_of(member);
    pthread_mutex_lock(&member->info_lock);
    struct server_info info = member->info;
    info.is_settled &= now_ns() - member->info_ns < STALE_NS; /* worker 0 may be stalled */
    pthread_mutex_unlock(&member->info_lock);
    info.store_bytes = totals.bytes;
    info_describe(&info, member->replica, text);
    text->end += (size_t)snprintf(buffer_reserve(text, SECTION_BYTES), SECTION_BYTES,
                                  "# Threads\r\nshards:%u\r\n", member->shards);
}

static void name_primary(void *self, struct slice key, struct buffer *name) {
    const struct worker *worker = self;
    info_name_primary(worker->reader, worker->member->uses_slots, key, name);
}

static struct henge_replica *replica_of(const struct worker *worker) {
    return worker->member->replica;
}

static void config_get(void *self, struct slice name, struct buffer *value) {
    replicated_config_get(replica_of(self), name, value);
}

static const char *config_set(void *self, struct slice name, struct slice value) {
    return replicated_config_set(replica_of(self), name, value);
}

static const char *repair(void *self) {
    return replicated_repair(replica_of(self));
}

struct engine engine_of(struct worker *worker) {
    return (struct engine){.self = worker,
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
