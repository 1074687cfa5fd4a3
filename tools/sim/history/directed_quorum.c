/* tools/sim/history/directed_quorum.c - histories with a quorum store that consist of one kind of
 * outage. See script.h. */
#include "tools/sim/history/script.h"
#include "tools/sim/history/store/departures.h"
#include "tools/sim/history/store/empty_servers.h"
#include "tools/sim/history/store/former_members.h"
#include "tools/sim/history/store/mounts.h"
#include "tools/sim/history/store/other_store.h"
#include "tools/sim/history/store/outages.h"
#include "tools/sim/history/store/repairs.h"
#include "tools/sim/history/store/stalls.h"
#include "tools/sim/history/store/wrong_disks.h"

static void replaced_long_ago(struct cluster *cluster) {
    outage_replace(cluster, 1, true);
    step_skip_hours(cluster);
    outage_restart_all(cluster);
}

static void many_replacements(struct cluster *cluster) {
    outage_replace(cluster, 6, true);
}

static void evicted_disk(struct cluster *cluster) {
    store_of(cluster)->may_guess = store_of(cluster)->is_strict;
    outage_evict_and_boot(cluster);
}

/* A fast refill would be over before the second fault. */
static void failed_refill(struct cluster *cluster) {
    for (uint32_t i = 0; i < cluster->servers_count; i++) {
        engine_of(cluster->servers[i])->options.fetch_ms = 3000;
    }
    outage_interrupt_refill(cluster);
}

const struct script directed_quorum_scripts[] = {
    {"restart-in-outage", STORE_SHAPE(5), outage_restart_others},
    {"replaced-long-ago", STORE_SHAPE(5), replaced_long_ago},
    {"many-replacements", STORE_SHAPE(5), many_replacements},
    {"evicted-disk", STORE_SHAPE(5), evicted_disk},
    {"two-evicted", STORE_SHAPE(6), outage_evict_two},
    {"long-outage", STORE_SHAPE(5), outage_outlast_delay},
    {"failed-refill", STORE_SHAPE(5), failed_refill},
    {"displaced", STORE_SHAPE(5), outage_displace},
    {"superseded", STORE_SHAPE(5), outage_supersede},
    {"lost-disk", STORE_SHAPE(4), outage_lose_disk},
    {"rolled-back", STORE_SHAPE(4), outage_roll_back},
    {"renamed-disk", STORE_SHAPE(5), outage_rename_disk},
    {"misplaced-data", STORE_SHAPE(4), outage_misplace_data},
    {"lost-in-drain", STORE_SHAPE(5), outage_lose_disk_in_drain},
    {"too-many-depart", STORE_SHAPE(4), outage_depart_together},
    {"cancelled-drain", STORE_SHAPE(5), outage_cancel_one_drain},
    {"overlapping-changes", STORE_SHAPE(5), outage_overlap_changes},
    {"hung-disk", STORE_SHAPE(5), outage_hang_disk},
    {"undone-join", STORE_SHAPE(5), outage_undo_join},
    {"empty-group", STORE_SHAPE(4), outage_start_empty_group},
    {"unanswered", STORE_SHAPE(4), outage_start_unanswered},
    {"grown-minority", STORE_SHAPE(5), outage_grow_minority},
    {"dead-joiner", STORE_SHAPE(3), outage_lose_joiner},
    {"retired-voter", STORE_SHAPE(4), outage_outlast_retired},
    {"cold-eviction", STORE_SHAPE(3), outage_evict_in_cold_start},
    {"unmounted", STORE_SHAPE(4), outage_boot_unmounted},
    {"two-empty", STORE_SHAPE(3), outage_empty_two},
    {"copied-settings", STORE_SHAPE(3), outage_copy_settings},
    {"early-clock", STORE_SHAPE(3), outage_replace_in_the_past},
    {"restored-database", STORE_SHAPE(3), outage_restore_database},
    {"two-stores", STORE_SHAPE(3), outage_meet_other_store},
    {"hung-minority", STORE_SHAPE(5), outage_hang_minority},
    {"paused", STORE_SHAPE(3), outage_pause},
    {"thin-links", STORE_SHAPE(5), outage_on_thin_links},
    {"slow-gossip", STORE_SHAPE(5), outage_with_slow_gossip},
    {0}};
