/* bench/ring/formation.c - how evenly do the rings that nodes form spread three replicas?
 *
 * Simulated nodes run the real protocol, with 100 virtual nodes each, in equal zones. They either
 * join in turn, one zone after the other, or all start at the same moment. Then a tenth of each
 * zone leaves, rounded up. Each result is the ratio of the fullest member's replicas to the mean,
 * in the ring of the first node, and is the worst among several salts. The size of a cluster is
 * rounded down to a multiple of its zones.
 *
 * Exit codes: 0 printed, 1 a cluster did not form, 2 usage. */
#include "base/clock.h"
#include "base/random.h"
#include "bench/common/report.h"
#include "core/node/gossip_node.h"
#include "core/node/rings/ring_content.h"
#include "tools/sim/engine/sim.h"
#include <stdio.h>
#include <stdlib.h>

enum { REPLICAS = 3, MEMBERS_MIN = 10, MEMBERS_MAX = 2000, SALTS_MAX = 100, NAME_BYTES = 80 };
#define STEP_NS (20 * NS_PER_MS)
#define PATIENCE_NS (600 * NS_PER_S)

static const struct way {
    const char *name;
    uint32_t candidates;
    bool is_in_turn;
    double goal, goal_after_leaves; /* 0: none */
} ways[] = {{"random tokens", 1, false, 0, 0},
            {"joined in turn", RING_CANDIDATES, true, 1.05, 1.25},
            {"started together", RING_CANDIDATES, false, 1.10, 1.25}};
static const uint32_t zone_counts[] = {1, 2, 3, 5};

enum {
    WAYS = sizeof(ways) / sizeof(ways[0]),
    ZONE_COUNTS = sizeof(zone_counts) / sizeof(zone_counts[0]),
    ROWS = ZONE_COUNTS * WAYS * 2
};

[[noreturn]] static void die(const char *what) {
    fprintf(stderr, "henge bench formation: %s\n", what);
    exit(1); /* NOLINT(concurrency-mt-unsafe): there is one thread */
}

static void act(struct sim *sim, enum sim_action_kind kind, uint32_t host, int64_t amount) {
    sim_act(sim,
            &(struct sim_action){.kind = (uint8_t)kind, .amount = amount, .who = {host, 1, 1}});
}

/* Runs until the first node considers this host ACTIVE, or else gone. A node that is about to
 * choose its tokens is JOINING from its first record on. */
static void await(struct sim *sim, uint32_t host, bool is_active) {
    const uint64_t deadline_ns = sim_now_ns(sim) + PATIENCE_NS;
    for (;;) {
        const struct member *member = sim_look(sim, 0, host);
        if (is_active == (member != NULL && member->status == HENGE_ALIVE &&
                          member->record->ring_state == HENGE_RING_ACTIVE)) {
            return;
        }
        if (sim_now_ns(sim) > deadline_ns) {
            die("a member did not join or leave within ten simulated minutes");
        }
        sim_run(sim, sim_now_ns(sim) + STEP_NS);
    }
}

static void form(struct sim *sim, bool is_in_turn) {
    const uint32_t hosts = sim_settings(sim)->hosts;
    act(sim, SIM_START, 0, -1);
    for (uint32_t host = 1; host < hosts; host++) {
        act(sim, SIM_START, host, 0);
        if (is_in_turn) {
            await(sim, host, true);
        }
    }
    for (uint32_t host = 1; host < hosts; host++) {
        await(sim, host, true);
    }
}

/* Host i is in zone i % zones. The first host stays. */
static void shrink(struct sim *sim, uint32_t zones, uint64_t seed) {
    const uint32_t per_zone = sim_settings(sim)->hosts / zones;
    struct random random = random_of_seed(seed);
    bool has_left[MEMBERS_MAX] = {false};
    for (uint32_t count = 0; count < (per_zone + 9) / 10 * zones;) {
        const uint32_t host = (uint32_t)random_below(&random, per_zone) * zones + count % zones;
        if (host != 0 && !has_left[host]) {
            has_left[host] = true;
            count++;
            act(sim, SIM_LEAVE, host, 0);
            await(sim, host, false);
        }
    }
}

static double peak_of(const struct sim *sim) {
    static struct ring_member members[2 * MEMBERS_MAX];
    double shares[2 * MEMBERS_MAX] = {0};
    const struct gossip_node *node = sim_gossip(sim, 0);
    const struct ring_source source = gossip_node_ring_source(node, sim_node_now_ns(sim, 0));
    const size_t count = ring_source_gather_table(&source, HENGE_RING_CURRENT, members);
    struct henge_ring *ring;
    if (ring_build(node->memory, &source.parameters, members, count, &ring) != HENGE_OK) {
        die("cannot build a ring");
    }
    struct henge_ring_range range;
    struct henge_route route;
    double peak = 0;
    for (size_t i = 0; henge_ring_range_at(ring, i, &range) == HENGE_OK &&
                       henge_ring_owners(ring, range.until, REPLICAS, &route) == HENGE_OK;
         i++) {
        for (uint32_t owner = 0; owner < route.owners_count; owner++) {
            double *share = &shares[route.owners[owner].slot];
            *share += (double)(range.until - range.after) / 0x1p64;
            peak = *share > peak ? *share : peak;
        }
    }
    ring_destroy(node->memory, ring);
    return peak * (double)count / REPLICAS;
}

static void raise_to(struct report_row *row, double peak) {
    row->value = row->low = row->high = peak > row->value ? peak : row->value;
}

/* Raises rows[0] to the peak of the new cluster, and rows[1] to that after the leaves. */
static void measure(const struct way *way, uint32_t zones, uint8_t salt,
                    struct report_row rows[2]) {
    struct sim_settings settings;
    sim_settings_init(&settings, (uint32_t)rows[0].n, salt);
    settings.zones = zones == 1 ? 0 : zones;
    settings.builds_views = false; /* they would take most of the time */
    settings.config.vnodes = 100;
    settings.config.ring_salt[0] = salt;
    settings.config.ring_token_choices = way->candidates;
    struct sim *sim = sim_create(&settings);
    if (sim == NULL) {
        die("cannot create the simulator");
    }
    form(sim, way->is_in_turn);
    raise_to(&rows[0], peak_of(sim));
    shrink(sim, zones, salt);
    raise_to(&rows[1], peak_of(sim));
    sim_destroy(sim);
}

static const char help[] =
    "usage: henge bench formation [--json] [--members N] [--salts N]\n\n"
    "Forms clusters of simulated nodes, with random and with chosen tokens, in up to five zones.\n"
    "Prints the ratio of the fullest member's replicas to the mean, before and after a tenth of\n"
    "each zone has left. The results do not depend on the machine.\n\n"
    "  --json       print one JSON object instead of the table\n"
    "  --members N  size of the clusters, 10..2000 (100); 1000 takes minutes per salt\n"
    "  --salts N    show the worst of this many clusters, 1..100 (5)\n"
    "  --help       show this help\n";

int main(int argc, char **argv) {
    bool json = false;
    size_t members = 100;
    size_t salts = 5;
    const struct report_number numbers[] = {
        {"members", &members, MEMBERS_MAX}, {"salts", &salts, SALTS_MAX}, {0}};
    const int code = report_options(argc, argv, "formation", help, numbers, &json);
    if (code >= 0) {
        return code;
    }
    if (members < MEMBERS_MIN) {
        fprintf(stderr, "henge bench formation: --members must be at least %d\n", MEMBERS_MIN);
        return 2;
    }
    static char names[ROWS][NAME_BYTES];
    struct report_row rows[ROWS];
    for (size_t row = 0; row < ROWS; row++) {
        const struct way *way = &ways[row / 2 % WAYS];
        const uint32_t zones = zone_counts[row / 2 / WAYS];
        const bool is_shrunk = row % 2 != 0;
        snprintf(names[row], NAME_BYTES, "%u %s, %s%s", zones, zones == 1 ? "zone" : "zones",
                 way->name, is_shrunk ? ", a tenth left" : "");
        rows[row] = (struct report_row){.name = names[row],
                                        .n = members / zones * zones,
                                        .unit = "of due",
                                        .goal = is_shrunk ? way->goal_after_leaves : way->goal};
        for (size_t salt = 1; is_shrunk && salt <= salts; salt++) {
            measure(way, zones, (uint8_t)salt, &rows[row - 1]);
        }
    }
    report_print("formation", "members", rows, ROWS, json);
    return 0;
}
