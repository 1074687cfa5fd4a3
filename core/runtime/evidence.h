/* core/runtime/evidence.h - what the threads of a node record about its data path: the state behind
 * henge/watchdog.h. The gossip thread samples it (core/health/fault_detector.h).
 *
 * Recording is wait-free, and any thread may do it. Atomics are relaxed unless noted, because each
 * value stands alone and a lost update only delays a detection. */
#ifndef CORE_RUNTIME_EVIDENCE_H
#define CORE_RUNTIME_EVIDENCE_H

#include "base/memory.h"
#include "core/node/counters.h"
#include "henge/watchdog.h"

struct runtime_clock;

enum { EVIDENCE_LINKS = 64, EVIDENCE_LINE_BYTES = 128 };

/* The ways in which a link can fail. Each is tracked separately, because a success of one kind does
 * not disprove the others. */
enum link_fault {
    LINK_UNANSWERED = 0,
    LINK_BLACK_HOLE,    /* large packets are lost, even if small ones are answered */
    LINK_CONNECT_FAILS, /* even if established connections work */
    LINK_NO_REPLIES,    /* TCP acknowledges pings, but no input arrives */
    /* With these, requests still get answers. */
    LINK_LAGGING, /* replication has a backlog (services/replica/lag.c) */
    LINK_LOSSY,   /* connections stall and recover */
    LINK_FAULTS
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
};

struct evidence {
    /* The topology's watchdog, whose `progress` counts its polls. */
    struct henge_watchdog own;
    char padding[EVIDENCE_LINE_BYTES]; /* all threads read what follows */

    const struct runtime_clock *clock;
    uint64_t stall_ns;                          /* topology.stall_ms */
    _Atomic(struct henge_watchdog *) watchdogs; /* freed with the node */
    _Atomic bool is_watched;
    _Atomic bool has_contact; /* an answer has arrived; the sampler clears it */
    counter connected_tick;   /* of the last new connection to any member */
    /* The members whose links have a fault, by slot % EVIDENCE_LINKS; 0: none. A member whose
     * entry is taken goes unrecorded, which is harmless because only a few can be reported. */
    _Atomic uint64_t links[LINK_FAULTS][EVIDENCE_LINKS];
    /* When a replica last needed a relay and had one, or had none. */
    counter relayed_ns, unrelayed_ns;
    char end_padding[EVIDENCE_LINE_BYTES];
};

/* A series of failed requests without an answer. */
struct failing_link {
    uint32_t slot;    /* HENGE_NO_SLOT: there is none */
    uint32_t series;  /* differs from that of the previous series */
    uint64_t span_ns; /* from its first to its last failure */
};

/* Returns whether the node has a struct henge_topology that is more than an observer. */
static inline bool evidence_is_watched(const struct evidence *evidence) {
    return atomic_load_explicit(&evidence->is_watched, memory_order_relaxed);
}

void evidence_init(struct evidence *evidence, const struct runtime_clock *clock, uint32_t stall_ms);
void evidence_deinit(struct evidence *evidence, struct memory *memory);
/* Returns NULL if out of memory. */
struct henge_watchdog *evidence_add_watchdog(struct evidence *evidence, struct memory *memory);
/* The first of the application's watchdogs, including destroyed ones, which are idle. */
struct henge_watchdog *evidence_watchdogs(const struct evidence *evidence);

/* How long the failures of a link must span before it counts as failing. */
static inline uint64_t evidence_link_ns(const struct evidence *evidence) {
    return evidence->stall_ns * 2 / 3;
}

/* See henge_watchdog_request. */
void evidence_answered(struct evidence *evidence, uint32_t slot);
void evidence_failed(struct evidence *evidence, uint32_t slot);
/* Records that a new connection to a member has been established. */
void evidence_connected(struct evidence *evidence, uint32_t slot);
/* Returns whether that has happened, for any member, since this series began. */
bool evidence_has_connected_since(const struct evidence *evidence, struct failing_link link);
/* Begins or extends a series of failures, or ends it. */
void evidence_record(struct evidence *evidence, enum link_fault fault, uint32_t slot,
                     bool has_failed);
/* Returns an entry of `links`, and removes it instead if its last failure is too old. */
struct failing_link evidence_series_at(struct evidence *evidence, enum link_fault fault,
                                       uint32_t index);
bool evidence_has_series(struct evidence *evidence, enum link_fault fault, uint32_t slot);
/* Returns the longest series at an index, of the faults that leave requests unanswered. */
struct failing_link evidence_link_at(struct evidence *evidence, uint32_t index);
/* Returns whether such a series of this member has lasted for evidence_link_ns. */
bool evidence_link_is_failing(struct evidence *evidence, uint32_t slot);
/* A cheap test that returns false if no link has any fault but LINK_LOSSY. */
bool evidence_has_link_failures(const struct evidence *evidence);

#endif
