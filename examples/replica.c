/* replica.c - a complete replicated, durable and linearizable store: LMDB plus henge/server.h.
 * Build: cc replica.c $(pkg-config --cflags --libs henge-admin lmdb)
 * Start three of these with the settings of docs/tutorial.md. Then type `put KEY VALUE`, `get KEY`,
 * `delete KEY` or `append KEY TEXT` into any of them, and run `henge status`. At the end of its
 * input, a process hands over its primaries and exits. */
#include <endian.h>
#include <henge/server.h>
#include <lmdb.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

enum { KEY_MAX = 256, VALUE_MAX = 4096 };
static MDB_env *env;
static MDB_txn *txn; /* one stays open, and a sync commits it */
static MDB_dbi db;
static MDB_val state_key = {1, ""}; /* sorts before every record */

/* An LMDB key is the big-endian hash and the key, so a cursor visits the records in hash order. */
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

static MDB_val encode(const struct henge_record *record) {
    static char bytes[sizeof(uint64_t) + KEY_MAX];
    const uint64_t hash = htobe64(record->hash);
    check(record->key_bytes <= KEY_MAX ? 0 : MDB_BAD_VALSIZE);
    memcpy(bytes, &hash, sizeof(hash));
    memcpy(bytes + sizeof(hash), record->key, record->key_bytes);
    return (MDB_val){sizeof(hash) + record->key_bytes, bytes};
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

static struct henge_record find(MDB_val key) { /* has version zero if the key is absent */
    MDB_val value;
    return check(mdb_get(txn, db, &key, &value)) ? decode(key, value) : (struct henge_record){0};
}

static void get(void *context, struct henge_storage_call *call, const struct henge_record *key) {
    const struct henge_record record = find(encode(key));
    if (record.key != NULL)
        henge_storage_yield(call, &record);
    henge_storage_done(call, HENGE_OK);
}

static void scan(void *context, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    MDB_val key = {sizeof(first), &(uint64_t){htobe64(first)}}, value;
    MDB_cursor *cursor;
    check(mdb_cursor_open(txn, db, &cursor));
    for (MDB_cursor_op how = MDB_SET_RANGE; check(mdb_cursor_get(cursor, &key, &value, how));
         how = MDB_NEXT) {
        const struct henge_record record = decode(key, value);
        if (record.hash > last || !henge_storage_yield(call, &record))
            break;
    }
    mdb_cursor_close(cursor);
    henge_storage_done(call, HENGE_OK);
}

static void merge(void *context, struct henge_storage_call *call,
                  const struct henge_record *records, size_t count) {
    for (const struct henge_record *record = records; record < records + count; record++) {
        const struct header header = {record->version, record->is_deleted};
        MDB_val key = encode(record), value = {sizeof(header) + record->value_bytes, NULL};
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
        MDB_val key = encode(record);
        if (!henge_record_version_is_newer(find(key).version, record->version))
            check(mdb_del(txn, db, &key, NULL));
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

static enum henge_status open_storage(void *context, const char *path, struct henge_storage *out) {
    MDB_val state;
    *out = (struct henge_storage){sizeof(*out), .get = get, scan, merge, erase, save, commit};
    check(mdb_env_create(&env));
    check(mdb_env_set_mapsize(env, (size_t)1 << 36));
    check(mdb_env_open(env, path, 0, 0600));
    check(mdb_env_sync(env, true)); /* a killed process may not have synced its last commit */
    check(mdb_txn_begin(env, NULL, 0, &txn));
    check(mdb_dbi_open(txn, NULL, 0, &db));
    if (check(mdb_get(txn, db, &state_key, &state)))
        memcpy(&out->state, state.mv_data, sizeof(out->state));
    return HENGE_OK;
}

/* Runs on the key's primary, atomically with respect to all other operations on the key. */
static uint32_t append(void *context, struct henge_update *update) {
    char value[2 * VALUE_MAX];
    memcpy(value, update->value != NULL ? update->value : "", update->value_bytes);
    memcpy(value + update->value_bytes, update->argument, update->argument_bytes);
    henge_update_set(update, value, update->value_bytes + update->argument_bytes);
    henge_update_reply(update, value, update->value_bytes + update->argument_bytes);
    return 0;
}

static void *read_commands(void *server) {
    static const char *const names[] = {"get", "exists", "put", "delete", "append"};
    static const char *const outcomes[] = {"ok", "not executed:", "in doubt:"};
    for (char line[2 * VALUE_MAX], *rest; (rest = fgets(line, sizeof(line), stdin)) != NULL;) {
        line[strcspn(line, "\r\n")] = '\0';
        const char *name = strsep(&rest, " "), *key = rest != NULL ? strsep(&rest, " ") : "";
        const size_t value_bytes = rest != NULL ? strlen(rest) : 0;
        struct henge_operation op = {sizeof(op), .key = key, strlen(key), rest, value_bytes};
        while (op.kind <= HENGE_OP_UPDATE && strcmp(name, names[op.kind]) != 0)
            op.kind++;
        struct henge_result result = henge_replica_execute(henge_server_replica(server), &op, NULL);
        const char *text = result.status ? henge_status_text(result.status) : result.value;
        printf("%s%s%s\n", outcomes[result.outcome], text ? " " : "", text ? text : "");
        fflush(stdout);
        henge_result_release(&result);
    }
    henge_server_stop(server);
    return NULL;
}

int main(void) {
    struct henge_config config;
    const char *directory = config.data_dir;
    const struct henge_replica_options replica = {.size_bytes = sizeof(replica),
                                                  .update = append,
                                                  .key_bytes_max = KEY_MAX,
                                                  .value_bytes_max = VALUE_MAX,
                                                  .measure_space = measure_space};
    const struct henge_server_options options = {sizeof(options), &config, &replica,
                                                 .open = open_storage, .directories = &directory};
    char reason[HENGE_REASON_BYTES] = "set HENGE_DATA_DIR and HENGE_TOPOLOGY_STORE";
    struct henge_server *server;
    pthread_t reader;
    henge_config_init(&config, HENGE_PRESET_LAN);
    if (getenv("HENGE_DATA_DIR") == NULL || getenv("HENGE_TOPOLOGY_STORE") == NULL ||
        henge_config_load_environment(&config, reason, sizeof(reason)) != HENGE_OK)
        return fprintf(stderr, "replica: %s\n", reason), 2;
    if (henge_server_open(&options, &server, reason, sizeof(reason)) != HENGE_OK)
        return fprintf(stderr, "replica: %s\n", reason), 1;
    check(pthread_create(&reader, NULL, read_commands, server));
    const enum henge_status status = henge_server_wait(server); /* also for `henge leave` */
    fputs(henge_replica_reason(henge_server_replica(server)), stderr);
    pthread_cancel(reader);
    pthread_join(reader, NULL);
    henge_server_close(server);
    return status != HENGE_OK;
}
