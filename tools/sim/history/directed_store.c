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

const struct script directed_store_scripts[] = {
    {"empty-disks", STORE_SHAPE(5), empty_disks},
    {"stale-process", STORE_SHAPE(5), procedure_replace_partitioned},
    {"new-zone", STORE_SHAPE(12), new_zone},
    {"drained-host", STORE_SHAPE(4), drained_host},
    {"removed-member", STORE_SHAPE(6), procedure_return_removed},
    {0}};
