/* membership/detector/receive.c - the detector's message handlers.
 *
 * A reply goes to the address or stream that the packet came from, never to an address inside the
 * packet. */
#include "membership/detector/detector_internal.h"

#include "base/clock.h"
#include "henge/members.h"

static void contact(struct detector *detector, const struct incoming *incoming, uint32_t rtt_us) {
    const struct detector_observer *observer = &detector->observer;
    if (incoming->peer == NULL || !incoming->is_direct) {
        return;
    }
    uint32_t slot = peers_slot(&detector->peers, incoming->peer);
    detector->contact_slot = slot;
    /* The peer is alive, so cancel any failure that has not been reported yet. */
    pending_drop(&detector->pending_reports, slot, PENDING_FAILED);
    observer->on_contact(observer->context, slot, incoming->received_ns, rtt_us);
}

static uint32_t mismatches_of(const struct detector *detector,
                              const struct probe_message *message) {
    if (message->checksums == 0 || detector->ring == 0) {
        return 0;
    }
    const uint8_t bits = message->checksums ^ send_checksums(detector, message->sequence);
    return ((bits & CHECKSUM_RING) != 0 ? MISMATCH_RING : 0U) |
           ((bits & CHECKSUM_SETTINGS) != 0 ? MISMATCH_SETTINGS : 0U);
}

/* Handles a member's vitals, which may have been forwarded. Reports a generation or version above
 * the one known from gossip. */
static void learn_version(struct detector *detector, uint64_t name_hash, uint64_t generation,
                          const struct probe_message *message) {
    const struct vitals *vitals = &message->vitals;
    struct peer *peer = peers_find(&detector->peers, name_hash);
    const uint64_t known = peer != NULL ? peers_generation(&detector->peers, peer) : UINT64_MAX;
    /* Ignore unknown members, and old generations of known ones. */
    if (peer == NULL || generation < known) {
        return;
    }
    if (generation > known || vitals->version > peers_known(&detector->peers, peer)->version) {
        notify_alive(detector, peer, generation, vitals->version);
    }
    if (generation == known) {
        const struct detector_report report = {.kind = REPORT_PEER_FINGERPRINT,
                                               .slot = peers_slot(&detector->peers, peer),
                                               .number = mismatches_of(detector, message),
                                               .fingerprint = vitals->fingerprint,
                                               .time_ns = vitals->fingerprint_age_ms * NS_PER_MS};
        (void)notify(detector, &report);
    }
}

/* Reacts to the sender's view of this node's status. */
static void handle_held_status(struct detector *detector, const struct incoming *incoming) {
    const struct held *held = &incoming->message->held;
    if ((held->flags & HELD_DEAD) != 0) {
        const struct detector_report report = {
            .kind = REPORT_DECLARED_DEAD,
            .slot = incoming->peer != NULL ? peers_slot(&detector->peers, incoming->peer) : 0,
            .generation = detector->generation,
            .version = held->version};
        (void)notify(detector, &report);
    }
    if (held->flags != 0) {
        own_refute(detector, held->version, incoming->message->header.source_name_hash);
    }
}

static void answer_not_me(struct detector *detector, const struct incoming *incoming) {
    struct probe_message reply = *incoming->message;
    (void)send_answer(detector, incoming, MESSAGE_NOT_ME, &reply);
}

/* A process that gets replies only over streams cannot learn in any other way that it has been
 * forgotten, or that its restart has gone unnoticed (link_quality.c). */
static struct held held_of_sender(const struct detector *detector, const struct incoming *ping) {
    if (ping->peer != NULL) {
        return send_held(detector, ping->peer);
    }
    return ping->source->stream != 0
               ? (struct held){.flags = HELD_DEAD, .version = ping->message->vitals.version}
               : (struct held){0};
}

static void receive_ping(struct detector *detector, const struct incoming *incoming) {
    const struct probe_message *ping = incoming->message;
    contact(detector, incoming, 0);
    learn_version(detector, ping->header.source_name_hash, ping->header.source_generation, ping);
    /* The ping is for another member or another incarnation at this address. */
    if (ping->name_hash != detector->settings.name_hash ||
        ping->generation != detector->generation) {
        answer_not_me(detector, incoming);
        return;
    }
    own_pinged(detector);
    congestion_pinged(detector, incoming);
    link_quality_received(detector, incoming);
    if (incoming->source->stream != 0) {
        datagram_path_pinged(detector, &ping->header);
    }
    /* Refute first, so that the ACK carries the new version. */
    handle_held_status(detector, incoming);
    struct probe_message reply = *ping;
    reply.held = held_of_sender(detector, incoming);
    reply.was_paused = own_has_just_resumed(detector);
    reply.vitals = send_vitals(detector);
    reply.checksums = send_checksums(detector, reply.sequence);
    detector->counters.acks_sent += send_answer(detector, incoming, MESSAGE_ACK, &reply);
}

/* Finds the ping that this ACK answers; sent_ns is 0 if there is none. `probe` is the matching
 * active probe, or NULL. */
static struct late_ping ping_answered(struct detector *detector, const struct probe *probe,
                                      const struct probe_message *ack) {
    struct late_ping ping = {.is_measuring = true};
    if (probe != NULL) {
        ping.sent_ns = probe_sent_ns(probe, ack->sequence);
    }
    if (ping.sent_ns == 0) {
        (void)late_answers_take(&detector->late_answers, ack->sequence, ack->name_hash,
                                ack->generation, &ping);
    }
    return ping;
}

/* Sends another ping after a late reply, to find out whether the peer is distant or only stalled
 * briefly. */
static void measure_retry(struct detector *detector, const struct peer *peer) {
    const struct detector_peer *identity = peers_known(&detector->peers, peer);
    struct late_ping ping = {.name_hash = identity->name_hash,
                             .generation = identity->generation,
                             .sent_ns = detector->now_ns,
                             .sequence = send_next_sequence(detector),
                             .is_measuring = true};
    if (send_ping(detector, peer, ping.sequence, NULL)) {
        late_answers_expect(&detector->late_answers, &ping);
    }
}

/* Records a round-trip time. Returns the smoothed value in microseconds, or 0 if it cannot be
 * measured. */
static uint32_t measure(struct detector *detector, const struct incoming *incoming,
                        uint64_t sent_ns) {
    if (incoming->received_ns < sent_ns) {
        return 0;
    }
    const uint64_t round_trip_ns = incoming->received_ns - sent_ns;
    struct rtt rtt = peers_rtt(&detector->peers, incoming->peer);
    const uint64_t usual_ns = rtt_smoothed_us(&rtt) * NS_PER_US;
    if (usual_ns != 0 && round_trip_ns > usual_ns) {
        paths_delayed(detector, round_trip_ns - usual_ns);
    }
    rtt_measured(&rtt, round_trip_ns);
    peers_rtt_set(&detector->peers, incoming->peer, rtt);
    rtt_measured(&detector->rtt_of_all, round_trip_ns);
    if (detector->observer.on_round_trip != NULL) {
        detector->observer.on_round_trip(detector->observer.context,
                                         peers_slot(&detector->peers, incoming->peer),
                                         round_trip_ns);
    }
    const uint32_t smoothed_us = rtt_smoothed_us(&rtt);
    if (schedule_is_far(detector, incoming->peer)) {
        const struct detector_report report = {
            .kind = REPORT_PEER_FAR,
            .slot = peers_slot(&detector->peers, incoming->peer),
            .generation = peers_generation(&detector->peers, incoming->peer),
            .number = smoothed_us / 1000};
        (void)notify(detector, &report);
    }
    return smoothed_us;
}

/* Returns whether this is a direct reply that the path tracking was waiting for. */
static bool update_path(struct detector *detector, const struct incoming *incoming, bool is_own) {
    const struct peers *peers = &detector->peers;
    const struct probe_message *ack = incoming->message;
    const struct peer *target = is_own ? incoming->peer : peers_find(peers, ack->name_hash);
    if (target == NULL || peers_generation(peers, target) != ack->generation) {
        return false;
    }
    if (!is_own) {
        paths_reached_by_others(detector, peers_slot(peers, target));
        return false;
    }
    return paths_acked(detector, peers_slot(peers, target), incoming->source->stream != 0);
}

/* Handles an ACK. A reply to this node's ping is attributed to the target whatever its source
 * address, since a multihomed host may reply from any address and only the target knows the
 * sequence number. */
static void receive_ack(struct detector *detector, struct incoming *incoming) {
    const struct probe_message *ack = incoming->message;
    struct probe *probe = probing_find(detector, ack->sequence, ack->name_hash, ack->generation);
    const bool is_own = probe_is_own(ack);
    const struct late_ping ping =
        is_own ? ping_answered(detector, probe, ack) : (struct late_ping){0};
    const bool has_ping = ping.sent_ns != 0 && incoming->peer != NULL;
    uint32_t rtt_us = 0;
    if (has_ping) {
        incoming->is_direct = true;
        unanswered_drop(&detector->unanswered_peers, peers_slot(&detector->peers, incoming->peer));
        rtt_us = ping.is_measuring ? measure(detector, incoming, ping.sent_ns) : 0;
    }
    contact(detector, incoming, rtt_us);
    if (has_ping && !ping.is_measuring && detector->settings.profile->has_rtt_timeouts) {
        measure_retry(detector, incoming->peer);
    }
    if (probe != NULL || is_own) {
        learn_version(detector, ack->name_hash, ack->generation, ack);
    }
    link_quality_received(detector, incoming);
    /* The held status has no generation field, so the packet's destination generation applies. */
    if (is_own && incoming->source->destination_generation == detector->generation) {
        handle_held_status(detector, incoming);
    }
    const bool is_for_path = update_path(detector, incoming, is_own);
    if (probe != NULL) {
        probing_answered(detector, probe, ack->sequence);
    } else if (!is_own || !indirect_ack(detector, ack)) {
        detector->counters.answers_late += !is_for_path;
    }
    if (is_own && incoming->peer != NULL) {
        datagram_path_acked(detector, incoming);
        /* A round trip measures the link only if both of its ends were running. */
        const bool spans_pause = ack->was_paused || own_has_just_resumed(detector);
        if (!spans_pause && congestion_acked(detector, incoming)) {
            const uint32_t slot = peers_slot(&detector->peers, incoming->peer);
            const struct detector_report report = {.kind = REPORT_CONGESTED, .slot = slot};
            (void)notify(detector, &report);
            paths_congested(detector, path_budget_index(detector, slot));
        }
    }
}

static void receive_nack(struct detector *detector, const struct incoming *incoming) {
    contact(detector, incoming, 0);
    link_quality_received(detector, incoming);
    for (uint32_t i = 0; i < detector->probes_count; i++) {
        if (probe_nacked(&detector->probes[i], incoming->message->sequence,
                         incoming->message->header.source_name_hash)) {
            detector->counters.nacks_received++;
            return;
        }
    }
    detector->counters.answers_late++;
}

/* Handles a NOT_ME, which counts only if it comes from the address of the probed incarnation. If
 * the sender is an older incarnation of the same name, it is the same process, whose detector has
 * not yet learned of the new generation, and the probe continues. */
static void receive_not_me(struct detector *detector, const struct incoming *incoming) {
    const struct probe_message *not_me = incoming->message;
    const struct message_header *header = &not_me->header;
    const struct peers *peers = &detector->peers;
    struct peer *asked = peers_find(peers, not_me->name_hash);
    contact(detector, incoming, 0);
    if (asked == NULL || peers_generation(peers, asked) != not_me->generation ||
        !peers_is_at(peers, asked, &incoming->source->address) ||
        (header->source_name_hash == not_me->name_hash &&
         header->source_generation <= not_me->generation)) {
        detector->counters.answers_late++;
        return;
    }
    struct probe *probe =
        probing_find(detector, not_me->sequence, not_me->name_hash, not_me->generation);
    if (probe != NULL) {
        probing_answered(detector, probe, not_me->sequence);
    }
    notify_not_me(detector, asked);
}

static struct incoming incoming_of(const struct detector *detector,
                                   const struct probe_message *message,
                                   const struct packet_source *source) {
    struct incoming incoming = {.message = message, .source = source};
    incoming.received_ns = source->received_ns != 0 && source->received_ns < detector->now_ns
                               ? source->received_ns
                               : detector->now_ns;
    const struct peers *peers = &detector->peers;
    incoming.peer = peers_find(peers, message->header.source_name_hash);
    if (incoming.peer != NULL &&
        peers_generation(peers, incoming.peer) != message->header.source_generation) {
        incoming.peer = NULL;
    }
    incoming.is_direct =
        incoming.peer != NULL && peers_is_at(peers, incoming.peer, &source->address);
    return incoming;
}

void receive_message(struct detector *detector, const struct probe_message *message,
                     const struct packet_source *source) {
    struct incoming incoming = incoming_of(detector, message, source);
    paths_delayed(detector, detector->now_ns - incoming.received_ns);
    if (message->header.source_name_hash == detector->settings.name_hash) {
        detector->counters.misdirected++; /* gossip resolves name conflicts */
        return;
    }
    /* The packet is for an earlier incarnation of this node. A ping is answered with NOT_ME. */
    if (source->destination_generation != 0 &&
        source->destination_generation != detector->generation) {
        if (message->header.type == MESSAGE_PING) {
            answer_not_me(detector, &incoming);
        } else {
            detector->counters.misdirected++;
        }
        return;
    }
    /* A datagram reply proves that datagrams pass in both directions. */
    if (source->stream == 0 && message->header.type != MESSAGE_PING &&
        message->header.type != MESSAGE_PING_REQ) {
        datagram_path_reset(detector);
    }
    switch (message->header.type) {
    case MESSAGE_PING:
        receive_ping(detector, &incoming);
        break;
    case MESSAGE_ACK:
        receive_ack(detector, &incoming);
        break;
    case MESSAGE_PING_REQ:
        contact(detector, &incoming, 0);
        indirect_ping_req(detector, &incoming);
        break;
    case MESSAGE_NACK:
        receive_nack(detector, &incoming);
        break;
    case MESSAGE_NOT_ME:
        receive_not_me(detector, &incoming);
        break;
    default: /* probe_wire_get accepts no other types */
        break;
    }
}
