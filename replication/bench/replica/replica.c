/* replication/bench/replica/replica.c - the cost of the replica layer alone, on storage that does
 * nothing. */
#include "bench/common/report.h"
#include "replication/bench/replica/probes.h"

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

enum { KEYS = 1 << 14, KEY_BYTES = 16, VALUE_BYTES_MAX = 1 << 20, WORKERS_MAX = 16 };
enum { ROUNDS_MAX = 99, START_MS = 60000, WAIT_MS = 10, CACHE_LINE_BYTES = 128 };

static const char help[] =
    "usage: bench_replica [gets] [--rounds N] [--ms N] [--in-flight N] [--shards N]\n"
    "                     [--value-bytes N] [--lease-ms N] [--json]\n"
    "Measures replicated writes of --value-bytes (256) among three members on loopback, unencrypted,\n"
    "whose storage does nothing. Each shard has a thread, and keeps --in-flight (256) writes open on\n"
    "keys of which it is the primary. Rounds (3) of --ms (1000) alternate between one shard and\n"
    "--shards (2). Shard i of every member runs on CPU i, or shares one if there are too few.\n"
    "CPU time includes the kernel's, and is that of the whole process, divided by three.\n"
    "With `gets`, it measures reads, and the rounds alternate between keys of the submitting shard\n"
    "and keys of any shard of its member. CPU time is then not divided.\n";

enum phase { WARMING_UP, MEASURING, DONE };

struct counts {
    uint64_t operations, allocations, locks;
};

struct worker {
    alignas(CACHE_LINE_BYTES) struct henge_shard *shard;
    struct henge_node *node;
    pthread_t thread;
    size_t member, index;
    size_t in_flight, keys_count, next_key;
    uint64_t operations;
    struct counts measured;
    char keys[KEYS][KEY_BYTES + 1];
};

static struct worker workers[MEMBERS][WORKERS_MAX];
static bool reads;
static size_t in_flight_max = 256, value_bytes = 256, lease_ms;
static char value[VALUE_BYTES_MAX];
/* These two describe the current round. */
static size_t shards;
static bool uses_any_shard;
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
    struct henge_record record = *key;
    record.version = (struct henge_record_version){1, 1};
    record.value = value;
    record.value_bytes = value_bytes;
    if (reads) {
        (void)henge_storage_yield(call, &record);
    }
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

static void completed(void *context, const struct henge_result *result) {
    struct worker *worker = context;
    check(result->outcome == HENGE_DONE, "an operation has failed");
    check(!reads || result->value_bytes == value_bytes, "a get has returned a wrong value");
    worker->in_flight--;
    worker->operations++;
}

/* Finds no keys until there is a topology. */
static void choose_keys(struct worker *worker, struct henge_reader *reader) {
    const struct henge_view *view;
    henge_reader_begin(reader, &view);
    for (unsigned i = 0; henge_view_epoch(view) > 0 && i < 64 * KEYS && worker->keys_count < KEYS;
         i++) {
        char *key = worker->keys[worker->keys_count];
        snprintf(key, KEY_BYTES + 1, "key:%02zu%010u", worker->index % WORKERS_MAX, i);
        const uint64_t hash = henge_ring_hash(key, KEY_BYTES);
        worker->keys_count +=
            henge_view_primary(view, hash, NULL) == henge_view_self(view) &&
            (uses_any_shard || henge_shard_of(hash, (uint32_t)shards) == worker->index);
    }
    henge_reader_end(reader);
}

static void step(struct worker *worker) {
    for (; worker->keys_count > 0 && worker->in_flight < in_flight_max; worker->in_flight++) {
        const struct henge_operation operation = {
            .size_bytes = sizeof(operation),
            .kind = reads ? HENGE_OP_GET : HENGE_OP_PUT,
            .key = worker->keys[worker->next_key++ % worker->keys_count],
            .key_bytes = KEY_BYTES,
            .value = value,
            .value_bytes = value_bytes,
            .done = completed,
            .context = worker};
        check(henge_shard_submit(worker->shard, &operation) == HENGE_OK, "a submission has failed");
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
    index %= (size_t)CPU_COUNT(&allowed);
    for (size_t cpu = 0, seen = 0; cpu < CPU_SETSIZE && seen <= index; cpu++) {
        if (CPU_ISSET(cpu, &allowed)) {
            CPU_ZERO(&own);
            CPU_SET(cpu, &own);
            seen++;
        }
    }
    check(sched_setaffinity(0, sizeof(own), &own) == 0, "cannot pin a thread");
}

/* replication/bench/replica/costs counts the instructions in the function of this name. */
__attribute__((noinline)) static void measure_worker(struct worker *worker) {
    while (atomic_load(&phase) == MEASURING) {
        step(worker);
    }
}

static void *run_worker(void *context) {
    struct worker *worker = context;
    struct henge_reader *reader;
    pin_to_allowed_cpu(worker->index);
    check(henge_reader_create(worker->node, "bench", &reader) == HENGE_OK, "no reader is free");
    while (worker->operations == 0) {
        choose_keys(worker, reader);
        step(worker);
    }
    henge_reader_destroy(reader);
    atomic_fetch_add(&workers_ready, 1);
    while (atomic_load(&phase) == WARMING_UP) {
        step(worker);
    }
    const struct counts before = {worker->operations, probes_allocations, probes_locks};
    measure_worker(worker);
    worker->measured =
        (struct counts){worker->operations - before.operations,
                        probes_allocations - before.allocations, probes_locks - before.locks};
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
    struct henge_storage storages[WORKERS_MAX];
    for (size_t i = 0; i < shards; i++) {
        storages[i] = storage;
    }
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
#ifdef BENCH_UNDER_VALGRIND /* where a thread that waits in io_uring stops all others */
    config.transport = HENGE_TRANSPORT_EPOLL;
#endif
    config.topology_lease_ms = (uint32_t)lease_ms;
    config.readers_max += 3 * WORKERS_MAX;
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

enum { CPU, RATE, ALLOCATIONS, LOCKS, OPERATIONS, WITH_WARM_UP, BARRIERS, METRICS };
enum { VARIANTS_MAX = 2 };

static uint64_t count_barriers(struct henge_replica *const replicas[MEMBERS]) {
    uint64_t barriers = 0;
    for (size_t member = 0; member < MEMBERS; member++) {
        struct henge_replica_stats stats = {.size_bytes = sizeof(stats)};
        henge_replica_stats(replicas[member], &stats);
        barriers += stats.barrier_rounds;
    }
    return barriers;
}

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
    (void)poll(NULL, 0, (int)ms / 2);
    const uint64_t earlier_barriers = count_barriers(replicas);
    const uint64_t start_cpu_ns = clock_ns(CLOCK_PROCESS_CPUTIME_ID);
    atomic_store(&phase, MEASURING);
    (void)poll(NULL, 0, (int)ms);
    atomic_store(&phase, DONE);
    const uint64_t cpu_ns = clock_ns(CLOCK_PROCESS_CPUTIME_ID) - start_cpu_ns;
    const uint64_t barriers = count_barriers(replicas) - earlier_barriers;
    for (size_t i = 0; i < MEMBERS * shards; i++) {
        const struct worker *worker = &workers[i / shards][i % shards];
        pthread_join(worker->thread, NULL);
        total.operations += worker->measured.operations;
        samples[WITH_WARM_UP][round] += (double)worker->operations;
        total.allocations += worker->measured.allocations;
        total.locks += worker->measured.locks;
    }
    for (size_t member = 0; member < MEMBERS; member++) {
        henge_replica_destroy(replicas[member]);
        henge_close(workers[member][0].node, 0);
    }
    (void)nftw(directory, remove_file, 8, FTW_DEPTH | FTW_PHYS); /* NOLINT(concurrency-mt-unsafe) */
    check(total.operations > 0, "no operation has completed; raise --ms");
    const double operations = (double)total.operations;
    samples[CPU][round] = (double)cpu_ns / (reads ? 1 : MEMBERS) / operations;
    samples[RATE][round] = operations / (double)ms;
    samples[ALLOCATIONS][round] = (double)total.allocations * 1e6 / operations;
    samples[LOCKS][round] = (double)total.locks * 1e6 / operations;
    samples[BARRIERS][round] = (double)barriers * 1e6 / operations;
    samples[OPERATIONS][round] = operations;
}

static void print_results(double samples[VARIANTS_MAX][METRICS][ROUNDS_MAX], size_t variants,
                          size_t rounds, bool json) {
    static const char *const names[METRICS][3] = {
        {"CPU per write, on each member", "CPU per get", "ns"},
        {"writes", "gets", "1000/s"},
        {"allocations per million writes", "allocations per million gets", "calls"},
        {"locks per million writes", "locks per million gets", "calls"},
        {"writes per round", "gets per round", "calls"},
        {"writes with the warm-up", "gets with the warm-up", "calls"},
        {"barriers per million writes", "barriers per million gets", "rounds"}};
    struct report_row rows[METRICS * VARIANTS_MAX];
    for (size_t i = 0; i < METRICS * variants; i++) {
        const size_t metric = i / variants, variant = i % variants;
        rows[i] = (struct report_row){
            .name = names[metric][reads], .n = variant > 0 ? shards : 1, .unit = names[metric][2]};
        report_set_samples(&rows[i], samples[variant][metric], rounds);
    }
    if (variants > 1) {
        rows[1].reference = reads ? "the key's shard" : "one shard";
        rows[1].reference_value = rows[0].value;
        rows[1].ratio = REPORT_TIMES_AS_LONG;
    }
    report_print("replica", reads ? "shards per key" : "shards", rows, METRICS * variants, json);
}

int main(int argc, char **argv) {
    static double samples[VARIANTS_MAX][METRICS][ROUNDS_MAX];
    size_t rounds = 3, ms = 1000, shards_max = SHARDS_MAX;
    bool json = false;
    const struct report_number numbers[] = {{"rounds", &rounds, ROUNDS_MAX},
                                            {"ms", &ms, 60000},
                                            {"in-flight", &in_flight_max, KEYS},
                                            {"shards", &shards_max, WORKERS_MAX},
                                            {"value-bytes", &value_bytes, VALUE_BYTES_MAX},
                                            {"lease-ms", &lease_ms, 1000},
                                            {0}};
    reads = argc > 1 && strcmp(argv[1], "gets") == 0;
    const int code = report_options(argc - reads, argv + reads, "replica", help, numbers, &json);
    if (code >= 0) {
        return code;
    }
    const size_t variants = shards_max > 1 ? VARIANTS_MAX : 1;
    for (size_t i = 0; i < rounds * variants; i++) {
        const size_t variant = i % variants;
        shards = reads || variant > 0 ? shards_max : 1;
        uses_any_shard = reads && variant > 0;
        run_round(ms, samples[variant], i / variants);
    }
    print_results(samples, variants, rounds, json);
    return 0;
}
