/* bench/replica/replica.c - the cost of the replica layer alone, on storage that does nothing. */
#include "bench/common/report.h"
#include "bench/replica/probes.h"

#include <ftw.h>
#include <henge/henge.h>
#include <henge/replica.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { KEYS = 1 << 14, KEY_BYTES = 16, VALUE_BYTES = 256, ROUNDS_MAX = 99, START_MS = 60000 };
enum { WARM_UP_MS = 300, WAIT_MS = 10, CACHE_LINE_BYTES = 128 };

static const char help[] =
    "usage: bench_replica [--rounds N] [--ms N] [--in-flight N] [--json]\n"
    "Measures replicated writes of 256 bytes among three members on loopback, unencrypted, whose\n"
    "storage does nothing. Each shard has a thread, and keeps --in-flight (256) writes open on keys\n"
    "of which it is the primary. Rounds (3) of --ms (1000) alternate between one and two shards.\n"
    "Shard i of every member runs on CPU i.\n"
    "CPU time includes the kernel's, and is that of the whole process, divided by three.\n";

enum phase { WARMING_UP, MEASURING, DONE };

struct counts {
    uint64_t writes, allocations, locks;
};

struct worker {
    _Alignas(CACHE_LINE_BYTES) struct henge_shard *shard;
    struct henge_node *node;
    pthread_t thread;
    size_t member, index;
    size_t in_flight, keys_count, next_key;
    uint64_t writes;
    struct counts measured;
    char keys[KEYS][KEY_BYTES + 1];
};

static struct worker workers[MEMBERS][SHARDS_MAX];
static size_t shards, in_flight_max = 256;
static _Atomic enum phase phase;
static atomic_size_t workers_ready;

static void check(bool is_ok, const char *problem) {
    if (!is_ok) {
        fprintf(stderr, "bench_replica: %s\n", problem);
        _exit(1);
    }
}

static uint64_t clock_ns(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

/* --- Storage --- */

static void complete(void *context, struct henge_storage_call *call) {
    (void)context;
    henge_storage_done(call, HENGE_OK);
}

static void get(void *context, struct henge_storage_call *call, const struct henge_record *key) {
    (void)key;
    complete(context, call);
}

static void scan(void *context, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    (void)first;
    (void)last;
    complete(context, call);
}

static void discard(void *context, struct henge_storage_call *call,
                    const struct henge_record *records, size_t count) {
    (void)records;
    (void)count;
    complete(context, call);
}

static void save(void *context, struct henge_storage_call *call,
                 const struct henge_storage_state *state) {
    (void)state;
    complete(context, call);
}

/* --- A shard's thread --- */

static void written(void *context, const struct henge_result *result) {
    struct worker *worker = context;
    check(result->outcome == HENGE_DONE, "a write has failed");
    worker->in_flight--;
    worker->writes++;
}

/* Finds no keys until there is a topology. */
static void choose_keys(struct worker *worker, struct henge_reader *reader) {
    const struct henge_view *view;
    henge_reader_begin(reader, &view);
    for (unsigned i = 0; henge_view_epoch(view) > 0 && i < 64 * KEYS && worker->keys_count < KEYS;
         i++) {
        char *key = worker->keys[worker->keys_count];
        snprintf(key, KEY_BYTES + 1, "key:%012u", i);
        const uint64_t hash = henge_ring_hash(key, KEY_BYTES);
        worker->keys_count += henge_view_primary(view, hash, NULL) == henge_view_self(view) &&
                              henge_shard_of(hash, (uint32_t)shards) == worker->index;
    }
    henge_reader_end(reader);
}

static void step(struct worker *worker) {
    static const char value[VALUE_BYTES];
    for (; worker->keys_count > 0 && worker->in_flight < in_flight_max; worker->in_flight++) {
        const struct henge_operation put = {
            .size_bytes = sizeof(put),
            .kind = HENGE_OP_PUT,
            .key = worker->keys[worker->next_key++ % worker->keys_count],
            .key_bytes = KEY_BYTES,
            .value = value,
            .value_bytes = sizeof(value),
            .done = written,
            .context = worker};
        check(henge_shard_submit(worker->shard, &put) == HENGE_OK, "a write was rejected");
    }
    const uint64_t now_ns = clock_ns(CLOCK_MONOTONIC);
    uint64_t next_ns;
    check(henge_shard_poll(worker->shard, now_ns, &next_ns) == HENGE_OK, "a replica has failed");
    if (next_ns > now_ns && (worker->keys_count == 0 || worker->in_flight == in_flight_max)) {
        const uint64_t ms = (next_ns - now_ns) / 1000000 + 1;
        (void)poll(&(struct pollfd){henge_shard_fd(worker->shard), POLLIN, 0}, 1,
                   ms < WAIT_MS ? (int)ms : WAIT_MS);
    }
}

/* Each CPU then has the same work with two shards as the first has with one. */
static void pin_to_allowed_cpu(size_t index) {
    cpu_set_t allowed, own;
    CPU_ZERO(&own);
    check(sched_getaffinity(0, sizeof(allowed), &allowed) == 0, "cannot list the CPUs");
    for (size_t cpu = 0, seen = 0; cpu < CPU_SETSIZE && seen <= index; cpu++) {
        if (CPU_ISSET(cpu, &allowed)) {
            CPU_ZERO(&own);
            CPU_SET(cpu, &own);
            seen++;
        }
    }
    check(sched_setaffinity(0, sizeof(own), &own) == 0, "cannot pin a thread");
}

static void *run_worker(void *context) {
    struct worker *worker = context;
    struct henge_reader *reader;
    pin_to_allowed_cpu(worker->index);
    check(henge_reader_create(worker->node, "bench", &reader) == HENGE_OK, "no reader is free");
    while (worker->writes == 0) {
        choose_keys(worker, reader);
        step(worker);
    }
    henge_reader_destroy(reader);
    atomic_fetch_add(&workers_ready, 1);
    while (atomic_load(&phase) == WARMING_UP) {
        step(worker);
    }
    const struct counts before = {worker->writes, probes_allocations, probes_locks};
    lines_begin(worker->member, worker->index);
    while (atomic_load(&phase) == MEASURING) {
        step(worker);
    }
    lines_end();
    worker->measured =
        (struct counts){worker->writes - before.writes, probes_allocations - before.allocations,
                        probes_locks - before.locks};
    return NULL;
}

/* --- Members --- */

static struct henge_replica *start_member(size_t member, const char *directory) {
    const struct henge_storage storage = {.size_bytes = sizeof(storage),
                                          .get = get,
                                          .scan = scan,
                                          .merge = discard,
                                          .remove = discard,
                                          .save = save,
                                          .sync = complete};
    const struct henge_storage storages[SHARDS_MAX] = {storage, storage};
    struct henge_topology_store store;
    struct henge_topology_options topology = {.size_bytes = sizeof(topology)};
    const struct henge_replica_options options = {.size_bytes = sizeof(options),
                                                  .storages = storages,
                                                  .shards = (uint32_t)shards,
                                                  .topology = &topology};
    struct henge_config config;
    struct henge_node *node = NULL;
    struct henge_replica *replica = NULL;
    char reason[HENGE_REASON_BYTES] = "cannot create a directory";
    char seed[HENGE_ADDRESS_TEXT_BYTES] = "";
    if (member > 0) {
        const struct henge_address address = henge_node_address(workers[0][0].node);
        henge_address_format(&address, seed);
    }
    henge_config_init(&config, HENGE_PRESET_LAN);
    snprintf(config.name, sizeof(config.name), "m%zu", member);
    snprintf(config.data_dir, sizeof(config.data_dir), "%s/m%zu", directory, member);
    snprintf(config.topology_store, sizeof(config.topology_store), "file://%s/topology", directory);
    config.topology_init_members = MEMBERS;
    check(mkdir(config.data_dir, 0700) == 0 &&
              henge_config_set(&config, "bind", "127.0.0.1:0", reason, sizeof(reason)) ==
                  HENGE_OK &&
              henge_config_set(&config, "insecure", "yes", reason, sizeof(reason)) == HENGE_OK &&
              henge_config_set(&config, "join", seed, reason, sizeof(reason)) == HENGE_OK &&
              henge_open(&config, NULL, START_MS, &node, reason, sizeof(reason)) == HENGE_OK &&
              henge_topology_configure(&config, &topology, &store, reason, sizeof(reason)) ==
                  HENGE_OK &&
              henge_replica_create(node, &options, &replica, reason, sizeof(reason)) == HENGE_OK,
          reason);
    for (size_t i = 0; i < shards; i++) {
        struct worker *worker = memset(&workers[member][i], 0, sizeof(*worker));
        worker->shard = henge_replica_shard(replica, (uint32_t)i);
        worker->node = node;
        worker->member = member;
        worker->index = i;
        check(pthread_create(&worker->thread, NULL, run_worker, worker) == 0, "no thread");
    }
    return replica;
}

static int remove_file(const char *path, const struct stat *info, int type, struct FTW *walk) {
    (void)info;
    (void)type;
    (void)walk;
    return remove(path);
}

enum { CPU, RATE, ALLOCATIONS, LOCKS, METRICS, ROWS = METRICS * SHARDS_MAX };

static void run_round(size_t ms, double samples[METRICS][ROUNDS_MAX], size_t round) {
    char directory[] = "/tmp/bench_replica.XXXXXX";
    struct henge_replica *replicas[MEMBERS];
    struct counts total = {0};
    check(mkdtemp(directory) != NULL, "cannot create a directory in /tmp");
    atomic_store(&phase, WARMING_UP);
    atomic_store(&workers_ready, 0);
    for (size_t member = 0; member < MEMBERS; member++) {
        replicas[member] = start_member(member, directory);
    }
    for (int waited_ms = 0; atomic_load(&workers_ready) < MEMBERS * shards; waited_ms += WAIT_MS) {
        check(waited_ms < START_MS, "the cluster has not formed");
        (void)poll(NULL, 0, WAIT_MS);
    }
    (void)poll(NULL, 0, WARM_UP_MS);
    const uint64_t start_cpu_ns = clock_ns(CLOCK_PROCESS_CPUTIME_ID);
    atomic_store(&phase, MEASURING);
    (void)poll(NULL, 0, (int)ms);
    atomic_store(&phase, DONE);
    const uint64_t cpu_ns = clock_ns(CLOCK_PROCESS_CPUTIME_ID) - start_cpu_ns;
    for (size_t i = 0; i < MEMBERS * shards; i++) {
        const struct worker *worker = &workers[i / shards][i % shards];
        pthread_join(worker->thread, NULL);
        total.writes += worker->measured.writes;
        total.allocations += worker->measured.allocations;
        total.locks += worker->measured.locks;
    }
    for (size_t member = 0; member < MEMBERS; member++) {
        henge_replica_destroy(replicas[member]);
        henge_close(workers[member][0].node, 0);
    }
    (void)nftw(directory, remove_file, 8, FTW_DEPTH | FTW_PHYS); /* NOLINT(concurrency-mt-unsafe) */
    check(total.writes > 0, "no write has completed; raise --ms");
    if (shards > 1) {
        lines_report(total.writes);
    }
    const double writes = (double)total.writes;
    samples[CPU][round] = (double)cpu_ns / MEMBERS / writes;
    samples[RATE][round] = writes / (double)ms;
    samples[ALLOCATIONS][round] = (double)total.allocations * 1e6 / writes;
    samples[LOCKS][round] = (double)total.locks * 1e6 / writes;
}

int main(int argc, char **argv) {
    static const char *const names[METRICS][2] = {{"CPU per write, on each member", "ns"},
                                                  {"writes", "1000/s"},
                                                  {"allocations per million writes", "calls"},
                                                  {"locks per million writes", "calls"}};
    static double samples[SHARDS_MAX][METRICS][ROUNDS_MAX];
    size_t rounds = 3, ms = 1000;
    bool json = false;
    const struct report_number numbers[] = {{"rounds", &rounds, ROUNDS_MAX},
                                            {"ms", &ms, 60000},
                                            {"in-flight", &in_flight_max, KEYS},
                                            {0}};
    const int code = report_options(argc, argv, "replica", help, numbers, &json);
    if (code >= 0) {
        return code;
    }
    for (size_t i = 0; i < rounds * SHARDS_MAX; i++) {
        shards = i % SHARDS_MAX + 1;
        run_round(ms, samples[shards - 1], i / SHARDS_MAX);
    }
    struct report_row rows[ROWS];
    for (size_t i = 0; i < ROWS; i++) {
        const size_t metric = i / SHARDS_MAX;
        rows[i] = (struct report_row){
            .name = names[metric][0], .n = i % SHARDS_MAX + 1, .unit = names[metric][1]};
        report_set_samples(&rows[i], samples[i % SHARDS_MAX][metric], rounds);
    }
    rows[1].reference = "one shard";
    rows[1].reference_value = rows[0].value;
    rows[1].ratio = REPORT_TIMES_AS_LONG;
    report_print("replica", "shards", rows, ROWS, json);
    return 0;
}
