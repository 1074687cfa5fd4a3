/* bench/ring/publish.c - what does it cost to publish a view, with and without nearby lookups?
 *
 * Of two nodes, only the second has made a nearby lookup. Each publishes views that keep its
 * ring, and then views with a new ring, and frees the views that they replace.
 *
 * Exit codes: 0 printed, 1 the setup failed, 2 usage. */
#include "base/assert.h"
#include "bench/common/report.h"
#include "bench/ring/route_node.h"
#include "core/runtime/runtime_internal.h"
#include <stdio.h>

static const char help[] =
    "usage: bench_publish [--json] [--members N] [--rounds N]\n\n"
    "Measures the CPU time of publishing a view of --members (1000), for --rounds (301).\n";

enum { ROUNDS_MAX = 10000 };
enum node_kind { PLAIN, NEARBY, NODES };
enum change { SAME_RING, NEW_RING, CHANGES };

static const char *const names[NODES][CHANGES] = {
    {"same ring", "new ring"}, {"same ring, with nearby lookups", "new ring, with nearby lookups"}};

static double publish_us(struct route_node *router, enum change change, size_t round) {
    struct gossip_node *gossip = router->node->gossip;
    const uint64_t number = gossip->views.number, version = gossip->rings.version;
    const uint64_t start_ns = clock_thread_cpu_ns();
    if (change == NEW_RING) {
        ASSERT(route_node_set_weight(router, 1 + (unsigned)round % 5));
    } else {
        ASSERT(membership_set_serving(gossip->membership, round % 2 != 0, gossip->now_ns) ==
               HENGE_OK);
        ASSERT(gossip_node_publish(gossip, gossip->now_ns));
        (void)epoch_poll(router->runtime->epochs);
    }
    const uint64_t end_ns = clock_thread_cpu_ns();
    ASSERT(gossip->views.number == number + 1);
    ASSERT(gossip->rings.version == version + (change == NEW_RING));
    return (double)(end_ns - start_ns) / NS_PER_US;
}

/* The nodes do not alternate, because building a table would evict the other node's caches. */
static void measure(struct route_node routers[NODES], size_t members, size_t rounds, bool json) {
    static double samples[ROUNDS_MAX];
    struct report_row rows[(size_t)NODES * CHANGES];
    for (size_t node = 0; node < NODES; node++) {
        for (enum change change = SAME_RING; change < CHANGES; change++) {
            for (size_t round = 0; round < rounds; round++) {
                samples[round] = publish_us(&routers[node], change, round);
            }
            struct report_row *row = &rows[node * CHANGES + change];
            *row = (struct report_row){.name = names[node][change], .n = members, .unit = "us"};
            report_set_samples(row, samples, rounds);
        }
    }
    report_print("publish", "members", rows, sizeof(rows) / sizeof(*rows), json);
}

int main(int argc, char **argv) {
    size_t members = 1000, rounds = 301;
    const struct report_number numbers[] = {
        {"members", &members, ROUTE_MEMBERS_MAX}, {"rounds", &rounds, ROUNDS_MAX}, {0}};
    bool json;
    const int code = report_options(argc, argv, "publish", help, numbers, &json);
    if (code >= 0) {
        return code;
    }
    struct route_node routers[NODES] = {0};
    const bool is_ready = route_node_open(&routers[PLAIN], members, 0) &&
                          route_node_open(&routers[NEARBY], members, 0) &&
                          route_node_use_nearby(&routers[NEARBY]);
    if (is_ready) {
        report_pin();
        measure(routers, members, rounds, json);
    } else {
        fprintf(stderr, "bench_publish: cannot prepare %zu members\n", members);
    }
    route_node_close(&routers[PLAIN]);
    route_node_close(&routers[NEARBY]);
    return is_ready ? 0 : 1;
}
