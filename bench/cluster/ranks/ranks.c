/* bench/cluster/ranks/ranks.c - starts and ends a run on several ranks, and sums the resources
 * that they use. See cluster.h and protocol.h. */
#include "base/clock.h"
#include "bench/cluster/ranks/clocks.h"
#include "bench/cluster/ranks/launcher.h"
#include "bench/cluster/ranks/protocol.h"
#include "bench/cluster/ranks/rpc.h"
#include "bench/cluster/ranks/world.h"
#include "bench/cluster/scenario/plan.h"
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static struct rank_identity identities[RANKS_MAX];
static pthread_t rpc_thread;
static uint64_t opened_ns, opened_rpc_cpu_ns;

/* How many of the ranks below `end` run on the same machine as `rank`. */
static uint32_t count_on_machine(uint32_t rank, uint32_t end) {
    uint32_t count = 0;
    for (uint32_t other = 0; other < end; other++) {
        count += identities[other].machine == identities[rank].machine;
    }
    return count;
}

static bool is_first_on_machine(uint32_t rank) {
    return count_on_machine(rank, rank) == 0;
}

/* Resources. */

static uint64_t rpc_thread_cpu_ns(void) {
    clockid_t clock;
    struct timespec used = {0, 0};
    if (pthread_getcpuclockid(rpc_thread, &clock) == 0) {
        clock_gettime(clock, &used);
    }
    return (uint64_t)used.tv_sec * NS_PER_S + (uint64_t)used.tv_nsec;
}

static void add_cpu(void *sum_ns, const struct rpc *rpc) {
    *(uint64_t *)sum_ns += *(const uint64_t *)rpc->reply->data;
}

static uint64_t all_rpc_cpu_ns(void) {
    uint64_t sum_ns = rpc_thread_cpu_ns();
    rpc_broadcast(RANK_OWN_CPU, NULL, 0, add_cpu, &sum_ns);
    return sum_ns;
}

static void add_each_rank(void *sum, const struct rpc *rpc) {
    *(double *)sum += *(const double *)rpc->reply->data;
}

static void add_each_machine(void *sum, const struct rpc *rpc) {
    if (is_first_on_machine(rpc->reply->rank)) {
        add_each_rank(sum, rpc);
    }
}

static void keep_largest(void *largest, const struct rpc *rpc) {
    *(double *)largest = fmax(*(double *)largest, *(const double *)rpc->reply->data);
}

static double sum_over_ranks(const struct resource *resource) {
    double sum = resource_read(resource);
    if (resource->kind == RESOURCE_CPU_NS) {
        sum -= (double)rpc_thread_cpu_ns(); /* like the main thread, it only measures */
    }
    void (*combine)(void *, const struct rpc *) = add_each_rank;
    if (resource->kind == RESOURCE_SUSPENDED_S) {
        combine = keep_largest;
    } else if (resource->kind >= RESOURCE_MACHINE_BUSY_S) {
        combine = add_each_machine;
    }
    rpc_broadcast(RANK_RESOURCE, resource, sizeof(*resource), combine, &sum);
    return sum > 0 ? sum : 0;
}

void ranks_add_rows(void) {
    if (cluster.ranks == 1) {
        return;
    }
    uint32_t machines = 0;
    for (uint32_t rank = 0; rank < cluster.ranks; rank++) {
        machines += is_first_on_machine(rank);
    }
    const double used_ns = (double)(all_rpc_cpu_ns() - opened_rpc_cpu_ns) / cluster.ranks;
    row("setting: ranks", cluster.ranks, "");
    row("setting: machines", machines, "");
    row("ranks: clock error, at most", (double)clocks_error_ns() / NS_PER_MS, "ms");
    row("ranks: CPU for MPI, per rank", 100 * used_ns / (double)(clock_monotonic_ns() - opened_ns),
        "%");
}

/* Starting and ending. */

static bool check_rank(uint32_t rank) {
    const struct rank_identity *identity = &identities[rank];
    fprintf(stderr, "henge bench cluster: rank %u is process %d on %s, with nodes n%u to n%u\n",
            rank, identity->pid, identity->hostname, rank_first_slot(rank),
            rank_first_slot(rank + 1) - 1);
    if (identity->program != identities[0].program) {
        return complain("rank", rank,
                        "its executable differs from that of rank 0; install the same build on "
                        "every host");
    }
    const bool shares_loopback = identity->machine == identities[0].machine &&
                                 identity->network_namespace == identities[0].network_namespace;
    return shares_loopback || cluster.options.bind != NULL ||
           complain("rank", rank,
                    "its nodes cannot reach those of rank 0 over loopback; select a network with "
                    "--bind, such as --bind eth0");
}

static bool open_worker(uint32_t rank) {
    const struct options *options = &cluster.options;
    const struct rank_setup setup = {.config = options->config,
                                     .scenario = plan_hash(),
                                     .nodes = options->nodes,
                                     .runtimes = options->runtimes,
                                     .ranks_on_machine = count_on_machine(rank, cluster.ranks),
                                     .has_seed_runtime = options->has_seed_runtime};
    struct parcel *reply = rpc_call(rank, RANK_OPEN, &setup, sizeof(setup));
    const bool is_open = *(const bool *)reply->data;
    parcel_destroy(reply);
    return is_open || complain("rank", rank, "cannot host its nodes");
}

static bool open_all(void) {
    for (uint32_t rank = 0; rank < cluster.ranks; rank++) {
        if (!check_rank(rank) || !(rank == 0 ? in_process.open() : open_worker(rank))) {
            return false;
        }
    }
    cluster.sum_over_ranks = sum_over_ranks;
    opened_ns = clock_monotonic_ns();
    opened_rpc_cpu_ns = all_rpc_cpu_ns();
    return true;
}

/* Concurrently, or the remaining nodes would be busy detecting the failure of the others. */
static void close_all(void) {
    struct rpc rpcs[RANKS_MAX];
    const uint32_t ranks = cluster.ranks;
    cluster.sum_over_ranks = NULL;
    for (uint32_t rank = 1; rank < ranks; rank++) {
        rpc_start(&rpcs[rank], rank, RANK_CLOSE, NULL, 0);
    }
    in_process.close();
    for (uint32_t rank = 1; rank < ranks; rank++) {
        parcel_destroy(rpc_wait(&rpcs[rank]));
    }
}

static void *run_rpc(void *unused) {
    rpc_run(NULL);
    return unused;
}

/* The reply may come from another build, which check_rank will reject. */
static void take_identity(void *context, const struct rpc *rpc) {
    (void)context;
    if (rpc->reply->bytes == sizeof(identities[0])) {
        memcpy(&identities[rpc->reply->rank], rpc->reply->data, sizeof(identities[0]));
    }
}

static void take_control(void) {
    static struct kind kind;
    if (pthread_create(&rpc_thread, NULL, run_rpc, NULL) != 0 || !clocks_open()) {
        fail("rank 0", "cannot start a thread");
        world_abort();
    }
    identities[0] = rank_identify();
    rpc_broadcast(RANK_IDENTIFY, NULL, 0, take_identity, NULL);
    cluster.ranks_on_machine = count_on_machine(0, cluster.ranks);
    kind = remote_nodes_kind();
    kind.open = open_all;
    kind.close = close_all;
    cluster.kind = &kind;
}

/* The options cannot be parsed yet, because they depend on the number of ranks. */
static bool asks_for_help(char **arguments) {
    for (char **word = arguments + 1; *word != NULL; word++) {
        const size_t length = strlen(*word);
        if (strcmp(*word, "-h") == 0 || (length > 2 && strncmp(*word, "--help", length) == 0)) {
            return true;
        }
    }
    return false;
}

bool ranks_open(char **arguments) {
    const unsigned long launched = launcher_count();
    if (launched <= 1 || asks_for_help(arguments)) {
        return true;
    }
    const char *reason = launched > RANKS_MAX ? "at most 256 are supported; start one for each host"
                                              : world_open(&cluster.rank, &cluster.ranks);
    if (reason == NULL && cluster.ranks != launched) {
        world_close();
        reason = "MPICH cannot reach the others through this launcher; use MPICH's own mpirun";
    }
    if (reason != NULL && launcher_is_slurm()) {
        fprintf(stderr,
                "henge bench cluster: running independently of the other tasks of this Slurm "
                "step; for a joint run, use MPICH's mpirun\n");
        launcher_restart_alone(arguments);
    }
    if (reason != NULL) {
        fprintf(stderr, "henge bench cluster: started as one of %lu ranks, but %s\n", launched,
                reason);
        return false;
    }
    if (cluster.rank == 0) {
        take_control();
    }
    return true;
}

void ranks_close(void) {
    if (cluster.ranks == 1) {
        return;
    }
    clocks_close();
    rpc_broadcast(RANK_EXIT, NULL, 0, NULL, NULL);
    rpc_stop();
    pthread_join(rpc_thread, NULL);
    world_close();
}
