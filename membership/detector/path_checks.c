/* membership/detector/path_checks.c - decides that a peer is unreachable. See paths.h.
 *
 * A check is a series of pings, at least a timeout apart. Any ACK from the peer ends it, however
 * late, so it needs no sequence numbers. In a connection check, each ping also goes over a
 * stream. */
#include "membership/detector/detector_internal.h"

#include "base/clock.h"

enum {
    PINGS_BEFORE_STREAM = 2,
    /* One missed ping usually means loss or overload, and its probe is already retrying. Such a
     * check spaces its pings further apart, so that they do not add to that burst. */
    UNHURRIED_TIMEOUTS = 4,
    CONNECTION_TIMEOUTS = 12, /* two of these leave time to retransmit a SYN */
    /* The check after a wrong hint is answered, so no budget would limit a flood of those. */
    WRONG_HINTS_PER_PERIOD = 2,
    /* Streams across a broken path hang, and the probes need the others. */
    BUSY_STREAMS_MAX = DETECTOR_STREAM_PAYLOADS_MAX / 4,
    CONNECTION_STREAMS_MAX = DETECTOR_STREAM_PAYLOADS_MAX * 3 / 4
};

static const uint8_t TIMEOUTS_PER_PING[] = {[CHECK_FOR_PROBE] = UNHURRIED_TIMEOUTS,
                                            [CHECK_FOR_HINT] = 1,
                                            [CHECK_FOR_SWEEP] = 1,
                                            [CHECK_FOR_CONNECTION] = CONNECTION_TIMEOUTS};

/* These pings do not mention a suspicion, which is left to the probes. */
static const struct held NOT_HELD = {0};

bool path_ping(struct detector *detector, uint32_t slot) {
    const bool is_sent = send_ping(detector, peers_at(&detector->peers, slot),
                                   send_next_sequence(detector), &NOT_HELD);
    detector->counters.path_pings += is_sent;
    return is_sent;
}

static bool ping_by_stream(struct detector *detector, uint32_t slot, uint32_t busy_max) {
    const bool is_sent = send_busy_streams(detector) < busy_max &&
                         send_ping_by_stream(detector, peers_at(&detector->peers, slot),
                                             send_next_sequence(detector), &NOT_HELD);
    detector->counters.path_pings += is_sent;
    return is_sent;
}

bool path_ping_by_stream(struct detector *detector, uint32_t slot) {
    return ping_by_stream(detector, slot, BUSY_STREAMS_MAX);
}

bool path_is_tracked(const struct detector_peer *known) {
    return known->is_path_tracked && peers_is_probed(known->status);
}

struct path_check *path_checks_find(const struct path_checks *checks, uint32_t slot) {
    for (uint32_t i = 0; i < checks->count; i++) {
        if (checks->active[i].slot == slot) {
            return &checks->active[i];
        }
    }
    return NULL;
}

bool path_needs_check(const struct detector *detector, uint32_t slot) {
    const struct peer *peer = peers_at(&detector->peers, slot);
    return peer != NULL && path_is_tracked(peers_known(&detector->peers, peer)) &&
           (slot_flags_get(&detector->paths.unreachable, slot) & PATH_UNREACHABLE) == 0 &&
           path_checks_find(&detector->paths.checks, slot) == NULL;
}

bool path_checks_begin(struct detector *detector, uint32_t slot, enum path_check_cause cause) {
    struct path_checks *checks = &detector->paths.checks;
    const bool is_throttled = cause == CHECK_FOR_HINT &&
                              checks->hints_ns >= detector->now_ns + detector->settings.period_ns;
    struct path_check *running = path_checks_find(checks, slot);
    if (running != NULL && cause == CHECK_FOR_HINT && !is_throttled &&
        running->cause == CHECK_FOR_PROBE) {
        running->cause = CHECK_FOR_HINT;
    }
    if (is_throttled || !path_needs_check(detector, slot) ||
        !memory_grow_array(detector->memory, &checks->active, &checks->capacity, checks->count,
                           PATH_CHECKS_MAX, sizeof(*checks->active), HENGE_MEMORY_MEMBER)) {
        return false;
    }
    const uint32_t budget = path_budget_index(detector, slot);
    /* A connection check follows an answer, not a loss. */
    if (cause != CHECK_FOR_CONNECTION && !path_budget_draw(detector, budget)) {
        return false;
    }
    checks->active[checks->count++] = (struct path_check){.due_ns = detector->now_ns,
                                                          .slot = (uint16_t)slot,
                                                          .cause = (uint8_t)cause,
                                                          .budget = (uint8_t)budget};
    return true;
}

bool path_checks_end(struct detector *detector, uint32_t slot, bool is_answered) {
    struct path_checks *checks = &detector->paths.checks;
    struct path_check *check = path_checks_find(checks, slot);
    if (check == NULL) {
        return false;
    }
    /* If a ping was missed, the hint was right, and the fault has since ended. */
    if (check->cause == CHECK_FOR_HINT && check->pings <= 1) {
        checks->hints_ns = time_later(checks->hints_ns, detector->now_ns) +
                           detector->settings.period_ns / WRONG_HINTS_PER_PERIOD;
    }
    if (check->cause != CHECK_FOR_CONNECTION) {
        path_budget_refund(detector, check->budget,
                           is_answered && check->pings > 0 ? check->pings - 1U : 0);
    }
    *check = checks->active[--checks->count];
    return true;
}

static bool is_ping_due(const struct detector *detector, const struct path_check *check) {
    return check->pings < CHECK_PINGS && check->due_ns <= detector->now_ns;
}

/* Unlike a probe's timeout, this does not grow with poor local health. A distant peer gets its
 * round-trip time and a margin even if that exceeds the configured maximum. */
static uint64_t timeout_of(const struct detector *detector, const struct peer *peer) {
    const struct detector_settings *settings = &detector->settings;
    const struct rtt measured = peers_rtt(&detector->peers, peer);
    const struct rtt *rtt = measured.smoothed != 0 ? &measured : &detector->rtt_of_all;
    const uint64_t usual_ns =
        rtt_timeout_ns(rtt, settings->timeout_min_ns, settings->timeout_max_ns);
    const uint64_t queued_ns =
        path_budget_is_queued(detector, peer) ? congestion_timeout_ns(detector, peer) : 0;
    return time_later(time_later(usual_ns, queued_ns), rtt_smoothed_us(rtt) * NS_PER_US * 5 / 4);
}

static void await_reply(const struct detector *detector, struct path_check *check) {
    const struct peer *peer = peers_at(&detector->peers, check->slot);
    check->pings++;
    check->has_datagram_ack = false;
    check->due_ns =
        path_pacing_after(detector, TIMEOUTS_PER_PING[check->cause] * timeout_of(detector, peer));
}

void path_checks_pinged(struct detector *detector, uint32_t slot, bool is_by_stream) {
    struct path_check *check = path_checks_find(&detector->paths.checks, slot);
    if (check != NULL && is_by_stream) {
        check->has_tried_stream = true;
    } else if (check != NULL && check->cause != CHECK_FOR_CONNECTION &&
               is_ping_due(detector, check)) {
        await_reply(detector, check);
    }
}

void path_checks_postpone(struct path_checks *checks, uint64_t until_ns) {
    for (uint32_t i = 0; i < checks->count; i++) {
        struct path_check *check = &checks->active[i];
        check->due_ns = time_later(check->due_ns, until_ns);
    }
}

/* If only datagrams are blocked, streams complete quickly, so every check gets one. If they hang, a
 * check goes without, unless datagrams to its peer are known to prove nothing. */
static bool may_continue(struct detector *detector, struct path_check *check) {
    if (check->cause == CHECK_FOR_CONNECTION) {
        return ping_by_stream(detector, check->slot, CONNECTION_STREAMS_MAX);
    }
    if (check->pings < PINGS_BEFORE_STREAM || check->has_tried_stream) {
        return true;
    }
    /* The answers that reveal congestion are datagrams, so those are not blocked. */
    if (path_budget_is_queued(detector, peers_at(&detector->peers, check->slot))) {
        return true;
    }
    check->has_tried_stream = path_ping_by_stream(detector, check->slot);
    return check->has_tried_stream || detector->datagram_path.streamed == 0;
}

/* On a congested link, a connection that hangs is no sign of a firewall. */
static void drop_congested_connections(struct detector *detector) {
    struct path_checks *checks = &detector->paths.checks;
    for (uint32_t i = checks->count; i-- > 0;) {
        const struct path_check *check = &checks->active[i];
        if (check->cause == CHECK_FOR_CONNECTION &&
            path_budget_is_peer_congested(detector, check->slot)) {
            (void)path_checks_end(detector, check->slot, false);
        }
    }
}

void path_checks_step(struct detector *detector) {
    const struct path_checks *checks = &detector->paths.checks;
    drop_congested_connections(detector);
    for (uint32_t i = 0; i < checks->count; i++) {
        struct path_check *check = &checks->active[i];
        if (!is_ping_due(detector, check)) {
            continue;
        }
        if (may_continue(detector, check) && path_ping(detector, check->slot)) {
            await_reply(detector, check);
        } else {
            check->due_ns = detector->now_ns + detector->settings.period_ns / RETRY_DIVISOR;
        }
    }
}

bool path_checks_take_failed(struct detector *detector, uint64_t watermark_ns,
                             struct path_check *check_out) {
    struct path_checks *checks = &detector->paths.checks;
    for (uint32_t i = 0; i < checks->count; i++) {
        struct path_check *check = &checks->active[i];
        check->wants_watermark = check->pings == CHECK_PINGS && check->due_ns <= detector->now_ns;
        /* Until the watermark has passed the timeout, a reply may still be queued. */
        if (check->wants_watermark && check->due_ns <= watermark_ns) {
            *check_out = *check;
            *check = checks->active[--checks->count];
            return true;
        }
    }
    return false;
}

uint64_t path_checks_deadline(const struct detector *detector) {
    const struct path_checks *checks = &detector->paths.checks;
    const uint64_t poll_ns = detector->now_ns + detector->settings.period_ns;
    uint64_t due_ns = TIME_NEVER;
    for (uint32_t i = 0; i < checks->count; i++) {
        const struct path_check *check = &checks->active[i];
        due_ns = time_earlier(due_ns, check->wants_watermark ? poll_ns : check->due_ns);
    }
    return due_ns;
}

bool path_checks_want_watermark(const struct path_checks *checks) {
    for (uint32_t i = 0; i < checks->count; i++) {
        if (checks->active[i].wants_watermark) {
            return true;
        }
    }
    return false;
}
