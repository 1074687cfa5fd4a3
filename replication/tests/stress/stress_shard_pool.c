/* replication/tests/stress/stress_shard_pool.c - the shards and engines of a cluster share a thread
 * pool.
 *
 * Any worker may poll a shard, under its mutex, and any worker may execute and complete a storage
 * call. So the worker that polled last completes calls while another one polls. ThreadSanitizer
 * reports any memory that they share without synchronization, and the results must be linearizable.
 * Each shard and engine has its own lock and log, because a common one would hide races.
 * Other threads use henge_replica_submit meanwhile, and keep doing so while the replicas stop. */
#include "base/clock.h"
#include "base/random.h"
#include "replication/lib/replica/state/state.h"
#include "services/simulation/array.h"
#include "replication/lib/simulation/linearizability.h"
#include "replication/lib/simulation/store.h"
#include "tests/support/nodes.h"
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

enum { MEMBERS = 3, SHARDS = 2, SLOTS = MEMBERS * SHARDS, WORKERS = 3, CLIENTS = 4, KEYS = 8 };
enum { OPERATIONS = 500, HANDOFFS = 40 }; /* at least, on each shard */
enum { OUTSIDERS = 2, OUTSIDER_WINDOW = 8 };
enum { LIMIT_S = 240, JOBS_MAX = 1024 };

static void require(bool holds, const char *what) {
    if (!holds) {
        fprintf(stderr, "FAILED: %s\n", what);
        abort();
    }
}

/* --- The engine. A key is one byte, and a value is a number. --- */

struct job {
    struct henge_storage_call *call;
    enum { JOB_READ, JOB_MERGE, JOB_REMOVE, JOB_NOTHING } kind;
    uint64_t first, last;
    const struct henge_record *records;
    size_t count;
};

struct engine {
    pthread_mutex_t lock;
    struct henge_record records[KEYS]; /* version zero: there is none */
    uint32_t values[KEYS];
    struct job jobs[JOBS_MAX];
    size_t jobs_count;
};

static uint8_t keys[KEYS]; /* in order of hash */

static int compare_hashes(const void *one, const void *other) {
    return henge_ring_hash(one, 1) < henge_ring_hash(other, 1) ? -1 : 1;
}

static void defer(struct engine *engine, struct job job) {
    pthread_mutex_lock(&engine->lock);
    require(engine->jobs_count < JOBS_MAX, "the calls in flight are bounded");
    engine->jobs[engine->jobs_count++] = job;
    pthread_mutex_unlock(&engine->lock);
}

static void scan(void *engine, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    defer(engine, (struct job){.call = call, .kind = JOB_READ, .first = first, .last = last});
}

static void get(void *engine, struct henge_storage_call *call, const struct henge_record *key) {
    scan(engine, call, key->hash, key->hash);
}

static void merge(void *engine, struct henge_storage_call *call, const struct henge_record *records,
                  size_t count) {
    defer(engine,
          (struct job){.call = call, .kind = JOB_MERGE, .records = records, .count = count});
}

static void erase(void *engine, struct henge_storage_call *call, const struct henge_record *records,
                  size_t count) {
    defer(engine,
          (struct job){.call = call, .kind = JOB_REMOVE, .records = records, .count = count});
}

static void synchronize(void *engine, struct henge_storage_call *call) {
    defer(engine, (struct job){.call = call, .kind = JOB_NOTHING});
}

static void save(void *engine, struct henge_storage_call *call,
                 const struct henge_storage_state *state) {
    (void)state;
    synchronize(engine, call);
}

static void write_record(struct engine *engine, const struct henge_record *record, bool removes) {
    const uint8_t key = *(const uint8_t *)record->key;
    struct henge_record *stored = &engine->records[key];
    if (henge_record_version_is_newer(stored->version, record->version)) {
        return;
    }
    const struct henge_record none = {0};
    *stored = removes ? none : *record;
    stored->key = memchr(keys, key, KEYS);
    stored->value = &engine->values[key];
    if (stored->value_bytes > 0) {
        memcpy(&engine->values[key], record->value, sizeof(uint32_t));
    }
}

/* Takes the newest job, so calls complete out of order. */
static bool complete_one(struct engine *engine) {
    pthread_mutex_lock(&engine->lock);
    const struct job job = engine->jobs_count > 0 ? engine->jobs[--engine->jobs_count]
                                                  : (struct job){.kind = JOB_NOTHING};
    bool wants_more = job.kind == JOB_READ;
    for (size_t i = 0; i < job.count; i++) {
        write_record(engine, &job.records[i], job.kind == JOB_REMOVE);
    }
    for (size_t i = 0; i < KEYS && wants_more; i++) {
        const struct henge_record *record = &engine->records[keys[i]];
        wants_more = record->version.high == 0 || record->hash < job.first ||
                     record->hash > job.last || henge_storage_yield(job.call, record);
    }
    pthread_mutex_unlock(&engine->lock);
    if (job.call != NULL) {
        henge_storage_done(job.call, HENGE_OK);
    }
    return job.call != NULL;
}

/* --- The topology store, behind a lock --- */

static pthread_mutex_t store_lock = PTHREAD_MUTEX_INITIALIZER;
static struct simstore store;
static struct henge_topology_store store_clients[MEMBERS];

static void store_begin(void *context, const struct henge_store_request *request) {
    pthread_mutex_lock(&store_lock);
    store_clients[0].begin(context, request);
    pthread_mutex_unlock(&store_lock);
}

static bool store_take_result(void *context, struct henge_store_result *result_out) {
    pthread_mutex_lock(&store_lock);
    const bool has_result = store_clients[0].take_result(context, result_out);
    pthread_mutex_unlock(&store_lock);
    return has_result;
}

/* --- The shards and their clients --- */

struct log {
    struct register_operation *operations;
    uint32_t count;
};

struct client {
    struct slot *slot;
    bool is_busy;
    uint8_t key;
    enum henge_operation_kind kind;
    struct register_operation operation;
};

static struct slot {
    struct engine engine;
    pthread_mutex_t lock; /* guards the following */
    struct henge_shard *shard;
    struct client clients[CLIENTS];
    struct log logs[KEYS];
    struct random random;
    uint32_t submitted, completed, handoffs;
    const void *last_poller;
    bool is_finished;
} slots[SLOTS];

static uint64_t end_ns;
static _Atomic uint32_t slots_finished, outsiders_served;

static void log_append(struct log *log, struct register_operation operation) {
    log->operations = array_grow(log->operations, log->count, sizeof(operation));
    log->operations[log->count++] = operation;
}

/* A busy machine can cause a failover, so an operation may fail. Events of the same nanosecond
 * count as overlapping. */
static void done(void *context, const struct henge_result *result) {
    struct client *client = context;
    struct register_operation *operation = &client->operation;
    require(client->is_busy, "an operation completes once");
    if (result->outcome == HENGE_DONE) {
        operation->ended = 2 * clock_monotonic_ns() + 1;
        client->slot->completed++;
        if (client->kind != HENGE_OP_PUT) {
            operation->finds = result->existed ? VALUE_PRESENT : VALUE_ABSENT;
        }
        if (client->kind == HENGE_OP_GET && result->existed) {
            require(result->value_bytes == sizeof(uint32_t), "a value has its size");
            memcpy(&operation->finds, result->value, sizeof(uint32_t));
        }
    }
    if (result->outcome != HENGE_NOT_EXECUTED) {
        log_append(&client->slot->logs[client->key], *operation);
    }
    client->is_busy = false;
}

static void submit(struct slot *slot, struct client *client) {
    static const enum henge_operation_kind kinds[] = {HENGE_OP_GET, HENGE_OP_GET, HENGE_OP_GET,
                                                      HENGE_OP_PUT, HENGE_OP_PUT, HENGE_OP_DELETE};
    const enum henge_operation_kind kind = kinds[random_below(&slot->random, 6)];
    const uint32_t value = ++slot->submitted * SLOTS + (uint32_t)(slot - slots);
    *client = (struct client){.slot = slot,
                              .is_busy = true,
                              .key = (uint8_t)random_below(&slot->random, KEYS),
                              .kind = kind,
                              .operation = {.begun = 2 * clock_monotonic_ns(),
                                            .ended = ENDED_IN_DOUBT,
                                            .finds = VALUE_ANY,
                                            .leaves = kind == HENGE_OP_GET   ? VALUE_UNCHANGED
                                                      : kind == HENGE_OP_PUT ? value
                                                                             : VALUE_ABSENT}};
    const struct henge_operation operation = {.size_bytes = sizeof(operation),
                                              .kind = kind,
                                              .key = &client->key,
                                              .key_bytes = 1,
                                              .value = &client->operation.leaves,
                                              .value_bytes = sizeof(value),
                                              .timeout_ms = LIMIT_S * 1000,
                                              .done = done,
                                              .context = client};
    require(henge_shard_submit(slot->shard, &operation) == HENGE_OK, "a submission");
}

static void poll_shard(struct slot *slot, const void *worker) {
    const bool has_enough = slot->completed >= OPERATIONS && slot->handoffs >= HANDOFFS;
    bool is_idle = true;
    uint64_t next_ns;
    for (struct client *client = slot->clients; client < slot->clients + CLIENTS; client++) {
        if (!client->is_busy && !has_enough) {
            submit(slot, client);
        }
        is_idle &= !client->is_busy;
    }
    if (is_idle && !slot->is_finished) {
        slot->is_finished = true;
        atomic_fetch_add(&slots_finished, 1);
    }
    require(henge_shard_poll(slot->shard, clock_monotonic_ns(), &next_ns) == HENGE_OK,
            "the shard runs");
    require(clock_monotonic_ns() < end_ns, "the operations complete in time");
    slot->handoffs += slot->completed > 0 && worker != slot->last_poller;
    slot->last_poller = worker;
}

static void *work(void *worker) {
    struct random random = random_of_seed(*(const uint64_t *)worker);
    while (atomic_load(&slots_finished) < SLOTS || atomic_load(&outsiders_served) < OUTSIDERS) {
        struct slot *slot = &slots[random_below(&random, SLOTS)];
        bool is_serving = true;
        if (pthread_mutex_trylock(&slot->lock) == 0) {
            poll_shard(slot, worker);
            is_serving = slot->completed > 0;
            pthread_mutex_unlock(&slot->lock);
        }
        sched_yield();
        while (complete_one(&slot->engine)) {
        }
        if (!is_serving) {
            nodes_sleep_ms(1);
        }
    }
    return NULL;
}

/* --- Threads without a shard --- */

struct outsider {
    struct henge_replica *replica;
    uint8_t key;
    uint32_t last_seen; /* only the key's shard touches this */
    _Atomic uint32_t completed;
    uint32_t accepted;
};

/* Leaves the key unchanged, so it does not matter to the clients' histories. */
static uint32_t echo(void *context, struct henge_update *update) {
    uint32_t number;
    (void)context;
    memcpy(&number, update->argument, sizeof(number));
    return number;
}

static void echoed(void *context, const struct henge_result *result) {
    struct outsider *outsider = context;
    if (result->outcome == HENGE_DONE) {
        require(result->code > outsider->last_seen, "one thread's operations keep their order");
        atomic_fetch_add(&outsiders_served, outsider->last_seen == 0);
        outsider->last_seen = result->code;
    }
    atomic_fetch_add_explicit(&outsider->completed, 1, memory_order_relaxed);
}

static void *submit_until_stopped(void *context) {
    struct outsider *outsider = context;
    for (;;) {
        const uint32_t number = outsider->accepted + 1;
        const struct henge_operation operation = {.size_bytes = sizeof(operation),
                                                  .kind = HENGE_OP_UPDATE,
                                                  .key = &outsider->key,
                                                  .key_bytes = 1,
                                                  .value = &number,
                                                  .value_bytes = sizeof(number),
                                                  .done = echoed,
                                                  .context = outsider};
        const enum henge_status status = henge_replica_submit(outsider->replica, &operation);
        if (status != HENGE_OK) {
            require(status == HENGE_STOPPED, "a submission from outside");
            return NULL;
        }
        outsider->accepted++;
        while (number - atomic_load_explicit(&outsider->completed, memory_order_relaxed) >=
               OUTSIDER_WINDOW) {
            nodes_sleep_ms(1);
        }
    }
}

/* Ends the replicas as a stopped node would, so that submissions race with the closing shards. */
static void end_replicas(struct henge_replica *const *replicas) {
    uint64_t next_ns;
    for (size_t i = 0; i < SLOTS; i++) {
        replica_end(replicas[i / SHARDS], HENGE_STOPPED);
        require(henge_shard_poll(slots[i].shard, clock_monotonic_ns(), &next_ns) == HENGE_STOPPED,
                "the shard stops");
    }
}

/* --- The run --- */

static struct henge_replica *open_member(struct henge_node *node, size_t index) {
    struct henge_topology_store locked = store_clients[index];
    struct henge_storage storages[SHARDS];
    struct slot *own = &slots[index * SHARDS];
    struct henge_replica *replica;
    char reason[HENGE_REASON_BYTES];
    locked.begin = store_begin;
    locked.take_result = store_take_result;
    for (uint32_t i = 0; i < SHARDS; i++) {
        pthread_mutex_init(&own[i].lock, NULL);
        pthread_mutex_init(&own[i].engine.lock, NULL);
        own[i].random = random_of_seed(index * SHARDS + i);
        storages[i] = (struct henge_storage){.size_bytes = sizeof(storages[i]),
                                             .context = &own[i].engine,
                                             .get = get,
                                             .scan = scan,
                                             .merge = merge,
                                             .remove = erase,
                                             .save = save,
                                             .sync = synchronize};
    }
    const struct henge_topology_options topology = {
        .size_bytes = sizeof(topology), .store = &locked, .init_members = MEMBERS};
    const struct henge_replica_options options = {.size_bytes = sizeof(options),
                                                  .storages = storages,
                                                  .shards = SHARDS,
                                                  .topology = &topology,
                                                  .update = echo};
    require(henge_replica_create(node, &options, &replica, reason, sizeof(reason)) == HENGE_OK,
            reason);
    if (index > 0) { /* it forwards as in a large cluster */
        replica->direct_members_max = 0;
    }
    for (uint32_t i = 0; i < SHARDS; i++) {
        own[i].shard = henge_replica_shard(replica, i);
    }
    return replica;
}

static int compare_begun(const void *one, const void *other) {
    const struct register_operation *first = one, *second = other;
    return (first->begun > second->begun) - (first->begun < second->begun);
}

/* Returns the number of operations. */
static uint32_t check_key(uint8_t key) {
    struct log all = {0};
    for (struct slot *slot = slots; slot < slots + SLOTS; slot++) {
        for (uint32_t i = 0; i < slot->logs[key].count; i++) {
            log_append(&all, slot->logs[key].operations[i]);
        }
        free(slot->logs[key].operations);
    }
    require(all.operations != NULL, "every key is used");
    qsort(all.operations, all.count, sizeof(*all.operations), compare_begun);
    const struct register_history history = {.operations = all.operations, .count = all.count};
    require(linearizability_check(&history).result == LINEARIZABLE, "the results are linearizable");
    free(all.operations);
    return all.count;
}

static void run_threads(struct henge_replica *const *replicas) {
    struct outsider outsiders[OUTSIDERS];
    pthread_t workers[WORKERS], submitters[OUTSIDERS];
    uint64_t seeds[WORKERS];
    end_ns = clock_monotonic_ns() + LIMIT_S * NS_PER_S;
    for (size_t i = 0; i < WORKERS; i++) {
        seeds[i] = SLOTS + i;
        require(pthread_create(&workers[i], NULL, work, &seeds[i]) == 0, "a worker");
    }
    for (size_t i = 0; i < OUTSIDERS; i++) {
        outsiders[i] = (struct outsider){.replica = replicas[1], .key = (uint8_t)i};
        require(pthread_create(&submitters[i], NULL, submit_until_stopped, &outsiders[i]) == 0,
                "a submitter");
    }
    for (size_t i = 0; i < WORKERS; i++) {
        pthread_join(workers[i], NULL);
    }
    end_replicas(replicas);
    for (size_t i = 0; i < OUTSIDERS; i++) {
        pthread_join(submitters[i], NULL);
        require(outsiders[i].completed == outsiders[i].accepted, "each submission completes once");
    }
}

int main(void) {
    static const char *const names[MEMBERS] = {"a", "b", "c"};
    struct henge_config config = nodes_config("pool", 1);
    config.transport = HENGE_TRANSPORT_EPOLL; /* ThreadSanitizer cannot see into io_uring */
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *nodes[MEMBERS];
    struct henge_replica *replicas[MEMBERS];
    uint32_t operations = 0, handoffs = 0;
    for (uint32_t key = 0; key < KEYS; key++) {
        keys[key] = (uint8_t)key;
    }
    qsort(keys, KEYS, 1, compare_hashes);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        store_clients[i] = simstore_connect(&store, i);
        nodes[i] = nodes_start(runtime, &config, names[i], i > 0 ? nodes[0] : NULL);
        replicas[i] = open_member(nodes[i], i);
    }
    run_threads(replicas);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        henge_replica_destroy(replicas[i]);
        henge_node_destroy(nodes[i]);
    }
    henge_runtime_destroy(runtime);
    simstore_clear(&store);
    for (uint32_t key = 0; key < KEYS; key++) {
        operations += check_key((uint8_t)key);
    }
    for (size_t i = 0; i < SLOTS; i++) {
        handoffs += slots[i].handoffs;
    }
    printf("%u operations, and the shards changed threads %u times\n", operations, handoffs);
    return 0;
}
