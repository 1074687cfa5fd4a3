/* tests/unit/storage_check/example.c - tests the storage and the update function of
 * examples/replica.c, which the build puts in front of this file with its `main` renamed. */
#undef main
#include <henge/storage_check.h>

/* The example keeps its one storage in globals, and a simulation needs several. So each callback
 * first makes its own the current one. */
struct instance {
    MDB_env *env;
    MDB_txn *txn;
};

static struct instance *current;

static void *enter(struct instance *instance) {
    if (current != NULL) {
        *current = (struct instance){env, txn};
    }
    current = instance;
    env = instance->env;
    txn = instance->txn;
    return NULL;
}

static void get_in(void *engine, struct henge_storage_call *call, const struct henge_record *key) {
    get(enter(engine), call, key);
}

static void scan_in(void *engine, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    scan(enter(engine), call, first, last);
}

static void merge_in(void *engine, struct henge_storage_call *call,
                     const struct henge_record *records, size_t count) {
    merge(enter(engine), call, records, count);
}

static void erase_in(void *engine, struct henge_storage_call *call,
                     const struct henge_record *records, size_t count) {
    erase(enter(engine), call, records, count);
}

static void save_in(void *engine, struct henge_storage_call *call,
                    const struct henge_storage_state *state) {
    save(enter(engine), call, state);
}

static void commit_in(void *engine, struct henge_storage_call *call) {
    commit(enter(engine), call);
}

static enum henge_status open_example(void *context, const char *directory,
                                      struct henge_storage *storage_out) {
    struct instance *instance = calloc(1, sizeof(*instance));
    if (instance == NULL) {
        return HENGE_NO_MEMORY;
    }
    enter(instance);
    const enum henge_status status = open_storage(context, directory, storage_out);
    const struct henge_storage_state state = storage_out->state;
    *storage_out = (struct henge_storage){.size_bytes = sizeof(*storage_out),
                                          .context = instance,
                                          .state = state,
                                          .get = get_in,
                                          .scan = scan_in,
                                          .merge = merge_in,
                                          .remove = erase_in,
                                          .save = save_in,
                                          .sync = commit_in};
    return status;
}

/* This loses all uncommitted writes, so as a crash it shows that `sync` commits. */
static void close_example(void *engine) {
    enter(engine);
    mdb_txn_abort(txn);
    mdb_env_close(env);
    free(engine);
    current = NULL;
}

int main(void) {
    const struct henge_storage_check hooks = {.size_bytes = sizeof(hooks),
                                              .open = open_example,
                                              .close = close_example,
                                              .crash = close_example,
                                              .key_bytes_max = KEY_MAX,
                                              .value_bytes_max = VALUE_MAX};
    const struct henge_simulation simulation = {
        .size_bytes = sizeof(simulation), .seed = 1, .duration_s = 20, .update = append};
    return henge_storage_check(&hooks) + henge_storage_simulate(&hooks, &simulation, NULL) != 0;
}
