/* bench/messenger/messages.c - what do messages between two processes cost?
 *
 * Reading the results. One process sends payloads of 64 bytes, 1 KiB and 64 KiB to another over
 * loopback, each on a dedicated CPU if there are two. Both sleep while they wait. The
 * implementations alternate within one run.
 *
 *   one way            messages without answers, as many as are accepted, until the receiver has
 *                      them all
 *   64 in flight       requests that are answered with as many bytes; 64 at a time
 *   one at a time      the same, and each waits for the answer to the last: the round trip
 *
 * "CPU" is the time of both processes for a message or for a request with its answer. On a busy
 * machine, it is more reliable than the rates.
 *
 * The reference is a bare io_uring loop with the same framing (messages_bare.c), which is what
 * any messenger over TCP has to pay. Goals: 0.8 of the bare rate, and a p99 at most 1.5 times as
 * long. "bare, encrypted" adds libsodium's ChaCha20-Poly1305, henge's slowest fallback. Encrypted
 * messaging is compared with henge's plaintext and with OpenSSL's TLS 1.3 (messages_tls.c).
 *
 * "henge, batched" is plaintext with early_flush_bytes = 16384.
 *
 * The rows with the unit "x, range" divide two results of the same round. They show the median of
 * these ratios, with their minimum and maximum instead of quartiles.
 *
 * The last rows, from messages_beside.c, show how messages interfere with other work.
 *
 * Exit codes: 0 printed, 1 a side could not start or a message was lost, 2 usage. */
#include "bench/messenger/messages_ways.h"
#include "bench/common/report.h"
#include "base/clock.h"
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum {
    ROUNDS = 21,
    SIZES = 3,
    NAME_BYTES = 64,
    IN_FLIGHT = 64,
    ONE_REQUESTS = 700,  /* one at a time, of a round */
    ANSWER_SECONDS = 300 /* a part of a round takes a fraction of one, if nothing else runs */
};

/* How many of a round: for 30 ms or so. */
static const struct size {
    uint32_t bytes;
    uint32_t messages, requests;
} sizes[SIZES] = {{64, 500000, 15000}, {1024, 60000, 10000}, {65536, 1000, 700}};

/* What is run, and what of it is reported. */
enum pattern { SEND, REQUEST_MANY, REQUEST_ONE, PATTERNS };
static const struct {
    const char *name, *unit;
    enum report_ratio ratio;
} metrics[MESSAGE_FIGURES] = {{"one way", "thousand/s", REPORT_TIMES_AS_MUCH},
                              {"one way", "MB/s", REPORT_TIMES_AS_MUCH},
                              {"one way, CPU", "us", REPORT_TIMES_AS_LONG},
                              {"64 in flight", "thousand/s", REPORT_TIMES_AS_MUCH},
                              {"64 in flight, CPU", "us", REPORT_TIMES_AS_LONG},
                              {"one at a time, p50", "us", REPORT_TIMES_AS_LONG},
                              {"one at a time, p99", "us", REPORT_TIMES_AS_LONG},
                              {"one at a time, CPU", "us", REPORT_TIMES_AS_LONG}};
static struct side {
    pid_t server;
    char address[MESSAGE_ADDRESS_BYTES];
    void *client;
    double samples[MESSAGE_FIGURES][MESSAGE_ROUNDS_MAX]; /* of the present size */
    double medians[MESSAGE_FIGURES];
} sides[MESSAGE_SUBJECTS_MAX];
static struct side effects; /* the server of message_effects */

static struct report_row
    rows[(MESSAGE_SUBJECTS_MAX * MESSAGE_FIGURES + MESSAGE_TARGETS_MAX) * SIZES +
         MESSAGE_EFFECTS_MAX];
static char names[MESSAGE_SUBJECTS_MAX][MESSAGE_FIGURES][NAME_BYTES];

/* The server's CPU: the next one that this process may use after the client's. */
static void pin_server(int client_cpu) {
    cpu_set_t allowed, own;
    if (client_cpu < 0 || sched_getaffinity(0, sizeof(allowed), &allowed) != 0) {
        return;
    }
    int cpu = client_cpu;
    do {
        cpu = (cpu + 1) % CPU_SETSIZE;
    } while (!CPU_ISSET((unsigned)cpu, &allowed));
    CPU_ZERO(&own);
    CPU_SET((unsigned)cpu, &own);
    (void)sched_setaffinity(0, sizeof(own), &own);
}

/* Starts the server's process. It ends with this one, however that ends. */
static bool server_start(void (*serve)(int ready), struct side *side, int client_cpu) {
    int ready[2];
    if (pipe(ready) != 0) {
        return false;
    }
    side->server = fork();
    if (side->server == 0) {
        close(ready[0]);
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        pin_server(client_cpu);
        serve(ready[1]);
        _exit(1);
    }
    close(ready[1]);
    const bool is_ready =
        side->server > 0 && read(ready[0], side->address, sizeof(side->address)) > 0;
    close(ready[0]);
    return is_ready;
}

static void server_stop(const struct side *side) {
    if (side->server > 0) {
        (void)kill(side->server, SIGKILL);
        (void)waitpid(side->server, NULL, 0);
    }
}

static void sides_stop(void) {
    for (size_t i = 0; i < message_subjects_count; i++) {
        if (sides[i].client != NULL) {
            message_subjects[i].way->disconnect(sides[i].client);
        }
        server_stop(&sides[i]);
    }
}

/* All processes first: what a client starts, threads for example, must not be copied by a fork. */
static bool sides_start(size_t subjects) {
    const int client_cpu = sched_getcpu();
    for (size_t i = 0; i < subjects; i++) {
        if (!server_start(message_subjects[i].way->serve, &sides[i], client_cpu)) {
            fprintf(stderr, "henge bench messages: cannot start the server for '%s'\n",
                    message_subjects[i].name);
            return false;
        }
    }
    if (!server_start(message_effects.serve, &effects, client_cpu)) {
        return false;
    }
    report_pin_to(client_cpu); /* it may have moved to that of the servers meanwhile */
    for (size_t i = 0; i < subjects; i++) {
        sides[i].client = message_subjects[i].way->connect(sides[i].address);
        if (sides[i].client == NULL) {
            return false;
        }
    }
    return true;
}

static int compare_times(const void *one, const void *other) {
    const uint64_t first = *(const uint64_t *)one;
    const uint64_t second = *(const uint64_t *)other;
    return (first > second) - (first < second);
}

/* CPU time of both processes until now. */
static uint64_t cpu_ns(const struct side *side) {
    clockid_t server_clock;
    struct timespec client = {0}, server = {0};
    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &client);
    if (clock_getcpuclockid(side->server, &server_clock) == 0) {
        (void)clock_gettime(server_clock, &server);
    }
    return (uint64_t)(client.tv_sec + server.tv_sec) * NS_PER_S +
           (uint64_t)(client.tv_nsec + server.tv_nsec);
}

/* Runs a pattern once, and stores its results for the round. */
static bool run_pattern(const struct message_way *way, struct side *side, const struct size *size,
                        enum pattern pattern, size_t round) {
    static uint64_t times_ns[ONE_REQUESTS];
    const uint32_t counts[PATTERNS] = {size->messages, size->requests, ONE_REQUESTS};
    const uint32_t count = counts[pattern];
    const uint64_t begin_cpu_ns = cpu_ns(side), begin_ns = clock_monotonic_ns();
    const bool ok = pattern == SEND ? way->send(side->client, size->bytes, count)
                    : pattern == REQUEST_MANY
                        ? way->request(side->client, size->bytes, count, IN_FLIGHT, NULL)
                        : way->request(side->client, size->bytes, count, 1, times_ns);
    const double thousand_per_s = count * 1e6 / (double)(clock_monotonic_ns() - begin_ns);
    const double cpu_us = (double)(cpu_ns(side) - begin_cpu_ns) / (double)NS_PER_US / count;
    double(*samples)[MESSAGE_ROUNDS_MAX] = side->samples;
    if (pattern == SEND) {
        samples[SEND_RATE][round] = thousand_per_s;
        samples[SEND_BYTES][round] = thousand_per_s * size->bytes / 1000;
        samples[SEND_CPU][round] = cpu_us;
    } else if (pattern == REQUEST_MANY) {
        samples[MANY_RATE][round] = thousand_per_s;
        samples[MANY_CPU][round] = cpu_us;
    } else {
        qsort(times_ns, ONE_REQUESTS, sizeof(times_ns[0]), compare_times);
        const uint64_t p50_ns = times_ns[ONE_REQUESTS / 2];
        const uint64_t p99_ns = times_ns[ONE_REQUESTS * 99 / 100];
        samples[ONE_P50][round] = (double)p50_ns / (double)NS_PER_US;
        samples[ONE_P99][round] = (double)p99_ns / (double)NS_PER_US;
        samples[ONE_CPU][round] = cpu_us;
    }
    return ok;
}

/* The first round is for warming up: the next one takes its place. */
static bool measure(const struct size *size, size_t rounds) {
    for (size_t run = 0; run <= rounds; run++) {
        const size_t round = run == 0 ? 0 : run - 1;
        for (int pattern = 0; pattern < PATTERNS; pattern++) {
            for (size_t i = 0; i < message_subjects_count; i++) {
                if (pattern != SEND && message_subjects[i].way->request == NULL) {
                    continue;
                }
                (void)alarm(ANSWER_SECONDS);
                if (!run_pattern(message_subjects[i].way, &sides[i], size, (enum pattern)pattern,
                                 round)) {
                    fprintf(stderr, "henge bench messages: '%s' lost a message of %u bytes\n",
                            message_subjects[i].name, size->bytes);
                    return false;
                }
            }
        }
    }
    return true;
}

static double goal_of(const struct message_subject *subject, enum message_figure metric) {
    switch (metric) {
    case SEND_RATE:
    case MANY_RATE:
        return subject->rate_goal;
    case ONE_P99:
        return subject->p99_goal;
    default:
        return 0;
    }
}

/* Call it before rows_fill, which sorts the samples. */
static void targets_fill(size_t size, size_t rounds, struct report_row *target_rows) {
    for (size_t i = 0; message_targets[i].name != NULL; i++) {
        const struct message_target *target = &message_targets[i];
        struct report_row *row = &target_rows[i * SIZES + size];
        double ratios[MESSAGE_ROUNDS_MAX] = {0};
        for (size_t round = 0; round < rounds; round++) {
            ratios[round] = sides[target->subject].samples[target->figure][round] /
                            sides[target->reference].samples[target->figure][round];
        }
        *row = (struct report_row){.name = target->name,
                                   .n = sizes[size].bytes,
                                   .unit = "x, range",
                                   .reference = "parity",
                                   .reference_value = 1,
                                   .ratio = metrics[target->figure].ratio,
                                   .goal = target->goal};
        report_set_samples(row, ratios, rounds);
        row->low = ratios[0];
        row->high = ratios[rounds - 1];
    }
}

/* Removes the rows that were not measured, and returns how many remain. */
static size_t rows_compact(void) {
    size_t count = 0;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (rows[i].value > 0) {
            rows[count++] = rows[i];
        }
    }
    return count;
}

/* One row for each metric of each subject that is compared with another. */
static void rows_fill(size_t size, size_t rounds) {
    for (size_t i = 0; i < message_subjects_count; i++) {
        const struct message_subject *subject = &message_subjects[i];
        for (int metric = 0; metric < MESSAGE_FIGURES; metric++) {
            struct report_row *row = &rows[(i * MESSAGE_FIGURES + (size_t)metric) * SIZES + size];
            snprintf(names[i][metric], NAME_BYTES, "%s: %s", subject->name, metrics[metric].name);
            *row = (struct report_row){.name = names[i][metric],
                                       .n = sizes[size].bytes,
                                       .unit = metrics[metric].unit,
                                       .ratio = metrics[metric].ratio};
            report_set_samples(row, sides[i].samples[metric], rounds);
            sides[i].medians[metric] = row->value;
            if (subject->reference >= 0) {
                row->reference = message_subjects[subject->reference].name;
                row->reference_value = sides[subject->reference].medians[metric];
                row->goal = goal_of(subject, (enum message_figure)metric);
            }
        }
    }
}

static void on_alarm(int signal) {
    static const char text[] = "henge bench messages: no answer within 300 s\n";
    (void)signal;
    (void)!write(STDERR_FILENO, text, sizeof(text) - 1);
    _exit(1);
}

static const char help[] =
    "usage: henge bench messages [--json] [--rounds N | --probes N] [--nice N | --realtime N]\n\n"
    "Measures message throughput and request latency between two processes, compared with a bare\n"
    "io_uring loop and TLS 1.3, and whether load delays probes or messages to other members. The\n"
    "results are explained at the top of bench/messenger/messages.c and messages_beside.c.\n\n"
    "  --all        show every result, not only the main ones\n"
    "  --json       print one JSON object instead of the table\n"
    "  --rounds N   report the median of N rounds, 1..100 (21)\n"
    "  --probes N   measure only probe latency, with N probes when idle and N under each load,\n"
    "               1..10000; 1000 take about 30 s\n"
    "  --nice N     run henge's threads at nice -N, 1..20; requires root\n"
    "  --realtime N run henge's threads with realtime_priority = N, 1..99\n"
    "  --help       show this help\n";

static const struct report_headline headlines[] = {
    {"henge: one way", "One-way messages", "a bare io_uring loop"},
    {"henge, encrypted: one way", "  encrypted", "plaintext"},
    {"henge: 64 in flight", "Requests, 64 in flight", "a bare io_uring loop"},
    {"henge, encrypted: 64 in flight", "  encrypted", "plaintext"},
    {"henge: one at a time, p50", "Round trip, median", "a bare io_uring loop"},
    {"henge, encrypted: one at a time, p50", "  encrypted", "plaintext"},
    {"probe, no messages: p99", "Probe, 99th percentile", NULL},
    {"probe, all messages: p99", "  under full load", "without load"},
    {0}};

static const struct label labels[] = {
    {"one way: encrypted / *", "one way: encrypted / * (spread is min .. max)"},
    {"* / bare", "* / bare (spread is min .. max)"},
    {"parity", ""},
    {"probe, no messages: *", "probe without load: *"},
    {"probe, all messages: *", "probe under full load: *"},
    {"probe, 80 % of them: *", "probe under 80% load: *"},
    {"all take messages*", "requests, all receivers reading*"},
    {"one takes none*", "requests, one receiver stalled*"},
    {0},
};

int main(int argc, char **argv) {
    bool json = false;
    size_t rounds = ROUNDS, probes = 0;
    const struct report_number numbers[] = {{"rounds", &rounds, MESSAGE_ROUNDS_MAX},
                                            {"probes", &probes, MESSAGE_PROBES_MAX},
                                            {"nice", &message_henge_nice, 20},
                                            {"realtime", &message_henge_realtime, 99},
                                            {0}};
    const int exit_code = report_options(argc, argv, "messages", help, numbers, &json);
    if (exit_code != -1) {
        return exit_code;
    }
    report_set_headlines(headlines);
    report_set_labels(labels);
    (void)signal(SIGALRM, on_alarm);
    (void)alarm(ANSWER_SECONDS);
    const size_t subjects = probes > 0 ? 0 : message_subjects_count;
    bool ok = sides_start(subjects);
    for (size_t size = 0; size < SIZES && subjects > 0 && ok; size++) {
        ok = measure(&sizes[size], rounds);
        targets_fill(size, rounds, rows + subjects * MESSAGE_FIGURES * SIZES);
        rows_fill(size, rounds);
    }
    sides_stop();
    size_t count = rows_compact();
    (void)alarm(0);
    if (ok) {
        const size_t more = message_effects.measure(effects.address, rounds, probes, rows + count);
        ok = more > 0;
        count += more;
    }
    server_stop(&effects);
    if (!ok) {
        return 1;
    }
    report_print("messages", "bytes", rows, count, json);
    return 0;
}
