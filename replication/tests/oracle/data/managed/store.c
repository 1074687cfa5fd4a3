/* replication/tests/oracle/data/managed/store.c - see store.h. */
#include "replication/tests/oracle/data/managed/store.h"
#include "base/clock.h"
#include "core/managed/record/topology_record.h"
#include "services/simulation/array.h"
#include "replication/lib/simulation/store.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"
#include <inttypes.h>

enum { LATE_MS = 8000 };
#define LATENCY_NS ((TICK_MS + 1) * NS_PER_MS)

/* What the oracle knows about a swap, besides its record. */
struct proposal {
    uint64_t wall_ms; /* when it began */
    uint64_t epoch;   /* as claimed by a member */
};

static struct simstore_fate choose_fate(void *context, uint32_t client,
                                        const struct henge_store_request *request);
static void on_arrival(void *context, uint32_t number);

struct store_faults store_faults;
static struct simstore store = {.fate = choose_fate, .on_arrival = on_arrival};
static struct proposal *proposals; /* of swap 1 and up */

static bool is_reachable(uint32_t member) {
    return store_faults.down_until_ms <= world.now_ms && !set_has(store_faults.unreachable, member);
}

static struct simstore_fate choose_fate(void *context, uint32_t client,
                                        const struct henge_store_request *request) {
    static const char *const names[] = {"lost", "delivered", "delivered late"};
    struct simstore_fate fate = {.effect_ns = LATENCY_NS,
                                 .reply_ns = LATENCY_NS,
                                 .repeats_record = draw_chance(DICE_NETWORK, 10)};
    (void)context;
    if (!is_reachable(client) ||
        (store_faults.flaky_until_ms > world.now_ms && draw_chance(DICE_NETWORK, 50))) {
        fate.error = HENGE_TIMEOUT;
        fate.reply_ns = (1 + draw(DICE_NETWORK, request->timeout_ms)) * NS_PER_MS;
    }
    if (request->is_swap && fate.error != HENGE_OK) {
        const uint32_t kind = is_reachable(client) ? draw(DICE_NETWORK, 3) : 0;
        const uint64_t delays_ns[] = {TIME_NEVER, LATENCY_NS,
                                      fate.reply_ns + draw(DICE_NETWORK, LATE_MS) * NS_PER_MS};
        fate.effect_ns = delays_ns[kind];
        tally("swaps that timed out", names[kind]);
        trace(&world.members[client], "its swap will time out, and is %s", names[kind]);
    }
    if (request->is_swap && fate.effect_ns != TIME_NEVER) {
        proposals = array_grow(proposals, store.swaps_count, sizeof(*proposals));
        proposals[store.swaps_count] = (struct proposal){
            .wall_ms = world_wall_ms() + (uint64_t)world.members[client].machine.clock_error_ms};
    }
    return fate;
}

static void on_arrival(void *context, uint32_t number) {
    const struct simstore_swap swap = simstore_swap_at(&store, number);
    (void)context;
    tally("swaps", swap.is_applied ? "applied" : "in conflict");
    trace(&world.members[swap.client], "swap %u of %u %s", number, swap.base,
          swap.is_applied ? "is applied" : "conflicts");
}

struct henge_topology_store store_open(struct member *member) {
    return simstore_connect(&store, member->index);
}

void store_tick(void) {
    store_faults.unreachable = world.network_heals_ms == NEVER ? 0 : store_faults.unreachable;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        if (!is_reachable(i)) {
            simstore_lose_reply(&store, i);
        }
    }
    /* The members have run, so their next requests belong to the next tick. */
    simstore_set_time(&store, (world.now_ms + TICK_MS) * NS_PER_MS);
}

/* The record is opaque, but its history entry names the proposer and the time of the proposal. */
bool store_claim(const struct henge_history_entry *entry) {
    for (uint32_t i = 0; i < store.swaps_count; i++) {
        const struct simstore_swap swap = simstore_swap_at(&store, i + 1);
        struct proposal *proposal = &proposals[i];
        if (swap.is_applied && swap.client == view_index_of(entry->proposer) &&
            proposal->wall_ms == entry->time_ms &&
            (proposal->epoch == 0 || proposal->epoch == entry->epoch)) {
            proposal->epoch = entry->epoch;
            return true;
        }
    }
    return false;
}

uint64_t store_epoch(void) {
    return store.revision != 0 ? proposals[store.revision - 1].epoch : 0;
}

uint64_t store_step_epoch(uint64_t epoch) {
    struct memory memory;
    struct topology_record record;
    uint32_t number = store.swaps_count;
    while (proposals[number - 1].epoch != epoch) {
        number--;
    }
    const struct simstore_swap swap = simstore_swap_at(&store, number);
    memory_init(&memory, NULL);
    require(topology_record_decode(&memory, swap.record, swap.record_bytes, &record),
            "topology_record_decode");
    const uint64_t step_epoch = record.change_epoch;
    topology_record_release(&memory, &record);
    return step_epoch;
}

bool store_has_enabled_expiry(void) {
    enum { FORMAT_FLAGS_AT = 5 }; /* docs/internals/protocol.md */
    for (uint32_t i = store.swaps_count; i > 0; i--) {
        const struct simstore_swap swap = simstore_swap_at(&store, i);
        if (swap.is_applied && (swap.record[FORMAT_FLAGS_AT] & 1) != 0) {
            return true;
        }
    }
    return false;
}

void store_roll_back(uint32_t count) {
    uint32_t revision = store.revision;
    for (; count > 0 && revision != 0; count--) {
        revision = simstore_swap_at(&store, revision).base;
    }
    simstore_roll_back(&store, revision);
    trace(NULL, "FAULT the store goes back to swap %u (epoch %" PRIu64 ")", revision,
          store_epoch());
}

void store_reset(void) {
    simstore_clear(&store);
}
