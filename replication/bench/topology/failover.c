/* replication/bench/topology/failover.c - how long does a client wait after a member fails?
 *
 * Every round runs in a child process with a new cluster, so that flap damping and the local health
 * of one round cannot affect the next.
 *
 * Exit codes: 0 printed, 1 a call failed or the cluster did not recover, 2 usage. */
#include "replication/bench/topology/failover.h"
#include "base/clock.h"
#include "bench/common/crowd.h"
#include "bench/common/daemons.h"
#include "bench/common/report.h"
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

enum { NODES_MAX = 2000, ROUNDS_MAX = 100, OWNERS = 3, WARM_UP_MS = 2000, PERIOD_MS = 1000 };
enum { SETTLE_MS_PER_NODE = 10, COUNT_EVERY_MS = 5, ROW_NAME_BYTES = 64, DIRECTORY_BYTES = 256 };
#define LIMIT_NS (120 * NS_PER_S)

static const char help[] =
    "Fails a member while a client writes to it, and measures the time from the fault. All nodes\n"
    "use the lan preset. A crash is a SIGKILL, and silence is a SIGSTOP.\n"
    "\n"
    "Three members under a managed topology, with a file store and no data on disk. The victim\n"
    "is the primary of the key and, in half of the cases, also the acting coordinator:\n"
    "  suspected    henge_view_is_up is false on the client's node\n"
    "  new primary  that node has an epoch with another primary\n"
    "  first write  a write that began after the fault is acknowledged by a quorum\n"
    "\n"
    "N members in gossip mode, one of which has traffic with the victim:\n"
    "  suspected       as above\n"
    "  skipped by 99%  henge_view_is_up is false on 99% of the others\n"
    "\n"
    "  --nodes N   size of the gossip cluster, at least 3 (100)\n"
    "  --rounds N  faults per case (3)\n"
    "  --case N    run only this case, 1 to 5 in the order of the output\n"
    "  --json      print one JSON object\n";

/* The first member by name coordinates, and the background nodes are named m0, m1 and so on. */
static const struct fault {
    const char *title, *victim;
    int signal;
    bool is_managed;
    double goal_ms;
} faults[] = {{"crash", "z", SIGKILL, true, 1000},
              {"coordinator crash", "a", SIGKILL, true, 1000},
              {"silence", "z", SIGSTOP, true, 2500},
              {"coordinator silence", "a", SIGSTOP, true, 2500},
              {"gossip crash", "z", SIGKILL, false, 500}};
enum { FAULTS = sizeof(faults) / sizeof(faults[0]) };

enum milestone { SUSPECTED, NEW_PRIMARY, FIRST_WRITE, MILESTONES };
enum { SPREAD = SUSPECTED + 1 }; /* the last one in gossip mode */

static size_t nodes = 100, rounds = 3, only_case;

/* Of the round that this process runs. */
static struct {
    const struct fault *fault;
    struct crowd crowd;
    struct member members[OWNERS - 1]; /* the first is the client */
    uint32_t members_count;
    uint32_t victim_slot;
    uint64_t hash;
    uint64_t limit_ns;
} run;

static pid_t fork_child(void) {
    const pid_t parent = getpid();
    const pid_t pid = fork();
    require(pid >= 0, "cannot fork");
    if (pid == 0) {
        require(prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent, "the parent exited");
    }
    return pid;
}

/* Runs until it is killed. */
static void victim_run(int seed_fd, const char *store_path) {
    struct henge_config config;
    struct henge_node *node;
    struct member member;
    char seed[HENGE_ADDRESS_TEXT_BYTES], reason[HENGE_REASON_BYTES];
    require(read(seed_fd, seed, sizeof(seed)) == (ssize_t)sizeof(seed), "the cluster has no seed");
    const char *const settings[][2] = {
        {"name", run.fault->victim}, {"bind", "127.0.0.1:0"}, {"key", crowd_key}, {"join", seed}};
    henge_config_init(&config, HENGE_PRESET_LAN);
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        require(henge_config_set(&config, settings[i][0], settings[i][1], reason, sizeof(reason)) ==
                    HENGE_OK,
                reason);
    }
    require(henge_open(&config, NULL, LIMIT_NS / NS_PER_MS, &node, reason, sizeof(reason)) ==
                HENGE_OK,
            reason);
    member_open(&member, node, store_path, OWNERS);
    for (;;) {
        member_poll(&member);
        daemon_sleep_ms(1);
    }
}

static bool is_up(struct henge_reader *reader) {
    const struct henge_view *view;
    struct henge_member victim;
    henge_reader_begin(reader, &view);
    const bool result = henge_members_find(view, run.fault->victim, &victim) == HENGE_OK &&
                        henge_view_is_up(view, victim.slot);
    henge_reader_end(reader);
    return result;
}

/* One iteration of the loop. Returns the member that the client writes to, or HENGE_NO_SLOT. */
static uint32_t turn(void) {
    const struct henge_view *view;
    struct henge_member victim;
    struct member *client = &run.members[0];
    require(clock_monotonic_ns() < run.limit_ns, "a round took more than two minutes");
    henge_reader_begin(client->reader, &view);
    if (henge_members_find(view, run.fault->victim, &victim) == HENGE_OK) {
        run.victim_slot = victim.slot;
    }
    const uint32_t slot =
        run.fault->is_managed ? henge_view_primary(view, run.hash, NULL) : run.victim_slot;
    henge_reader_end(client->reader);
    if (slot != HENGE_NO_SLOT) {
        member_write(client, slot, run.hash);
    }
    daemon_sleep_ms(1);
    for (uint32_t i = 0; i < run.members_count; i++) {
        member_poll(&run.members[i]);
    }
    return slot;
}

/* Ends at a random phase of the probe period, just after the victim has acknowledged a write. */
static void warm_up(void) {
    const uint64_t length_ns = (WARM_UP_MS + clock_monotonic_ns() % PERIOD_MS) * NS_PER_MS;
    for (uint64_t end_ns = TIME_NEVER;;) {
        const uint64_t before = run.members[0].acknowledged;
        const uint32_t slot = turn();
        if (slot != run.victim_slot) {
            run.hash += UINT64_C(0x9e3779b97f4a7c15); /* try another key */
            end_ns = TIME_NEVER;
        } else if (run.members[0].acknowledged > before) {
            if (clock_monotonic_ns() >= end_ns) {
                return;
            }
            end_ns = time_earlier(end_ns, clock_monotonic_ns() + length_ns);
        }
    }
}

static double ms_since(uint64_t start_ns) {
    return (double)(clock_monotonic_ns() - start_ns) / (double)NS_PER_MS;
}

static uint64_t inject(pid_t victim) {
    const uint64_t fault_ns = clock_monotonic_ns();
    require(kill(victim, run.fault->signal) == 0, "cannot signal the victim");
    return fault_ns;
}

static void measure_write(pid_t victim, double result_ms[MILESTONES]) {
    const struct member *client = &run.members[0];
    warm_up();
    const uint64_t fault_ns = inject(victim);
    for (bool is_done = false; !is_done;) {
        const uint64_t before = client->acknowledged;
        const uint32_t slot = turn();
        const bool has_moved = slot != run.victim_slot && slot != HENGE_NO_SLOT;
        is_done = has_moved && client->acknowledged > before;
        const bool is_reached[MILESTONES] = {!is_up(client->reader), has_moved, is_done};
        for (int i = 0; i < MILESTONES; i++) {
            result_ms[i] = result_ms[i] == 0 && is_reached[i] ? ms_since(fault_ns) : result_ms[i];
        }
    }
}

static size_t count_up(struct henge_reader *const *readers) {
    size_t count = 0;
    for (size_t i = 0; i < run.crowd.count; i++) {
        count += is_up(readers[i]);
    }
    return count;
}

static void measure_detection(pid_t victim, double result_ms[MILESTONES]) {
    static struct henge_reader *readers[NODES_MAX];
    for (size_t i = 0; i < run.crowd.count; i++) {
        require(henge_reader_create(run.crowd.nodes[i], "failover", &readers[i]) == HENGE_OK,
                "cannot create a reader");
    }
    while (count_up(readers) < run.crowd.count) {
        (void)turn();
    }
    /* The bootstrap of a large cluster inflates round-trip times and local health scores. */
    const uint64_t settled_ns = clock_monotonic_ns() + nodes * SETTLE_MS_PER_NODE * NS_PER_MS;
    do {
        warm_up();
    } while (clock_monotonic_ns() < settled_ns || count_up(readers) < run.crowd.count);
    const uint64_t fault_ns = inject(victim);
    while (is_up(run.members[0].reader)) {
        (void)turn();
    }
    result_ms[SUSPECTED] = ms_since(fault_ns);
    while (count_up(readers) > run.crowd.count / 100) {
        daemon_sleep_ms(COUNT_EVERY_MS);
    }
    result_ms[SPREAD] = ms_since(fault_ns);
}

static void round_run(const char *store_path, double result_ms[MILESTONES]) {
    int seed_pipe[2];
    require(pipe(seed_pipe) == 0, "cannot create a pipe");
    const pid_t victim = fork_child(); /* before this process has threads */
    if (victim == 0) {
        victim_run(seed_pipe[0], store_path);
    }
    const size_t count = (store_path != NULL ? OWNERS : nodes) - 1;
    run.crowd.readers = (uint32_t)count;
    require(crowd_open(&run.crowd, count) &&
                write(seed_pipe[1], run.crowd.seed, sizeof(run.crowd.seed)) > 0,
            "cannot start the nodes");
    run.members_count = store_path != NULL ? OWNERS - 1 : 1;
    run.victim_slot = HENGE_NO_SLOT;
    run.limit_ns = clock_monotonic_ns() + LIMIT_NS;
    for (uint32_t i = 0; i < run.members_count; i++) {
        member_open(&run.members[i], run.crowd.nodes[i], store_path, OWNERS);
    }
    if (store_path != NULL) {
        measure_write(victim, result_ms);
    } else {
        measure_detection(victim, result_ms);
    }
    (void)kill(victim, SIGKILL);
    (void)waitpid(victim, NULL, 0);
}

static void store_remove(const char *directory) {
    static const char *const names[] = {"topology", "topology.lock", "topology.tmp", ""};
    char path[2 * DIRECTORY_BYTES];
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        snprintf(path, sizeof(path), "%s/%s", directory, names[i]);
        (void)remove(path);
    }
}

static void measure(const struct fault *fault, double samples[MILESTONES][ROUNDS_MAX]) {
    const size_t bytes = MILESTONES * sizeof(double);
    for (size_t round = 0; round < rounds; round++) {
        char directory[DIRECTORY_BYTES] = "/tmp/henge-failover.XXXXXX", path[2 * DIRECTORY_BYTES];
        int status;
        double *result_ms =
            mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
        require(result_ms != MAP_FAILED && mkdtemp(directory) != NULL,
                "cannot create a directory in /tmp");
        snprintf(path, sizeof(path), "%s/topology", directory);
        const pid_t pid = fork_child();
        if (pid == 0) {
            run.fault = fault;
            round_run(fault->is_managed ? path : NULL, result_ms);
            _exit(0);
        }
        const bool has_succeeded = waitpid(pid, &status, 0) == pid && status == 0;
        store_remove(directory);
        require(has_succeeded, "a round failed");
        for (int i = 0; i < MILESTONES; i++) {
            samples[i][round] = result_ms[i];
        }
        (void)munmap(result_ms, bytes);
    }
}

/* Returns the number of rows that it has filled. */
static size_t rows_of(const struct fault *fault, struct report_row *rows) {
    static const char *const titles[MILESTONES] = {"suspected", "new primary", "first write"};
    static char names[FAULTS][MILESTONES][ROW_NAME_BYTES];
    static double samples[MILESTONES][ROUNDS_MAX];
    const size_t count = fault->is_managed ? MILESTONES : SPREAD + 1;
    measure(fault, samples);
    for (size_t i = 0; i < count; i++) {
        char *name = names[fault - faults][i];
        snprintf(name, ROW_NAME_BYTES, "%s: %s", fault->title,
                 fault->is_managed || i == SUSPECTED ? titles[i] : "not up on 99%");
        rows[i] = (struct report_row){.name = name,
                                      .n = fault->is_managed ? OWNERS : nodes,
                                      .unit = "ms",
                                      .goal = i + 1 == count ? fault->goal_ms : 0};
        report_set_samples(&rows[i], samples[i], rounds);
    }
    return count;
}

static const struct label labels[] = {
    {"*: not up on 99%", "*: skipped by 99%"},
    {0},
};

int main(int argc, char **argv) {
    const struct report_number numbers[] = {{"nodes", &nodes, NODES_MAX},
                                            {"rounds", &rounds, ROUNDS_MAX},
                                            {"case", &only_case, FAULTS},
                                            {NULL, NULL, 0}};
    struct report_row rows[FAULTS * MILESTONES];
    struct rlimit files;
    size_t count = 0;
    bool json = false;
    report_set_labels(labels);
    const int code = report_options(argc, argv, "failover", help, numbers, &json);
    if (code >= 0) {
        return code;
    }
    if (nodes < OWNERS) {
        fprintf(stderr, "henge bench failover: --nodes must be at least %d\n", OWNERS);
        return 2;
    }
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
    for (size_t i = 0; i < FAULTS; i++) {
        if (only_case == 0 || only_case == i + 1) {
            count += rows_of(&faults[i], &rows[count]);
        }
    }
    report_print("failover", "nodes", rows, count, json);
    return 0;
}
