/* bench/messenger/forwarding.c - what does a request cost, compared with plain sockets?
 *
 * Three member processes run 1, 4 or 8 event loops each. Every loop keeps 1 or 64 requests of 64
 * bytes in flight, each to the thread that owns a random key on another member, and echoes the
 * requests that it receives. The reference does the same over bare epoll sockets
 * (forwarding_sockets.c).
 *
 * The CPU time is that of all three processes, including henge's own threads, so it covers both
 * ends of a request. So do the system calls. The latency is a round trip in this closed loop: with
 * more threads than CPUs, it mostly measures the wait for a CPU.
 *
 * Each round runs every case for 100 ms, with the three carriers back to back. A result is the
 * median of the rounds, and its ratio is the median of the rounds' ratios.
 *
 * Exit codes: 0 printed, 1 a member could not start or a request failed, 2 usage. */
#include "bench/messenger/forwarding.h"
#include "base/clock.h"
#include "base/min_max.h"
#include "bench/common/report.h"
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum {
    ROUNDS = 11,
    ROUNDS_MAX = 101,
    RUN_MS = 100,
    WARM_REQUESTS = 256, /* per thread: enough to open all of its connections */
    RUN_SECONDS_MAX = 120,
    NAME_BYTES = 64
};

enum metric { METRIC_CPU, METRIC_CALLS, METRIC_P99, METRICS };

static const struct load {
    uint32_t threads, in_flight;
    double goals[CARRIERS]; /* for the CPU time */
} loads[] = {{1, 1, {0, 1.15, 1.6}},
             {1, 64, {0, 1.3, 1.6}},
             {4, 1, {0}},
             {4, 64, {0}},
             {8, 1, {0}},
             {8, 64, {0}}};

enum { LOADS = sizeof(loads) / sizeof(loads[0]), ROWS_MAX = LOADS * METRICS * CARRIERS };

static const char *const carrier_names[CARRIERS] = {"sockets", "henge", "henge, encrypted"};
static const char *const metric_names[METRICS] = {"CPU time", "system calls", "p99"};
static const char *const metric_units[METRICS] = {"us", "calls", "us"};

static struct board *board;
static clockid_t cpu_clocks[MEMBERS];
static double samples[LOADS][METRICS][CARRIERS][ROUNDS_MAX];

struct totals {
    uint64_t cpu_ns, completed, calls;
    uint64_t least_completed; /* by one thread */
};

static struct totals totals_now(void) {
    struct totals totals = {.least_completed = UINT64_MAX};
    for (uint32_t member = 0; member < MEMBERS; member++) {
        struct timespec time = {0};
        require(clock_gettime(cpu_clocks[member], &time) == 0, "cannot read a member's CPU time");
        totals.cpu_ns += (uint64_t)time.tv_sec * NS_PER_S + (uint64_t)time.tv_nsec;
        for (uint32_t i = 0; i < board->threads; i++) {
            const uint64_t completed = board->tallies[member][i].completed;
            totals.completed += completed;
            totals.calls += board->tallies[member][i].calls;
            totals.least_completed = min_of(totals.least_completed, completed);
        }
    }
    return totals;
}

static int compare(const void *left, const void *right) {
    const uint32_t a = *(const uint32_t *)left, b = *(const uint32_t *)right;
    return (a > b) - (a < b);
}

static double p99_us(void) {
    static uint32_t all_ns[MEMBERS * THREADS_MAX * LATENCIES_MAX];
    size_t count = 0;
    for (uint32_t i = 0; i < MEMBERS * THREADS_MAX; i++) {
        const struct tally *tally = &board->tallies[i / THREADS_MAX][i % THREADS_MAX];
        const size_t kept = min_of(tally->timed, LATENCIES_MAX);
        memcpy(&all_ns[count], tally->latencies_ns, kept * sizeof(all_ns[0]));
        count += kept;
    }
    qsort(all_ns, count, sizeof(all_ns[0]), compare);
    const size_t rank = count * 99 / 100;
    return (double)all_ns[rank] / (double)NS_PER_US;
}

static void run(size_t load, enum carrier carrier, size_t round) {
    (void)alarm(RUN_SECONDS_MAX);
    memset(board->tallies, 0, sizeof(board->tallies));
    board->carrier = carrier;
    board->calls = carrier == CARRIER_SOCKETS ? &socket_calls : &messenger_calls;
    board->threads = loads[load].threads;
    board->in_flight = loads[load].in_flight;
    board->phase = PHASE_WARMING;
    pthread_barrier_wait(&board->barrier);
    pthread_barrier_wait(&board->barrier);

    struct totals before, after;
    do {
        usleep(5000);
        before = totals_now();
    } while (before.least_completed < WARM_REQUESTS);
    board->phase = PHASE_MEASURING;
    do {
        usleep(RUN_MS * 1000);
        after = totals_now();
    } while (after.completed < before.completed + WARM_REQUESTS);
    board->phase = PHASE_ENDING;
    pthread_barrier_wait(&board->barrier);
    pthread_barrier_wait(&board->barrier);

    const double requests = (double)(after.completed - before.completed);
    samples[load][METRIC_CPU][carrier][round] =
        (double)(after.cpu_ns - before.cpu_ns) / (double)NS_PER_US / requests;
    samples[load][METRIC_CALLS][carrier][round] = (double)(after.calls - before.calls) / requests;
    samples[load][METRIC_P99][carrier][round] = p99_us();
}

/* A member has printed its own reason. */
static void on_signal(int number) {
    static const char text[] = "henge bench forwarding: a member has exited or is stuck\n";
    (void)number;
    (void)!write(STDERR_FILENO, text, sizeof(text) - 1);
    _exit(1);
}

static void members_start(void) {
    const struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_NOCLDSTOP};
    const pid_t parent = getpid();
    pthread_barrierattr_t shared;
    board = mmap(NULL, sizeof(*board), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    require(board != MAP_FAILED && pthread_barrierattr_init(&shared) == 0 &&
                pthread_barrierattr_setpshared(&shared, PTHREAD_PROCESS_SHARED) == 0 &&
                pthread_barrier_init(&board->barrier, &shared, MEMBERS + 1) == 0 &&
                sigaction(SIGCHLD, &action, NULL) == 0 && sigaction(SIGALRM, &action, NULL) == 0,
            "cannot set up shared memory");
    (void)alarm(RUN_SECONDS_MAX);
    for (uint32_t member = 0; member < MEMBERS; member++) {
        const pid_t pid = fork();
        if (pid == 0) {
            require(prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent,
                    "the parent has exited");
            member_run(board, member);
        }
        require(pid > 0 && clock_getcpuclockid(pid, &cpu_clocks[member]) == 0,
                "cannot start a member");
    }
    pthread_barrier_wait(&board->barrier);
    pthread_barrier_wait(&board->barrier);
}

static struct report_row row_of(size_t load, enum metric metric, enum carrier carrier,
                                size_t rounds) {
    static char names[LOADS][METRICS][CARRIERS][NAME_BYTES];
    char *name = names[load][metric][carrier];
    double values[ROUNDS_MAX], ratios[ROUNDS_MAX];
    struct report_row row = {.name = name, .n = loads[load].threads, .unit = metric_units[metric]};
    (void)snprintf(name, NAME_BYTES, "%s, %u in flight: %s", metric_names[metric],
                   loads[load].in_flight, carrier_names[carrier]);
    for (size_t round = 0; round < rounds; round++) {
        values[round] = samples[load][metric][carrier][round];
        ratios[round] = values[round] / samples[load][metric][CARRIER_SOCKETS][round];
    }
    report_set_samples(&row, values, rounds);
    if (carrier != CARRIER_SOCKETS) {
        struct report_row ratio = {0};
        report_set_samples(&ratio, ratios, rounds);
        row.reference = carrier_names[CARRIER_SOCKETS];
        row.reference_value = row.value / ratio.value;
        row.ratio = REPORT_TIMES_AS_LONG;
        row.goal = metric == METRIC_CPU ? loads[load].goals[carrier] : 0;
    }
    return row;
}

static void print_load(size_t load, size_t rounds) {
    printf("%7u %9u", loads[load].threads, loads[load].in_flight);
    for (enum metric metric = 0; metric < METRICS; metric++) {
        for (enum carrier carrier = 0; carrier < CARRIERS; carrier++) {
            const struct report_row row = row_of(load, metric, carrier, rounds);
            printf(metric == METRIC_P99 ? " %7.0f" : " %7.2f", row.value);
            if (metric == METRIC_CPU && carrier != CARRIER_SOCKETS) {
                printf(" (%.2fx)", report_ratio_of(&row));
            }
        }
    }
    putchar('\n');
}

static bool is_selected(size_t load, size_t threads) {
    return threads == 0 || threads == loads[load].threads;
}

static void print_table(size_t rounds, size_t threads) {
    report_print_heading("forwarding");
    puts("                  CPU time per request, us                System calls"
         "            p99, us\n"
         "Threads In flight Sockets   henge         Encrypted       Sockets   henge   Encr."
         " Sockets   henge   Encr.");
    for (size_t load = 0; load < LOADS; load++) {
        if (is_selected(load, threads)) {
            print_load(load, rounds);
        }
    }
}

static void print_rows(size_t rounds, size_t threads, bool json) {
    struct report_row rows[ROWS_MAX];
    size_t count = 0;
    for (size_t load = 0; load < LOADS; load++) {
        for (unsigned i = 0; i < (unsigned)METRICS * CARRIERS && is_selected(load, threads); i++) {
            rows[count++] = row_of(load, i / CARRIERS, i % CARRIERS, rounds);
        }
    }
    report_print("forwarding", "threads", rows, count, json);
}

static const char help[] =
    "usage: henge bench forwarding [--all] [--json] [--rounds N] [--threads N]\n\n"
    "Measures the CPU time, system calls and latency of a 64-byte request between three\n"
    "processes, with henge's messenger and with plain epoll sockets.\n\n"
    "  --all        list every result with its quartiles\n"
    "  --json       print one JSON object\n"
    "  --rounds N   number of rounds; default 11, at most 101\n"
    "  --threads N  run only the cases with 1, 4 or 8 threads per process\n";

int main(int argc, char **argv) {
    size_t rounds = ROUNDS, threads = 0;
    bool json = false;
    const struct report_number numbers[] = {
        {"rounds", &rounds, ROUNDS_MAX}, {"threads", &threads, THREADS_MAX}, {0}};
    const int exit_code = report_options(argc, argv, "forwarding", help, numbers, &json);
    if (exit_code >= 0) {
        return exit_code;
    }
    if (threads != 0 && threads != 1 && threads != 4 && threads != THREADS_MAX) {
        fputs("henge bench forwarding: --threads must be 1, 4 or 8\n", stderr);
        return 2;
    }
    members_start();
    for (size_t round = 0; round < rounds; round++) {
        for (size_t load = 0; load < LOADS; load++) {
            for (size_t i = 0; i < CARRIERS && is_selected(load, threads); i++) {
                run(load, (enum carrier)((i + round) % CARRIERS), round);
            }
        }
    }
    (void)alarm(0);
    (void)signal(SIGCHLD, SIG_DFL); /* a later child, such as a leak checker, is no member */
    if (json || report_shows_all()) {
        print_rows(rounds, threads, json);
    } else {
        print_table(rounds, threads);
    }
    return 0;
}
