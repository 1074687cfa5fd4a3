/* gap.h - the versions that a shard may store without listing them, because it has restarted or
 * evicted an entry (rules 6 and 7 of replication/tests/model/recovery/README.md).
 *
 * A rescan or a catch-up refills the list, but an eviction meanwhile may undo a part of its work.
 * So it takes a *mark* when it begins, and counts only if the gap has not grown since. Only the
 * shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_RULES_GAP_H
#define REPLICATION_LIB_REPLICA_RULES_GAP_H

#include "replication/lib/replica/rules/floor.h"

/* It has the versions from the floor on that are from before start_epoch, or up to `evicted`. */
struct gap {
    uint64_t start_epoch; /* UINT64_MAX: no epoch has recorded the start yet */
    struct henge_record_version evicted;
    uint64_t evictions;
    bool is_list_complete; /* it has every committed, unsettled write that the shard stores */
    /* The list lacks no unsettled version below this floor, not even one that has been lost to
     * damage (damage.h). A rescan cannot find those, so closing the gap does not raise it. */
    uint64_t lowest;
};

/* A zeroed struct marks the start of the process. */
struct gap_mark {
    uint64_t evictions;
};

/* `floor` is the one that the storage has saved. */
void gap_init(struct gap *gap, uint64_t floor);
/* Takes the epoch that has recorded the start of this process, or 0. Returns whether the gap has an
 * upper bound, which a rescan needs. */
bool gap_note_start(struct gap *gap, uint64_t epoch);
/* The list has evicted an entry with these versions. */
void gap_extend(struct gap *gap, struct henge_record_version oldest,
                struct henge_record_version newest);
/* Every record in the gap has been listed since the mark. Returns whether that has closed it. */
bool gap_close(struct gap *gap, struct gap_mark mark);
/* All primaries have sent their lists since the mark. They do not know of this shard's orphans, so
 * the gap stays open. */
void gap_lists_arrived(struct gap *gap, struct gap_mark mark);
/* An earlier process has left damaged ranges, so any version may have been lost. */
void gap_inherit_damage(struct gap *gap);

static inline bool gap_is_open(const struct gap *gap) {
    return gap->start_epoch != 0 || (gap->evicted.high | gap->evicted.low) != 0;
}

/* The shard has no damaged ranges. */
static inline void gap_note_intact(struct gap *gap) {
    if (gap->lowest != FLOOR_INFINITE && !gap_is_open(gap)) {
        gap->lowest = FLOOR_INFINITE;
    }
}

/* The version is that of a stored record. */
static inline bool gap_has(const struct gap *gap, uint64_t floor,
                           struct henge_record_version version) {
    return (version_epoch(version) < gap->start_epoch ||
            !henge_record_version_is_newer(version, gap->evicted)) &&
           !floor_is_above(floor, version);
}

static inline struct gap_mark gap_mark(const struct gap *gap) {
    return (struct gap_mark){gap->evictions};
}

static inline bool gap_has_grown(const struct gap *gap, struct gap_mark mark) {
    return gap->evictions != mark.evictions;
}

#endif
