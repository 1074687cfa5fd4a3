/* membership/detector/schedule.c - when probes start, and their timeouts.
 *
 * One probe starts in each period that is not skipped. A verification starts as soon as gossip
 * requests it, so several members probe a suspect within a few round trips, whereas SWIM needs a
 * pass through the member list. */
#include "membership/detector/detector.h"
#include "membership/detector/detector_internal.h"

#include "base/clock.h"
#include "henge/members.h"

enum {
    STEADY_DIVISOR = 8, /* an RTT is steady if its deviation is below 1/8 of its mean */
    /* The length of the indirect stage, in direct timeouts. Indirect probers send their NACKs after
     * 4/5 of it, which leaves the last fifth for delivery. */
    INDIRECT_TIMEOUTS = 5,
    PROBE_PINGS = 12 /* about what a failed probe costs, with its indirect probes and its stream */
};

/* The probe period, scaled by local health. */
static uint64_t probe_period(const struct detector *detector) {
    return local_health_scale(&detector->health, detector->settings.period_ns);
}

/* The interval between periodic probes, for a period of this length. */
static uint64_t probe_interval(const struct detector *detector, uint64_t period_ns) {
    return period_ns * (1 + (uint64_t)detector->settings.skipped_periods);
}

uint64_t schedule_backlogs(const struct detector *detector) {
    return 2 * detector->backlog_ns;
}

uint64_t schedule_retry(const struct detector *detector) {
    uint64_t retry_ns = detector->settings.period_ns / RETRY_DIVISOR;
    return retry_ns > 0 ? retry_ns : 1;
}

/* A peer's round-trip estimate, or the estimate across all peers if it has not been measured. */
static struct rtt rtt_of(const struct detector *detector, const struct peer *peer) {
    const struct rtt rtt = peers_rtt(&detector->peers, peer);
    return rtt.smoothed != 0 ? rtt : detector->rtt_of_all;
}

/* The smoothed round-trip time plus a 25% margin, or 0 if it has not been measured. */
static uint64_t round_trip(const struct detector *detector, const struct peer *peer) {
    const struct rtt rtt = rtt_of(detector, peer);
    uint64_t smoothed_ns = rtt_smoothed_us(&rtt) * NS_PER_US;
    return smoothed_ns + smoothed_ns / 4;
}

/* The maximum direct timeout that the settings allow. */
static uint64_t longest_timeout(const struct detector_settings *settings) {
    uint64_t half_ns = settings->period_ns / 2;
    return settings->timeout_max_ns < half_ns ? settings->timeout_max_ns : half_ns;
}

static bool is_far(const struct detector *detector, const struct peer *peer) {
    const struct detector_settings *settings = &detector->settings;
    return settings->profile->has_rtt_timeouts &&
           round_trip(detector, peer) > longest_timeout(settings);
}

/* Only steady round-trip times count. A few outliers during a load spike are no reason to change
 * the settings. */
bool schedule_is_far(const struct detector *detector, const struct peer *peer) {
    const struct rtt rtt = peers_rtt(&detector->peers, peer);
    uint64_t smoothed_ns = rtt_smoothed_us(&rtt) * NS_PER_US;
    uint64_t deviation_ns = rtt_deviation_us(&rtt) * NS_PER_US;
    return deviation_ns * STEADY_DIVISOR < smoothed_ns &&
           2 * smoothed_ns > longest_timeout(&detector->settings);
}

/* A peer that is more distant than the settings allow for gets the timeout that it needs, up to
 * FAR_PERIODS. Otherwise every probe of it would fail. */
static uint64_t far_timeout(const struct detector *detector, const struct peer *peer) {
    uint64_t timeout_ns = round_trip(detector, peer);
    uint64_t longest_ns = FAR_PERIODS * detector->settings.period_ns;
    timeout_ns = timeout_ns < longest_ns ? timeout_ns : longest_ns;
    return local_health_scale(&detector->health, timeout_ns) + schedule_backlogs(detector);
}

/* At most half of the period, because the indirect stage needs the other half. */
static uint64_t usual_timeout(const struct detector *detector, const struct peer *peer) {
    const struct detector_settings *settings = &detector->settings;
    if (is_far(detector, peer)) {
        return far_timeout(detector, peer);
    }
    const struct rtt rtt = rtt_of(detector, peer);
    uint64_t timeout_ns =
        settings->profile->has_rtt_timeouts
            ? rtt_timeout_ns(&rtt, settings->timeout_min_ns, settings->timeout_max_ns)
            : settings->timeout_max_ns;
    timeout_ns = time_later(timeout_ns, congestion_timeout_ns(detector, peer));
    uint64_t half_ns = probe_period(detector) / 2;
    timeout_ns = local_health_scale(&detector->health, timeout_ns) + schedule_backlogs(detector);
    return timeout_ns < half_ns ? timeout_ns : half_ns;
}

static uint64_t answer_timeout(const struct detector *detector, const struct peer *peer) {
    return time_later(usual_timeout(detector, peer), congestion_timeout_ns(detector, peer));
}

/* A link that may be thin gets fewer retries, but the probe is no longer for that. */
uint64_t schedule_direct_timeout(const struct detector *detector, const struct peer *peer) {
    return time_later(answer_timeout(detector, peer), congestion_retry_ns(detector, peer));
}

/* The duration of a probe. In SWIM it is the whole period, but with known round-trip times a probe
 * can end after a few of them: a later reply is unlikely, and the suspect still has time to
 * refute. */
static uint64_t probe_length(const struct detector *detector, const struct peer *peer) {
    uint64_t period_ns = probe_period(detector);
    if (!detector->settings.profile->has_rtt_timeouts) {
        return period_ns;
    }
    uint64_t timeout_ns = schedule_direct_timeout(detector, peer);
    uint64_t length_ns =
        time_later(2 * timeout_ns, (1 + INDIRECT_TIMEOUTS) * answer_timeout(detector, peer));
    /* The indirect stage must leave time for a reply, even from a distant peer. */
    uint64_t longest_ns = 2 * timeout_ns > period_ns ? 2 * timeout_ns : period_ns;
    /* Congestion delays or loses many pings, so the probe needs all of its retries. Poor local
     * health does not multiply this, or a link that then fails would be noticed too late. */
    if (path_budget_is_queued(detector, peer)) {
        longest_ns =
            time_later(longest_ns, (1 + INDIRECT_TIMEOUTS) * congestion_timeout_ns(detector, peer));
    }
    return length_ns < longest_ns ? length_ns : longest_ns;
}

/* If this node's datagrams are blocked, the member may be reachable only through an indirect
 * prober. Its refutation then arrives with the next pull of the table. */
static void ping_dead_indirectly(struct detector *detector, const struct peer *peer) {
    const struct peers *peers = &detector->peers;
    uint32_t slot;
    if (peers_sample_alive(peers, &detector->random, peers_slot(peers, peer), &slot, 1) == 0) {
        return;
    }
    const struct detector_peer *target = peers_known(peers, peer);
    const struct detector_peer *prober = peers_known(peers, peers_at(peers, slot));
    struct probe_message request = {.sequence = send_next_sequence(detector),
                                    .name_hash = target->name_hash,
                                    .generation = target->generation,
                                    .held = send_held(detector, peer),
                                    .remaining_us =
                                        (uint32_t)(detector->settings.period_ns / NS_PER_US)};
    (void)send_message_by_stream(detector, &prober->address, prober->generation, MESSAGE_PING_REQ,
                                 &request);
}

/* Pings a DEAD member, so that it learns of its death and refutes it if it is alive. Nothing
 * changes if it does not reply. */
static void ping_dead(struct detector *detector) {
    if (detector->periods_to_dead > 1) {
        detector->periods_to_dead--;
        return;
    }
    uint32_t slot = rotation_next(&detector->peers.dead, &detector->random);
    detector->periods_to_dead = DEAD_PERIODS;
    if (slot == ROTATION_NONE) {
        return;
    }
    const struct peer *peer = peers_at(&detector->peers, slot);
    (void)send_ping(detector, peer, send_next_sequence(detector), NULL);
    if (detector->datagram_path.is_blocked) {
        ping_dead_indirectly(detector, peer);
    }
}

static struct probe_target target_of(const struct detector *detector, const struct peer *peer) {
    const struct detector_peer *identity = peers_known(&detector->peers, peer);
    return (struct probe_target){.slot = peers_slot(&detector->peers, peer),
                                 .version = identity->version,
                                 .name_hash = identity->name_hash,
                                 .generation = identity->generation};
}

static void begin_period(struct detector *detector) {
    struct peers *peers = &detector->peers;
    if (peers->probed.count == 0) {
        /* At most DEAD peers remain, so skip the periods between their pings. */
        detector->periods_to_dead = 1;
        ping_dead(detector);
        detector->next_period_ns =
            peers->dead.count == 0 ? TIME_NEVER
                                   : detector->now_ns + DEAD_PERIODS * detector->settings.period_ns;
        return;
    }
    own_announce(detector, false);
    const uint32_t slot = path_targets_next(detector);
    const struct peer *peer = peers_at(peers, slot);
    const struct probe_target target = target_of(detector, peer);
    const uint64_t length_ns = probe_length(detector, peer);
    detector->next_period_ns = detector->now_ns + probe_interval(detector, probe_period(detector));
    congestion_probed(detector, peer);
    probing_begin(detector, &detector->probes[0], target, length_ns);
    ping_dead(detector);
}

/* Chooses a random phase, so that nodes that started or resumed together do not probe in
 * lockstep. */
static void pick_phase(struct detector *detector) {
    detector->is_unscheduled = false;
    const uint64_t interval_ns = probe_interval(detector, detector->settings.period_ns);
    detector->next_period_ns = detector->now_ns + random_below(&detector->random, interval_ns);
}

/* Returns an idle verification probe, or NULL if all are in use. */
static struct probe *free_verification(struct detector *detector) {
    uint32_t count = detector->probes_count;
    for (uint32_t i = 1; i < count; i++) {
        if (detector->probes[i].stage == PROBE_IDLE) {
            return &detector->probes[i];
        }
    }
    return probing_grow(detector) ? &detector->probes[count] : NULL;
}

void detector_verify(struct detector *detector, uint32_t slot, uint64_t generation,
                     uint32_t version, bool reports_failure) {
    const struct peer *peer = peers_at(&detector->peers, slot);
    bool is_wanted = peer != NULL && peers_is_probed(peers_known(&detector->peers, peer)->status) &&
                     peers_generation(&detector->peers, peer) == generation &&
                     peers_known(&detector->peers, peer)->version <= version &&
                     !probing_is_active(detector, slot);
    struct probe *free = is_wanted ? free_verification(detector) : NULL;
    if (free == NULL) {
        detector->counters.verifications_dropped++;
        return;
    }
    *free = (struct probe){.stage = PROBE_ASKED,
                           .reports_failure = reports_failure,
                           .target = target_of(detector, peer)};
    free->target.version = version;
}

/* Returns NULL if this peer, or too many others, have just been probed on a hint. A repeated hint
 * never gets the last entry, so that persistent false hints cannot mask a new failure. */
static struct recent_hint *hint_entry(struct detector *detector, enum hint_source source,
                                      uint64_t name_hash, bool is_repeated) {
    struct recent_hint *unused = NULL;
    uint32_t unused_count = 0;
    struct recent_hint *recent = detector->hints[source];
    for (struct recent_hint *hint = recent; hint < recent + HINTED_PEERS_MAX; hint++) {
        if (hint->until_ns <= detector->now_ns) {
            unused = hint;
            unused_count++;
        } else if (hint->name_hash == name_hash) {
            return NULL;
        }
    }
    return is_repeated && unused_count == 1 ? NULL : unused;
}

/* Returns the peer's entry, or else the oldest. */
static struct recent_hint *history_entry(struct detector *detector, uint64_t name_hash) {
    struct recent_hint *oldest = detector->hint_history;
    for (uint32_t i = 0; i < HINT_HISTORY_MAX; i++) {
        struct recent_hint *entry = &detector->hint_history[i];
        if (entry->name_hash == name_hash) {
            return entry;
        }
        oldest = entry->until_ns < oldest->until_ns ? entry : oldest;
    }
    return oldest;
}

static uint32_t verifications_in_use(const struct detector *detector) {
    uint32_t count = 0;
    for (uint32_t i = 1; i < detector->probes_count; i++) {
        count += detector->probes[i].stage != PROBE_IDLE;
    }
    return count;
}

/* An application keeps failing to reach a suspect, which routes already avoid, so those hints must
 * not use up its rate limit. It also leaves half of the probes to gossip and the services. */
static bool accepts_hint(const struct detector *detector, const struct peer *peer,
                         enum hint_source source) {
    const uint8_t status = peers_known(&detector->peers, peer)->status;
    if (source == HINT_FROM_APPLICATION) {
        return status == HENGE_ALIVE && verifications_in_use(detector) < VERIFICATIONS_MAX / 2;
    }
    return peers_is_probed(status);
}

/* Returns whether it has started a probe. */
static bool probe_on_hint(struct detector *detector, const struct peer *peer,
                          enum hint_source source, bool is_repeated) {
    const struct probe_target target = target_of(detector, peer);
    struct recent_hint *hint = hint_entry(detector, source, target.name_hash, is_repeated);
    if (hint == NULL || !accepts_hint(detector, peer, source) ||
        probing_is_active(detector, target.slot)) {
        return false;
    }
    struct probe *probe = free_verification(detector);
    if (probe != NULL) {
        *probe = (struct probe){.stage = PROBE_ASKED, .is_hinted = true, .target = target};
        *hint = (struct recent_hint){.name_hash = target.name_hash,
                                     .until_ns = detector->now_ns + probe_period(detector) / 2};
    }
    return probe != NULL;
}

void schedule_hint(struct detector *detector, const struct peer *peer, enum hint_source source) {
    /* The services pace their own hints, so they need no history. */
    if (source == HINT_FROM_SERVICE) {
        (void)probe_on_hint(detector, peer, source, false);
        return;
    }
    const uint64_t name_hash = target_of(detector, peer).name_hash;
    struct recent_hint *past = history_entry(detector, name_hash);
    const bool is_repeated = past->name_hash == name_hash && past->until_ns > detector->now_ns;
    if (probe_on_hint(detector, peer, source, is_repeated) || is_repeated) {
        past->name_hash = name_hash;
        past->until_ns = detector->now_ns + HINT_HISTORY_PERIODS * probe_period(detector);
    }
}

void schedule_silence_check(struct detector *detector, const struct peer *peer) {
    const struct probe_target target = target_of(detector, peer);
    uint32_t checks = 0;
    for (uint32_t i = 1; i < detector->probes_count; i++) {
        const struct probe *other = &detector->probes[i];
        if (other->stage != PROBE_IDLE && other->is_silence_check) {
            checks += other->target.slot == target.slot ? SILENCE_CHECKS_MAX : 1;
        }
    }
    /* A peer that has never been measured may be more distant than the timeout allows for. */
    if (checks >= SILENCE_CHECKS_MAX || local_health_is_poor(&detector->health) ||
        !peers_is_probed(peers_known(&detector->peers, peer)->status) ||
        peers_rtt(&detector->peers, peer).smoothed == 0) {
        return;
    }
    struct probe *probe = free_verification(detector);
    if (probe != NULL) {
        *probe = (struct probe){
            .stage = PROBE_ASKED, .is_hinted = true, .is_silence_check = true, .target = target};
    }
}

/* In poor local health, a hinted probe relies on its indirect probers, which need no extra time. */
static uint64_t verification_length(const struct detector *detector, const struct peer *peer) {
    const uint64_t length_ns = probe_length(detector, peer);
    if (!local_health_is_poor(&detector->health)) {
        return length_ns;
    }
    return schedule_direct_timeout(detector, peer) + length_ns / (1 + detector->health.score);
}

static void begin_verification(struct detector *detector, struct probe *probe) {
    const struct peer *peer = peers_at(&detector->peers, probe->target.slot);
    const bool is_refuted = peers_known(&detector->peers, peer)->version > probe->target.version;
    const bool is_healthy = !local_health_is_poor(&detector->health);
    const bool is_probe = (is_healthy && probe->reports_failure) || probe->is_hinted;
    const bool is_urgent = probe->reports_failure && path_budget_is_exempt(detector);
    const bool is_sent =
        !is_refuted &&
        (is_urgent || path_budget_allows(detector, peer, is_probe ? PROBE_PINGS : 1));
    if (is_probe && is_sent) {
        probe->reports_failure = is_healthy;
        probing_begin(detector, probe, probe->target, verification_length(detector, peer));
        return;
    }
    detector->counters.verifications_dropped += probe->reports_failure;
    probe->stage = PROBE_IDLE;
    /* A single ping may still show that the suspect is alive, but a timeout is not reported. */
    if (is_sent) {
        (void)send_ping(detector, peer, send_next_sequence(detector), NULL);
    }
}

bool schedule_is_verification_due(const struct detector *detector) {
    for (uint32_t i = 1; i < detector->probes_count; i++) {
        if (detector->probes[i].stage == PROBE_ASKED) {
            return true;
        }
    }
    return false;
}

uint64_t schedule_deadline(const struct detector *detector) {
    const struct peers *peers = &detector->peers;
    if (detector->is_unscheduled) {
        return peers->probed.count + peers->dead.count > 0 ? detector->now_ns : TIME_NEVER;
    }
    return detector->probes[0].stage == PROBE_IDLE ? detector->next_period_ns : TIME_NEVER;
}

void schedule_step(struct detector *detector) {
    const struct peers *peers = &detector->peers;
    if (detector->is_unscheduled && peers->probed.count + peers->dead.count > 0) {
        pick_phase(detector);
    }
    if (detector->probes[0].stage == PROBE_IDLE && detector->next_period_ns <= detector->now_ns) {
        begin_period(detector);
    }
    for (uint32_t i = 1; i < detector->probes_count; i++) {
        if (detector->probes[i].stage == PROBE_ASKED) {
            begin_verification(detector, &detector->probes[i]);
        }
    }
}
