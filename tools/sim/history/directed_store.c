/* tools/sim/history/directed_store.c - histories with a store that are written out instead of
 * drawn. See script.h. */
#include "tools/sim/history/script.h"
#include "tools/sim/history/store/procedures.h"

static void empty_disks(struct cluster *cluster) {
    procedure_roll_out(cluster, DISK_WIPED);
    store_review(store_of(cluster));
    procedure_roll_out(cluster, DISK_KEPT);
}

static void new_zone(struct cluster *cluster) {
    procedure_edit_placement(cluster, true);
    store_review(store_of(cluster));
    procedure_edit_placement(cluster, false);
}

static void drained_host(struct cluster *cluster) {
    procedure_remove_and_reboot(cluster);
    store_review(store_of(cluster));
    procedure_cancel_join(cluster);
}

#define STORE(count)                                                                               \
    {                                                                                              \
        .members[ROLE_PLAIN] = (count), .period_ms = 1000, .seeds = MACHINE_SEEDS_MAX,             \
        .is_storage = true, .has_data_dirs = true, .has_store = true                               \
    }

const struct script directed_store_scripts[] = {
    {"empty-disks", STORE(5), empty_disks},
    {"stale-process", STORE(5), procedure_replace_partitioned},
    {"new-zone", STORE(12), new_zone},
    {"drained-host", STORE(4), drained_host},
    {"removed-member", STORE(6), procedure_return_removed},
    {0}};
