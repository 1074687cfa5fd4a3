/* tests/oracle/data/managed/store.c - see store.h. */
#include "tests/oracle/data/managed/store.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SWAPS_MAX = 4096, LATE_MS = 8000 };

/* A swap's index is the revision of its record. Index 0 stands for an empty store. */
struct swap {
    uint32_t proposer, base;
    uint64_t wall_ms; /* when it began */
    uint64_t due_ms;  /* when it reaches the store; NEVER if it has, or is lost */
    bool is_applied;
    uint64_t epoch; /* as claimed by a member */
    void *record;
    size_t bytes;
};

struct client {
    bool is_busy, times_out;
    uint32_t swap; /* 0: a read */
    uint32_t known;
    uint64_t due_ms;
};

struct store_faults store_faults;
static struct swap swaps[SWAPS_MAX];
static uint32_t swaps_count = 1, first_in_flight = 1, current;
static struct client clients[STORES_MAX];

static bool is_reachable(uint32_t member) {
    return store_faults.down_until_ms <= world.now_ms && !set_has(store_faults.unreachable, member);
}

static uint32_t add_swap(uint32_t proposer, const struct henge_store_request *request) {
    void *record = malloc(request->record_bytes);
    if (record == NULL || swaps_count == SWAPS_MAX) {
        fail(FAILURE_ABORTED, "the model store is full");
        abort();
    }
    swaps[swaps_count] =
        (struct swap){.proposer = proposer,
                      .base = clients[proposer].known,
                      .wall_ms = world_wall_ms() + world.members[proposer].clock_ahead_ms,
                      .due_ms = world.now_ms + 1,
                      .record = memcpy(record, request->record, request->record_bytes),
                      .bytes = request->record_bytes};
    return swaps_count++;
}

static void begin(void *context, const struct henge_store_request *request) {
    const struct member *member = context;
    struct client *client = &clients[member->index];
    const bool is_flaky =
        store_faults.flaky_until_ms > world.now_ms && draw_chance(DICE_NETWORK, 50);
    if (client->is_busy) {
        fail(FAILURE_API, "%s has two store operations in flight", member->name);
    }
    *client = (struct client){
        .is_busy = true,
        .times_out = is_flaky || !is_reachable(member->index),
        .known = request->revision != NULL ? (uint32_t)strtoul(request->revision, NULL, 10) : 0};
    client->due_ms = world.now_ms + (client->times_out ? 1 + draw(DICE_NETWORK, request->timeout_ms)
                                                       : TICK_MS + 1);
    client->swap = request->is_swap ? add_swap(member->index, request) : 0;
    if (request->is_swap && client->times_out) {
        static const char *const fates[] = {"lost", "delivered", "delivered late"};
        const uint32_t fate = is_reachable(member->index) ? draw(DICE_NETWORK, 3) : 0;
        const uint64_t due_ms[] = {NEVER, world.now_ms + 1,
                                   client->due_ms + draw(DICE_NETWORK, LATE_MS)};
        swaps[client->swap].due_ms = due_ms[fate];
        tally("swaps that timed out", fates[fate]);
        trace(member, "swap %u will time out, and is %s", client->swap, fates[fate]);
    }
}

static bool take_result(void *context, struct henge_store_result *result_out) {
    const struct member *member = context;
    struct client *client = &clients[member->index];
    if (!client->is_busy || client->due_ms > world.now_ms) {
        return false;
    }
    const uint32_t revision = client->swap != 0 ? client->swap : current;
    client->is_busy = false;
    *result_out = (struct henge_store_result){.status = HENGE_OK};
    if (client->times_out || !is_reachable(member->index)) {
        result_out->status = HENGE_TIMEOUT;
        snprintf(result_out->reason, sizeof(result_out->reason), "the model store timed out");
    } else if (revision == 0 || !swaps[revision].is_applied) {
        result_out->status = revision == 0 ? HENGE_NOT_FOUND : HENGE_STALE;
    } else {
        snprintf(result_out->revision, sizeof(result_out->revision), "%u", revision);
        if (client->swap == 0 && (revision != client->known || draw_chance(DICE_NETWORK, 10))) {
            result_out->record = swaps[revision].record;
            result_out->record_bytes = swaps[revision].bytes;
        }
    }
    return true;
}

struct henge_topology_store store_open(struct member *member) {
    clients[member->index].is_busy = false;
    return (struct henge_topology_store){.size_bytes = sizeof(struct henge_topology_store),
                                         .context = member,
                                         .name = "model",
                                         .fd = -1,
                                         .begin = begin,
                                         .take_result = take_result};
}

void store_tick(void) {
    store_faults.unreachable = world.network_heals_ms == NEVER ? 0 : store_faults.unreachable;
    for (uint32_t i = first_in_flight; i < swaps_count; i++) {
        struct swap *swap = &swaps[i];
        if (swap->due_ms <= world.now_ms) {
            swap->due_ms = NEVER;
            swap->is_applied = swap->base == current;
            current = swap->is_applied ? i : current;
            tally("swaps", swap->is_applied ? "applied" : "in conflict");
            trace(&world.members[swap->proposer], "swap %u of %u %s", i, swap->base,
                  swap->is_applied ? "is applied" : "conflicts");
        }
        first_in_flight += i == first_in_flight && swap->due_ms == NEVER;
    }
}

/* The record is opaque, but its history entry names the proposer and the time of the proposal. */
bool store_claim(const struct henge_history_entry *entry) {
    for (uint32_t i = 1; i < swaps_count; i++) {
        struct swap *swap = &swaps[i];
        if (swap->is_applied && swap->proposer == view_index_of(entry->proposer) &&
            swap->wall_ms == entry->time_ms && (swap->epoch == 0 || swap->epoch == entry->epoch)) {
            swap->epoch = entry->epoch;
            return true;
        }
    }
    return false;
}

uint64_t store_epoch(void) {
    return swaps[current].epoch;
}

void store_roll_back(uint32_t count) {
    for (; count > 0 && current != 0; count--) {
        current = swaps[current].base;
    }
    trace(NULL, "FAULT the store goes back to swap %u (epoch %" PRIu64 ")", current, store_epoch());
    for (; first_in_flight < swaps_count; first_in_flight++) {
        swaps[first_in_flight].due_ms = NEVER;
    }
    for (uint32_t i = 0; i < STORES_MAX; i++) {
        clients[i].times_out = true;
    }
}

void store_reset(void) {
    for (; swaps_count > 1; swaps_count--) {
        free(swaps[swaps_count - 1].record);
    }
    first_in_flight = 1;
    current = 0;
}
