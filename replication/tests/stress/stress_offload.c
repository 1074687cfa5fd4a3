/* replication/tests/stress/stress_offload.c - in a runtime with threads, a shard neither waits for
 * the disk nor plans.
 *
 * One thread polls the shards of three members, and fails if it ever enters a sync or a
 * coordinator's evaluation. The test makes those hang on the other threads, and checks that
 * requests continue, and that nothing acts on a file before it is durable. */
#include "base/clock.h"
#include "henge/replica.h"
#include "replication/lib/simulation/store.h"
#include "replication/lib/topology/coordinator/interface.h"
#include "tests/support/nodes.h"
#include <ftw.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { MEMBERS = 3, VICTIM = 2, LIMIT_S = 240, PATH_BYTES = 128, SPARE_POLLS = 30 };

static void require(bool holds, const char *what) {
    if (!holds) {
        fprintf(stderr, "FAILED: %s\n", what);
        abort();
    }
}

/* --- Calls that hang. The flags are relaxed, so that they hide no race. --- */

static thread_local bool is_polling, is_planning, may_run_callbacks;
static _Atomic uint32_t planner_allocations, hooked_threads;

static struct gate {
    _Atomic bool is_closed;
    _Atomic uint32_t waiting;
} disk, planner;

static void gate_set(struct gate *gate, bool is_closed) {
    atomic_store_explicit(&gate->is_closed, is_closed, memory_order_relaxed);
}

static uint32_t gate_waiting(struct gate *gate) {
    return atomic_load_explicit(&gate->waiting, memory_order_relaxed);
}

static void gate_pass(struct gate *gate) {
    while (atomic_load_explicit(&gate->is_closed, memory_order_relaxed)) {
        atomic_fetch_add_explicit(&gate->waiting, 1, memory_order_relaxed);
        nodes_sleep_ms(5);
        atomic_fetch_sub_explicit(&gate->waiting, 1, memory_order_relaxed);
    }
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names. */
int __wrap_fsync(int fd);
void __real_coordinator_step(struct coordinator *, const struct coordinator_input *,
                             struct coordinator_output *);
void __wrap_coordinator_step(struct coordinator *, const struct coordinator_input *,
                             struct coordinator_output *);

/* Only the victim's topology and damage files hang. The test never loses power, so nothing has to
 * be synced. */
int __wrap_fsync(int fd) {
    char link[PATH_BYTES], path[2 * PATH_BYTES] = "";
    require(!is_polling, "a shard does not sync a file");
    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    require(readlink(link, path, sizeof(path) - 1) > 0, "the file has a name");
    if (strstr(path, "/c.topology") != NULL || strstr(path, "/c.damage") != NULL) {
        gate_pass(&disk);
    }
    return 0;
}

void __wrap_coordinator_step(struct coordinator *coordinator, const struct coordinator_input *input,
                             struct coordinator_output *output) {
    if (!is_polling) {
        gate_pass(&planner);
    }
    is_planning = !is_polling;
    __real_coordinator_step(coordinator, input, output);
    is_planning = false;
    require(!is_polling || output->store_request == NULL, "a shard does not coordinate");
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* --- The application's callbacks --- */

static void thread_started(void *context, const char *name) {
    (void)context, (void)name;
    may_run_callbacks = true;
    atomic_fetch_add_explicit(&hooked_threads, 1, memory_order_relaxed);
}

static void thread_stopped(void *context, const char *name) {
    (void)context, (void)name;
    may_run_callbacks = false;
    atomic_fetch_sub_explicit(&hooked_threads, 1, memory_order_relaxed);
}

static uint64_t wall_ms(void *context) {
    (void)context;
    require(may_run_callbacks, "the clock is read only on threads that the application knows");
    return clock_wall_ms();
}

static void log_line(void *context, enum henge_log_level level, const char *line) {
    (void)context, (void)level;
    require(may_run_callbacks, line);
}

static void *allocate(void *context, size_t bytes, size_t alignment, enum henge_memory_tag tag) {
    void *block;
    (void)context, (void)tag;
    require(may_run_callbacks, "the allocator runs only on threads that the application knows");
    atomic_fetch_add_explicit(&planner_allocations, is_planning, memory_order_relaxed);
    return posix_memalign(&block, alignment < 16 ? 16 : alignment, bytes) == 0 ? block : NULL;
}

static void release(void *context, void *block, size_t bytes, enum henge_memory_tag tag) {
    (void)context, (void)bytes, (void)tag;
    require(may_run_callbacks, "the allocator runs only on threads that the application knows");
    free(block);
}

static void *resize(void *context, void *block, size_t old_bytes, size_t bytes, size_t alignment,
                    enum henge_memory_tag tag) {
    void *moved = allocate(context, bytes, alignment, tag);
    if (moved != NULL && block != NULL) {
        memcpy(moved, block, old_bytes < bytes ? old_bytes : bytes);
        free(block);
    }
    return moved;
}

/* --- An engine for one key, whose value is the key itself --- */

static const char key = 'k';

static struct member {
    struct henge_node *node;
    struct henge_replica *replica;
    struct henge_storage_state state;
    struct henge_record record; /* version zero: there is none */
    bool is_damaged;
    uint32_t changes_made;
} members[MEMBERS];

static void scan(void *context, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    const struct member *member = context;
    const struct henge_record *record = &member->record;
    if (record->version.high != 0 && first <= record->hash && record->hash <= last) {
        member->is_damaged ? henge_storage_damaged(call, record->hash, record->hash)
                           : (void)henge_storage_yield(call, record);
    }
    henge_storage_done(call, HENGE_OK);
}

static void get(void *context, struct henge_storage_call *call, const struct henge_record *wanted) {
    scan(context, call, wanted->hash, wanted->hash);
}

static void merge(void *context, struct henge_storage_call *call,
                  const struct henge_record *records, size_t count) {
    struct henge_record *stored = &((struct member *)context)->record;
    for (size_t i = 0; i < count; i++) {
        if (henge_record_version_is_newer(records[i].version, stored->version)) {
            *stored = records[i];
            stored->key = stored->value = &key;
        }
    }
    henge_storage_done(call, HENGE_OK);
}

static void erase(void *context, struct henge_storage_call *call,
                  const struct henge_record *records, size_t count) {
    (void)context, (void)records;
    require(count == 0, "every member keeps the key");
    henge_storage_done(call, HENGE_OK);
}

static void save(void *context, struct henge_storage_call *call,
                 const struct henge_storage_state *state) {
    ((struct member *)context)->state = *state;
    henge_storage_done(call, HENGE_OK);
}

static void synchronize(void *context, struct henge_storage_call *call) {
    (void)context;
    henge_storage_done(call, HENGE_OK);
}

static void discard(void *context, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    struct member *member = context;
    (void)first, (void)last;
    member->record = (struct henge_record){0};
    member->is_damaged = false;
    henge_storage_done(call, HENGE_OK);
}

/* --- The cluster --- */

static struct simstore store;
static char directory[] = "/tmp/henge-offload-XXXXXX";
static uint64_t end_ns;

static void poll_all(const char *awaited) {
    require(clock_monotonic_ns() < end_ns, awaited);
    is_polling = true;
    for (const struct member *member = members; member < members + MEMBERS; member++) {
        uint64_t next_ns;
        require(henge_shard_poll(henge_replica_shard(member->replica, 0), clock_monotonic_ns(),
                                 &next_ns) == HENGE_OK,
                "the shard runs");
    }
    is_polling = false;
    nodes_sleep_ms(1);
}

#define AWAIT(condition)                                                                           \
    while (!(condition))                                                                           \
    poll_all(#condition)

/* Gives something that must not happen the chance to. */
static void poll_some_more(void) {
    for (uint32_t i = 0; i < SPARE_POLLS; i++) {
        poll_all("further polls");
    }
}

static struct henge_topology_status status_of(size_t index) {
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    henge_topology_status(henge_replica_topology(members[index].replica), &status);
    return status;
}

static bool is_settled(void) {
    bool are_all = true;
    for (size_t i = 0; i < MEMBERS; i++) {
        are_all &= status_of(i).is_settled && status_of(i).is_ready;
    }
    return are_all;
}

static void topology_event(void *context, const struct henge_topology_event *event) {
    require(event->status == HENGE_OK, event->reason);
    ((struct member *)context)->changes_made++;
}

static void open_replica(uint32_t index) {
    struct member *member = &members[index];
    const struct henge_topology_store client = simstore_connect(&store, index);
    const struct henge_topology_options topology = {.size_bytes = sizeof(topology),
                                                    .store = &client,
                                                    .init_members = MEMBERS,
                                                    .placement = HENGE_PLACEMENT_PARTITIONS};
    const struct henge_storage storage = {.size_bytes = sizeof(storage),
                                          .context = member,
                                          .state = member->state,
                                          .get = get,
                                          .scan = scan,
                                          .merge = merge,
                                          .remove = erase,
                                          .save = save,
                                          .sync = synchronize,
                                          .discard = discard};
    const struct henge_replica_options options = {.size_bytes = sizeof(options),
                                                  .storages = &storage,
                                                  .topology = &topology,
                                                  .context = member,
                                                  .topology_event = topology_event};
    char reason[HENGE_REASON_BYTES];
    require(henge_replica_create(member->node, &options, &member->replica, reason,
                                 sizeof(reason)) == HENGE_OK,
            reason);
}

static void request_change(size_t index, enum henge_change_kind kind) {
    const struct henge_change change = {.size_bytes = sizeof(change), .kind = kind};
    require(henge_topology_change(henge_replica_topology(members[index].replica), 0, &change, 1,
                                  LIMIT_S * 1000, NULL, NULL, 0) == HENGE_OK,
            "the change is accepted");
}

static void done(void *is_done, const struct henge_result *result) {
    require(result->outcome == HENGE_DONE, "the write succeeds");
    *(bool *)is_done = true;
}

static void write_through(size_t index) {
    bool is_done = false;
    const struct henge_operation put = {.size_bytes = sizeof(put),
                                        .kind = HENGE_OP_PUT,
                                        .key = &key,
                                        .key_bytes = 1,
                                        .value = &key,
                                        .value_bytes = 1,
                                        .timeout_ms = LIMIT_S * 1000,
                                        .done = done,
                                        .context = &is_done};
    require(henge_shard_submit(henge_replica_shard(members[index].replica, 0), &put) == HENGE_OK,
            "a submission");
    AWAIT(is_done);
}

/* --- The scenarios --- */

static void planning_takes_long(void) {
    gate_set(&planner, true);
    AWAIT(gate_waiting(&planner) == MEMBERS);
    request_change(0, HENGE_CHANGE_HOLD);
    write_through(0);
    gate_set(&planner, false);
    AWAIT(members[0].changes_made == 1 && is_settled());
}

static void an_epoch_cannot_be_synced(void) {
    gate_set(&disk, true);
    request_change(0, HENGE_CHANGE_RELEASE);
    AWAIT(members[0].changes_made == 2 && gate_waiting(&disk) > 0);
    write_through(VICTIM);
    request_change(VICTIM, HENGE_CHANGE_HOLD);
    AWAIT(members[VICTIM].changes_made == 1);
    poll_some_more();
    require(!status_of(VICTIM).is_ready, "an epoch is not ready before it is durable");
    gate_set(&disk, false);
    AWAIT(is_settled());
}

static void damage_cannot_be_listed(void) {
    struct member *victim = &members[VICTIM];
    AWAIT(victim->record.version.high != 0);
    gate_set(&disk, true);
    victim->is_damaged = true;
    henge_replica_repair(victim->replica);
    struct henge_replica_stats stats = {.size_bytes = sizeof(stats)};
    AWAIT((henge_replica_stats(victim->replica, &stats), stats.damage_reports > 0) &&
          gate_waiting(&disk) > 0);
    poll_some_more();
    require(victim->is_damaged, "damage is not discarded before it is listed durably");
    gate_set(&disk, false);
    AWAIT(!victim->is_damaged && victim->record.version.high != 0 && is_settled());
}

/* The victim's topology file is restored from before its last run, so it takes a new disk ID. */
static void a_new_identity_cannot_be_saved(void) {
    struct member *victim = &members[VICTIM];
    char path[PATH_BYTES], backup[PATH_BYTES];
    (void)snprintf(path, sizeof(path), "%s/c.topology", directory);
    (void)snprintf(backup, sizeof(backup), "%s/backup", directory);
    const uint64_t epoch = status_of(VICTIM).epoch;
    henge_replica_destroy(victim->replica);
    require(link(path, backup) == 0, "a backup");
    open_replica(VICTIM);
    AWAIT(status_of(VICTIM).epoch > epoch && is_settled());
    henge_replica_destroy(victim->replica);
    require(rename(backup, path) == 0, "a restore");
    victim->record = (struct henge_record){0};
    const uint64_t disk_id = victim->state.disk_id;
    open_replica(VICTIM);
    gate_set(&disk, true);
    AWAIT(status_of(VICTIM).disk_id != disk_id && gate_waiting(&disk) > 0);
    poll_some_more();
    require(victim->state.disk_id == disk_id, "the storage gets no ID that data_dir lacks");
    gate_set(&disk, false);
    AWAIT(victim->state.disk_id != disk_id && victim->record.version.high != 0 && is_settled());
}

static int remove_file(const char *path, const struct stat *info, int kind, struct FTW *walk) {
    (void)info, (void)kind, (void)walk;
    return remove(path);
}

int main(void) {
    static const char *const names[MEMBERS] = {"a", "b", "c"};
    const struct henge_allocator allocator = {
        .size_bytes = sizeof(allocator), .alloc = allocate, .resize = resize, .release = release};
    const struct henge_log log = {sizeof(log), NULL, HENGE_LOG_INFO, log_line};
    const struct henge_thread_hooks hooks = {sizeof(hooks), NULL, thread_started, thread_stopped};
    const struct henge_clock clock = {.size_bytes = sizeof(clock), .wall_ms = wall_ms};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options),
                                                  .allocator = &allocator,
                                                  .log = &log,
                                                  .thread_hooks = &hooks,
                                                  .clock = &clock};
    struct henge_config config = nodes_config("offload", 1);
    struct henge_runtime *runtime;
    may_run_callbacks = true;
    end_ns = clock_monotonic_ns() + LIMIT_S * NS_PER_S;
    require(mkdtemp(directory) != NULL, "a directory");
    (void)snprintf(config.data_dir, sizeof(config.data_dir), "%s", directory);
    config.transport = HENGE_TRANSPORT_EPOLL; /* ThreadSanitizer cannot see into io_uring */
    config.topology_stall_ms = 0;             /* so that no hang causes a failover */
    require(henge_runtime_create(&config, &options, &runtime, NULL, 0) == HENGE_OK &&
                henge_runtime_start(runtime) == HENGE_OK,
            "a runtime");
    for (uint32_t i = 0; i < MEMBERS; i++) {
        members[i].node = nodes_start(runtime, &config, names[i], i > 0 ? members[0].node : NULL);
        open_replica(i);
    }
    AWAIT(is_settled());
    planning_takes_long();
    an_epoch_cannot_be_synced();
    damage_cannot_be_listed();
    a_new_identity_cannot_be_saved();
    for (uint32_t i = 0; i < MEMBERS; i++) {
        henge_replica_destroy(members[i].replica);
        henge_node_destroy(members[i].node);
    }
    henge_runtime_destroy(runtime);
    require(planner_allocations > 0, "the coordinator uses the application's allocator");
    require(hooked_threads == 0, "every thread that ran the start hook has run the stop hook");
    simstore_clear(&store);
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): the other threads have exited. */
    return nftw(directory, remove_file, 2, FTW_DEPTH | FTW_PHYS);
}
