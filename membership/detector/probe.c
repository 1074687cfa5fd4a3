/* membership/detector/probe.c - the stages of a probe, from its first ping to its result. The
 * periodic probe and verifications share the same stages, but only the former affects the period.
 *
 * A failure is reported only if this node cannot be at fault: the ping was sent, a second one was
 * sent, and all input that arrived in time has been read. Otherwise the probe is abandoned. */
#include "base/min_max.h"
#include "membership/detector/detector_internal.h"

#include "base/assert.h"
#include "base/clock.h"
#include "base/mutant.h"
#include "henge/members.h"

enum { REFUSED_TIMEOUTS = 2 }; /* an indirect reply takes two round trips */
/* A silence check has no time for a refutation, so even with shorter timeouts it must be longer
 * than the pauses of a busy host. */
#define SILENCE_TIMEOUT_MIN_NS (50 * NS_PER_MS)
#define SILENCE_CHECK_MIN_NS (6 * SILENCE_TIMEOUT_MIN_NS)

static void expect_late(struct detector *detector, const struct probe *probe) {
    if (probe->sequence_direct != 0) {
        const struct late_ping ping = {.name_hash = probe->target.name_hash,
                                       .generation = probe->target.generation,
                                       .sent_ns = probe->direct_sent_ns,
                                       .sequence = probe->sequence_direct};
        late_answers_expect(&detector->late_answers, &ping);
    }
}

/* Probe stages. */

static bool is_periodic(const struct detector *detector, const struct probe *probe) {
    return probe == &detector->probes[0];
}

/* Ends a probe before it has failed. A periodic probe that was waiting for the watermark may have
 * overrun its period. The next period then gets a new phase, so that its late start is not mistaken
 * for a pause. */
static void end_early(struct detector *detector, struct probe *probe) {
    probe->stage = PROBE_IDLE;
    if (is_periodic(detector, probe) && detector->next_period_ns <= detector->now_ns) {
        detector->is_unscheduled = true;
    }
}

static void abandon(struct detector *detector, struct probe *probe) {
    end_early(detector, probe);
    detector->counters.probes_abandoned++;
}

static void send_direct(struct detector *detector, struct probe *probe) {
    const struct peer *peer = peers_at(&detector->peers, probe->target.slot);
    const struct held held = send_held(detector, peer);
    const uint32_t sequence = send_next_sequence(detector);
    if (!send_ping(detector, peer, sequence, &held)) {
        probe->next_ns = detector->now_ns + schedule_retry(detector);
        if (probe->next_ns >= probe->end_ns) {
            local_health_worsen(&detector->health, 1);
            abandon(detector, probe);
        }
        return;
    }
    path_checks_pinged(detector, probe->target.slot, false);
    probe->stage = PROBE_DIRECT;
    probe->sequence_direct = sequence;
    probe->direct_sent_ns = detector->now_ns;
    probe->timeout_ns = schedule_direct_timeout(detector, peer);
    if (probe->is_silence_check) {
        probe->timeout_ns = max_of(probe->timeout_ns, SILENCE_TIMEOUT_MIN_NS);
        probe->end_ns = time_later(probe->end_ns, detector->now_ns + SILENCE_CHECK_MIN_NS);
    }
    probe->next_ns = detector->now_ns + probe->timeout_ns;
    if (is_periodic(detector, probe)) {
        detector->counters.probes_sent++;
    } else if (probe->is_hinted) {
        detector->counters.hinted_sent += !probe->is_silence_check;
    } else {
        detector->counters.verifications_sent++;
    }
}

void probing_begin(struct detector *detector, struct probe *probe, struct probe_target target,
                   uint64_t length_ns) {
    if (is_periodic(detector, probe)) {
        link_quality_sample(detector);
    }
    *probe = (struct probe){.stage = PROBE_UNSENT,
                            .reports_failure = probe->reports_failure,
                            .is_hinted = probe->is_hinted,
                            .is_silence_check = probe->is_silence_check,
                            .target = target,
                            .end_ns = detector->now_ns + length_ns,
                            .next_ns = detector->now_ns};
    send_direct(detector, probe);
}

static struct probe_message ping_req_of(const struct detector *detector, const struct probe *probe,
                                        uint32_t sequence, const struct held *held) {
    const uint64_t remaining_us = (probe->end_ns - detector->now_ns) / NS_PER_US;
    return (struct probe_message){
        .sequence = sequence,
        .name_hash = probe->target.name_hash,
        .generation = probe->target.generation,
        .held = *held,
        .remaining_us = remaining_us > UINT32_MAX ? UINT32_MAX : (uint32_t)remaining_us};
}

static void send_ping_reqs(struct detector *detector, struct probe *probe,
                           const struct held *held) {
    const struct peers *peers = &detector->peers;
    uint32_t slots[INDIRECT_PROBERS_MAX];
    uint32_t count = probers_choose(detector, probe->target.slot, slots);
    if (!probe->is_silence_check) { /* its probers vote, so they must be a random sample */
        count = probers_add_contact(detector, probe->target.slot, slots, count);
    }
    struct probe_message request = ping_req_of(detector, probe, send_next_sequence(detector), held);
    for (uint32_t i = 0; i < count; i++) {
        const struct detector_peer *prober = peers_known(peers, peers_at(peers, slots[i]));
        if (send_message(detector, &prober->address, prober->generation, MESSAGE_PING_REQ,
                         &request)) {
            probe->sequence_indirect = request.sequence;
            probe->probers[probe->probers_asked++] = prober->name_hash;
            if (datagram_path_needs_stream(detector, slots[i])) {
                (void)send_message_by_stream(detector, &prober->address, prober->generation,
                                             MESSAGE_PING_REQ, &request);
            }
        }
    }
}

/* Sends another direct ping alongside the indirect ones, in case the earlier pings were merely
 * lost. This is cheap compared with gossiping a suspicion and a refutation to all members.
 * Schedules a further retry if there is time for its reply. */
static void send_retry(struct detector *detector, struct probe *probe, const struct peer *peer,
                       const struct held *held) {
    const uint32_t sequence = send_next_sequence(detector);
    if (send_ping(detector, peer, sequence, held)) {
        ASSERT(probe->retries < PROBE_RETRIES_MAX);
        probe->retry_sequences[probe->retries++] = sequence;
        probe->retry_sent_ns = detector->now_ns;
        path_checks_pinged(detector, probe->target.slot, false);
    }
    if (detector->settings.profile->is_ping_repeated) {
        const uint64_t next_ns = detector->now_ns + probe->timeout_ns;
        const bool has_time =
            probe->retries < PROBE_RETRIES_MAX && next_ns + probe->timeout_ns <= probe->end_ns;
        probe->next_ns = has_time ? next_ns : probe->end_ns;
    }
}

/* A closed port corroborates the hint or suspicion that prompted the probe. Retries are then
 * pointless, but the indirect probers and the stream can still show that the target is alive. */
static bool is_corroborated(const struct detector *detector, const struct probe *probe) {
    return probe->is_refused && !is_periodic(detector, probe);
}

static void shorten_if_corroborated(const struct detector *detector, struct probe *probe) {
    if (is_corroborated(detector, probe)) {
        const uint64_t left_ns = REFUSED_TIMEOUTS * probe->timeout_ns + schedule_backlogs(detector);
        probe->end_ns = time_earlier(probe->end_ns, detector->now_ns + left_ns);
        probe->next_ns = time_earlier(probe->next_ns, probe->end_ns);
    }
}

void probing_refused(struct detector *detector, struct probe *probe) {
    probe->is_refused = true;
    if (probe->stage == PROBE_DIRECT) {
        probe->next_ns = time_earlier(probe->next_ns, detector->now_ns);
    } else if (probe->stage == PROBE_INDIRECT) {
        shorten_if_corroborated(detector, probe);
    }
}

/* Starts the indirect stage, which lasts at least one timeout even if this step is late. */
static void go_indirect(struct detector *detector, struct probe *probe) {
    const struct peer *peer = peers_at(&detector->peers, probe->target.slot);
    const struct held held = send_held(detector, peer);
    const uint64_t least_ns = detector->now_ns + probe->timeout_ns + schedule_backlogs(detector);
    probe->stage = PROBE_INDIRECT;
    probe->end_ns = probe->end_ns < least_ns ? least_ns : probe->end_ns;
    probe->next_ns = probe->end_ns;
    shorten_if_corroborated(detector, probe);
    (void)path_checks_begin(detector, probe->target.slot, CHECK_FOR_PROBE);
    send_ping_reqs(detector, probe, &held);
    send_retry(detector, probe, peer, &held);
    if (detector->settings.profile->has_stream_probe) {
        /* The last attempt goes over a stream, in case the path is losing datagrams. */
        const uint32_t sequence = send_next_sequence(detector);
        if (send_ping_by_stream(detector, peer, sequence, &held)) {
            probe->sequence_stream = sequence;
            path_checks_pinged(detector, probe->target.slot, true);
        }
    }
    detector->counters.probes_indirect += probe->probers_asked > 0;
}

/* If this node's datagrams are blocked, no indirect prober has heard of the probe, and one cut link
 * would get a healthy member suspected. The probe is then extended once, to ask the indirect
 * probers over streams. Returns true if it has been. */
static bool extend_by_streams(struct detector *detector, struct probe *probe) {
    if (detector->datagram_path.streamed == 0 || probe->is_extended || probe->probers_asked == 0) {
        return false;
    }
    const struct peers *peers = &detector->peers;
    const struct held held = send_held(detector, peers_at(peers, probe->target.slot));
    probe->is_extended = true;
    probe->stage = PROBE_INDIRECT;
    probe->end_ns = probe->next_ns =
        detector->now_ns + max_of(2 * probe->timeout_ns, detector->settings.period_ns / 2);
    if (is_periodic(detector, probe)) { /* or the next period's late start looks like a pause */
        detector->next_period_ns = time_later(detector->next_period_ns, probe->end_ns);
    }
    probe->sequence_stream = send_next_sequence(detector);
    struct probe_message request = ping_req_of(detector, probe, probe->sequence_stream, &held);
    uint32_t slots[INDIRECT_PROBERS_MAX];
    const uint32_t count = probers_choose(detector, probe->target.slot, slots);
    for (uint32_t i = 0; i < count; i++) {
        const struct detector_peer *prober = peers_known(peers, peers_at(peers, slots[i]));
        (void)send_message_by_stream(detector, &prober->address, prober->generation,
                                     MESSAGE_PING_REQ, &request);
    }
    return true;
}

/* The local health penalty for a failed probe. Lifeguard (section IV B) counts missing NACKs. */
static uint32_t cost_of_failure(const struct detector *detector, const struct probe *probe) {
    if (probe->probers_asked == 0 || !detector->settings.profile->is_nack_costly) {
        return 1;
    }
    return probe->probers_asked - (uint32_t)__builtin_popcount(probe->nacked);
}

/* Adjusts local health after a failure. This node may be at fault, with two exceptions. A single
 * NACK is a timely round trip, just like an ACK, whereas the other probers may have failed. And a
 * peer that has been unresponsive for a while is expected to fail. In that case the next period
 * starts at a random time: if the peer always refuted at the same point in the period, it could
 * never be declared dead before its refutation. */
static void adjust_health(struct detector *detector, const struct probe *probe) {
    /* The refusal shows that this node's network works, and the NACKs may not be due yet. */
    if (is_corroborated(detector, probe)) {
        return;
    }
    const bool has_round_trip = probe->nacked != 0 && !detector->settings.profile->is_nack_costly;
    const bool is_expected =
        unanswered_is_expected(&detector->unanswered_peers, probe->target.slot);
    if (!has_round_trip && !is_expected) {
        local_health_worsen(&detector->health, cost_of_failure(detector, probe));
    } else if (!probe->is_hinted) {
        local_health_improve(&detector->health);
    }
    detector->is_unscheduled |= is_expected && is_periodic(detector, probe);
}

/* Each NACK shows both that this node's network works, and that another member cannot reach the
 * target either. */
static bool is_confirmed_by_probers(const struct probe *probe) {
    return 2 * (uint32_t)__builtin_popcount(probe->nacked) > probe->probers_asked;
}

static void conclude_silence_check(struct detector *detector, struct probe *probe) {
    const struct detector_report report = {.kind = REPORT_PEER_SILENT,
                                           .slot = probe->target.slot,
                                           .version = probe->target.version,
                                           .generation = probe->target.generation,
                                           .time_ns = probe->direct_sent_ns + probe->timeout_ns};
    probe->stage = PROBE_IDLE;
    if (is_confirmed_by_probers(probe)) {
        (void)notify(detector, &report);
    }
}

static void conclude(struct detector *detector, struct probe *probe) {
    if (probe->is_silence_check) {
        conclude_silence_check(detector, probe);
        return;
    }
    if (extend_by_streams(detector, probe)) {
        return;
    }
    /* An unhealthy node's traffic stalls with every peer, so its hints need corroboration. */
    if (probe->is_hinted && !probe->reports_failure && !probe->is_refused &&
        !is_confirmed_by_probers(probe)) {
        abandon(detector, probe);
        return;
    }
    adjust_health(detector, probe);
    /* Nothing was sent after the direct ping, so this node may be at fault. */
    if (probe->probers_asked == 0 && probe->retries == 0) {
        abandon(detector, probe);
        return;
    }
    const struct probe_target *target = &probe->target;
    const struct peer *peer = peers_at(&detector->peers, target->slot);
    expect_late(detector, probe);
    if (detector->settings.profile->has_self_quarantine && !probe->is_hinted) {
        unanswered_add(&detector->unanswered_peers, target->slot, target->version,
                       detector->settings.period_ns, detector->now_ns);
    }
    probe->stage = PROBE_IDLE;
    if (is_periodic(detector, probe)) {
        detector->counters.probes_failed++;
        notify_outcome(detector, true);
        datagram_path_probe_failed(detector);
    } else if (probe->is_hinted) {
        detector->counters.hinted_failed++;
    } else {
        detector->counters.verifications_failed++;
    }
    /* A version that has risen in the meantime shows that the peer is alive. */
    if (peers_known(&detector->peers, peer)->version == target->version) {
        notify_failed(detector, peer, probe->is_refused);
        if (!probe->is_extended) {
            detector->datagram_path.suspected_slot = (uint16_t)target->slot;
        }
    }
}

static void conclude_if_drained(struct detector *detector, struct probe *probe,
                                uint64_t watermark_ns) {
    if (watermark_ns >= probe->end_ns || MUTANT(WAKES_BLIND)) {
        conclude(detector, probe);
    } else if (probe->stage != PROBE_WAITING || probe->next_ns <= detector->now_ns) {
        probe->stage = PROBE_WAITING;
        probe->next_ns = detector->now_ns + detector->settings.period_ns;
    }
}

/* A backlog that started after the ping was sent delays its reply, and would delay indirect replies
 * too. The probe therefore waits for twice the backlog before it asks the indirect probers. */
static bool is_deferred(const struct detector *detector, struct probe *probe) {
    uint64_t until_ns = probe->direct_sent_ns + schedule_backlogs(detector);
    if (probe->is_refused || detector->backlog_ns < probe->timeout_ns ||
        until_ns <= detector->now_ns) {
        return false;
    }
    probe->next_ns = until_ns;
    return true;
}

static void advance(struct detector *detector, struct probe *probe, uint64_t watermark_ns) {
    const bool is_due = probe->next_ns <= detector->now_ns;
    /* Whatever has delayed this thread may have stalled the target too. */
    if (probe->is_silence_check && probe->stage >= PROBE_DIRECT &&
        detector->now_ns > probe->next_ns + probe->timeout_ns) {
        probe->stage = PROBE_IDLE;
    }
    switch (probe->stage) {
    case PROBE_IDLE:
    case PROBE_ASKED:
        break;
    case PROBE_UNSENT:
        if (is_due) {
            send_direct(detector, probe);
        }
        break;
    case PROBE_DIRECT:
        if (is_due && MUTANT(MISSED_PING_KILLS)) {
            notify_failed(detector, peers_at(&detector->peers, probe->target.slot), false);
        }
        if (is_due && !is_deferred(detector, probe)) {
            go_indirect(detector, probe);
        }
        break;
    case PROBE_INDIRECT:
        if (is_due && detector->now_ns < probe->end_ns) {
            const struct peer *peer = peers_at(&detector->peers, probe->target.slot);
            const struct held held = send_held(detector, peer);
            send_retry(detector, probe, peer, &held);
        } else if (is_due) {
            conclude_if_drained(detector, probe, watermark_ns);
        }
        break;
    case PROBE_WAITING:
        conclude_if_drained(detector, probe, watermark_ns);
        break;
    }
}

void probing_step(struct detector *detector, uint64_t watermark_ns) {
    for (uint32_t i = 0; i < detector->probes_count; i++) {
        advance(detector, &detector->probes[i], watermark_ns);
    }
}

/* Replies. */

uint64_t probe_sent_ns(const struct probe *probe, uint32_t sequence) {
    /* A silence check tends to coincide with a stall, so it would be a biased sample. */
    if (sequence == 0 || probe->is_silence_check) {
        return 0;
    }
    if (sequence == probe->sequence_direct) {
        return probe->direct_sent_ns;
    }
    bool is_last = probe->retries > 0 && sequence == probe->retry_sequences[probe->retries - 1];
    return is_last ? probe->retry_sent_ns : 0;
}

bool probe_nacked(struct probe *probe, uint32_t sequence, uint64_t prober_name_hash) {
    if (probe->stage <= PROBE_ASKED || sequence == 0 || sequence != probe->sequence_indirect) {
        return false;
    }
    for (uint32_t i = 0; i < probe->probers_asked; i++) {
        if (probe->probers[i] == prober_name_hash && (probe->nacked & (1U << i)) == 0) {
            probe->nacked |= 1U << i;
            return true;
        }
    }
    return false;
}

void probing_answered(struct detector *detector, struct probe *probe, uint32_t sequence) {
    if (probe->is_silence_check) {
        probe->stage = PROBE_IDLE;
        return;
    }
    if (probe_sent_ns(probe, sequence) == 0) {
        expect_late(detector, probe);
        detector->stream_peers.sequence = probe->sequence_stream;
    }
    unanswered_drop(&detector->unanswered_peers, probe->target.slot);
    end_early(detector, probe);
    /* A reply that arrived only over the stream says nothing about this node's health. */
    if (sequence == probe->sequence_stream) {
        detector->counters.probes_streamed++;
        if (!probe->is_extended) { /* otherwise only an indirect prober has reached the target */
            datagram_path_bypassed(detector, probe->target.slot);
        }
    } else if (!probe->is_hinted) {
        local_health_improve(&detector->health);
    }
    if (is_periodic(detector, probe)) {
        notify_outcome(detector, false);
    }
}

static bool has_sent(const struct probe *probe, uint32_t sequence) {
    bool has_sent = sequence == probe->sequence_direct || sequence == probe->sequence_indirect ||
                    sequence == probe->sequence_stream;
    for (uint32_t i = 0; i < probe->retries; i++) {
        has_sent |= sequence == probe->retry_sequences[i];
    }
    return has_sent && sequence != 0;
}

struct probe *probing_find(struct detector *detector, uint32_t sequence, uint64_t name_hash,
                           uint64_t generation) {
    for (uint32_t i = 0; i < detector->probes_count; i++) {
        struct probe *probe = &detector->probes[i];
        if (probe->stage > PROBE_ASKED && probe->target.name_hash == name_hash &&
            probe->target.generation == generation && has_sent(probe, sequence)) {
            return probe;
        }
    }
    return NULL;
}

/* Operations on all probes. */

bool probing_is_active(const struct detector *detector, uint32_t slot) {
    for (uint32_t i = 0; i < detector->probes_count; i++) {
        const struct probe *probe = &detector->probes[i];
        if (probe->stage != PROBE_IDLE && probe->target.slot == slot && !probe->is_silence_check) {
            return true;
        }
    }
    return false;
}

void probing_abandon(struct detector *detector, uint32_t slot) {
    for (uint32_t i = 0; i < detector->probes_count; i++) {
        if (detector->probes[i].stage != PROBE_IDLE && detector->probes[i].target.slot == slot) {
            abandon(detector, &detector->probes[i]);
        }
    }
}

void probing_end_all(struct detector *detector) {
    for (uint32_t i = 0; i < detector->probes_count; i++) {
        detector->probes[i].stage = PROBE_IDLE;
    }
}

uint64_t probing_deadline(const struct detector *detector) {
    uint64_t earliest = TIME_NEVER;
    for (uint32_t i = 0; i < detector->probes_count; i++) {
        const struct probe *probe = &detector->probes[i];
        earliest =
            time_earlier(earliest, probe->stage <= PROBE_ASKED ? TIME_NEVER : probe->next_ns);
    }
    return earliest;
}

bool probing_grow(struct detector *detector) {
    return memory_grow_array(detector->memory, &detector->probes, &detector->probes_count,
                             detector->probes_count, PROBES_MAX, sizeof(struct probe),
                             HENGE_MEMORY_MEMBER);
}
