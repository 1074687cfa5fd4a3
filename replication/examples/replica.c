/* replica.c - a complete replicated, durable and linearizable store: LMDB plus henge/server.h.
 * Build: cc replica.c $(pkg-config --cflags --libs henge-admin lmdb)
 *
 * Start three of these with the settings of docs/replication/tutorial.md. Then type
 * `put KEY VALUE`, `get KEY`, `delete KEY` or `append KEY TEXT` into any of them, and run
 * `henge status`. At the end of its input, a process hands over its primaries and exits.
 *
 * henge calls the storage engine on one thread, that of the only shard, so the engine needs no
 * locks. Another thread reads the commands, and the main thread waits for the server to stop. */
#include <endian.h>
#include <henge/server.h>
#include <lmdb.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { KEY_MAX = 256, VALUE_MAX = 4096, LINE_BYTES = 2 * VALUE_MAX };

/* The database can grow to this size. LMDB reserves only address space for it. */
#define MAP_BYTES ((size_t)64 << 30)

/* --- The storage engine --- */

struct engine {
    MDB_env *env;
    MDB_txn *txn; /* one stays open, so that reads see unsynced writes, and a sync commits it */
    MDB_dbi dbi;
};

/* An LMDB key is the big-endian hash and the key, so a cursor visits the records in hash order. */
struct key_buffer {
    char bytes[sizeof(uint64_t) + KEY_MAX];
};

/* An LMDB value is this header and the record's value. */
struct value_header {
    struct henge_record_version version;
    uint64_t is_deleted;
};

/* henge's own state is stored under a single zero byte, which sorts before every record. */
static MDB_val state_key = {.mv_size = 1, .mv_data = ""};

/* Exiting is a safe response to any storage error, because the other members take over. */
static void check(int error) {
    if (error != MDB_SUCCESS) {
        fprintf(stderr, "replica: %s\n", mdb_strerror(error));
        exit(1);
    }
}

/* Like `check`, for a lookup that may find nothing. */
static bool check_found(int error) {
    if (error == MDB_NOTFOUND) {
        return false;
    }
    check(error);
    return true;
}

/* Returns the record's LMDB key, which points into `buffer`. */
static MDB_val encode_key(const struct henge_record *record, struct key_buffer *buffer) {
    const uint64_t hash = htobe64(record->hash);
    if (record->key_bytes > KEY_MAX) {
        check(MDB_BAD_VALSIZE);
    }
    memcpy(buffer->bytes, &hash, sizeof(hash));
    memcpy(buffer->bytes + sizeof(hash), record->key, record->key_bytes);
    return (MDB_val){.mv_size = sizeof(hash) + record->key_bytes, .mv_data = buffer->bytes};
}

/* The record points into `key` and `value`. Its numbers are copied, since they may be unaligned. */
static struct henge_record decode_record(MDB_val key, MDB_val value) {
    uint64_t hash;
    struct value_header header;
    memcpy(&hash, key.mv_data, sizeof(hash));
    memcpy(&header, value.mv_data, sizeof(header));
    return (struct henge_record){
        .hash = be64toh(hash),
        .version = header.version,
        .key = (const char *)key.mv_data + sizeof(hash),
        .key_bytes = key.mv_size - sizeof(hash),
        .value = (const char *)value.mv_data + sizeof(header),
        .value_bytes = value.mv_size - sizeof(header),
        .is_deleted = header.is_deleted != 0,
    };
}

static bool find_record(const struct engine *engine, MDB_val key, struct henge_record *record_out) {
    MDB_val value;
    if (!check_found(mdb_get(engine->txn, engine->dbi, &key, &value))) {
        return false;
    }
    *record_out = decode_record(key, value);
    return true;
}

static void store_record(const struct engine *engine, MDB_val key,
                         const struct henge_record *record) {
    const struct value_header header = {.version = record->version,
                                        .is_deleted = record->is_deleted};
    MDB_val value = {.mv_size = sizeof(header) + record->value_bytes};
    /* MDB_RESERVE returns the space for the value, which saves assembling it in a buffer. */
    check(mdb_put(engine->txn, engine->dbi, &key, &value, MDB_RESERVE));
    memcpy(value.mv_data, &header, sizeof(header));
    memcpy((char *)value.mv_data + sizeof(header), record->value, record->value_bytes);
}

/* Yields the key's record, even if it is a tombstone. */
static void engine_get(void *context, struct henge_storage_call *call,
                       const struct henge_record *key) {
    const struct engine *engine = context;
    struct key_buffer buffer;
    struct henge_record record;
    if (find_record(engine, encode_key(key, &buffer), &record)) {
        henge_storage_yield(call, &record);
    }
    henge_storage_done(call, HENGE_OK);
}

/* Yields the records with first <= hash <= last, until henge has enough. */
static void engine_scan(void *context, struct henge_storage_call *call, uint64_t first,
                        uint64_t last) {
    const struct engine *engine = context;
    uint64_t first_key = htobe64(first);
    MDB_val key = {.mv_size = sizeof(first_key), .mv_data = &first_key};
    MDB_val value;
    MDB_cursor *cursor;

    check(mdb_cursor_open(engine->txn, engine->dbi, &cursor));
    bool is_found = check_found(mdb_cursor_get(cursor, &key, &value, MDB_SET_RANGE));
    while (is_found) {
        const struct henge_record record = decode_record(key, value);
        if (record.hash > last || !henge_storage_yield(call, &record)) {
            break;
        }
        is_found = check_found(mdb_cursor_get(cursor, &key, &value, MDB_NEXT));
    }
    mdb_cursor_close(cursor);
    henge_storage_done(call, HENGE_OK);
}

/* Records can arrive twice or out of order, so only a newer version replaces the stored one. */
static void engine_merge(void *context, struct henge_storage_call *call,
                         const struct henge_record *records, size_t count) {
    const struct engine *engine = context;
    for (size_t i = 0; i < count; i++) {
        struct key_buffer buffer;
        struct henge_record stored;
        const MDB_val key = encode_key(&records[i], &buffer);
        if (!find_record(engine, key, &stored) ||
            henge_record_version_is_newer(records[i].version, stored.version)) {
            store_record(engine, key, &records[i]);
        }
    }
    henge_storage_done(call, HENGE_OK);
}

/* Erases old tombstones and keys that have moved away, unless they have been written since. */
static void engine_remove(void *context, struct henge_storage_call *call,
                          const struct henge_record *records, size_t count) {
    const struct engine *engine = context;
    for (size_t i = 0; i < count; i++) {
        struct key_buffer buffer;
        struct henge_record stored;
        MDB_val key = encode_key(&records[i], &buffer);
        if (find_record(engine, key, &stored) &&
            !henge_record_version_is_newer(stored.version, records[i].version)) {
            check(mdb_del(engine->txn, engine->dbi, &key, NULL));
        }
    }
    henge_storage_done(call, HENGE_OK);
}

/* Stores henge's state, which engine_open returns after a restart. */
static void engine_save(void *context, struct henge_storage_call *call,
                        const struct henge_storage_state *state) {
    const struct engine *engine = context;
    MDB_val value = {.mv_size = sizeof(*state), .mv_data = (void *)state};
    check(mdb_put(engine->txn, engine->dbi, &state_key, &value, 0));
    henge_storage_done(call, HENGE_OK);
}

/* One commit makes all writes since the previous one durable. */
static void engine_sync(void *context, struct henge_storage_call *call) {
    struct engine *engine = context;
    check(mdb_txn_commit(engine->txn));
    check(mdb_txn_begin(engine->env, NULL, 0, &engine->txn));
    henge_storage_done(call, HENGE_OK);
}

/* LMDB's file never shrinks, so its unused pages count as free space too. */
static void engine_measure_space(void *context, struct henge_space *space) {
    const struct engine *engine = context;
    MDB_envinfo file;
    MDB_stat tree;
    check(mdb_env_info(engine->env, &file));
    check(mdb_stat(engine->txn, engine->dbi, &tree));

    const uint64_t used_pages = tree.ms_branch_pages + tree.ms_leaf_pages + tree.ms_overflow_pages;
    space->stored_bytes = used_pages * tree.ms_psize;
    if (file.me_last_pgno > used_pages) {
        space->free_bytes += (file.me_last_pgno - used_pages) * tree.ms_psize;
    }
}

/* Initializes the engine that `context` points to. Each further shard would need its own. */
static enum henge_status engine_open(void *context, const char *directory,
                                     struct henge_storage *storage_out) {
    struct engine *engine = context;
    check(mdb_env_create(&engine->env));
    check(mdb_env_set_mapsize(engine->env, MAP_BYTES));
    check(mdb_env_open(engine->env, directory, 0, 0600));
    /* A killed process may not have synced its last commit. */
    check(mdb_env_sync(engine->env, true));
    check(mdb_txn_begin(engine->env, NULL, 0, &engine->txn));
    check(mdb_dbi_open(engine->txn, NULL, 0, &engine->dbi));

    *storage_out = (struct henge_storage){
        .size_bytes = sizeof(*storage_out),
        .context = engine,
        .get = engine_get,
        .scan = engine_scan,
        .merge = engine_merge,
        .remove = engine_remove,
        .save = engine_save,
        .sync = engine_sync,
    };
    MDB_val state;
    if (check_found(mdb_get(engine->txn, engine->dbi, &state_key, &state))) {
        memcpy(&storage_out->state, state.mv_data, sizeof(storage_out->state));
    }
    return HENGE_OK;
}

/* Discards the unsynced writes, on which henge does not rely. */
static void engine_close(void *context) {
    const struct engine *engine = context;
    mdb_txn_abort(engine->txn);
    mdb_env_close(engine->env);
}

/* --- The commands --- */

/* Runs on the key's primary, atomically with respect to all other operations on the key. henge
 * limits the old value and the argument to VALUE_MAX each, and rejects a longer result. */
static uint32_t append(void *context, struct henge_update *update) {
    (void)context;
    char value[2 * VALUE_MAX];
    const size_t value_bytes = update->value_bytes + update->argument_bytes;
    if (update->value != NULL) {
        memcpy(value, update->value, update->value_bytes);
    }
    memcpy(value + update->value_bytes, update->argument, update->argument_bytes);
    henge_update_set(update, value, value_bytes);
    henge_update_reply(update, value, value_bytes);
    return 0;
}

static bool parse_kind(const char *command, enum henge_operation_kind *kind_out) {
    static const char *const commands[] = {
        [HENGE_OP_GET] = "get",       [HENGE_OP_EXISTS] = "exists", [HENGE_OP_PUT] = "put",
        [HENGE_OP_DELETE] = "delete", [HENGE_OP_UPDATE] = "append",
    };
    for (size_t kind = 0; kind < sizeof(commands) / sizeof(commands[0]); kind++) {
        if (strcmp(command, commands[kind]) == 0) {
            *kind_out = (enum henge_operation_kind)kind;
            return true;
        }
    }
    return false;
}

static void print_result(const struct henge_result *result) {
    switch (result->outcome) {
    case HENGE_DONE:
        if (result->value != NULL) {
            printf("ok %s\n", (const char *)result->value);
        } else {
            puts("ok");
        }
        break;
    case HENGE_NOT_EXECUTED: /* safe to retry */
        printf("not executed: %s\n", henge_status_text(result->status));
        break;
    case HENGE_IN_DOUBT: /* a retry could apply it twice */
        printf("in doubt: %s\n", henge_status_text(result->status));
        break;
    }
}

/* Executes `COMMAND KEY [VALUE]`. henge forwards it to the key's primary, wherever that is. */
static void execute_line(struct henge_replica *replica, char *line) {
    const char *command = strsep(&line, " ");
    const char *key = line != NULL ? strsep(&line, " ") : "";
    const char *value = line; /* the rest, or NULL */

    enum henge_operation_kind kind;
    if (!parse_kind(command, &kind)) {
        printf("not executed: %s\n", henge_status_text(HENGE_INVALID));
        return;
    }
    const struct henge_operation operation = {
        .size_bytes = sizeof(operation),
        .kind = kind,
        .key = key,
        .key_bytes = strlen(key),
        .value = value,
        .value_bytes = value != NULL ? strlen(value) : 0,
    };
    struct henge_result result = henge_replica_execute(replica, &operation, NULL);
    print_result(&result);
    henge_result_release(&result);
}

/* Returns false at the end of the input. A line that does not fit is truncated, which still leaves
 * its key or its value too long to be written. */
static bool read_line(char line[LINE_BYTES]) {
    size_t length = 0;
    int next;
    while ((next = getchar()) != EOF && next != '\n') {
        if (length < LINE_BYTES - 1) {
            line[length++] = (char)next;
        }
    }
    line[length] = '\0';
    line[strcspn(line, "\r")] = '\0';
    return next != EOF || length > 0;
}

static void *read_commands(void *context) {
    struct henge_server *server = context;
    char line[LINE_BYTES];
    while (read_line(line)) {
        execute_line(henge_server_replica(server), line);
        fflush(stdout);
    }
    henge_server_stop(server);
    return NULL;
}

/* --- The server --- */

/* Serves until the input ends, or the member leaves, is drained or fails. Returns the exit code. */
static int serve(struct henge_server *server) {
    pthread_t reader;
    const int error = pthread_create(&reader, NULL, read_commands, server);
    if (error != 0) {
        fprintf(stderr, "replica: cannot start a thread: %s\n", strerror(error));
        return 1;
    }
    const enum henge_status status = henge_server_wait(server);
    pthread_cancel(reader); /* it may still be waiting for input */
    pthread_join(reader, NULL);
    if (status != HENGE_OK) {
        fprintf(stderr, "replica: %s\n", henge_replica_reason(henge_server_replica(server)));
        return 1;
    }
    return 0;
}

int main(void) {
    if (getenv("HENGE_DATA_DIR") == NULL || getenv("HENGE_TOPOLOGY_STORE") == NULL) {
        fputs("replica: set HENGE_DATA_DIR and HENGE_TOPOLOGY_STORE\n", stderr);
        return 2;
    }
    struct henge_config config;
    char reason[HENGE_REASON_BYTES];
    henge_config_init(&config, HENGE_PRESET_LAN);
    if (henge_config_load_environment(&config, reason, sizeof(reason)) != HENGE_OK) {
        fprintf(stderr, "replica: %s\n", reason);
        return 2;
    }

    struct engine engine;
    const char *const directories[] = {config.data_dir}; /* the default is data_dir/shard-0 */
    const struct henge_replica_options replica_options = {
        .size_bytes = sizeof(replica_options),
        .context = &engine,
        .update = append,
        .measure_space = engine_measure_space,
        .key_bytes_max = KEY_MAX,
        .value_bytes_max = VALUE_MAX,
    };
    const struct henge_server_options options = {
        .size_bytes = sizeof(options),
        .config = &config,
        .replica = &replica_options,
        .context = &engine,
        .open = engine_open,
        .close = engine_close,
        .directories = directories,
    };
    struct henge_server *server;
    if (henge_server_open(&options, &server, reason, sizeof(reason)) != HENGE_OK) {
        fprintf(stderr, "replica: %s\n", reason);
        return 1;
    }
    const int exit_code = serve(server);
    henge_server_close(server);
    return exit_code;
}
