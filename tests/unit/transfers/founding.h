/* tests/unit/transfers/founding.h - the steps with which the stores of quorum_stores.h begin. */
#ifndef TESTS_UNIT_TRANSFERS_FOUNDING_H
#define TESTS_UNIT_TRANSFERS_FOUNDING_H

#include "tests/unit/transfers/quorum_stores.h"

static inline enum henge_status initialize(int host) {
    return henge_transfers_initialize(stores[host][0].transfers);
}

/* Starts hosts `first` to `last`, which know only each other. */
static inline void start_group(int first, int last) {
    stores_initializes[0] = false;
    for (int i = first; i <= last; i++) {
        start_empty(i, i == first ? -1 : first);
    }
}

static inline void expect_complete(int first, int last) {
    for (int i = first; i <= last; i++) {
        cr_expect_eq(state_of(i), HENGE_TRANSFERS_COMPLETE, "h%d", i);
        cr_expect(henge_transfers_sees_majority(stores[i][0].transfers), "h%d", i);
        cr_expect_null(condition_of(hosts[i].node, "data_not_initialized"), "h%d", i);
    }
}

static inline bool has_anything(int host) {
    for (uint64_t hash = 1, i = 0; i < SAMPLES; i++, hash += UINT64_MAX / SAMPLES) {
        if (henge_transfers_has(stores[host][0].transfers, hash - 1, hash)) {
            return true;
        }
    }
    return false;
}

static inline void use_no_quorums(bool has_data_dir) {
    stores_options.has_quorum_writes = false;
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.ring_policy = HENGE_RING_POLICY_CACHE;
        if (!has_data_dir) {
            hosts[i].config.data_dir[0] = '\0';
        }
    }
}

#endif
