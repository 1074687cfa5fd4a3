/* membership/detector/relay.c - indirect probes on behalf of other nodes (SWIM, DSN 2002, section
 * 3.1).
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

void relays_deinit(struct relays *relays) {
    memory_release(relays->memory, relays->table, relays->capacity * sizeof(*relays->table), TAG);
}

static struct relay *free_entry(struct relays *relays) {
    for (uint32_t i = 0; i < relays->capacity; i++) {
        if (relays->table[i].sequence == 0) {
            return &relays->table[i];
        }
    }
    const uint32_t first = relays->capacity;
    return memory_grow_array(relays->memory, &relays->table, &relays->capacity, first, RELAYS_MAX,
                             sizeof(struct relay), TAG)
               ? &relays->table[first]
               : NULL;
}

struct relay *relays_add(struct relays *relays, uint32_t sequence, uint64_t asked_ns,
                         uint64_t remaining_ns) {
    struct relay *relay = free_entry(relays);
    if (relay != NULL) {
        *relay = (struct relay){.sequence = sequence,
                                .next_ns = asked_ns + remaining_ns / 100 * RELAY_NACK_PERCENT,
                                .end_ns = asked_ns + remaining_ns};
        relays->count++;
    }
    return relay;
}

void relays_remove(struct relays *relays, struct relay *relay) {
    relay->sequence = 0;
    relays->count--;
}

struct relay *relays_find(struct relays *relays, uint32_t sequence, uint64_t target_name_hash,
                          uint64_t target_generation) {
    if (relays->count == 0 || sequence == 0) {
        return NULL;
    }
    for (uint32_t i = 0; i < relays->capacity; i++) {
        struct relay *relay = &relays->table[i];
        if (relay->sequence == sequence && relay->target_name_hash == target_name_hash &&
            relay->target_generation == target_generation) {
            return relay;
        }
    }
    return NULL;
}

bool relays_has(const struct relays *relays, const struct henge_address *origin,
                uint32_t origin_sequence) {
    for (uint32_t i = 0; relays->count > 0 && i < relays->capacity; i++) {
        const struct relay *relay = &relays->table[i];
        if (relay->sequence != 0 && relay->origin_sequence == origin_sequence &&
            memcmp(&relay->origin, origin, sizeof(*origin)) == 0) {
            return true;
        }
    }
    return false;
}

struct relay *relays_due(struct relays *relays, uint64_t now_ns) {
    for (uint32_t i = 0; relays->count > 0 && i < relays->capacity; i++) {
        struct relay *relay = &relays->table[i];
        if (relay->sequence != 0 && relay->next_ns <= now_ns) {
            return relay;
        }
    }
    return NULL;
}

uint64_t relays_deadline(const struct relays *relays) {
    uint64_t earliest = TIME_NEVER;
    for (uint32_t i = 0; relays->count > 0 && i < relays->capacity; i++) {
        const struct relay *relay = &relays->table[i];
        if (relay->sequence != 0 && relay->next_ns < earliest) {
            earliest = relay->next_ns;
        }
    }
    return earliest;
}

void relay_ping_req(struct detector *detector, const struct incoming *incoming) {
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
    if (relays_has(&detector->relays, &source->address, request->sequence)) {
        return;
    }
    uint64_t remaining_ns = request->remaining_us * NS_PER_US;
    uint64_t longest_ns = detector->settings.period_ns * (1 + LOCAL_HEALTH_MAX);
    if (remaining_ns > longest_ns) {
        remaining_ns = longest_ns;
    }
    uint32_t sequence = send_next_sequence(detector);
    struct relay *relay =
        incoming->received_ns + remaining_ns > detector->now_ns
            ? relays_add(&detector->relays, sequence, incoming->received_ns, remaining_ns)
            : NULL;
    if (relay == NULL) {
        detector->counters.relays_dropped++;
        return;
    }
    if (relay->next_ns < detector->now_ns) {
        /* The request was delayed in the inbox, so the NACK is due immediately. */
        relay->next_ns = detector->now_ns;
    }
    relay->origin = source->address;
    relay->origin_generation = incoming->message->header.source_generation;
    relay->origin_sequence = request->sequence;
    relay->stream = source->stream;
    relay->target_name_hash = request->name_hash;
    relay->target_generation = request->generation;
    const struct held *held = request->held.flags != 0 ? &request->held : NULL;
    if (!send_ping(detector, target, sequence, held)) {
        relays_remove(&detector->relays, relay);
        detector->counters.relays_dropped++;
    } else if (datagram_path_needs_stream(detector, peers_slot(&detector->peers, target))) {
        (void)send_ping_by_stream(detector, target, sequence, held);
    }
}

static void answer_origin(struct detector *detector, const struct relay *relay, uint8_t type,
                          struct probe_message *message) {
    if (relay->stream != 0) {
        (void)send_stream_answer(detector, relay->stream, type, message);
    } else {
        (void)send_message(detector, &relay->origin, relay->origin_generation, type, message);
    }
}

bool relay_ack(struct detector *detector, const struct probe_message *ack) {
    struct relay *relay =
        relays_find(&detector->relays, ack->sequence, ack->name_hash, ack->generation);
    if (relay == NULL) {
        return false;
    }
    struct probe_message reply = *ack;
    reply.sequence = relay->origin_sequence;
    reply.held = (struct held){0};
    reply.checksums = 0; /* they were salted with this node's sequence number */
    answer_origin(detector, relay, MESSAGE_ACK, &reply);
    relays_remove(&detector->relays, relay);
    return true;
}

/* Sends the NACKs that are due, and removes the relays whose origin's probe has ended. */
void relay_step(struct detector *detector) {
    struct relay *relay = relays_due(&detector->relays, detector->now_ns);
    while (relay != NULL) {
        if (relay->is_nacked || relay->end_ns <= detector->now_ns) {
            relays_remove(&detector->relays, relay);
        } else if (!detector->settings.profile->has_nacks) {
            relay->next_ns = relay->end_ns;
        } else {
            struct probe_message nack = {.sequence = relay->origin_sequence};
            answer_origin(detector, relay, MESSAGE_NACK, &nack);
            relay->is_nacked = true;
            /* A stream carries only one reply, so there is no later ACK to wait for. */
            relay->next_ns = relay->stream != 0 ? detector->now_ns : relay->end_ns;
        }
        relay = relays_due(&detector->relays, detector->now_ns);
    }
}
