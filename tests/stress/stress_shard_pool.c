/* tests/stress/stress_shard_pool.c - a shard and its engine share a thread pool.
 *
 * Any worker may poll the shard, under a mutex, and any worker may complete a storage call. So the
 * worker that polled last completes calls while another one polls. ThreadSanitizer reports any
 * memory that the two share without synchronization. */
#include "base/clock.h"
#include "henge/replica.h"
#include "tests/support/nodes.h"
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { WORKERS = 3, KEYS = 16, OPERATIONS = 20000, HANDOFFS = 200, LIMIT_S = 240, JOBS_MAX = 1024 };

static void require(bool holds, const char *what) {
    if (!holds) {
        fprintf(stderr, "FAILED: %s\n", what);
        abort();
    }
}

/* --- The engine. Each value is a copy of its one-byte key. --- */

static pthread_mutex_t engine_lock = PTHREAD_MUTEX_INITIALIZER;
static struct henge_record_version versions[KEYS];
static struct job {
    struct henge_storage_call *call;
    struct henge_record record; /* version zero: nothing is yielded */
} jobs[JOBS_MAX];
static size_t jobs_count;

static void defer(struct henge_storage_call *call, const struct henge_record *key) {
    pthread_mutex_lock(&engine_lock);
    require(jobs_count < JOBS_MAX, "the calls in flight are bounded");
    struct job *job = &jobs[jobs_count++];
    *job = (struct job){.call = call};
    if (key != NULL) {
        job->record = *key;
        job->record.version = versions[*(const uint8_t *)key->key];
        job->record.value = key->key;
        job->record.value_bytes = 1;
    }
    pthread_mutex_unlock(&engine_lock);
}

static bool complete_one(void) {
    pthread_mutex_lock(&engine_lock);
    const struct job job = jobs_count > 0 ? jobs[--jobs_count] : (struct job){0};
    pthread_mutex_unlock(&engine_lock);
    if (job.record.version.high != 0) {
        (void)henge_storage_yield(job.call, &job.record);
    }
    if (job.call != NULL) {
        henge_storage_done(job.call, HENGE_OK);
    }
    return job.call != NULL;
}

static void get(void *context, struct henge_storage_call *call, const struct henge_record *key) {
    (void)context;
    defer(call, key);
}

static void merge(void *context, struct henge_storage_call *call,
                  const struct henge_record *records, size_t count) {
    (void)context;
    for (size_t i = 0; i < count; i++) {
        versions[*(const uint8_t *)records[i].key] = records[i].version;
    }
    defer(call, NULL);
}

/* A single member has nothing to compare or copy, and this one has no tombstones. */
static void scan(void *context, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    (void)context, (void)first, (void)last;
    defer(call, NULL);
}

static void save(void *context, struct henge_storage_call *call,
                 const struct henge_storage_state *state) {
    (void)context, (void)state;
    defer(call, NULL);
}

static void synchronize(void *context, struct henge_storage_call *call) {
    (void)context;
    defer(call, NULL);
}

/* --- The topology store --- */

static char stored_record[HENGE_TOPOLOGY_RECORD_BYTES_MAX];
static struct henge_store_result stored = {.status = HENGE_NOT_FOUND, .record = stored_record};

static void store_begin(void *context, const struct henge_store_request *request) {
    static unsigned swaps;
    (void)context;
    if (request->is_swap) {
        memcpy(stored_record, request->record, request->record_bytes);
        stored.record_bytes = request->record_bytes;
        stored.status = HENGE_OK;
        snprintf(stored.revision, sizeof(stored.revision), "%u", ++swaps);
    }
}

static bool store_take_result(void *context, struct henge_store_result *result_out) {
    (void)context;
    *result_out = stored;
    return true;
}

/* --- The shard --- */

static pthread_mutex_t shard_lock = PTHREAD_MUTEX_INITIALIZER;
static struct henge_shard *shard;
static struct client {
    uint8_t key;
    bool is_busy, has_written;
} clients[KEYS];
static uint64_t completed, handoffs, end_ns;
static const void *last_poller;
static _Atomic bool is_over;

static void done(void *context, const struct henge_result *result) {
    struct client *client = context;
    require(result->outcome == HENGE_DONE, "every operation succeeds");
    require(!client->has_written ||
                (result->value_bytes == 1 && *(const uint8_t *)result->value == client->key),
            "a get returns the value");
    client->is_busy = false;
    client->has_written = true;
    completed++;
}

static void poll_shard(const void *worker) {
    uint64_t next_ns;
    for (struct client *client = clients; client < clients + KEYS; client++) {
        client->key = (uint8_t)(client - clients);
        const struct henge_operation operation = {.size_bytes = sizeof(operation),
                                                  .kind = client->has_written ? HENGE_OP_GET
                                                                              : HENGE_OP_PUT,
                                                  .key = &client->key,
                                                  .key_bytes = 1,
                                                  .value = &client->key,
                                                  .value_bytes = 1,
                                                  .timeout_ms = LIMIT_S * 1000,
                                                  .done = done,
                                                  .context = client};
        client->is_busy = client->is_busy || henge_shard_submit(shard, &operation) == HENGE_OK;
    }
    require(henge_shard_poll(shard, clock_monotonic_ns(), &next_ns) == HENGE_OK, "the shard runs");
    require(clock_monotonic_ns() < end_ns, "the operations complete in time");
    handoffs += completed > 0 && worker != last_poller;
    last_poller = worker;
    atomic_store(&is_over, completed >= OPERATIONS && handoffs >= HANDOFFS);
}

static void *work(void *worker) {
    while (!atomic_load(&is_over)) {
        if (pthread_mutex_trylock(&shard_lock) == 0) {
            poll_shard(worker);
            pthread_mutex_unlock(&shard_lock);
        }
        while (complete_one()) {
        }
        sched_yield();
    }
    return NULL;
}

int main(void) {
    const struct henge_topology_store store = {.size_bytes = sizeof(store),
                                               .name = "memory",
                                               .fd = -1,
                                               .begin = store_begin,
                                               .take_result = store_take_result};
    const struct henge_topology_options topology = {
        .size_bytes = sizeof(topology), .store = &store, .init_members = 1, .replicas = 1};
    const struct henge_storage storage = {.size_bytes = sizeof(storage),
                                          .get = get,
                                          .scan = scan,
                                          .merge = merge,
                                          .remove = merge,
                                          .save = save,
                                          .sync = synchronize};
    const struct henge_replica_options options = {
        .size_bytes = sizeof(options), .storages = &storage, .topology = &topology};
    struct henge_config config = nodes_config("pool", 1);
    config.transport = HENGE_TRANSPORT_EPOLL; /* ThreadSanitizer cannot see into io_uring */
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "only", NULL);
    struct henge_replica *replica;
    pthread_t workers[WORKERS];
    char names[WORKERS]; /* only their addresses matter */
    char reason[HENGE_REASON_BYTES];
    require(henge_replica_create(node, &options, &replica, reason, sizeof(reason)) == HENGE_OK,
            reason);
    shard = henge_replica_shard(replica, 0);
    end_ns = clock_monotonic_ns() + LIMIT_S * NS_PER_S;
    for (size_t i = 0; i < WORKERS; i++) {
        require(pthread_create(&workers[i], NULL, work, &names[i]) == 0, "a worker");
    }
    for (size_t i = 0; i < WORKERS; i++) {
        pthread_join(workers[i], NULL);
    }
    henge_replica_destroy(replica);
    henge_node_destroy(node);
    henge_runtime_destroy(runtime);
    printf("%llu operations, and the shard changed threads %llu times\n",
           (unsigned long long)completed, (unsigned long long)handoffs);
    return 0;
}
