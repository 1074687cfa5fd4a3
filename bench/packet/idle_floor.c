/* bench/packet/idle_floor.c - how little CPU can an idle cluster in one process use?
 *
 * Reading the results. CPU time per socket and second of a loop that only sends what an idle
 * cluster sends: each socket pings a random other one 1.1 times a second and gets an answer, all
 * encrypted, by the shortest io_uring loop (net_bare.c). It has no members, no timers and no replay
 * protection. Compare it with "idle: CPU per node and second" of `henge bench cluster`.
 *
 *   at rest        it sleeps between two batches, as long as the timers of a runtime may be late
 *   back to back   the same packets without the sleeps, so that caches stay warm
 *
 * Exit codes: 0 printed, 1 no io_uring, no sockets, or a packet was lost, 2 usage. */
#include "bench/packet/net_bare.h"
#include "bench/common/report.h"
#include "base/clock.h"
#include "base/random.h"
#include "core/roles/role_loop.h"
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

enum {
    ROUNDS = 3,
    TICKS = 30,         /* of a round */
    PACKET_BYTES = 111, /* 244 bytes in 2.2 packets: henge sim --scenario quiescent */
    PINGS_PER_TEN_S = 11,
    SOCKETS_MAX = 16384
};

struct floor {
    struct net_bare *bare;
    struct random random;
    uint32_t sockets;
    uint64_t pings;
};

static bool tick(struct floor *floor, uint32_t count) {
    struct net_ping pings[NET_PINGS];
    bool ok = true;
    while (ok && count > 0) {
        const uint32_t batch = count < NET_PINGS ? count : NET_PINGS;
        for (uint32_t i = 0; i < batch; i++) {
            pings[i] = (struct net_ping){(uint32_t)(floor->pings++ % floor->sockets),
                                         (uint32_t)random_below(&floor->random, floor->sockets),
                                         PACKET_BYTES};
        }
        ok = net_bare_exchange(floor->bare, pings, batch);
        count -= batch;
    }
    return ok;
}

/* Microseconds per socket and second; below 0: a packet was lost. */
static double round_of(struct floor *floor, bool sleeps) {
    const struct timespec pause = {.tv_nsec = (long)COALESCE_MAX_NS};
    const double pings_per_s = PINGS_PER_TEN_S / 10.0;
    const uint32_t count =
        1 + (uint32_t)(floor->sockets * pings_per_s * (double)COALESCE_MAX_NS / NS_PER_S);
    const uint64_t begin_ns = clock_thread_cpu_ns();
    for (int i = 0; i < TICKS; i++) {
        if (sleeps) {
            (void)nanosleep(&pause, NULL);
        }
        if (!tick(floor, count)) {
            return -1;
        }
    }
    return (double)(clock_thread_cpu_ns() - begin_ns) / NS_PER_US / (TICKS * count) * pings_per_s;
}

static bool measure(struct floor *floor, bool sleeps, struct report_row *row_out) {
    double samples[ROUNDS];
    for (int round = 0; round < ROUNDS; round++) {
        samples[round] = round_of(floor, sleeps);
        if (samples[round] < 0) {
            fprintf(stderr, "bench_idle_floor: a packet was lost\n");
            return false;
        }
    }
    *row_out = (struct report_row){
        .name = sleeps ? "at rest" : "back to back", .n = floor->sockets, .unit = "us"};
    report_set_samples(row_out, samples, ROUNDS);
    return true;
}

static const char help[] =
    "usage: bench_idle_floor [--sockets N] [--json]\n"
    "\n"
    "CPU time per socket and second of a bare loop that sends the datagrams of an idle cluster.\n"
    "How to read it: the head of bench/packet/idle_floor.c.\n"
    "\n"
    "  --sockets N  one for each node (5000)\n"
    "  --json       one JSON object instead of the table\n"
    "  --help       this text\n";

static const struct label labels[] = {
    {"at rest", "idle"},
    {0},
};

int main(int argc, char **argv) {
    size_t sockets = 5000;
    bool json = false;
    const struct report_number numbers[] = {{"sockets", &sockets, SOCKETS_MAX}, {NULL, NULL, 0}};
    report_set_labels(labels);
    const int exit_code = report_options(argc, argv, "idle_floor", help, numbers, &json);
    if (exit_code != -1) {
        return exit_code;
    }
    net_descriptors_raise();
    static const uint8_t key[32] = {1};
    struct seal_keyring keyring;
    struct floor floor = {
        .bare = net_bare_create((struct in_addr){htonl(INADDR_LOOPBACK)}, (uint32_t)sockets),
        .random = random_of_seed(1),
        .sockets = (uint32_t)sockets};
    if (floor.bare == NULL) {
        fprintf(stderr, "bench_idle_floor: %zu sockets and an io_uring: %s\n", sockets,
                strerrordesc_np(errno));
        return 1;
    }
    struct report_row rows[2];
    bool ok = seal_keyring_init(&keyring, key, "bench") == HENGE_OK;
    net_bare_seal(floor.bare, &keyring);
    ok = ok && measure(&floor, false, &rows[1]) && measure(&floor, true, &rows[0]);
    net_bare_destroy(floor.bare);
    if (ok) {
        report_print("idle_floor", "sockets", rows, 2, json);
    }
    return ok ? 0 : 1;
}
