/* See parts.h. */
#include "tests/unit/node/parts.h"
#include "base/hash.h"
#include "core/node/node_halves.h"
#include "membership/wire/wire.h"
#include <criterion/criterion.h>
#include <string.h>

struct parts parts;

static uint64_t generation = 1000;

static uint8_t *no_buffer(void *context, size_t *capacity_out) {
    (void)context;
    *capacity_out = 0;
    return NULL;
}

static struct outbox outbox = {.begin = no_buffer};

static struct record_fields fields_of(const char *name, uint8_t ring_state) {
    generation++;
    return (struct record_fields){
        .name = name,
        .name_bytes = (uint8_t)strlen(name),
        .role = "data",
        .role_bytes = 4,
        .region = "",
        .zone = "",
        .generation = generation,
        .address = {.bytes = {127, 0, 0, 1}, .port = (uint16_t)generation, .family = 4},
        .weight = 1,
        .vnodes = MEMBER_POINTS,
        .ring_state = ring_state,
    };
}

static void on_change(void *context, const struct member_change *change) {
    (void)context;
    const uint32_t slot = change->slot;
    view_changes_add(&parts.changes, change);
    ring_set_member_changed(&parts.rings, change, table_member(parts.source.table, slot)->record);
    if (change->is_forgotten) {
        const bool is_in_ring = ring_set_has_slot(&parts.rings, slot_map_shown(&parts.slots, slot));
        slot_quarantine_add(&parts.quarantine, &parts.views, slot, is_in_ring);
    }
}

static void on_partitioned(void *context, bool begins) {
    (void)context;
    (void)begins;
}

static struct membership *create_membership(uint64_t now_ns) {
    struct henge_config config;
    struct gossip_node_settings settings;
    henge_config_init(&config, HENGE_PRESET_LAN);
    config.members_max = MEMBERS_MAX;
    config.dead_shown_s = 1;
    node_settings_gossip(&config, 0, &settings);
    const struct record_fields self = fields_of("a", HENGE_RING_ACTIVE);
    settings.membership.self = &self;
    settings.membership.wall_ms = generation;
    const struct membership_observer observer = {.on_change = on_change,
                                                 .on_partitioned = on_partitioned};
    return membership_create(&settings.membership, &observer, parts.pools.record_pool,
                             &parts.memory, now_ns);
}

void parts_init(void) {
    const uint64_t now_ns = 100 * NS_PER_S;
    const struct view_limits limits = {.live_views_max = LIVE_VIEWS_MAX,
                                       .members_max = MEMBERS_MAX,
                                       .ring_points_max = MEMBERS_MAX * MEMBER_POINTS};
    struct memory *memory = &parts.memory;
    parts = (struct parts){0};
    memory_init(memory, NULL);
    parts.pools =
        (struct view_pools){memory, record_pool_create(memory), ring_cache_create(memory)};
    parts.epochs = epoch_domain_create(memory, READERS);
    for (uint32_t i = 0; i < READERS; i++) {
        parts.readers[i] = epoch_reader_create(parts.epochs);
    }
    parts.membership = create_membership(now_ns);
    parts.source = (struct ring_source){.table = membership_table(parts.membership),
                                        .slots = &parts.slots,
                                        .points_max = limits.ring_points_max,
                                        .now_ns = now_ns};
    slot_map_init(&parts.slots, memory, &parts.pools.ring_cache->slots, MEMBERS_MAX);
    slot_quarantine_init(&parts.quarantine, memory, MEMBERS_MAX);
    view_set_init(&parts.views, &limits, &parts.pools, parts.epochs, &parts.counters);
    cr_assert(view_set_open(&parts.views));
    cr_assert(ring_set_init(&parts.rings, memory, parts.pools.ring_cache, "data"));
}

static void verify(void) {
    ring_set_verify(&parts.rings);
    view_set_verify(&parts.views);
    slot_map_verify(&parts.slots, parts.source.table);
    slot_quarantine_verify(&parts.quarantine, &parts.views, &parts.slots, parts.source.table);
}

void parts_deinit(void) {
    verify();
    for (uint32_t i = 0; i < READERS; i++) {
        epoch_reader_destroy(parts.readers[i]);
    }
    cr_assert_eq(epoch_poll(parts.epochs), 0);
    epoch_domain_destroy(parts.epochs);
    view_set_close(&parts.views);
    ring_set_deinit(&parts.rings);
    slot_map_clear(&parts.slots);
    slot_quarantine_deinit(&parts.quarantine);
    membership_destroy(parts.membership);
    record_pool_destroy(parts.pools.record_pool);
    ring_cache_destroy(parts.pools.ring_cache);
    for (int tag = 0; tag < HENGE_MEMORY_TAG_COUNT; tag++) {
        cr_assert_eq(parts.memory.held_bytes[tag], 0, "memory with tag %d has leaked", tag);
    }
}

uint32_t set_member(const char *name, enum henge_member_status status, uint8_t ring_state) {
    const struct record_fields fields = fields_of(name, ring_state);
    uint8_t record[RECORD_ENCODED_BYTES_MAX];
    struct bytes_writer writer = bytes_writer_of(record, sizeof(record));
    record_encode(&writer, &fields);
    const struct update update = {.name_hash = hash64_text(name),
                                  .liveness = {.generation = generation, .status = (uint8_t)status},
                                  .encoded = record,
                                  .encoded_bytes = (uint16_t)bytes_written(&writer)};
    const struct message_header header = {.type = MESSAGE_GOSSIP,
                                          .source_name_hash = update.name_hash,
                                          .source_generation = generation};
    uint8_t message[MESSAGE_BYTES_MAX];
    writer = bytes_writer_of(message, sizeof(message));
    message_header_put(&writer, &header);
    bytes_put_u16(&writer, 1);
    wire_update_put(&writer, &update);
    const struct packet_source from = {.address = fields.address,
                                       .received_ns = parts.source.now_ns};
    membership_receive(parts.membership, message, bytes_written(&writer), &from,
                       parts.source.now_ns, &outbox);
    const uint32_t slot = table_find(parts.source.table, update.name_hash);
    cr_assert(slot != NO_SLOT && table_member(parts.source.table, slot)->status == status);
    return slot;
}

uint32_t add_member(const char *name) {
    return set_member(name, HENGE_ALIVE, HENGE_RING_ACTIVE);
}

void forget_member(const char *name) {
    const uint32_t slot = set_member(name, HENGE_DEAD, HENGE_RING_ACTIVE);
    for (int second = 0; table_member(parts.source.table, slot)->record != NULL; second++) {
        cr_assert_lt(second, 1000, "%s is never forgotten", name);
        parts.source.now_ns += NS_PER_S;
        membership_step(parts.membership, parts.source.now_ns, parts.source.now_ns, &outbox);
    }
}

void assign_slots(void) {
    const struct table *table = parts.source.table;
    cr_assert(slot_map_reserve(&parts.slots, table->count));
    for (uint32_t slot = 0; slot < table->count; slot++) {
        const struct record *record = table_member(table, slot)->record;
        if (record != NULL && slot_map_shown(&parts.slots, slot) == HENGE_NO_SLOT) {
            cr_assert(slot_map_assign(&parts.slots, slot, record->name_hash));
        }
    }
}

bool rebuild_rings(void) {
    assign_slots();
    return ring_set_rebuild(&parts.rings, &parts.source);
}

struct henge_view *build_view(void) {
    const struct view_source source = {.pools = &parts.pools,
                                       .membership = parts.membership,
                                       .slots = &parts.slots,
                                       .rings = &parts.rings,
                                       .live_status = &parts.live_status,
                                       .number = parts.views.number + 1};
    assign_slots();
    return view_build(&source, view_set_current(&parts.views), &parts.changes);
}

struct henge_view *publish_members(void) {
    cr_assert(view_set_reserve(&parts.views));
    struct henge_view *view = build_view();
    struct henge_view *old = view_set_swap(&parts.views, view);
    if (old != NULL) {
        view_set_retire(&parts.views, old, parts.source.now_ns);
    }
    verify();
    return view;
}

struct henge_view *publish_with_ring(void) {
    cr_assert(rebuild_rings());
    slot_quarantine_ring_published(&parts.quarantine, &parts.views);
    return publish_members();
}

const struct henge_view *begin_section(uint32_t reader) {
    return epoch_begin_root(parts.readers[reader], (const epoch_source *)&parts.views.current);
}

void end_section(uint32_t reader) {
    epoch_end(parts.readers[reader]);
}
