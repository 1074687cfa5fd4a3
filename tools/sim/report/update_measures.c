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
    struct map issued;   /* key_of each update since the mark -> its payload version */
    struct map requests; /* the set of wire_tree_key of the tree's requests that carried one */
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

struct datagram {
    const struct sim *sim;
    uint32_t from, to;
    const uint8_t *message;
    size_t bytes;
};

/* Returns the size that the datagram would have with only the measured updates, or 0 if it has
 * none. In every kind of message, the bytes before the first update end with the count. */
static size_t measured_bytes(const struct update_measures *measures, const struct datagram *sent,
                             size_t header_bytes) {
    struct record_pool *pool = sim_gossip(sent->sim, sent->from)->record_pool;
    struct bytes_reader reader = bytes_reader_of(sent->message, sent->bytes);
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
            (sent->message[0] != MESSAGE_RECORDS ||
             has_missed(sent->sim, sent->to, &update, *payload_version))) {
            carried_bytes += wire_update_bytes(&update);
        }
    }
    return carried_bytes > 0 ? SIM_PACKET_OVERHEAD + header_bytes + carried_bytes : 0;
}

/* A CHECK has the ID of its batch and no range. */
static uint64_t check_key(uint64_t id) {
    return wire_tree_key(id, (struct hash_range){});
}

/* Answers and checks name no record, so they count if their request did. */
static size_t tree_bytes(struct update_measures *measures, const struct datagram *sent) {
    struct bytes_reader reader = bytes_reader_of(sent->message, sent->bytes);
    struct wire_tree tree;
    (void)bytes_get(&reader, MESSAGE_HEADER_BYTES);
    if (!wire_tree_get(&reader, &tree)) {
        return 0;
    }
    if (!wire_tree_is_request(&tree)) {
        const uint64_t key = tree.kind == TREE_CHECK ? check_key(tree.id) : tree.id;
        return map_find(&measures->requests, key) != NULL ? SIM_PACKET_OVERHEAD + sent->bytes : 0;
    }
    const size_t bytes = measured_bytes(measures, sent, (size_t)(tree.updates - sent->message));
    if (bytes > 0 && !(map_set(&measures->requests, wire_tree_key(tree.id, tree.range), 0) &&
                       map_set(&measures->requests, check_key(tree.id), 0))) {
        sim_no_memory();
    }
    return bytes;
}

static void on_send(void *context, struct sim *sim, uint32_t from, uint32_t to, uint8_t channel,
                    const uint8_t *message, size_t bytes) {
    struct update_measures *measures = context;
    const struct datagram sent = {sim, from, to, message, bytes};
    if (measures->issued.count == 0 || channel != CHANNEL_GOSSIP) {
        return;
    }
    switch (message[0]) {
    case MESSAGE_GOSSIP:
    case MESSAGE_GOSSIP_REPLY:
        measures->bytes +=
            measured_bytes(measures, &sent, MESSAGE_HEADER_BYTES + (size_t)WIRE_COUNT_BYTES);
        break;
    case MESSAGE_RECORDS:
        measures->bytes +=
            measured_bytes(measures, &sent, MESSAGE_HEADER_BYTES + (size_t)WIRE_RECORDS_BYTES);
        break;
    case MESSAGE_TREE:
        measures->bytes += tree_bytes(measures, &sent);
        break;
    default:
        break;
    }
}

struct update_measures *update_measures_create(struct sim *sim) {
    struct update_measures *measures = sim_zeroed(1, sizeof(*measures));
    memory_init(&measures->memory, &sim_allocator);
    measures->issued = map_of(&measures->memory, HENGE_MEMORY_CORE);
    measures->requests = map_of(&measures->memory, HENGE_MEMORY_CORE);
    sim_observe(sim, &(struct sim_observer){
                         .context = measures, .on_change = on_change, .on_send = on_send});
    return measures;
}

void update_measures_destroy(struct update_measures *measures) {
    map_deinit(&measures->issued);
    map_deinit(&measures->requests);
    free(measures);
}

void update_measures_mark(struct update_measures *measures) {
    measures->is_marked = true;
}

uint64_t update_measures_bytes(const struct update_measures *measures) {
    return measures->bytes;
}
