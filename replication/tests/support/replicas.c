/* replication/tests/support/replicas.c - see replicas.h. */
#include "replication/tests/support/replicas.h"
#include "base/clock.h"
#include "replication/lib/replica/verify.h"
#include "services/simulation/network.h"
#include "replication/lib/simulation/store.h"
#include "tests/support/nodes.h"
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

enum { TICK_MS = 10, POLLS_PER_TICK = 16, WINDOW_BYTES = 2 << 20 };

/* A get that is in flight. */
struct load {
    struct load *next;
    struct henge_storage_call *call;
    const struct henge_record *key;
    uint64_t due_ms;
};

struct replicas replicas;

static char directory[] = "/tmp/henge-replicas-XXXXXX";
static struct simstore store;
static struct simnet *network;

void replicas_require(bool is_true, const char *what) {
    if (!is_true) {
        fprintf(stderr, "replicas: false at %.2f s: %s\n", (double)replicas.now_ms / 1000, what);
        abort();
    }
}

/* --- The storage --- */

static size_t bucket_of(uint64_t hash) {
    return (size_t)(hash >> (64 - TABLE_BUCKET_BITS));
}

static bool has_key(const struct row *row, const struct henge_record *key) {
    return row != NULL && row->record.hash == key->hash &&
           row->record.key_bytes == key->key_bytes &&
           (key->key_bytes == 0 || memcmp(row->bytes, key->key, key->key_bytes) == 0);
}

/* Returns the link to the key's row, or to where it belongs. */
static struct row **place_of(struct table *table, const struct henge_record *key) {
    struct row **link = &table->buckets[bucket_of(key->hash)];
    while (*link != NULL && (*link)->record.hash <= key->hash && !has_key(*link, key)) {
        link = &(*link)->next;
    }
    return link;
}

static void unlink_row(struct table *table, struct row **link) {
    struct row *row = *link;
    *link = row->next;
    table->count--;
    free(row);
}

static void merge_one(struct table *table, const struct henge_record *record) {
    struct row **link = place_of(table, record);
    if (has_key(*link, record)) {
        if (!henge_record_version_is_newer(record->version, (*link)->record.version)) {
            replicas_require(!record->is_newest, "the hint is_newest is true");
            return;
        }
        unlink_row(table, link);
    }
    struct row *row = malloc(sizeof(*row) + record->key_bytes + record->value_bytes);
    if (row == NULL) {
        abort();
    }
    row->next = *link;
    row->record = *record;
    row->is_damaged = false;
    row->record.key = memcpy(row->bytes, record->key, record->key_bytes);
    row->record.value = memcpy(row->bytes + record->key_bytes,
                               record->value != NULL ? record->value : "", record->value_bytes);
    *link = row;
    table->count++;
}

static uint64_t now_ns(void) {
    return replicas.now_ms * NS_PER_MS;
}

/* Returns when it has work next. */
static uint64_t poll_runtime(struct henge_runtime *runtime) {
    uint64_t due_ns = 0;
    replicas_require(henge_runtime_poll(runtime, now_ns(), &due_ns) == HENGE_OK,
                     "the runtime runs");
    return due_ns;
}

static bool report_damage(struct table *table, struct henge_storage_call *call,
                          const struct henge_record *key) {
    const struct row *row = *place_of(table, key);
    const bool is_damaged = has_key(row, key) && row->is_damaged;
    if (is_damaged) {
        henge_storage_damaged(call, key->hash & ~table->damage_mask,
                              key->hash | table->damage_mask);
    }
    return is_damaged;
}

static void finish_get(struct table *table, struct henge_storage_call *call,
                       const struct henge_record *key) {
    const struct row *row = *place_of(table, key);
    if (table->get_ms != 0) {
        replicas.now_ms += table->get_ms;
        (void)poll_runtime(replicas.runtime);
    }
    if (has_key(row, key) && !report_damage(table, call, key)) {
        (void)henge_storage_yield(call, &row->record);
    }
    henge_storage_done(call, table->fails_gets ? HENGE_SYSTEM : HENGE_OK);
}

static uint64_t next_start_ms(const struct table *table) {
    return table->loads_in_turn && table->first_load != NULL ? table->last_load->due_ms
                                                             : replicas.now_ms;
}

static void get(void *context, struct henge_storage_call *call, const struct henge_record *key) {
    struct table *table = context;
    table->reads++;
    if (table->load_ms == 0) {
        finish_get(table, call, key);
        return;
    }
    struct load *load = malloc(sizeof(*load));
    replicas_require(load != NULL, "memory");
    *load =
        (struct load){.call = call, .key = key, .due_ms = next_start_ms(table) + table->load_ms};
    *(table->first_load == NULL ? &table->first_load : &table->last_load->next) = load;
    table->last_load = load;
}

static struct load take_load(struct table *table) {
    const struct load load = *table->first_load;
    free(table->first_load);
    table->first_load = load.next;
    return load;
}

static void scan(void *context, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    struct table *table = context;
    bool wants_more = !table->fails_scans;
    table->reads++;
    for (size_t i = bucket_of(first); i <= bucket_of(last) && wants_more; i++) {
        for (const struct row *row = table->buckets[i]; row != NULL && wants_more;
             row = row->next) {
            if (row->record.hash >= first && row->record.hash <= last) {
                wants_more = henge_storage_yield(call, &row->record);
                table->scanned++;
            }
        }
    }
    henge_storage_done(call, table->fails_scans ? HENGE_SYSTEM : HENGE_OK);
}

static void finish_merge_if_due(struct table *table) {
    const struct held_merge held = table->held_merge;
    if (held.call == NULL || held.due_ms > replicas.now_ms) {
        return;
    }
    table->held_merge.call = NULL;
    for (size_t i = 0;
         i < held.count && !table->is_full && !report_damage(table, held.call, &held.records[i]);
         i++) {
        merge_one(table, &held.records[i]);
        table->merged_bytes += held.records[i].value_bytes;
    }
    henge_storage_done(held.call, table->is_full ? HENGE_FULL : HENGE_OK);
}

static void merge(void *context, struct henge_storage_call *call,
                  const struct henge_record *records, size_t count) {
    struct table *table = context;
    table->held_merge =
        (struct held_merge){call, records, count, replicas.now_ms + table->merge_ms};
    finish_merge_if_due(table);
}

static void erase(void *table, struct henge_storage_call *call, const struct henge_record *records,
                  size_t count) {
    for (size_t i = 0; i < count && !report_damage(table, call, &records[i]); i++) {
        struct row **link = place_of(table, &records[i]);
        if (has_key(*link, &records[i]) &&
            !henge_record_version_is_newer((*link)->record.version, records[i].version)) {
            unlink_row(table, link);
        }
    }
    henge_storage_done(call, HENGE_OK);
}

static void discard(void *context, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    struct table *table = context;
    for (size_t i = bucket_of(first); i <= bucket_of(last) && !table->ignores_discards; i++) {
        for (struct row **link = &table->buckets[i]; *link != NULL;) {
            if ((*link)->record.hash >= first && (*link)->record.hash <= last) {
                unlink_row(table, link);
            } else {
                link = &(*link)->next;
            }
        }
    }
    henge_storage_done(call, HENGE_OK);
}

static void save(void *table, struct henge_storage_call *call,
                 const struct henge_storage_state *state) {
    ((struct table *)table)->state = *state;
    ((struct table *)table)->saves++;
    henge_storage_done(call, HENGE_OK);
}

static void finish_sync_if_due(struct table *table) {
    struct henge_storage_call *call = table->held_sync;
    if (call != NULL && !table->holds_syncs && table->sync_due_ms <= replicas.now_ms) {
        table->held_sync = NULL;
        henge_storage_done(call, table->fails_syncs ? HENGE_SYSTEM : HENGE_OK);
    }
}

static void synchronize(void *context, struct henge_storage_call *call) {
    struct table *table = context;
    const uint64_t bytes = table->merged_bytes - table->synced_bytes;
    table->synced_bytes = table->merged_bytes;
    table->sync_due_ms = next_start_ms(table) + table->sync_ms +
                         (table->bytes_per_ms != 0 ? bytes / table->bytes_per_ms : 0);
    table->held_sync = call;
    finish_sync_if_due(table);
}

static void finish_due_calls(struct table *table) {
    finish_merge_if_due(table);
    finish_sync_if_due(table);
    while (table->first_load != NULL && table->first_load->due_ms <= replicas.now_ms) {
        const struct load load = take_load(table);
        finish_get(table, load.call, load.key);
    }
}

static void abandon_calls(struct table *table) {
    table->held_sync = table->held_merge.call = NULL;
    while (table->first_load != NULL) {
        (void)take_load(table);
    }
}

static struct table *table_of(uint32_t index, struct henge_record *key) {
    const struct replica_member *member = &replicas.members[index];
    key->hash = henge_ring_hash(key->key, key->key_bytes);
    return &member->tables[henge_shard_of(key->hash, member->shards)];
}

void replicas_store(uint32_t index, struct henge_record record) {
    struct table *table = table_of(index, &record);
    merge_one(table, &record);
}

const struct henge_record *replicas_find(uint32_t index, const void *key, size_t key_bytes) {
    struct henge_record wanted = {.key = key, .key_bytes = key_bytes};
    struct table *table = table_of(index, &wanted);
    const struct row *row = *place_of(table, &wanted);
    return has_key(row, &wanted) ? &row->record : NULL;
}

void replicas_lose(uint32_t index, const void *key, size_t key_bytes) {
    struct henge_record wanted = {.key = key, .key_bytes = key_bytes};
    struct table *table = table_of(index, &wanted);
    struct row **link = place_of(table, &wanted);
    replicas_require(has_key(*link, &wanted), "the key to lose is stored");
    unlink_row(table, link);
}

void replicas_damage(uint32_t index, const void *key, size_t key_bytes) {
    struct henge_record wanted = {.key = key, .key_bytes = key_bytes};
    struct table *table = table_of(index, &wanted);
    struct row *row = *place_of(table, &wanted);
    replicas_require(has_key(row, &wanted), "the key to damage is stored");
    row->is_damaged = true;
}

uint64_t replicas_count_damaged(uint32_t index) {
    const struct replica_member *member = &replicas.members[index];
    uint64_t count = 0;
    for (const struct table *table = member->tables; table < member->tables + member->shards;
         table++) {
        for (size_t i = 0; i < 1 << TABLE_BUCKET_BITS; i++) {
            for (const struct row *row = table->buckets[i]; row != NULL; row = row->next) {
                count += row->is_damaged;
            }
        }
    }
    return count;
}

void replicas_lose_all(uint32_t index) {
    const struct replica_member *member = &replicas.members[index];
    for (struct table *table = member->tables; table < member->tables + member->shards; table++) {
        for (size_t i = 0; table->count > 0; i += table->buckets[i] == NULL) {
            if (table->buckets[i] != NULL) {
                unlink_row(table, &table->buckets[i]);
            }
        }
    }
}

uint64_t replicas_count(uint32_t index) {
    uint64_t count = 0;
    for (uint32_t i = 0; i < replicas.members[index].shards; i++) {
        count += replicas.members[index].tables[i].count;
    }
    return count;
}

/* --- Members --- */

static uint64_t wall_ms(void *context) {
    const struct replica_member *member = context;
    return UINT64_C(1000000000000) + replicas.now_ms + replicas.wall_ahead_ms +
           (uint64_t)(member != NULL ? member->wall_ahead_ms : 0);
}

static void log_line(void *context, enum henge_log_level level, const char *line) {
    (void)context;
    (void)level;
    if (replicas.log != NULL) {
        replicas.log(line);
    }
}

/* Both arguments are NULL for the runtime that members share. */
static struct henge_runtime *start_runtime(struct replica_member *member,
                                           const struct henge_transport_adapter *transport) {
    const struct henge_clock clock = {
        .size_bytes = sizeof(clock), .context = member, .wall_ms = wall_ms, .is_simulated = true};
    const struct henge_log log = {
        .size_bytes = sizeof(log), .level = HENGE_LOG_WARN, .write = log_line};
    const struct henge_runtime_options options = {
        .size_bytes = sizeof(options), .log = &log, .clock = &clock, .transport = transport};
    struct henge_runtime *runtime = NULL;
    replicas_require(henge_runtime_create(&replicas.config, &options, &runtime, NULL, 0) ==
                             HENGE_OK &&
                         henge_runtime_start(runtime) == HENGE_OK,
                     "the runtime starts");
    return runtime;
}

static struct simnet_link link_between(void *context, uint32_t from, uint32_t to) {
    (void)context, (void)from, (void)to;
    return (struct simnet_link){.bytes_per_s = replicas.link_bytes_per_s,
                                .stream_delay_ns = replicas.stream_delay_ms * NS_PER_MS};
}

static void start_on_network(uint32_t index, struct henge_config *config, const char *name) {
    struct replica_member *member = &replicas.members[index];
    const struct simnet_options options = {
        .hosts = REPLICAS_MEMBERS, .window_bytes = WINDOW_BYTES, .seed = 1, .link = link_between};
    char first[HENGE_ADDRESS_TEXT_BYTES];
    const char *seeds[] = {first};
    network = network != NULL ? network : simnet_create(&options);
    const struct henge_transport_adapter adapter = simnet_adapter(network, index);
    member->runtime = start_runtime(member, &adapter);
    (void)poll_runtime(member->runtime); /* sets its clock */
    snprintf(first, sizeof(first), "127.0.0.1:%d", SIMNET_FIRST_PORT);
    snprintf(config->bind, sizeof(config->bind), "127.0.0.1:%u", SIMNET_FIRST_PORT + index);
    member->node = nodes_start(member->runtime, config, name, NULL);
    replicas_require(index == 0 || henge_node_join(member->node, seeds, 1, 0) == HENGE_TIMEOUT,
                     "the join begins");
}

void replicas_begin(void) {
    replicas.config = nodes_config("replicas", 0);
    replicas.config.random_seed = 1;
    replicas.config.vnodes = 8;
    replicas.copies = 3;
    replicas.now_ms = 1000;
    replicas_require(mkdtemp(directory) != NULL, "a directory");
    replicas.runtime = start_runtime(NULL, NULL);
    replicas_run(TICK_MS);
}

const char *replicas_directory(void) {
    return directory;
}

struct replica_member *replicas_add(uint32_t index, uint32_t shards) {
    struct replica_member *member = &replicas.members[index];
    struct henge_config config = replicas.config;
    char name[16];
    snprintf(name, sizeof(name), "m%u", index);
    snprintf(config.data_dir, sizeof(config.data_dir), "%s/%s", directory, name);
    member->shards = shards;
    member->tables = calloc(shards, sizeof(struct table));
    replicas_require(member->tables != NULL && mkdir(config.data_dir, 0700) == 0, "a new disk");
    for (uint32_t i = 0; i < shards; i++) {
        member->storages[i] =
            (struct henge_storage){.size_bytes = sizeof(struct henge_storage),
                                   .context = &member->tables[i],
                                   .get = get,
                                   .scan = scan,
                                   .merge = merge,
                                   .remove = erase,
                                   .save = save,
                                   .sync = synchronize,
                                   .discard = replicas.has_checksums ? discard : NULL};
    }
    if (replicas.link_bytes_per_s != 0) {
        start_on_network(index, &config, name);
    } else {
        member->node = nodes_start(replicas.runtime, &config, name, replicas.members[0].node);
    }
    return member;
}

enum henge_status replicas_open(struct replica_member *member, uint32_t shards) {
    const struct henge_topology_store callbacks = simstore_connect(&store, store.clients_count);
    const struct henge_topology_options topology = {.size_bytes = sizeof(topology),
                                                    .store = &callbacks,
                                                    .init_members = replicas.init_members,
                                                    .replicas = replicas.copies,
                                                    .keep_ms = 1000};
    struct henge_replica_options options = replicas.options;
    options.size_bytes = sizeof(options);
    options.storages = member->storages;
    options.shards = shards;
    options.topology = &topology;
    for (uint32_t i = 0; i < member->shards; i++) {
        /* A test may substitute another engine, whose context also begins with its state. */
        member->storages[i].state = *(struct henge_storage_state *)member->storages[i].context;
    }
    return henge_replica_create(member->node, &options, &member->replica, member->reason,
                                sizeof(member->reason));
}

void replicas_close(struct replica_member *member) {
    if (member->replica != NULL) {
        for (uint32_t i = 0; i < member->shards; i++) {
            abandon_calls(&member->tables[i]);
        }
        henge_replica_destroy(member->replica);
        member->replica = NULL;
    }
}

void replicas_form(uint32_t count, const uint32_t *shards) {
    replicas.init_members = count;
    for (uint32_t i = 0; i < count; i++) {
        struct replica_member *member = replicas_add(i, shards[i]);
        replicas_require(replicas_open(member, shards[i]) == HENGE_OK, member->reason);
    }
    REPLICAS_AWAIT(replicas_are_settled());
}

static int remove_path(const char *path, const struct stat *info, int type, struct FTW *walk) {
    (void)info, (void)type, (void)walk;
    return remove(path);
}

void replicas_end(void) {
    for (uint32_t i = 0; i < REPLICAS_MEMBERS; i++) {
        if (replicas.members[i].node != NULL) {
            replicas_close(&replicas.members[i]);
            henge_node_destroy(replicas.members[i].node);
            replicas_lose_all(i);
            free(replicas.members[i].tables);
        }
        if (replicas.members[i].runtime != NULL) {
            henge_runtime_destroy(replicas.members[i].runtime);
        }
    }
    if (network != NULL) {
        simnet_destroy(network);
    }
    henge_runtime_destroy(replicas.runtime);
    simstore_clear(&store);
    (void)nftw(directory, remove_path, 4, FTW_DEPTH | FTW_PHYS);
}

/* --- Time --- */

static uint64_t poll_member(struct replica_member *member) {
    uint64_t due_ns = TIME_NEVER;
    for (uint32_t i = 0; member->replica != NULL && !member->is_blocked && i < member->shards;
         i++) {
        uint64_t next_ns;
        finish_due_calls(&member->tables[i]);
        if (member->tables[i].get_ms != 0) { /* the shard times its gets by the runtime's clock */
            (void)poll_runtime(replicas.runtime);
        }
        member->status =
            henge_shard_poll(henge_replica_shard(member->replica, i), now_ns(), &next_ns);
        replicas_require(member->status == HENGE_OK || member->may_end, "the replica runs");
        replica_verify(henge_replica_shard(member->replica, i));
        due_ns = time_earlier(due_ns, next_ns);
    }
    return member->runtime != NULL ? time_earlier(due_ns, poll_runtime(member->runtime)) : due_ns;
}

static bool network_has_input(void) {
    bool has_input = false;
    for (uint32_t i = 0; i < REPLICAS_MEMBERS; i++) {
        has_input |= replicas.members[i].runtime != NULL && simnet_has_input(network, i);
    }
    return has_input;
}

void replicas_run(uint64_t ms) {
    for (const uint64_t end_ms = replicas.now_ms + ms; replicas.now_ms < end_ms;) {
        replicas.now_ms += TICK_MS;
        if (network != NULL) {
            simnet_set_time(network, now_ns());
        }
        uint64_t due_ns = 0;
        for (uint32_t i = 0; i < POLLS_PER_TICK && (due_ns <= now_ns() || network_has_input());
             i++) {
            uint64_t shards_ns = TIME_NEVER;
            for (uint32_t j = 0; j < REPLICAS_MEMBERS; j++) {
                shards_ns = time_earlier(shards_ns, poll_member(&replicas.members[j]));
            }
            due_ns = time_earlier(poll_runtime(replicas.runtime), shards_ns);
        }
    }
}

bool replicas_are_settled(void) {
    uint32_t running = 0, smallest = REPLICAS_MEMBERS;
    for (uint32_t i = 0; i < REPLICAS_MEMBERS; i++) {
        struct henge_topology_status status = {.size_bytes = sizeof(status)};
        if (replicas.members[i].replica != NULL) {
            henge_topology_status(henge_replica_topology(replicas.members[i].replica), &status);
            const uint32_t members = status.is_settled && status.is_ready ? status.members : 0;
            smallest = members < smallest ? members : smallest;
            running++;
        }
    }
    return smallest == running;
}

struct henge_replica_stats replicas_stats(uint32_t index) {
    struct henge_replica_stats stats = {.size_bytes = sizeof(stats)};
    henge_replica_stats(replicas.members[index].replica, &stats);
    return stats;
}

uint32_t replicas_primary(const void *key, size_t key_bytes) {
    const struct replica_member *observer = replicas.members;
    struct henge_reader *reader;
    const struct henge_view *view;
    while (observer->replica == NULL) {
        observer++;
    }
    replicas_require(henge_reader_create(observer->node, "test", &reader) == HENGE_OK, "a reader");
    henge_reader_begin(reader, &view);
    const uint32_t slot = henge_view_primary(
        view,
        (replicas.options.hash != NULL ? replicas.options.hash : henge_ring_hash)(key, key_bytes),
        NULL);
    replicas_require(slot != HENGE_NO_SLOT, "the key has a primary");
    const char *name = henge_ring_name(henge_view_ring(view, HENGE_RING_CURRENT), slot);
    const uint32_t index = (uint32_t)strtoul(name + 1, NULL, 10);
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return index;
}
