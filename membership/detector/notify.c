/* membership/detector/notify.c - delivers reports to the observer, and retries them until it
 * accepts them. */
#include "membership/detector/detector_internal.h"

#include "base/clock.h"
#include "base/mutant.h"

static const enum henge_memory_tag TAG = HENGE_MEMORY_MEMBER;

void pending_reports_deinit(struct pending_reports *pending_reports) {
    memory_release(pending_reports->memory, pending_reports->table,
                   pending_reports->capacity * sizeof(*pending_reports->table), TAG);
}

struct pending *pending_find(struct pending_reports *pending_reports, uint32_t slot) {
    for (uint32_t i = 0; i < pending_reports->count; i++) {
        if (pending_reports->table[i].slot == slot && pending_reports->table[i].reports != 0) {
            return &pending_reports->table[i];
        }
    }
    return NULL;
}

struct pending *pending_add(struct pending_reports *pending_reports, uint32_t slot,
                            uint8_t report) {
    struct pending *pending = pending_find(pending_reports, slot);
    if (pending == NULL) {
        if (pending_reports->count == pending_reports->capacity) {
            (void)pending_compact(pending_reports);
        }
        if (!memory_grow_array(pending_reports->memory, &pending_reports->table,
                               &pending_reports->capacity, pending_reports->count,
                               PENDING_REPORTS_MAX, sizeof(*pending), TAG)) {
            return NULL;
        }
        pending = &pending_reports->table[pending_reports->count++];
        *pending = (struct pending){.slot = (uint16_t)slot};
    }
    pending->reports |= report;
    return pending;
}

void pending_drop(struct pending_reports *pending_reports, uint32_t slot, uint8_t reports) {
    struct pending *pending = pending_find(pending_reports, slot);
    if (pending != NULL) {
        pending->reports &= (uint8_t)~reports;
    }
}

void pending_drop_all(struct pending_reports *pending_reports, uint8_t reports) {
    for (uint32_t i = 0; i < pending_reports->count; i++) {
        pending_reports->table[i].reports &= (uint8_t)~reports;
    }
}

uint32_t pending_compact(struct pending_reports *pending_reports) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < pending_reports->count; i++) {
        if (pending_reports->table[i].reports != 0) {
            pending_reports->table[kept++] = pending_reports->table[i];
        }
    }
    pending_reports->count = kept;
    return kept;
}

/* If the observer did not accept the report, schedules a retry and returns true. */
static bool must_retry(struct detector *detector, bool is_accepted) {
    if (!is_accepted) {
        detector->report_retry_ns = detector->now_ns + schedule_retry(detector);
    }
    return !is_accepted;
}

static struct detector_report report_of(const struct detector *detector, const struct peer *peer,
                                        enum report_kind kind) {
    return (struct detector_report){.kind = (uint8_t)kind,
                                    .slot = peers_slot(&detector->peers, peer),
                                    .version = peers_known(&detector->peers, peer)->version,
                                    .generation = peers_generation(&detector->peers, peer)};
}

static bool report_failed(struct detector *detector, const struct peer *peer, bool is_port_closed) {
    struct detector_report report = report_of(detector, peer, REPORT_PROBE_FAILED);
    report.is_port_closed = is_port_closed;
    report.flag = unanswered_is_unreachable(&detector->unanswered_peers, report.slot,
                                            peers_known(&detector->peers, peer)->version,
                                            detector->settings.period_ns, detector->now_ns);
    return notify(detector, &report);
}

static bool report_alive(struct detector *detector, const struct peer *peer, uint64_t generation,
                         uint32_t version) {
    struct detector_report report = report_of(detector, peer, REPORT_PEER_ALIVE);
    report.generation = generation;
    report.version = version;
    return notify(detector, &report);
}

static bool report_not_me(struct detector *detector, const struct peer *peer) {
    const struct detector_report report = report_of(detector, peer, REPORT_NOT_ME);
    return notify(detector, &report);
}

void notify_failed(struct detector *detector, const struct peer *peer, bool is_port_closed) {
    if (!MUTANT(CRASH_UNSEEN) &&
        must_retry(detector, report_failed(detector, peer, is_port_closed))) {
        (void)pending_add(&detector->pending_reports, peers_slot(&detector->peers, peer),
                          PENDING_FAILED);
    }
}

void notify_alive(struct detector *detector, const struct peer *peer, uint64_t generation,
                  uint32_t version) {
    const uint32_t slot = peers_slot(&detector->peers, peer);
    struct pending *pending = pending_find(&detector->pending_reports, slot);
    if (pending != NULL && (pending->reports & PENDING_ALIVE) != 0 &&
        (pending->alive_generation > generation ||
         (pending->alive_generation == generation && pending->alive_version >= version))) {
        return; /* a pending report is at least as recent */
    }
    pending_drop(&detector->pending_reports, slot, PENDING_ALIVE);
    if (must_retry(detector, report_alive(detector, peer, generation, version))) {
        pending = pending_add(&detector->pending_reports, slot, PENDING_ALIVE);
        if (pending != NULL) {
            pending->alive_generation = generation;
            pending->alive_version = version;
        }
    }
}

void notify_not_me(struct detector *detector, const struct peer *peer) {
    if (must_retry(detector, report_not_me(detector, peer))) {
        (void)pending_add(&detector->pending_reports, peers_slot(&detector->peers, peer),
                          PENDING_NOT_ME);
    }
}

void notify_version(struct detector *detector) {
    const struct detector_report report = {.kind = REPORT_SELF_VERSION,
                                           .generation = detector->generation,
                                           .version = detector->version};
    detector->is_version_pending = must_retry(detector, notify(detector, &report));
}

void notify_reachable(struct detector *detector) {
    const struct detector_report report = {.kind = REPORT_REACHABLE,
                                           .flag = !detector->reach.is_unreachable};
    detector->is_reach_pending = must_retry(detector, notify(detector, &report));
}

void notify_datagram_path(struct detector *detector) {
    const struct detector_report report = {.kind = REPORT_UDP_BLOCKED,
                                           .flag = detector->datagram_path.is_blocked};
    detector->is_path_pending = must_retry(detector, notify(detector, &report));
}

void notify_paused(struct detector *detector, uint64_t gap_ns) {
    gap_ns = gap_ns > detector->pause_pending_ns ? gap_ns : detector->pause_pending_ns;
    const struct detector_report report = {.kind = REPORT_PAUSED, .time_ns = gap_ns};
    detector->pause_pending_ns = must_retry(detector, notify(detector, &report)) ? gap_ns : 0;
}

static void notify_probes(struct detector *detector) {
    const uint8_t failed = (uint8_t)__builtin_popcount(detector->outcomes);
    const struct detector_report report = {.kind = REPORT_PROBES, .number = failed};
    detector->is_probes_pending =
        failed != detector->failed_reported && must_retry(detector, notify(detector, &report));
    if (!detector->is_probes_pending) {
        detector->failed_reported = failed;
    }
}

void notify_outcome(struct detector *detector, bool has_failed) {
    detector->outcomes = (uint8_t)((uint32_t)detector->outcomes << 1 | (has_failed ? 1U : 0U));
    notify_probes(detector);
}

/* A higher version is reported first, because it may refute a pending failure. */
static void retry_pending(struct detector *detector, struct pending *pending) {
    const struct peer *peer = peers_at(&detector->peers, pending->slot);
    if ((pending->reports & PENDING_ALIVE) != 0 &&
        report_alive(detector, peer, pending->alive_generation, pending->alive_version)) {
        pending->reports &= (uint8_t)~PENDING_ALIVE;
    }
    if ((pending->reports & PENDING_NOT_ME) != 0 && report_not_me(detector, peer)) {
        pending->reports &= (uint8_t)~PENDING_NOT_ME;
    }
    /* A late report does not shorten the suspicion. */
    if ((pending->reports & PENDING_FAILED) != 0 && report_failed(detector, peer, false)) {
        pending->reports &= (uint8_t)~PENDING_FAILED;
    }
}

static void retry_all(struct detector *detector) {
    struct pending_reports *pending_reports = &detector->pending_reports;
    if (detector->pause_pending_ns > 0) {
        notify_paused(detector, detector->pause_pending_ns);
    }
    if (detector->is_version_pending) {
        notify_version(detector);
    }
    if (detector->is_probes_pending) {
        notify_probes(detector);
    }
    if (detector->is_path_pending) {
        notify_datagram_path(detector);
    }
    if (detector->is_reach_pending) {
        notify_reachable(detector);
    }
    for (uint32_t i = 0; i < pending_reports->count; i++) {
        if (pending_reports->table[i].reports != 0) {
            retry_pending(detector, &pending_reports->table[i]);
        }
    }
    bool is_all_delivered = pending_compact(pending_reports) == 0 &&
                            !detector->is_version_pending && !detector->is_probes_pending &&
                            !detector->is_reach_pending && !detector->is_path_pending &&
                            detector->pause_pending_ns == 0;
    detector->report_retry_ns =
        is_all_delivered ? TIME_NEVER : detector->now_ns + schedule_retry(detector);
}

void notify_step(struct detector *detector) {
    retry_all(detector);
    if (detector->peers_due_ns <= detector->now_ns) {
        const struct detector_report report = {.kind = REPORT_PEERS_WANTED};
        detector->peers_due_ns =
            notify(detector, &report) ? TIME_NEVER : detector->now_ns + schedule_retry(detector);
    }
}
