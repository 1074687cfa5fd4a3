/* tools/sim/report/broadcast_measures.c - see broadcast_measures.h. */
#include "tools/sim/report/broadcast_measures.h"
#include "base/hash.h"
#include "base/map.h"
#include "membership/wire/message.h"
#include "membership/wire/outbox.h"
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
    const uint64_t key =
        hash64_pair(hash64_pair(message->origin, message->generation), message->sequence);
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

static void on_send(void *context, struct sim *sim, uint32_t from, uint32_t to, uint8_t channel,
                    const uint8_t *message, size_t bytes) {
    struct broadcast_measures *measures = context;
    (void)sim;
    (void)from;
    (void)to;
    if (measures->is_marked && channel == CHANNEL_GOSSIP && message[0] == MESSAGE_BROADCAST) {
        measures->counts.bytes += bytes + SIM_PACKET_OVERHEAD;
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
