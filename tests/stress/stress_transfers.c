/* tests/stress/stress_transfers.c - worker threads read which ranges are complete while the store's
 * thread keeps replacing that set and the gossip thread frees the old copies.
 *
 * Two members own every range together with three replicas, and one of them keeps stepping out of
 * the ring and fetching everything again. The readers must see both answers. The sanitizers report
 * a copy that is freed too early. */
#include "base/clock.h"
#include "tests/support/nodes.h"
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

enum { READERS = 2, ROUNDS = 20, LIMIT_S = 120 };

static struct henge_node *nodes[2];
static struct henge_transfers *stores[2];
static _Atomic bool is_over;
static _Atomic uint64_t answers[2]; /* incomplete, complete */

static void require(bool holds, const char *what) {
    if (!holds) {
        printf("FAILED: %s\n", what);
        abort();
    }
}

static void *read_ranges(void *unused) {
    struct henge_reader *reader;
    const struct henge_view *view;
    require(henge_reader_create(nodes[1], "worker", &reader) == HENGE_OK, "henge_reader_create");
    for (uint64_t key = 0; !atomic_load(&is_over); key++) {
        const uint64_t hash = henge_ring_hash(&key, sizeof(key));
        henge_reader_begin(reader, &view);
        const bool has = henge_transfers_view_has(stores[1], view, hash - 1, hash);
        henge_reader_end(reader);
        require(!has || henge_transfers_sees_majority(stores[1]), "a majority");
        atomic_fetch_add(&answers[has], 1);
    }
    henge_reader_destroy(reader);
    return unused;
}

static void run_stores(bool lets_arrive) {
    struct henge_transfer_event event;
    uint64_t next_ns;
    for (size_t i = 0; i < 2; i++) {
        require(henge_transfers_poll(stores[i], clock_monotonic_ns(), &next_ns) == HENGE_OK,
                "henge_transfers_poll");
        while (lets_arrive && henge_transfers_next(stores[i], &event) == HENGE_OK) {
            require(event.type != HENGE_TRANSFER_FETCH ||
                        henge_transfers_arrived(stores[i], event.id) == HENGE_OK,
                    "henge_transfers_arrived");
        }
    }
    nodes_sleep_ms(1);
}

/* Runs until the store gives this answer for the whole ring, and the readers have seen it. */
static void run_until(bool has) {
    const uint64_t end_ns = clock_monotonic_ns() + LIMIT_S * NS_PER_S;
    const uint64_t before = atomic_load(&answers[has]);
    while (henge_transfers_has(stores[1], 0, 0) != has || atomic_load(&answers[has]) == before) {
        require(clock_monotonic_ns() < end_ns, "the answer changes in time");
        run_stores(has);
    }
}

int main(void) {
    const struct henge_transfers_options options = {
        .size_bytes = sizeof(options), .settle_ms = 1, .is_empty = true};
    struct henge_config config = nodes_config("a", 3);
    pthread_t threads[READERS];
    config.ring_token_choices = 1;
    config.probe_period_ms = 60000; /* a busy machine must not cause a death */
    struct henge_runtime *runtime = nodes_runtime(&config);
    for (size_t i = 0; i < 2; i++) {
        nodes[i] = nodes_start(runtime, &config, i == 0 ? "a" : "b", i == 0 ? NULL : nodes[0]);
        require(henge_transfers_create(nodes[i], &options, &stores[i]) == HENGE_OK, "a store");
    }
    for (size_t i = 0; i < READERS; i++) {
        require(pthread_create(&threads[i], NULL, read_ranges, NULL) == 0, "pthread_create");
    }
    for (int round = 0; round < ROUNDS; round++) {
        run_until(true);
        require(henge_node_set_ring_state(nodes[1], HENGE_RING_JOINING) == HENGE_OK, "JOINING");
        run_until(false);
        require(henge_node_set_ring_state(nodes[1], HENGE_RING_ACTIVE) == HENGE_OK, "ACTIVE");
    }
    atomic_store(&is_over, true);
    for (size_t i = 0; i < READERS; i++) {
        pthread_join(threads[i], NULL);
    }
    henge_transfers_destroy(stores[0]);
    henge_transfers_destroy(stores[1]);
    henge_runtime_destroy(runtime);
    printf("passed: %llu complete and %llu incomplete answers\n", (unsigned long long)answers[1],
           (unsigned long long)answers[0]);
    return 0;
}
