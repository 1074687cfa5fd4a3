/* bench/messenger/messages_beside.c - how much do messages interfere with probes and with other
 * messengers?
 *
 * Two members, each on a dedicated CPU if there are two, exchange messages of 1 KiB.
 *
 *   probe            round-trip times of the client's probes, over all rounds: without messages,
 *                    with as many as the connection accepts, and with 80% of that, alternating
 *                    every 200 ms. A member's threads share its CPU with the thread that sends or
 *                    receives. There are 100 probes per second; --probes N collects enough for a
 *                    p99.
 *   one takes none   64 requests in flight to one of the server's messengers, while the other stops
 *                    reading and its queue is full, compared with both reading
 *   memory           of the client's two messengers, each of which may queue 4 MiB
 *                    (queue_bytes_max)
 *
 * With --nice or --realtime, the threads of both members have priority over the one that sends or
 * receives.
 *
 * Goals: a p99 at most 1.2 times as long, and the same rate. */
#include "bench/messenger/messages_beside.h"
#include "bench/messenger/messages_ways.h"
#include "base/clock.h"
#include "henge/stats.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum {
    BATCH = 64, /* messages before a poll, and requests in flight */
    PART_MS = 200,
    PARTS = 5, /* of a round and a column; they take turns */
    PERIOD_MS = 300,
    SAMPLES_MAX = 1 << 17, /* of a part of a round */
    TIMEOUT_MS = 30000,
    LOSSES_MAX = 20,    /* rounds that are repeated */
    ROUND_SECONDS = 300 /* it takes four, if nothing else runs */
};

static void sleep_ns(uint64_t ns) {
    const struct timespec time = {.tv_sec = (time_t)(ns / NS_PER_S),
                                  .tv_nsec = (long)(ns % NS_PER_S)};
    (void)nanosleep(&time, NULL);
}

struct samples {
    size_t count;
    double us[SAMPLES_MAX];
};

static struct client {
    struct member member;
    struct henge_messenger *other; /* connected to the server's other messenger */
    struct henge_stats stats;      /* of the time when a probe was last looked for */
    struct samples samples;
    uint64_t memory_bytes; /* of its connections, without messages */
} client;

static void samples_add(struct samples *samples, double us) {
    if (samples->count < SAMPLES_MAX) {
        samples->us[samples->count++] = us;
    }
}

static int compare(const void *one, const void *other) {
    const double first = *(const double *)one;
    const double second = *(const double *)other;
    return (first > second) - (first < second);
}

/* 0 if there are none. */
static double samples_percentile(struct samples *samples, size_t percent) {
    qsort(samples->us, samples->count, sizeof(samples->us[0]), compare);
    return samples->us[samples->count * percent / 100];
}

static struct henge_message message_of(enum order order, uint64_t begin_ns) {
    static uint8_t payload[BESIDE_BYTES];
    memcpy(payload, &order, sizeof(order));
    return (struct henge_message){.size_bytes = sizeof(struct henge_message),
                                  .target = HENGE_TO_MEMBER,
                                  .slot = client.member.server_slot,
                                  .timeout_ms = TIMEOUT_MS,
                                  .payload = payload,
                                  .payload_bytes = sizeof(payload),
                                  .context = (void *)(uintptr_t)begin_ns};
}

static bool ask(struct henge_messenger *messenger, enum order order) {
    const struct henge_message message = message_of(order, clock_monotonic_ns());
    return henge_request(messenger, &message, NULL) == HENGE_OK;
}

/* Takes all events and adds how long the requests have taken. -1: one was not answered. */
static int take_answers(struct henge_messenger *messenger, uint64_t *from_out) {
    struct henge_message_event event;
    int answers = 0;
    henge_messenger_wait(messenger, MEMBER_WAIT_MS);
    while (henge_messenger_next(messenger, &event) == HENGE_OK) {
        if (event.type != HENGE_REQUEST_ENDED) {
            continue;
        }
        if (event.status != HENGE_OK) {
            fprintf(stderr, "henge bench messages: %s\n", henge_status_text(event.status));
            return -1;
        }
        memcpy(from_out, event.payload, sizeof(*from_out));
        const uint64_t ns = clock_monotonic_ns() - (uint64_t)(uintptr_t)event.context;
        samples_add(&client.samples, (double)ns / (double)NS_PER_US);
        answers++;
    }
    return answers;
}

/* Returns when the server has taken everything that was sent with the messenger. */
static bool settle(struct henge_messenger *messenger, enum order order, uint64_t *from_out) {
    int answers = 0;
    while (!ask(messenger, order)) {
        henge_messenger_wait(messenger, 1);
    }
    while (answers == 0) {
        answers = take_answers(messenger, from_out);
    }
    return answers > 0;
}

/* Probes. */

/* There is one at most since the last call, unless this thread was away for long. */
static void probe_look(void) {
    const struct henge_stats before = client.stats;
    if (henge_stats_get(client.member.node, &client.stats) != HENGE_OK) {
        return;
    }
    const uint64_t trips = client.stats.round_trips - before.round_trips;
    if (trips > 0) {
        samples_add(&client.samples,
                    (double)(client.stats.round_trips_us - before.round_trips_us) / (double)trips);
    }
}

static void probes_begin(void) {
    probe_look();
    client.samples.count = 0;
}

static void probes_alone(void) {
    probes_begin();
    for (int i = 0; i < PART_MS / 5; i++) {
        sleep_ns(5 * NS_PER_MS);
        probe_look();
    }
}

/* Sends as many messages as the queue accepts, or `per_s` per second. Returns how many arrive per
 * second, or 0 if one was lost. */
static double probes_under_load(double per_s) {
    struct henge_messenger *messenger = client.member.messenger;
    const struct henge_message message = message_of(ANSWER, 0);
    const uint64_t begin_ns = clock_monotonic_ns();
    uint64_t now_ns = begin_ns, sent = 0, from;
    probes_begin();
    while (now_ns - begin_ns < PART_MS * NS_PER_MS) {
        enum henge_status status = HENGE_OK;
        for (int i = 0; i < BATCH && status == HENGE_OK; i++) {
            status = henge_send(messenger, &message);
            sent += status == HENGE_OK;
        }
        henge_messenger_wait(messenger, status == HENGE_FULL ? MEMBER_WAIT_MS : 0);
        struct henge_message_event event;
        while (henge_messenger_next(messenger, &event) == HENGE_OK) { /* the queue has drained */
        }
        probe_look();
        now_ns = clock_monotonic_ns();
        const uint64_t due_ns = per_s > 0 ? begin_ns + (uint64_t)((double)sent / per_s * 1e9) : 0;
        if (due_ns > now_ns) {
            sleep_ns(due_ns - now_ns);
        }
    }
    const size_t count = client.samples.count; /* the last request is no probe */
    const bool ok = settle(messenger, ANSWER, &from);
    client.samples.count = count;
    return ok ? (double)sent * 1e9 / (double)(clock_monotonic_ns() - begin_ns) : 0;
}

/* A messenger that takes nothing. */

/* Returns how many thousand requests per second are answered; 0: one was not. */
static double requests_run(void) {
    const uint64_t begin_ns = clock_monotonic_ns();
    uint64_t from, answered = 0, in_flight = 0;
    client.samples.count = 0;
    while (clock_monotonic_ns() - begin_ns < PERIOD_MS * NS_PER_MS || in_flight > 0) {
        while (in_flight < BATCH && clock_monotonic_ns() - begin_ns < PERIOD_MS * NS_PER_MS &&
               ask(client.member.messenger, ANSWER)) {
            in_flight++;
        }
        const int answers = take_answers(client.member.messenger, &from);
        if (answers < 0) {
            return 0;
        }
        in_flight -= (uint64_t)answers;
        answered += (uint64_t)answers;
    }
    return (double)answered * 1e6 / (double)(clock_monotonic_ns() - begin_ns);
}

static uint64_t memory_held(void) {
    const bool ok = henge_stats_get(client.member.node, &client.stats) == HENGE_OK;
    return ok ? client.stats.memory_bytes[HENGE_MEMORY_NET] : 0;
}

/* Sends until the queue is full. */
static bool fill_sleeper(void) {
    uint64_t from;
    const bool ok = settle(client.other, SLEEP, &from);
    enum henge_status status = HENGE_OK;
    while (ok && status == HENGE_OK) {
        const struct henge_message message = message_of(ANSWER, 0);
        status = henge_send(client.other, &message);
    }
    return ok && status == HENGE_FULL;
}

/* The table. */

enum metric {
    ALONE_P50,
    ALONE_P99,
    FULL_P50,
    FULL_P99,
    PACED_P50,
    PACED_P99,
    PROBE_METRICS, /* for each load a p50 and a p99 */
    AWAKE_RATE = PROBE_METRICS,
    AWAKE_P99,
    SLEEPER_RATE,
    SLEEPER_P99,
    SLEEPER_MEMORY,
    METRICS
};

static const struct {
    const char *name, *unit;
    enum report_ratio ratio;
    int reference; /* another metric; -1: none */
    double goal;
} metrics[METRICS] = {
    [ALONE_P50] = {"probe, no messages: p50", "us", REPORT_TIMES_AS_LONG, -1, 0},
    [ALONE_P99] = {"probe, no messages: p99", "us", REPORT_TIMES_AS_LONG, -1, 0},
    [FULL_P50] = {"probe, all messages: p50", "us", REPORT_TIMES_AS_LONG, ALONE_P50, 0},
    [FULL_P99] = {"probe, all messages: p99", "us", REPORT_TIMES_AS_LONG, ALONE_P99, 1.2},
    [PACED_P50] = {"probe, 80 % of them: p50", "us", REPORT_TIMES_AS_LONG, ALONE_P50, 0},
    [PACED_P99] = {"probe, 80 % of them: p99", "us", REPORT_TIMES_AS_LONG, ALONE_P99, 1.2},
    [AWAKE_RATE] = {"all take messages", "thousand/s", REPORT_TIMES_AS_MUCH, -1, 0},
    [AWAKE_P99] = {"all take messages: p99", "us", REPORT_TIMES_AS_LONG, -1, 0},
    [SLEEPER_RATE] = {"one takes none", "thousand/s", REPORT_TIMES_AS_MUCH, AWAKE_RATE, 0.95},
    [SLEEPER_P99] = {"one takes none: p99", "us", REPORT_TIMES_AS_LONG, AWAKE_P99, 1.2},
    [SLEEPER_MEMORY] = {"one takes none: memory", "MiB", REPORT_TIMES_AS_LONG, -1, 9}};

enum { PROBE_COLUMNS = PROBE_METRICS / 2 };
static double metric_samples[METRICS][MESSAGE_ROUNDS_MAX];
static struct samples probes_round[PROBE_COLUMNS]; /* of this round */
static struct samples probes[PROBE_COLUMNS];       /* of all rounds */

static void samples_move(struct samples *from, struct samples *to) {
    for (size_t i = 0; i < from->count; i++) {
        samples_add(to, from->us[i]);
    }
    from->count = 0;
}

static bool probes_measure(size_t round) {
    bool ok = true;
    for (int part = 0; part < PARTS && ok; part++) {
        probes_alone();
        samples_move(&client.samples, &probes_round[0]);
        const double per_s = probes_under_load(0);
        samples_move(&client.samples, &probes_round[1]);
        ok = per_s > 0 && probes_under_load(per_s * 0.8) > 0;
        samples_move(&client.samples, &probes_round[2]);
    }
    for (size_t column = 0; column < PROBE_COLUMNS; column++) {
        struct samples *samples = &probes_round[column];
        metric_samples[2 * column][round] = samples_percentile(samples, 50);
        metric_samples[2 * column + 1][round] = samples_percentile(samples, 99);
        samples_move(samples, &probes[column]);
    }
    return ok;
}

static bool has_probes(size_t count) {
    bool has = true;
    for (size_t column = 0; column < PROBE_COLUMNS; column++) {
        has &= probes[column].count >= count;
    }
    return has;
}

static bool sleeper_measure(size_t round) {
    uint64_t from;
    metric_samples[AWAKE_RATE][round] = requests_run();
    metric_samples[AWAKE_P99][round] = samples_percentile(&client.samples, 99);
    if (metric_samples[AWAKE_RATE][round] == 0 || !fill_sleeper()) {
        return false;
    }
    metric_samples[SLEEPER_RATE][round] = requests_run();
    metric_samples[SLEEPER_P99][round] = samples_percentile(&client.samples, 99);
    metric_samples[SLEEPER_MEMORY][round] =
        (double)(memory_held() - client.memory_bytes) / (1 << 20);
    return metric_samples[SLEEPER_RATE][round] > 0 &&
           settle(client.member.messenger, WAKE, &from) && settle(client.other, ANSWER, &from);
}

/* Connects to both messengers of the server: they take connections in turn. */
static bool client_connect(void) {
    uint64_t first = 0, second = 0;
    const bool ok = henge_messenger_create(client.member.node, NULL, &client.other) == HENGE_OK &&
                    settle(client.member.messenger, WAKE, &first) &&
                    settle(client.other, ANSWER, &second) && first != second;
    client.memory_bytes = ok ? memory_held() : 0;
    return ok;
}

static void client_disconnect(void) {
    if (client.other != NULL) {
        henge_messenger_destroy(client.other);
    }
    if (client.member.messenger != NULL) {
        henge_messenger_destroy(client.member.messenger);
    }
    client.other = client.member.messenger = NULL;
}

/* Called after a request was lost. With probes this frequent, a brief stall of the machine gets a
 * member declared dead. It rejoins immediately, and the round is repeated. */
static bool client_connect_again(void) {
    client_disconnect();
    return henge_messenger_create(client.member.node, NULL, &client.member.messenger) == HENGE_OK &&
           client_connect();
}

/* Returns the number of rounds; 0: messages were lost again and again. */
static size_t measure_rounds(size_t rounds, size_t probes_wanted) {
    bool is_connected = client_connect();
    size_t round = 0;
    int losses = 0;
    while (losses <= LOSSES_MAX && round < rounds &&
           (probes_wanted == 0 || !has_probes(probes_wanted))) {
        (void)alarm(ROUND_SECONDS);
        if (is_connected && probes_measure(round) &&
            (probes_wanted > 0 || sleeper_measure(round))) {
            round++;
        } else {
            losses++;
            is_connected = client_connect_again();
        }
    }
    (void)alarm(0);
    return losses <= LOSSES_MAX ? round : 0;
}

static void rows_fill(size_t rounds, int count, struct report_row *rows) {
    for (int i = 0; i < count; i++) {
        rows[i] = (struct report_row){.name = metrics[i].name,
                                      .n = BESIDE_BYTES,
                                      .unit = metrics[i].unit,
                                      .ratio = metrics[i].ratio,
                                      .goal = metrics[i].goal};
        report_set_samples(&rows[i], metric_samples[i], rounds);
        if (i < PROBE_METRICS) {
            rows[i].value = samples_percentile(&probes[i / 2], i % 2 == 0 ? 50 : 99);
        }
        if (metrics[i].reference >= 0) {
            rows[i].reference = metrics[metrics[i].reference].name;
            rows[i].reference_value = rows[metrics[i].reference].value;
        }
    }
}

static size_t measure(const char *address, size_t rounds, size_t probes_wanted,
                      struct report_row *rows) {
    const int count = probes_wanted > 0 ? PROBE_METRICS : METRICS;
    client.stats.size_bytes = sizeof(client.stats);
    if (beside_open(&client.member, "client", address) && member_find_server(&client.member)) {
        rounds = measure_rounds(probes_wanted > 0 ? MESSAGE_ROUNDS_MAX : rounds, probes_wanted);
    } else {
        rounds = 0;
    }
    client_disconnect();
    member_close(&client.member);
    if (rounds > 0) {
        rows_fill(rounds, count, rows);
    }
    return rounds > 0 ? (size_t)count : 0;
}

const struct message_effects message_effects = {beside_serve, measure};
