/* core/api/memory_bound.c - henge_memory_bound: the sum of every bounded structure at its limit.
 *
 * Each term is a limit times a size, rounded up. Growable arrays count twice, because the old and
 * the new array briefly coexist. tests/unit/hosts/test_memory_bound.c fills all of them
 * together. */
#include "base/min_max.h"
#include "core/config/config.h"
#include "core/node/gossip_node.h"
#include "core/node/views/view_set.h"
#include "core/replay/replay_guard.h"
#include "core/queues/role_queues.h"
#include "henge/runtime.h"
#include "henge/topology_store.h"
#include "io/stream/stream_hub.h"
#include "io/transport/tcp_datagrams.h"
#include "membership/rules/limits.h"
#include "membership/state/record.h"
#include "ring/ring.h"
#include <string.h>

#define KIB UINT64_C(1024)

enum {
    /* Table entry, indexes, suspicion, gossip entry, detector peer, live status, link,
     * broadcast window. */
    MEMBER_BYTES = 1024,
    DOWN_MEMBER_BYTES = 1024, /* entry, list, index, and three published copies */
    TOMBSTONE_BYTES = 128,
    SNAPSHOT_MEMBER_BYTES = MESSAGE_BYTES_MAX + 2, /* one message per member */
    SNAPSHOT_TOMBSTONE_BYTES = 64,
    POINT_SCRATCH_BYTES = 32, /* to sort, change, or choose tokens */
    PARTITION_BYTES = 12,     /* in a ring, apart from its owners */
    NEARBY_POINT_BYTES = 8,   /* in the table for nearby lookups */
    SLOT_BYTES = 96,          /* name, hash and zone in a ring, and half of a view's endpoint */
    SLOT_SCRATCH_BYTES = 256, /* to gather members and assign their slots */
    RECORD_GROWTH = 8,    /* per byte of a topology record: two copies, its lists and their index */
    LISTED_BYTES_MIN = 11 /* per member of an installed ring */
};

/* Buffers, streams and queues. Each buffer also takes queue entries. */
static uint64_t runtime_bytes(const struct henge_config *config) {
    const struct pool_sizes sizes = pool_sizes_of(config);
    const uint64_t buffers = (uint64_t)sizes.received + sizes.frames + UINT64_C(4) * sizes.sends;
    uint64_t bytes = 1024 * KIB + buffers * 2 * KIB +
                     sizes.streams * (2 * KIB + UINT64_C(2) * STREAM_BUFFER_BYTES) +
                     sizes.messenger_streams * (KIB / 4) + sizes.nodes * (2 * KIB) +
                     config->readers_max * KIB;
    if (config->transport == HENGE_TRANSPORT_TCP) {
        bytes += TCP_CONNECTIONS_MAX * (17 * KIB) + sizes.received * (2 * KIB);
    } else if (config->transport == HENGE_TRANSPORT_MEMORY) {
        bytes += sizes.streams * (64 * KIB);
    }
    return bytes;
}

/* The table and each view may hold a different record of every member, and each pending event holds
 * one more. */
static uint64_t members_bytes(const struct henge_config *config) {
    const uint64_t members = config->members_max;
    const uint64_t views = config->live_views_max + UINT64_C(1); /* one is being built */
    return members * (MEMBER_BYTES + DOWN_MEMBER_BYTES +
                      views * (VIEW_RECORD_BYTES + VIEW_MEMBER_BYTES)) +
           GOSSIP_NODE_EVENTS_PENDING * (VIEW_RECORD_BYTES + 2 * sizeof(struct pending_event)) +
           min_of(2 * members, TOMBSTONES_MAX) * TOMBSTONE_BYTES;
}

/* Payloads in flight on streams: member tables or installed rings. */
static uint64_t payloads_bytes(const struct henge_config *config) {
    const uint64_t members = config->members_max;
    const uint64_t snapshot = members * SNAPSHOT_MEMBER_BYTES +
                              min_of(2 * members, TOMBSTONES_MAX) * SNAPSHOT_TOMBSTONE_BYTES;
    const uint64_t ring = config->ring_installed_bytes_max + config->ring_installed_bytes_max / 16;
    return (STREAM_PAYLOADS_MAX + 1) * ((snapshot > ring ? snapshot : ring) + 4 * KIB);
}

static uint64_t roles_count(const char *roles) {
    uint64_t count = roles[0] != '\0';
    for (; *roles != '\0'; roles++) {
        count += *roles == ',';
    }
    return count;
}

/* Each view, and the node itself, may hold a current and a next ring for all members and for each
 * role, built from a different installed ring. Unused tables are reused before a new one is
 * allocated, so they add nothing. */
static uint64_t rings_bytes(const struct henge_config *config) {
    const uint64_t holders = config->live_views_max + UINT64_C(1);
    const uint64_t lists = holders + 2; /* plus the newest, and one being received */
    const uint64_t list_bytes = config->ring_installed_bytes_max;
    const uint64_t listed = min_of(list_bytes / LISTED_BYTES_MIN, UINT16_MAX);
    const uint64_t slots = min_of(config->members_max + lists * listed, UINT16_MAX);
    const uint64_t points = config->ring_points_max;
    /* An installed table is at most doubled by padding, and has at most one point per row. */
    const uint64_t table = min_of(2 * list_bytes, 1024 * KIB);
    const uint64_t table_ring = table + min_of(list_bytes, 65536) * PARTITION_BYTES;
    const uint64_t point_bytes =
        config->ring_compact != 0 ? VIEW_COMPACT_POINT_BYTES : VIEW_POINT_BYTES;
    /* Rings of up to 16384 points have twice the cells. Every other ring has a map of moves. */
    const uint64_t ring = 9 * KIB +
                          max_of((points + min_of(points, 16384)) * point_bytes, table_ring) +
                          slots * SLOT_BYTES;
    const uint64_t rings = holders * 2 * (1 + roles_count(config->ring_roles)) + 1;
    const uint64_t own_points =
        config->ring_token_choices != 1 ? (uint64_t)config->vnodes * RECORD_WEIGHT_MAX : 0;
    const uint64_t copies = 2 + 5; /* a receive buffer that doubles, and the buffers for its file */
    const uint64_t nearby = config->ring_compact != 0 ? 0 : KIB + points * NEARBY_POINT_BYTES;
    return rings * ring + holders * nearby + (points + own_points) * POINT_SCRATCH_BYTES +
           slots * SLOT_SCRATCH_BYTES +
           lists * (list_bytes + 2 * table + listed * sizeof(struct ring_member)) +
           copies * list_bytes;
}

/* Any node may receive a managed topology. Each view may hold another epoch, with rings that keep
 * the bytes of an earlier one. rings_bytes counts the rings themselves. */
static uint64_t topologies_bytes(const struct henge_config *config) {
    const uint64_t epochs = config->live_views_max + UINT64_C(3); /* as `lists` above */
    const uint64_t bytes =
        min_of(config->ring_installed_bytes_max, HENGE_TOPOLOGY_RECORD_BYTES_MAX);
    const uint64_t roster = bytes / TOPOLOGY_MEMBER_BYTES_MIN;
    const uint64_t slots =
        min_of(config->members_max + epochs * (bytes / LISTED_BYTES_MIN), UINT16_MAX);
    /* Spreading: the deltas kept, a fetch buffer that doubles, two intermediate records, and the
     * scratch space for a delta. A census has an entry and an answer for each member. */
    const uint64_t spreading = 2 * KIB + 8 * bytes + roster * 6 * sizeof(uint64_t);
    return spreading +
           epochs * (KIB + RECORD_GROWTH * bytes +
                     roster * (sizeof(struct topology_member) + sizeof(struct ring_member)) +
                     slots * (2 * sizeof(uint64_t) + sizeof(uint16_t)));
}

uint64_t henge_memory_bound(const struct henge_config *config) {
    struct henge_config own;
    if (henge_config_validate(config, NULL, 0) != HENGE_OK) {
        return 0;
    }
    config_copy(&own, config);
    explicit_bzero(own.key, sizeof(own.key));
    return runtime_bytes(&own) + members_bytes(&own) + replay_guard_bytes_max(own.members_max) +
           payloads_bytes(&own) + rings_bytes(&own) + topologies_bytes(&own);
}
