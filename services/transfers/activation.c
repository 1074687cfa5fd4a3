/* services/transfers/activation.c - a joiner becomes ACTIVE only with the consent of the owners
 * that it may displace. tests/model/overlap.pml checks the rule.
 *
 * Such an owner counts in quorums until gossip tells it that the joiner is ACTIVE. If it saw
 * another join or a drain first, its quorums and the joiner's might have no member in common. So it
 * consents only if it has the joiner's next ring, and the joiner has fetched what it has offered.
 * From then on, it fetches a range that it is losing again if the next owners change (ownership.c).
 *
 * An owner that is down, hung or of a release before 0.9.0 is not asked, so it delays no join. */
#include "base/min_max.h"
#include "services/transfers/outgoing.h"

constexpr uint64_t REPEAT_NS = 250 * NS_PER_MS;
constexpr uint64_t CONSENT_LASTS_NS = 10 * NS_PER_S;

static void send_message(struct henge_transfers *transfers, const struct store_peer *peer,
                         enum store_message_kind kind, uint64_t round) {
    struct message message;
    message_start(&message, transfers, peer, kind);
    message.header.consent.placement = transfers->rings.placement;
    message.header.consent.round = round;
    message_add(&message, &(struct store_entry){});
    message_flush(&message);
}

void activation_receive(struct henge_transfers *transfers, struct store_peer *peer,
                        const struct store_header *header) {
    const uint64_t round = header->consent.round;
    if (header->kind == STORE_CONSENT) {
        peer->consent_round = max_of(peer->consent_round, round);
    } else if (has_placement(transfers, header->consent.placement) && !peer_is_owed(peer)) {
        peer->may_be_active = !peer->is_in_ring[HENGE_RING_CURRENT];
        send_message(transfers, peer, STORE_CONSENT, round);
    }
}

static bool must_consent(const struct store_peer *peer) {
    return peer->is_in_ring[HENGE_RING_CURRENT] && !peer_is_steady(peer) && peer_is_paired(peer) &&
           peer_is_readable(peer) && !peer->is_suspect && !peer->is_stalled && !peer->is_before_0_9;
}

bool activation_step(struct henge_transfers *transfers, bool is_ready) {
    struct activation *activation = &transfers->activation;
    const uint64_t now_ns = transfers->now_ns;
    /* With up to two replicas, the joiner's quorums include every owner that stays. */
    if (!is_ready || transfers->replicas <= 2) {
        *activation = (struct activation){};
        return is_ready;
    }
    if (activation->placement != transfers->rings.placement ||
        now_ns - activation->round_ns >= CONSENT_LASTS_NS) {
        *activation = (struct activation){.placement = transfers->rings.placement,
                                          .round = clock_advance(transfers),
                                          .round_ns = now_ns};
    }
    const bool is_due = now_ns >= activation->ask_ns && !transfers->progress.has_backlog;
    bool has_consent = true;
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (peer != transfers->self && must_consent(peer) &&
            peer->consent_round != activation->round) {
            has_consent = false;
            if (is_due) {
                send_message(transfers, peer, STORE_READY, activation->round);
            }
        }
    }
    activation->ask_ns = is_due ? now_ns + REPEAT_NS : activation->ask_ns;
    return has_consent;
}
