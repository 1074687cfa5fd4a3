/* tests/sim/tombstones/delays.c - no deleted key returns, however slow gossip is.
 *
 *     tombstone_delays SEEDS [FIRST]
 *
 * Gossip takes ten times keep_ms, and a page of a fetch up to four times. In half of the seeds the
 * links are thin, too. Meanwhile members pause, restart, join, drain and cancel their drains. Once
 * the faults have ended, every key must become settled again. */
#include "tests/sim/tombstones/store.h"
#include <inttypes.h>
#include <stdlib.h>

enum { FOUNDERS = 6, SPARES = 2, KEEP_MS = 2000 };
enum { FAULTS = 8, REQUESTS_PER_TICK = 8 };

static struct store store;

static uint32_t draw(uint32_t bound) {
    return (uint32_t)random_below(&store.random, bound);
}

static struct machine *draw_process() {
    return store.fleet.processes[draw(store.fleet.processes_count)];
}

static void serve(uint32_t ms) {
    for (uint32_t passed_ms = 0; passed_ms < ms; passed_ms += TICK_MS) {
        store_tick(&store);
        for (uint32_t i = 0; i < REQUESTS_PER_TICK; i++) {
            const struct machine *machine = draw_process();
            const uint32_t key = draw(KEYS);
            if (machine->state != MACHINE_RUNNING) {
                continue;
            }
            (store.states[key].live == 0 ? store_write : store_delete)(&store, machine->application,
                                                                       key);
            /* The sooner a tombstone goes, the likelier an older copy is still around. */
            (void)store_collect(&store, machine->application, key);
            (void)store_collect(&store, machine->application, draw(KEYS));
        }
    }
}

static void pause_member(struct machine *machine) {
    machine_suspend(machine, true);
    serve(1000 + draw(40'000));
    machine_suspend(machine, false);
}

static void restart_member(struct machine *machine) {
    machine_stop(machine, MACHINE_IDLE);
    serve(draw(5000));
    store_start(&store, machine->host);
}

static void add_member(struct machine *) {
    if (store.fleet.processes_count < FOUNDERS + SPARES) {
        store_start(&store, store.fleet.processes_count);
    }
}

/* Either call fails if the member is still joining. */
static void cancel_drain(struct machine *machine) {
    (void)!henge_node_set_ring_state(machine_node(machine), HENGE_RING_DRAINING);
    serve(1000 + draw(30'000));
    (void)!henge_node_set_ring_state(machine_node(machine), HENGE_RING_ACTIVE);
}

static uint64_t run_seed(uint64_t seed) {
    static void (*const faults[])(struct machine *) = {pause_member, restart_member, add_member,
                                                       cancel_drain};
    store_create(&store,
                 (struct store_shape){FLEET_EVENT_DRIVEN, FOUNDERS, SPARES, .vnodes = 4,
                                      .keep_ms = KEEP_MS, .fetch_ms = 4 * KEEP_MS, .seed = seed});
    store.fleet.links =
        (struct link_quality){.bytes_per_s = draw(2) * 8000, .gossip_delay_ms = 10 * KEEP_MS};
    simnet_links_changed(store.fleet.network);
    for (uint32_t i = 0; i < FAULTS; i++) {
        serve(draw(60'000));
        faults[draw(sizeof(faults) / sizeof(faults[0]))](draw_process());
    }
    const uint64_t drops = store.drops;
    store.fleet.links = (struct link_quality){};
    simnet_links_changed(store.fleet.network);
    serve(60'000);
    store_await_settled(&store);
    store_destroy(&store);
    return drops;
}

int main(int argc, char **argv) {
    const uint64_t count = argc > 1 ? strtoull(argv[1], nullptr, 10) : 0;
    const uint64_t first = argc > 2 ? strtoull(argv[2], nullptr, 10) : 1;
    uint64_t drops = 0;
    if (count == 0) {
        (void)fputs("usage: tombstone_delays SEEDS [FIRST]\n", stderr);
        return 2;
    }
    for (uint64_t seed = first; seed < first + count; seed++) {
        drops += run_seed(seed);
    }
    printf("%" PRIu64 " seeds: %" PRIu64 " tombstones dropped during the faults, no key returned\n",
           count, drops);
    return drops > 0 ? 0 : 1;
}
