/* replica.c - a complete replicated, durable and linearizable store: LMDB plus henge/replica.h.
 * Build: cc replica.c $(pkg-config --cflags --libs henge-stores henge lmdb)
 * Start three of these, each with its own name, port and empty directory:
 *
 *     HENGE_NAME=a HENGE_BIND=127.0.0.1:7001 HENGE_DATA_DIR=a HENGE_JOIN=127.0.0.1:7001 \
 *     HENGE_INSECURE=yes HENGE_TOPOLOGY_STORE=file:///tmp/topology \
 *     HENGE_TOPOLOGY_INIT_MEMBERS=3 HENGE_TOPOLOGY_PLACEMENT=partitions ./replica
 *
 * Then type `put KEY VALUE`, `get KEY`, `delete KEY` or `append KEY TEXT` into any of them. At the
 * end of its input, a process hands over its primaries and exits. */
#include <endian.h>
#include <henge/henge.h>
#include <henge/replica.h>
#include <lmdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { KEY_MAX = 256, VALUE_MAX = 4096 };

/* --- Storage. One transaction stays open, and a sync commits it. --- */
static MDB_env *env;
static MDB_txn *txn;
static MDB_dbi db;
static MDB_val state_key = {1, ""}; /* sorts before every record */

/* An LMDB key is the big-endian hash and the key, so a cursor visits the records in hash order. */
struct position {
    uint64_t hash;
    char key[KEY_MAX];
};

struct header { /* precedes the value */
    struct henge_record_version version;
    uint64_t is_deleted;
};

/* Exiting is a safe response to any storage error: the other members take over. */
static bool check(int error) {
    if (error != 0 && error != MDB_NOTFOUND) {
        fprintf(stderr, "replica: %s\n", mdb_strerror(error));
        exit(1);
    }
    return error == 0;
}

static MDB_val encode(const struct henge_record *record, struct position *position) {
    check(record->key_bytes <= KEY_MAX ? 0 : MDB_BAD_VALSIZE);
    position->hash = htobe64(record->hash);
    memcpy(position->key, record->key, record->key_bytes);
    return (MDB_val){sizeof(uint64_t) + record->key_bytes, position};
}

static struct henge_record decode(MDB_val key, MDB_val value) {
    uint64_t hash;
    struct header header;
    memcpy(&hash, key.mv_data, sizeof(hash));
    memcpy(&header, value.mv_data, sizeof(header));
    return (struct henge_record){.hash = be64toh(hash),
                                 .version = header.version,
                                 .key = (char *)key.mv_data + sizeof(hash),
                                 .key_bytes = key.mv_size - sizeof(hash),
                                 .value = (char *)value.mv_data + sizeof(header),
                                 .value_bytes = value.mv_size - sizeof(header),
                                 .is_deleted = header.is_deleted != 0};
}

/* Returns a record of version zero if the key is absent. */
static struct henge_record find(MDB_val key) {
    MDB_val value;
    return check(mdb_get(txn, db, &key, &value)) ? decode(key, value) : (struct henge_record){0};
}

static void get(void *context, struct henge_storage_call *call, const struct henge_record *key) {
    struct position position;
    const struct henge_record record = find(encode(key, &position));
    if (record.key != NULL) {
        henge_storage_yield(call, &record);
    }
    henge_storage_done(call, HENGE_OK);
}

static void scan(void *context, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    MDB_val key = {sizeof(first), &(uint64_t){htobe64(first)}}, value;
    MDB_cursor *cursor;
    check(mdb_cursor_open(txn, db, &cursor));
    for (MDB_cursor_op how = MDB_SET_RANGE; check(mdb_cursor_get(cursor, &key, &value, how));
         how = MDB_NEXT) {
        const struct henge_record record = decode(key, value);
        if (record.hash > last || !henge_storage_yield(call, &record)) {
            break;
        }
    }
    mdb_cursor_close(cursor);
    henge_storage_done(call, HENGE_OK);
}

static void merge(void *context, struct henge_storage_call *call,
                  const struct henge_record *records, size_t count) {
    for (const struct henge_record *record = records; record < records + count; record++) {
        const struct header header = {record->version, record->is_deleted};
        struct position position;
        MDB_val key = encode(record, &position);
        MDB_val value = {sizeof(header) + record->value_bytes, NULL};
        if (henge_record_version_is_newer(record->version, find(key).version)) {
            check(mdb_put(txn, db, &key, &value, MDB_RESERVE));
            memcpy(value.mv_data, &header, sizeof(header));
            memcpy((char *)value.mv_data + sizeof(header), record->value, record->value_bytes);
        }
    }
    henge_storage_done(call, HENGE_OK);
}

static void erase(void *context, struct henge_storage_call *call,
                  const struct henge_record *records, size_t count) {
    for (const struct henge_record *record = records; record < records + count; record++) {
        struct position position;
        MDB_val key = encode(record, &position);
        if (!henge_record_version_is_newer(find(key).version, record->version)) {
            check(mdb_del(txn, db, &key, NULL));
        }
    }
    henge_storage_done(call, HENGE_OK);
}

static void save(void *context, struct henge_storage_call *call,
                 const struct henge_storage_state *state) {
    check(mdb_put(txn, db, &state_key, &(MDB_val){sizeof(*state), (void *)state}, 0));
    henge_storage_done(call, HENGE_OK);
}

static void commit(void *context, struct henge_storage_call *call) {
    check(mdb_txn_commit(txn));
    check(mdb_txn_begin(env, NULL, 0, &txn));
    henge_storage_done(call, HENGE_OK);
}

/* LMDB's file never shrinks, so the space of deleted keys is inside it. */
static void measure_space(void *context, struct henge_space *space) {
    MDB_envinfo file;
    MDB_stat tree;
    check(mdb_env_info(env, &file));
    check(mdb_stat(txn, db, &tree));
    const uint64_t used = tree.ms_branch_pages + tree.ms_leaf_pages + tree.ms_overflow_pages;
    space->stored_bytes = used * tree.ms_psize;
    space->free_bytes += file.me_last_pgno > used ? (file.me_last_pgno - used) * tree.ms_psize : 0;
}

static struct henge_storage storage_open(const char *directory) {
    struct henge_storage storage = {.size_bytes = sizeof(storage),
                                    .get = get,
                                    .scan = scan,
                                    .merge = merge,
                                    .remove = erase,
                                    .save = save,
                                    .sync = commit};
    MDB_val state;
    check(mdb_env_create(&env));
    check(mdb_env_set_mapsize(env, (size_t)1 << 36));
    check(mdb_env_open(env, directory, 0, 0600));
    check(mdb_env_sync(env, true)); /* a killed process may not have synced its last commit */
    check(mdb_txn_begin(env, NULL, 0, &txn));
    check(mdb_dbi_open(txn, NULL, 0, &db));
    if (check(mdb_get(txn, db, &state_key, &state))) {
        memcpy(&storage.state, state.mv_data, sizeof(storage.state));
    }
    return storage;
}

/* --- Commands, one at a time --- */
static bool is_busy;

/* Runs on the key's primary, atomically with respect to all other operations on the key. */
static uint32_t append(void *context, struct henge_update *update) {
    char value[2 * VALUE_MAX];
    memcpy(value, update->value != NULL ? update->value : "", update->value_bytes);
    memcpy(value + update->value_bytes, update->argument, update->argument_bytes);
    henge_update_set(update, value, update->value_bytes + update->argument_bytes);
    henge_update_reply(update, value, update->value_bytes + update->argument_bytes);
    return 0;
}

static void print_result(void *context, const struct henge_result *result) {
    static const char *const outcomes[] = {"ok", "not executed: ", "in doubt: "};
    const char *separator = result->value != NULL ? " " : "";
    printf("%s%s%.*s\n", outcomes[result->outcome],
           result->outcome != HENGE_DONE ? henge_status_text(result->status) : separator,
           (int)result->value_bytes, result->value != NULL ? (const char *)result->value : "");
    is_busy = false;
}

static void execute(struct henge_shard *shard, char *line) {
    static const char *const names[] = {"get", "exists", "put", "delete", "append"};
    struct henge_operation operation = {.size_bytes = sizeof(operation), .done = print_result};
    const char *name = strsep(&line, " ");
    while (operation.kind <= HENGE_OP_UPDATE && strcmp(name, names[operation.kind]) != 0) {
        operation.kind++;
    }
    operation.key = strsep(&line, " ");
    operation.key_bytes = operation.key != NULL ? strlen(operation.key) : 0;
    operation.value = line;
    operation.value_bytes = line != NULL ? strlen(line) : 0;
    const enum henge_status status = henge_shard_submit(shard, &operation);
    is_busy = status == HENGE_OK;
    if (!is_busy) {
        printf("not executed: %s\n", henge_status_text(status));
    }
}

static void serve(struct henge_replica *replica) {
    struct henge_shard *shard = henge_replica_shard(replica, 0);
    char line[2 * VALUE_MAX];
    for (struct timespec now; clock_gettime(CLOCK_MONOTONIC, &now) == 0;) {
        const uint64_t now_ns = (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
        uint64_t next_ns;
        if (henge_shard_poll(shard, now_ns, &next_ns) != HENGE_OK) {
            break;
        }
        const uint64_t ms = (next_ns - now_ns) / 1000000 + (next_ns > now_ns);
        struct pollfd fds[] = {{henge_shard_fd(shard), POLLIN, 0}, {0, POLLIN, 0}};
        poll(fds, is_busy || feof(stdin) ? 1 : 2, ms < 1000 ? (int)ms : 1000);
        if (fds[1].revents != 0 && fgets(line, sizeof(line), stdin) != NULL) {
            line[strcspn(line, "\r\n")] = '\0';
            execute(shard, line);
        } else if (fds[1].revents != 0) {
            henge_replica_stop(replica, 5000);
        }
    }
}

int main(void) {
    struct henge_config config;
    struct henge_node *node;
    struct henge_replica *replica;
    struct henge_storage storage;
    struct henge_topology_store store;
    struct henge_topology_options topology = {.size_bytes = sizeof(topology)};
    const struct henge_replica_options options = {.size_bytes = sizeof(options),
                                                  .storages = &storage,
                                                  .topology = &topology,
                                                  .update = append,
                                                  .key_bytes_max = KEY_MAX,
                                                  .value_bytes_max = VALUE_MAX,
                                                  .measure_space = measure_space};
    char reason[HENGE_REASON_BYTES] = "set HENGE_DATA_DIR and HENGE_TOPOLOGY_STORE";
    setvbuf(stdin, NULL, _IONBF, 0); /* poll cannot see buffered input */
    setvbuf(stdout, NULL, _IOLBF, 0);
    henge_config_init(&config, HENGE_PRESET_LAN);
    if (getenv("HENGE_DATA_DIR") == NULL || getenv("HENGE_TOPOLOGY_STORE") == NULL ||
        henge_config_load_environment(&config, reason, sizeof(reason)) != HENGE_OK) {
        return fprintf(stderr, "replica: %s\n", reason), 2;
    }
    storage = storage_open(config.data_dir);
    const enum henge_status opened = henge_open(&config, NULL, 1000, &node, reason, sizeof(reason));
    if ((opened != HENGE_OK && opened != HENGE_TIMEOUT) ||
        henge_topology_configure(&config, &topology, &store, reason, sizeof(reason)) != HENGE_OK ||
        henge_replica_create(node, &options, &replica, reason, sizeof(reason)) != HENGE_OK) {
        return fprintf(stderr, "replica: %s\n", reason), 1;
    }
    serve(replica);
    const bool has_failed = fprintf(stderr, "%s", henge_replica_reason(replica)) > 0;
    henge_replica_destroy(replica);
    henge_close(node, 1000);
    return has_failed;
}
