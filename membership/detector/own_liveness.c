/* membership/detector/own_liveness.c - this node's own liveness: refutes suspicions with a higher
 * version, tracks local health, and detects pauses.
 *
 * A node confirms no suspicion while its local health is poor. That lasts one period after a single
 * pause, but up to 45 after frequent pauses or a partition. A pause between two timers goes
 * unnoticed, and the refutation that follows it counts like any other. */
#include "base/min_max.h"
#include "membership/detector/detector.h"
#include "membership/detector/detector_internal.h"

#include "base/clock.h"
#include "base/mutant.h"
#include "membership/rules/limits.h"

/* A step that is this late, or a full period late, indicates a pause. */
#define PAUSE_NS (500 * NS_PER_MS)

/* After a pause of this length, the node raises its version without waiting for a suspicion. After
 * a shorter one there is rarely anything to refute, and a new version has a cost: a thousand nodes
 * paused together in one process would each send an update to all the others. */
enum { LONG_PAUSE_PERIODS = 2 };

/* Timeouts are calibrated with an empty inbox. Once it is half full, replies are read too late to
 * meet them. */
enum { STRAIN_INBOX_PERMILLE = 500 };

enum { BACKLOG_PERIODS_MAX = 8 };

/* Local health forgives pauses, so two of them within this time are reported separately. */
enum { REPEATED_PAUSE_PERIODS = 10 };

/* Raises the version, up to VERSION_MAX, at which point gossip starts a new generation. */
static void raise_version(struct detector *detector, uint32_t received) {
    uint32_t highest = received > detector->version ? received : detector->version;
    detector->version = highest < VERSION_MAX ? highest + 1 : VERSION_MAX;
    notify_version(detector);
}

void own_refute(struct detector *detector, uint32_t received, uint64_t reporter) {
    /* An unreachable node does not refute, since it would only be suspected again. */
    if (received < detector->version || MUTANT(NEVER_REFUTES) || detector->reach.is_unreachable ||
        detector->link.is_shut_out) {
        return;
    }
    detector->counters.refutations++;
    local_health_worsen(&detector->health, 1);
    raise_version(detector, received);
    if (detector->settings.profile->has_self_quarantine &&
        own_reach_refuted(&detector->reach, reporter, detector->settings.period_ns,
                          detector->now_ns)) {
        notify_reachable(detector);
    }
}

void own_pinged(struct detector *detector) {
    if (own_reach_pinged(&detector->reach)) {
        notify_reachable(detector);
    }
}

void own_announce(struct detector *detector, bool is_contacted) {
    const uint64_t period_ns = detector->settings.period_ns;
    if (!detector->link.is_shut_out &&
        own_reach_may_announce(&detector->reach, is_contacted, period_ns, detector->now_ns)) {
        (void)own_reach_refuted(&detector->reach, 0, period_ns, detector->now_ns);
        raise_version(detector, detector->version);
    }
}

void detector_contacted(struct detector *detector) {
    own_announce(detector, true);
}

void own_step_late(struct detector *detector, uint64_t gap_ns) {
    const uint64_t period_ns = detector->settings.period_ns;
    if (detector->settings.profile->has_pause_guard &&
        gap_ns > (period_ns < PAUSE_NS ? period_ns : PAUSE_NS)) {
        if (detector->pause_ns == 0 && detector->recovery.due_ns == TIME_NEVER) {
            /* The runtime has already reported the same delay as strain. */
            detector->recovery.score = detector->health.score - (detector->health.score > 0);
        }
        detector->pause_ns = gap_ns > detector->pause_ns ? gap_ns : detector->pause_ns;
    }
}

static void count_pause(struct detector *detector, uint64_t pause_ns) {
    const uint64_t until_ns =
        detector->now_ns + REPEATED_PAUSE_PERIODS * detector->settings.period_ns;
    if (detector->now_ns < detector->recent_pause_until_ns + pause_ns) {
        detector->pausing_until_ns = until_ns;
    }
    detector->recent_pause_until_ns = until_ns;
    detector->counters.pauses++;
}

/* Handles a pause. Active probes and pending failures no longer say anything about other members,
 * and after a long pause those members suspect this node. */
void own_resume(struct detector *detector) {
    const uint64_t pause_ns = detector->pause_ns;
    detector->pause_ns = 0;
    detector->is_unscheduled = true;
    count_pause(detector, pause_ns);
    notify_paused(detector, pause_ns);
    paths_delayed(detector, TIME_NEVER);
    probing_end_all(detector);
    pending_drop_all(&detector->pending_reports, PENDING_FAILED);
    unanswered_drop_all(&detector->unanswered_peers);
    if (!detector->reach.is_unreachable) {
        detector->reach = (struct own_reach){0};
    }
    local_health_worsen(&detector->health, LOCAL_HEALTH_PAUSE);
    detector->recovery.due_ns = detector->now_ns + detector->settings.period_ns;
    if (pause_ns >= LONG_PAUSE_PERIODS * detector->settings.period_ns) {
        raise_version(detector, detector->version);
    }
}

bool own_has_just_resumed(const struct detector *detector) {
    const uint64_t repeat_ns = REPEATED_PAUSE_PERIODS * detector->settings.period_ns;
    const uint64_t reading_ns = LATE_MARGIN_US * NS_PER_US;
    return detector->pause_ns > 0 ||
           detector->now_ns + repeat_ns < detector->recent_pause_until_ns + reading_ns;
}

/* Past pauses say little about a node that has since run on time for a period. Successful
 * probes would take several stretched periods to restore its health, and until then it confirms no
 * suspicion, which delays the next failover in a small cluster. */
void own_recover(struct detector *detector) {
    struct pause_recovery *recovery = &detector->recovery;
    if (recovery->due_ns <= detector->now_ns) {
        recovery->due_ns = TIME_NEVER;
        if (detector->health.score > recovery->score) {
            detector->health.score = recovery->score;
        }
    }
}

void detector_suspended(struct detector *detector, uint64_t gap_ns) {
    own_step_late(detector, gap_ns);
}

void detector_strain(struct detector *detector, uint64_t lateness_ns, uint32_t inbox_permille,
                     uint64_t drops) {
    const bool is_flooded = inbox_permille >= STRAIN_INBOX_PERMILLE || drops > 0;
    bool is_strained = lateness_ns >= detector->settings.timeout_min_ns || is_flooded;
    bool is_new = detector->strained_ns == 0 ||
                  detector->now_ns - detector->strained_ns >= detector->settings.period_ns;
    paths_strained(&detector->paths, is_flooded ? TIME_NEVER : lateness_ns);
    if (is_strained && detector->recovery.due_ns != TIME_NEVER) {
        detector->recovery.due_ns = detector->now_ns + detector->settings.period_ns;
    }
    if (!is_strained || !is_new) {
        return;
    }
    detector->strained_ns = detector->now_ns;
    detector->counters.strains++;
    local_health_worsen(&detector->health, 1);
}

/* A thread can be permanently busy and still reply promptly, so a backlog counts for more than a
 * period only to the extent that recent round trips were that long. */
void detector_backlog(struct detector *detector, uint64_t backlog_ns) {
    const uint64_t period_ns = detector->settings.period_ns;
    if (backlog_ns > period_ns) {
        backlog_ns = min_of(backlog_ns, rtt_timeout_ns(&detector->rtt_of_all, period_ns,
                                                       BACKLOG_PERIODS_MAX * period_ns));
    }
    detector->backlog_ns = detector->settings.profile->has_pause_guard ? backlog_ns : 0;
}

void detector_suspected(struct detector *detector, uint64_t generation, uint32_t version) {
    /* A suspicion of an earlier generation needs no refutation. */
    if (generation != detector->generation) {
        return;
    }
    if (version < detector->version) {
        /* The version is already higher, but gossip has not received it. */
        notify_version(detector);
        return;
    }
    own_refute(detector, version < VERSION_MAX ? version : VERSION_MAX, 0);
}

void detector_generation_set(struct detector *detector, uint64_t generation) {
    if (generation == detector->generation) {
        return;
    }
    detector->generation = generation;
    detector->version = 0;
    detector->is_version_pending = false;
    if (detector->is_silent) {
        detector->is_silent = false;
        detector->pause_ns = 0;
        detector->is_unscheduled = true; /* time spent outside the cluster is not a pause */
    }
}

void detector_silence(struct detector *detector) {
    detector->is_silent = true;
    probing_end_all(detector);
}
