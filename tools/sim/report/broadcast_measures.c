/* tools/sim/report/broadcast_measures.c - see broadcast_measures.h. */
#include "tools/sim/report/broadcast_measures.h"
#include "base/hash.h"
#include "base/map.h"
#include "membership/wire/outbox.h"
#include "membership/wire/wire.h"
#include "tools/sim/engine/sim_memory.h"
#include <stdlib.h>

struct broadcast_measures {
    struct sim *sim;
    bool is_marked;
    struct broadcast_counts counts;
    struct samples delays;
    /* When each broadcast was sent, and the place in that list by the hash of its names. */
    struct samples sent_ns;
    struct memory memory;
    struct map places;
};

static uint64_t key_of(uint64_t origin, uint64_t generation, uint64_t sequence) {
    return hash64_pair(hash64_pair(origin, generation), sequence);
}

static void note_sent(struct broadcast_measures *measures, uint32_t origin, uint64_t key) {
    const uint32_t hosts = sim_settings(measures->sim)->hosts;
    if (!map_set(&measures->places, key, (uint32_t)measures->sent_ns.count)) {
        sim_no_memory();
    }
    samples_add(&measures->sent_ns, sim_now_ns(measures->sim));
    measures->counts.sent++;
    for (uint32_t host = 0; host < hosts; host++) {
        measures->counts.expected += host != origin && sim_is_up(measures->sim, host) &&
                                     sim_knows_broadcasts(measures->sim, host);
    }
}

/* Its origin receives it first, without delay. */
static void on_broadcast(void *context, struct sim *sim, uint32_t host,
                         const struct broadcast_message *message) {
    struct broadcast_measures *measures = context;
    const uint64_t key = key_of(message->origin, message->generation, message->sequence);
    if (!measures->is_marked) {
        return;
    }
    if (sim_name_hash(sim, host) == message->origin) {
        note_sent(measures, host, key);
        return;
    }
    const uint32_t *place = map_find(&measures->places, key);
    if (place != NULL) {
        samples_add(&measures->delays, sim_now_ns(sim) - measures->sent_ns.values[*place]);
        measures->counts.received++;
    }
}

/* Broadcasts from before the mark may still be in flight, and do not count. */
static void on_send(void *context, struct sim *sim, uint32_t from, uint32_t to, uint8_t channel,
                    const uint8_t *message, size_t bytes) {
    struct broadcast_measures *measures = context;
    (void)sim;
    (void)from;
    (void)to;
    if (channel != CHANNEL_GOSSIP || message[0] != MESSAGE_BROADCAST) {
        return;
    }
    struct bytes_reader reader = bytes_reader_of(message, bytes);
    (void)bytes_get(&reader, MESSAGE_HEADER_BYTES);
    size_t carried_bytes = 0;
    struct wire_broadcast one;
    for (uint16_t left = bytes_get_u16(&reader); left > 0 && wire_broadcast_get(&reader, &one);
         left--) {
        if (map_find(&measures->places, key_of(one.origin, one.generation, one.sequence)) != NULL) {
            carried_bytes += (size_t)WIRE_BROADCAST_BYTES + one.payload_bytes;
        }
    }
    if (carried_bytes > 0) {
        measures->counts.bytes +=
            carried_bytes + SIM_PACKET_OVERHEAD + MESSAGE_HEADER_BYTES + WIRE_COUNT_BYTES;
    }
}

struct broadcast_measures *broadcast_measures_create(struct sim *sim) {
    struct broadcast_measures *measures = sim_zeroed(1, sizeof(*measures));
    measures->sim = sim;
    memory_init(&measures->memory, NULL);
    if (!map_init(&measures->places, &measures->memory, 16, HENGE_MEMORY_CORE)) {
        sim_no_memory();
    }
    struct sim_observer observer = {
        .context = measures, .on_broadcast = on_broadcast, .on_send = on_send};
    sim_observe(sim, &observer);
    return measures;
}

void broadcast_measures_destroy(struct broadcast_measures *measures) {
    map_deinit(&measures->places);
    free(measures->sent_ns.values);
    free(measures->delays.values);
    free(measures);
}

void broadcast_measures_mark(struct broadcast_measures *measures) {
    measures->is_marked = true;
}

void broadcast_measures_get(struct broadcast_measures *measures, struct broadcast_counts *out,
                            struct samples **delays_out) {
    *out = measures->counts;
    *delays_out = &measures->delays;
}
