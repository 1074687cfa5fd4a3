/* membership/detector/datagram_path.c - detects that this node's datagrams are blocked.
 *
 * Stream probes keep such a node alive, although it cannot gossip. Whichever direction is blocked,
 * its own probes are answered only over streams. A datagram reply from any member disproves the
 * diagnosis, so extra pings distinguish a blocked port from packet loss, and from a block at the
 * probed member.
 *
 * Such a node raises udp_blocked and pulls the table over TCP, at most every 3 periods. Its ring
 * lags, and it misses broadcasts and installed rings. Its own updates spread slowly: a member that
 * probes it and sees a different fingerprint pulls its record over TCP. Before it suspects a
 * member, it repeats the indirect probes over TCP, which takes at least another half period.
 * Otherwise one cut link would make it declare a healthy member dead. UDP may also be blocked
 * between only some members. A node therefore remembers which peers have answered it only over TCP,
 * and uses TCP as well when it asks one of them for an indirect probe, or probes one on another
 * member's behalf.
 *
 * A node without UDP could miss the restart of every member that it knows. So when an unknown
 * process pings it over TCP, it pulls the table over TCP too: from that member's old address, from
 * the next member that it probes, or from the next address that partition healing contacts. If that
 * fails, a managed topology treats it as a gray failure. */
#include "membership/detector/detector_internal.h"

#include "henge/members.h"

enum {
    BLOCKED_PROBES = 5,
    BLOCKED_PERIODS = 8,
    EXTRA_PINGS = 4,
    /* This many consecutive failed probes mean that streams do not work either. */
    FAILED_PROBES_MASK = 0x0f
};

static void ping_others(struct detector *detector, uint32_t probed_slot) {
    uint32_t slots[EXTRA_PINGS];
    uint32_t count = peers_sample_alive(&detector->peers, &detector->random, probed_slot, slots,
                                        EXTRA_PINGS - 1);
    slots[count++] = probed_slot;
    for (uint32_t i = 0; i < EXTRA_PINGS; i++) {
        (void)send_ping(detector, peers_at(&detector->peers, slots[i % count]),
                        send_next_sequence(detector), NULL);
    }
}

void datagram_path_bypassed(struct detector *detector, uint32_t slot) {
    struct datagram_path *path = &detector->datagram_path;
    /* The block may have caused that suspicion, and the next periodic probe could come too late. */
    const struct peer *suspect = peers_at(&detector->peers, path->suspected_slot);
    if (suspect != NULL && peers_known(&detector->peers, suspect)->status == HENGE_SUSPECT) {
        schedule_hint(detector, suspect, HINT_FROM_SERVICE);
    }
    if (path->is_blocked) {
        return;
    }
    (void)notify(detector, &(struct detector_report){.kind = REPORT_PEER_STREAMED, .slot = slot});
    if (path->streamed++ == 0) {
        path->since_ns = detector->now_ns;
        return;
    }
    ping_others(detector, slot);
    if (path->streamed >= BLOCKED_PROBES &&
        detector->now_ns - path->since_ns >= BLOCKED_PERIODS * detector->settings.period_ns) {
        path->is_blocked = true;
        notify_datagram_path(detector);
    }
}

void datagram_path_pinged(struct detector *detector, const struct message_header *sender) {
    const struct peer *peer = peers_find(&detector->peers, sender->source_name_hash);
    const uint64_t known = peer != NULL ? peers_generation(&detector->peers, peer) : 0;
    const bool is_known = peer != NULL && known == sender->source_generation;
    const bool reaches_none = (detector->outcomes & FAILED_PROBES_MASK) == FAILED_PROBES_MASK;
    if (is_known ? reaches_none || peers_known(&detector->peers, peer)->status != HENGE_ALIVE
                 : known < sender->source_generation) {
        const struct detector_report report = {
            .kind = REPORT_UNEXPECTED_PING,
            .flag = is_known,
            .slot = peer != NULL ? peers_slot(&detector->peers, peer) : 0,
            .number = (uint32_t)sender->source_name_hash,
            .generation = sender->source_generation};
        (void)notify(detector, &report);
    }
}

void datagram_path_reset(struct detector *detector) {
    const bool was_blocked = detector->datagram_path.is_blocked;
    detector->datagram_path = (struct datagram_path){.is_blocked = false};
    if (was_blocked) {
        notify_datagram_path(detector);
    }
}

static uint64_t bit_of(uint32_t slot) {
    return UINT64_C(1) << slot % 64;
}

void datagram_path_acked(struct detector *detector, const struct incoming *ack) {
    struct stream_peers *stream_peers = &detector->stream_peers;
    const uint64_t bit = bit_of(peers_slot(&detector->peers, ack->peer));
    if (ack->source->stream == 0) {
        stream_peers->slots &= ~bit;
    } else if (ack->message->sequence == stream_peers->sequence &&
               !path_budget_is_queued(detector, ack->peer)) {
        stream_peers->slots |= bit;
    }
}

bool datagram_path_needs_stream(const struct detector *detector, uint32_t slot) {
    return (detector->stream_peers.slots & bit_of(slot)) != 0;
}

void datagram_path_probe_failed(struct detector *detector) {
    if ((detector->outcomes & FAILED_PROBES_MASK) == FAILED_PROBES_MASK) {
        datagram_path_reset(detector);
    }
}
