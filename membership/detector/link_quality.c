/* membership/detector/link_quality.c - judges this node's own link by how its last periodic probes
 * were answered. A probe succeeds on any reply, which hides two faults.
 *
 * Packet loss. Most probes succeed only on a retry, through an indirect prober or over a stream.
 * Among thousands of nodes with moderate loss, some node always has such a streak by chance. So the
 * lost round trips must also pass a sequential test (Page, Biometrika 41, 1954), which weighs a
 * loss of 40% in each direction against one of 10%.
 *
 * A death that this node would not hear of. If a firewall passes only its outgoing connections, its
 * probes succeed while the others suspect it and declare it dead. Their ACKs over streams say so. A
 * refutation would bring the node back into their rings until they declare it dead again, so it is
 * *shut out*: it refutes nothing until one of them reaches it. A single such node also sees that it
 * gets no pings (reachability.h), but several behind one firewall keep pinging each other.
 *
 * The findings move no key, but a node that is shut out has no majority. Detector thread only. */
#include "membership/detector/detector_internal.h"

#include "base/min_max.h"
#include <string.h>

/* The weights are the log-likelihood ratios of a lost and a completed round trip, in units of 0.4.
 * At 10% loss, the sum reaches EVIDENCE_ENOUGH less than once in 10^8 round trips, and at 40% after
 * about 40. */
enum { WEIGHT_LOST = 3, WEIGHT_ANSWERED = 2, EVIDENCE_ENOUGH = 46, EVIDENCE_MAX = 70 };

/* Under heavy loss, a healthy node gets an occasional reply of that kind too. */
enum { REJECTIONS_MIN = 4 };

/* The low bits stand for the first ping and its retries, in that order. */
enum reply {
    REPLY_DIRECT = (1 << (1 + PROBE_RETRIES_MAX)) - 1,
    REPLY_FORWARDED = REPLY_DIRECT + 1,
    REPLY_STREAM = REPLY_FORWARDED << 1,
    REPLY_SUSPECT = REPLY_STREAM << 1, /* the held status of the reply over the stream */
    REPLY_DEAD = REPLY_SUSPECT << 1
};

enum outcome {
    OUTCOME_NONE = 0,
    OUTCOME_PROMPT, /* the first ping was answered */
    OUTCOME_FAILED,
    OUTCOME_RETRIED, /* this and the following ones have lost a ping */
    OUTCOME_STREAMED,
    OUTCOME_SUSPECT, /* streamed, by a peer that suspects this node */
    OUTCOME_DEAD     /* streamed, by a peer that considers this node dead */
};

/* The peer has answered only over a stream, and does not consider this node ALIVE. */
static bool is_rejection(uint8_t outcome) {
    return outcome >= OUTCOME_SUSPECT;
}

static void forget_rejections(struct link_quality *link) {
    link->replies &= (uint16_t) ~(REPLY_SUSPECT | REPLY_DEAD);
    for (uint32_t i = 0; i < LINK_SAMPLES; i++) {
        if (is_rejection(link->samples[i].outcome)) {
            link->samples[i].outcome = OUTCOME_STREAMED;
        }
    }
}

/* Gossip passes on each suspicion only once, so a refutation that was withheld is due now. */
static void end_shutout(struct detector *detector) {
    detector->link = (struct link_quality){.generation = detector->generation,
                                           .reported = detector->link.reported};
    own_refute(detector, detector->version, 0);
}

/* If the observer's queue is full, the next sample retries. */
static void report(struct detector *detector) {
    struct link_quality *link = &detector->link;
    const struct detector_report report = {.kind = REPORT_LINK, .number = link->findings};
    if (link->findings != link->reported && notify(detector, &report)) {
        link->reported = link->findings;
    }
}

/* Replies. */

static unsigned reply_of(const struct detector *detector, const struct incoming *incoming) {
    const struct probe *probe = &detector->probes[0];
    const struct probe_message *ack = incoming->message;
    if (ack->sequence == 0 || ack->name_hash != probe->target.name_hash) {
        return 0;
    }
    if (ack->header.source_name_hash != ack->name_hash) {
        return ack->sequence == probe->sequence_indirect || ack->sequence == probe->sequence_stream
                   ? REPLY_FORWARDED
                   : 0;
    }
    if (ack->sequence == probe->sequence_stream) {
        return REPLY_STREAM | ((ack->held.flags & HELD_SUSPECT) != 0 ? REPLY_SUSPECT : 0U) |
               ((ack->held.flags & HELD_DEAD) != 0 ? REPLY_DEAD : 0U);
    }
    for (uint32_t i = 0; i < probe->retries; i++) {
        if (ack->sequence == probe->retry_sequences[i]) {
            return 2U << i;
        }
    }
    return ack->sequence == probe->sequence_direct;
}

/* True if the message shows that a member beyond the firewall reaches this node. Its held status
 * would not show that, since the members on this side learn of the death too. */
static bool is_from_outside(const struct detector *detector, const struct incoming *incoming) {
    if (incoming->peer == NULL) {
        return false;
    }
    const uint32_t slot = peers_slot(&detector->peers, incoming->peer);
    /* A member on this side pings by datagram just before it tries a stream. */
    if (incoming->source->stream != 0) {
        const bool follows_datagram =
            slot == detector->link.pinger_slot &&
            detector->now_ns - detector->link.pinged_ns < 2 * detector->settings.period_ns;
        return incoming->message->header.type == MESSAGE_PING && !follows_datagram;
    }
    bool has_rejected = false, was_prompt = false;
    for (uint32_t i = 0; i < LINK_SAMPLES; i++) {
        const struct link_sample *sample = &detector->link.samples[i];
        has_rejected |= sample->slot == slot && is_rejection(sample->outcome);
        was_prompt |= sample->slot == slot && sample->outcome == OUTCOME_PROMPT;
    }
    return has_rejected && !was_prompt;
}

static unsigned prober_of(const struct probe *probe, const struct incoming *incoming) {
    const struct probe_message *reply = incoming->message;
    if (reply->sequence != probe->sequence_indirect || incoming->source->stream != 0) {
        return 0;
    }
    for (uint32_t i = 0; i < probe->probers_asked; i++) {
        if (probe->probers[i] == reply->header.source_name_hash) {
            return 1U << i;
        }
    }
    return 0;
}

void link_quality_received(struct detector *detector, const struct incoming *incoming) {
    struct link_quality *link = &detector->link;
    const uint8_t type = incoming->message->header.type;
    if (is_from_outside(detector, incoming)) {
        forget_rejections(link);
        if (link->is_shut_out) {
            end_shutout(detector);
            report(detector);
        }
    }
    if (type == MESSAGE_PING) {
        if (incoming->source->stream == 0 && incoming->peer != NULL) {
            link->pinger_slot = (uint16_t)peers_slot(&detector->peers, incoming->peer);
            link->pinged_ns = detector->now_ns;
        }
        return;
    }
    link->probers |= (uint8_t)prober_of(&detector->probes[0], incoming);
    if (type == MESSAGE_ACK) {
        link->replies |= (uint16_t)reply_of(detector, incoming);
    }
}

/* Samples. */

static bool is_path_in_doubt(const struct paths *paths, uint32_t slot) {
    return (slot_flags_get(&paths->unreachable, slot) & PATH_UNREACHABLE) != 0 ||
           path_checks_find(&paths->checks, slot) != NULL;
}

static enum outcome outcome_of(const struct detector *detector, const struct probe *probe) {
    const struct link_quality *link = &detector->link;
    if ((link->replies & REPLY_DIRECT) != 0) {
        return (link->replies & 1) != 0 ? OUTCOME_PROMPT : OUTCOME_RETRIED;
    }
    if ((link->replies & (REPLY_SUSPECT | REPLY_DEAD)) != 0) {
        return (link->replies & REPLY_DEAD) != 0 ? OUTCOME_DEAD : OUTCOME_SUSPECT;
    }
    if (link->replies == REPLY_FORWARDED &&
        is_path_in_doubt(&detector->paths, probe->target.slot)) {
        return OUTCOME_NONE; /* paths.h reports a broken path */
    }
    if ((link->replies & REPLY_STREAM) != 0) {
        return OUTCOME_STREAMED;
    }
    return link->replies != 0 ? OUTCOME_RETRIED : OUTCOME_FAILED;
}

/* Counts the round trips of a successful probe: its pings up to the first that was answered, and
 * its requests to indirect probers, which reply whether or not they reach the target. */
static void weigh(struct detector *detector, const struct probe *probe) {
    struct link_quality *link = &detector->link;
    const unsigned direct = link->replies & REPLY_DIRECT;
    int lost = direct != 0 ? __builtin_ctz(direct) : 1 + (int)probe->retries;
    int answered = direct != 0;
    if (lost > 0 && detector->settings.profile->has_nacks) {
        const int replied = __builtin_popcount(link->probers);
        answered += replied;
        lost += (int)probe->probers_asked - replied;
    }
    const int sum = link->evidence + lost * WEIGHT_LOST - answered * WEIGHT_ANSWERED;
    link->evidence = (uint8_t)min_of(max_of(sum, 0), (int)EVIDENCE_MAX);
}

static void add_sample(struct detector *detector, const struct probe *probe) {
    struct link_quality *link = &detector->link;
    const enum outcome outcome = outcome_of(detector, probe);
    if (outcome == OUTCOME_NONE) {
        return;
    }
    memmove(&link->samples[1], &link->samples[0], (LINK_SAMPLES - 1) * sizeof(link->samples[0]));
    link->samples[0] = (struct link_sample){(uint16_t)probe->target.slot, (uint8_t)outcome};
    if (outcome != OUTCOME_FAILED) {
        weigh(detector, probe);
    } else {
        link->is_excused = true;
        link->failed_version = detector->version;
    }
}

/* Returns LINK_LOSSY and LINK_STREAMED, as far as they apply. */
static unsigned judge_loss(const struct detector *detector) {
    const struct link_quality *link = &detector->link;
    uint32_t retried = 0, streamed = 0, first_slot = 0;
    /* Losses with only one of several peers are that peer's to report. */
    bool is_own = detector->peers.probed.count == 1;
    for (uint32_t i = 0; i < LINK_SAMPLES; i++) {
        const struct link_sample *sample = &link->samples[i];
        if (sample->outcome >= OUTCOME_RETRIED) {
            first_slot = retried++ == 0 ? sample->slot : first_slot;
            is_own |= sample->slot != first_slot;
            streamed += sample->outcome >= OUTCOME_STREAMED;
        }
    }
    const bool is_lossy = (link->findings & LINK_LOSSY) != 0
                              ? retried > LINK_SAMPLES / 4
                              : retried > LINK_SAMPLES / 2 && link->evidence >= EVIDENCE_ENOUGH;
    if (!is_lossy || !is_own) {
        return 0;
    }
    return LINK_LOSSY | (streamed + 1 >= retried ? LINK_STREAMED : 0U);
}

static bool is_latest_of_peer(const struct link_quality *link, uint32_t index) {
    for (uint32_t i = 0; i < index; i++) {
        if (link->samples[i].slot == link->samples[index].slot) {
            return false;
        }
    }
    return true;
}

/* The latest outcome of each peer in the samples, which are all of them in a small cluster. */
struct poll {
    uint32_t peers, rejecting, suspecting;
    uint32_t rejections; /* including a peer's earlier ones */
    bool has_failure;
};

static struct poll poll_of(const struct link_quality *link) {
    struct poll poll = {0};
    for (uint32_t i = 0; i < LINK_SAMPLES && link->samples[i].outcome != OUTCOME_NONE; i++) {
        const uint8_t outcome = link->samples[i].outcome;
        poll.has_failure |= outcome == OUTCOME_FAILED;
        poll.rejections += is_rejection(outcome);
        if (is_latest_of_peer(link, i)) {
            poll.peers++;
            poll.rejecting += is_rejection(outcome);
            poll.suspecting += outcome == OUTCOME_SUSPECT;
        }
    }
    return poll;
}

/* Returns LINK_DECLARED_DEAD, if it applies. */
static unsigned judge_rejections(struct detector *detector) {
    struct link_quality *link = &detector->link;
    /* A death that a partition has caused may be refuted once. Any other refutation leaves the
     * rejections standing, since they will be repeated unless this node can be reached. */
    if (link->is_excused && link->failed_version != detector->version) {
        link->is_excused = false;
        if (!link->is_shut_out) {
            forget_rejections(link);
        }
    }
    const struct poll poll = poll_of(link);
    link->is_excused &= poll.has_failure;
    if (!link->is_shut_out) {
        const uint32_t peers =
            max_of(poll.peers, min_of(detector->peers.probed.count, (uint32_t)LINK_SAMPLES));
        link->is_shut_out =
            !link->is_excused && poll.rejections >= REJECTIONS_MIN && 2 * poll.rejecting > peers;
    } else if (4 * poll.rejecting <= poll.peers) {
        end_shutout(detector);
    }
    return link->is_shut_out && 2 * poll.suspecting < poll.rejecting ? LINK_DECLARED_DEAD : 0U;
}

void link_quality_sample(struct detector *detector) {
    struct link_quality *link = &detector->link;
    const struct probe *probe = &detector->probes[0];
    if (link->generation != detector->generation) {
        link->generation = detector->generation;
        link->is_shut_out = false;
        forget_rejections(link);
    }
    if (probe->sequence_direct != 0) {
        add_sample(detector, probe);
    }
    link->replies = link->probers = 0;
    /* udp_blocked reports this fault, and its end should leave no warning behind. */
    if (detector->datagram_path.is_blocked) {
        link->evidence = link->findings = 0;
    }
    const unsigned death = judge_rejections(detector);
    link->findings = (uint8_t)(judge_loss(detector) | death);
    report(detector);
}
