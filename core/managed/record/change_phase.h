/* core/managed/record/change_phase.h - whether a record has a change in progress, and how it runs.
 *
 *     NONE <--> SINGLE --> STEPPING <--> PAUSED
 *
 * A change can also begin in steps, and can end in any phase. The phase is derived from fields that
 * every release encodes, so it is never stored. Any thread. */
#ifndef CORE_MANAGED_RECORD_CHANGE_PHASE_H
#define CORE_MANAGED_RECORD_CHANGE_PHASE_H

#include "core/managed/record/topology_record.h"

enum change_phase {
    PHASE_NONE = 0,
    PHASE_SINGLE,   /* the next ring has the whole change, and becomes current in one switch */
    PHASE_STEPPING, /* the next ring has only the current step; see struct topology_steps */
    PHASE_PAUSED    /* that step is empty, and no other follows until the hold is released */
};

static inline enum change_phase change_phase_of(const struct topology_record *record) {
    if (record->steps.epoch != 0) {
        return record->steps.is_paused ? PHASE_PAUSED : PHASE_STEPPING;
    }
    return record->change_epoch != 0 ? PHASE_SINGLE : PHASE_NONE;
}

static inline bool change_is_in_progress(const struct topology_record *record) {
    return change_phase_of(record) != PHASE_NONE;
}

static inline bool change_runs_in_steps(const struct topology_record *record) {
    return change_phase_of(record) >= PHASE_STEPPING;
}

/* Returns whether the record has a published next ring. In a valid record, that is the same as
 * change_is_in_progress. A coordinator's draft has none between the end of one step and the
 * publication of the next, which is when queued work can join the change. */
static inline bool change_has_next_ring(const struct topology_record *record) {
    return record->change_epoch != 0;
}

#endif
