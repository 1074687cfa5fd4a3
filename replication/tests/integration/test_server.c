/* henge/server.h with a storage that keeps nothing: threads, failures to start, shutdown, and
 * which disks are measured. With an argument: a host that forks, or filters system calls. */
#include "tests/support/held.h"
#include <fcntl.h>
#include <ftw.h>
#include <henge/henge.h>
#include <henge/server.h>
#include <henge/topology_store.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <netinet/in.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define REQUIRE(condition)                                                                         \
    ((condition) ? (void)0                                                                         \
                 : (fprintf(stderr, "line %d: %s (%s)\n", __LINE__, #condition, reason), abort()))

enum { SHARDS = 2, PATIENCE_MS = 120000 };

static char root[] = "/tmp/henge-server.XXXXXX", reason[HENGE_REASON_BYTES];
static struct henge_config config;
static struct henge_server *server;
static atomic_int open_storages, pending, syncs_on_other_cpus;
static int required_cpu = -1;
static const char *failing_directory = "none";

static void get(void *engine, struct henge_storage_call *call, const struct henge_record *key) {
    (void)key;
    REQUIRE(pthread_equal(*(pthread_t *)engine, pthread_self()));
    henge_storage_done(call, HENGE_OK);
}

static void scan(void *engine, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    (void)first, (void)last;
    get(engine, call, NULL);
}

static void merge(void *engine, struct henge_storage_call *call, const struct henge_record *records,
                  size_t count) {
    (void)count;
    get(engine, call, records);
}

static void save(void *engine, struct henge_storage_call *call,
                 const struct henge_storage_state *state) {
    (void)state;
    get(engine, call, NULL);
}

static void commit(void *engine, struct henge_storage_call *call) {
    syncs_on_other_cpus += required_cpu >= 0 && sched_getcpu() != required_cpu;
    get(engine, call, NULL);
}

static enum henge_status open_storage(void *context, const char *directory,
                                      struct henge_storage *out) {
    (void)context;
    if (strstr(directory, failing_directory) != NULL) {
        return HENGE_FULL;
    }
    pthread_t *thread = malloc(sizeof(*thread));
    REQUIRE(thread != NULL);
    *thread = pthread_self();
    *out =
        (struct henge_storage){sizeof(*out), thread, .get = get, scan, merge, merge, save, commit};
    open_storages++;
    return HENGE_OK;
}

static void close_storage(void *engine) {
    REQUIRE(pthread_equal(*(pthread_t *)engine, pthread_self()));
    free(engine);
    open_storages--;
}

/* Returns the options of a new cluster, which forms once it has this many members. */
static struct henge_server_options options_for(const char *members) {
    static const struct henge_replica_options replica = {sizeof(replica), .shards = SHARDS};
    static unsigned clusters;
    char directory[64], store[96];
    snprintf(directory, sizeof(directory), "%s/%u", root, clusters++);
    snprintf(store, sizeof(store), "file://%s.topology", directory);
    const char *const settings[][2] = {{"name", "a"},
                                       {"bind", "127.0.0.1:0"},
                                       {"insecure", "yes"},
                                       {"data_dir", directory},
                                       {"topology.store", store},
                                       {"topology.replicas", "1"},
                                       {"topology.init_members", members}};
    henge_config_init(&config, HENGE_PRESET_LOCAL);
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        REQUIRE(henge_config_set(&config, settings[i][0], settings[i][1], reason, sizeof(reason)) ==
                HENGE_OK);
    }
    return (struct henge_server_options){sizeof(struct henge_server_options), &config, &replica,
                                         .open = open_storage, .close = close_storage};
}

static void start(const struct henge_server_options *options) {
    REQUIRE(henge_server_open(options, &server, reason, sizeof(reason)) == HENGE_OK);
    REQUIRE(open_storages == SHARDS);
}

static void fails(const struct henge_server_options *options, enum henge_status status,
                  const char *text) {
    struct henge_server *other;
    const int before = open_storages;
    REQUIRE(henge_server_open(options, &other, reason, sizeof(reason)) == status);
    REQUIRE(other == NULL && strstr(reason, text) != NULL && open_storages == before);
}

static struct henge_operation put_of(const uint32_t *key) {
    return (struct henge_operation){sizeof(struct henge_operation), HENGE_OP_PUT, .key = key,
                                    .key_bytes = sizeof(*key), .timeout_ms = PATIENCE_MS};
}

static struct henge_result put(uint32_t key) {
    const struct henge_operation operation = put_of(&key);
    return henge_replica_execute(henge_server_replica(server), &operation, NULL);
}

static void a_failed_start_closes_everything(void) {
    struct henge_server_options options = options_for("1");
    const struct henge_admin_options admin = {sizeof(admin), .http = "no port"};
    fails(NULL, HENGE_INVALID, "`open`");
    failing_directory = "shard-1";
    fails(&options, HENGE_FULL, "shard-1");
    failing_directory = "none";
    options.cpus = (const int[SHARDS]){-1, 1 << 20};
    fails(&options, HENGE_INVALID, "cannot run on CPU");
    options = options_for("1");
    options.directories = (const char *const[SHARDS]){root, root};
    fails(&options, HENGE_BUSY, "in use");
    options = options_for("1");
    options.admin = &admin;
    fails(&options, HENGE_INVALID, "http");
    options = options_for("1");
    config.insecure = false;
    fails(&options, HENGE_INVALID, "key");
    config.threads = 0;
    fails(&options, HENGE_UNSUPPORTED, "threads");
    config.data_dir[0] = '\0';
    fails(&options, HENGE_INVALID, "data_dir");
}

static void completed(void *context, const struct henge_result *result) {
    (void)context;
    REQUIRE(result->outcome == HENGE_NOT_EXECUTED && result->status == HENGE_STOPPED);
    REQUIRE(put(0).status == HENGE_INVALID); /* it would wait for this thread */
    pending--;
}

static void a_stop_completes_what_waits_for_the_cluster(void) {
    struct henge_server_options options = options_for("2");
    options.stop_timeout_ms = 10;
    start(&options);
    fails(&options, HENGE_BUSY, "in use");
    for (uint32_t key = 0; key < 100; key++) {
        struct henge_operation operation = put_of(&key);
        operation.done = completed;
        pending++;
        REQUIRE(henge_replica_submit(henge_server_replica(server), &operation) == HENGE_OK);
    }
    REQUIRE(henge_server_wait_ready(server, 10) == HENGE_TIMEOUT);
    henge_server_close(server);
    REQUIRE(pending == 0 && open_storages == 0);
}

static void *put_until_stopped(void *unused) {
    struct henge_result result = put(0);
    for (uint32_t key = 1; result.outcome == HENGE_DONE; key++) {
        if (key == 200 && --pending == 0) {
            raise(SIGTERM);
        }
        result = put(key);
    }
    REQUIRE(pending == 0 && result.status == HENGE_STOPPED);
    return unused;
}

static void a_signal_stops_it_under_load(void) {
    struct henge_server_options options = options_for("1");
    pthread_t clients[3];
    required_cpu = sched_getcpu();
    options.cpus = (const int[SHARDS]){required_cpu, required_cpu};
    options.handles_signals = true;
    start(&options);
    fails(&options, HENGE_BUSY, "handles_signals");
    REQUIRE(henge_server_wait_ready(server, PATIENCE_MS) == HENGE_OK);
    pending = 3;
    for (size_t i = 0; i < 3; i++) {
        REQUIRE(pthread_create(&clients[i], NULL, put_until_stopped, NULL) == 0);
    }
    REQUIRE(henge_server_wait(server) == HENGE_OK);
    REQUIRE(open_storages == 0 && syncs_on_other_cpus == 0);
    REQUIRE(put(0).status == HENGE_STOPPED && henge_server_wait_ready(server, 0) == HENGE_STOPPED);
    for (size_t i = 0; i < 3; i++) {
        pthread_join(clients[i], NULL);
    }
    henge_server_close(server);
    REQUIRE(signal(SIGTERM, SIG_DFL) == SIG_IGN);
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *walk) {
    (void)status, (void)kind, (void)walk;
    return remove(path);
}

/* --- Disk space --- */

enum { FILE_BYTES = 4 << 20 };

static struct henge_stats stats_of(const struct henge_node *node) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    REQUIRE(henge_stats_get(node, &stats) == HENGE_OK);
    return stats;
}

/* Only the first half of its blocks are within its size. */
static void preallocate(const char *directory) {
    char path[128];
    snprintf(path, sizeof(path), "%s/records", directory);
    const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    REQUIRE(fd >= 0 && posix_fallocate(fd, 0, FILE_BYTES) == 0);
    REQUIRE(fallocate(fd, FALLOC_FL_KEEP_SIZE, FILE_BYTES, FILE_BYTES) == 0 && close(fd) == 0);
}

static void the_disks_of_the_shards_are_measured(void) {
    char first[] = "/dev/shm/henge-shard.XXXXXX", second[] = "/dev/shm/henge-shard.XXXXXX";
    struct henge_server_options options = options_for("1");
    struct statvfs disk, own;
    REQUIRE(mkdtemp(first) != NULL && mkdtemp(second) != NULL);
    REQUIRE(statvfs(first, &disk) == 0 && statvfs(root, &own) == 0);
    preallocate(second);
    options.directories = (const char *const[SHARDS]){first, second};
    start(&options);
    for (int ms = 0; stats_of(henge_server_node(server)).replica_stored_bytes == 0; ms++) {
        REQUIRE(ms < PATIENCE_MS && usleep(1000) == 0);
    }
    const struct henge_stats stats = stats_of(henge_server_node(server));
    const bool has_space_in_data_dir = own.f_bavail > own.f_blocks / 5;
    REQUIRE(stats.replica_disk_capacity_bytes == disk.f_blocks * disk.f_frsize ||
            !has_space_in_data_dir);
    REQUIRE(stats.replica_stored_bytes >= FILE_BYTES &&
            stats.replica_stored_bytes < FILE_BYTES * 3 / 2);
    henge_server_close(server);
    REQUIRE(nftw(first, remove_entry, 8, FTW_DEPTH | FTW_PHYS) == 0);
    REQUIRE(nftw(second, remove_entry, 8, FTW_DEPTH | FTW_PHYS) == 0);
}

/* Runs a replica until it has a topology and has measured its disk. Returns the capacity that it
 * reports. */
static uint64_t capacity_with_options_of(size_t size_bytes) {
    struct henge_storage storage;
    struct henge_topology_store store;
    struct henge_topology_options topology = {.size_bytes = sizeof(topology)};
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    const struct henge_replica_options options = {size_bytes, &storage, .topology = &topology};
    struct henge_node *node;
    struct henge_replica *replica;
    uint64_t capacity_bytes = 0, next_ns;
    (void)options_for("1");
    REQUIRE(mkdir(config.data_dir, 0700) == 0);
    REQUIRE(open_storage(NULL, root, &storage) == HENGE_OK);
    REQUIRE(henge_open(&config, NULL, 0, &node, reason, sizeof(reason)) == HENGE_OK);
    REQUIRE(henge_topology_configure(&config, &topology, &store, NULL, 0) == HENGE_OK);
    REQUIRE(henge_replica_create(node, &options, &replica, reason, sizeof(reason)) == HENGE_OK);
    for (int ms = 0; !status.is_ready || capacity_bytes == 0; ms++) {
        struct timespec now;
        clock_gettime(CLOCK_MONOTONIC, &now);
        const uint64_t now_ns = (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
        REQUIRE(henge_shard_poll(henge_replica_shard(replica, 0), now_ns, &next_ns) == HENGE_OK);
        REQUIRE(ms < PATIENCE_MS && usleep(1000) == 0);
        henge_topology_status(henge_replica_topology(replica), &status);
        capacity_bytes = stats_of(node).replica_disk_capacity_bytes;
    }
    henge_replica_close(replica);
    henge_close(node, 0);
    close_storage(storage.context);
    return capacity_bytes;
}

static void the_disk_is_measured_with_shorter_options_too(void) {
    REQUIRE(capacity_with_options_of(offsetof(struct henge_replica_options, measure_space)) > 0);
    REQUIRE(capacity_with_options_of(offsetof(struct henge_replica_options, directories)) > 0);
}

static void require_success(pid_t child) {
    int status;
    REQUIRE(waitpid(child, &status, 0) == child && status == 0);
}

/* A server runs with all of its listeners, forks, and exits without closing anything. Its child
 * then has to be able to start the same server. */
static void a_child_does_not_keep_a_server_from_restarting(void) {
    struct henge_server_options options = options_for("1");
    char control[64], http[32] = "127.0.0.1:0";
    const struct henge_admin_options admin = {sizeof(admin), control, .http = http};
    const int before = held_count();
    int alive[2], status;
    snprintf(control, sizeof(control), "%s/control", root);
    options.admin = &admin;
    REQUIRE(pipe2(alive, O_CLOEXEC) == 0);
    const pid_t parent = fork();
    if (parent != 0) {
        close(alive[1]);
        require_success(parent);
        REQUIRE(read(alive[0], &status, 1) == 1 && close(alive[0]) == 0);
        return;
    }
    start(&options);
    REQUIRE(henge_server_wait_ready(server, PATIENCE_MS) == HENGE_OK);
    const struct henge_address address = henge_node_address(henge_server_node(server));
    henge_address_format(&address, config.bind);
    REQUIRE(sscanf(henge_server_url(server), "http://%31[^/]", http) == 1);
    REQUIRE(held_count() >= before + 4 + 1 + SHARDS); /* sockets, and locked directories */
    if (fork() != 0) {
        _exit(0);
    }
    REQUIRE(held_count() == before);
    struct henge_server *inherited = server;
    const time_t deadline = time(NULL) + PATIENCE_MS / 1000;
    while (henge_server_open(&options, &server, reason, sizeof(reason)) != HENGE_OK) {
        REQUIRE(time(NULL) < deadline && usleep(10000) == 0);
    }
    henge_server_close(inherited);
    REQUIRE(henge_server_wait_ready(server, PATIENCE_MS) == HENGE_OK);
    henge_server_close(server);
    _exit(write(alive[1], "", 1) != 1);
}

static void a_child_has_no_connection_to_the_topology_store(void) {
    struct sockaddr_in name = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t bytes = sizeof(name);
    struct henge_topology_store store;
    char url[64];
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    REQUIRE(bind(listener, (struct sockaddr *)&name, bytes) == 0 && listen(listener, 1) == 0 &&
            getsockname(listener, (struct sockaddr *)&name, &bytes) == 0);
    snprintf(url, sizeof(url), "etcd://127.0.0.1:%d/test", ntohs(name.sin_port));
    const int before = held_count();
    const enum henge_status status = henge_store_open(url, NULL, &store, reason, sizeof(reason));
    if (status == HENGE_UNSUPPORTED) { /* built without libcurl */
        close(listener);
        return;
    }
    REQUIRE(status == HENGE_OK);
    store.begin(store.context,
                &(struct henge_store_request){.revision = "", .timeout_ms = PATIENCE_MS});
    const int accepted = accept(listener, NULL, NULL);
    REQUIRE(held_count() == before + 2);
    const pid_t child = fork();
    if (child == 0) {
        store.close(store.context);
        _exit(held_count() != before + 1);
    }
    require_success(child);
    store.close(store.context);
    REQUIRE(close(accepted) == 0 && close(listener) == 0);
}

/* As systemd's SystemCallFilter=~@resources does. This lasts for the rest of the process. */
static void affinity_none_survives_a_filter_that_kills(void) {
    static const unsigned forbidden[] = {
        SYS_sched_setaffinity, SYS_sched_setattr, SYS_sched_setparam, SYS_sched_setscheduler,
        SYS_setpriority,       SYS_ioprio_set,    SYS_mbind,          SYS_set_mempolicy};
    REQUIRE(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0);
    for (size_t i = 0; i < sizeof(forbidden) / sizeof(forbidden[0]); i++) {
        struct sock_filter rules[] = {
            BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
            BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, forbidden[i], 0, 1),
            BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS),
            BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
        const struct sock_fprog filter = {sizeof(rules) / sizeof(rules[0]), rules};
        REQUIRE(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0);
    }
    struct henge_server_options options = options_for("1");
    options.cpus = (const int[SHARDS]){-1, -1};
    REQUIRE(henge_config_set(&config, "affinity", "none", NULL, 0) == HENGE_OK);
    start(&options);
    REQUIRE(henge_server_wait_ready(server, PATIENCE_MS) == HENGE_OK);
    henge_server_close(server);
}

int main(int argc, char **argv) {
    REQUIRE(mkdtemp(root) != NULL && signal(SIGTERM, SIG_IGN) != SIG_ERR);
    if (argc > 1 && strcmp(argv[1], "host") == 0) {
        a_child_does_not_keep_a_server_from_restarting();
        a_child_has_no_connection_to_the_topology_store();
        affinity_none_survives_a_filter_that_kills();
        return nftw(root, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
    }
    a_failed_start_closes_everything();
    a_stop_completes_what_waits_for_the_cluster();
    the_disks_of_the_shards_are_measured();
    the_disk_is_measured_with_shorter_options_too();
    a_signal_stops_it_under_load();
    return nftw(root, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}
