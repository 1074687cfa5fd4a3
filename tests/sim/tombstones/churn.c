/* tests/sim/tombstones/churn.c - maintenance pauses the collection only where it moves data.
 *
 *     tombstone_churn MEMBERS ROUNDS
 *
 * The store has the default options and virtual nodes. One server is dead, and each round begins a
 * join and a restart, whose fetches last until the next round has begun. In every round, each key
 * that none of those members has owned must be deleted and lose its tombstone. */
#include "henge/stats.h"
#include "tests/sim/tombstones/store.h"
#include <stdlib.h>

enum { ROUND_MS = 20'000, IDLE_MS = 30'000 };
enum { DEAD = 3, FIRST_RESTARTED = 4 };

static struct store store;
static bool is_touched[KEYS];

static double bytes_sent() {
    double bytes = 0;
    for (uint32_t i = 0; i < store.shape.founders; i++) {
        struct henge_stats stats = {.size_bytes = sizeof(stats)};
        if (henge_stats_get(store.members[i].machine.node, &stats) == HENGE_OK) {
            bytes += (double)stats.bytes_sent;
        }
    }
    return bytes;
}

static void report_idle_traffic() {
    const double before = bytes_sent();
    for (uint32_t ms = 0; ms < IDLE_MS; ms += TICK_MS) {
        store_tick(&store);
    }
    printf("an idle member sends %.0f B/s\n",
           (bytes_sent() - before) / store.shape.founders * 1000 / IDLE_MS);
}

static bool is_disturbed(const struct henge_view *view, uint32_t slot, uint32_t round) {
    struct henge_member member;
    if (henge_members_by_slot(view, slot, &member) != HENGE_OK) {
        return true;
    }
    const uint32_t host = member.address.port - SIMNET_FIRST_PORT;
    return (host >= DEAD && host <= FIRST_RESTARTED + round) || host >= store.shape.founders;
}

static void note_touched_keys(uint32_t round) {
    struct henge_reader *reader = store.members[0].machine.reader;
    const struct henge_view *view;
    struct henge_route route;
    henge_reader_begin(reader, &view);
    for (uint32_t key = 0; key < KEYS; key++) {
        is_touched[key] |=
            henge_view_route(view, store.hashes[key], store.keys.replicas, &route) != HENGE_OK ||
            route.pending_count > 0;
        for (uint32_t i = 0; !is_touched[key] && i < route.owners_count; i++) {
            is_touched[key] = is_disturbed(view, route.owners[i].slot, round);
        }
    }
    henge_reader_end(reader);
}

static void set_stuck(uint32_t round, bool is_stuck) {
    store.members[FIRST_RESTARTED + round].engine.is_stuck = is_stuck;
    store.members[store.shape.founders + round].engine.is_stuck = is_stuck;
}

/* Requests fail while a ring change spreads, so each is repeated. */
static bool collects(uint32_t key, uint32_t round) {
    const struct engine *owner = request_replica(&store.members[0].engine, key, round % 3);
    const struct key_state *state = &store.states[key];
    if (owner == nullptr || store_collect(&store, owner, key)) {
        return owner != nullptr;
    }
    if (state->live == 0 && state->deleted == state->dropped) {
        store_write(&store, owner, key);
    }
    store_delete(&store, owner, key);
    return false;
}

static void run_round(uint32_t round) {
    bool is_collected[KEYS] = {};
    uint32_t untouched = 0;
    machine_stop(&store.members[FIRST_RESTARTED + round].machine, MACHINE_OFF);
    store_start(&store, FIRST_RESTARTED + round);
    store_start(&store, store.shape.founders + round);
    set_stuck(round, true);
    for (uint32_t ms = 0; ms < ROUND_MS; ms += TICK_MS) {
        store_tick(&store);
        note_touched_keys(round);
        if (round > 0 && ms == ROUND_MS / 4) {
            set_stuck(round - 1, false);
        }
        for (uint32_t key = 0; ms >= ROUND_MS / 2 && ms % 1000 == 0 && key < KEYS; key++) {
            is_collected[key] = is_collected[key] || is_touched[key] || collects(key, round);
        }
    }
    for (uint32_t key = 0; key < KEYS; key++) {
        if (!is_touched[key] && !is_collected[key]) {
            store_fail(&store, "keeps its tombstone, although no change has touched it", key);
        }
        untouched += !is_touched[key];
    }
    if (untouched == 0) {
        store_fail(&store, "is touched like all others, so use more members", 0);
    }
    printf("round %u: %u of %u keys are untouched, and all of those were collected\n", round + 1,
           untouched, KEYS);
}

int main(int argc, char **argv) {
    const uint32_t members = argc > 2 ? (uint32_t)strtoul(argv[1], nullptr, 10) : 0;
    const uint32_t rounds = argc > 2 ? (uint32_t)strtoul(argv[2], nullptr, 10) : 0;
    if (members <= FIRST_RESTARTED + rounds) {
        (void)fputs("usage: tombstone_churn MEMBERS ROUNDS\n", stderr);
        return 2;
    }
    store_create(&store, (struct store_shape){FLEET_ONE_RUNTIME, members, rounds, .seed = 1});
    report_idle_traffic();
    machine_stop(&store.members[DEAD].machine, MACHINE_OFF);
    for (uint32_t round = 0; round < rounds; round++) {
        run_round(round);
    }
    store_destroy(&store);
    return 0;
}
