/* bench/ring/rcu.c - how does a lookup compare with a binary search under RCU or a lock, while the
 * ring is quiet and while it is replaced?
 *
 * Workers hash 16-byte keys and look them up, each in its own critical section. The schemes
 * (rcu_schemes.h) take turns, so that other load disturbs them equally. A turn has two passes. The
 * first gives the mean, in the workers' CPU time. The second times each lookup, and subtracts the
 * cost of reading the clock. That keeps lookups from overlapping, so it gives latencies.
 *
 * Exit codes: 0 printed, 1 the setup failed, 2 usage. */
#include "base/assert.h"
#include "base/clock.h"
#include "base/min_max.h"
#include "bench/common/report.h"
#include "bench/ring/fenced_clock.h"
#include "bench/ring/rcu_schemes.h"
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <time.h>

static const char help[] =
    "usage: bench_rcu [--json] [--members N] [--workers N] [--swaps N] [--rounds N]\n\n"
    "Measures the mean and p99 of a lookup among --members (1000) in --workers (1) threads, for\n"
    "--rounds (9). While the ring is replaced, the writer pauses for a second divided by --swaps\n"
    "(300) after each swap. liburcu is included after `tools/setup --bench`.\n";

enum { WORKERS_MAX = 32, ROUNDS_MAX = 100, KEYS = 400000, LATENCY_NS_MAX = 10000 };
enum period { QUIET, REPLACED, PERIODS };
enum result { MEAN, P99, SWAP_RATE, RESULTS };

struct worker {
    struct rcu_reader reader;
    pthread_t thread;
    uint64_t next_key;
    double mean_ns, p99_ns; /* of the last turn */
};

static size_t members = 1000, workers_count = 1, swaps_per_s = 300, rounds = 9;
static struct worker workers[WORKERS_MAX];
static pthread_barrier_t barrier;       /* before and after each turn */
static const struct rcu_scheme *scheme; /* of this turn; NULL after the last */
static _Atomic size_t busy_workers;

static void look_up(struct worker *worker, uint64_t number) {
    const uint64_t key[2] = {number, 7};
    struct henge_address address;
    scheme->resolve(&worker->reader, henge_ring_hash(key, sizeof(key)), &address);
}

static double measure_mean(struct worker *worker) {
    const uint64_t first = worker->next_key, start_ns = clock_thread_cpu_ns();
    for (uint64_t i = 0; i < KEYS; i++) {
        look_up(worker, first + i);
    }
    worker->next_key += KEYS;
    return (double)(clock_thread_cpu_ns() - start_ns) / KEYS;
}

/* `counts` has KEYS samples, by nanoseconds. */
static double percentile(const uint32_t *counts, uint32_t percent) {
    uint32_t ns = 0;
    for (uint32_t sum = counts[0]; sum < KEYS / 100 * percent; sum += counts[ns]) {
        ns++;
    }
    return ns;
}

static double measure_p99(struct worker *worker) {
    uint32_t counts[LATENCY_NS_MAX + 1] = {0}, clock_counts[LATENCY_NS_MAX + 1] = {0};
    for (uint64_t i = 0; i < KEYS; i++) {
        const uint64_t start_ns = fenced_now_ns();
        look_up(worker, worker->next_key++);
        const uint64_t end_ns = fenced_now_ns(), clock_ns = fenced_now_ns() - end_ns;
        counts[min_of(end_ns - start_ns, (uint64_t)LATENCY_NS_MAX)]++;
        clock_counts[min_of(clock_ns, (uint64_t)LATENCY_NS_MAX)]++;
    }
    return percentile(counts, 99) - percentile(clock_counts, 50);
}

static void *work(void *context) {
    struct worker *worker = context;
    rcu_reader_register(&worker->reader);
    pthread_barrier_wait(&barrier);
    for (pthread_barrier_wait(&barrier); scheme != NULL; pthread_barrier_wait(&barrier)) {
        worker->mean_ns = measure_mean(worker);
        worker->p99_ns = measure_p99(worker);
        busy_workers--;
        pthread_barrier_wait(&barrier);
    }
    rcu_reader_unregister(&worker->reader);
    return NULL;
}

/* The calling thread is the writer. The results are averages over the workers. */
static void run_turn(const struct rcu_scheme *next, enum period period, double results[RESULTS]) {
    const uint64_t pause_ns = NS_PER_S / swaps_per_s;
    const struct timespec pause = {(time_t)(pause_ns / NS_PER_S), (long)(pause_ns % NS_PER_S)};
    scheme = next;
    busy_workers = workers_count;
    pthread_barrier_wait(&barrier);
    const uint64_t start_ns = clock_monotonic_ns();
    double swaps = 0;
    while (period == REPLACED && busy_workers > 0) {
        scheme->replace();
        swaps++;
        nanosleep(&pause, NULL);
    }
    pthread_barrier_wait(&barrier);
    results[SWAP_RATE] = swaps * NS_PER_S / (double)(clock_monotonic_ns() - start_ns);
    results[MEAN] = results[P99] = 0;
    for (size_t i = 0; i < workers_count; i++) {
        results[MEAN] += workers[i].mean_ns / (double)workers_count;
        results[P99] += workers[i].p99_ns / (double)workers_count;
    }
}

static double samples[PERIODS][RESULTS][RCU_SCHEMES_MAX][ROUNDS_MAX];

static void measure(void) {
    pthread_barrier_init(&barrier, NULL, (unsigned)workers_count + 1);
    for (size_t i = 0; i < workers_count; i++) {
        workers[i].next_key = (uint64_t)i << 48;
        ASSERT(pthread_create(&workers[i].thread, NULL, work, &workers[i]) == 0);
    }
    pthread_barrier_wait(&barrier); /* until all have registered */
    for (enum period period = QUIET; period < PERIODS; period++) {
        for (size_t turn = 0; turn < rounds * rcu_schemes_count; turn++) {
            const size_t index = turn % rcu_schemes_count;
            double results[RESULTS];
            run_turn(&rcu_schemes[index], period, results);
            for (size_t result = 0; result < RESULTS; result++) {
                samples[period][result][index][turn / rcu_schemes_count] = results[result];
            }
        }
    }
    scheme = NULL;
    pthread_barrier_wait(&barrier);
    for (size_t i = 0; i < workers_count; i++) {
        pthread_join(workers[i].thread, NULL);
    }
}

static void print(bool json) {
    enum { ROWS_MAX = (int)PERIODS * RESULTS * RCU_SCHEMES_MAX };
    static const char *const periods[PERIODS] = {"quiet", "replaced"};
    static const char *const results[RESULTS] = {"mean", "p99", "swaps"};
    static char names[ROWS_MAX][64];
    static struct report_row rows[ROWS_MAX];
    size_t count = 0;
    for (size_t period = 0; period < PERIODS; period++) {
        for (size_t result = 0; result < (period == QUIET ? SWAP_RATE : RESULTS); result++) {
            for (size_t i = 0; i < rcu_schemes_count; i++, count++) {
                struct report_row *row = &rows[count];
                snprintf(names[count], sizeof(names[count]), "%s, %s %s", rcu_schemes[i].name,
                         periods[period], results[result]);
                *row = (struct report_row){
                    .name = names[count], .n = members, .unit = result == SWAP_RATE ? "/s" : "ns"};
                report_set_samples(row, samples[period][result][i], rounds);
                if (i > 0 && result != SWAP_RATE) {
                    row->reference = "henge";
                    row->reference_value = rows[count - i].value;
                    row->ratio = REPORT_TIMES_AS_LONG;
                }
            }
        }
    }
    report_print("rcu", "members", rows, count, json);
}

int main(int argc, char **argv) {
    const struct report_number numbers[] = {{"members", &members, ROUTE_MEMBERS_MAX},
                                            {"workers", &workers_count, WORKERS_MAX},
                                            {"swaps", &swaps_per_s, 100000},
                                            {"rounds", &rounds, ROUNDS_MAX},
                                            {0}};
    bool json;
    const int code = report_options(argc, argv, "rcu", help, numbers, &json);
    if (code >= 0) {
        return code;
    }
    const bool is_ready = rcu_schemes_open(members);
    if (is_ready) {
        measure();
        print(json);
    } else {
        fprintf(stderr, "bench_rcu: cannot prepare %zu members\n", members);
    }
    rcu_schemes_close();
    return is_ready ? 0 : 1;
}
