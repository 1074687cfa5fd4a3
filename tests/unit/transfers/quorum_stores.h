/* tests/unit/transfers/quorum_stores.h - the stores of stores.h with has_quorum_writes, and the
 * steps that an operator takes with them. */
#ifndef TESTS_UNIT_TRANSFERS_QUORUM_STORES_H
#define TESTS_UNIT_TRANSFERS_QUORUM_STORES_H

#include "tests/unit/condition_lookup.h"
#include "tests/unit/transfers/stores.h"
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#define SECOND UINT64_C(1000)
#define REMOVAL (70 * SECOND) /* long enough for a removal and the refill */
#define LONG_DELAY (3600 * SECOND)

enum { MEMBERS = 5, LAST = MEMBERS - 1, SAMPLES = 500 };

static inline void set_removal_delay(uint32_t ms) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.ring_removal_delay_ms = ms;
    }
}

static inline void init(void) {
    stores_begin(3);
    stores_options.has_quorum_writes = true;
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.ring_policy = HENGE_RING_POLICY_STORAGE;
    }
    set_removal_delay(10 * SECOND);
}

static inline void start_with_disk(int host, int seed) {
    stores_start(host, seed);
    stores[host][0].follows_contract = true;
}

static inline void start_empty(int host, int seed) {
    stores_options.is_empty = true;
    start_with_disk(host, seed);
    stores_options.is_empty = false;
}

/* The runtime saves the list of owners in its maintenance. */
static inline void run(uint64_t ms) {
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += SECOND) {
        stores_run(SECOND);
        for (int i = 0; i < HOSTS_MAX; i++) {
            cr_assert(hosts[i].runtime == NULL || henge_node_maintain(hosts[i].node) == HENGE_OK);
        }
    }
}

static inline void form(int count) {
    for (int i = 0; i < count; i++) {
        start_empty(i, i == 0 ? -1 : 0);
    }
    stores_settle();
    run(5 * SECOND);
    stores_reset_counts();
}

static inline void restart(int host, int seed) {
    stores_stop(host);
    run(2 * SECOND);
    start_with_disk(host, seed);
}

/* Stops the host as a power failure would, so that it saves nothing more. */
static inline void crash(int host) {
    stores_copy_files(host, "", "crashed-");
    stores_stop(host);
    stores_copy_files(host, "crashed-", "");
}

/* Restarts every host below `count` that runs. */
static inline void cut_power(int count) {
    bool was_up[HOSTS_MAX];
    for (int i = 0; i < count; i++) {
        was_up[i] = hosts[i].runtime != NULL;
        if (was_up[i]) {
            stores_stop(i);
        }
    }
    for (int i = 0; i < count; i++) {
        if (was_up[i]) {
            start_with_disk(i, i == 0 ? -1 : 0);
        }
    }
}

static inline void set_stuck(bool is_stuck) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        stores[i][0].is_stuck = is_stuck;
    }
}

static inline enum henge_transfers_state state_of(int host) {
    return henge_transfers_get_state(stores[host][0].transfers);
}

static inline bool has_cause(int host, const char *name, const char *text) {
    const struct henge_condition_state *condition = condition_of(hosts[host].node, name);
    return condition != NULL && strstr(condition->cause, text) != NULL;
}

/* Returns the share of the host's complete ranges that are settled, by sampling. */
static inline double settled_share(int host) {
    const struct henge_transfers *transfers = stores[host][0].transfers;
    struct henge_reader *reader;
    const struct henge_view *view;
    uint32_t complete = 0, settled = 0;
    cr_assert_eq(henge_reader_create(hosts[host].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    for (uint64_t hash = 1, i = 0; i < SAMPLES; i++, hash += UINT64_MAX / SAMPLES) {
        complete += henge_transfers_view_has(transfers, view, hash - 1, hash);
        settled += henge_transfers_view_is_settled(transfers, view, hash - 1, hash);
    }
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    cr_assert_gt(complete, 0);
    return (double)settled / complete;
}

/* Returns whether every sampled key has two complete copies among the current owners of h0. */
static inline bool has_all_quorums(void) {
    struct henge_reader *reader;
    const struct henge_view *view;
    bool has_all = true;
    cr_assert_eq(henge_reader_create(hosts[0].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    for (uint64_t hash = 1, i = 0; i < SAMPLES; i++, hash += UINT64_MAX / SAMPLES) {
        struct henge_route route;
        uint32_t copies = 0;
        cr_assert_eq(henge_ring_owners(ring, hash, 3, &route), HENGE_OK);
        for (uint32_t k = 0; k < route.owners_count; k++) {
            const long host = strtol(henge_ring_name(ring, route.owners[k].slot) + 1, nullptr, 10);
            copies += hosts[host].runtime != nullptr &&
                      henge_transfers_has(stores[host][0].transfers, hash - 1, hash);
        }
        has_all &= copies >= 2;
    }
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return has_all;
}

static inline void drain_and_leave(int host) {
    cr_assert_eq(henge_node_set_ring_state(hosts[host].node, HENGE_RING_DRAINING), HENGE_OK);
    run(15 * SECOND);
    cr_assert_eq(henge_node_leave(hosts[host].node, 5 * SECOND), HENGE_OK);
    stores_stop(host);
}

static inline void expect_admitted_with_data(int host) {
    start_with_disk(host, 0);
    run(30 * SECOND);
    cr_expect_eq(state_of(host), HENGE_TRANSFERS_COMPLETE);
    cr_expect_eq(stores[host][0].discards, 0);
}

#endif
