/* bench/packet/flood.c - what does a flood of replayed, or of forged, datagrams do to a member?
 *
 * How to read it. Two members on one CPU probe each other 100 times a second. A thread on the other
 * CPU sends to one of them as fast as loopback allows, in turns with quiet times:
 *
 *   replayed   4096 authentic PINGs, each of which that member has answered before
 *   forged     new ones with one bit of the tag changed, so that it has to compute
 *
 *   probe      round trips of the flooded member's probes; the goal is twice the quiet p99
 *   sent       datagrams of the flood: at least --datagrams, and until there are --probes probes
 *   dropped    of them, by the kernel, because the member did not keep up
 *   accepted   of them, neither dropped nor counted as refused
 *   answered   datagrams that have come back to the sender of the flood
 *   memory     growth of what the member has allocated
 *
 * Exit codes: 0 printed, 1 it could not run or a datagram was accepted or answered, 2 usage. */
#include "bench/common/report.h"
#include "core/runtime/runtime_internal.h"
#include "membership/wire/probe_wire.h"
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { RECORDED = 4096, BATCH = 64, PART_MS = 200, PARTS_MAX = 3000, WAIT_MS = 60000 };
enum { SAMPLES_MAX = PARTS_MAX * PART_MS / 5 };
enum kind { QUIET, REPLAYED, FORGED, KINDS };

static const char help[] =
    "usage: bench_flood [--datagrams N] [--probes N] [--json]\n"
    "Floods a member on 127.0.0.1 with a million replayed and a million forged datagrams.\n";
static const uint8_t key[32] = "the key of this benchmark";

static struct henge_node *member, *peer;
static int flooder;
static uint8_t recorded[KINDS][RECORDED][SEAL_OVERHEAD_BYTES + PROBE_WIRE_BYTES_MAX];
static struct column {
    uint64_t sent, dropped, refused, answered, failed;
    size_t count;
    double probes_us[SAMPLES_MAX];
} columns[KINDS];

static struct henge_stats stats_now(void) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    (void)!henge_stats_get(member, &stats);
    return stats;
}

static uint64_t memory_now(void) {
    const struct henge_stats stats = stats_now();
    uint64_t bytes = 0;
    for (int tag = 0; tag < HENGE_MEMORY_TAG_COUNT; tag++) {
        bytes += stats.memory_bytes[tag];
    }
    return bytes;
}

static bool node_open(const char *name, const struct henge_node *seed, struct henge_node **out) {
    char reason[HENGE_REASON_BYTES] = "", address[HENGE_ADDRESS_TEXT_BYTES];
    const struct henge_address joined =
        seed != NULL ? henge_node_address(seed) : (struct henge_address){0};
    const char *const settings[][2] = {{"name", name},
                                       {"bind", "127.0.0.1:0"},
                                       {"probe.period_ms", "10"},
                                       {"probe.timeout_min_ms", "10"},
                                       {"probe.timeout_max_ms", "10"},
                                       {"join", henge_address_format(&joined, address)}};
    struct henge_config config;
    enum henge_status status = HENGE_OK;
    henge_config_init(&config, HENGE_PRESET_LAN);
    memcpy(config.key, key, sizeof(key));
    config.has_key = 1;
    for (size_t i = 0; i < (seed != NULL ? 6u : 5u) && status == HENGE_OK; i++) {
        status = henge_config_set(&config, settings[i][0], settings[i][1], reason, sizeof(reason));
    }
    if (status != HENGE_OK ||
        henge_open(&config, NULL, WAIT_MS, out, reason, sizeof(reason)) != HENGE_OK) {
        fprintf(stderr, "bench_flood: a node cannot start: %s\n", reason);
        return false;
    }
    return true;
}

static int socket_to_member(void) {
    struct sockaddr_storage name;
    const struct henge_address address = henge_node_address(member);
    const socklen_t bytes = henge_address_to_sockaddr(&address, &name);
    const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0);
    return fd >= 0 && connect(fd, (struct sockaddr *)&name, bytes) == 0 ? fd : -1;
}

/* Sends the PINGs as a third member would, and waits for the answer to each. */
static bool record(void) {
    struct seal_keyring keyring;
    struct seal_sender sender = {0}, later = {.counter = RECORDED};
    const struct probe_message ping = {.header = {MESSAGE_PING, 1, 1},
                                       .name_hash = henge_ring_hash("member", 6),
                                       .generation = stats_now().generation};
    const struct seal_envelope envelope = {.channel = CHANNEL_DETECTOR,
                                           .receiver = seal_address_tag(&member->address),
                                           .generation = ping.generation,
                                           .run = 1};
    struct pollfd third = {.fd = socket_to_member(), .events = POLLIN};
    bool ok = third.fd >= 0 && seal_keyring_init(&keyring, key, "") == HENGE_OK;
    for (size_t i = 0; i < RECORDED && ok; i++) {
        uint8_t *packet = recorded[REPLAYED][i], *forged = recorded[FORGED][i];
        uint8_t answer[PACKET_BYTES_MAX];
        struct bytes_writer writer =
            bytes_writer_of(packet + SEAL_HEADER_BYTES, PROBE_WIRE_BYTES_MAX);
        probe_wire_put(&writer, &ping);
        memcpy(forged, packet, sizeof(recorded[0][0]));
        const size_t bytes = seal_close(&keyring, &sender, &envelope, packet, PROBE_WIRE_BYTES_MAX);
        (void)seal_close(&keyring, &later, &envelope, forged, PROBE_WIRE_BYTES_MAX);
        forged[bytes - 1] ^= 1;
        ok = send(third.fd, packet, bytes, 0) > 0 && poll(&third, 1, WAIT_MS) == 1 &&
             recv(third.fd, answer, sizeof(answer), 0) > 0;
    }
    return ok;
}

static void batch_send(enum kind kind) {
    struct iovec vectors[BATCH];
    struct mmsghdr messages[BATCH];
    for (size_t i = 0; i < BATCH; i++) {
        uint8_t *packet = recorded[kind][(columns[kind].sent + i) % RECORDED];
        vectors[i] = (struct iovec){packet, sizeof(recorded[0][0])};
        messages[i] = (struct mmsghdr){.msg_hdr = {.msg_iov = &vectors[i], .msg_iovlen = 1}};
    }
    const int sent = sendmmsg(flooder, messages, BATCH, 0);
    columns[kind].sent += sent > 0 ? (uint64_t)sent : 0;
}

static void flood_and_watch(enum kind kind) {
    struct column *column = &columns[kind];
    struct henge_stats last = stats_now();
    for (const uint64_t until_ns = clock_monotonic_ns() + PART_MS * NS_PER_MS;
         clock_monotonic_ns() < until_ns;) {
        if (kind == QUIET) {
            (void)poll(NULL, 0, 5);
        }
        for (int i = 0; i < 8 && kind != QUIET; i++) {
            batch_send(kind);
        }
        const struct henge_stats stats = stats_now();
        if (stats.round_trips > last.round_trips && column->count < SAMPLES_MAX) {
            column->probes_us[column->count++] =
                (double)(stats.round_trips_us - last.round_trips_us) /
                (double)(stats.round_trips - last.round_trips);
        }
        last = stats;
    }
}

static uint64_t dropped_now(void) {
    return endpoint_drops(member->runtime->transport, member->endpoint);
}

static uint64_t refused_now(void) {
    const struct henge_stats stats = stats_now();
    return stats.packets_forged + stats.packets_refused_replay;
}

/* Ends when the member has dealt with all that was sent. */
static void part_run(enum kind kind) {
    struct column *column = &columns[kind];
    const uint64_t dropped = dropped_now() - column->dropped;
    const uint64_t refused = refused_now() - column->refused;
    const uint64_t failed = stats_now().probes_failed;
    uint8_t answer[PACKET_BYTES_MAX];
    flood_and_watch(kind);
    for (int ms = 0; ms < WAIT_MS; ms++) {
        column->dropped = dropped_now() - dropped;
        column->refused = refused_now() - refused;
        while (recv(flooder, answer, sizeof(answer), 0) > 0) {
            column->answered++;
        }
        if (column->dropped + column->refused >= column->sent || column->answered > 0 ||
            stats_now().packets_malformed > 0) {
            break;
        }
        (void)poll(NULL, 0, 1);
    }
    column->failed += stats_now().probes_failed - failed;
}

/* Probes may be among the dropped ones. */
static uint64_t accepted(const struct column *column) {
    const uint64_t rest = column->sent - column->refused;
    return rest > column->dropped ? rest - column->dropped : 0;
}

static bool has_failed(void) {
    return accepted(&columns[REPLAYED]) + accepted(&columns[FORGED]) + columns[REPLAYED].answered +
               columns[FORGED].answered >
           0;
}

static bool has_enough(size_t datagrams, size_t probes) {
    bool has = true;
    for (enum kind kind = QUIET; kind < KINDS; kind++) {
        has &= columns[kind].count >= probes && (kind == QUIET || columns[kind].sent >= datagrams);
    }
    return has;
}

static void report(uint64_t grown, bool json) {
    static const char *const kinds[KINDS] = {"quiet", "replayed", "forged"};
    static const char *const metrics[] = {"probe p50", "probe p99", "probes failed", "sent",
                                          "dropped",   "accepted",  "answered"};
    enum { METRICS = sizeof(metrics) / sizeof(metrics[0]), OF_PROBES = 3 };
    static char names[KINDS * METRICS][32];
    struct report_row rows[KINDS * METRICS + 1], all;
    size_t count = 0;
    for (enum kind kind = QUIET; kind < KINDS; kind++) {
        struct column *column = &columns[kind];
        report_set_samples(&all, column->probes_us, column->count > 0 ? column->count : 1);
        const double values[METRICS] = {all.value,
                                        column->probes_us[column->count * 99 / 100],
                                        (double)column->failed,
                                        (double)column->sent,
                                        (double)column->dropped,
                                        (double)accepted(column),
                                        (double)column->answered};
        for (size_t i = 0; i < (kind == QUIET ? OF_PROBES : METRICS); i++, count++) {
            snprintf(names[count], sizeof(names[0]), "%s: %s", kinds[kind], metrics[i]);
            rows[count] =
                (struct report_row){names[count], column->count, values[i],
                                    values[i],    values[i],     .unit = i < 2 ? "us" : ""};
            if (kind != QUIET && i == 1) {
                rows[count].reference = rows[1].name;
                rows[count].reference_value = rows[1].value;
                rows[count].ratio = REPORT_TIMES_AS_LONG;
                rows[count].goal = 2;
            }
        }
    }
    const double bytes = (double)(int64_t)grown;
    rows[count++] = (struct report_row){"memory", 0, bytes, bytes, bytes, .unit = "bytes"};
    report_print("flood", "probes", rows, count, json);
}

/* The first or the last CPU that this process may use. */
static int cpu_allowed(bool is_last) {
    cpu_set_t allowed;
    int found = -1;
    CPU_ZERO(&allowed);
    (void)sched_getaffinity(0, sizeof(allowed), &allowed);
    for (size_t cpu = 0; cpu < CPU_SETSIZE && (is_last || found < 0); cpu++) {
        found = CPU_ISSET(cpu, &allowed) ? (int)cpu : found;
    }
    return found;
}

int main(int argc, char **argv) {
    size_t datagrams = 1000000, probes = 1000;
    const struct report_number numbers[] = {
        {"datagrams", &datagrams, 100000000}, {"probes", &probes, 50000}, {NULL, NULL, 0}};
    bool json = false;
    const int exit_code = report_options(argc, argv, "flood", help, numbers, &json);
    if (exit_code != -1) {
        return exit_code;
    }
    const int flooding_cpu = cpu_allowed(true);
    report_pin_to(cpu_allowed(false)); /* the members' threads inherit it */
    if (!node_open("member", NULL, &member) || !node_open("peer", member, &peer) ||
        (flooder = socket_to_member()) < 0 || !record()) {
        fputs("bench_flood: the member does not answer\n", stderr);
        return 1;
    }
    report_pin_to(flooding_cpu);
    const uint64_t memory = memory_now();
    for (int part = 0; part < KINDS * PARTS_MAX && !has_failed() && !has_enough(datagrams, probes);
         part++) {
        part_run((enum kind)(part % KINDS));
    }
    report(memory_now() - memory, json);
    henge_close(peer, 0);
    henge_close(member, 0);
    return has_failed();
}
