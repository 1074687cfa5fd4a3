/* tests/unit/transfers/mounts.h - members that start without their volumes, and get them back. */
#ifndef TESTS_UNIT_TRANSFERS_MOUNTS_H
#define TESTS_UNIT_TRANSFERS_MOUNTS_H

#include "tests/unit/transfers/quorum_stores.h"

static inline void init_takeover() {
    init();
    set_removal_delay(LONG_DELAY);
}

/* Starts the stopped host on an empty directory, and keeps its files. */
static inline void start_unmounted(int host, int seed) {
    stores_copy_files(host, "", "real-");
    stores_wipe(host);
    start_empty(host, seed);
}

static inline void mount_and_restart(int host, int seed) {
    stores_stop(host);
    stores_wipe(host);
    stores_copy_files(host, "real-", "");
    start_with_disk(host, seed);
}

static inline void stop_all(int count) {
    for (int i = 0; i < count; i++) {
        stores_stop(i);
    }
}

static inline void expect_all_complete(int count) {
    run(30 * SECOND);
    for (int i = 0; i < count; i++) {
        cr_expect_eq(state_of(i), HENGE_TRANSFERS_COMPLETE, "h%d", i);
        cr_expect_null(condition_of(hosts[i].node, "disks_missing"), "h%d", i);
    }
}

/* h2 keeps its disk. */
static inline void lose_two_of_three() {
    form(3);
    stop_all(3);
    start_unmounted(0, -1);
    start_unmounted(1, 0);
    start_with_disk(2, 0);
    run(60 * SECOND);
}

static inline enum henge_status give_up(const char *name, const char *other) {
    const char *const names[] = {name, other};
    return henge_node_give_up_disks(hosts[0].node, names, other != nullptr ? 2 : 1);
}

static inline void boot_before_the_mounts(int count) {
    form(count);
    stop_all(count);
    for (int i = 0; i < count; i++) {
        start_unmounted(i, i == 0 ? -1 : 0);
    }
    run(20 * SECOND);
    for (int i = 0; i < count; i++) {
        mount_and_restart(i, (i + 1) % count);
        run(20 * SECOND);
    }
    expect_all_complete(count);
}

#endif
