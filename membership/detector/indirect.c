/* membership/detector/indirect.c - probes on behalf of other nodes (SWIM, DSN 2002, section 3.1).
 *
 *     origin --PING_REQ--> this node --PING--> target
 *     origin <----ACK----- this node <---ACK-- target
 *     origin <---NACK----- this node           after 4/5 of the time without a reply
 *
 * The NACK shows the origin that at least this node is reachable (Lifeguard, DSN 2018, section IV
 * A). */
#include "membership/detector/detector_internal.h"

#include "base/clock.h"
#include "henge/members.h"
#include <string.h>

static const enum henge_memory_tag TAG = HENGE_MEMORY_MEMBER;

void indirect_pings_deinit(struct indirect_pings *pings) {
    memory_release(pings->memory, pings->table, pings->capacity * sizeof(*pings->table), TAG);
}

static struct indirect_ping *free_entry(struct indirect_pings *pings) {
    for (uint32_t i = 0; i < pings->capacity; i++) {
        if (pings->table[i].sequence == 0) {
            return &pings->table[i];
        }
    }
    const uint32_t first = pings->capacity;
    return memory_grow_array(pings->memory, &pings->table, &pings->capacity, first,
                             INDIRECT_PINGS_MAX, sizeof(struct indirect_ping), TAG)
               ? &pings->table[first]
               : NULL;
}

struct indirect_ping *indirect_pings_add(struct indirect_pings *pings, uint32_t sequence,
                                         uint64_t asked_ns, uint64_t remaining_ns) {
    struct indirect_ping *ping = free_entry(pings);
    if (ping != NULL) {
        *ping = (struct indirect_ping){.sequence = sequence,
                                       .next_ns = asked_ns + remaining_ns / 100 * NACK_PERCENT,
                                       .end_ns = asked_ns + remaining_ns};
        pings->count++;
    }
    return ping;
}

void indirect_pings_remove(struct indirect_pings *pings, struct indirect_ping *ping) {
    ping->sequence = 0;
    pings->count--;
}

struct indirect_ping *indirect_pings_find(struct indirect_pings *pings, uint32_t sequence,
                                          uint64_t target_name_hash, uint64_t target_generation) {
    if (pings->count == 0 || sequence == 0) {
        return NULL;
    }
    for (uint32_t i = 0; i < pings->capacity; i++) {
        struct indirect_ping *ping = &pings->table[i];
        if (ping->sequence == sequence && ping->target_name_hash == target_name_hash &&
            ping->target_generation == target_generation) {
            return ping;
        }
    }
    return NULL;
}

bool indirect_pings_has(const struct indirect_pings *pings, const struct henge_address *origin,
                        uint32_t origin_sequence) {
    for (uint32_t i = 0; pings->count > 0 && i < pings->capacity; i++) {
        const struct indirect_ping *ping = &pings->table[i];
        if (ping->sequence != 0 && ping->origin_sequence == origin_sequence &&
            memcmp(&ping->origin, origin, sizeof(*origin)) == 0) {
            return true;
        }
    }
    return false;
}

struct indirect_ping *indirect_pings_due(struct indirect_pings *pings, uint64_t now_ns) {
    for (uint32_t i = 0; pings->count > 0 && i < pings->capacity; i++) {
        struct indirect_ping *ping = &pings->table[i];
        if (ping->sequence != 0 && ping->next_ns <= now_ns) {
            return ping;
        }
    }
    return NULL;
}

uint64_t indirect_pings_deadline(const struct indirect_pings *pings) {
    uint64_t earliest = TIME_NEVER;
    for (uint32_t i = 0; pings->count > 0 && i < pings->capacity; i++) {
        const struct indirect_ping *ping = &pings->table[i];
        if (ping->sequence != 0 && ping->next_ns < earliest) {
            earliest = ping->next_ns;
        }
    }
    return earliest;
}

void indirect_ping_req(struct detector *detector, const struct incoming *incoming) {
    const struct probe_message *request = incoming->message;
    const struct packet_source *source = incoming->source;
    const struct peer *target = peers_find(&detector->peers, request->name_hash);
    /* This node can only ping an incarnation that it knows. */
    if (target == NULL || peers_known(&detector->peers, target)->status == HENGE_LEFT ||
        peers_generation(&detector->peers, target) != request->generation) {
        detector->counters.relays_unknown++;
        return;
    }
    /* The network may duplicate a request. */
    if (indirect_pings_has(&detector->indirect_pings, &source->address, request->sequence)) {
        return;
    }
    uint64_t remaining_ns = request->remaining_us * NS_PER_US;
    uint64_t longest_ns = detector->settings.period_ns * (1 + LOCAL_HEALTH_MAX);
    if (remaining_ns > longest_ns) {
        remaining_ns = longest_ns;
    }
    uint32_t sequence = send_next_sequence(detector);
    struct indirect_ping *ping = incoming->received_ns + remaining_ns > detector->now_ns
                                     ? indirect_pings_add(&detector->indirect_pings, sequence,
                                                          incoming->received_ns, remaining_ns)
                                     : NULL;
    if (ping == NULL) {
        detector->counters.relays_dropped++;
        return;
    }
    if (ping->next_ns < detector->now_ns) {
        /* The request was delayed in the inbox, so the NACK is due immediately. */
        ping->next_ns = detector->now_ns;
    }
    ping->origin = source->address;
    ping->origin_generation = incoming->message->header.source_generation;
    ping->origin_sequence = request->sequence;
    ping->stream = source->stream;
    ping->target_name_hash = request->name_hash;
    ping->target_generation = request->generation;
    const struct held *held = request->held.flags != 0 ? &request->held : NULL;
    if (!send_ping(detector, target, sequence, held)) {
        indirect_pings_remove(&detector->indirect_pings, ping);
        detector->counters.relays_dropped++;
        return;
    }
    /* Whatever separates the origin from the target may affect this node too. But overload also
     * multiplies these requests, so only a node without trouble of its own follows one up, and
     * only if the target is not being verified as a suspect already. */
    const uint32_t slot = peers_slot(&detector->peers, target);
    if (detector->paths.checks.count == 0 && detector->health.score == 0 && held == NULL) {
        (void)path_checks_begin(detector, slot, CHECK_FOR_PROBE);
    }
    path_checks_pinged(detector, slot, false);
    if (datagram_path_needs_stream(detector, slot)) {
        (void)send_ping_by_stream(detector, target, sequence, held);
    }
}

static void answer_origin(struct detector *detector, const struct indirect_ping *ping, uint8_t type,
                          struct probe_message *message) {
    if (ping->stream != 0) {
        (void)send_stream_answer(detector, ping->stream, type, message);
    } else {
        (void)send_message(detector, &ping->origin, ping->origin_generation, type, message);
    }
}

bool indirect_ack(struct detector *detector, const struct probe_message *ack) {
    struct indirect_ping *ping = indirect_pings_find(&detector->indirect_pings, ack->sequence,
                                                     ack->name_hash, ack->generation);
    if (ping == NULL) {
        return false;
    }
    struct probe_message reply = *ack;
    reply.sequence = ping->origin_sequence;
    reply.held = (struct held){0};
    reply.checksums = 0; /* they were salted with this node's sequence number */
    answer_origin(detector, ping, MESSAGE_ACK, &reply);
    indirect_pings_remove(&detector->indirect_pings, ping);
    return true;
}

/* Sends the NACKs that are due, and removes the pings whose origin's probe has ended. */
void indirect_step(struct detector *detector) {
    struct indirect_ping *ping = indirect_pings_due(&detector->indirect_pings, detector->now_ns);
    while (ping != NULL) {
        if (ping->is_nacked || ping->end_ns <= detector->now_ns) {
            indirect_pings_remove(&detector->indirect_pings, ping);
        } else if (!detector->settings.profile->has_nacks) {
            ping->next_ns = ping->end_ns;
        } else {
            struct probe_message nack = {.sequence = ping->origin_sequence};
            answer_origin(detector, ping, MESSAGE_NACK, &nack);
            ping->is_nacked = true;
            /* A stream carries only one reply, so there is no later ACK to wait for. */
            ping->next_ns = ping->stream != 0 ? detector->now_ns : ping->end_ns;
        }
        ping = indirect_pings_due(&detector->indirect_pings, detector->now_ns);
    }
}
