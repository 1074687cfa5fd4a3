/* bench/packet/wire_world.c - see wire_world.h. */
#include "bench/packet/wire_world.h"
#include "base/clock.h"
#include "base/hash.h"
#include "membership/wire/probe_wire.h"
#include "membership/wire/wire.h"
#include <stdio.h>
#include <string.h>

enum {
    CHOICES_BYTES = 50, /* of 100 virtual nodes */
    GENERATION = 1000
};

static struct record_fields fields_of(uint32_t number, char name[16]) {
    static const char choices[] = "55555555555555555555555555555555555555555555555555";
    static_assert(sizeof(choices) > CHOICES_BYTES, "as many as are said");
    return (struct record_fields){
        .name = name,
        .name_bytes = (uint8_t)snprintf(name, 16, "node-%u", number),
        .role = "store",
        .role_bytes = 5,
        .region = "",
        .zone = number % 2 == 0 ? "zone-a" : "zone-b",
        .zone_bytes = 6,
        .generation = GENERATION,
        .address = {.family = 4,
                    .port = 7000,
                    .bytes = {127, 1, (uint8_t)(number >> 8), (uint8_t)number}},
        .weight = 1,
        .vnodes = 2 * CHOICES_BYTES,
        .ring_state = HENGE_RING_ACTIVE,
        .choices = (const uint8_t *)choices,
        .choices_bytes = CHOICES_BYTES};
}

/* A node that knows all members, and has nothing to pass on. */
static struct membership *node_create(struct wire_world *world, uint32_t number) {
    char name[16];
    const struct record_fields self = fields_of(number, name);
    const struct membership_settings settings = {.self = &self,
                                                 .probe_period_ns = NS_PER_S,
                                                 .suspicion_max_factor = 6,
                                                 .fanout = 4,
                                                 .gossip_tick_ns = 200 * NS_PER_MS,
                                                 .gossip_window_ns = 5 * NS_PER_MS,
                                                 .packets_per_s = 100,
                                                 .packets_burst = 32,
                                                 .payload_bytes_max = PACKET_BYTES,
                                                 .members_max = 2 * MEMBERS,
                                                 .tombstone_ns = 3600 * NS_PER_S,
                                                 .dead_shown_ns = 120 * NS_PER_S,
                                                 .random_seed = number,
                                                 .wall_ms = GENERATION};
    const struct membership_observer no_observer = {0};
    struct membership *node =
        membership_create(&settings, &no_observer, world->record_pool, &world->memory, NS_PER_S);
    for (uint32_t i = 0; i < MEMBERS && node != NULL; i++) {
        const struct record_fields fields = fields_of(i, name);
        uint8_t encoded[RECORD_ENCODED_BYTES_MAX];
        struct bytes_writer writer = bytes_writer_of(encoded, sizeof(encoded));
        record_encode(&writer, &fields);
        const struct update update = {.name_hash = hash64(name, fields.name_bytes),
                                      .liveness = {GENERATION, 0, .status = HENGE_ALIVE},
                                      .encoded = encoded,
                                      .encoded_bytes = (uint16_t)bytes_written(&writer)};
        const struct merge_result result =
            merge_update(&node->state, &update, &fields, MERGE_SYNC, 1);
        if (result.outcome != MERGE_CHANGED) {
            membership_destroy(node);
            return NULL;
        }
        world->slots[i] = result.slot;
    }
    return node;
}

static void probes_make(struct packet *set, uint8_t type) {
    for (uint32_t i = 0; i < PACKETS; i++) {
        const struct probe_message message = {.header = {type, hash64_pair(i, 1), GENERATION},
                                              .sequence = i,
                                              .name_hash = hash64_pair(i, 2),
                                              .generation = GENERATION,
                                              .vitals = {i, 1000, hash64_pair(i, 3)}};
        struct bytes_writer writer = bytes_writer_of(set[i].bytes, PACKET_BYTES);
        probe_wire_put(&writer, &message);
        set[i].size = bytes_written(&writer);
        set[i].updates = 1;
    }
}

bool wire_world_create(struct wire_world *world) {
    memory_init(&world->memory, NULL);
    world->record_pool = record_pool_create(&world->memory);
    if (world->record_pool == NULL) {
        return false;
    }
    world->quiet = node_create(world, MEMBERS);
    world->busy = node_create(world, MEMBERS + 1);
    probes_make(world->sets[PINGS], MESSAGE_PING);
    probes_make(world->sets[ACKS], MESSAGE_ACK);
    return world->quiet != NULL && world->busy != NULL;
}

void wire_world_destroy(struct wire_world *world) {
    membership_destroy(world->quiet);
    membership_destroy(world->busy);
    if (world->record_pool != NULL) {
        record_pool_destroy(world->record_pool);
    }
}

void wire_gossip_put(struct wire_world *world, struct packet *packet, bool is_full, bool is_news,
                     uint32_t *next) {
    struct bytes_writer writer = bytes_writer_of(packet->bytes, PACKET_BYTES);
    const struct message_header head = {MESSAGE_GOSSIP, hash64("speaker", 7), GENERATION};
    message_header_put(&writer, &head);
    uint8_t *count_at = writer.at;
    bytes_put_u16(&writer, 0); /* known at the end */
    packet->updates = 0;
    for (;;) {
        struct update update = merge_update_of(&world->quiet->state, world->slots[*next], is_full);
        if (wire_update_bytes(&update) > bytes_available(&writer)) {
            break;
        }
        update.liveness.version += is_news ? ++world->version : 0;
        wire_update_put(&writer, &update);
        packet->updates++;
        *next = (*next + 1) % MEMBERS;
    }
    packet->size = bytes_written(&writer);
    struct bytes_writer count = bytes_writer_of(count_at, WIRE_COUNT_BYTES);
    bytes_put_u16(&count, (uint16_t)packet->updates);
}

static void words_make(struct wire_world *world, bool is_news) {
    for (uint32_t i = 0; i < MEMBERS; i++) {
        world->words[i] = merge_update_of(&world->quiet->state, world->slots[i], false);
        world->words[i].liveness.version += is_news ? ++world->version : 0;
    }
    for (uint32_t i = 0; i < PACKETS; i++) {
        struct packet *packet = &world->sets[WORDS][i];
        struct bytes_writer writer = bytes_writer_of(packet->bytes, PACKET_BYTES);
        wire_update_put(&writer, &world->words[i]);
        packet->size = bytes_written(&writer);
        packet->updates = 1;
    }
}

void wire_set_make(struct wire_world *world, enum kind kind, bool is_news) {
    uint32_t next = 0;
    if (kind == WORDS) {
        words_make(world, is_news);
    }
    for (uint32_t i = 0; i < PACKETS && (kind == RECORDS || kind == LIVENESS); i++) {
        wire_gossip_put(world, &world->sets[kind][i], kind == RECORDS, is_news, &next);
    }
}
