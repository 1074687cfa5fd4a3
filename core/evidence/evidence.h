/* core/evidence/evidence.h - what the threads of a node record about its data path: the state
 * behind henge/watchdog.h. The gossip thread samples it (core/managed/faults/fault_detector.h).
 *
 * Recording is wait-free, and any thread may do it. Atomics are relaxed unless noted, because each
 * value stands alone and a lost update only delays a detection. */
#ifndef CORE_EVIDENCE_EVIDENCE_H
#define CORE_EVIDENCE_EVIDENCE_H

#include "core/evidence/link_table.h"
#include "henge/config.h"
#include "henge/watchdog.h"

enum { EVIDENCE_LINE_BYTES = 128 };

/* How long the samples of a value have been the same. */
struct stall_timer {
    uint64_t value, unchanged_ns;
};

struct henge_watchdog {
    struct evidence *evidence;
    struct henge_watchdog *next;
    _Atomic bool is_in_use;

    /* Written by the thread that uses the watchdog. */
    counter progress;               /* odd while the thread is working */
    counter sync_ns;                /* when the sync in progress began; 0: there is none */
    counter slow_ns;                /* when the last of a series of slow syncs ended */
    uint32_t slow_syncs;            /* in a row */
    _Atomic uint32_t sync_progress; /* the low bits of `progress` when that sync began */

    /* Gossip thread: the last value of `progress`, and when it was first seen. */
    uint64_t seen_progress, seen_ns;
    struct stall_timer progress_timer, sync_timer; /* gossip thread: core/health/serving.c */
};

struct evidence {
    /* The topology's watchdog, whose `progress` counts its polls. */
    struct henge_watchdog own;
    char padding[EVIDENCE_LINE_BYTES]; /* all threads read what follows */

    const struct runtime_clock *clock;
    uint64_t stall_ns;                          /* topology.stall_ms */
    _Atomic(struct henge_watchdog *) watchdogs; /* freed with the node */
    _Atomic bool is_watched;
    struct link_table links;
    /* When a replica last needed a relay and had one, or had none. */
    counter relayed_ns, unrelayed_ns;
    char end_padding[EVIDENCE_LINE_BYTES];
};

/* Returns whether the node has a struct henge_topology that is more than an observer. */
static inline bool evidence_is_watched(const struct evidence *evidence) {
    return atomic_load_explicit(&evidence->is_watched, memory_order_relaxed);
}

void evidence_init(struct evidence *evidence, const struct runtime_clock *clock,
                   const struct henge_config *config);
void evidence_deinit(struct evidence *evidence, struct memory *memory);
/* Returns NULL if out of memory. */
struct henge_watchdog *evidence_add_watchdog(struct evidence *evidence, struct memory *memory);
/* The first of the application's watchdogs, including destroyed ones, which are idle. */
struct henge_watchdog *evidence_watchdogs(const struct evidence *evidence);

/* Reports the disk as slow, as a series of slow syncs would. The watchdog's thread. */
static inline void watchdog_note_slow_disk(struct henge_watchdog *watchdog) {
    counter_set(&watchdog->slow_ns, runtime_clock_now(watchdog->evidence->clock));
}

#endif
