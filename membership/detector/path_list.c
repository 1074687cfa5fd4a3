/* membership/detector/path_list.c - the list of unreachable peers, and its reports. See paths.h. */
#include "membership/detector/detector_internal.h"

#include "base/clock.h"

void paths_clear(struct detector *detector) {
    struct paths *paths = &detector->paths;
    slot_flags_clear(&paths->unreachable, detector->memory);
    slot_flags_clear(&paths->late_peers, detector->memory);
    memory_release(detector->memory, paths->checks.active,
                   paths->checks.capacity * sizeof(struct path_check), HENGE_MEMORY_MEMBER);
    *paths = (struct paths){0};
}

static unsigned flags_of(const struct detector *detector, uint32_t slot) {
    return slot_flags_get(&detector->paths.unreachable, slot) & ~(unsigned)PATH_UNREPORTED;
}

/* Stores and reports the flags. Without memory, the peer stays in routes until its next check. */
static void set_flags(struct detector *detector, uint32_t slot, unsigned flags) {
    struct paths *paths = &detector->paths;
    const unsigned before = flags_of(detector, slot);
    if (!slot_flags_set(&paths->unreachable, detector->memory, slot, flags | PATH_UNREPORTED)) {
        return;
    }
    paths->connections.filtered_count += (flags & PATH_FILTERED) != 0;
    paths->connections.filtered_count -= (before & PATH_FILTERED) != 0;
    const struct peer *peer = peers_at(&detector->peers, slot);
    const struct detector_report report = {
        .kind = REPORT_PATH,
        .flag = local_health_is_poor(&detector->health),
        .slot = slot,
        .number = (flags & (PATH_UNREACHABLE | PATH_BROKEN)) |
                  ((flags & PATH_REFUTED) != 0 ? PATH_BROKEN : 0U),
        .generation = peer != NULL ? peers_generation(&detector->peers, peer) : 0};
    if (notify(detector, &report)) {
        (void)slot_flags_set(&paths->unreachable, detector->memory, slot, flags);
    } else {
        paths->has_unreported = true;
    }
}

/* Iterates backward, because reporting a recovery removes its entry. */
static void retry_reports(struct detector *detector) {
    struct paths *paths = &detector->paths;
    paths->has_unreported = false;
    for (uint32_t i = paths->unreachable.count; i > 0 && !paths->has_unreported; i--) {
        const struct flagged_slot entry = paths->unreachable.entries[i - 1];
        if ((entry.flags & PATH_UNREPORTED) != 0) {
            set_flags(detector, entry.slot, flags_of(detector, entry.slot));
        }
    }
}

static void check_acked(struct detector *detector, struct path_check *check, bool is_by_stream) {
    const uint32_t slot = check->slot;
    if (check->cause == CHECK_FOR_CONNECTION && !is_by_stream) {
        check->has_datagram_ack = true;
        return;
    }
    (void)path_checks_end(detector, slot, true);
    if (!is_by_stream) {
        path_connections_follow_up(detector, slot);
    }
}

bool paths_acked(struct detector *detector, uint32_t slot, bool is_by_stream) {
    struct path_check *check = path_checks_find(&detector->paths.checks, slot);
    if (check != NULL) {
        check_acked(detector, check, is_by_stream);
        return true;
    }
    const unsigned flags = flags_of(detector, slot);
    if (flags != 0 && (is_by_stream || (flags & PATH_FILTERED) == 0)) {
        set_flags(detector, slot, 0);
        const uint32_t budget = path_budget_index(detector, slot);
        path_budget_refund(detector, budget, 0);
        path_retries_recovered(detector, budget, is_by_stream);
        if (!is_by_stream && (flags & (PATH_BROKEN | PATH_WAS_BROKEN)) != 0) {
            path_connections_doubt(&detector->paths.connections, slot);
        }
        if (!is_by_stream) {
            path_connections_follow_up(detector, slot);
        }
    }
    return flags != 0;
}

/* A sweep can overload a link, and then finds only the losses that it has caused. Restoring those
 * paths one by one would keep the link full for a time that grows with the cluster. */
void paths_congested(struct detector *detector, uint32_t budget) {
    if (!path_sweep_has_recent_finds(detector)) {
        return;
    }
    for (uint32_t i = detector->paths.unreachable.count; i > 0; i--) {
        const struct flagged_slot entry = detector->paths.unreachable.entries[i - 1];
        if ((entry.flags & (PATH_SWEPT | PATH_FILTERED)) == PATH_SWEPT &&
            path_budget_index(detector, entry.slot) == budget) {
            set_flags(detector, entry.slot, 0);
        }
    }
}

/* A forwarded ACK can arrive after its peer has died or left. Nothing would repair that path. */
static bool is_retried(const struct detector *detector, uint32_t slot) {
    return path_is_tracked(peers_known(&detector->peers, peers_at(&detector->peers, slot)));
}

static void blame_path(struct detector *detector, uint32_t slot, unsigned evidence) {
    const unsigned flags = flags_of(detector, slot);
    set_flags(detector, slot, flags | evidence);
    if ((flags & PATH_SWEPT) == 0) {
        path_sweep_begin(detector);
    }
}

void paths_reached_by_others(struct detector *detector, uint32_t slot) {
    struct path_check *check = path_checks_find(&detector->paths.checks, slot);
    const unsigned flags = flags_of(detector, slot);
    if (check != NULL) {
        check->is_reached_by_others = true;
    } else if (flags != 0 && (flags & PATH_BROKEN) == 0 && is_retried(detector, slot)) {
        blame_path(detector, slot, PATH_BROKEN);
    }
}

static bool has_broken_path(const struct paths *paths) {
    for (uint32_t i = 0; i < paths->unreachable.count; i++) {
        if ((paths->unreachable.entries[i].flags & PATH_BROKEN) != 0) {
            return true;
        }
    }
    return false;
}

static void forget(struct detector *detector, uint32_t slot, const struct detector_peer *before) {
    const unsigned flags = flags_of(detector, slot);
    (void)path_checks_end(detector, slot, false);
    if (flags != 0) {
        set_flags(detector, slot, 0);
        path_budget_refund(detector, path_budget_of_zone(detector, before), 0);
    }
    /* A restart is unlikely to have repaired the network, and a new member may be next to the
     * unreachable ones. */
    if ((flags & PATH_FILTERED) != 0) {
        (void)path_checks_begin(detector, slot, CHECK_FOR_CONNECTION);
    } else if ((flags & (PATH_BROKEN | PATH_WAS_BROKEN)) != 0 ||
               has_broken_path(&detector->paths)) {
        (void)path_checks_begin(detector, slot, CHECK_FOR_SWEEP);
    }
}

/* The peer's refutation has come through other members. Retries and sweeps have skipped it while it
 * was dead, so its path may have recovered since. After a complete partition all have, and checking
 * every peer that returns would only delay the agreement. */
static void revive(struct detector *detector, uint32_t slot) {
    path_retries_wake(detector);
    if (flags_of(detector, slot) != 0) {
        blame_path(detector, slot, PATH_REFUTED);
    } else if (has_broken_path(&detector->paths)) {
        (void)path_checks_begin(detector, slot, CHECK_FOR_SWEEP);
    }
}

void paths_peer_changed(struct detector *detector, uint32_t slot,
                        const struct detector_peer *before) {
    struct paths *paths = &detector->paths;
    const struct peer *peer = peers_at(&detector->peers, slot);
    const struct detector_peer *known = peer != NULL ? peers_known(&detector->peers, peer) : NULL;
    if (known != NULL) {
        (void)repeat_budgets_index(&paths->budgets, known->zone);
    }
    if (known != NULL && path_is_tracked(known)) {
        paths->tracked_count++;
        paths->zones[path_budget_of_zone(detector, known)].tracked_count++;
    }
    if (path_is_tracked(before)) {
        paths->tracked_count--;
        paths->zones[path_budget_of_zone(detector, before)].tracked_count--;
    }
    if (known == NULL || known->generation != before->generation) {
        (void)slot_flags_set(&paths->late_peers, detector->memory, slot, 0);
    }
    if (paths->unreachable.count == 0 && paths->checks.count == 0) {
        return;
    }
    const unsigned flags = flags_of(detector, slot);
    if (known == NULL || known->is_path_tracked != before->is_path_tracked ||
        known->name_hash != before->name_hash || known->generation != before->generation ||
        !peers_is_at(&detector->peers, peer, &before->address)) {
        forget(detector, slot, before);
    } else if (!peers_is_probed(known->status)) {
        /* It remains unreachable, in case a refutation arrives through other members. */
        (void)path_checks_end(detector, slot, false);
        const unsigned evidence = flags & (PATH_BROKEN | PATH_REFUTED);
        if (evidence != 0) {
            set_flags(detector, slot,
                      (flags & ~evidence) | ((flags & PATH_BROKEN) != 0 ? PATH_WAS_BROKEN : 0U));
        }
    } else if (!peers_is_probed(before->status)) {
        revive(detector, slot);
    } else if (known->version > before->version) {
        paths_reached_by_others(detector, slot);
    }
}

static void mark_unreachable(struct detector *detector, const struct path_check *check) {
    /* The first filtered path starts a sweep, which finds the others. */
    const bool is_filtered = check->has_datagram_ack;
    const bool is_swept = check->cause == CHECK_FOR_SWEEP ||
                          (is_filtered && detector->paths.connections.filtered_count > 0);
    set_flags(detector, check->slot,
              PATH_UNREACHABLE | (is_swept ? PATH_SWEPT : 0U) | (is_filtered ? PATH_FILTERED : 0U));
    path_retries_wake(detector);
    zone_delay_check_failed(&detector->paths.zones[check->budget].delay, detector->now_ns);
    if (is_swept) {
        path_sweep_extend(&detector->paths.sweep);
    } else if (local_health_is_poor(&detector->health)) {
        path_sweep_begin(detector);
    }
    if (check->is_reached_by_others || is_filtered) {
        paths_reached_by_others(detector, check->slot);
    }
}

void paths_step(struct detector *detector, uint64_t watermark_ns) {
    struct paths *paths = &detector->paths;
    if (paths->has_unreported) {
        retry_reports(detector);
    }
    /* Local health would not do here, because an outage of the network worsens it too. */
    paths_delayed(detector, max_of(paths->strain_us * NS_PER_US, detector->backlog_ns));
    paths->strain_us = 0;
    const uint64_t resume_ns = path_pacing_overloaded_until(detector);
    if (detector->now_ns < resume_ns) {
        path_checks_postpone(&paths->checks, resume_ns);
    }
    struct path_check failed;
    while (path_checks_take_failed(detector, watermark_ns, &failed)) {
        mark_unreachable(detector, &failed);
    }
    path_sweep_step(detector);
    path_checks_step(detector);
    path_retries_step(detector);
}

uint64_t paths_deadline(const struct detector *detector) {
    const struct paths *paths = &detector->paths;
    uint64_t due_ns = time_earlier(path_checks_deadline(detector), path_sweep_deadline(detector));
    if (paths->retries.is_active) {
        due_ns = time_earlier(due_ns, paths->retries.due_ns);
    }
    if (paths->has_unreported) {
        due_ns = time_earlier(due_ns, detector->now_ns + schedule_retry(detector));
    }
    return time_later(due_ns, detector->now_ns);
}
