/* gap.c - see gap.h. */
#include "replication/lib/replica/rules/gap.h"
#include "base/assert.h"
#include "base/min_max.h"
#include "replication/lib/mutant.h"

/* Only a graceful stop with an empty list saves an infinite floor. */
void gap_init(struct gap *gap, uint64_t floor) {
    const bool is_empty = floor == FLOOR_INFINITE;
    *gap = (struct gap){
        .start_epoch = is_empty ? 0 : UINT64_MAX, .is_list_complete = is_empty, .lowest = floor};
}

/* Earlier processes have stored only versions from before the epoch that records this one. */
bool gap_note_start(struct gap *gap, uint64_t epoch) {
    if (gap->start_epoch == UINT64_MAX && epoch != 0) {
        gap->start_epoch = epoch;
    }
    return gap->start_epoch != UINT64_MAX;
}

void gap_extend(struct gap *gap, struct henge_record_version oldest,
                struct henge_record_version newest) {
    if (!MUTANT(EVICTION_KEEPS_LOWEST)) {
        gap->lowest = min_of(gap->lowest, floor_of(oldest));
    }
    if (!MUTANT(EVICTION_LEAVES_NO_GAP)) {
        gap->evicted = version_newer(gap->evicted, newest);
        gap->evictions++;
        gap->is_list_complete = false;
    }
}

bool gap_close(struct gap *gap, struct gap_mark mark) {
    ASSERT(mark.evictions <= gap->evictions);
    if (gap_has_grown(gap, mark)) {
        return false;
    }
    *gap = (struct gap){.evictions = gap->evictions,
                        .is_list_complete = true,
                        .lowest = MUTANT(RESCAN_RAISES_LOWEST) ? FLOOR_INFINITE : gap->lowest};
    return true;
}

void gap_lists_arrived(struct gap *gap, struct gap_mark mark) {
    ASSERT(mark.evictions <= gap->evictions);
    gap->is_list_complete |= !gap_has_grown(gap, mark);
}

void gap_inherit_damage(struct gap *gap) {
    gap->lowest = MUTANT(INHERITED_DAMAGE_LISTED) ? gap->lowest : 0;
}
