/* tools/sim/report/update_measures.c - see update_measures.h. */
#include "tools/sim/report/update_measures.h"
#include "base/hash.h"
#include "base/map.h"
#include "membership/wire/outbox.h"
#include "membership/wire/tree_wire.h"
#include "membership/wire/wire.h"
#include "tools/sim/engine/sim_memory.h"
#include "tools/sim/report/detection.h"
#include <stdlib.h>

struct update_measures {
    bool is_marked;
    uint64_t bytes;
    struct memory memory;
    struct map issued; /* key_of each update since the mark -> its payload version */
};

/* A refutation sends the same record again, but under a higher version. */
static uint64_t key_of(uint64_t record_digest, uint32_t version) {
    return hash64_pair(record_digest, version);
}

static void on_change(void *context, struct sim *sim, uint32_t host,
                      const struct member_change *change) {
    struct update_measures *measures = context;
    const struct gossip_node *node = sim_gossip(sim, host);
    if (!measures->is_marked || node == NULL || change->slot != 0) {
        return;
    }
    const struct member *own = membership_member(node->membership, 0);
    if ((detection_changes_of(change, own->record, SIM_METADATA_KEY) & DETECTION_UPDATED) &&
        !map_set(&measures->issued, key_of(own->record->digest, own->version),
                 own->record->payload_version)) {
        sim_no_memory();
    }
}

/* Anti-entropy sends whole buckets, and whole tables to joiners. A record in those is the update's
 * only if the receiver has missed it. */
static bool has_missed(const struct sim *sim, uint32_t host, const struct update *update,
                       uint32_t payload_version) {
    const struct member *held =
        host != SIM_NOBODY && sim_is_up(sim, host)
            ? sim_look(sim, host, sim_host_of_name_hash(sim, update->name_hash))
            : NULL;
    return held != NULL && held->record->generation == update->liveness.generation &&
           held->record->payload_version < payload_version;
}

/* Returns the bytes before the first update, or 0 if the message has none. In every kind of
 * message, they end with the count. */
static size_t header_bytes_of(const uint8_t *message, size_t bytes) {
    struct bytes_reader reader = bytes_reader_of(message, bytes);
    struct wire_tree tree;
    (void)bytes_get(&reader, MESSAGE_HEADER_BYTES);
    switch (message[0]) {
    case MESSAGE_GOSSIP:
    case MESSAGE_GOSSIP_REPLY:
        return MESSAGE_HEADER_BYTES + (size_t)WIRE_COUNT_BYTES;
    case MESSAGE_RECORDS:
        return MESSAGE_HEADER_BYTES + (size_t)WIRE_RECORDS_BYTES;
    case MESSAGE_TREE:
        return wire_tree_get(&reader, &tree) && wire_tree_is_request(&tree)
                   ? (size_t)(tree.updates - message)
                   : 0;
    default:
        return 0;
    }
}

static void on_send(void *context, struct sim *sim, uint32_t from, uint32_t to, uint8_t channel,
                    const uint8_t *message, size_t bytes) {
    struct update_measures *measures = context;
    if (measures->issued.count == 0 || channel != CHANNEL_GOSSIP) {
        return;
    }
    const size_t header_bytes = header_bytes_of(message, bytes);
    if (header_bytes == 0) {
        /* The tree's acknowledgments name no record, but are part of what one costs. */
        measures->bytes += message[0] == MESSAGE_TREE ? SIM_PACKET_OVERHEAD + bytes : 0;
        return;
    }
    struct record_pool *pool = sim_gossip(sim, from)->record_pool;
    struct bytes_reader reader = bytes_reader_of(message, bytes);
    (void)bytes_get(&reader, header_bytes - WIRE_COUNT_BYTES);
    size_t carried_bytes = 0;
    struct update update;
    for (uint16_t left = bytes_get_u16(&reader);
         left > 0 && wire_update_check(&reader, pool, &update); left--) {
        const uint32_t *payload_version =
            update.known != NULL
                ? map_find(&measures->issued, key_of(update.known->digest, update.liveness.version))
                : NULL;
        if (payload_version != NULL &&
            (message[0] != MESSAGE_RECORDS || has_missed(sim, to, &update, *payload_version))) {
            carried_bytes += wire_update_bytes(&update);
        }
    }
    if (carried_bytes > 0) {
        measures->bytes += SIM_PACKET_OVERHEAD + header_bytes + carried_bytes;
    }
}

struct update_measures *update_measures_create(struct sim *sim) {
    struct update_measures *measures = sim_zeroed(1, sizeof(*measures));
    memory_init(&measures->memory, &sim_allocator);
    measures->issued = map_of(&measures->memory, HENGE_MEMORY_CORE);
    sim_observe(sim, &(struct sim_observer){
                         .context = measures, .on_change = on_change, .on_send = on_send});
    return measures;
}

void update_measures_destroy(struct update_measures *measures) {
    map_deinit(&measures->issued);
    free(measures);
}

void update_measures_mark(struct update_measures *measures) {
    measures->is_marked = true;
}

uint64_t update_measures_bytes(const struct update_measures *measures) {
    return measures->bytes;
}
