/* bench/ring/route_node.c - see route_node.h. */
#include "bench/ring/route_node.h"
#include "base/hash.h"
#include "core/node/gossip_drivers.h"
#include "core/node/gossip_node.h"
#include "core/node/own_record.h"
#include "core/runtime/runtime_internal.h"
#include "henge/ring_spec.h"
#include "membership/state/record_marks.h"
#include "membership/wire/wire.h"
#include "ring/partitions.h"
#include <stdio.h>
#include <stdlib.h>

enum { MESSAGE_BYTES = 1400 };

struct henge_address route_member_address(size_t index) {
    return (struct henge_address){
        .bytes = {127, 1, (uint8_t)(index >> 8), (uint8_t)index}, .port = 7946, .family = 4};
}

static uint8_t *drop_packet(void *context, size_t *capacity_out) {
    (void)context;
    *capacity_out = 0;
    return NULL;
}

/* Delivers a gossip message in which a member announces itself. */
static void announce(struct gossip_node *gossip, const struct route_cluster *cluster, size_t index,
                     enum henge_member_status status) {
    char name[32], zone[32];
    struct record_fields fields = {
        .name = name,
        .name_bytes = (uint8_t)snprintf(name, sizeof(name), "node-%zu", index),
        .zone = zone,
        .zone_bytes = (uint8_t)snprintf(zone, sizeof(zone), "zone-%zu", index % ROUTE_ZONES),
        .role = ROUTE_ROLE,
        .role_bytes = sizeof(ROUTE_ROLE) - 1,
        .region = "",
        .generation = 1,
        .address = route_member_address(index),
        .weight = 1,
        .vnodes = ROUTE_VNODES,
        .payload_version = index < cluster->not_serving ? MARK_NOT_SERVING : 0,
        .ring_state = index >= cluster->members   ? HENGE_RING_JOINING
                      : index < cluster->draining ? HENGE_RING_DRAINING
                                                  : HENGE_RING_ACTIVE};
    boot_id_mark(fields.boot_id, &own_version);
    uint8_t record[RECORD_ENCODED_BYTES_MAX], message[MESSAGE_BYTES];
    struct bytes_writer writer = bytes_writer_of(record, sizeof(record));
    record_encode(&writer, &fields);
    const struct update update = {
        .name_hash = hash64_text(name),
        .liveness = {.generation = 1, .version = fields.payload_version, .status = (uint8_t)status},
        .encoded = record,
        .encoded_bytes = (uint16_t)bytes_written(&writer)};
    const struct message_header header = {
        .type = MESSAGE_GOSSIP, .source_name_hash = update.name_hash, .source_generation = 1};
    writer = bytes_writer_of(message, sizeof(message));
    message_header_put(&writer, &header);
    bytes_put_u16(&writer, 1);
    wire_update_put(&writer, &update);

    struct packet_source source = {.address = fields.address, .received_ns = clock_monotonic_ns()};
    struct outbox outbox = {.begin = drop_packet};
    gossip_node_receive(gossip, message, bytes_written(&writer), &source, source.received_ns,
                        &outbox);
}

static bool has_members(struct henge_reader *reader, const struct route_cluster *cluster) {
    const struct henge_view *view;
    struct henge_member member;
    size_t not_up = 0, not_serving = 0;
    henge_reader_begin(reader, &view);
    const size_t owners = henge_ring_members_count(henge_view_ring(view, HENGE_RING_CURRENT));
    const size_t next_owners = henge_ring_members_count(henge_view_ring(view, HENGE_RING_NEXT));
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        not_up += !henge_view_is_up(view, member.slot);
        not_serving += !henge_member_is_serving(&member);
    }
    henge_reader_end(reader);
    return owners == cluster->members &&
           next_owners == owners + cluster->joining - cluster->draining &&
           not_up == cluster->down && not_serving == cluster->not_serving;
}

/* Gives each member the weight that it has in one of the rings. */
static void weigh(struct henge_ring_member *members, size_t count, enum henge_ring_which which) {
    for (size_t i = 0; i < count; i++) {
        members[i].weight = ring_has_state(which, members[i].ring_state);
    }
}

/* It has as many partitions as a managed topology would choose. */
static bool install_table(struct henge_node *node, struct henge_ring_member *members,
                          size_t count) {
    static uint16_t tables[2][HENGE_RING_PARTITIONS_MAX * ROUTE_ZONES];
    static struct partition_member equal[2 * ROUTE_MEMBERS_MAX];
    for (size_t i = 0; i < count; i++) {
        equal[i] = (struct partition_member){.zone = members[i].zone, .weight = 1};
    }
    const struct partition_layout layout = {
        .members = equal, .members_count = (uint32_t)count, .replicas = ROUTE_ZONES};
    struct henge_ring_spec spec = {.size_bytes = sizeof(spec),
                                   .members = members,
                                   .members_count = count,
                                   .partitions = partitions_needed(&layout),
                                   .replicas = ROUTE_ZONES};
    for (enum henge_ring_which which = 0; which <= HENGE_RING_NEXT; which++) {
        weigh(members, count, which);
        if (henge_ring_spec_assign(&spec, tables[which], NULL, 0) != HENGE_OK) {
            return false;
        }
        spec.table = tables[HENGE_RING_CURRENT];
    }
    spec.next_table = tables[HENGE_RING_NEXT];
    return henge_node_install_ring_spec(node, 1, &spec, NULL, 0) == HENGE_OK;
}

/* Installs a ring of the members in the view. */
static bool install(struct route_node *router, const struct route_cluster *cluster) {
    struct henge_ring_member *members =
        calloc(cluster->members + cluster->joining, sizeof(*members));
    const struct henge_view *view;
    struct henge_member member;
    size_t count = 0;
    if (members == NULL) {
        return false;
    }
    henge_reader_begin(router->reader, &view);
    henge_view_pin(view);
    henge_reader_end(router->reader);
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        if (!member.is_self) {
            henge_ring_member_of(&member, &members[count++]);
        }
    }
    const bool is_installed =
        cluster->ring == ROUTE_TABLE
            ? install_table(router->node, members, count)
            : henge_node_install_ring(router->node, 1, members, count, NULL, 0) == HENGE_OK;
    henge_view_unpin(view);
    free(members);
    return is_installed;
}

bool route_node_open(struct route_node *router, size_t members, size_t down) {
    return route_node_open_as(router, &(struct route_cluster){.members = members, .down = down});
}

bool route_node_open_as(struct route_node *router, const struct route_cluster *cluster) {
    static const char *const settings[][2] = {
        {"name", "router"}, {"bind", "127.0.0.1:0"}, {"transport", "memory"},  {"threads", "0"},
        {"weight", "0"},    {"insecure", "yes"},     {"members_max", "16384"}, {"zone", "zone-0"}};
    struct henge_config config;
    char reason[HENGE_REASON_BYTES] = "cannot start the node";
    enum henge_status status = HENGE_OK;
    henge_config_init(&config, HENGE_PRESET_LAN);
    for (size_t i = 0; status == HENGE_OK && i < sizeof(settings) / sizeof(*settings); i++) {
        status = henge_config_set(&config, settings[i][0], settings[i][1], reason, sizeof(reason));
    }
    snprintf(config.ring_roles, sizeof(config.ring_roles), "%s",
             cluster->has_role ? ROUTE_ROLE : "");
    *router = (struct route_node){0};
    if (status != HENGE_OK ||
        henge_runtime_create(&config, NULL, &router->runtime, reason, sizeof(reason)) != HENGE_OK ||
        henge_runtime_start(router->runtime) != HENGE_OK ||
        henge_node_create(router->runtime, &config, &router->node, reason, sizeof(reason)) !=
            HENGE_OK) {
        fprintf(stderr, "henge bench route: %s\n", reason);
        return false;
    }
    for (size_t i = 0; i < cluster->members + cluster->joining; i++) {
        announce(router->node->gossip, cluster, i, HENGE_ALIVE);
    }
    if (henge_reader_create(router->node, "bench", &router->reader) != HENGE_OK) {
        return false;
    }
    for (size_t i = 0; i < cluster->down; i++) {
        announce(router->node->gossip, cluster, i, HENGE_SUSPECT);
    }
    return (cluster->ring == ROUTE_GOSSIP || install(router, cluster)) &&
           has_members(router->reader, cluster);
}

bool route_node_use_nearby(struct route_node *router) {
    const struct henge_view *view;
    struct henge_endpoint owner;
    henge_reader_begin(router->reader, &view);
    const enum henge_status status = henge_view_locate(view, 0, 3 | HENGE_LOCATE_NEARBY, &owner);
    henge_reader_end(router->reader);
    gossip_view_publish_due(router->node->gossip, router->node->gossip->now_ns);
    return status != HENGE_INVALID;
}

bool route_node_set_weight(struct route_node *router, unsigned weight) {
    if (henge_node_set_weight(router->node, weight) != HENGE_OK) {
        return false;
    }
    (void)epoch_poll(router->runtime->epochs);
    return true;
}

void route_node_close(struct route_node *router) {
    if (router->reader != NULL) {
        henge_reader_destroy(router->reader);
    }
    if (router->runtime != NULL) {
        henge_runtime_destroy(router->runtime);
    }
}
