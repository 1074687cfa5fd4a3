/* membership/detector/paths.h - which peers answer this node directly.
 *
 * Indirect probes keep a member alive as long as anyone reaches it, but a request needs a direct
 * path. The detector therefore tracks its own paths, for routing only: the result is not gossiped,
 * starts no suspicion, and does not affect local health.
 *
 *                 a hint, a missed ping,            six pings and a stream
 *                 or a sweep                        go unanswered
 *     working  --------------------------> checked ------------------------> unreachable
 *        ^------------------------------------'----------- the peer's own ACK ----'
 *
 * An unreachable peer may simply have crashed. Its path is *broken* once there is evidence that
 * other members reach it. Paths tend to break together, so that starts a *sweep*, which checks
 * other peers without waiting for their periodic probes. A node in poor local health
 * cannot expect such evidence, so it sweeps after any failed check.
 *
 *     path_list.c         the entry points, and the list of unreachable peers
 *     path_targets.c      orders the periodic probes
 *     path_checks.c       decides that a peer is unreachable
 *     path_connections.c  decides when an ACK in a datagram is not enough
 *     path_sweep.c        looks for more unreachable peers
 *     path_retries.c      pings them until they answer
 *     path_budget.c       limits the checks of a zone that loses pings (rules/repeat_budget.h)
 *     path_pacing.c       slows all of this down on a busy node
 *
 * While all pings are answered, this sends nothing and has no timer. Detector thread only. */
#ifndef MEMBERSHIP_DETECTOR_PATHS_H
#define MEMBERSHIP_DETECTOR_PATHS_H

#include "base/clock.h"
#include "base/min_max.h"
#include "membership/detector/slot_flags.h"
#include "membership/rules/repeat_budget.h"
#include "membership/rules/zone_delay.h"

struct detector;
struct detector_peer;
struct peer;

/* Sweeps and retries each start at most one batch of pings per tick. */
enum { PATH_TICKS_PER_PERIOD = 20 };
enum { PATH_CHECKS_MAX = 48 }; /* at a time */
/* If 10% of all packets are lost, one check in 20,000 fails by chance. */
enum { CHECK_PINGS = 6 };

/* The detector's private additions to enum path_flags. */
enum {
    PATH_SWEPT = 1 << 8,       /* found by a sweep, so it starts no other */
    PATH_FILTERED = 1 << 9,    /* it passes datagrams, but no connections */
    PATH_WAS_BROKEN = 1 << 10, /* until the peer died or left */
    PATH_REFUTED = 1 << 11,    /* it has refuted its death since; reported as broken */
    PATH_UNREPORTED = 1 << 12  /* the observer has yet to accept the current flags */
};

enum path_check_cause { CHECK_FOR_PROBE, CHECK_FOR_HINT, CHECK_FOR_SWEEP, CHECK_FOR_CONNECTION };

struct path_check {
    uint64_t due_ns; /* when the last ping times out */
    uint16_t slot;
    uint8_t cause; /* enum path_check_cause */
    uint8_t pings;
    uint8_t budget; /* the index of the one that has paid for it */
    bool has_tried_stream;
    bool has_datagram_ack; /* since the last ping of a connection check */
    bool is_reached_by_others;
    bool wants_watermark;
};

struct path_checks {
    struct path_check *active;
    uint32_t count, capacity;
    uint64_t hints_ns; /* runs ahead of the clock as wrong hints use up their rate limit */
};

struct path_connections {
    uint32_t filtered_count;
    uint16_t checked_slot, doubted_slot; /* of the last check and the next; 0: none */
    uint64_t due_ns;                     /* the earliest next check, while no path is filtered */
};

/* What the last periodic probes were aimed at. */
struct path_targets {
    uint32_t zones[2]; /* of tracked peers; they differ, and the latest comes first */
    bool was_untracked;
};

struct path_sweep {
    uint32_t slots, stride, slot; /* visits (slot + i * stride) % slots */
    uint32_t remaining;           /* slots to visit */
    uint32_t credit;              /* checks to start, unless another one fails */
    uint32_t found;               /* of its checks, those that have failed */
    uint64_t due_ns, spot_check_ns;
};

struct path_retries {
    bool is_active;
    uint32_t stream_slot; /* where the round over streams continues */
    uint64_t due_ns, stream_due_ns, inquiry_due_ns;
};

/* The peers that share a budget. */
struct path_zone {
    struct zone_delay delay;
    uint32_t tracked_count;
    uint32_t retry_slot; /* where the current round of retries continues */
    uint64_t next_round_ns, retried_ns;
    uint64_t next_report_ns; /* of congestion */
};

/* Start with all zero. */
struct paths {
    struct slot_flags unreachable;
    struct slot_flags late_peers; /* 1 for each peer whose latest answer was late */
    struct path_checks checks;
    struct path_connections connections;
    struct path_sweep sweep;
    struct path_retries retries;
    struct repeat_budgets budgets;
    struct path_zone zones[BUDGETS]; /* by the index of their budget */
    uint64_t exempt_until_ns;        /* see detector_majority_in_doubt */
    uint64_t lag_faded_ns;
    uint32_t strain_us;     /* the longest delay that was reported since the last step */
    uint32_t tracked_count; /* of the peers that are probed */
    struct path_targets targets;
    bool has_unreported;
};

/* Like paths_delayed, but between steps, when the detector's clock is stale. TIME_NEVER means that
 * replies may have been lost. */
static inline void paths_strained(struct paths *paths, uint64_t delay_ns) {
    const uint32_t delay_us = (uint32_t)min_of(delay_ns / NS_PER_US, (uint64_t)UINT32_MAX);
    paths->strain_us = max_of(paths->strain_us, delay_us);
}

/* path_list.c */
void paths_clear(struct detector *detector);
void paths_step(struct detector *detector, uint64_t watermark_ns);
uint64_t paths_deadline(const struct detector *detector);
/* The peer's own ACK has arrived. Returns whether its path was in doubt. */
bool paths_acked(struct detector *detector, uint32_t slot, bool is_by_stream);
/* The zone with this budget is congested, so what a sweep has just found there is withdrawn. */
void paths_congested(struct detector *detector, uint32_t budget);
/* There is evidence that the peer is in contact with another member. */
void paths_reached_by_others(struct detector *detector, uint32_t slot);
/* Call it after the peer in this slot was updated, replaced or removed. */
void paths_peer_changed(struct detector *detector, uint32_t slot,
                        const struct detector_peer *before);

/* path_checks.c */
/* Returns whether the peer is probed, and its path is tracked. */
bool path_is_tracked(const struct detector_peer *known);
/* Returns whether the peer is tracked, and neither unreachable nor being checked. */
bool path_needs_check(const struct detector *detector, uint32_t slot);
/* Returns false if the peer needs no check, or a limit is reached. */
bool path_checks_begin(struct detector *detector, uint32_t slot, enum path_check_cause cause);
struct path_check *path_checks_find(const struct path_checks *checks, uint32_t slot);
/* A probe has pinged this peer, which saves its check from doing so. */
void path_checks_pinged(struct detector *detector, uint32_t slot, bool is_by_stream);
/* Ends the peer's check without a failure. Returns false if it has none. */
bool path_checks_end(struct detector *detector, uint32_t slot, bool is_answered);
/* No check sends a ping or fails before this time. */
void path_checks_postpone(struct path_checks *checks, uint64_t until_ns);
void path_checks_step(struct detector *detector);
/* Removes and returns a check that has failed, or returns false. */
bool path_checks_take_failed(struct detector *detector, uint64_t watermark_ns,
                             struct path_check *check_out);
uint64_t path_checks_deadline(const struct detector *detector);
bool path_checks_want_watermark(const struct path_checks *checks);
/* Both return false if nothing was sent. */
bool path_ping(struct detector *detector, uint32_t slot);
bool path_ping_by_stream(struct detector *detector, uint32_t slot);

/* path_connections.c */
/* There was a hint about this peer, or its path was broken. */
void path_connections_doubt(struct path_connections *connections, uint32_t slot);
/* A datagram has just ended this peer's check, or restored it. */
void path_connections_follow_up(struct detector *detector, uint32_t slot);

/* path_targets.c */
/* Returns the target of the next periodic probe. There must be a peer to probe. */
uint32_t path_targets_next(struct detector *detector);

/* path_sweep.c */
/* Visits the tracked peers in turn. Returns ROTATION_NONE if there is none, or during a sweep. */
uint32_t path_sweep_next_tracked(struct detector *detector);
void path_sweep_begin(struct detector *detector);
/* One of the sweep's checks has failed, so it is worth continuing. */
void path_sweep_extend(struct path_sweep *sweep);
bool path_sweep_has_recent_finds(const struct detector *detector);
void path_sweep_step(struct detector *detector);
uint64_t path_sweep_deadline(const struct detector *detector);

/* path_retries.c */
/* There may be a live, unreachable peer. */
void path_retries_wake(struct detector *detector);
void path_retries_recovered(struct detector *detector, uint32_t budget, bool is_by_stream);
void path_retries_step(struct detector *detector);

/* path_budget.c */
/* Both return the index of a budget: that of the peer's zone, and the one that pays for it now. */
uint32_t path_budget_of_zone(const struct detector *detector, const struct detector_peer *known);
uint32_t path_budget_index(const struct detector *detector, uint32_t slot);
/* Pays for a check. Returns false if the budget is exhausted. */
bool path_budget_draw(struct detector *detector, uint32_t index);
/* Refunds a check, except for the pings that were lost on a working path. */
void path_budget_refund(struct detector *detector, uint32_t index, uint32_t lost_pings);
bool path_budget_is_congested(const struct detector *detector, uint32_t index);
bool path_budget_is_peer_congested(const struct detector *detector, uint32_t slot);
/* Returns whether the peer's link is congested, and has not gone silent. */
bool path_budget_is_queued(const struct detector *detector, const struct peer *peer);
/* See detector_majority_in_doubt. */
bool path_budget_is_exempt(const struct detector *detector);
/* Pays for this many other pings, if the peer's zone is congested. */
bool path_budget_allows(struct detector *detector, const struct peer *peer, uint32_t pings);

/* path_pacing.c */
/* A packet or a timer has had to wait this long. */
void paths_delayed(struct detector *detector, uint64_t delay_ns);
/* Returns the end of an interval that starts now, stretched by the node's lag. */
uint64_t path_pacing_after(const struct detector *detector, uint64_t interval_ns);
/* Until this time, missing replies say nothing about the peers. */
uint64_t path_pacing_overloaded_until(const struct detector *detector);

#endif
